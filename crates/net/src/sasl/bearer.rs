//! Checks a bearer token that was sent to an HTTP listener, by the rules of the Kafka listeners.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;

use raftsman_sasl::{BadToken, Identity, Mechanism, Rejection, TokenRules};

use super::audit::Attempt;
use super::server::SaslServer;
use super::signing_keys::SigningKeys;
use crate::clock::wall_time;

pub(super) const NO_CURRENT_KEYS: &str = "the token's signing key is unknown, and the provider's JWKS is unavailable";

/// Why a bearer token is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenRejection {
    /// The audit log has the cause.
    Invalid,
    /// The token may be valid, but its provider's signing keys cannot be fetched.
    NoKeys,
}

impl SaslServer {
    /// Writes one audit log line. The first of `servers` for which the token was issued decides. Those with a groups
    /// claim come first, so that no DENY is missed. Waits only for a provider that may have issued the token.
    ///
    /// # Errors
    /// The token is unsigned, names a node, or is not accepted.
    pub async fn check_token(
        servers: &[Arc<SaslServer>],
        token: &str,
        listener: &str,
        from: Option<IpAddr>,
    ) -> Result<Identity, TokenRejection> {
        let attempt = Attempt { listener, address: from, mechanism: Mechanism::OauthBearer.name() };
        let mut candidates = VecDeque::new();
        for has_groups in [true, false] {
            for server in servers.iter().filter(|server| server.has_groups_claim() == has_groups) {
                candidates.extend(server.signed_token_rules().map(|rules| (server, rules, rules.expects_issuer())));
            }
        }
        let (mut failure, mut outcome) = (None::<(&Arc<SaslServer>, Rejection)>, TokenRejection::Invalid);
        while let Some((server, rules, may_wait)) = candidates.pop_front() {
            let mut checked = server.verify_bearer(rules, token);
            if checked.as_ref().is_err_and(|bad| bad.is_key_unknown) {
                // A listener that accepts any issuer cannot tell whether the token is for it, so it waits last.
                if !may_wait {
                    candidates.push_back((server, rules, true));
                    continue;
                }
                checked = if server.refresh_keys().await {
                    server.verify_bearer(rules, token)
                } else {
                    outcome = TokenRejection::NoKeys;
                    Err(BadToken { is_final: rules.expects_issuer(), ..Rejection::because(NO_CURRENT_KEYS).into() })
                };
            }
            let bad = match checked {
                Ok(identity) => {
                    server.log.log_success(attempt, &identity);
                    return Ok(identity);
                }
                Err(bad) => bad,
            };
            // Only a listener that could verify the signature knows the name, and its reason is the most useful.
            if failure.is_none() || bad.is_final || bad.rejection.name.is_some() {
                failure = Some((server, bad.rejection));
            }
            if bad.is_final {
                break;
            }
        }
        if let Some((server, rejection)) = failure {
            server.log.log_failure(attempt, rejection.name.as_deref(), &rejection.reason);
        }
        Err(outcome)
    }

    fn verify_bearer(&self, rules: &TokenRules, token: &str) -> Result<Identity, BadToken> {
        let finally = |rejection: Rejection| BadToken { is_final: true, ..BadToken::from(rejection) };
        if token.len() > self.max_receive_bytes {
            return Err(finally(Rejection::because("the token exceeds sasl.server.max.receive.size")));
        }
        let keys = self.keys.as_ref().and_then(SigningKeys::current).unwrap_or_default();
        let identity = rules.check(token, &keys, wall_time())?;
        self.node_names().check(&identity.name).map_err(finally)?;
        Ok(identity)
    }
}

use std::time::Duration;

use raftsman_types::WallTime;

use super::groups::GroupsClaim;
use super::jwt::Jwt;
use super::key_set::{KeySet, Unverified};
use super::user_name;
use crate::outcome::{Identity, Rejection};

const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;
const INSUFFICIENT_SCOPE: &str = r#"{"status":"insufficient_scope"}"#;

/// Which tokens a listener accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenRules {
    pub trust: Trust,
    /// The claim that holds the user's name.
    pub subject_claim: String,
    pub groups_claim: Option<GroupsClaim>,
    pub clock_skew: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Tokens that a key of the provider has signed.
    Signed {
        /// `None` accepts any.
        issuer: Option<String>,
        /// A token has to name one of these, unless there are none.
        audiences: Vec<String>,
    },
    /// Tokens without a signature, which everybody can make. For tests.
    Unsecured { scope_claim: String, required_scopes: Vec<String> },
}

pub struct BadToken {
    pub rejection: Rejection,
    /// Whether newer keys of the provider might change the result.
    pub is_key_unknown: bool,
    /// Whether the token has the expected signature, issuer and audience, so that no other rules should be tried.
    pub is_final: bool,
}

impl From<Rejection> for BadToken {
    fn from(rejection: Rejection) -> BadToken {
        let rejection = Rejection { message: Some(INVALID_TOKEN), ..rejection };
        BadToken { rejection, is_key_unknown: false, is_final: false }
    }
}

fn invalid(reason: impl Into<String>) -> BadToken {
    Rejection::because(reason).into()
}

impl TokenRules {
    /// The reasons quote claims only after the signature has been checked.
    pub fn check(&self, token: &str, keys: &KeySet, now: WallTime) -> Result<Identity, BadToken> {
        let jwt = Jwt::read(token).ok_or_else(|| invalid("the token is not a JWT"))?;
        self.check_origin(&jwt, keys)?;
        self.check_claims(&jwt, now)
    }

    pub fn expects_issuer(&self) -> bool {
        matches!(self.trust, Trust::Signed { issuer: Some(_), .. })
    }

    pub(super) fn check_origin(&self, jwt: &Jwt<'_>, keys: &KeySet) -> Result<(), BadToken> {
        if jwt.header.contains_key("crit") {
            return Err(invalid("the token has critical extensions"));
        }
        let algorithm = jwt.header.get("alg").and_then(|name| name.as_str()).unwrap_or_default();
        match self.trust {
            // No key helps a token for another issuer or audience, so it must not wait for this provider.
            Trust::Signed { .. } => check_signature(jwt, algorithm, keys).map_err(|bad| BadToken {
                is_key_unknown: bad.is_key_unknown && self.check_purpose(jwt).is_ok(),
                ..bad
            }),
            Trust::Unsecured { .. } if algorithm == "none" && jwt.signature.is_empty() => Ok(()),
            Trust::Unsecured { .. } => Err(invalid("the token is signed, but the listener has no JWKS")),
        }
    }

    pub(super) fn check_claims(&self, jwt: &Jwt<'_>, now: WallTime) -> Result<Identity, BadToken> {
        let claim = &self.subject_claim;
        let name =
            jwt.text(claim).ok_or_else(|| invalid(format!("the token has no user name in its claim {claim}")))?;
        self.check_purpose(jwt).map_err(|bad| BadToken { rejection: bad.rejection.of(name), ..bad })?;
        self.identify(jwt, name, now).map_err(|bad| BadToken {
            rejection: bad.rejection.of(name),
            is_final: true,
            ..bad
        })
    }

    fn identify(&self, jwt: &Jwt<'_>, name: &str, now: WallTime) -> Result<Identity, BadToken> {
        let mut identity = Identity { expires: Some(self.check_times(jwt, now)?), ..Identity::user(name) };
        // Without a groups claim, a listener accepts the same names as Kafka.
        if let Some(claim) = &self.groups_claim {
            user_name::check_claim(jwt, &self.subject_claim).map_err(invalid)?;
            identity.groups = claim.read(&jwt.claims).map_err(invalid)?;
        }
        Ok(identity)
    }

    fn check_purpose(&self, jwt: &Jwt<'_>) -> Result<(), BadToken> {
        match &self.trust {
            Trust::Signed { issuer: Some(issuer), .. } if jwt.text("iss") != Some(issuer) => {
                let named = jwt.text("iss").unwrap_or_default();
                Err(invalid(format!("the token's issuer {named:?} is not sasl.oauthbearer.expected.issuer={issuer}")))
            }
            Trust::Signed { audiences, .. } => {
                let named: Vec<&str> = jwt.texts("aud").collect();
                if audiences.is_empty() || audiences.iter().any(|audience| named.contains(&audience.as_str())) {
                    return Ok(());
                }
                Err(invalid(format!(
                    "none of the token's audiences {named:?} is in sasl.oauthbearer.expected.audience"
                )))
            }
            Trust::Unsecured { scope_claim, required_scopes } => {
                let has = |scope: &str| jwt.texts(scope_claim).flat_map(str::split_whitespace).any(|has| has == scope);
                let Some(missing) = required_scopes.iter().find(|scope| !has(scope)) else { return Ok(()) };
                let reason = format!("the token lacks the scope {missing}");
                let rejection = Rejection { message: Some(INSUFFICIENT_SCOPE), ..Rejection::because(reason) };
                Err(BadToken { rejection, is_key_unknown: false, is_final: false })
            }
        }
    }

    /// Returns when the session ends.
    fn check_times(&self, jwt: &Jwt<'_>, now: WallTime) -> Result<WallTime, BadToken> {
        let skew = i64::try_from(self.clock_skew.as_millis()).unwrap_or(i64::MAX);
        let expires = jwt.time("exp").ok_or_else(|| invalid("the token has no expiry time"))?;
        let tolerated_until = WallTime(expires.0.saturating_add(skew));
        if tolerated_until <= now {
            return Err(invalid(format!("the token expired {} s ago", now.0.saturating_sub(expires.0) / 1000)));
        }
        if matches!(self.trust, Trust::Signed { .. }) && jwt.time("iat").is_none() {
            return Err(invalid("the token has no issue time: have the provider add the claim iat"));
        }
        if jwt.claims.contains_key("nbf") && jwt.time("nbf").is_none_or(|from| from.0.saturating_sub(skew) > now.0) {
            return Err(invalid("the token is not valid yet: compare the clocks of this node and of the provider"));
        }
        Ok(if expires > now { expires } else { tolerated_until })
    }
}

fn check_signature(jwt: &Jwt<'_>, algorithm: &str, keys: &KeySet) -> Result<(), BadToken> {
    let key_id = jwt.header.get("kid").and_then(|id| id.as_str());
    keys.verify(algorithm, key_id, jwt.signed.as_bytes(), &jwt.signature).map_err(|why| match why {
        Unverified::Algorithm if algorithm == "none" => invalid("the token is not signed"),
        Unverified::Algorithm => invalid("the token is not signed with RSA, ES256, ES384 or EdDSA"),
        Unverified::NoKey => {
            BadToken { is_key_unknown: true, ..invalid("the token's signing key is not in the provider's JWKS") }
        }
        Unverified::Signature => {
            BadToken { is_key_unknown: key_id.is_none(), ..invalid("the token's signature is invalid") }
        }
    })
}

//! Checks the bearer tokens (RFC 6750) that are sent to an HTTP listener, by the rules of the broker's listeners.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, StatusCode};
use raftsman_broker::BrokerView;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, system_time};
use raftsman_metadata::MetadataImage;
use raftsman_metadata::features::{check_user_groups, impersonates_unknown_groups};
use raftsman_net::{SaslServer, TokenRejection};
use raftsman_sasl::{Identity, token_digest};
use raftsman_types::{Caller, Principal, WallTime};

/// How long a token is accepted without another signature check and audit log line.
const CACHE_LIFETIME: Duration = Duration::from_secs(60);
/// When this many tokens are cached, all are forgotten.
const MAX_CACHED: usize = 512;
/// Keeps a distant expiry time from overflowing the clock.
const MAX_LIFETIME: Duration = Duration::from_secs(365 * 86_400);

/// A client's address, and the digest of its token.
type Key = (Option<IpAddr>, [u8; 32]);
/// The user of a token and when the token expires, or a status and a message.
type Outcome = Result<(Caller, Instant), (StatusCode, &'static str)>;

#[derive(Default)]
pub struct BearerTokens {
    listeners: Vec<Arc<SaslServer>>,
    cache: Mutex<HashMap<Key, (Identity, Instant)>>,
}

impl BearerTokens {
    pub fn new(broker: &BrokerView) -> BearerTokens {
        let servers = broker.config.listeners.iter().filter_map(|listener| listener.security.sasl.clone());
        BearerTokens { listeners: servers.filter(|it| it.takes_bearer_tokens()).collect(), ..Default::default() }
    }

    /// Whether no listener shares its tokens.
    pub fn is_empty(&self) -> bool {
        self.listeners.is_empty()
    }

    /// `None` if the request has no token, or if no listener accepts any.
    pub async fn identify(&self, caller: &Caller, headers: &HeaderMap, image: &MetadataImage) -> Option<Outcome> {
        let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.trim().split_once(' ')?;
        if !scheme.eq_ignore_ascii_case("Bearer") || self.is_empty() {
            return None;
        }
        Some(self.admit(caller, token.trim(), image).await)
    }

    async fn admit(&self, caller: &Caller, token: &str, image: &MetadataImage) -> Outcome {
        if self.listeners.iter().any(|listener| !listener.has_groups_claim()) && image.acls.has_group_denial() {
            let why = "an ACL denies access to a group, but this node ignores the groups of tokens: set \
                       sasl.oauthbearer.groups.claim.name on all nodes";
            return Err((StatusCode::UNAUTHORIZED, why));
        }
        let identity = self.check(caller, token).await.map_err(|rejection| match rejection {
            TokenRejection::Invalid => {
                (StatusCode::UNAUTHORIZED, "the bearer token is invalid or has expired: the node's log has the cause")
            }
            TokenRejection::NoKeys => (
                StatusCode::SERVICE_UNAVAILABLE,
                "the node cannot fetch the signing keys of the identity provider: try again",
            ),
        })?;
        check_cluster(image, &identity).map_err(|why| (StatusCode::SERVICE_UNAVAILABLE, why))?;
        let expires = Instant::now() + time_left(&identity);
        Ok((Caller { principal: Principal::User(identity.name), groups: identity.groups, ..caller.clone() }, expires))
    }

    async fn check(&self, caller: &Caller, token: &str) -> Result<Identity, TokenRejection> {
        let key = (caller.address, token_digest(token.as_bytes()));
        if let Some((identity, checked)) = self.cache.lock().get(&key)
            && checked.elapsed() < CACHE_LIFETIME
            && !time_left(identity).is_zero()
        {
            return Ok(identity.clone());
        }
        let listener = caller.listener.as_deref().unwrap_or_default();
        let identity = SaslServer::check_token(&self.listeners, token, listener, caller.address).await?;
        let mut cache = self.cache.lock();
        if cache.len() >= MAX_CACHED {
            cache.clear();
        }
        cache.insert(key, (identity.clone(), Instant::now()));
        Ok(identity)
    }
}

/// Checks that the cluster can serve a user of the provider. All HTTP listeners pass their users on to other nodes.
pub fn check_cluster(image: &MetadataImage, identity: &Identity) -> Result<(), &'static str> {
    if image.cluster_id.is_none() {
        return Err("the node is starting, and has not loaded its ACLs yet: try again");
    }
    if identity.groups.is_unknown() && !image.brokers.values().all(|broker| impersonates_unknown_groups(broker)) {
        return Err(
            "the user's groups are unknown, and a broker before 0.6.0 would miss their DENY: upgrade all brokers",
        );
    }
    check_user_groups(image, &identity.groups)
}

fn time_left(identity: &Identity) -> Duration {
    let left_ms = identity.expires.map_or(0, |expires| expires.0.saturating_sub(WallTime::from(system_time()).0));
    Duration::from_millis(left_ms.try_into().unwrap_or(0)).min(MAX_LIFETIME)
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
    use raftsman_types::UserGroups;

    use super::*;

    #[test]
    fn users_with_groups_wait_until_no_node_can_ignore_them() {
        let member = Identity { groups: UserGroups::new(vec!["staff".to_owned()]), ..Identity::user("ann") };
        let mut image = MetadataImage { cluster_id: Some("c".into()), ..MetadataImage::default() };
        for level in [5, 6] {
            image.features.insert(RAFTSMAN_METADATA_VERSION.into(), level);
            assert_eq!(check_cluster(&image, &member).is_ok(), level == 6);
            assert_eq!(check_cluster(&image, &Identity::user("ann")), Ok(()));
        }
    }
}

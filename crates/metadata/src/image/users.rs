//! Stored credentials: SCRAM credentials (KIP-554) and delegation tokens (KIP-48).

use std::sync::Arc;

use imbl::OrdMap;
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

/// SCRAM credentials by user name and mechanism.
pub type ScramUsers = OrdMap<(Arc<str>, ScramMechanism), Arc<ScramCredential>>;

/// SHA-256 of a token's HMAC. The HMAC is the token's password, so it is not stored.
pub type TokenDigest = [u8; 32];

/// A delegation token. The owner, requester and renewers are user names without the prefix `User:`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DelegationToken {
    pub digest: TokenDigest,
    pub id: Arc<str>,
    /// The user whose permissions a client gets by authenticating with the token.
    pub owner: Arc<str>,
    pub requester: Arc<str>,
    pub renewers: Vec<Arc<str>>,
    pub issued: WallTime,
    pub expires: WallTime,
    /// The end of the token's maximum lifetime. A renewal cannot extend `expires` beyond this time.
    pub max_expires: WallTime,
}

impl DelegationToken {
    pub fn has_expired(&self, now: WallTime) -> bool {
        self.expires < now
    }

    /// The owner, the requester and the renewers.
    pub fn users(&self) -> impl Iterator<Item = &str> {
        [&self.owner, &self.requester].into_iter().chain(&self.renewers).map(|user| &**user)
    }
}

/// All delegation tokens, keyed by the digest of their HMAC. SASL authentication identifies a token by its ID, and
/// admin requests identify it by its HMAC. The HMAC is computed from the ID, so one map serves both lookups.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DelegationTokens {
    by_digest: OrdMap<TokenDigest, Arc<DelegationToken>>,
    counts_by_requester: OrdMap<Arc<str>, usize>,
}

impl DelegationTokens {
    pub fn get(&self, digest: &TokenDigest) -> Option<&Arc<DelegationToken>> {
        self.by_digest.get(digest)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<DelegationToken>> {
        self.by_digest.values()
    }

    pub fn len(&self) -> usize {
        self.by_digest.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_digest.is_empty()
    }

    pub fn count_requested_by(&self, user: &str) -> usize {
        self.counts_by_requester.get(user).copied().unwrap_or(0)
    }

    pub(crate) fn set(&mut self, token: &Arc<DelegationToken>) {
        self.remove(&token.digest);
        self.counts_by_requester.insert(token.requester.clone(), self.count_requested_by(&token.requester) + 1);
        self.by_digest.insert(token.digest, token.clone());
    }

    pub(crate) fn remove(&mut self, digest: &TokenDigest) {
        let Some(token) = self.by_digest.remove(digest) else { return };
        match self.count_requested_by(&token.requester) {
            0 | 1 => self.counts_by_requester.remove(&token.requester),
            count => self.counts_by_requester.insert(token.requester.clone(), count - 1),
        };
    }
}

use std::sync::Arc;

use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

/// The users and delegation tokens in a node's metadata. The methods are called on network
/// threads, so they must be quick.
pub trait Credentials: Send + Sync {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<ScramCredential>;

    fn token(&self, token_id: &str) -> Option<TokenCredential>;

    /// Seeds the salts that are made up for unknown users. It has to be the same on all nodes,
    /// change rarely, and be unknown to clients. It must not follow from a password, because
    /// each made-up salt would let an unauthenticated client test guesses offline.
    fn shared_secret(&self) -> Option<[u8; 16]>;
}

/// What is needed to check a login with a delegation token.
pub struct TokenCredential {
    /// The user whose permissions the authenticated client gets.
    pub owner: Arc<str>,
    /// The token's HMAC in base64, which is its SCRAM password.
    pub password: String,
    pub expires: WallTime,
}

/// A credential in the metadata with which a client has authenticated. The client's session ends if it is revoked.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoredCredential {
    Password { mechanism: ScramMechanism, user: Arc<str>, generation: u64 },
    Token { id: Arc<str>, expires: WallTime },
}

impl StoredCredential {
    /// A new password revokes nothing, so that a rotation does not lock out the clients that still have the old one.
    /// A token whose expiry was brought forward is revoked, because its sessions would outlast it.
    pub fn is_revoked(&self, credentials: &dyn Credentials) -> bool {
        match self {
            StoredCredential::Password { mechanism, user, generation } => {
                credentials.user(*mechanism, user).is_none_or(|it| it.generation != *generation)
            }
            StoredCredential::Token { id, expires } => credentials.token(id).is_none_or(|it| it.expires < *expires),
        }
    }
}

//! Looks up users and delegation tokens for authentication, at brokers and at controllers.

use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_net::SaslServer;
use raftsman_sasl::{Credentials, TokenCredential, TokenKey, token_digest, token_password};
use raftsman_types::{ScramCredential, ScramMechanism};

use super::MetadataCache;

pub struct MetadataCredentials {
    metadata: MetadataCache,
    token_key: Option<TokenKey>,
}

impl MetadataCredentials {
    /// Creates a credential lookup that finds only the delegation tokens issued under `token_key`. Without a key, it
    /// finds no tokens.
    pub fn new(metadata: MetadataCache, token_key: Option<TokenKey>) -> MetadataCredentials {
        MetadataCredentials { metadata, token_key }
    }

    /// Makes a listener authenticate clients with these credentials, and close their connections on a revocation.
    pub fn attach_to(self, listener: &Arc<SaslServer>) {
        self.metadata.add_listener(listener);
        listener.use_credentials(Arc::new(self));
    }
}

impl Credentials for MetadataCredentials {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<ScramCredential> {
        self.metadata.load().scram_users.get(&(Arc::from(name), mechanism)).map(|credential| (**credential).clone())
    }

    fn token(&self, token_id: &str) -> Option<TokenCredential> {
        let hmac = self.token_key.as_ref()?.hmac(token_id);
        let image = self.metadata.load();
        let token = image.tokens.get(&token_digest(&hmac))?;
        Some(TokenCredential { owner: token.owner.clone(), password: token_password(&hmac), expires: token.expires })
    }

    fn shared_secret(&self) -> Option<[u8; 16]> {
        shared_secret(&self.metadata.load())
    }
}

/// Returns the secret that seeds the fake SCRAM salts for unknown users, which must be the same on all nodes. The
/// secret is the lowest log directory id of the broker with the lowest id. A directory id is random, and survives
/// restarts and disk failures. Only DescribeQuorum reveals directory ids, and a caller who may use that API may also
/// list the users.
fn shared_secret(image: &MetadataImage) -> Option<[u8; 16]> {
    let broker = image.brokers.values().next()?;
    broker.directories.iter().chain(&broker.offline_directories).map(|directory| directory.0.0).min()
}

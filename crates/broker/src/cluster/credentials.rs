//! Looks up users and delegation tokens for logins, at brokers and at controllers.

use std::sync::Arc;

use raftsman_sasl::{Credentials, TokenCredential, TokenKey, token_digest, token_password};
use raftsman_types::{ScramCredential, ScramMechanism};

use super::MetadataCache;

pub struct MetadataCredentials {
    metadata: MetadataCache,
    token_key: Option<TokenKey>,
}

impl MetadataCredentials {
    /// Without a key, no token is found. Neither is one that was issued under another key.
    pub fn new(metadata: MetadataCache, token_key: Option<TokenKey>) -> MetadataCredentials {
        MetadataCredentials { metadata, token_key }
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

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.metadata.load().cluster_id.clone()
    }
}

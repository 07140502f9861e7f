//! The secret key from which delegation token HMACs are derived.

use std::fmt;
use std::sync::Arc;

use ring::digest::{SHA256, digest};

use crate::token_hmac;

/// The value of `delegation.token.secret.key`. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenKey(Arc<str>);

impl TokenKey {
    pub fn new(secret: &str) -> TokenKey {
        TokenKey(secret.into())
    }

    pub fn hmac(&self, token_id: &str) -> Vec<u8> {
        token_hmac(self.0.as_bytes(), token_id)
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey([hidden])")
    }
}

/// What the metadata keeps in place of a token's HMAC.
pub fn token_digest(hmac: &[u8]) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(digest(&SHA256, hmac).as_ref());
    bytes
}

use std::sync::Arc;

use crate::oauth::{self, Extensions};
use crate::plain;
use crate::scram::{FirstSent, ScramAccount, check_server_signature, new_nonce};

/// Why a client does not go on with a login.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuthenticationError {
    #[error("the server cannot be trusted: {0}")]
    Untrusted(&'static str),
    /// With the server's explanation.
    #[error("the token is not accepted: {0}")]
    BadToken(String),
}

/// The client's side of one login. Each constructor also returns the first message.
pub struct ClientAuthenticator(Awaited);

enum Awaited {
    Nothing,
    ScramChallenge(FirstSent),
    ScramSignature(Vec<u8>),
    TokenVerdict,
}

impl ClientAuthenticator {
    pub fn plain(name: &str, password: &str) -> (ClientAuthenticator, Vec<u8>) {
        (ClientAuthenticator(Awaited::Nothing), plain::message(name, password))
    }

    pub fn scram(account: Arc<ScramAccount>, random: &mut impl rand::Rng) -> (ClientAuthenticator, Vec<u8>) {
        let (sent, message) = FirstSent::new(account, new_nonce(random));
        (ClientAuthenticator(Awaited::ScramChallenge(sent)), message)
    }

    pub fn bearer(token: &str, extensions: &Extensions) -> (ClientAuthenticator, Vec<u8>) {
        (ClientAuthenticator(Awaited::TokenVerdict), oauth::message(token, extensions))
    }

    /// Takes the server's response. Returns the next message, or `None` if authentication is complete.
    pub fn step(self, response: &[u8]) -> Result<Option<(ClientAuthenticator, Vec<u8>)>, AuthenticationError> {
        match self.0 {
            Awaited::Nothing => Ok(None),
            Awaited::ScramChallenge(sent) => {
                let (message, signature) = sent.prove(response).map_err(AuthenticationError::Untrusted)?;
                Ok(Some((ClientAuthenticator(Awaited::ScramSignature(signature)), message)))
            }
            Awaited::ScramSignature(expected) => {
                check_server_signature(&expected, response).map(|()| None).map_err(AuthenticationError::Untrusted)
            }
            Awaited::TokenVerdict if response.is_empty() => Ok(None),
            Awaited::TokenVerdict => Err(AuthenticationError::BadToken(String::from_utf8_lossy(response).into_owned())),
        }
    }
}

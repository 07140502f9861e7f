use std::sync::Arc;

use crate::oauth::{self, Extensions};
use crate::plain;
use crate::scram::{FirstSent, ScramAccount, check_server_signature, new_nonce};

/// Why a client does not go on with a login.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error("the server cannot be trusted: {0}")]
    Untrusted(&'static str),
    /// With the server's explanation.
    #[error("the token is not accepted: {0}")]
    BadToken(String),
}

/// The client's side of one login. Each constructor also returns the first message.
pub struct ClientLogin(Awaited);

enum Awaited {
    Nothing,
    ScramChallenge(FirstSent),
    ScramSignature(Vec<u8>),
    TokenVerdict,
}

impl ClientLogin {
    pub fn plain(name: &str, password: &str) -> (ClientLogin, Vec<u8>) {
        (ClientLogin(Awaited::Nothing), plain::message(name, password))
    }

    pub fn scram(account: Arc<ScramAccount>, random: &mut impl rand::Rng) -> (ClientLogin, Vec<u8>) {
        let (sent, message) = FirstSent::new(account, new_nonce(random));
        (ClientLogin(Awaited::ScramChallenge(sent)), message)
    }

    pub fn bearer(token: &str, extensions: &Extensions) -> (ClientLogin, Vec<u8>) {
        (ClientLogin(Awaited::TokenVerdict), oauth::message(token, extensions))
    }

    /// Takes the server's answer. Returns the next message, or `None` if the login is complete.
    pub fn step(self, answer: &[u8]) -> Result<Option<(ClientLogin, Vec<u8>)>, LoginError> {
        match self.0 {
            Awaited::Nothing => Ok(None),
            Awaited::ScramChallenge(sent) => {
                let (message, signature) = sent.prove(answer).map_err(LoginError::Untrusted)?;
                Ok(Some((ClientLogin(Awaited::ScramSignature(signature)), message)))
            }
            Awaited::ScramSignature(expected) => {
                check_server_signature(&expected, answer).map(|()| None).map_err(LoginError::Untrusted)
            }
            Awaited::TokenVerdict if answer.is_empty() => Ok(None),
            Awaited::TokenVerdict => Err(LoginError::BadToken(String::from_utf8_lossy(answer).into_owned())),
        }
    }
}

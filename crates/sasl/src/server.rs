use std::collections::BTreeMap;

use raftsman_types::{ScramMechanism, WallTime};

use crate::credentials::Credentials;
use crate::mechanism::Mechanism;
use crate::oauth::{self, KeySet, TokenRules};
use crate::outcome::{Identity, Rejection};
use crate::plain;
use crate::scram::{Challenge, ScramUsers, new_nonce};

/// What a listener checks logins against, as far as its settings say.
pub struct Verifier {
    /// The password of each user of PLAIN.
    pub plain: BTreeMap<String, String>,
    pub scram: ScramUsers,
    /// Without these, every OAuth token is rejected.
    pub tokens: Option<TokenRules>,
}

/// The inputs of an authentication step that change at runtime.
#[derive(Clone, Copy)]
pub struct AuthContext<'a> {
    /// `None` until the node has metadata.
    pub credentials: Option<&'a dyn Credentials>,
    pub keys: &'a KeySet,
    pub now: WallTime,
}

impl Verifier {
    /// Checks a password without an exchange. With SCRAM this takes milliseconds.
    pub fn has_password(
        &self,
        mechanism: Mechanism,
        name: &str,
        password: &str,
        credentials: Option<&dyn Credentials>,
    ) -> bool {
        match mechanism {
            Mechanism::Plain => plain::check_password(&self.plain, name, password).is_ok(),
            Mechanism::Scram(variant) => self.scram.has_password(variant, name, password, credentials),
            Mechanism::OauthBearer => false,
        }
    }
}

/// The server's side of one login.
pub struct ServerAuthenticator(Awaited);

enum Awaited {
    Password,
    ScramName(ScramMechanism),
    ScramProof(Box<Challenge>),
    Token,
}

pub enum ServerStep {
    /// Send the message, and pass the response to the next step.
    Challenge(Vec<u8>, ServerAuthenticator),
    /// Send the message, which may be empty.
    Accepted(Vec<u8>, Identity),
    Rejected(Rejection),
    /// RFC 7628 reports a bad token in a challenge, which is the rejection's message. The login fails
    /// regardless of the client's response.
    BadToken {
        rejection: Rejection,
        /// Whether newer keys of the provider might change the result.
        is_key_unknown: bool,
    },
}

impl ServerAuthenticator {
    pub fn new(mechanism: Mechanism) -> ServerAuthenticator {
        ServerAuthenticator(match mechanism {
            Mechanism::Plain => Awaited::Password,
            Mechanism::Scram(variant) => Awaited::ScramName(variant),
            Mechanism::OauthBearer => Awaited::Token,
        })
    }

    /// Takes the client's next message.
    pub fn step(
        self,
        message: &[u8],
        verifier: &Verifier,
        context: AuthContext<'_>,
        random: &mut impl rand::Rng,
    ) -> ServerStep {
        let step = match self.0 {
            Awaited::Password => {
                plain::check(&verifier.plain, message).map(|identity| ServerStep::Accepted(Vec::new(), identity))
            }
            Awaited::ScramName(variant) => {
                let challenged = verifier.scram.challenge(variant, message, context.credentials, &new_nonce(random));
                challenged.map(|(challenge, response)| {
                    ServerStep::Challenge(response, ServerAuthenticator(Awaited::ScramProof(Box::new(challenge))))
                })
            }
            Awaited::ScramProof(challenge) => {
                let verified = verifier.scram.verify(&challenge, message, context.credentials, context.now);
                verified.map(|(identity, response)| ServerStep::Accepted(response, identity))
            }
            Awaited::Token => check_token(message, verifier, context),
        };
        step.unwrap_or_else(ServerStep::Rejected)
    }
}

fn check_token(message: &[u8], verifier: &Verifier, context: AuthContext<'_>) -> Result<ServerStep, Rejection> {
    let rules =
        verifier.tokens.as_ref().ok_or_else(|| Rejection::because("the listener does not accept OAuth tokens"))?;
    let (authorization_id, token) =
        oauth::read_message(message).ok_or_else(|| Rejection::because("the OAUTHBEARER message is malformed"))?;
    match rules.check(token, context.keys, context.now) {
        Ok(identity) if authorization_id.is_empty() || authorization_id == *identity.name => {
            Ok(ServerStep::Accepted(Vec::new(), identity))
        }
        Ok(identity) => Err(Rejection::saying(Rejection::OTHER_AUTHORIZATION_ID).of(&identity.name)),
        Err(bad) => Ok(ServerStep::BadToken { is_key_unknown: bad.is_key_unknown, rejection: bad.rejection }),
    }
}

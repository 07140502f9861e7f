//! Authenticates the clients of the registry and the REST proxy. With HTTP Basic authentication, clients send their
//! password with every request, and checking one is slow.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_broker::BrokerView;
use raftsman_broker::cluster::MetadataCache;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_metadata::MetadataImage;
use raftsman_types::{Caller, Principal};
use subtle::ConstantTimeEq;

use super::{Credential, Passwords, Rejection, credential_of};
use crate::bearer::BearerTokens;

/// When this many logins are remembered, all are forgotten.
const MAX_KNOWN: usize = 4096;
/// A longer name and password are checked each time.
const MAX_CREDENTIAL_BYTES: usize = 1024;

type Client = (Option<IpAddr>, Arc<str>);

/// Why a request has no user, with the codes of Confluent's APIs.
pub struct Unauthenticated {
    pub status: u16,
    pub error_code: u16,
    pub message: String,
}

/// The user of a request, and what can end a request that runs for long.
pub struct Authenticated {
    pub caller: Caller,
    /// When the bearer token expires.
    pub token_expires: Option<Instant>,
    /// The user's SCRAM credentials when its password was checked.
    credential: Credential,
}

impl Authenticated {
    /// A user that has sent neither a password nor a token.
    pub fn of_connection(caller: Caller) -> Authenticated {
        Authenticated { caller, token_expires: None, credential: Credential::default() }
    }

    /// Whether one of the user's SCRAM credentials was deleted after the request began.
    pub fn is_revoked(&self, image: &MetadataImage) -> bool {
        let Principal::User(name) = &self.caller.principal else { return false };
        self.credential.iter().zip(credential_of(image, name)).any(|(before, now)| {
            before.as_ref().is_some_and(|before| now.is_none_or(|now| now.generation != before.generation))
        })
    }
}

pub struct ApiAuthenticator {
    passwords: Passwords,
    tokens: BearerTokens,
    metadata: MetadataCache,
    known: Mutex<Known>,
    /// An application's threads all begin at once. One of them is checked, and the others wait.
    checking: tokio::sync::Mutex<()>,
}

/// The name and the password of a request, if it has them.
fn name_and_password(headers: &HeaderMap) -> Option<(String, String)> {
    let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.trim().split_once(' ')?;
    let bytes = STANDARD.decode(encoded.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("Basic"))?;
    // Some libraries send Latin-1.
    let text =
        String::from_utf8(bytes).unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
    text.split_once(':').map(|(name, password)| (name.to_owned(), password.to_owned()))
}

impl ApiAuthenticator {
    pub fn new(broker: &BrokerView) -> ApiAuthenticator {
        let (passwords, metadata) = (Passwords::new(broker), broker.metadata.clone());
        ApiAuthenticator {
            passwords,
            tokens: BearerTokens::new(broker),
            metadata,
            known: Mutex::default(),
            checking: tokio::sync::Mutex::default(),
        }
    }

    /// Adds the challenge for tokens to a response with the status 401 (RFC 6750, section 3).
    pub fn add_bearer_challenge(&self, response: &mut Response) {
        if response.status() == StatusCode::UNAUTHORIZED && !self.tokens.is_empty() {
            response.headers_mut().append(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"raftsman\""));
        }
    }

    /// The user is that of the connection's certificate, else that of the request's token or password.
    pub async fn identify(&self, caller: Caller, headers: &HeaderMap) -> Result<Authenticated, Unauthenticated> {
        if caller.principal != Principal::anonymous() {
            return Ok(Authenticated::of_connection(caller));
        }
        let unknown =
            |why: &str| Unauthenticated { status: 401, error_code: 40101, message: format!("Unauthorized: {why}") };
        match self.tokens.identify(&caller, headers, &self.metadata.load()).await {
            Some(Ok((user, expires))) => {
                return Ok(Authenticated { token_expires: Some(expires), ..Authenticated::of_connection(user) });
            }
            Some(Err((StatusCode::UNAUTHORIZED, why))) => return Err(unknown(why)),
            Some(Err((status, why))) => {
                return Err(Unauthenticated {
                    status: status.as_u16(),
                    error_code: status.as_u16(),
                    message: why.to_owned(),
                });
            }
            None if self.passwords.is_empty() && !self.tokens.is_empty() => {
                return Err(unknown("send an OAuth token in the header Authorization: Bearer TOKEN"));
            }
            None => {}
        }
        if self.passwords.is_empty() {
            let name = caller.listener.as_deref().unwrap_or_default();
            return Err(unknown(&format!(
                "this cluster has no users with passwords, so the {name} needs a client certificate; its operator \
                 sets listener.name.{name}.ssl.keystore.location and listener.name.{name}.ssl.client.auth=required",
            )));
        }
        let missing = "Basic authentication is required: send the name and password of a user of this cluster, as with curl -u \
             or basic.auth.user.info";
        let (name, password) = name_and_password(headers).ok_or_else(|| unknown(missing))?;
        self.passwords.wait_for_users().await;
        // Read before the check, so that a password that is changed meanwhile is checked again.
        let credential = credential_of(&self.metadata.load(), &name);
        match self.check(&caller, &name, CheckedPassword { password, credential: credential.clone() }).await {
            Ok(()) => {
                let caller = Caller { principal: Principal::User(name.into()), ..caller };
                Ok(Authenticated { caller, token_expires: None, credential })
            }
            Err(wrong @ Rejection::Wrong) => Err(unknown(&wrong.message())),
            Err(starting @ Rejection::Starting) => {
                Err(Unauthenticated { status: 503, error_code: 503, message: starting.message() })
            }
            Err(too_many) => Err(Unauthenticated { status: 429, error_code: 429, message: too_many.message() }),
        }
    }

    async fn check(&self, caller: &Caller, name: &str, checked: CheckedPassword) -> Result<(), Rejection> {
        let client = (caller.address, Arc::from(name));
        if let Some(outcome) = self.known.lock().recall(&client, &checked) {
            return outcome;
        }
        let _turn = self.checking.lock().await;
        if let Some(outcome) = self.known.lock().recall(&client, &checked) {
            return outcome;
        }
        let outcome = self.passwords.check(caller, name, &checked.password).await;
        self.known.lock().remember(client, checked, outcome);
        outcome
    }
}

struct CheckedPassword {
    password: String,
    credential: Credential,
}

/// Each client's last right and last wrong password. An application that repeats an outdated one
/// does not use up the attempts of its address.
#[derive(Default)]
struct Known(HashMap<Client, [Option<CheckedPassword>; 2]>);

impl Known {
    fn recall(&mut self, client: &Client, checked: &CheckedPassword) -> Option<Result<(), Rejection>> {
        let [right, wrong] = self.0.get_mut(client)?;
        let is_same = |known: &CheckedPassword| {
            bool::from(known.password.as_bytes().ct_eq(checked.password.as_bytes()))
                && known.credential == checked.credential
        };
        if wrong.as_ref().is_some_and(is_same) {
            return Some(Err(Rejection::Wrong));
        }
        // A new guess makes the right password forgotten. Otherwise guesses would escape their limit.
        *right = right.take().filter(is_same);
        right.as_ref().map(|_| Ok(()))
    }

    fn remember(&mut self, client: Client, checked: CheckedPassword, outcome: Result<(), Rejection>) {
        if matches!(outcome, Err(Rejection::TooMany { .. } | Rejection::Starting))
            || client.1.len() + checked.password.len() > MAX_CREDENTIAL_BYTES
        {
            return;
        }
        if self.0.len() >= MAX_KNOWN {
            self.0.clear();
        }
        self.0.entry(client).or_default()[usize::from(outcome.is_err())] = Some(checked);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_guess_makes_the_right_password_forgotten() {
        let (mut known, client) = (Known::default(), (None, Arc::from("alice")));
        let checked =
            |password: &str| CheckedPassword { password: password.to_owned(), credential: Credential::default() };
        known.remember(client.clone(), checked("old"), Err(Rejection::Wrong));
        known.remember(client.clone(), checked("right"), Ok(()));
        let outcomes = ["old", "right", "guess", "right"].map(|password| known.recall(&client, &checked(password)));
        assert_eq!(outcomes, [Some(Err(Rejection::Wrong)), Some(Ok(())), None, None]);
    }

    #[test]
    fn a_request_ends_if_its_user_is_recreated_but_not_with_a_new_password() {
        let image = |password: &[u8], generation| {
            let mechanism = raftsman_types::ScramMechanism::Sha256;
            let mut keys = raftsman_sasl::scram_credential(mechanism, password, b"salt", 4096);
            keys.generation = generation;
            let mut image = MetadataImage::default();
            image.scram_users.insert(("ann".into(), mechanism), Arc::new(keys));
            image
        };
        let credential = credential_of(&image(b"old", 1), "ann");
        let user = Authenticated { caller: Caller::of(Principal::User("ann".into())), token_expires: None, credential };
        let later = [image(b"new", 1), image(b"new", 2), MetadataImage::default()];
        assert_eq!(later.map(|image| user.is_revoked(&image)), [false, true, true]);
    }

    #[test]
    fn a_password_may_have_colons_and_either_encoding() {
        let read = |scheme: &str, bytes: &[u8]| {
            let value = format!("{scheme} {}", STANDARD.encode(bytes)).parse().unwrap();
            name_and_password(&[(AUTHORIZATION, value)].into_iter().collect())
        };
        let expected = Some(("jörg".to_owned(), "a:b".to_owned()));
        assert_eq!(read("Basic", "jörg:a:b".as_bytes()), expected);
        assert_eq!(read("basic ", b"j\xf6rg:a:b"), expected);
        assert_eq!((read("Bearer", b"a:b"), read("Basic", b"no colon")), (None, None));
    }
}

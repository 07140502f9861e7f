use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_types::{ScramMechanism, WallTime};
use subtle::ConstantTimeEq;

use super::keys::{SCRAM_ITERATIONS, SaltedPasswords, hash, made_up_salt, salt_password, scram_credential, sign, xor};
use super::messages::{ClientFinal, ClientFirst};
use crate::credentials::{Credentials, StoredCredential};
use crate::outcome::{Identity, Rejection};

/// Checks SCRAM logins against the metadata and the node's own login.
///
/// A name that does not exist gets a made-up salt and fails at the proof, like a wrong password.
pub struct ScramUsers {
    /// Name and password of this node. Nodes need them to reach the metadata that has the others.
    own: Option<(String, String)>,
    /// For made-up salts, until the metadata has a shared secret.
    seed: [u8; 32],
    salted: SaltedPasswords,
}

/// A server that waits for the client's proof.
pub(crate) struct Challenge {
    mechanism: ScramMechanism,
    name: String,
    is_token: bool,
    salt: Vec<u8>,
    iterations: u32,
    nonce: String,
    /// The first message of each side, as they are signed.
    first_messages: String,
}

impl ScramUsers {
    /// `seed` has to be random.
    pub fn new(own: Option<(&str, &str)>, seed: [u8; 32]) -> ScramUsers {
        let own = own.map(|(name, password)| (name.to_owned(), password.to_owned()));
        ScramUsers { own, seed, salted: SaltedPasswords::default() }
    }

    /// Responds to a client's first message.
    pub(crate) fn challenge(
        &self,
        mechanism: ScramMechanism,
        message: &[u8],
        credentials: Option<&dyn Credentials>,
        own_nonce: &str,
    ) -> Result<(Challenge, Vec<u8>), Rejection> {
        let ClientFirst { authorization_id, name, nonce, is_token, bare } =
            ClientFirst::read(message).ok_or_else(|| Rejection::because("the first SCRAM message is malformed"))?;
        if !authorization_id.is_empty() && authorization_id != name {
            return Err(Rejection::saying(Rejection::OTHER_AUTHORIZATION_ID).of(&name));
        }
        let (salt, iterations) = self.salt_of(mechanism, &name, is_token, credentials);
        let nonce = format!("{nonce}{own_nonce}");
        let response = format!("r={nonce},s={},i={iterations}", STANDARD.encode(&salt));
        let first_messages = format!("{bare},{response}");
        Ok((Challenge { mechanism, name, is_token, salt, iterations, nonce, first_messages }, response.into_bytes()))
    }

    fn salt_of(
        &self,
        mechanism: ScramMechanism,
        name: &str,
        is_token: bool,
        credentials: Option<&dyn Credentials>,
    ) -> (Vec<u8>, u32) {
        let shared = credentials.and_then(Credentials::shared_secret);
        let seed = shared.as_ref().map_or(&self.seed[..], |shared| &shared[..]);
        // A token's salt differs from that of a user of its name, whether or not the user exists.
        let made_up = made_up_salt(mechanism, seed, &format!("{is_token},{name}"));
        match credentials.filter(|_| !is_token).and_then(|credentials| credentials.user(mechanism, name)) {
            Some(stored) => (stored.salt, stored.iterations),
            None => (made_up, *SCRAM_ITERATIONS.start()),
        }
    }

    /// Checks a client's last message, and returns the server's. The credentials are looked up
    /// again, so that one that was removed in the meantime fails.
    pub(crate) fn verify(
        &self,
        challenge: &Challenge,
        message: &[u8],
        credentials: Option<&dyn Credentials>,
        now: WallTime,
    ) -> Result<(Identity, Vec<u8>), Rejection> {
        let Challenge { mechanism, ref name, ref salt, iterations, .. } = *challenge;
        let rejected = |reason: &str| Rejection::because(reason).of(name);
        let last = ClientFinal::read(message).ok_or_else(|| rejected("the last SCRAM message is malformed"))?;
        // librdkafka before 2.6.1 puts its own nonce before the whole one.
        if !last.nonce.ends_with(&challenge.nonce) {
            return Err(rejected("the last SCRAM message has the nonce of another exchange"));
        }
        let of_password = |password: &str| {
            scram_credential(mechanism, &self.salted.get(mechanism, password, salt, iterations), salt, iterations)
        };
        let own = self.own_password(name).filter(|_| !challenge.is_token).map(of_password);
        let stored = credentials.and_then(|credentials| {
            if !challenge.is_token {
                let keys = credentials.user(mechanism, name)?;
                let user = name.as_str().into();
                let credential = Some(StoredCredential::Password { mechanism, user, generation: keys.generation });
                return Some((keys, Identity { credential, ..Identity::user(name) }));
            }
            let token = credentials.token(name)?;
            let identity = Identity {
                is_by_token: true,
                expires: Some(token.expires),
                credential: Some(StoredCredential::Token { id: name.as_str().into(), expires: token.expires }),
                ..Identity::user(&token.owner)
            };
            Some((of_password(&token.password), identity))
        });
        // The node's own password comes first, so that the sessions of nodes do not depend on the metadata.
        let accepted = Vec::from_iter(own.map(|own| (own, Identity::user(name))).into_iter().chain(stored));
        let signed = format!("{},{}", challenge.first_messages, last.without_proof).into_bytes();
        let is_proved = |stored_key: &[u8]| -> bool {
            let client_key = xor(&last.proof, &sign(mechanism, stored_key, &signed));
            (last.proof.len() == stored_key.len()) & bool::from(hash(mechanism, &client_key).ct_eq(stored_key))
        };
        if accepted.is_empty() {
            // Takes as long as for a name that exists.
            std::hint::black_box(is_proved(salt));
            return Err(rejected(match (challenge.is_token, credentials) {
                (_, None) => "only this node's own credentials are accepted until SCRAM users are loaded",
                (true, _) => "no such delegation token",
                (false, _) => "the user has no SCRAM credential for this mechanism",
            }));
        }
        let proved = accepted.into_iter().find(|(credential, _)| is_proved(&credential.stored_key));
        let (proved, identity) = proved.ok_or_else(|| rejected("wrong password"))?;
        if identity.expires.is_some_and(|expires| expires <= now) {
            return Err(rejected("the delegation token has expired"));
        }
        let response = format!("v={}", STANDARD.encode(sign(mechanism, &proved.server_key, &signed)));
        Ok((identity, response.into_bytes()))
    }

    fn own_password(&self, name: &str) -> Option<&str> {
        self.own.as_ref().filter(|(own, _)| own == name).map(|(_, password)| password.as_str())
    }

    /// Checks a password in plain text. It takes milliseconds, for unknown users too.
    pub(crate) fn has_password(
        &self,
        mechanism: ScramMechanism,
        name: &str,
        password: &str,
        credentials: Option<&dyn Credentials>,
    ) -> bool {
        let (salt, iterations) = self.salt_of(mechanism, name, false, credentials);
        let salted = salt_password(mechanism, password.as_bytes(), &salt, iterations);
        let given = scram_credential(mechanism, &salted, &salt, iterations);
        let stored = credentials.and_then(|credentials| credentials.user(mechanism, name));
        let own = self.own_password(name).map(|own| self.salted.get(mechanism, own, &salt, iterations));
        stored.is_some_and(|stored| stored.stored_key.ct_eq(&given.stored_key).into())
            || own.is_some_and(|own| own.ct_eq(&salted).into())
    }
}

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_types::ScramMechanism;
use subtle::ConstantTimeEq;

use super::keys::{SCRAM_ITERATIONS, SaltedPasswords, client_key, scram_credential, sign, xor};
use super::messages::{ServerFirst, escape, server_signature};

/// A client's name and password. All its connections share one, so that the password is salted
/// once.
pub struct ScramAccount {
    pub mechanism: ScramMechanism,
    pub name: String,
    pub password: String,
    /// Whether name and password are the id and the HMAC of a delegation token.
    pub is_token: bool,
    salted: SaltedPasswords,
}

impl ScramAccount {
    pub fn new(mechanism: ScramMechanism, name: &str, password: &str, is_token: bool) -> ScramAccount {
        let (name, password) = (name.to_owned(), password.to_owned());
        ScramAccount { mechanism, name, password, is_token, salted: SaltedPasswords::default() }
    }
}

/// A client that waits for the server's first message.
pub(crate) struct FirstSent {
    account: Arc<ScramAccount>,
    nonce: String,
    bare: String,
}

impl FirstSent {
    /// Returns the first message, too.
    pub(crate) fn new(account: Arc<ScramAccount>, nonce: String) -> (FirstSent, Vec<u8>) {
        let extension = if account.is_token { ",tokenauth=true" } else { "" };
        let bare = format!("n={},r={nonce}{extension}", escape(&account.name));
        let message = format!("n,,{bare}").into_bytes();
        (FirstSent { account, nonce, bare }, message)
    }

    /// Returns the last message, and the signature with which the server has to respond.
    pub(crate) fn prove(&self, message: &[u8]) -> Result<(Vec<u8>, Vec<u8>), &'static str> {
        let ServerFirst { nonce, salt, iterations, whole } =
            ServerFirst::read(message).ok_or("its first SCRAM message is malformed")?;
        if !nonce.starts_with(&self.nonce) {
            return Err("its SCRAM nonce does not begin with ours");
        }
        // Few iterations would make the proof easy to crack, and many would block this thread.
        if !SCRAM_ITERATIONS.contains(&iterations) {
            return Err("it asks for a number of SCRAM iterations outside of 4096 to 16384");
        }
        let ScramAccount { mechanism, ref password, ref salted, .. } = *self.account;
        let salted = salted.get(mechanism, password, &salt, iterations);
        let credential = scram_credential(mechanism, &salted, &salt, iterations);
        let without_proof = format!("c=biws,r={nonce}");
        let signed = format!("{},{whole},{without_proof}", self.bare).into_bytes();
        let proof = xor(&client_key(mechanism, &salted), &sign(mechanism, &credential.stored_key, &signed));
        let message = format!("{without_proof},p={}", STANDARD.encode(proof)).into_bytes();
        Ok((message, sign(mechanism, &credential.server_key, &signed)))
    }
}

pub(crate) fn check_server_signature(expected: &[u8], message: &[u8]) -> Result<(), &'static str> {
    let is_right = server_signature(message).is_some_and(|signature| signature.ct_eq(expected).into());
    if is_right { Ok(()) } else { Err("it has not proved that it knows the password") }
}

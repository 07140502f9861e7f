//! The keys that SCRAM derives from a password.

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_types::{ScramCredential, ScramMechanism};
use ring::{digest, hmac, pbkdf2};

/// The numbers of iterations that Kafka allows. The lowest is the default.
pub const SCRAM_ITERATIONS: RangeInclusive<u32> = 4096..=16384;
/// Most salts that Kafka's tools make have this many letters and digits.
const SALT_LENGTH: usize = 25;
/// Beyond this many salted passwords, all are forgotten.
const MAX_REMEMBERED: usize = 16_384;

fn algorithm(mechanism: ScramMechanism) -> hmac::Algorithm {
    match mechanism {
        ScramMechanism::Sha256 => hmac::HMAC_SHA256,
        ScramMechanism::Sha512 => hmac::HMAC_SHA512,
    }
}

pub(super) fn sign(mechanism: ScramMechanism, key: &[u8], text: &[u8]) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(algorithm(mechanism), key), text).as_ref().to_vec()
}

pub(super) fn hash(mechanism: ScramMechanism, bytes: &[u8]) -> Vec<u8> {
    digest::digest(algorithm(mechanism).digest_algorithm(), bytes).as_ref().to_vec()
}

pub(super) fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(left, right)| left ^ right).collect()
}

pub(super) fn client_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    sign(mechanism, salted_password, b"Client Key")
}

/// One letter or digit for each byte.
pub(super) fn printable(bytes: &[u8]) -> String {
    bytes.iter().filter_map(|byte| char::from_digit(u32::from(*byte) % 36, 36)).collect()
}

/// A salt for a new password. It looks like those that are made up for unknown users.
pub fn new_salt(random: &mut impl rand::Rng) -> Vec<u8> {
    let mut bytes = [0; SALT_LENGTH];
    random.fill_bytes(&mut bytes);
    printable(&bytes).into_bytes()
}

/// A salt that depends only on the arguments.
pub(super) fn made_up_salt(mechanism: ScramMechanism, seed: &[u8], name: &str) -> Vec<u8> {
    printable(&sign(mechanism, seed, name.as_bytes())[..SALT_LENGTH]).into_bytes()
}

/// PBKDF2, which takes milliseconds.
pub fn salt_password(mechanism: ScramMechanism, password: &[u8], salt: &[u8], iterations: u32) -> Vec<u8> {
    let derivation = match mechanism {
        ScramMechanism::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
        ScramMechanism::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
    };
    let mut salted = vec![0; algorithm(mechanism).digest_algorithm().output_len()];
    pbkdf2::derive(derivation, NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN), salt, password, &mut salted);
    salted
}

pub fn scram_credential(
    mechanism: ScramMechanism,
    salted_password: &[u8],
    salt: &[u8],
    iterations: u32,
) -> ScramCredential {
    ScramCredential {
        salt: salt.to_vec(),
        iterations,
        stored_key: hash(mechanism, &client_key(mechanism, salted_password)),
        server_key: sign(mechanism, salted_password, b"Server Key"),
        generation: 0,
    }
}

/// The secret of a delegation token, from `delegation.token.secret.key`.
pub fn token_hmac(secret_key: &[u8], token_id: &str) -> Vec<u8> {
    sign(ScramMechanism::Sha512, secret_key, token_id.as_bytes())
}

/// The password with which the holder of a delegation token logs in.
pub fn token_password(hmac: &[u8]) -> String {
    STANDARD.encode(hmac)
}

/// Remembers the results of [`salt_password`], so that a password that is known in plain text is
/// salted once and not at each login.
#[derive(Default)]
pub(super) struct SaltedPasswords(Mutex<HashMap<Vec<u8>, Vec<u8>>>);

impl SaltedPasswords {
    pub(super) fn get(&self, mechanism: ScramMechanism, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
        let key = sign(mechanism, password.as_bytes(), &[&iterations.to_be_bytes()[..], salt].concat());
        let remembered = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(salted) = remembered().get(&key) {
            return salted.clone();
        }
        let salted = salt_password(mechanism, password.as_bytes(), salt, iterations);
        let mut remembered = remembered();
        if remembered.len() >= MAX_REMEMBERED {
            remembered.clear();
        }
        remembered.insert(key, salted.clone());
        salted
    }
}

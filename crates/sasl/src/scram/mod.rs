//! SCRAM (RFC 5802, RFC 7677) without channel binding, and Kafka's delegation tokens (KIP-48). As in
//! Kafka, names and passwords are not normalized.

mod client;
mod keys;
mod messages;
mod server;

pub use client::ScramAccount;
pub(crate) use client::{FirstSent, check_server_signature};
pub use keys::{SCRAM_ITERATIONS, new_salt, salt_password, scram_credential, token_hmac, token_password};
pub(crate) use messages::authorization_id;
pub(crate) use server::Challenge;
pub use server::ScramUsers;

/// A new part of a nonce.
pub(crate) fn new_nonce(random: &mut impl rand::Rng) -> String {
    let mut bytes = [0; 32];
    random.fill_bytes(&mut bytes);
    keys::printable(&bytes)
}

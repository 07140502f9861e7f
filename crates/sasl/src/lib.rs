//! SASL authentication mechanisms for clients and servers, as state machines without I/O: the
//! caller supplies each message, the time and randomness.
//!
//! A [`ServerAuthenticator`] checks one client against a listener's [`Verifier`]. A [`ClientAuthenticator`] is its
//! counterpart. Reading order: `outcome`, `server`, `client`, then `plain`, `scram` and `oauth`.

mod client;
mod credentials;
mod initial_users;
mod mechanism;
mod oauth;
mod outcome;
mod plain;
mod scram;
mod server;
#[cfg(test)]
mod tests;
mod token_key;

pub use client::{AuthenticationError, ClientAuthenticator};
pub use credentials::{Credentials, StoredCredential, TokenCredential};
pub use initial_users::InitialUser;
pub use mechanism::Mechanism;
pub use oauth::{AccessToken, Extensions, KeySet, TokenRequest, TokenRules, Trust, UnsecuredClaims};
pub use oauth::{BadToken, Discovery, ErrorResponse, FlowSecret, GroupsClaim, NodeNames};
pub use oauth::{IdToken, IdTokenRules, VerifiedIdToken, unverified_claims};
pub use outcome::{Identity, Rejection};
pub use scram::{
    SCRAM_ITERATIONS, ScramAccount, ScramUsers, new_salt, salt_password, scram_credential, token_hmac, token_password,
};
pub use server::{AuthContext, ServerAuthenticator, ServerStep, Verifier};
pub use token_key::{TokenKey, token_digest};

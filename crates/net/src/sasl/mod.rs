//! SASL: authentication of connections.
//!
//! A listener with a [`SaslServer`] requires each connection to authenticate first. The connection's [`Authenticator`]
//! handles the SaslHandshake and SaslAuthenticate requests, and passes their SASL messages to the mechanisms in
//! `raftsman_sasl`. Only a token with an unknown signing key waits for I/O. The client's side is `dial::auth`.

mod audit;
mod authenticator;
mod bearer;
mod revocation;
mod server;
mod signing_keys;

pub use audit::{Attempt, AuthenticationLog};
pub(crate) use authenticator::{Authenticator, Step};
pub use bearer::TokenRejection;
pub use server::{SaslServer, SaslSettings};
#[cfg(test)]
pub(crate) use signing_keys::REFETCH_PAUSE;
pub use signing_keys::{KeyFailure, KeySource, KeysAtStartup};

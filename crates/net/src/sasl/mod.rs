//! SASL: authentication of connections.
//!
//! A listener with a [`SaslServer`] requires each connection to authenticate first, which is the
//! job of the [`Authenticator`]: it carries the messages of `raftsman_sasl` in Kafka's requests. No
//! step waits for I/O. The client's side is `dial::auth`.

mod audit;
mod authenticator;
mod server;
mod signing_keys;

pub(crate) use authenticator::{Authenticator, Step};
pub use server::{SaslServer, SaslSettings};
pub use signing_keys::KeySource;
#[cfg(test)]
pub(crate) use signing_keys::REFETCH_PAUSE;

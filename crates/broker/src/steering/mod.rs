//! Decides whether a client is served, delayed or sent to another broker.
//!
//! Clients keep asking a broker that responds, and wait long for one that has become silent. A broker can only influence
//! them by when it responds, by the brokers that it lists, and by closing a connection.
//!
//! Reading order: `libraries` (who asks), `peer_table` (what is known about the brokers), `rules` (the decision, without
//! I/O), `waits` (how long), `probes` (the background tasks). `api/steering` applies the decisions.

pub(crate) mod libraries;
mod peer_table;
pub(crate) mod probes;
mod prompts;
pub(crate) mod rules;
#[cfg(test)]
mod tests;
pub(crate) mod waits;

pub use libraries::{Library, Software};
pub use peer_table::{Leadership, PeerTable, SharedPeerTable};
pub use prompts::Prompts;

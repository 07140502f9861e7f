//! Reports the [conditions](raftsman_conditions) of a node's security, connections, settings and services. The crates
//! that implement these features only expose their state, and this module derives the conditions from it.

pub(crate) mod certificates;
pub(crate) mod connections;
mod handshakes;
pub(crate) mod lost_brokers;
pub(crate) mod sampling;
pub(crate) mod services;
pub(crate) mod settings;
pub(crate) mod signing_keys;
pub(crate) mod voters;

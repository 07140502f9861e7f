//! Sends requests to other brokers in Kafka's protocol, such as transaction markers and share state. Replication,
//! metadata and [`Consoles`] use gRPC instead.
//!
//! A connection carries one request at a time. While a request is in flight, further operations for the same broker are
//! queued and then sent as one request.
//!
//! Reading order: [`Peers`], `connection`, `batches`, then the requests: `markers`, `memberships`,
//! `share_state`.

mod batches;
mod client_id;
mod connection;
mod consoles;
mod error;
mod markers;
mod memberships;
mod pool;
mod share_state;
#[cfg(test)]
mod tests;

pub(crate) use batches::Batches;
pub(crate) use client_id::is_of_broker;
pub use client_id::{of_broker as broker_client_id, without_incarnation};
pub use consoles::Consoles;
pub use error::PeerError;
pub(crate) use markers::Marker;
pub use pool::Peers;
pub(crate) use share_state::ask_share_state;

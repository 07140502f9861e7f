//! Accepts and opens all connections of a node.
//!
//! There is an [`Acceptor`] for each listener. It gives every connection to one of the
//! [`NetworkThreads`], which handles it until it is closed: it reads Kafka's frames, passes them to
//! the [`Dispatcher`] and sends the answers in order. [`connect`] opens connections to other nodes;
//! gRPC uses an [`endpoint`].
//!
//! Reading order: `dispatcher`, `connection`, `threads`, `listener`, `connector`, `liveness`.

mod close;
mod config;
mod connection;
mod connector;
mod dispatcher;
mod listener;
mod liveness;
mod metrics;
pub mod panics;
mod root_cause;
mod sasl;
#[cfg(test)]
mod tests;
mod threads;

pub use close::Close;
pub use config::{BROKERS_ROOM, LimitsOfListener, MAX_CONNECTIONS, NetworkConfig};
pub use connection::BROKER_CLIENT_PREFIX;
pub use connection::grpc::GrpcService;
pub use connector::{connect, connector, endpoint, join_host_port, resolve};
pub use dispatcher::{Answer, ConnectionDispatcher, Dispatched, Dispatcher, Peer, Reply};
pub use listener::acceptor::Acceptor;
pub use listener::per_address::{Counted, PerAddress};
pub use liveness::{Liveness, PING_INTERVAL, PING_TIMEOUT};
pub use metrics::{ListenerMetrics, NetworkMetrics};
pub use root_cause::root_cause;
pub use sasl::{Login, PLAIN, SaslServer, log_in};
pub use threads::NetworkThreads;

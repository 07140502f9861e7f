//! Puts a broker's parts together, starts them and stops them.

mod handle;
mod parts;
mod start;

use std::io;
use std::sync::Arc;

use raftsman_log::dir::LogDirectory;
use raftsman_net::listener::ListeningSocket;

pub use handle::{BrokerHandle, Health};
pub use start::metadata_is_current;

use crate::config::{BrokerConfig, NodeServices, ReplicaConfig};
use raftsman_replica_manager::OpenError;

/// A listener with its bound socket. The caller binds the socket, which allows port 0 and inherited sockets.
pub struct BoundListener {
    pub name: Arc<str>,
    pub listener: ListeningSocket,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A listener is configured but not bound, or bound but not configured.
    #[error("listener {0} is not both configured (listeners, advertised.listeners) and bound")]
    Listener(Arc<str>),
    #[error(transparent)]
    Replicas(#[from] OpenError),
    /// The operating system failed to create a thread, an event queue or a socket.
    #[error("cannot allocate an operating system resource for the broker: {0}")]
    System(#[from] io::Error),
}

pub struct Broker;

impl Broker {
    /// Starts a broker on these sockets, with log directories that the caller has opened and locked. Blocks until the
    /// logs are recovered and open. The broker then joins the cluster in the background, and serves clients once the
    /// controller has unfenced it: see [`BrokerHandle::wait_ready`].
    ///
    /// # Errors
    /// Returns a [`StartError`] if startup fails. No part of the broker is left running.
    pub fn start(
        config: BrokerConfig,
        replicas: ReplicaConfig,
        services: NodeServices,
        directories: Vec<LogDirectory>,
        listeners: Vec<BoundListener>,
    ) -> Result<BrokerHandle, StartError> {
        start::start(config, replicas, services, directories, listeners)
    }
}

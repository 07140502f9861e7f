//! Starts the listener of the schema registry.

use raftsman_broker::BrokerHandle;
use raftsman_http::HttpThread;
use raftsman_net::listener::ListeningSocket;

use crate::config::{RegistryConfig, ServerConfig, join_host_port};
use crate::node_security::NodeSecurity;

/// A failure is only logged, because the node works without it and other brokers serve the same
/// schemas.
pub(crate) fn start(config: &ServerConfig, security: &NodeSecurity, broker: &BrokerHandle) -> Option<HttpThread> {
    let RegistryConfig { host, port, needs_login } = config.registry.as_ref()?;
    let socket = ListeningSocket::bind(host, *port).map(|socket| socket.with_tls(security.registry.clone()));
    let started = socket.and_then(|socket| HttpThread::registry(socket, broker.state(), *needs_login));
    let complain = |error| {
        tracing::error!(
            "this node serves no schema registry: schema.registry.listener {} cannot be opened: {error}; choose a free \
             port and an address of this machine, and restart the node",
            join_host_port(host, *port)
        );
    };
    started.map_err(complain).ok()
}

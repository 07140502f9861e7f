//! Starts `health.listener`.

use std::sync::Arc;

use raftsman_http::{NodeHandles, serve_health};
use raftsman_net::ServerTls;
use raftsman_net::listener::ListeningSocket;

use crate::conditions::services::Service;

/// Serves health and metrics on the caller's runtime. A failure is only reported, because the node
/// works without them.
pub(crate) fn start(host: &str, port: u16, tls: Option<Arc<ServerTls>>, node: NodeHandles) {
    let (conditions, node_id) = (node.measured.conditions.clone(), node.measured.node_id);
    if let Err(error) = ListeningSocket::bind(host, port).and_then(|socket| serve_health(socket.with_tls(tls), node)) {
        tracing::error!(
            %error,
            "health.listener {host}:{port} cannot be opened, so the probes and /metrics are not served: \
             choose a free port and an address of this machine, and restart the node"
        );
        Service::Health.report_down(
            &conditions,
            node_id,
            &format!("health.listener {host}:{port} cannot be opened: {error}"),
        );
    }
}

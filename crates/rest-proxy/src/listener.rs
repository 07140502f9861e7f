//! Runs the proxy on its own thread.

use std::io;
use std::sync::Arc;

use axum::Router;
use raftsman_broker::BrokerView;
use raftsman_config::ProxyOptions;
use raftsman_http::{API_LIMITS, HttpThread};
use raftsman_net::listener::ListeningSocket;

use crate::{Proxy, router};

/// `bootstrap` is the inter-broker listener of this node, which the proxy uses as a client.
///
/// # Errors
/// The system cannot create a thread or an event queue.
pub fn start(
    socket: ListeningSocket,
    broker: &BrokerView,
    bootstrap: String,
    needs_authentication: bool,
    options: ProxyOptions,
) -> io::Result<HttpThread> {
    let proxy = Arc::new(Proxy::new(broker, bootstrap, needs_authentication, options));
    let router = Router::new().fallback(router::serve).with_state(proxy.clone());
    let (running, stopping) = (proxy.clone(), proxy.clone());
    let (beside, at_stop) = (async move { running.expire_users().await }, async move { stopping.stop().await });
    let mut thread = HttpThread::start("proxy", socket, router, API_LIMITS, beside, at_stop)?;
    thread.proxy_metrics = Some(proxy.metrics.clone());
    Ok(thread)
}

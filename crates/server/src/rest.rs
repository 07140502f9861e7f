//! Starts the listeners of the schema registry and the REST proxy. A failure is only reported, because the node works
//! without them and other brokers serve the same APIs.

use std::io;

use raftsman_broker::BrokerHandle;
use raftsman_config::{RestListener, ServerConfig, join_host_port};
use raftsman_http::HttpThread;
use raftsman_net::listener::ListeningSocket;
use raftsman_settings::{Setting, node};

use crate::conditions::services::Service;
use crate::console::own_address;
use crate::node_security::NodeSecurity;

pub(crate) fn start_registry(
    config: &ServerConfig,
    security: &NodeSecurity,
    broker: &BrokerHandle,
) -> Option<HttpThread> {
    let listener = config.registry.as_ref()?;
    start(broker, Service::Registry, node::SCHEMA_REGISTRY_LISTENER, listener, |socket| {
        HttpThread::registry(socket.with_tls(security.registry.clone()), &broker.view(), listener.needs_authentication)
    })
}

pub(crate) fn start_proxy(config: &ServerConfig, security: &NodeSecurity, broker: &BrokerHandle) -> Option<HttpThread> {
    let (listener, options) = config.proxy.as_ref()?;
    start(broker, Service::Proxy, node::HTTP_PROXY_LISTENER, listener, |socket| {
        let socket = socket.with_tls(security.proxy.clone());
        let bootstrap = own_address(broker).map_err(io::Error::other)?;
        raftsman_rest_proxy::start(socket, &broker.view(), bootstrap, listener.needs_authentication, options.clone())
    })
}

fn start(
    broker: &BrokerHandle,
    service: Service,
    key: Setting<String>,
    RestListener { host, port, .. }: &RestListener,
    serve: impl FnOnce(ListeningSocket) -> io::Result<HttpThread>,
) -> Option<HttpThread> {
    let config = &broker.state().config;
    let report = |error| {
        let why = format!("{key} {} cannot be opened: {error}", join_host_port(host, *port));
        tracing::error!(
            "this node serves no {}: {why}; choose a free port and an address of this machine, and restart the node",
            service.name()
        );
        service.report_down(&broker.state().services.conditions, config.node_id.0, &why);
    };
    ListeningSocket::bind(host, *port).and_then(serve).map_err(report).ok()
}

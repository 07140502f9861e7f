//! Starts the console.

use std::net::{Ipv4Addr, SocketAddr};

use raftsman_broker::BrokerHandle;
use raftsman_config::{ConsoleConfig, ServerConfig, join_host_port};
use raftsman_console::ConsoleOptions;
use raftsman_http::HttpThread;
use raftsman_net::listener::ListeningSocket;

use crate::conditions::services::Service;
use crate::node_security::NodeSecurity;

/// Starts the console, if the node has one. A failure is only reported, because the node works without a console.
pub(crate) fn start(config: &ServerConfig, security: &NodeSecurity, broker: &BrokerHandle) -> Option<HttpThread> {
    let started = try_start(config.console.as_ref()?, security, broker);
    let report = |error: &String| {
        tracing::error!("this node has no console: {error}");
        Service::Console.report_down(&broker.state().services.conditions, config.node_id, error);
    };
    started.inspect_err(report).ok()?
}

fn try_start(
    console: &ConsoleConfig,
    security: &NodeSecurity,
    broker: &BrokerHandle,
) -> Result<Option<HttpThread>, String> {
    let socket = match ListeningSocket::bind(&console.host, console.port) {
        Ok(socket) => socket.with_tls(security.console.clone()),
        // Nodes on one machine share the default port, and one console shows the whole cluster.
        Err(_) if !console.is_given => return Ok(None),
        Err(error) => {
            return Err(format!(
                "console.listener {} cannot be opened: {error}; choose a free port and an address of this machine, \
                 and restart the node",
                join_host_port(&console.host, console.port)
            ));
        }
    };
    let state = broker.state();
    let public_host = security.single_sign_on.as_ref().map(|it| &it.host);
    let options = ConsoleOptions {
        bootstrap: own_address(broker)?,
        security: state.config.inter_broker_security.clone(),
        may_write: console.may_write,
        needs_authentication: console.needs_authentication,
        single_sign_on: security.single_sign_on.clone(),
        host_names: console.host_names.iter().chain([&console.host]).chain(public_host).cloned().collect(),
    };
    raftsman_console::start(socket, &broker.view(), options).map(Some).map_err(|error| error.to_string())
}

/// The address at which an in-process client reaches this node's inter-broker listener.
pub(crate) fn own_address(broker: &BrokerHandle) -> Result<String, String> {
    let state = broker.state();
    let name = &state.config.inter_broker_listener;
    let address = broker.address(name).ok_or_else(|| format!("listener {name} is not open"))?;
    let host = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
    // With TLS, use the advertised host, because the certificate names it.
    let advertised = state.config.listener(name).filter(|listener| listener.security.tls.is_some());
    Ok(match advertised {
        Some(listener) => join_host_port(&listener.advertised_host, listener.advertised_port),
        None => SocketAddr::new(host, address.port()).to_string(),
    })
}

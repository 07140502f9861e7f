//! Validates a node's settings without starting it.

use raftsman_config::{ConfigError, ServerConfig, Warning};
use raftsman_settings::node;

use crate::directories::Directories;
use crate::network::{Machine, network};
use crate::node_security::NodeSecurity;
use crate::remote::remote_config;
use crate::wiring::{broker_config, controller_config};

/// Derives everything from the settings that [`Server::start`](crate::Server::start) derives. Reads keystores and
/// asks an OAuth provider for its keys, but opens no port and writes no file.
///
/// # Errors
/// The first setting that would fail startup.
pub fn check_settings(config: &ServerConfig) -> Result<Vec<Warning>, ConfigError> {
    remote_config(config)?;
    let security = NodeSecurity::load(config)?;
    network(&config.settings, Machine::detect())?;
    if config.roles.controller {
        controller_config(config, &security, &Directories::default())?;
    }
    if config.roles.broker {
        broker_config(config, &security, None)?;
    }
    Ok(http_port_clashes(config))
}

/// These are only warnings, because a node starts without an HTTP listener that it cannot open.
fn http_port_clashes(config: &ServerConfig) -> Vec<Warning> {
    let kafka = config.listeners.broker.iter().chain(config.listeners.controllers());
    let mut taken = Vec::from_iter(kafka.map(|it| (node::LISTENERS.name(), &it.host, it.port)));
    let http = [
        (node::HEALTH_LISTENER.name(), config.health_listener.as_ref().map(|(host, port)| (host, *port))),
        (node::CONSOLE_LISTENER.name(), config.console.as_ref().filter(|it| it.is_given).map(|it| (&it.host, it.port))),
        (node::SCHEMA_REGISTRY_LISTENER.name(), config.registry.as_ref().map(|it| (&it.host, it.port))),
        (node::HTTP_PROXY_LISTENER.name(), config.proxy.as_ref().map(|(it, _)| (&it.host, it.port))),
    ];
    let mut warnings = Vec::new();
    for (key, address) in http {
        let Some((host, port @ 1..)) = address else { continue };
        if let Some((other, ..)) = taken.iter().find(|it| it.2 == port && hosts_overlap(it.1, host)) {
            let clash = format!("{key} and {other} both use port {port}, so one is not served: choose another port");
            warnings.push(Warning::Assumed(clash));
        }
        taken.push((key, host, port));
    }
    warnings
}

/// Does not resolve names. A wildcard may leave IPv6 to another listener.
fn hosts_overlap(first: &str, second: &str) -> bool {
    let hosts = [first, second];
    let has_wildcard = hosts.iter().any(|host| matches!(*host, "" | "0.0.0.0"));
    first == second || (has_wildcard && !hosts.iter().any(|host| host.contains(':')))
}

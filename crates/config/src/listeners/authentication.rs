//! Which listeners require their clients to authenticate.

use std::collections::BTreeMap;

use raftsman_net::{ClientAuth, PreviousProtocol, SecurityProtocol};

use super::endpoint::Endpoint;
use super::map::ListenerMap;
use super::tls::tls_settings;
use crate::input::{ConfigError, Settings};

/// Whether any broker listener requires authentication.
pub fn is_secured(settings: &Settings, listeners: &ListenerMap) -> Result<bool, ConfigError> {
    let mut is_secured = false;
    for listener in &listeners.broker {
        is_secured |= authenticates(settings, listeners, &listener.name)?;
    }
    Ok(is_secured)
}

pub(super) fn authenticates(settings: &Settings, listeners: &ListenerMap, name: &str) -> Result<bool, ConfigError> {
    Ok(match listeners.protocols.of(name) {
        // While a cluster is being secured, the listener still accepts clients without credentials.
        _ if listeners.protocols.previous(name) == Some(PreviousProtocol::Plaintext) => false,
        Some(SecurityProtocol::Plaintext) => false,
        Some(SecurityProtocol::Ssl) => {
            tls_settings(settings, listeners, name, &BTreeMap::new())?.client_auth() == ClientAuth::Required
        }
        _ => true,
    })
}

/// Returns the node's unauthenticated Kafka listeners, if another listener requires authentication. A broker-only
/// node adds the `controllers` that it reaches in plaintext, because they may not authenticate their clients.
pub fn unauthenticated(
    settings: &Settings,
    listeners: &ListenerMap,
    controllers: &[(String, u16)],
) -> Result<Vec<Endpoint>, ConfigError> {
    let (mut found, mut is_secured) = (Vec::new(), false);
    for listener in listeners.broker.iter().chain(listeners.controllers()) {
        match authenticates(settings, listeners, &listener.name)? {
            true => is_secured = true,
            false => found.push(listener.clone()),
        }
    }
    let name = &listeners.of_controllers;
    if listeners.controller.is_none() && listeners.protocols.of(name) == Some(SecurityProtocol::Plaintext) {
        let endpoint = |(host, port): &(String, u16)| Endpoint { name: name.clone(), host: host.clone(), port: *port };
        found.extend(controllers.iter().map(endpoint));
    }
    Ok(if is_secured { found } else { Vec::new() })
}

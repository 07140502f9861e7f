//! `host.name`, `port` and their advertised forms, which Kafka read up to 2.8.

use raftsman_settings::{Setting, node};

use super::endpoint::{Endpoint, is_wildcard, join_host_port, parse_host_port};
use crate::input::{ConfigError, Settings, Warning};

const ALLOWED_PORTS: &str = "a port from 0 to 65535";

/// The configured parts of a legacy address.
#[derive(Debug, Default)]
pub(super) struct LegacyAddress {
    pub host: Option<String>,
    pub port: Option<u16>,
}

impl LegacyAddress {
    /// Reads `host.name` and `port`, unless `listeners` overrides them.
    pub fn bound(settings: &Settings, warnings: &mut Vec<Warning>) -> Result<LegacyAddress, ConfigError> {
        if is_overridden(settings, [node::HOST_NAME, node::PORT], node::LISTENERS.name(), warnings) {
            return Ok(LegacyAddress::default());
        }
        let host = settings.text(node::HOST_NAME).map(|text| {
            parse_host(text).ok_or_else(|| settings.reject(node::HOST_NAME, "a host name or address, without a port"))
        });
        let port =
            settings.text(node::PORT).map(|text| text.parse().map_err(|_| settings.reject(node::PORT, ALLOWED_PORTS)));
        Ok(LegacyAddress { host: host.transpose()?.filter(|host| !is_wildcard(host)), port: port.transpose()? })
    }
}

fn is_overridden(settings: &Settings, keys: [Setting<String>; 2], by: &str, warnings: &mut Vec<Warning>) -> bool {
    let is_set = settings.as_written(by).is_some_and(|value| !value.is_empty());
    if is_set {
        warnings.extend(keys.into_iter().filter_map(|key| ignored(settings, key, &format!("{by} takes precedence"))));
    }
    is_set
}

fn parse_host(text: &str) -> Option<String> {
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    let is_host = !bare.contains(':') || bare.split('%').next().is_some_and(is_ipv6);
    parse_host_port(&join_host_port(bare, 0)).filter(|_| is_host).map(|(host, _)| host)
}

fn is_ipv6(text: &str) -> bool {
    text.parse::<std::net::Ipv6Addr>().is_ok()
}

/// The entry that `advertised.host.name` and `advertised.port` stand for. They apply to the
/// listener PLAINTEXT, or to the only client listener. Unusable values are ignored, as they were before 0.3.0.
pub(super) fn advertised_entry(
    settings: &Settings,
    clients: &[Endpoint],
    warnings: &mut Vec<Warning>,
) -> Option<Endpoint> {
    let keys = [node::ADVERTISED_HOST_NAME, node::ADVERTISED_PORT];
    if is_overridden(settings, keys, node::ADVERTISED_LISTENERS.name(), warnings) {
        return None;
    }
    let host = settings.text(keys[0]).and_then(parse_host).filter(|host| !is_wildcard(host));
    let port: Option<u16> = settings.text(keys[1]).and_then(|text| text.parse().ok());
    let a_host = "a name or address that clients can connect to, without a port";
    for (key, is_usable, allowed) in [(keys[0], host.is_some(), a_host), (keys[1], port.is_some(), ALLOWED_PORTS)] {
        if !is_usable && settings.text(key).is_some() {
            warnings.extend(ignored(settings, key, &format!("it is not {allowed}")));
        }
    }
    if host.is_none() && port.is_none() {
        return None;
    }
    let Some(listener) = clients.iter().find(|it| it.name == "PLAINTEXT" || clients.len() == 1) else {
        let why = "the node has no listener PLAINTEXT; set advertised.listeners";
        warnings.extend(keys.into_iter().filter_map(|key| ignored(settings, key, why)));
        return None;
    };
    let host = host.or_else(|| (!listener.is_wildcard()).then(|| listener.host.clone())).unwrap_or_default();
    Some(Endpoint { name: listener.name.clone(), host, port: port.unwrap_or(listener.port) })
}

pub(super) fn ignored(settings: &Settings, key: Setting<String>, why: &str) -> Option<Warning> {
    let from = settings.source(key).filter(|_| settings.is_given(key))?;
    Some(Warning::Assumed(format!("{key} ({from}) is ignored, because {why}")))
}

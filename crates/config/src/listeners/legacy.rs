//! `host.name`, `port` and their advertised forms, which Kafka read up to 2.8.

use raftsman_settings::{Setting, node};

use super::endpoint::{Endpoint, is_wildcard, join_host_port, parse_host_port};
use crate::input::{ConfigError, Settings, Warning};

/// The parts of an address that are set.
#[derive(Debug, Default)]
pub(super) struct LegacyAddress {
    pub host: Option<String>,
    pub port: Option<u16>,
}

impl LegacyAddress {
    /// From `host.name` and `port`, unless `listeners` overrides them.
    pub fn bound(settings: &Settings, warnings: &mut Vec<Warning>) -> Result<LegacyAddress, ConfigError> {
        let address = LegacyAddress::read(settings, [node::HOST_NAME, node::PORT], node::LISTENERS.name(), warnings)?;
        Ok(LegacyAddress { host: address.host.filter(|host| !is_wildcard(host)), ..address })
    }

    fn read(
        settings: &Settings,
        [host_key, port_key]: [Setting<String>; 2],
        successor: &str,
        warnings: &mut Vec<Warning>,
    ) -> Result<LegacyAddress, ConfigError> {
        if settings.as_written(successor).is_some_and(|value| !value.is_empty()) {
            let why = format!("{successor} takes precedence");
            warnings.extend([host_key, port_key].into_iter().filter_map(|key| ignored(settings, key, &why)));
            return Ok(LegacyAddress::default());
        }
        let host = settings.text(host_key).map(|text| {
            let bare = text.trim_start_matches('[').trim_end_matches(']');
            let is_host = !bare.contains(':') || bare.split('%').next().is_some_and(is_ipv6);
            let parsed = parse_host_port(&join_host_port(bare, 0)).filter(|_| is_host);
            parsed
                .map(|(host, _)| host)
                .ok_or_else(|| settings.refuse(host_key, "a host name or address, without a port"))
        });
        let port = settings
            .text(port_key)
            .map(|text| text.parse().map_err(|_| settings.refuse(port_key, "a port from 0 to 65535")));
        Ok(LegacyAddress { host: host.transpose()?, port: port.transpose()? })
    }
}

fn is_ipv6(text: &str) -> bool {
    text.parse::<std::net::Ipv6Addr>().is_ok()
}

/// The entry that `advertised.host.name` and `advertised.port` stand for. They apply to the
/// listener PLAINTEXT, or to the only client listener.
pub(super) fn advertised_entry(
    settings: &Settings,
    clients: &[Endpoint],
    warnings: &mut Vec<Warning>,
) -> Result<Option<Endpoint>, ConfigError> {
    let keys = [node::ADVERTISED_HOST_NAME, node::ADVERTISED_PORT];
    let LegacyAddress { host, port } =
        LegacyAddress::read(settings, keys, node::ADVERTISED_LISTENERS.name(), warnings)?;
    if host.is_none() && port.is_none() {
        return Ok(None);
    }
    if host.as_deref().is_some_and(is_wildcard) {
        return Err(settings.refuse(keys[0], "a name or address that clients can connect to"));
    }
    let Some(listener) = clients.iter().find(|it| it.name == "PLAINTEXT" || clients.len() == 1) else {
        let why = "the node has no listener PLAINTEXT; set advertised.listeners";
        warnings.extend(keys.into_iter().filter_map(|key| ignored(settings, key, why)));
        return Ok(None);
    };
    let host = host.or_else(|| (!listener.is_wildcard()).then(|| listener.host.clone())).unwrap_or_default();
    Ok(Some(Endpoint { name: listener.name.clone(), host, port: port.unwrap_or(listener.port) }))
}

pub(super) fn ignored(settings: &Settings, key: Setting<String>, why: &str) -> Option<Warning> {
    let from = settings.source(key).filter(|_| settings.is_given(key))?;
    Some(Warning::Assumed(format!("{key} ({from}) is ignored, because {why}")))
}

//! What the settings of the console, the schema registry and the HTTP proxy have in common.

use std::collections::BTreeMap;
use std::net::IpAddr;

use raftsman_net::SecurityProtocol;
use raftsman_net::{ClientAuth, PreviousProtocol};
use raftsman_settings::{Setting, node};

use super::input::{ConfigError, Settings, Warning};
use super::listeners::{ListenerMap, is_https, parse_host_port, tls_settings};

/// The host and port in `key`, for the listener called `name`. `None` if it is turned off, or if
/// the node is no broker.
pub(super) fn address_of(
    settings: &Settings,
    listeners: &ListenerMap,
    (key, name): (Setting<String>, &str),
    example: &str,
    warnings: &mut Vec<Warning>,
) -> Result<Option<(String, u16)>, ConfigError> {
    let text = settings.text(key).unwrap_or_default();
    if ["none", "off", "false"].iter().any(|word| text.eq_ignore_ascii_case(word)) {
        return Ok(None);
    }
    // People copy the address from their browser.
    let address = text.strip_prefix("http://").or(text.strip_prefix("https://")).unwrap_or(text).trim_end_matches('/');
    let allowed = format!("host:port, as in {example}, or none");
    let address = parse_host_port(address).ok_or_else(|| settings.refuse(key, &allowed))?;
    if listeners.broker.is_empty() {
        let ignored = format!("{key} is ignored: only nodes with the broker role have the {}", name.to_lowercase());
        warnings.extend(settings.is_given(key).then_some(Warning::Assumed(ignored)));
        return Ok(None);
    }
    if text.starts_with("https://") && !is_https(settings, listeners, name) {
        let store = node::SSL_KEYSTORE_LOCATION.of_listener(name);
        return Err(ConfigError::Contradiction(format!("{key} begins with https://, which needs a key: set {store}")));
    }
    Ok(Some(address))
}

/// Whether clients of some listener have to say who they are.
pub(super) fn is_closed(settings: &Settings, listeners: &ListenerMap) -> Result<bool, ConfigError> {
    let mut is_closed = false;
    for listener in &listeners.broker {
        is_closed |= identifies_clients(settings, listeners, &listener.name)?;
    }
    Ok(is_closed)
}

fn identifies_clients(settings: &Settings, listeners: &ListenerMap, name: &str) -> Result<bool, ConfigError> {
    Ok(match listeners.protocols.of(name) {
        // While a cluster is being closed, its HTTP clients may be without a login, like the others.
        _ if listeners.protocols.previous(name) == Some(PreviousProtocol::Plaintext) => false,
        Some(SecurityProtocol::Plaintext) => false,
        Some(SecurityProtocol::Ssl) => {
            tls_settings(settings, listeners, name, &BTreeMap::new())?.client_auth() == ClientAuth::Required
        }
        _ => true,
    })
}

pub(super) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

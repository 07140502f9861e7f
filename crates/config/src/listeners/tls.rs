//! The `ssl.*` settings of each listener, and the check that no security setting is silently
//! ineffective.

use std::collections::BTreeMap;

use raftsman_net::{ClientAuth, SecurityProtocol, TlsSettings};
use raftsman_settings::{Setting, listener, node};

use super::defaults::names_protocols;
use super::map::ListenerMap;
use crate::input::{ConfigError, Settings, Warning};
use crate::misspellings::requires_client_certificates;

/// The listener names that prefix the settings of the HTTP listeners.
pub const CONSOLE: &str = "CONSOLE";
pub const HEALTH: &str = "HEALTH";
pub const PROXY: &str = "PROXY";
pub const REGISTRY: &str = "REGISTRY";
pub(super) const HTTP_LISTENERS: [&str; 4] = [CONSOLE, HEALTH, PROXY, REGISTRY];

const CLIENT_AUTH: Setting<String> = node::SSL_CLIENT_AUTH;
/// The settings that give a listener its private key.
const KEYS: [Setting<String>; 2] = [node::SSL_KEYSTORE_LOCATION, node::SSL_KEYSTORE_KEY];

/// Returns a listener's TLS settings. A per-listener key takes precedence over the general one. `altered` holds the
/// dynamic settings.
///
/// # Errors
/// A value is not allowed.
pub fn tls_settings(
    settings: &Settings,
    listeners: &ListenerMap,
    name: &str,
    altered: &BTreeMap<String, String>,
) -> Result<TlsSettings, ConfigError> {
    // SASL clients need a certificate only if the per-listener setting requires one (KIP-684).
    let is_ssl = listeners.protocols.of(name) == Some(SecurityProtocol::Ssl);
    let lookup = |key: &str| {
        let own = listener::name_of(name, key);
        let general = || settings.as_written(key).filter(|_| is_ssl || key != CLIENT_AUTH.name());
        let value = altered.get(&own).map(String::as_str).or_else(|| settings.as_written(&own)).or_else(general);
        value.or_else(|| settings.java_options().get(key)).map(str::to_owned)
    };
    let tls =
        TlsSettings::read(lookup).map_err(|error| ConfigError::Contradiction(format!("listener {name}: {error}")))?;
    Ok(if name == listeners.inter_broker || name == listeners.of_controllers { tls.between_nodes() } else { tls })
}

/// Whether an HTTP listener serves TLS. That requires a per-listener private key, and no Kafka listener of the same
/// name, to which the key would belong.
pub fn is_https(settings: &Settings, listeners: &ListenerMap, name: &str) -> bool {
    listeners.protocols.of(name).is_none() && KEYS.iter().any(|key| settings.is_given(&key.of_listener(name)))
}

/// Whether a listener of this name has TLS, on this node or on another.
pub(super) fn has_tls(settings: &Settings, listeners: &ListenerMap, name: &str) -> bool {
    listeners.protocols.of(name).is_some_and(SecurityProtocol::has_tls)
        || (HTTP_LISTENERS.contains(&name) && is_https(settings, listeners, name))
}

/// Fails startup if a setting promises TLS or client certificates but has no effect. Other ineffective settings
/// cause a warning.
pub(crate) fn check_effect(
    settings: &Settings,
    listeners: &ListenerMap,
    warnings: &mut Vec<Warning>,
) -> Result<(), ConfigError> {
    let reject_ineffective = |key: &str, why: String| {
        let from = settings.keys().find(|(given, _)| *given == key).map(|(_, from)| format!(" ({from})"));
        Err(ConfigError::Contradiction(format!("{key}{} cannot protect anything: {why}", from.unwrap_or_default())))
    };
    let turn_on = "map it to SSL or SASL_SSL in listener.security.protocol.map, or remove the setting";
    let is_required = |key: &str| settings.as_written(key).is_some_and(|value| value.eq_ignore_ascii_case("required"));
    let with_tls = || listeners.protocols.names().chain(HTTP_LISTENERS).filter(|n| has_tls(settings, listeners, n));
    for (key, _) in settings.keys() {
        if let Some((name, _)) = CLIENT_AUTH.listener_in(key).filter(|_| is_required(key))
            && !with_tls().any(|with_tls| listener::strip(key, with_tls) == Some(CLIENT_AUTH.name()))
        {
            return reject_ineffective(
                key,
                format!("no listener {name} has TLS; write its name in lower case, {turn_on}"),
            );
        }
        let has_key =
            |name: &&str| listener::strip(key, name).is_some_and(|rest| KEYS.iter().any(|k| k.name() == rest));
        if let Some(name) = listeners.used().find(has_key).filter(|name| !has_tls(settings, listeners, name)) {
            return reject_ineffective(key, format!("listener {name} has no TLS; {turn_on}"));
        }
    }
    let of = |protocol| listeners.used().filter(move |name| listeners.protocols.of(name) == Some(protocol));
    let is_lost = |key: &str| settings.as_written(key).is_some_and(|value| requires_client_certificates(key, value));
    if let Some((key, from)) = settings.keys().find(|(key, _)| is_lost(key)) {
        for name in of(SecurityProtocol::Ssl) {
            if tls_settings(settings, listeners, name, &BTreeMap::new())?.client_auth() != ClientAuth::Required {
                let intended = CLIENT_AUTH.of_listener(name);
                return Err(ConfigError::Misspelled(format!("{key} ({from}) resembles {intended}")));
            }
        }
    }
    if is_required(CLIENT_AUTH.name()) {
        if of(SecurityProtocol::Ssl).chain(of(SecurityProtocol::SaslSsl)).next().is_none() {
            return reject_ineffective(CLIENT_AUTH.name(), format!("no listener has TLS; choose one and {turn_on}"));
        }
        for name in of(SecurityProtocol::SaslSsl).filter(|name| !settings.is_given(&CLIENT_AUTH.of_listener(name))) {
            warnings.push(Warning::Assumed(format!(
                "{CLIENT_AUTH} does not apply to listener {name}, because it has SASL: its clients need no certificate \
                 unless you set {}=required",
                CLIENT_AUTH.of_listener(name)
            )));
        }
    }
    if !listeners.used().chain(HTTP_LISTENERS).any(|name| has_tls(settings, listeners, name)) {
        if let Some(key) = KEYS.iter().find(|key| settings.is_given(**key)).filter(|_| !names_protocols(settings)) {
            return reject_ineffective(key.name(), format!("the default listener has no TLS; {turn_on}"));
        }
        let stores = KEYS.into_iter().chain([node::SSL_TRUSTSTORE_LOCATION, node::SSL_TRUSTSTORE_CERTIFICATES]);
        warnings.extend(stores.filter(|key| settings.is_given(*key)).map(|key| {
            Warning::Assumed(format!(
                "{key} is ignored and nothing is encrypted, because no listener is mapped to SSL or SASL_SSL in \
                 listener.security.protocol.map"
            ))
        }));
    }
    Ok(())
}

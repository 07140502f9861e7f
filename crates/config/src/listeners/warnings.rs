//! Warnings about settings that seem to protect a listener and do not.

use raftsman_net::SecurityProtocol;
use raftsman_net::TlsSettings;
use raftsman_settings::{ConfigKey, listener, node};

use super::defaults::names_protocols;
use super::map::ListenerMap;
use super::tls::{HTTP_LISTENERS, has_tls};
use crate::input::{ConfigError, JAAS, Settings, Warning};

/// # Errors
/// There are JAAS users, and only the default listener, which does not authenticate.
pub fn warnings(settings: &Settings, listeners: &ListenerMap) -> Result<Vec<Warning>, ConfigError> {
    let mut warnings = Vec::new();
    for (key, from) in settings.keys().filter(|(key, _)| ConfigKey::is_of_listener(key)) {
        let of_controller = listeners.controller.as_ref().and_then(|endpoint| listener::strip(key, &endpoint.name));
        let is_of_tls = |name: &str| {
            listener::strip(key, name).is_some_and(|rest| TlsSettings::KEYS.contains(&rest))
                && has_tls(settings, listeners, name)
        };
        if of_controller == Some(node::MAX_CONNECTIONS.name())
            || listeners.protocols.names().chain(HTTP_LISTENERS).any(is_of_tls)
            || listeners
                .used()
                .filter_map(|name| listener::strip(key, name))
                .any(|rest| listener::is_served(rest) && !listener::LIMITS.contains(&rest))
            || listeners
                .broker
                .iter()
                .any(|endpoint| listener::strip(key, &endpoint.name).is_some_and(listener::is_served))
        {
            continue;
        }
        let is_limit = listener::LIMITS.iter().any(|limit| key.ends_with(limit));
        warnings.push(match is_limit && of_controller.is_none() {
            true => Warning::Assumed(format!(
                "{key} ({from}) is ignored, because this node has no such listener: write its name in lower case, and \
                 in a variable each _ of it as __"
            )),
            false => Warning::NoEffect { key: key.to_owned(), from: from.clone() },
        });
    }
    let ignored = settings.java_options().ignored_restrictions();
    warnings.extend(ignored.map(|option| Warning::Assumed(format!("the JVM option {option} is ignored"))));
    let has_users = settings.jaas_file().is_some() || settings.keys().any(|(key, _)| key.ends_with(JAAS));
    let has_credentials =
        listeners.used().any(|name| listeners.protocols.of(name).is_some_and(SecurityProtocol::has_sasl));
    if has_users && !has_credentials && !listeners.broker.is_empty() {
        let message = "there are JAAS settings, but no listener uses SASL authentication: map one to SASL_SSL or \
                       SASL_PLAINTEXT in listener.security.protocol.map";
        // Other keys and sections have the credentials of plugins, ZooKeeper or JMX.
        let has_jaas_key =
            settings.keys().any(|(key, _)| key == JAAS || (key.ends_with(JAAS) && ConfigKey::is_of_listener(key)));
        let has_server_section =
            || settings.jaas_file().is_some_and(|file| matches!(file.section(&["KafkaServer"]), Ok(Some(_))));
        if !names_protocols(settings) && (has_jaas_key || has_server_section()) {
            return Err(ConfigError::Contradiction(format!("{message}, or remove them")));
        }
        warnings.push(Warning::Assumed(message.to_owned()));
    }
    Ok(warnings)
}

/// Whether a per-listener key names a listener that this node has, or knows from other nodes.
pub fn is_of_known_listener(key: &str, listeners: &ListenerMap) -> bool {
    let is_named = |name: &str| listener::strip(key, name).is_some();
    listeners.protocols.names().chain(HTTP_LISTENERS).any(is_named) || listeners.used().any(is_named)
}

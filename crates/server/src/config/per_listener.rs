//! Warnings about settings that seem to protect a listener and do not.

use raftsman_broker::config::SecurityProtocol;
use raftsman_metadata::{ConfigKey, DynamicBrokerConfig};

use super::listeners::ListenerMap;
use super::settings::{JAAS, Settings};
use super::source::Warning;

/// The settings of logins that a listener can have, also behind `plain.`.
const OF_LOGINS: [&str; 5] = [
    JAAS,
    "sasl.enabled.mechanisms",
    "sasl.server.max.receive.size",
    "connections.max.reauth.ms",
    "connection.failed.authentication.delay.ms",
];

pub(super) fn warnings(settings: &Settings, listeners: &ListenerMap) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for (key, from) in settings.keys().filter(|(key, _)| ConfigKey::is_of_listener(key)) {
        let rest = |listener: &str| key.strip_prefix(&format!("listener.name.{}.", listener.to_ascii_lowercase()));
        let is_served = |rest: &str| {
            DynamicBrokerConfig::OF_LISTENERS.contains(&rest)
                || OF_LOGINS.contains(&rest.strip_prefix("plain.").unwrap_or(rest))
        };
        let of_controller = listeners.controller.as_ref().and_then(|listener| rest(&listener.name));
        if of_controller == Some("max.connections")
            || listeners.broker.iter().any(|listener| rest(&listener.name).is_some_and(is_served))
        {
            continue;
        }
        let is_limit = DynamicBrokerConfig::OF_LISTENERS.iter().any(|limit| key.ends_with(limit));
        warnings.push(match is_limit && of_controller.is_none() {
            true => Warning::Assumed(format!(
                "{key} ({from}) is ignored, because this node has no such listener: write its name in lower case, and \
                 in a variable each _ of it as __"
            )),
            false => Warning::NoEffect { key: key.to_owned(), from: from.clone() },
        });
    }
    let has_users = settings.jaas_file().is_some() || settings.keys().any(|(key, _)| key.ends_with(JAAS));
    let has_login = listeners.protocols.contains(&SecurityProtocol::SaslPlaintext);
    if has_users && !has_login && !listeners.broker.is_empty() {
        warnings.push(Warning::Assumed(
            "there are JAAS settings, but no listener asks for a login: map one to SASL_PLAINTEXT in \
             listener.security.protocol.map"
                .to_owned(),
        ));
    }
    warnings
}

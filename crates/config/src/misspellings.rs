//! Rejects misspelled security settings, because a node that ignored them would be less secure than its operator
//! intends. Other unknown keys are only warnings, because files and containers have the keys of vendors and plugins.

use raftsman_settings::syntax::similar;
use raftsman_settings::{ConfigKey, node};

use crate::authorizer::is_authorizer_class;
use crate::input::{ConfigError, Settings};

/// The settings without which a node starts, but admits more clients or protects less.
const PROTECTIVE: &[&str] = &[
    node::AUTHORIZER_CLASS_NAME.name(),
    node::CONNECTIONS_MAX_REAUTH_MS.name(),
    node::CONSOLE_LOGIN_ENABLE.name(),
    node::CONSOLE_OIDC_GROUPS_CLAIM_NAME.name(),
    node::CONSOLE_OIDC_ISSUER.name(),
    node::CONSOLE_OIDC_USER_CLAIM_NAME.name(),
    node::CONSOLE_WRITE_ENABLE.name(),
    node::DELEGATION_TOKEN_EXPIRY_TIME_MS.name(),
    node::DELEGATION_TOKEN_MAX_LIFETIME_MS.name(),
    node::HTTP_PROXY_LOGIN_ENABLE.name(),
    node::LINK_CREDENTIALS_KEY.name(),
    node::LISTENER_SECURITY_PROTOCOL_MAP.name(),
    node::METRICS_BEARER_TOKEN.name(),
    node::SASL_ENABLED_MECHANISMS.name(),
    node::SASL_JAAS_CONFIG.name(),
    node::SASL_OAUTHBEARER_EXPECTED_AUDIENCE.name(),
    node::SASL_OAUTHBEARER_EXPECTED_ISSUER.name(),
    node::SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER.name(),
    node::SASL_OAUTHBEARER_GROUPS_CLAIM_NAME.name(),
    node::SASL_OAUTHBEARER_HTTP_ENABLE.name(),
    node::SASL_OAUTHBEARER_SUB_CLAIM_NAME.name(),
    node::SCHEMA_REGISTRY_LOGIN_ENABLE.name(),
    node::SECURITY_INTER_BROKER_PROTOCOL.name(),
    node::SSL_CIPHER_SUITES.name(),
    node::SSL_CLIENT_AUTH.name(),
    node::SSL_ENABLED_PROTOCOLS.name(),
    node::SSL_KEYSTORE_LOCATION.name(),
    node::SSL_PRINCIPAL_MAPPING_RULES.name(),
    node::SSL_TRUSTSTORE_CERTIFICATES.name(),
    node::SSL_TRUSTSTORE_LOCATION.name(),
];

/// The first two words of a setting for a single listener.
const OF_LISTENER: &str = "listener.name";

/// The prefixes of the settings of vendors' HTTP servers.
const OF_OTHER_SERVERS: [&str; 3] = ["confluent.", "kafka.rest.", "rest."];

/// A misspelled key does no harm if the intended one has the same value.
///
/// # Errors
/// The message names all misspelled keys, and none of their values.
pub(crate) fn check(settings: &Settings) -> Result<(), ConfigError> {
    let misspelled = settings.keys().filter_map(|(key, from)| {
        let value = settings.as_written(key)?;
        let intended = intended_key(key, value)?;
        (settings.as_written(&intended) != Some(value)).then(|| format!("{key} ({from}) resembles {intended}"))
    });
    let misspelled = Vec::from_iter(misspelled);
    if misspelled.is_empty() { Ok(()) } else { Err(ConfigError::Misspelled(misspelled.join("; "))) }
}

/// Whether an unknown key asks a Kafka listener to require client certificates.
pub(crate) fn requires_client_certificates(key: &str, value: &str) -> bool {
    let name = normalized(key);
    value.eq_ignore_ascii_case("required")
        && name.contains("client.auth")
        && ConfigKey::of_node_or_listener(key).is_none()
        && !OF_OTHER_SERVERS.iter().any(|prefix| name.starts_with(prefix))
}

/// The security setting that an unknown key was meant to be, if any.
fn intended_key(key: &str, value: &str) -> Option<String> {
    if ConfigKey::of_node(key).is_some() {
        return None;
    }
    let has_secure_protocol = value.contains("SSL") || value.contains("SASL");
    let listeners = has_secure_protocol.then_some(node::LISTENERS.name());
    let class_key = node::AUTHORIZER_CLASS_NAME.name();
    // The correct key has an error of its own if it is given for a listener.
    let has_known_prefix = OF_OTHER_SERVERS.iter().chain([&OF_LISTENER]).any(|prefix| key.starts_with(prefix));
    let is_exempt = has_known_prefix && key.ends_with(class_key);
    let by_value = (is_authorizer_class(value) && !is_exempt).then_some(class_key);
    let general = resembled(key, PROTECTIVE.iter().copied().chain(listeners)).or(by_value);
    general.map(str::to_owned).or_else(|| intended_listener_key(key))
}

/// Either the prefix or the general key may be misspelled. The names of the listener and of a mechanism are between them.
fn intended_listener_key(key: &str) -> Option<String> {
    let (prefix, rest) = key.split_at(key.match_indices('.').nth(1)?.0);
    resembled(prefix, [OF_LISTENER].into_iter())?;
    let splits = || rest.match_indices('.').map(|(at, _)| rest.split_at(at + 1));
    let (names, general) = match splits().find(|(_, general)| ConfigKey::of_node(general).is_some()) {
        Some((_, general)) if !PROTECTIVE.contains(&general) => return None,
        // The listener's name is missing.
        Some((".", general)) => return Some(general.to_owned()),
        Some(_) if prefix == OF_LISTENER => return None,
        Some(known) => known,
        None => splits().find_map(|(names, general)| Some((names, resembled(general, PROTECTIVE.iter().copied())?)))?,
    };
    Some(format!("{OF_LISTENER}{names}{general}"))
}

fn resembled(name: &str, known: impl Iterator<Item = &'static str>) -> Option<&'static str> {
    similar(&normalized(name), known)
}

/// Removes differences in the case and in the kind of separators.
fn normalized(name: &str) -> String {
    name.to_ascii_lowercase().replace(['_', '-'], ".")
}

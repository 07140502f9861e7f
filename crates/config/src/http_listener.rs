//! Address parsing shared by the console, the schema registry and the REST proxy.

use raftsman_settings::{Setting, node};

use super::input::{ConfigError, Settings, Warning};
use super::listeners::{ListenerMap, is_https, parse_host_port};

/// Returns the host and port in `key`, for the listener called `name`. Returns `None` if the listener is turned off
/// or the node is not a broker.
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
    // Accept a URL, because users copy the address from their browser.
    let address = text.strip_prefix("http://").or(text.strip_prefix("https://")).unwrap_or(text).trim_end_matches('/');
    let allowed = format!("host:port, as in {example}, or none");
    let address = parse_host_port(address).ok_or_else(|| settings.reject(key, &allowed))?;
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

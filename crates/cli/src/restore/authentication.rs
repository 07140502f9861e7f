//! Tells from a broker's described settings whether its clients must authenticate.

use raftsman_metadata::StaticSettings;
use raftsman_net::SecurityProtocol;
use raftsman_settings::{listener, node};

/// Whether any listener for clients requires SASL or a certificate.
pub(super) fn requires_authentication(settings: &StaticSettings) -> bool {
    let list = |key: &str| settings.get(key).map_or("", String::as_str).split(',').map(str::trim);
    let protocol_in = |map: &str, name: &str| {
        let mut entries = list(map).filter_map(|entry| entry.split_once(':'));
        let (_, protocol) = entries.find(|(listed, _)| listed.trim().eq_ignore_ascii_case(name))?;
        SecurityProtocol::from_name(&protocol.trim().to_ascii_uppercase())
    };
    let requires_certificates = |name: &str| {
        let key = node::SSL_CLIENT_AUTH.name();
        let value = settings.get(&listener::name_of(name, key)).or_else(|| settings.get(key));
        value.is_some_and(|value| value.eq_ignore_ascii_case("required"))
    };
    let endpoints = list(node::LISTENERS.name()).chain(list(node::ADVERTISED_LISTENERS.name()));
    endpoints
        .filter_map(|endpoint| Some(endpoint.split_once("://")?.0))
        .filter(|name| !list(node::CONTROLLER_LISTENER_NAMES.name()).any(|it| it.eq_ignore_ascii_case(name)))
        .filter(|name| {
            protocol_in(node::PREVIOUS_SECURITY_PROTOCOL_MAP.name(), name) != Some(SecurityProtocol::Plaintext)
        })
        .any(|name| match protocol_in(node::LISTENER_SECURITY_PROTOCOL_MAP.name(), name) {
            Some(SecurityProtocol::Ssl) => requires_certificates(name),
            protocol => protocol.is_some_and(SecurityProtocol::has_sasl),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_client_listener_with_sasl_or_required_certificates_is_enough() {
        let common =
            "listeners=A://:1,B://:2,C://:3 controller.listener.names=C listener.security.protocol.map=A:PLAINTEXT";
        for (more, expected) in [
            (",B:PLAINTEXT,C:SASL_SSL,D:SASL_SSL", false),
            (",B:SASL_PLAINTEXT", true),
            (",B:SASL_SSL previous.security.protocol.map=B:PLAINTEXT", false),
            (",B:SSL", false),
            (",B:SSL ssl.client.auth=required", true),
            (",B:SSL ssl.client.auth=none listener.name.b.ssl.client.auth=required", true),
        ] {
            let text = format!("{common}{more}");
            let pairs = text.split(' ').filter_map(|setting| setting.split_once('='));
            let settings = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            assert_eq!(requires_authentication(&settings), expected, "{more}");
        }
    }
}

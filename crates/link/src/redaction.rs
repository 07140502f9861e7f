//! Keeps the values of a link's client properties out of messages. A broker cannot tell which of them
//! `raftsman link` has taken from a config provider.

use std::collections::BTreeMap;

use raftsman_net::Redaction;
use raftsman_settings::node::SASL_JAAS_CONFIG;
use raftsman_settings::syntax::jaas;

/// The suffixes of the keys whose values are free text that a message may quote. Passwords are not included: they are
/// never quoted, and redacting a password that is also a word of a message would reveal it.
const QUOTED_KEY_SUFFIXES: [&str; 7] = ["username", "clientid", "client.id", "scope", "_sub", ".url", ".location"];

/// Builds a redaction that replaces the value of each key in [`QUOTED_KEY_SUFFIXES`] with the key in angle brackets.
/// The options of the login module are included.
pub(crate) fn hide_values(properties: &BTreeMap<String, String>) -> Redaction {
    let modules = properties.get(SASL_JAAS_CONFIG.name()).and_then(|text| jaas::parse(text).ok()).unwrap_or_default();
    let security = properties.iter().filter(|(key, _)| key.starts_with("sasl.") || key.starts_with("ssl."));
    let mut redaction = Redaction::default();
    for (key, value) in security.chain(modules.iter().flat_map(|module| &module.options)) {
        let lowercase = key.to_ascii_lowercase();
        if !QUOTED_KEY_SUFFIXES.iter().any(|ending| lowercase.ends_with(ending)) {
            continue;
        }
        let placeholder = format!("<{key}>");
        redaction.add(value, &placeholder);
        if key.ends_with(".url") {
            url_parts(value.trim()).iter().for_each(|part| redaction.add(part, &placeholder));
        }
    }
    redaction
}

/// The parts of a URL that a message may quote separately, such as the host or the decoded path of a file.
fn url_parts(url: &str) -> Vec<String> {
    if let Some(path) = url.strip_prefix("file:") {
        return vec![path.strip_prefix("//").unwrap_or(path).replace("%20", " ")];
    }
    let address = url.split_once("://").map_or(url, |(_, rest)| rest);
    let host = address.split(['/', ':', '?', '#']).next().unwrap_or_default();
    vec![address.to_owned(), host.to_owned()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_the_property_instead_of_its_value() {
        let (jaas, url) = (SASL_JAAS_CONFIG.name(), "sasl.oauthbearer.token.endpoint.url");
        for (key, value, message, expected) in [
            (jaas, "Scram required username=hunter2 password=wrong;", "hunter2: wrong", "<username>: wrong"),
            (jaas, "OAuth required clientId=\"hunter2\";", "of hunter2", "of <clientId>"),
            (jaas, "OAuth required unsecuredLoginStringClaim_sub=a;", "a", "<unsecuredLoginStringClaim_sub>"),
            (url, "https://idp/hunter2?a=b", "https://idp/hunter2: timed out", "<KEY>: timed out"),
            (url, "https://hunter2:8443/token", "cannot resolve hunter2", "cannot resolve <KEY>"),
            (url, "file:///links/hunter%202", "file:/links/hunter 2: not found", "file:<KEY>: not found"),
            ("ssl.keystore.location", "/links/hunter2", "cannot read /links/hunter2", "cannot read <KEY>"),
            ("sasl.mechanism", "PLAIN", "SASL/PLAIN", "SASL/PLAIN"),
        ] {
            let redaction = hide_values(&[(key.to_owned(), value.to_owned())].into());
            assert_eq!(redaction.apply(message), expected.replace("KEY", key));
        }
    }
}

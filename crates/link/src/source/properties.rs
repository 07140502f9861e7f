//! Turns a link's client properties into client options.

use std::path::{Component, Path};
use std::time::Duration;

use raftsman_client::ClientOptions;
use raftsman_config::client_security;
use raftsman_metadata::SourceProperties;
use raftsman_settings::node;
use raftsman_settings::syntax::jaas;

use crate::credentials::CredentialSettings;
use crate::error::SettingsError;

const CLIENT_ID: &str = "client.id";
const REQUEST_TIMEOUT: &str = "request.timeout.ms";
const CONNECT_TIMEOUT: &str = "socket.connection.setup.timeout.ms";

/// Whether a property has an effect. Other properties are not stored.
pub(crate) fn is_used_property(key: &str) -> bool {
    key.starts_with("ssl.")
        || key.starts_with("sasl.")
        || ClientOptions::NODE_CHECK_PROPERTIES.iter().any(|(name, ..)| *name == key)
        || ["security.protocol", SourceProperties::REFERENCES, CLIENT_ID, REQUEST_TIMEOUT, CONNECT_TIMEOUT]
            .contains(&key)
}

/// Blocks on file I/O, because it reads keystores.
pub(super) fn client_options(
    link: &str,
    stored: &SourceProperties,
    credentials: &CredentialSettings,
) -> Result<ClientOptions, SettingsError> {
    let (properties, redaction) = credentials.open(link, stored)?;
    let auth = login_module(&properties)?;
    let property = |key: &str| {
        if key == node::SASL_JAAS_CONFIG.name() { Some(auth.to_owned()) } else { properties.0.get(key).cloned() }
    };
    // The options of a login module can name the stores for an OAuth provider.
    let modules = jaas::parse(auth).map_err(SettingsError::InvalidJaasConfig)?;
    for (key, value) in properties.0.iter().chain(modules.iter().flat_map(|module| &module.options)) {
        if !is_allowed(key, value, credentials.config_dir.as_deref()) {
            return Err(SettingsError::FileOutsideConfigDir { key: redaction.apply(key) });
        }
    }
    let millis = |key: &'static str, default: u32| match property(key).map_or(Ok(default), |text| text.trim().parse()) {
        Ok(ms @ 1..) => Ok(Duration::from_millis(ms.into())),
        _ => Err(SettingsError::InvalidTimeout { key }),
    };
    Ok(ClientOptions {
        client_id: property(CLIENT_ID).unwrap_or_else(|| format!("raftsman-link-{link}")),
        security: client_security(&format!("cluster link {link}"), &property, &redaction)
            .map_err(SettingsError::Security)?,
        connect_timeout: millis(CONNECT_TIMEOUT, 5_000)?,
        request_timeout: millis(REQUEST_TIMEOUT, 30_000)?,
        checks_node: ClientOptions::node_check_from(|key| properties.0.get(key).map(String::as_str))
            .map_err(SettingsError::InvalidNodeCheck)?,
        ..ClientOptions::default()
    })
}

/// The link's JAAS configuration. Without its own login module, the link would send the credentials from the broker's
/// JAAS file.
fn login_module(properties: &SourceProperties) -> Result<&str, SettingsError> {
    let text = |key: &str| properties.0.get(key).map_or("", |value| value.trim());
    let needs_password = text("security.protocol").to_ascii_uppercase().starts_with("SASL")
        && !text("sasl.mechanism").eq_ignore_ascii_case("OAUTHBEARER");
    match text(node::SASL_JAAS_CONFIG.name()) {
        "" if needs_password => Err(SettingsError::MissingJaasConfig),
        "" => Ok("org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"),
        module => Ok(module),
    }
}

/// Whether a property names no file, or a file below `config_dir`. Without this restriction, a link could send any of
/// the broker's files as a token, or authenticate with the broker's key.
fn is_allowed(key: &str, value: &str, config_dir: Option<&Path>) -> bool {
    let path = match value.trim().strip_prefix("file:") {
        Some(url) if key.ends_with(".url") => url.strip_prefix("//").unwrap_or(url).replace("%20", " "),
        _ if !value.is_empty() && (key.ends_with(".location") || key.starts_with("-D")) => value.to_owned(),
        _ => return true,
    };
    let stays_inside = Path::new(&path).components().all(|part| part != Component::ParentDir);
    stays_inside && config_dir.is_some_and(|dir| !dir.as_os_str().is_empty() && Path::new(&path).starts_with(dir))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_error_quotes_a_resolved_reference() {
        let directory = tempfile::tempdir().unwrap();
        let credentials = CredentialSettings { config_dir: Some(directory.path().into()), ..Default::default() };
        let reference = format!("${{dir:{}:secret}}", directory.path().display());
        for secret in ["hunter2", " Hunter2\n", "ü\thunter2\"", "hunter2,more"] {
            std::fs::write(directory.path().join("secret"), secret).unwrap();
            for key in ["sasl.mechanism", "security.protocol", "sasl.login.class", "ssl.enabled.protocols"] {
                let properties = [
                    (SourceProperties::REFERENCES, "true"),
                    ("security.protocol", if key.starts_with("ssl.") { "SSL" } else { "SASL_PLAINTEXT" }),
                    ("sasl.mechanism", "SCRAM-SHA-256"),
                    ("sasl.jaas.config", "ScramLoginModule required username=a password=b;"),
                    (key, reference.as_str()),
                ];
                let stored = SourceProperties(properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into());
                let error = client_options("east", &stored, &credentials).expect_err(key).to_string();
                assert!(error.contains(key) && !error.to_lowercase().contains("hunter2"), "{error}");
            }
        }
    }

    #[test]
    fn files_must_be_in_the_allowed_directory() {
        let check = |key: &str, value: &str, dir: Option<&str>| {
            let credentials = CredentialSettings { config_dir: dir.map(Into::into), ..Default::default() };
            client_options("old", &SourceProperties([(key.into(), value.into())].into()), &credentials)
        };
        for (key, form) in [
            ("ssl.keystore.location", "PATH"),
            ("sasl.oauthbearer.token.endpoint.url", "file://PATH"),
            ("sasl.jaas.config", "OAuthBearerLoginModule required ssl.keystore.location=\"PATH\";"),
        ] {
            assert!(check(key, &form.replace("PATH", "/links/a"), Some("/links")).is_ok(), "{key}");
            for (path, dir) in [
                ("/links/a", None),
                ("/links/a", Some("")),
                ("/links/../a", Some("/links")),
                ("/links2/a", Some("/links")),
            ] {
                assert!(
                    check(key, &form.replace("PATH", path), dir).unwrap_err().to_string().contains("link.config.dir"),
                    "{key} {path}"
                );
            }
        }
    }
}

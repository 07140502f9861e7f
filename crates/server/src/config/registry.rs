use raftsman_settings::node;

use super::http_listener::{address_of, is_closed, is_loopback};
use super::input::{ConfigError, Settings, Warning};
use super::listeners::{ListenerMap, REGISTRY, is_https, join_host_port};

/// The settings of the schema registry's listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryConfig {
    /// Empty for all addresses of this machine.
    pub host: String,
    pub port: u16,
    pub needs_login: bool,
}

impl RegistryConfig {
    pub(super) fn derive(
        settings: &Settings,
        listeners: &ListenerMap,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<RegistryConfig>, ConfigError> {
        let key = node::SCHEMA_REGISTRY_LISTENER;
        if settings.text(key).is_none_or(str::is_empty) {
            return Ok(None);
        }
        let address = address_of(settings, listeners, (key, REGISTRY), "127.0.0.1:8081", warnings)?;
        let Some((host, port)) = address else { return Ok(None) };
        let is_closed = is_closed(settings, listeners)?;
        let needs_login = settings.get(node::SCHEMA_REGISTRY_LOGIN_ENABLE).unwrap_or(is_closed);
        let address = join_host_port(&host, port);
        if !is_loopback(&host) && needs_login && !is_https(settings, listeners, REGISTRY) {
            warnings.push(Warning::Assumed(format!(
                "{key} is open to other machines without TLS, so passwords can be read on the way to {address}: set \
                 listener.name.registry.ssl.keystore.location, or put a proxy with TLS in front of it"
            )));
        } else if is_closed && !needs_login {
            warnings.push(Warning::Assumed(format!(
                "{key} needs no login, although the brokers do: everybody who reaches {address} is User:ANONYMOUS"
            )));
        }
        Ok(Some(RegistryConfig { host, port, needs_login }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::ServerConfig;
    use super::*;

    const KEY: &str = "schema.registry.listener";

    /// The registry's settings, and the number of warnings about it.
    fn load(pairs: &[(&str, &str)]) -> Result<(Option<RegistryConfig>, usize), ConfigError> {
        let overrides: Vec<_> = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let (config, warnings) = ServerConfig::load(None, &overrides, std::iter::empty())?;
        Ok((config.registry, warnings.iter().filter(|it| it.to_string().contains("registry")).count()))
    }

    #[test]
    fn it_is_off_unless_it_has_an_address() {
        for off in [&[][..], &[(KEY, "none")], &[(KEY, "")]] {
            assert_eq!(load(off).unwrap(), (None, 0));
        }
        let open = RegistryConfig { host: "0.0.0.0".to_owned(), port: 8081, needs_login: false };
        assert_eq!(load(&[(KEY, "http://0.0.0.0:8081/")]).unwrap(), (Some(open), 0));
        let error = load(&[(KEY, "https://0.0.0.0:8081")]).unwrap_err().to_string();
        assert!(error.contains("listener.name.registry.ssl.keystore.location"), "{error}");
    }

    #[test]
    fn a_closed_cluster_has_a_login_and_a_warning_for_each_gap() {
        let closed = [
            ("listeners", "SASL_PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            (KEY, ":8081"),
        ];
        let with = |more: &[(&str, &str)]| {
            let (registry, warnings) = load(&[&closed[..], more].concat()).unwrap();
            (registry.unwrap().needs_login, warnings)
        };
        assert_eq!(with(&[]), (true, 1));
        assert_eq!(with(&[("listener.name.registry.ssl.keystore.location", "node.pem")]), (true, 0));
        assert_eq!(with(&[("schema.registry.login.enable", "false")]), (false, 1));
    }
}

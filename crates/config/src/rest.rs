//! The settings of the two REST APIs: the schema registry and the REST proxy.

use std::time::Duration;

use raftsman_settings::{Setting, node};

use super::http_listener::address_of;
use super::input::{ConfigError, Settings, Warning};
use super::listeners::{ListenerMap, PROXY, REGISTRY, is_https, is_loopback, is_secured, join_host_port};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestListener {
    /// Empty to bind all interfaces.
    pub host: String,
    pub port: u16,
    pub needs_authentication: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProxyOptions {
    /// Has no trailing slash.
    pub advertised_url: Option<String>,
    pub max_consumers: usize,
    pub consumer_idle: Duration,
}

impl RestListener {
    pub(super) fn of_registry(
        settings: &Settings,
        listeners: &ListenerMap,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<RestListener>, ConfigError> {
        let keys = (node::SCHEMA_REGISTRY_LISTENER, node::SCHEMA_REGISTRY_LOGIN_ENABLE);
        RestListener::derive(REGISTRY, keys, "127.0.0.1:8081", settings, listeners, warnings)
    }

    pub(super) fn of_proxy(
        settings: &Settings,
        listeners: &ListenerMap,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<(RestListener, ProxyOptions)>, ConfigError> {
        let keys = (node::HTTP_PROXY_LISTENER, node::HTTP_PROXY_LOGIN_ENABLE);
        let listener = RestListener::derive(PROXY, keys, "127.0.0.1:8082", settings, listeners, warnings)?;
        let url = settings.text(node::HTTP_PROXY_ADVERTISED_URL).filter(|url| !url.is_empty());
        if url.is_some_and(|url| !url.starts_with("http://") && !url.starts_with("https://")) {
            return Err(
                settings.reject(node::HTTP_PROXY_ADVERTISED_URL, "a URL, as in https://kafka1.example.com:8082")
            );
        }
        let options = ProxyOptions {
            advertised_url: url.map(|url| url.trim_end_matches('/').to_owned()),
            max_consumers: settings.number(node::HTTP_PROXY_CONSUMERS_MAX)?,
            consumer_idle: Duration::from_millis(settings.number(node::HTTP_PROXY_CONSUMER_IDLE_MS)?),
        };
        Ok(listener.map(|listener| (listener, options)))
    }

    fn derive(
        name: &str,
        (key, authentication_key): (Setting<String>, Setting<bool>),
        example: &str,
        settings: &Settings,
        listeners: &ListenerMap,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<RestListener>, ConfigError> {
        if settings.text(key).is_none_or(str::is_empty) {
            return Ok(None);
        }
        let address = address_of(settings, listeners, (key, name), example, warnings)?;
        let Some((host, port)) = address else { return Ok(None) };
        let is_secured = is_secured(settings, listeners)?;
        let needs_authentication = settings.get(authentication_key).unwrap_or(is_secured);
        let address = join_host_port(&host, port);
        if !is_loopback(&host) && needs_authentication && !is_https(settings, listeners, name) {
            let store = node::SSL_KEYSTORE_LOCATION.of_listener(name);
            warnings.push(Warning::Assumed(format!(
                "{key} is reachable from other hosts without TLS, so passwords are sent in plaintext to {address}: \
                 set {store}, or put a proxy with TLS in front of it"
            )));
        } else if is_secured && !needs_authentication {
            warnings.push(Warning::Assumed(format!(
                "{key} does not require authentication, although the brokers do: everybody who reaches {address} is \
                 User:ANONYMOUS"
            )));
        }
        Ok(Some(RestListener { host, port, needs_authentication }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::ServerConfig;
    use super::*;

    const KEY: &str = "schema.registry.listener";

    /// The registry's settings, and the number of warnings about it.
    fn load(pairs: &[(&str, &str)]) -> Result<(Option<RestListener>, usize), ConfigError> {
        let overrides: Vec<_> = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let (config, warnings) = ServerConfig::load(None, &overrides, std::iter::empty())?;
        Ok((config.registry, warnings.iter().filter(|it| it.to_string().contains("registry")).count()))
    }

    #[test]
    fn it_is_off_unless_it_has_an_address() {
        for off in [&[][..], &[(KEY, "none")], &[(KEY, "")]] {
            assert_eq!(load(off).unwrap(), (None, 0));
        }
        let open = RestListener { host: "0.0.0.0".to_owned(), port: 8081, needs_authentication: false };
        assert_eq!(load(&[(KEY, "http://0.0.0.0:8081/")]).unwrap(), (Some(open), 0));
        let error = load(&[(KEY, "https://0.0.0.0:8081")]).unwrap_err().to_string();
        assert!(error.contains("listener.name.registry.ssl.keystore.location"), "{error}");
    }

    #[test]
    fn a_secured_cluster_requires_authentication_and_warns_about_each_gap() {
        let closed = [
            ("listeners", "SASL_PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            (KEY, ":8081"),
        ];
        let with = |more: &[(&str, &str)]| {
            let (registry, warnings) = load(&[&closed[..], more].concat()).unwrap();
            (registry.unwrap().needs_authentication, warnings)
        };
        assert_eq!(with(&[]), (true, 1));
        assert_eq!(with(&[("listener.name.registry.ssl.keystore.location", "node.pem")]), (true, 0));
        assert_eq!(with(&[("schema.registry.login.enable", "false")]), (false, 1));
        let closing = [
            ("listener.security.protocol.map", "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
            ("previous.security.protocol.map", "SASL_PLAINTEXT:PLAINTEXT"),
        ];
        assert_eq!(with(&closing), (false, 0));
    }
}

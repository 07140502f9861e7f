use raftsman_metadata::AuthorizerSettings;
use raftsman_settings::{Setting, node};

use super::http_listener::address_of;
use super::input::{ConfigError, Settings, Warning};
use super::listeners::{CONSOLE, ListenerMap, is_https, is_loopback, is_secured, join_host_port};

const KEY: Setting<String> = node::CONSOLE_LISTENER;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    /// Empty to bind all interfaces.
    pub host: String,
    pub port: u16,
    /// Whether `console.listener` was set. If it was not, a port in use is not a configuration error.
    pub is_given: bool,
    pub may_write: bool,
    pub needs_authentication: bool,
    /// Host names that browsers may use for the console, in addition to this machine's own.
    pub host_names: Vec<String>,
}

impl ConsoleConfig {
    /// Only brokers have a console. It is off by default if Kafka clients must authenticate but console users need
    /// not.
    pub(super) fn derive(
        settings: &Settings,
        listeners: &ListenerMap,
        authorizer: Option<&AuthorizerSettings>,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<ConsoleConfig>, ConfigError> {
        let is_given = settings.is_given(KEY);
        let address = address_of(settings, listeners, (KEY, CONSOLE), "127.0.0.1:7092", warnings)?;
        let Some((host, port)) = address else { return Ok(None) };
        let is_secured = is_secured(settings, listeners)?;
        let has_provider = settings.text(node::CONSOLE_OIDC_ISSUER).is_some_and(|issuer| !issuer.is_empty());
        let needs_authentication = settings.get(node::CONSOLE_LOGIN_ENABLE).unwrap_or(has_provider || is_secured);
        if is_secured && !needs_authentication && !is_given {
            return Ok(None);
        }
        let enforces_acls = authorizer.is_some_and(|it| !it.only_logs);
        let may_write = settings.get(node::CONSOLE_WRITE_ENABLE).unwrap_or(needs_authentication && enforces_acls);
        if !is_loopback(&host) && needs_authentication && !is_https(settings, listeners, CONSOLE) {
            warnings.push(Warning::Assumed(format!(
                "console.listener is reachable from other hosts without TLS, so passwords are sent in plaintext to \
                 {}: set listener.name.console.ssl.keystore.location, or put a proxy with TLS in front of it",
                join_host_port(&host, port)
            )));
        } else if !is_loopback(&host) && !needs_authentication {
            let (what, more) = match may_write {
                true => (
                    "read and write",
                    ", and change or delete topics, groups, users, ACLs and quotas unless ACLs forbid it",
                ),
                false => ("read", ""),
            };
            warnings.push(Warning::Assumed(format!(
                "console.listener is reachable from other hosts: everybody who reaches {} may {what} {} without \
                 authentication{more}",
                join_host_port(&host, port),
                topics_of_anonymous(authorizer)
            )));
        } else if is_secured && !needs_authentication {
            warnings.push(Warning::Assumed(format!(
                "console.listener does not require authentication, although the brokers do: everybody who reaches {} \
                 is User:ANONYMOUS",
                join_host_port(&host, port)
            )));
        }
        let host_names = settings.list(node::CONSOLE_HOST_NAMES).into_iter().map(str::to_ascii_lowercase).collect();
        Ok(Some(ConsoleConfig { host, port, is_given, may_write, needs_authentication, host_names }))
    }
}

/// Describes the topics that an unauthenticated console user can access. The ACLs are not known at startup.
fn topics_of_anonymous(authorizer: Option<&AuthorizerSettings>) -> &'static str {
    match authorizer.filter(|it| !it.only_logs && !it.super_users.contains("ANONYMOUS")) {
        None => "all topics",
        Some(it) if it.allows_if_no_acl => "all topics that have no ACL, and those that ACLs open to User:ANONYMOUS,",
        Some(_) => "the topics that ACLs open to User:ANONYMOUS",
    }
}

#[cfg(test)]
mod tests {
    use super::super::ServerConfig;
    use super::*;

    const AUTHORIZER: (&str, &str) =
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");

    /// The console's settings, and the warnings about it.
    fn load(pairs: &[(&str, &str)]) -> Result<(Option<ConsoleConfig>, Vec<String>), ConfigError> {
        let overrides: Vec<_> = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let (config, warnings) = ServerConfig::load(None, &overrides, std::iter::empty())?;
        Ok((config.console, warnings.iter().map(ToString::to_string).filter(|it| it.contains("console")).collect()))
    }

    #[test]
    fn the_console_is_on_for_this_machine_and_cannot_write() {
        let (console, warnings) = load(&[]).unwrap();
        let console = console.unwrap();
        assert_eq!((console.host.as_str(), console.port, warnings.len()), ("127.0.0.1", 7092, 0));
        assert!(!console.is_given && !console.may_write);
    }

    #[test]
    fn it_can_be_moved_and_turned_off() {
        for (text, host, port) in
            [("localhost:80", "localhost", 80), ("http://127.0.0.1:7070/", "127.0.0.1", 7070), ("[::1]:0", "::1", 0)]
        {
            let (console, warnings) = load(&[(KEY.name(), text)]).unwrap();
            let console = console.unwrap();
            assert_eq!((console.host.as_str(), console.port, console.is_given), (host, port, true), "{text}");
            assert_eq!(warnings.len(), 0, "{text}");
        }
        for off in ["none", "OFF", "false"] {
            assert_eq!(load(&[(KEY.name(), off)]).unwrap(), (None, vec![]));
        }
        let error = load(&[(KEY.name(), "7092")]).unwrap_err().to_string();
        assert!(error.contains("host:port") && error.contains("none"), "{error}");
    }

    #[test]
    fn https_needs_a_key() {
        let (https, key) = ((KEY.name(), "https://localhost:7092"), "listener.name.console.ssl.keystore.location");
        assert!(load(&[https]).unwrap_err().to_string().contains(key));
        assert_eq!(load(&[https, (key, "console.pem")]).unwrap().0.unwrap().port, 7092);
    }

    #[test]
    fn a_console_for_other_machines_is_a_warning() {
        for open in [":7092", "0.0.0.0:7092", "kafka1:7092"] {
            assert_eq!(load(&[(KEY.name(), open)]).unwrap().1.len(), 1, "{open}");
        }
    }

    #[test]
    fn with_an_authorizer_the_warning_says_which_topics_are_open() {
        for (setting, topics) in [
            (("authorizer.log.only", "true"), "read all topics without"),
            (("super.users", "User:ANONYMOUS"), "read all topics without"),
            (("allow.everyone.if.no.acl.found", "true"), "read all topics that have no ACL"),
            (("super.users", "User:admin"), "read the topics that ACLs open"),
        ] {
            let (_, warnings) = load(&[(KEY.name(), ":7092"), AUTHORIZER, setting]).unwrap();
            assert!(matches!(&warnings[..], [warning] if warning.contains(topics)), "{setting:?}: {warnings:?}");
        }
    }

    #[test]
    fn a_secured_cluster_requires_authentication_with_any_mechanism() {
        let module = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"p\" \
                      user_a=\"p\";";
        let sasl = [
            ("listeners", "SASL_PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("listener.name.sasl_plaintext.plain.sasl.jaas.config", module),
            ("sasl.enabled.mechanisms", "PLAIN"),
        ];
        let needs_authentication =
            |more: &[(&str, &str)]| load(&[&sasl[..], more].concat()).unwrap().0.map(|it| it.needs_authentication);
        let (listener, without) = ((KEY.name(), "127.0.0.1:7092"), ("console.login.enable", "false"));
        let scram = ("listener.name.sasl_plaintext.sasl.enabled.mechanisms", "SCRAM-SHA-512");
        for more in [&[][..], &[listener], &[AUTHORIZER], &[scram]] {
            assert_eq!(needs_authentication(more), Some(true), "{more:?}");
        }
        assert_eq!(needs_authentication(&[without]), None);
        assert_eq!(needs_authentication(&[without, listener]), Some(false));
    }

    #[test]
    fn by_default_only_users_who_authenticate_and_are_bound_by_acls_may_write() {
        let (auth, switch) = (("console.login.enable", "true"), "console.write.enable");
        for (settings, may_write) in [
            (&[auth, AUTHORIZER][..], true),
            (&[auth, AUTHORIZER, (switch, "false")], false),
            (&[auth, AUTHORIZER, ("authorizer.log.only", "true")], false),
            (&[auth], false),
            (&[AUTHORIZER], false),
            (&[(switch, "true")], true),
        ] {
            assert_eq!(load(settings).unwrap().0.unwrap().may_write, may_write, "{settings:?}");
        }
    }

    #[test]
    fn a_controller_has_none() {
        let controller = [("process.roles", "controller"), ("node.id", "1"), ("controller.quorum.voters", "1@c:9093")];
        assert_eq!(load(&controller).unwrap(), (None, vec![]));
        let asked = [&controller[..], &[(KEY.name(), "127.0.0.1:7092")]].concat();
        let (console, warnings) = load(&asked).unwrap();
        assert_eq!((console, warnings.len()), (None, 1));
    }
}

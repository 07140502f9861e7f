//! A node binds no more interfaces than its configuration asks for, and reports its unauthenticated listeners.

use std::path::Path;

use raftsman_settings::node;

use crate::{ConfigError, ControllerBinding, Endpoint, ServerConfig};

const SASL: &str = "advertised.listeners=SASL_PLAINTEXT://a:9092 sasl.enabled.mechanisms=SCRAM-SHA-512";
const VOTERS: &str = "node.id=1 controller.quorum.voters=1@a:19093,2@b:19093";

/// `settings` are separated by spaces.
fn load(settings: &str) -> Result<(ServerConfig, String), ConfigError> {
    let pairs = settings.split_whitespace().map(|setting| setting.split_once('=').unwrap());
    let overrides: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let (config, warnings) = ServerConfig::load(None, &overrides, std::iter::empty())?;
    Ok((config, warnings.iter().map(|warning| format!("{warning}\n")).collect()))
}

fn joined<'a>(endpoints: impl IntoIterator<Item = &'a Endpoint>) -> String {
    endpoints.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[test]
fn an_added_controller_listener_is_on_loopback_or_at_the_address_among_the_voters() {
    let secured = "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT";
    let bitnami = "broker.id=0 controller.quorum.voters=0@a:9093,1@b:9093 listeners=PLAINTEXT://:9092";
    for (settings, listener, fallback) in [
        (String::new(), "CONTROLLER://127.0.0.1:9093", ""),
        (SASL.to_owned(), "CONTROLLER://127.0.0.1:9093", ""),
        (format!("{SASL} process.roles=broker,controller"), "CONTROLLER://127.0.0.1:9093", ""),
        ("controller.listener.names=QUORUM".to_owned(), "QUORUM://127.0.0.1:9093", ""),
        ("controller.quorum.bootstrap.servers=localhost:9093 node.id=1".to_owned(), "CONTROLLER://127.0.0.1:9093", ""),
        ("controller.quorum.voters=1@localhost:9093 node.id=1".to_owned(), "CONTROLLER://localhost:9093", ""),
        ("advertised.listeners=CONTROLLER://a:7".to_owned(), "CONTROLLER://a:7", "CONTROLLER://:7"),
        (VOTERS.to_owned(), "CONTROLLER://a:19093", "CONTROLLER://:19093"),
        (format!("{VOTERS} {SASL} {secured}"), "CONTROLLER://a:19093", "CONTROLLER://:19093"),
        (format!("{VOTERS} {SASL}"), "CONTROLLER://a:19093", ""),
        (format!("{VOTERS} advertised.listeners=PLAINTEXT://localhost:9092"), "CONTROLLER://a:19093", ""),
        (format!("{VOTERS} host.name=a"), "CONTROLLER://a:19093", ""),
        (format!("{bitnami} listener.security.protocol.map=PLAINTEXT:PLAINTEXT"), "CONTROLLER://a:9093", ""),
    ] {
        let listeners = load(&settings).unwrap().0.listeners;
        assert_eq!((joined(listeners.controllers()).as_str(), listeners.broker.len()), (listener, 1), "{settings}");
        let expected = ControllerBinding::Added { fallback: Endpoint::parse(fallback) };
        assert_eq!(listeners.controller_binding, expected, "{settings}");
    }
}

#[test]
fn host_name_keeps_a_controller_only_node_from_falling_back() {
    for (more, fallback) in [("", "CONTROLLER://:19093"), ("host.name=127.0.0.1", "")] {
        let listeners = load(&format!("process.roles=controller {VOTERS} {more}")).unwrap().0.listeners;
        assert_eq!(listeners.controller_binding, ControllerBinding::Added { fallback: Endpoint::parse(fallback) });
    }
}

#[test]
fn a_default_listener_is_on_loopback_unless_others_are_told_to_connect() {
    let two = "advertised.listeners=PLAINTEXT://a:1,SSL://localhost:2";
    for (settings, bound) in [
        ("", "PLAINTEXT://127.0.0.1:9092"),
        ("advertised.listeners=PLAINTEXT://localhost:9092", "PLAINTEXT://127.0.0.1:9092"),
        ("advertised.listeners=PLAINTEXT://127.0.0.2:9092", "PLAINTEXT://127.0.0.2:9092"),
        ("node.id=1 controller.quorum.voters=1@localhost:1,2@localhost:2", "PLAINTEXT://127.0.0.1:9092"),
        (two, "PLAINTEXT://:1 SSL://127.0.0.1:2"),
        ("advertised.host.name=a", "PLAINTEXT://:9092"),
        (VOTERS, "PLAINTEXT://:9092"),
        ("process.roles=broker node.id=3 controller.quorum.bootstrap.servers=a:1", "PLAINTEXT://:9092"),
        ("host.name=0.0.0.0", "PLAINTEXT://:9092"),
        ("listeners=PLAINTEXT://:9092 advertised.listeners=PLAINTEXT://localhost:9092", "PLAINTEXT://:9092"),
    ] {
        assert_eq!(joined(&load(settings).unwrap().0.listeners.broker), bound, "{settings}");
    }
}

#[test]
fn containers_and_files_without_addresses_bind_all_interfaces() {
    for (engine, is_wildcard) in [("podman", true), ("", false)] {
        let (config, _) = super::load_path(None, &[], &[("container", engine)]).unwrap();
        assert_eq!(config.listeners.broker[0].is_wildcard(), is_wildcard, "{engine:?}");
    }
    assert!(super::load("node.id=1", &[], &[]).unwrap().0.listeners.broker[0].is_wildcard());
}

#[test]
fn the_sample_files_bind_loopback_until_they_advertise_another_address() {
    for file in ["config/server.properties", "deploy/config/server.properties"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
        let bound = |overrides: &[&str]| {
            let listeners = super::load_path(Some(&path), overrides, &[]).unwrap().0.listeners;
            joined(listeners.broker.iter().chain(listeners.controllers()))
        };
        assert_eq!(bound(&[]), "PLAINTEXT://127.0.0.1:9092 CONTROLLER://localhost:9093");
        let advertised = "advertised.listeners=PLAINTEXT://a:9092";
        assert_eq!(bound(&[advertised]), "PLAINTEXT://:9092 CONTROLLER://localhost:9093");
        let voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";
        assert_eq!(bound(&[advertised, voters]), "PLAINTEXT://:9092 CONTROLLER://a:9093");
    }
}

#[test]
fn legacy_addresses_apply_unless_listeners_override_them() {
    let two = "advertised.listeners=PLAINTEXT://a:1,SSL://a:2";
    for (settings, bound, advertised, warning) in [
        ("host.name=127.0.0.1 port=9093", "PLAINTEXT://127.0.0.1:9093", "PLAINTEXT://127.0.0.1:9093", ""),
        ("host.name=::1 advertised.port=7", "PLAINTEXT://[::1]:9092", "PLAINTEXT://[::1]:7", ""),
        ("host.name=0.0.0.0 port=1 advertised.host.name=a", "PLAINTEXT://:1", "PLAINTEXT://a:1", ""),
        ("host.name=h port=1 advertised.listeners=PLAINTEXT://a:2", "PLAINTEXT://h:1", "PLAINTEXT://a:2", ""),
        ("port=9092 advertised.listeners=PLAINTEXT://a:2", "PLAINTEXT://:9092", "PLAINTEXT://a:2", ""),
        ("host.name=h advertised.host.name=0.0.0.0", "PLAINTEXT://h:9092", "PLAINTEXT://h:9092", "is ignored"),
        (
            "host.name=h advertised.host.name=a:1 advertised.port=2",
            "PLAINTEXT://h:9092",
            "PLAINTEXT://h:2",
            "without a",
        ),
        ("advertised.host.name=a advertised.port=x", "PLAINTEXT://:9092", "PLAINTEXT://a:9092", "is not a port"),
        ("listeners=SSL://0.0.0.0:1 advertised.host.name=a", "SSL://0.0.0.0:1", "SSL://a:1", ""),
        ("listeners=PLAINTEXT://h:1 port=junk", "PLAINTEXT://h:1", "PLAINTEXT://h:1", "listeners takes precedence"),
        (&format!("{two} host.name=h port=3"), "PLAINTEXT://h:1 SSL://h:2", "PLAINTEXT://a:1 SSL://a:2", "port ("),
        (&format!("{two} advertised.port=3"), "PLAINTEXT://:1 SSL://:2", "PLAINTEXT://a:1 SSL://a:2", "precedence"),
    ] {
        let (ServerConfig { listeners, .. }, warnings) = load(settings).unwrap();
        assert_eq!([joined(&listeners.broker), joined(&listeners.advertised)], [bound, advertised], "{settings}");
        assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{settings}: {warnings}");
    }
    for setting in ["port=65536", "host.name=h:9092"] {
        let error = load(setting).unwrap_err().to_string();
        assert!(error.starts_with(setting), "{error}");
    }
}

#[test]
fn unauthenticated_listeners_are_named_if_another_one_authenticates() {
    let tls = "listeners=SSL://:1,PLAINTEXT://h:2";
    for (settings, expected) in [
        ("unauthenticated.listeners=A://:1".to_owned(), ""),
        (tls.to_owned(), ""),
        (format!("{tls} ssl.client.auth=required"), "PLAINTEXT://h:2,CONTROLLER://127.0.0.1:9093"),
        (SASL.to_owned(), "CONTROLLER://127.0.0.1:9093"),
        (format!("{SASL} process.roles=broker node.id=3 controller.quorum.voters=1@c:1"), "CONTROLLER://c:1"),
        (format!("{SASL} listener.security.protocol.map=SASL_PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL"), ""),
        (
            format!("{SASL} console.listener=localhost:1 console.login.enable=false"),
            "CONTROLLER://127.0.0.1:9093,CONSOLE://localhost:1",
        ),
    ] {
        let (config, warnings) = load(&settings).unwrap();
        let reported = config.settings.list(node::UNAUTHENTICATED_LISTENERS);
        assert_eq!(reported.join(","), expected, "{settings}");
        assert_eq!(warnings.contains("unauthenticated listeners"), !expected.is_empty(), "{settings}: {warnings}");
        for listener in reported {
            assert!(warnings.contains(listener.split_once("://").unwrap().1), "{settings}: {warnings}");
        }
    }
}

#[test]
fn a_legacy_quota_gets_the_command_that_replaces_it() {
    let (_, warnings) = load("quota.consumer.default=1000").unwrap();
    assert!(warnings.contains("--entity-default --add-config consumer_byte_rate=1000"), "{warnings}");
    assert!(!warnings.contains("unknown key"), "{warnings}");
}

//! Defaults for the settings that Compose files leave out.

use super::load_path;
use crate::{INITIAL_CONTROLLERS_FILE, ServerConfig};

/// `quorum` has voters or bootstrap servers, and `initial` the controllers of `kafka-storage format`.
fn node_1(quorum: &str, initial: &str, more: &[&str]) -> ServerConfig {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(INITIAL_CONTROLLERS_FILE), initial.replace(',', "\n")).unwrap();
    let key = if quorum.contains('@') { "voters" } else { "bootstrap.servers" };
    let quorum = format!("controller.quorum.{key}={quorum}");
    let log_dirs = format!("log.dirs={}", directory.path().display());
    let common = ["node.id=1", "listeners=PLAINTEXT://:9092,CONTROLLER://:9093", &quorum, &log_dirs];
    load_path(None, &[&common[..], more].concat(), &[]).unwrap().0
}

#[test]
fn internal_topics_get_a_replica_for_each_named_controller() {
    let advertised = ["advertised.listeners=PLAINTEXT://a:9092"];
    for (quorum, initial, more, expected) in [
        ("a:9093", "", &advertised[..], 1),
        ("a:9093,b:9093", "", &advertised, 2),
        ("a:9093,b:9093,c:9093", "1@a:9093", &advertised, 3),
        ("a:9093", "1@a:9093,2@b:9093,3@c:9093", &[], 3),
        ("proxy:19093", "1@a:9093", &[], 1),
        // Only the resolver knows this spelling of a local address.
        ("127.1:9093", "", &[], 1),
        ("1@a:9093,2@b:9093,3@c:9093,4@d:9093", "", &[], 3),
        ("2@b:9093", "", &["process.roles=broker", "listeners=PLAINTEXT://:9092"], 1),
        ("2@b:1,3@c:1,4@d:1", "", &["process.roles=broker", "listeners=PLAINTEXT://:9092"], 3),
        // These nodes join a cluster of unknown size.
        ("192.0.2.1:9093", "", &[], 3),
        ("localhost:9094,localhost:9095", "", &[], 3),
    ] {
        assert_eq!(node_1(quorum, initial, more).offsets_topic_replication_factor, expected, "{quorum} {initial}");
    }
}

#[test]
fn nodes_of_a_dynamic_quorum_do_not_give_each_other_localhost() {
    let config = node_1("a:9093,b:9093", "1@a:9093,2@b:9093", &[]);
    assert_eq!(["PLAINTEXT", "CONTROLLER"].map(|name| config.host_of(name)), [Some("a"); 2]);
}

#[test]
fn only_an_assumed_localhost_depends_on_the_client() {
    for (quorum, more, expected) in [
        ("1@a:9093", &[][..], Some(Some("a"))),
        ("1@localhost:9093", &[], Some(None)),
        ("1@0.0.0.0:9093", &[], Some(None)),
        ("1@a:9093", &["advertised.listeners=PLAINTEXT://localhost:9092"], None),
        ("1@a:9093", &["listeners=PLAINTEXT://localhost:9092,CONTROLLER://:9093"], None),
    ] {
        let hosts = node_1(quorum, "", more).listeners.automatic_hosts;
        assert_eq!(hosts.get("PLAINTEXT").map(Option::as_deref), expected, "{quorum} {more:?}");
    }
}

#[test]
fn super_users_without_an_authorizer_is_a_warning() {
    let (config, warnings) = load_path(None, &["super.users=User:admin"], &[]).unwrap();
    assert!(config.authorizer.is_none());
    assert!(warnings.iter().any(|it| it.to_string().contains("every client has all permissions")), "{warnings:?}");
}

#[test]
fn the_authorizer_of_kafka_2_enforces_acls() {
    let (config, _) = load_path(None, &["authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer"], &[]).unwrap();
    assert!(config.authorizer.is_some());
}

//! Limits that are reached, and settings that are wrong.

use std::net::{TcpListener, TcpStream};

use super::oracle::Effect::{Outage, Risk, Warning};
use super::oracle::{Oracle, options};

const CLUSTER_WIDE: &str = "kafka-configs --alter --entity-type brokers --entity-default";

#[test]
fn leaked_connections_that_fill_a_listener() {
    const LIMIT: usize = 20;
    let mut oracle = Oracle::prepare(&options(1, &[("listener.name.clients.max.connections", &LIMIT.to_string())]));
    oracle.add_client_listener("PLAINTEXT");
    oracle.launch();
    oracle.stop_applications();
    let leaked = Vec::from_iter((0..LIMIT).map(|_| TcpStream::connect(&oracle.applications.servers).unwrap()));
    oracle.start_applications();
    oracle.expect(Outage, "connections-exhausted");
    drop(leaked);
    oracle.expect_recovery();
}

#[test]
fn leaked_connections_on_the_operators_listener() {
    const LIMIT: usize = 20;
    let mut oracle = Oracle::prepare(&options(1, &[("listener.name.clients.max.connections", &LIMIT.to_string())]));
    oracle.add_client_listener("PLAINTEXT");
    oracle.operator = oracle.operator.at(&oracle.applications.servers);
    oracle.launch();
    oracle.stop_applications();
    let leaked = Vec::from_iter((0..LIMIT).map(|_| TcpStream::connect(&oracle.applications.servers).unwrap()));
    oracle.start_applications();
    oracle.expect(Outage, "connections-exhausted");
    assert!(oracle.check(&[]).to_string().contains("Most connections are from 127."));
    drop(leaked);
    oracle.expect_recovery();
}

#[test]
fn leaked_connections_from_the_operators_host() {
    let mut oracle = Oracle::prepare(&options(1, &[("max.connections.per.ip", "20")]));
    oracle.launch_nodes();
    let leaked = Vec::from_iter((0..20).map(|_| TcpStream::connect(&oracle.applications.servers).unwrap()));
    oracle.start_applications();
    oracle.expect(Outage, "connections-exhausted");
    drop(leaked);
    oracle.expect_recovery();
}

#[test]
fn an_exhausted_budget_for_groups() {
    let mut oracle = Oracle::prepare(&options(1, &[]));
    oracle.launch_nodes();
    oracle.run(&format!("{CLUSTER_WIDE} --add-config groups.max.bytes=0"));
    oracle.start_applications();
    oracle.expect(Outage, "budgets");
    oracle.run(&format!("{CLUSTER_WIDE} --delete-config groups.max.bytes"));
    oracle.expect_recovery();
}

#[test]
fn an_internal_topic_that_needs_more_brokers() {
    let mut oracle = Oracle::prepare(&options(1, &[("offsets.topic.replication.factor", "3")]));
    oracle.launch_nodes();
    oracle.start_applications();
    oracle.expect(Outage, "internal-topic-missing");
    oracle.restart(1, |node| node.set("offsets.topic.replication.factor", "1"));
    oracle.expect_recovery();
}

#[test]
fn a_topic_with_a_single_replica() {
    let oracle = Oracle::start(&options(3, &[]));
    oracle.cluster.tools().create_topic("payments", 1, 1);
    oracle.expect(Warning, "single-replica");
    oracle.cluster.tools().delete_topic("payments");
    oracle.expect_recovery();
}

#[test]
fn an_internal_topic_that_accepts_writes_with_one_copy() {
    const ALTER: &str = "kafka-configs --alter --topic __transaction_state";
    let oracle = Oracle::start(&options(3, &[]));
    oracle.admin().call(async |client| client.transaction_coordinator("payments").await).unwrap();
    oracle.run(&format!("{ALTER} --add-config min.insync.replicas=1"));
    oracle.expect(Warning, "low-min-isr");
    oracle.run(&format!("{ALTER} --add-config min.insync.replicas=2"));
    oracle.expect_recovery();
}

#[test]
fn an_edited_setting_that_a_dynamic_one_overrides() {
    let mut oracle = Oracle::start(&options(1, &[]));
    oracle.run(&format!("{CLUSTER_WIDE} --add-config min.insync.replicas=1"));
    oracle.restart(1, |node| node.set("min.insync.replicas", "2"));
    oracle.expect(Warning, "setting-ignored");
    oracle.run(&format!("{CLUSTER_WIDE} --delete-config min.insync.replicas"));
    oracle.expect_recovery();
}

#[test]
fn an_outdated_address_of_a_voter() {
    const VOTERS: &str = "controller.quorum.voters";
    let mut oracle = Oracle::start(&options(3, &[]));
    let voters = oracle.node(1).setting(VOTERS).unwrap().to_owned();
    let (others, _) = voters.rsplit_once('@').unwrap();
    let outdated = format!("{others}@{}", oracle.node(3).free_address());
    oracle.restart(1, |node| node.set(VOTERS, &outdated));
    oracle.expect(Warning, "voter-address");
    oracle.restart(1, |node| node.set(VOTERS, &voters));
    oracle.expect_recovery();
}

#[test]
fn a_schema_registry_whose_port_is_taken() {
    with_taken_port("schema.registry.listener", |oracle| oracle.expect(Risk, "api-down"));
}

#[test]
fn a_console_whose_port_is_taken() {
    with_taken_port("console.listener", |oracle| oracle.expect(Warning, "monitoring-down"));
}

fn with_taken_port(setting: &str, expect: impl FnOnce(&Oracle)) {
    let mut oracle = Oracle::start(&options(1, &[]));
    let address = oracle.node(1).free_address();
    let other_program = TcpListener::bind(address).expect("the port is free");
    oracle.restart(1, |node| node.set(setting, &address.to_string()));
    expect(&oracle);
    oracle.restart(1, |_| drop(other_program));
    oracle.expect_recovery();
}

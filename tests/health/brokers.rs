//! Nodes that stop, and connections that fail.

use raftsman_testkit::ClusterOptions;
use rustix::process::Signal;

use super::applications::TOPIC;
use super::firewall::{Firewall, advertise, listener_address};
use super::oracle::Effect::{Outage, Risk, Warning};
use super::oracle::{CLIENTS, Oracle, options};

fn with_controllers(brokers: usize, dedicated_controllers: usize) -> ClusterOptions {
    ClusterOptions { dedicated_controllers, ..options(brokers, &[]) }
}

#[test]
fn a_killed_broker() {
    let mut oracle = Oracle::start(&options(3, &[]));
    oracle.node(3).kill();
    oracle.expect_with(Risk, "fenced", &["under-replicated"]);
    oracle.node(3).start();
    oracle.expect_recovery();
}

#[test]
fn a_killed_single_node() {
    let mut oracle = Oracle::start(&options(1, &[]));
    oracle.node(1).kill();
    oracle.expect_error("Connection refused");
    oracle.node(1).start();
    oracle.expect_recovery();
}

#[test]
fn a_frozen_broker() {
    let mut oracle = Oracle::start(&options(3, &[]));
    oracle.node(3).signal(Signal::STOP);
    oracle.expect_with(Risk, "fenced", &["under-replicated"]);
    oracle.node(3).signal(Signal::CONT);
    oracle.expect_recovery();
}

#[test]
fn a_lost_quorum() {
    let mut oracle = Oracle::start(&options(3, &[]));
    [2, 3].into_iter().for_each(|id| oracle.node(id).kill());
    oracle.expect(Outage, "quorum-lost");
    oracle.cluster.start_nodes();
    oracle.expect_recovery();
}

#[test]
fn a_lost_quorum_of_dedicated_controllers() {
    let mut oracle = Oracle::start(&with_controllers(1, 1));
    oracle.node(2).kill();
    oracle.expect(Risk, "quorum-lost");
    oracle.node(2).start();
    oracle.expect_recovery();
}

#[test]
fn a_missing_voter() {
    let mut oracle = Oracle::start(&with_controllers(1, 3));
    oracle.node(4).kill();
    oracle.expect(Risk, "voter-missing");
    oracle.node(4).start();
    oracle.expect_recovery();
}

#[test]
fn too_few_replicas_in_sync() {
    let mut oracle = Oracle::start(&with_controllers(3, 1));
    [2, 3].into_iter().for_each(|id| oracle.node(id).kill());
    oracle.expect_with(Outage, "fenced", &["min-isr"]);
    oracle.cluster.start_nodes();
    oracle.expect_recovery();
}

#[test]
fn an_offline_partition() {
    let mut oracle = Oracle::prepare(&with_controllers(3, 1));
    oracle.assignments = vec![vec![2, 3]; 3];
    oracle.launch();
    [2, 3].into_iter().for_each(|id| oracle.node(id).kill());
    oracle.expect_with(Outage, "fenced", &["offline"]);
    oracle.cluster.start_nodes();
    oracle.expect_recovery();
}

#[test]
fn a_broker_that_its_peers_cannot_reach() {
    let mut oracle = Oracle::prepare(&options(3, &[]));
    oracle.add_client_listener("PLAINTEXT");
    oracle.operator = oracle.operator.at(&oracle.applications.servers);
    let mut firewall = Firewall::install(oracle.node(3), "PLAINTEXT");
    oracle.launch();
    firewall.block();
    oracle.expect(Risk, "network");
    firewall.open();
    oracle.expect_recovery();
}

#[test]
fn a_broker_that_clients_cannot_reach() {
    let mut oracle = Oracle::prepare(&options(3, &[]));
    oracle.add_client_listener("PLAINTEXT");
    oracle.operator = oracle.operator.at(&oracle.applications.servers);
    let mut firewall = Firewall::install(oracle.node(3), CLIENTS);
    oracle.launch();
    firewall.block();
    oracle.expect(Outage, "unreachable");
    firewall.open();
    oracle.expect_recovery();
}

#[test]
fn a_broker_that_advertises_the_address_of_another() {
    let mut oracle = Oracle::prepare(&options(3, &[("leader.imbalance.check.interval.seconds", "1")]));
    oracle.add_client_listener("PLAINTEXT");
    oracle.operator = oracle.operator.at(&oracle.applications.servers);
    oracle.launch();
    let taken = listener_address(oracle.node(1), CLIENTS);
    oracle.restart(3, |node| advertise(node, CLIENTS, taken));
    oracle.expect(Outage, "wrong-address");
    oracle.restart(3, |node| node.unset("advertised.listeners"));
    oracle.expect_recovery();
}

#[test]
fn a_broker_that_advertises_an_old_address() {
    let mut oracle = Oracle::start(&options(3, &[]));
    let old = oracle.node(3).free_address();
    oracle.restart(3, |node| advertise(node, "PLAINTEXT", old));
    oracle.expect_with(Risk, "unreachable", &["network"]);
    oracle.restart(3, |node| node.unset("advertised.listeners"));
    oracle.expect_recovery();
}

#[test]
fn a_node_in_maintenance() {
    let oracle = Oracle::start(&options(3, &[]));
    oracle.run("maintenance start 3");
    oracle.expect(Warning, "maintenance");
    oracle.run("maintenance stop 3");
    oracle.expect_recovery();
}

#[test]
fn a_forgotten_replication_throttle() {
    const BROKERS: &str = "kafka-configs --alter --entity-type brokers --entity-default";
    let (leader, follower) = ("leader.replication.throttled", "follower.replication.throttled");
    let mut oracle = Oracle::start(&options(3, &[]));
    oracle.run(&format!("{BROKERS} --add-config {leader}.rate=1,{follower}.rate=1"));
    oracle
        .run(&format!("kafka-configs --alter --topic {TOPIC} --add-config {leader}.replicas=*,{follower}.replicas=*"));
    oracle.cluster.kill_and_wait_until_missed(3, TOPIC);
    // More than a throttled replica may copy in its first moments.
    oracle.admin().write(TOPIC, &vec!["x".repeat(300_000); 8].join(" "));
    oracle.node(3).start();
    oracle.expect_with(Risk, "replica-throttled", &["under-replicated"]);
    oracle.run(&format!("{BROKERS} --delete-config {leader}.rate,{follower}.rate"));
    oracle.expect_recovery();
}

//! Brokers that return with an older copy of their log directory, or with less than a move's source.
//! The controller runs on its own node, so that any broker can start first.

use std::path::PathBuf;
use std::process::Command;

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, Load, LoadOptions, ProcessCluster, ProcessNode, Tools, WAIT_TIMEOUT, execute};
use rustix::process::Signal;

const TOPIC: &str = "orders";
const CONTROLLER: i32 = 1;
const BROKERS: [i32; 3] = [2, 3, 4];
/// The broker that stops last, and so is eligible to lead.
const LAST: i32 = 4;

fn start(settings: &[(&str, &str)]) -> (ProcessCluster, String) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, settings));
    let listeners = cluster.node(CONTROLLER).setting("listeners").expect("a node has listeners").to_owned();
    let addresses = BROKERS.map(|_| cluster.add_broker().client_address.to_string()).join(",");
    cluster.node(CONTROLLER).set("process.roles", "controller");
    cluster.node(CONTROLLER).set("listeners", listeners.split_once(',').expect("two listeners").1);
    cluster.nodes.iter_mut().for_each(ProcessNode::start);
    for id in BROKERS {
        cluster.node(CONTROLLER).wait_for_line(&[&format!("broker {id} is unfenced")]);
    }
    (cluster, addresses)
}

fn take_snapshot(node: &ProcessNode) -> PathBuf {
    let snapshot = node.directory().join("snapshot");
    node.signal(Signal::STOP);
    execute(Command::new("cp").arg("-a").arg(node.data()).arg(&snapshot)).expect("the directory can be copied");
    node.signal(Signal::CONT);
    snapshot
}

fn restore(node: &ProcessNode, snapshot: PathBuf) {
    std::fs::remove_dir_all(node.data()).expect("the directory can be removed");
    std::fs::rename(snapshot, node.data()).expect("the snapshot can be restored");
}

/// Writes records before and after a snapshot of the last broker.
fn write_around_snapshot(cluster: &mut ProcessCluster, addresses: &str) -> (Load, PathBuf) {
    let tools = Tools::at(addresses.to_owned());
    tools.create_topic(TOPIC, 3, 3);
    let load = Load::start(addresses.to_owned(), LoadOptions::new(TOPIC, 3));
    load.wait_for_acks(100, WAIT_TIMEOUT);
    let snapshot = take_snapshot(cluster.node(LAST));
    load.wait_for_acks(300, WAIT_TIMEOUT);
    tools.wait_until_in_sync(TOPIC, 3);
    (load, snapshot)
}

#[test]
fn a_restored_broker_that_starts_first_does_not_lead() {
    let (mut cluster, addresses) = start(&[("min.insync.replicas", "2")]);
    let (load, snapshot) = write_around_snapshot(&mut cluster, &addresses);
    BROKERS.into_iter().for_each(|id| _ = cluster.node(id).stop(WAIT_TIMEOUT));
    restore(cluster.node(LAST), snapshot);
    cluster.node(LAST).start();
    cluster.node(LAST).wait_for_line(&["the log directory is stale"]);
    cluster.node(CONTROLLER).wait_for_line(&["broker 4 has restarted with a stale log directory"]);
    let alone = Tools::at(cluster.node(LAST).client_address.to_string());
    alone.wait_for_partitions("the stale broker to serve metadata", TOPIC, |partition| partition.leader.is_none());
    let described = alone.run("kafka-topics", &["--describe", "--topic", TOPIC]).expect("the tool succeeds");
    assert_eq!(described.matches("Elr: 3\t").count(), 3, "only broker 3 is eligible: {described}");
    [2, 3].into_iter().for_each(|id| cluster.node(id).start());
    alone.wait_until_in_sync(TOPIC, 3);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn a_rollback_without_a_witness_loses_to_the_longer_log() {
    // Without checkpoints, the generation does not rise after the snapshot.
    let settings = [("min.insync.replicas", "2"), ("replica.high.watermark.checkpoint.interval.ms", "3600000")];
    let (mut cluster, addresses) = start(&settings);
    let (load, snapshot) = write_around_snapshot(&mut cluster, &addresses);
    // Otherwise broker 3 could leave a full ISR by registering first, and the election would have to wait for broker 2.
    cluster.node(2).signal(Signal::STOP);
    cluster.node(CONTROLLER).wait_for_line(&["broker 2 is fenced"]);
    cluster.kill_all_at_once();
    restore(cluster.node(LAST), snapshot);
    [LAST, 3, CONTROLLER].into_iter().for_each(|id| cluster.node(id).start());
    Tools::at(addresses).wait_until_in_sync(TOPIC, 2);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn a_reassignment_target_waits_for_its_restarting_source() {
    let throttles = [("leader.replication.throttled.replicas", "*"), ("follower.replication.throttled.replicas", "*")];
    let (mut cluster, addresses) = start(&[("unclean.leader.election.enable", "true")]);
    let tools = Tools::at(addresses.clone());
    let configs = throttles.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    tools.create(&NewTopic {
        name: TOPIC.into(),
        partitions: Some(1),
        replication_factor: Some(1),
        configs,
        ..NewTopic::default()
    });
    let load = Load::start(addresses, LoadOptions::new(TOPIC, 1));
    load.wait_for_acks(1000, WAIT_TIMEOUT);
    let source = tools.leader(TOPIC, 0);
    let target = BROKERS.into_iter().find(|id| *id != source).expect("there are three brokers");
    let throttle = format!("--alter --broker {source} --add-config leader.replication.throttled.rate=1");
    tools.run("kafka-configs", &throttle.split(' ').collect::<Vec<_>>()).expect("the throttle is set");
    let moves = [(raftsman_types::TopicPartition { topic: TOPIC.into(), partition: 0 }, Some(vec![target]))];
    tools.ask(async |client| client.alter_reassignments(&moves).await).expect("the move starts");
    tools.wait_for_partitions("the move to start", TOPIC, |partition| partition.replicas.len() == 2);
    cluster.node(source).stop(WAIT_TIMEOUT);
    cluster.node(source).start();
    load.wait_for_acks(100, WAIT_TIMEOUT);
    assert_eq!(tools.leader(TOPIC, 0), source);
    load.stop_and_check();
}

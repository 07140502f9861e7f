//! The takeover and the way back with real processes, but without Java: Kafka's directories are those
//! that `takeover --back` leaves. `tests/takeover` has the real Kafka.

mod kills;
mod rejections;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftsman_testkit::{ClusterOptions, Load, LoadOptions, ProcessCluster, ProcessNode, Protection, WAIT_TIMEOUT};

const TOPIC: &str = "orders";
const BACK: [&str; 2] = ["takeover", "--back"];

fn load(cluster: &ProcessCluster, replicas: usize) -> Load {
    cluster.tools().create_topic(TOPIC, 2, replicas);
    let load = Load::start(cluster.access(), LoadOptions { max_in_flight: 2, ..LoadOptions::new(TOPIC, 2) });
    load.wait_for_acks(20, WAIT_TIMEOUT);
    load
}

/// Kills the nodes, and gives them back.
fn give_back(nodes: &mut [ProcessNode]) {
    nodes.iter_mut().for_each(ProcessNode::kill);
    nodes.iter_mut().for_each(|node| node.start_command(&BACK));
    for node in nodes {
        assert!(node.wait_for_exit(WAIT_TIMEOUT).success(), "{}", node.output());
        assert!(!is_marked(node) && !metadata_directory(node).join("store").exists());
    }
}

/// A stopped cluster of Kafka with one topic.
fn kafkas_cluster(nodes: usize) -> ProcessCluster {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(nodes, &[]));
    load(&cluster, nodes).stop_and_check();
    give_back(&mut cluster.nodes);
    cluster
}

fn metadata_directory(node: &ProcessNode) -> PathBuf {
    node.data().join("__cluster_metadata-0")
}

/// Whether Kafka fails to start on the node's directory.
fn is_marked(node: &ProcessNode) -> bool {
    let identity = fs::read_to_string(node.data().join("meta.properties")).expect("the directory is formatted");
    !identity.contains("version=1\n")
}

/// The content of all files that Kafka reads.
fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).expect("a folder").map(|entry| entry.expect("an entry").path());
    let kafkas = paths.filter(|path| !path.ends_with(".lock") && path.extension().is_none_or(|end| end != "tmp"));
    kafkas
        .flat_map(
            |path| if path.is_dir() { files(&path) } else { [(path.clone(), fs::read(&path).expect("a file"))].into() },
        )
        .collect()
}

#[test]
fn a_closed_cluster_changes_sides_twice_under_the_same_clients() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    cluster.close(Protection::Scram);
    cluster.start_nodes();
    let load = load(&cluster, 3);
    // Kafka needs the nodes' user in the metadata.
    let password = format!("SCRAM-SHA-512=[password={}]", raftsman_testkit::Password::of("node", None).secret);
    cluster.tools().run("kafka-configs", &["--alter", "--user", "node", "--add-config", &password]).unwrap();
    cluster.allow(Protection::USER, &["--operation", "Read", "--topic", TOPIC]);
    let settings = ["--alter", "--topic", TOPIC, "--add-config", "retention.ms=987654321"];
    cluster.tools().run("kafka-configs", &settings).unwrap();
    let facts = |cluster: &ProcessCluster| {
        let commands = [
            ("kafka-acls", &["--list"][..]),
            ("kafka-configs", &["--describe", "--topic", TOPIC]),
            ("kafka-configs", &["--describe", "--entity-type", "users"]),
            ("kafka-topics", &["--describe", "--topic", TOPIC, "--topics-with-overrides"]),
        ];
        commands.map(|(tool, arguments)| cluster.tools().run(tool, arguments).unwrap())
    };
    cluster.node(1).wait_for_line(&["ready"]);
    let before = raftsman_testkit::wait_until_some("the setting to be known", WAIT_TIMEOUT, || {
        Some(facts(&cluster))
            .filter(|[_, settings, _, topic]| settings.contains("987654321") && topic.contains("987654321"))
    });
    for _ in 0..2 {
        give_back(&mut cluster.nodes);
        cluster.start_nodes();
        load.wait_for_acks(20, WAIT_TIMEOUT);
        assert_eq!(facts(&cluster), before);
    }
    load.stop_and_check();
}

#[test]
fn a_position_that_an_earlier_rollback_has_left_does_not_suspend_deletion() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    load(&cluster, 1).stop_and_check();
    cluster.node(1).stop(WAIT_TIMEOUT).unwrap();
    let copy = cluster.node(1).data().join("raftsman-metadata-position-copy");
    let position = fs::read(&copy).unwrap();
    give_back(&mut cluster.nodes);
    assert!(!copy.exists());
    fs::write(copy, position).unwrap();
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 1);
    let output = cluster.node(1).output();
    assert!(!output.contains("its copy is used") && !output.contains("deletion is suspended"), "{output}");
}

#[test]
fn a_node_that_is_given_up_joins_later() {
    let mut cluster = kafkas_cluster(3);
    let before = files(&cluster.node(1).data());
    cluster.nodes[..2].iter_mut().for_each(ProcessNode::start);
    cluster.node(2).wait_for_line(&["takeover: waiting for node 3", "Nothing has changed", "takeover.without"]);
    assert_eq!(cluster.node(1).stop(WAIT_TIMEOUT).unwrap().code(), Some(143));
    assert_eq!(files(&cluster.node(1).data()), before);

    cluster.node(1).set("takeover.without", "3");
    cluster.node(1).start();
    cluster.node(1).wait_for_line(&["controllers 1 and 2 to have the same takeover.without"]);
    cluster.node(2).set("takeover.without", "3");
    cluster.node(2).restart();
    cluster.tools().wait_until_in_sync(TOPIC, 2);

    // It needs no metadata of its own for that.
    let snapshot = files(&metadata_directory(cluster.node(3))).into_keys().next().unwrap();
    fs::write(snapshot, "damaged").unwrap();
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    assert!(cluster.nodes.iter().all(is_marked));
}

//! A clean-up script removes the metadata of a running controller.

use std::fs;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};
use rustix::process::Signal;

use super::{wait_for_health, wait_for_output};

const METADATA: &str = "__cluster_metadata-0";

/// The controller may write its files again while they are being removed.
fn remove(path: &std::path::Path) {
    let removed = fs::remove_dir_all(path);
    assert!(removed.as_ref().err().is_none_or(|it| it.kind() == std::io::ErrorKind::DirectoryNotEmpty), "{removed:?}");
}

#[test]
fn the_only_node_keeps_every_acknowledged_topic() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let metadata = cluster.node(1).data().join(METADATA);
    let mut topics = Vec::new();
    for part in ["", "snapshots", "store", ""] {
        // A shutdown writes a snapshot.
        super::stop(&mut cluster, 1);
        cluster.start_nodes();
        remove(&metadata.join(part));
        topics.push(format!("topic-{}", topics.len()));
        cluster.tools().create_topic(&topics[topics.len() - 1], 1, 1);
        wait_for_health(cluster.node(1), true, &["was deleted, and has been written again"]);
        cluster.node(1).kill();
        cluster.start_nodes();
        wait_for_output(&cluster, "kafka-topics", &["--list"], &topics.join("\n"));
    }
}

#[test]
fn an_idle_dedicated_controller_restores_its_whole_directory() {
    let mut cluster =
        ProcessCluster::start(&ClusterOptions { dedicated_controllers: 1, ..ClusterOptions::new(1, &[]) });
    cluster.tools().create_topic("orders", 1, 1);
    remove(&cluster.controllers[0].data());
    wait_for_health(cluster.node(1), true, &["was deleted, and has been written again"]);
    cluster.controllers[0].restart();
    cluster.tools().create_topic("payments", 1, 1);
    wait_for_output(&cluster, "kafka-topics", &["--list"], "orders\npayments");
}

#[test]
fn an_emptied_controller_among_three_stops_and_rejoins() {
    let mut cluster =
        ProcessCluster::start(&ClusterOptions { dedicated_controllers: 3, ..ClusterOptions::new(1, &[]) });
    let controller = &mut cluster.controllers[2];
    controller.allow_to_end();
    fs::remove_file(controller.data().join("meta.properties")).unwrap();
    remove(&controller.data());
    wait_until("the controller to stop", WAIT_TIMEOUT, || !controller.is_running());
    assert!(controller.output().contains("has been emptied or replaced"));
    controller.restart();
    wait_for_health(cluster.node(1), true, &[]);
}

#[test]
fn health_fails_while_the_metadata_cannot_be_written_again() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    cluster.tools().create_topic("orders", 1, 1);
    let metadata = cluster.node(1).data().join(METADATA);
    cluster.node(1).signal(Signal::STOP);
    fs::remove_dir_all(&metadata).unwrap();
    fs::write(&metadata, "").unwrap();
    cluster.node(1).signal(Signal::CONT);
    wait_for_health(cluster.node(1), false, &["cannot be written again", "Do not stop the node"]);
    fs::remove_file(&metadata).unwrap();
    wait_for_health(cluster.node(1), true, &["has been written again"]);
    cluster.node(1).restart();
    wait_for_output(&cluster, "kafka-topics", &["--list"], "orders");
}

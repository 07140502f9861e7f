//! Wrong clocks, outdated metadata and copied clusters delete nothing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftsman_testkit::{
    ClusterOptions, Need, ProcessCluster, Tools, WAIT_TIMEOUT, http, require, wait_until, wait_until_some,
};
use rustix::process::Signal;

use super::repairs::{BACKUP, copy, restart_all};
use super::{TOPIC, configure_topic, create_topic, produce, run, run_commands_of, stop, values, wait_for_health};

const EAGER: (&str, &str) = ("log.retention.check.interval.ms", "50");
const NEWER_LOGS: &str = "are newer than the metadata";
const SECOND_WRITER: &str = "the object storage has a second writer";
const CONFIRM: &str = "To confirm afterwards, run: raftsman resume-deletion --bootstrap-server";

/// Copies the metadata of node 1, which has to be stopped.
fn back_up(node: &Path) {
    BACKUP.iter().for_each(|name| copy(name, &node.join("data"), &node.join("backup")));
}

fn restore(node: &Path) {
    BACKUP.iter().for_each(|name| copy(name, &node.join("backup"), &node.join("data")));
}

fn resume(cluster: &ProcessCluster) {
    run_commands_of("recovery.md", "Suspended deletion", cluster);
    cluster.nodes.iter().for_each(|node| _ = wait_for_health(node, true, &[]));
}

fn reassign(cluster: &ProcessCluster, broker: i32) {
    let file = cluster.nodes[0].directory().join("plan.json");
    let plan = format!(r#"{{"version":1,"partitions":[{{"topic":"{TOPIC}","partition":0,"replicas":[{broker}]}}]}}"#);
    std::fs::write(&file, plan).expect("the plan can be written");
    run(cluster, "kafka-reassign-partitions", &["--execute", "--reassignment-json-file", &file.display().to_string()]);
}

#[test]
fn the_retention_of_restored_metadata_applies_only_after_the_confirmation() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[EAGER]));
    let (node, metrics) = (cluster.nodes[0].directory().to_owned(), cluster.nodes[0].free_address());
    cluster.node(1).set("health.listener", &metrics.to_string());
    cluster.start_nodes();
    create_topic(&cluster, "1");
    configure_topic(&cluster, "retention.ms=1");
    restart_all(&mut cluster, || back_up(&node));
    configure_topic(&cluster, "retention.ms=-1");
    produce(&cluster, "a");
    wait_for_health(&cluster.nodes[0], true, &[]);
    let stopped = cluster.node(1);
    stopped.stop(WAIT_TIMEOUT);
    restore(&node);
    stopped.start_command(&["takeover", "--back"]);
    assert!(!stopped.wait_for_exit(WAIT_TIMEOUT).success());
    stopped.wait_for_line(&["which the controllers have lost", "Nothing was changed"]);
    cluster.start_nodes();
    assert!(run(&cluster, "resume-deletion", &["--dry-run"]).starts_with("Would confirm: the logs of broker 1"));
    let stopped = cluster.node(1);
    stopped.stop(WAIT_TIMEOUT);
    stopped.start_command(&["takeover", "--back"]);
    assert!(!stopped.wait_for_exit(WAIT_TIMEOUT).success());
    stopped.wait_for_line(&["deletion is suspended on broker 1", NEWER_LOGS, "Nothing was changed"]);
    cluster.start_nodes();
    wait_for_health(&cluster.nodes[0], false, &[NEWER_LOGS, CONFIRM]);
    assert!(http::get(metrics, "/metrics").contains("raftsman_deletion_suspended{cause=\"newer_logs\"} 1"));
    assert_eq!(values(&cluster), ["a"]);
    resume(&cluster);
    cluster.node(1).wait_for_line(&["INFO", "retention deleted offsets 0..1", "because of retention.ms=1", "orders-0"]);
    restart_all(&mut cluster, || ());
    wait_for_health(&cluster.nodes[0], true, &[]);
}

#[test]
fn a_running_broker_notices_another_history_and_keeps_a_replica_that_was_moved_to_it() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let node = cluster.nodes[0].directory().to_owned();
    cluster.add_broker();
    cluster.start_nodes();
    create_topic(&cluster, "1");
    produce(&cluster, "a");
    restart_all(&mut cluster, || back_up(&node));
    reassign(&cluster, 2);
    cluster.tools().wait_for_partitions("the move to end", TOPIC, |partition| partition.replicas == [2]);
    produce(&cluster, "b");
    cluster.node(2).signal(Signal::STOP);
    stop(&mut cluster, 1);
    restore(&node);
    cluster.node(1).start();
    // The restored metadata overtakes the version that broker 2 has.
    let alone = Tools::at(cluster.nodes[0].client_address.to_string());
    wait_for_health(&cluster.nodes[0], false, &[NEWER_LOGS]);
    for bytes in 1000..1025 {
        let setting = format!("segment.index.bytes={bytes}");
        alone.run("kafka-configs", &["--alter", "--topic", TOPIC, "--add-config", &setting]).expect("it is valid");
    }
    cluster.node(2).allow_to_end();
    cluster.node(2).signal(Signal::CONT);
    assert!(!cluster.node(2).wait_for_exit(WAIT_TIMEOUT).success());
    cluster.node(2).wait_for_line(&["not in the active controller's history", "Restart the broker"]);
    cluster.node(2).start();
    cluster.node(2).wait_for_line(&["the replicas stay until deletion is resumed", "orders-0"]);
    wait_for_health(&cluster.nodes[0], false, &["the logs of broker 2 are newer"]);
    reassign(&cluster, 2);
    wait_until("broker 2 to lead", WAIT_TIMEOUT, || {
        run(&cluster, "kafka-leader-election", &["--election-type", "unclean", "--all-topic-partitions"]);
        alone.describe(TOPIC).is_ok_and(|partitions| partitions[0].leader == Some(2))
    });
    resume(&cluster);
    assert_eq!(values(&cluster), ["a", "b"]);
}

#[test]
fn a_new_cluster_with_the_same_id_is_no_second_writer() {
    let bucket = tempfile::tempdir().unwrap();
    let (mut lost, mut new) = original_and_twin(bucket.path());
    let cluster_id = lost.tools().ask(async |client| client.describe_cluster().await).unwrap().cluster_id;
    lost.node(1).kill();
    let formatted = format!("version=1\nnode.id=1\ncluster.id={cluster_id}\n");
    std::fs::create_dir_all(new.nodes[0].data()).unwrap();
    std::fs::write(new.nodes[0].data().join("meta.properties"), formatted).unwrap();
    let of_lost = files_in(&bucket.path().join(cluster_id).join("writers"));
    new.start_nodes();
    wait_until("the old marker to be removed", WAIT_TIMEOUT, || of_lost.iter().all(|marker| !marker.exists()));
    assert!(!of_lost.is_empty());
    wait_for_health(&new.nodes[0], true, &[]);
}

fn files_in(directory: &Path) -> BTreeSet<PathBuf> {
    let paths = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { [path].into() }).collect()
}

fn pieces_in(bucket: &Path) -> BTreeSet<PathBuf> {
    files_in(bucket).into_iter().filter(|path| path.extension().is_some_and(|it| it == "log")).collect()
}

/// A running node with a tiered record, and a prepared one with the same object storage.
fn original_and_twin(bucket: &Path) -> (ProcessCluster, ProcessCluster) {
    let url = format!("file://{}", bucket.display());
    let settings = [
        EAGER,
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", &url),
        ("remote.log.manager.task.interval.ms", "100"),
        ("remote.delete.delay.ms", "1"),
    ];
    let options = ClusterOptions::new(1, &settings);
    let mut original = ProcessCluster::start(&options);
    create_topic(&original, "1");
    configure_topic(&original, "remote.storage.enable=true,retention.ms=-1,local.retention.ms=1");
    produce(&original, "a");
    original.node(1).wait_for_line(&["retention deleted offsets 0..1 from the disk because of local.retention.ms=1"]);
    (original, ProcessCluster::prepare(&options))
}

#[test]
fn a_copy_of_a_stopped_node_is_recognized_before_the_original_returns() {
    let bucket = tempfile::tempdir().unwrap();
    let (mut original, mut copied) = original_and_twin(bucket.path());
    stop(&mut original, 1);
    copy("data", original.nodes[0].directory(), copied.nodes[0].directory());
    copied.start_nodes();
    wait_for_health(&copied.nodes[0], false, &[SECOND_WRITER, CONFIRM]);
}

#[test]
fn a_copy_of_a_running_node_deletes_no_object() {
    let bucket = tempfile::tempdir().unwrap();
    let (mut original, mut copied) = original_and_twin(bucket.path());
    let pieces = pieces_in(bucket.path());
    original.node(1).signal(Signal::STOP);
    copy("data", original.nodes[0].directory(), copied.nodes[0].directory());
    original.node(1).signal(Signal::CONT);
    copied.start_nodes();
    configure_topic(&copied, "retention.ms=1");
    for cluster in [&original, &copied] {
        wait_for_health(&cluster.nodes[0], false, &[SECOND_WRITER, CONFIRM]);
    }
    // A confirmation does not hold while the other side still writes.
    run(&original, "resume-deletion", &[]);
    wait_for_health(&original.nodes[0], false, &[SECOND_WRITER]);
    stop(&mut copied, 1);
    assert!(!pieces.is_empty() && pieces_in(bucket.path()).is_superset(&pieces));
    resume(&original);
    assert_eq!(values(&original), ["a"]);
    original.node(1).restart();
    configure_topic(&original, "retention.ms=1");
    original.node(1).wait_for_line(&["retention deleted offsets 0..1 from the tiered log because of retention.ms=1"]);
    wait_until("the objects to be deleted", WAIT_TIMEOUT, || pieces_in(bucket.path()).is_disjoint(&pieces));
    wait_for_health(&original.nodes[0], true, &[]);
}

#[test]
#[ignore = "needs libfaketime"]
fn nothing_expires_on_an_active_controller_whose_clock_jumps() {
    require(&[Need::Faketime]);
    let settings = [EAGER, ("offsets.retention.check.interval.ms", "50"), ("offsets.topic.num.partitions", "3")];
    let cluster = ProcessCluster::start(&ClusterOptions { has_clocks: true, ..ClusterOptions::new(3, &settings) });
    let tools = cluster.tools();
    let active = wait_until_some("an active controller", WAIT_TIMEOUT, || tools.active_controller().ok());
    create_topic(&cluster, &format!("{active}:{}", active % 3 + 1));
    produce(&cluster, "a");
    // These groups have three different coordinators.
    let groups = ["a", "b", "c"];
    let reset = ["--reset-offsets", "--to-latest", "--execute", "--topic", TOPIC, "--group"];
    groups.iter().for_each(|group| _ = run(&cluster, "kafka-consumer-groups", &[&reset[..], &[group]].concat()));
    tools.create_topic("deleted-before", 1, 3);
    tools.create_topic("deleted-behind", 1, 3);
    tools.delete_topic("deleted-before");
    let (clock, month) = (&cluster.clocks[active as usize - 1], 30 * 86_400);
    clock.shift(month);
    wait_for_health(
        &cluster.nodes[0],
        false,
        &[&format!("the clock of node {active} is 259"), "s ahead of the majority"],
    );
    assert!(tools.run("resume-deletion", &[]).is_err(), "a clock cannot be confirmed");
    cluster.nodes.iter().for_each(|node| _ = node.wait_for_line(&["deletion is suspended: the clock"]));
    clock.shift(-month);
    wait_for_health(&cluster.nodes[0], false, &["s behind the majority"]);
    tools.delete_topic("deleted-behind");
    clock.shift(0);
    cluster.nodes.iter().for_each(|node| _ = node.wait_for_line(&["deletion is resumed"]));
    wait_for_health(&cluster.nodes[0], true, &[]);
    assert_eq!(values(&cluster), ["a"]);
    for group in groups {
        assert!(run(&cluster, "kafka-consumer-groups", &["--describe", "--group", group]).contains(TOPIC), "{group}");
    }
    ["deleted-before", "deleted-behind"].iter().for_each(|name| _ = run(&cluster, "topics", &["undelete", name]));
}

#[test]
#[ignore = "needs libfaketime"]
fn a_leap_of_a_single_node_deletes_nothing_until_it_is_confirmed() {
    require(&[Need::Faketime]);
    let mut cluster = ProcessCluster::start(&ClusterOptions { has_clocks: true, ..ClusterOptions::new(1, &[EAGER]) });
    create_topic(&cluster, "1");
    produce(&cluster, "a");
    let leap = |cluster: &ProcessCluster| {
        wait_for_health(&cluster.nodes[0], true, &[]);
        cluster.clocks[0].shift(30 * 86_400);
        wait_for_health(&cluster.nodes[0], false, &["has leaped ahead", CONFIRM]);
    };
    // This makes the broker report its clock.
    run(&cluster, "resume-deletion", &["--dry-run"]);
    leap(&cluster);
    cluster.clocks[0].shift(0);
    leap(&cluster);
    cluster.node(1).restart();
    wait_for_health(&cluster.nodes[0], false, &["has leaped ahead"]);
    assert_eq!(values(&cluster), ["a"]);
    resume(&cluster);
    cluster.node(1).wait_for_line(&["retention deleted offsets 0..1"]);
}

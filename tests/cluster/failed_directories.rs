//! Nodes with failed log directories or missing replicas at a start.

use std::path::{Path, PathBuf};

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, raftsman_binary, wait_until};

use crate::cluster::bad_start::last_line;

const PARTITIONS: i32 = 6;
const DIRECTORIES: [&str; 3] = ["a", "b", "c"];

/// Makes a directory fail by replacing it with a file. Removing its permissions would not stop
/// root.
fn fail(directory: &Path) {
    std::fs::rename(directory, directory.with_extension("away")).expect("a directory can be renamed");
    std::fs::write(directory, "no directory").expect("a file can be written");
}

fn put_back(directory: &Path) {
    std::fs::remove_file(directory).expect("the file is there");
    std::fs::rename(directory.with_extension("away"), directory).expect("a directory can be renamed");
}

/// The directories of a topic's replicas in a log directory.
fn replicas(directory: &Path, topic: &str) -> Vec<String> {
    let entries = std::fs::read_dir(directory).expect("the directory is there");
    let names = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let mut found: Vec<String> = names.filter(|name| name.starts_with(&format!("{topic}-"))).collect();
    found.sort();
    found
}

/// The output of `raftsman` with these arguments.
fn output(cluster: &ProcessCluster, arguments: &[&str]) -> String {
    let mut command = std::process::Command::new(raftsman_binary());
    command.args(arguments).args(["--bootstrap-server", &cluster.bootstrap_servers()]);
    let output = command.output().expect("the binary can be started");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn a_node_starts_without_a_failed_directory_and_uses_it_again_when_it_works() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    for node in &mut cluster.nodes {
        let directory = node.directory().to_owned();
        let all = DIRECTORIES.map(|name| directory.join(name).display().to_string());
        node.set("log.dirs", &all.join(","));
        node.start();
    }
    let tools = cluster.tools();
    tools.create_topic("orders", PARTITIONS as usize, 3);
    let load = cluster.load("orders", PARTITIONS);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    tools.wait_until_in_sync("orders", 3);
    let directories: Vec<PathBuf> = DIRECTORIES.map(|name| cluster.nodes[1].directory().join(name)).into();
    let (failed, well) = (&directories[1], [&directories[0], &directories[2]]);
    let missing = replicas(failed, "orders");
    assert!(!missing.is_empty(), "replicas are spread over the directories");

    cluster.nodes[1].kill();
    fail(failed);
    cluster.nodes[1].start();
    let path = failed.display().to_string();
    cluster.nodes[1].wait_for_line(&["ERROR", "log.dirs", &path, "continues without it", "started with it again"]);
    let has_its_others = || {
        tools.describe("orders").is_ok_and(|all| {
            all.len() == PARTITIONS as usize
                && all.iter().all(|p| p.isr.contains(&2) != missing.contains(&format!("orders-{}", p.index)))
        })
    };
    wait_until("what is in its other directories to be in sync", WAIT_TIMEOUT, has_its_others);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    for directory in well {
        for replica in replicas(directory, "orders") {
            assert!(!missing.contains(&replica), "{replica} was created again in {}", directory.display());
        }
    }
    // A node that does not respond in time is left out.
    let shown_by = |tool: &[&str], words: [&str; 2]| {
        wait_until(&format!("{tool:?} to show {words:?}"), WAIT_TIMEOUT, || {
            let printed = output(&cluster, tool);
            words.iter().all(|word| printed.contains(word))
        });
    };
    shown_by(&["kafka-log-dirs", "--describe"], ["KafkaStorageException", &path]);
    shown_by(&["health"], [&format!("Failed directories: {path} of node 2"), "NOT OK"]);
    // New replicas are created in the directories that work.
    tools.create_topic("later", 4, 3);
    // A new partition's replicas count as in sync before their brokers have created them.
    let created = || well.iter().map(|directory| replicas(directory, "later").len()).sum::<usize>();
    wait_until("the new replicas to be in the directories that work", WAIT_TIMEOUT, || created() == 4);

    cluster.nodes[1].kill();
    put_back(failed);
    let lost = cluster.nodes[1].lines_with(&["continues without it"]).len();
    cluster.nodes[1].start();
    tools.wait_until_in_sync("orders", 3);
    assert_eq!(replicas(failed, "orders"), missing, "they are what they were, and where");
    assert_eq!(cluster.nodes[1].lines_with(&["continues without it"]).len(), lost);
    wait_until("all to be well", WAIT_TIMEOUT, || output(&cluster, &["health"]).lines().last() == Some("OK"));
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn a_node_without_any_usable_directory_ends_with_one_clear_line() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    cluster.tools().create_topic("orders", 1, 1);
    let node = &mut cluster.nodes[0];
    node.kill();
    let directory = node.data();
    fail(&directory);
    let line = last_line(&node.start_expecting_failure());
    assert!(line.contains(&directory.display().to_string()) && line.contains("Not a directory"), "{line}");
    put_back(&directory);
    node.start();
    cluster.tools().wait_until_in_sync("orders", 1);
}

/// The controller must not elect a replica whose data is lost, even if all replicas were down
/// together.
#[test]
fn a_replica_that_is_missing_from_its_directory_does_not_lead() {
    let settings = vec![("min.insync.replicas".into(), "2".into())];
    let mut cluster = ProcessCluster::start(&ClusterOptions { settings, ..ClusterOptions::default() });
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    tools.wait_until_in_sync("orders", 3);
    let leaders: Vec<Option<i32>> =
        tools.describe("orders").expect("the cluster answers").iter().map(|p| p.leader).collect();
    cluster.kill_all_at_once();
    // The leader of partition 0 loses its replica. On the leader of partition 1, partition.metadata
    // is corrupt.
    let replica = |partition: usize| {
        let index = leaders[partition].expect("each is led") as usize - 1;
        (index, cluster.nodes[index].data().join(format!("orders-{partition}")))
    };
    let ((_, gone), (corrupt_on, corrupt)) = (replica(0), replica(1));
    std::fs::remove_dir_all(gone).expect("the replica can be removed");
    std::fs::write(corrupt.join("partition.metadata"), "version: 0\n").expect("the file can be written");
    for node in &mut cluster.nodes {
        node.start();
    }
    cluster.nodes[corrupt_on].wait_for_line(&[
        "has no valid topic id and is renamed",
        "orders-1",
        "partition.metadata",
    ]);
    tools.wait_until_in_sync("orders", 3);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

/// Some brokers may have created their replicas and others not. No replica has records, so the
/// topic must become available.
#[test]
fn topics_that_were_being_created_when_all_nodes_were_killed_become_available() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    for round in 0..4 {
        let topic = format!("orders-{round}");
        tools.create_topic(&topic, 12, 3);
        cluster.kill_all_at_once();
        if round % 2 == 1 {
            // After a power cut the directories can be missing, because they were not synced.
            for node in &cluster.nodes {
                for replica in replicas(&node.data(), &topic) {
                    std::fs::remove_dir_all(node.data().join(replica)).expect("a replica can be removed");
                }
            }
        }
        for node in &mut cluster.nodes {
            node.start();
        }
        tools.wait_until_in_sync(&topic, 3);
    }
    let load = cluster.load("orders-3", 12);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn partitions_on_a_disk_that_was_not_mounted_return_with_it() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let [first, second, away] = DIRECTORIES.map(|name| cluster.nodes[0].directory().join(name));
    cluster.nodes[0].set("log.dirs", &format!("{},{}", first.display(), second.display()));
    cluster.start_nodes();
    cluster.tools().create_topic("orders", PARTITIONS as usize, 1);
    let load = cluster.load("orders", PARTITIONS);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    let node = &mut cluster.nodes[0];
    node.stop(WAIT_TIMEOUT);
    let on_first = replicas(&first, "orders");
    std::fs::rename(&second, &away).expect("a directory can be renamed");
    node.start();
    node.wait_for_line(&["orders-", "are missing", "mount the disk"]);
    node.stop(WAIT_TIMEOUT);
    assert_eq!((replicas(&first, "orders"), replicas(&second, "orders")), (on_first, Vec::new()));
    std::fs::remove_dir_all(&second).expect("the mount point was formatted");
    std::fs::rename(&away, &second).expect("a directory can be renamed");
    node.start();
    cluster.tools().wait_until_in_sync("orders", 1);
    load.stop_and_check();
}

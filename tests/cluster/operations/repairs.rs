//! Lost metadata and lost replicas are replaced.

use std::path::Path;
use std::process::Command;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

use super::{TOPIC, configure_topic, create_topic, produce, run, stop, values, wait_for_output};

pub(super) const BACKUP: [&str; 2] = ["__cluster_metadata-0", "meta.properties"];

/// Replaces a file or directory in `to` by that of the same name in `from`.
pub(super) fn copy(name: &str, from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a folder can be made");
    if to.join(name).is_dir() {
        std::fs::remove_dir_all(to.join(name)).expect("a folder can be removed");
    }
    assert!(Command::new("cp").arg("-a").arg(from.join(name)).arg(to).status().expect("cp runs").success());
}

pub(super) fn restart_all(cluster: &mut ProcessCluster, while_stopped: impl FnOnce()) {
    for id in (1..=cluster.nodes.len() as i32).rev() {
        stop(cluster, id);
    }
    while_stopped();
    cluster.start_nodes();
}

/// Node 1 is the only controller. The restored metadata has lower leader epochs than the logs, and
/// has not handed out the ids of their last producers.
fn restore_a_backup(mut cluster: ProcessCluster, assignment: &str) {
    let (data, backup) = (cluster.nodes[0].data(), cluster.nodes[0].directory().join("backup"));
    create_topic(&cluster, assignment);
    produce(&cluster, "a");
    restart_all(&mut cluster, || BACKUP.iter().for_each(|name| copy(name, &data, &backup)));
    produce(&cluster, "b");
    restart_all(&mut cluster, || ());
    produce(&cluster, "c");
    restart_all(&mut cluster, || BACKUP.iter().for_each(|name| copy(name, &backup, &data)));
    produce(&cluster, "d");
    cluster.tools().wait_until_in_sync(TOPIC, cluster.nodes.len());
    assert_eq!(values(&cluster), ["a", "b", "c", "d"]);
}

#[test]
fn a_node_with_restored_metadata_serves_all_records_and_takes_new_ones() {
    restore_a_backup(ProcessCluster::start(&ClusterOptions::new(1, &[])), "1");
}

#[test]
#[ignore = "long: two nodes are restarted three times"]
fn followers_get_in_sync_after_the_metadata_is_restored() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("min.insync.replicas", "2")]));
    cluster.add_broker();
    cluster.start_nodes();
    restore_a_backup(cluster, "1:2");
}

/// The backup has brokers 2 and 3 in sync. Then broker 3 misses a record, and all nodes stop.
fn restored_with_a_lagging_broker() -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.add_broker();
    cluster.add_broker();
    cluster.start_nodes();
    let (data, backup) = (cluster.nodes[0].data(), cluster.nodes[0].directory().join("backup"));
    create_topic(&cluster, "2:3");
    produce(&cluster, "a");
    cluster.tools().wait_until_in_sync(TOPIC, 2);
    stop(&mut cluster, 1);
    BACKUP.iter().for_each(|name| copy(name, &data, &backup));
    cluster.node(1).start();
    cluster.kill_and_wait_until_missed(3, TOPIC);
    produce(&cluster, "b");
    stop(&mut cluster, 2);
    stop(&mut cluster, 1);
    BACKUP.iter().for_each(|name| copy(name, &backup, &data));
    cluster
}

#[test]
#[ignore = "long: three nodes are restarted"]
fn no_record_is_lost_if_a_lagging_broker_starts_after_the_restored_cluster_has_leaders() {
    let mut cluster = restored_with_a_lagging_broker();
    cluster.node(1).start();
    cluster.node(2).start();
    wait_for_output(&cluster, "kafka-topics", &["--describe", "--unavailable-partitions"], TOPIC);
    wait_until("broker 2 to lead", WAIT_TIMEOUT, || {
        run(&cluster, "kafka-leader-election", &["--election-type", "unclean", "--all-topic-partitions"]);
        cluster.tools().describe(TOPIC).is_ok_and(|partitions| partitions[0].leader == Some(2))
    });
    produce(&cluster, "c");
    cluster.node(3).start();
    cluster.tools().wait_until_in_sync(TOPIC, 2);
    assert_eq!(values(&cluster), ["a", "b", "c"]);
}

#[test]
#[ignore = "long: three nodes are restarted"]
fn a_lagging_broker_does_not_lead_a_restored_cluster_if_all_brokers_start() {
    let mut cluster = restored_with_a_lagging_broker();
    cluster.node(1).start();
    cluster.node(2).start();
    cluster.tools().wait_for_partitions("broker 2 to register", TOPIC, |partition| partition.leader.is_none());
    cluster.node(3).start();
    cluster.tools().wait_until_in_sync(TOPIC, 2);
    assert_eq!(values(&cluster), ["a", "b"]);
}

#[test]
#[ignore = "long: a node is restarted four times"]
fn records_are_taken_over_by_an_empty_cluster_when_all_metadata_is_lost() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let (data, old) = (cluster.nodes[0].data(), cluster.nodes[0].directory().join("old"));
    create_topic(&cluster, "1");
    restart_all(&mut cluster, || ());
    restart_all(&mut cluster, || ());
    produce(&cluster, "a");
    restart_all(&mut cluster, || std::fs::rename(&data, &old).expect("the directory can be moved away"));
    create_topic(&cluster, "1");
    cluster.tools().leader(TOPIC, 0);
    restart_all(&mut cluster, || {
        copy("partition.metadata", &data.join("orders-0"), &old.join("orders-0"));
        for name in ["orders-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"] {
            copy(name, &old, &data);
        }
    });
    produce(&cluster, "b");
    assert_eq!(values(&cluster), ["a", "b"]);
}

#[test]
#[ignore = "long: brokers are killed and started one after the other"]
fn an_unclean_election_gives_a_leader_to_a_partition_whose_replicas_are_lost() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.add_broker();
    cluster.add_broker();
    cluster.start_nodes();
    create_topic(&cluster, "2:3");
    produce(&cluster, "kept");
    cluster.tools().wait_until_in_sync(TOPIC, 2);
    cluster.kill_and_wait_until_missed(3, TOPIC);
    produce(&cluster, "lost");
    cluster.node(2).kill();
    cluster.node(3).start();
    wait_for_output(&cluster, "kafka-topics", &["--describe", "--unavailable-partitions"], TOPIC);
    configure_topic(&cluster, "unclean.leader.election.enable=true");
    cluster.tools().wait_for_partitions("broker 3 to lead", TOPIC, |partition| partition.leader == Some(3));
    assert_eq!(values(&cluster), ["kept"]);
}

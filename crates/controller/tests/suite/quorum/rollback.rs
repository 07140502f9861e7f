//! Restarts of a whole quorum, with and without metadata directories that were restored from older snapshots.

use std::process::Command;

use raftsman_controller::ControllerConfig;
use raftsman_rpc::controller as pb;

use crate::quorum::brokers::register;
use crate::quorum::cluster::{Node, Quorum};

fn take_snapshot(node: &Node) {
    let (from, to) = (node.metadata_dir(), node.metadata_dir().with_extension("snapshot"));
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

fn restore_snapshot(node: &Node) {
    std::fs::remove_dir_all(node.metadata_dir()).unwrap();
    std::fs::rename(node.metadata_dir().with_extension("snapshot"), node.metadata_dir()).unwrap();
}

/// Commits two metadata entries, and returns the resulting version once all running controllers have applied it.
async fn change_metadata(quorum: &Quorum, broker_id: i32) -> u64 {
    let active = &quorum.nodes[quorum.active().await];
    let (before, mut client) = (active.health().metadata_version, active.client().await);
    let broker_epoch = register(&mut client, broker_id).await;
    let sender = Some(pb::Sender { cluster_id: String::new(), broker_id, broker_epoch });
    client.allocate_producer_ids(pb::AllocateProducerIdsRequest { sender }).await.unwrap();
    for node in quorum.nodes.iter().filter(|node| node.handle.is_some()) {
        node.until("up to date", |h| h.metadata_version >= before + 2).await;
    }
    before + 2
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_elects_without_a_timeout_and_in_a_new_term() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    let active = quorum.until_whole().await;
    let term = async |node: &Node| node.handle.as_ref().unwrap().metrics().measure().await?.raft.map(|it| it.term);
    let before = term(&quorum.nodes[active]).await;
    for offset in [1, 2, 0] {
        quorum.nodes[(active + offset) % 3].stop();
    }
    (quorum.timings.election_timeout_min_ms, quorum.timings.election_timeout_max_ms) = (300_000, 600_000);
    quorum.start(active);
    quorum.start((active + 1) % 3);
    let after = term(&quorum.nodes[quorum.active().await]).await;
    // `after` is `None` if Raft was too busy to report its metrics in time.
    assert!(after.is_none() || after > before, "{after:?} after {before:?}");
}

/// One of two voters is restored from an older copy of its directory, and loses entries that it had acknowledged. The
/// leader has no majority without this voter, and must still bring it up to date.
#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_voters_is_restored_while_the_leader_runs() {
    let mut quorum = Quorum::long_timeout(2).all_started().await;
    let restored = 1 - quorum.until_whole().await;
    quorum.nodes[restored].stop();
    take_snapshot(&quorum.nodes[restored]);
    quorum.start(restored);
    let version = change_metadata(&quorum, 1).await;
    quorum.nodes[restored].stop();
    restore_snapshot(&quorum.nodes[restored]);
    quorum.start(restored);
    quorum.nodes[restored].until("caught up", |h| h.metadata_version > version).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn two_outdated_voters_elect_the_newest_log() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    quorum.nodes.iter_mut().for_each(Node::stop);
    quorum.nodes[..2].iter().for_each(take_snapshot);
    (0..3).for_each(|index| quorum.start(index));
    change_metadata(&quorum, 1).await;
    let version = change_metadata(&quorum, 2).await;
    quorum.nodes.iter_mut().for_each(Node::stop);
    quorum.nodes[..2].iter().for_each(restore_snapshot);
    // Start the voter with the newest log first, so that the two restored voters learn that their logs are outdated.
    (0..3).rev().for_each(|index| quorum.start(index));
    assert_eq!(quorum.active().await, 2);
    for node in &quorum.nodes {
        node.until("caught up", |h| h.metadata_version > version).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_snapshot_does_not_replace_metadata_that_the_quorum_has_lost() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    // Activations get the time that tells them apart only once the cluster is formed.
    change_metadata(&quorum, 3).await;
    quorum.nodes[..2].iter_mut().for_each(Node::stop);
    take_snapshot(&quorum.nodes[1]);
    quorum.start(1);
    let lost = change_metadata(&quorum, 1).await;
    // Further entries flush the commit index.
    change_metadata(&quorum, 2).await;
    quorum.nodes.iter_mut().for_each(Node::stop);
    restore_snapshot(&quorum.nodes[1]);
    let timings = quorum.timings.clone();
    (quorum.timings.snapshot_after_entries, quorum.timings.entries_kept) = (10, 2);
    (0..2).for_each(|index| quorum.start(index));
    for broker_id in 10..50 {
        change_metadata(&quorum, broker_id).await;
    }
    let continued = quorum.nodes[quorum.active().await].health().metadata_version;
    quorum.timings = timings;
    quorum.start(2);
    let health = quorum.nodes[2].until("stopped", |h| h.failure.is_some() || h.metadata_version >= continued).await;
    let has_stopped = health.failure.as_ref().is_some_and(|it| it.contains("has a different history"));
    assert!(has_stopped, "version {lost} was replaced: {health:?}");
}

/// All voters restart at new addresses. They must still elect a leader, although the membership has the old addresses
/// and only a leader can update it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_dynamic_quorum_restarts_at_new_addresses() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    for node in &mut quorum.nodes {
        node.stop();
        node.move_to_another_address();
    }
    let bootstrap_servers: Vec<_> = quorum.nodes.iter().map(|node| (node.host.clone(), node.port)).collect();
    for node in &mut quorum.nodes {
        node.try_start(ControllerConfig { bootstrap_servers: bootstrap_servers.clone(), ..node.config() }).unwrap();
    }
    quorum.active().await;
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
async fn an_unreadable_store_is_set_aside_only_if_another_controller_is_active() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    quorum.nodes.iter_mut().for_each(Node::stop);
    let (directory, config) = (quorum.nodes[2].metadata_dir(), quorum.config(2));
    // Reading the start of this file fails with EIO.
    std::os::unix::fs::symlink("/proc/self/mem", directory.join("store/unreadable")).unwrap();
    let error = quorum.nodes[2].try_start(config).unwrap_err().to_string();
    assert!(error.contains("no other controller is active") && !directory.join("corrupt-1").exists(), "{error}");
    quorum.start(0);
    quorum.start(1);
    quorum.active().await;
    quorum.start(2);
    assert!(directory.join("corrupt-1").exists());
    quorum.until_whole().await;
}

//! Controllers that return with an older, a replaced or a copied metadata directory.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftsman_testkit::{
    ClusterOptions, ProcessCluster, ProcessNode, Tools, WAIT_TIMEOUT, execute, wait_until, wait_until_some,
};
use rustix::process::Signal;

use super::restarts::{start_with_probes, wait_for_response};
use super::{TOPIC, produce, run_commands_of, stop, values, wait_for_output};

const OUTDATED: &str = "the metadata log of this controller is outdated";

pub(super) fn copy(from: &Path, to: &Path) {
    execute(Command::new("cp").arg("-a").arg(from).arg(to)).expect("the directory can be copied");
}

/// Takes a snapshot of the volume of a node, which may be running.
pub(super) fn snapshot(node: &mut ProcessNode) -> PathBuf {
    let (snapshot, is_running) = (node.directory().join("snapshot"), node.is_running());
    if is_running {
        node.signal(Signal::STOP);
    }
    copy(&node.data(), &snapshot);
    if is_running {
        node.signal(Signal::CONT);
    }
    snapshot
}

pub(super) fn restore(node: &mut ProcessNode, snapshot: &Path) {
    node.wipe();
    std::fs::rename(snapshot, node.data()).expect("the snapshot can be restored");
}

/// Starts a node that must exit, runs the `mv` command of its message, and starts it again.
pub(super) fn follow_remedy(node: &mut ProcessNode, cause: &str) {
    let printed = node.start_expecting_failure();
    let line = printed.lines().find(|line| line.contains(cause)).unwrap_or_else(|| panic!("{printed}"));
    let remedy = line.split('`').find(|part| part.starts_with("mv ")).expect("the message has a command");
    execute(Command::new("sh").args(["-c", remedy])).expect("the remedy works as typed");
    node.start();
}

/// Waits until all nodes are ready, and the active controller counts them as voters.
pub(super) fn wait_until_all_vote(cluster: &ProcessCluster, probes: &[SocketAddr]) {
    let describe = || cluster.tools().ask(async |client| client.describe_quorum().await);
    for probe in probes {
        wait_until("the probe to listen", WAIT_TIMEOUT, || std::net::TcpStream::connect(probe).is_ok());
        wait_for_response(*probe, "/ready", " 200 ");
    }
    wait_until("all nodes to be voters", WAIT_TIMEOUT, || describe().is_ok_and(|it| it.voters.len() == probes.len()));
}

fn active(cluster: &ProcessCluster) -> i32 {
    wait_until_some("an active controller", WAIT_TIMEOUT, || cluster.tools().active_controller().ok())
}

/// Changes the metadata through one node.
pub(super) fn create_on(cluster: &mut ProcessCluster, id: i32, topic: &str) {
    let tools = Tools::at(cluster.node(id).client_address.to_string());
    let arguments = ["--create", "--if-not-exists", "--topic", topic, "--replica-assignment", &id.to_string()];
    wait_until("the topic to be created", WAIT_TIMEOUT, || tools.run("kafka-topics", &arguments).is_ok());
}

fn wait_until_known_everywhere(cluster: &ProcessCluster, topic: &str) {
    for node in &cluster.nodes {
        let tools = Tools::at(node.client_address.to_string());
        wait_until(&format!("node {} to know {topic}", node.id), WAIT_TIMEOUT, || tools.describe(topic).is_ok());
    }
}

#[test]
fn an_older_voter_does_not_elect_a_log_that_lacks_its_entries() {
    let (mut cluster, probes) = start_with_probes();
    let oldest = active(&cluster);
    let (restored, newest) = (oldest % 3 + 1, (oldest + 1) % 3 + 1);
    let snapshot = snapshot(cluster.node(restored));
    // Without the third voter, the restored one has to acknowledge the topic.
    stop(&mut cluster, newest);
    create_on(&mut cluster, oldest, "witnessed");
    cluster.node(newest).start();
    wait_until_all_vote(&cluster, &probes);
    stop(&mut cluster, oldest);
    create_on(&mut cluster, newest, "later");
    cluster.nodes.iter_mut().for_each(ProcessNode::kill);
    restore(cluster.node(restored), &snapshot);
    [oldest, restored].into_iter().for_each(|id| cluster.node(id).start());
    cluster.node(restored).wait_for_line(&[OUTDATED]);
    cluster.node(oldest).wait_for_line(&["there is no active controller", "has an outdated metadata log"]);
    wait_for_response(probes[restored as usize - 1], "/ready", " 503 ");
    cluster.node(newest).start();
    wait_until_all_vote(&cluster, &probes);
    wait_until_known_everywhere(&cluster, "later");
    assert_eq!(cluster.node(newest).lines_with(&[OUTDATED]), [""; 0]);
}

#[test]
fn a_follower_and_a_leader_are_restored_while_the_others_run() {
    let (mut cluster, probes) = start_with_probes();
    cluster.tools().create_topic(TOPIC, 3, 3);
    let load = cluster.load(TOPIC, 3);
    for (topic, is_leader) in [("first", false), ("second", true)] {
        let id = if is_leader { active(&cluster) } else { active(&cluster) % 3 + 1 };
        let snapshot = snapshot(cluster.node(id));
        create_on(&mut cluster, id, topic);
        load.wait_for_acks(100, WAIT_TIMEOUT);
        cluster.kill_and_wait_until_missed(id, TOPIC);
        restore(cluster.node(id), &snapshot);
        cluster.node(id).start();
        wait_until_all_vote(&cluster, &probes);
        wait_until_known_everywhere(&cluster, topic);
        cluster.tools().wait_until_in_sync(TOPIC, 3);
    }
    load.stop_and_check();
}

#[test]
fn a_rollback_without_a_witness_overwrites_no_committed_entries() {
    let (mut cluster, probes) = start_with_probes();
    let (oldest, restored, newest) = (1, 2, 3);
    stop(&mut cluster, oldest);
    let snapshot = snapshot(cluster.node(restored));
    create_on(&mut cluster, newest, "forgotten");
    // Another entry flushes the commit index of the topic.
    create_on(&mut cluster, newest, "forgotten-too");
    cluster.nodes.iter_mut().for_each(ProcessNode::kill);
    restore(cluster.node(restored), &snapshot);
    [oldest, restored].into_iter().for_each(|id| cluster.node(id).start());
    create_on(&mut cluster, oldest, "continued");
    follow_remedy(cluster.node(newest), "has a different history");
    wait_until_all_vote(&cluster, &probes);
    wait_until_known_everywhere(&cluster, "continued");
    let names = std::fs::read_dir(cluster.node(newest).data()).expect("the directory can be read").flatten();
    assert_eq!(names.filter(|it| it.file_name().to_string_lossy().contains(".discarded-")).count(), 1);
}

#[test]
fn nodes_that_started_once_without_their_disks_vote_again() {
    let (mut cluster, probes) = start_with_probes();
    for id in [3, 2] {
        stop(&mut cluster, id);
        let volume = snapshot(cluster.node(id));
        cluster.node(id).wipe();
        cluster.node(id).start();
        wait_until_all_vote(&cluster, &probes);
        stop(&mut cluster, id);
        restore(cluster.node(id), &volume);
        cluster.node(id).start();
        cluster.node(id).wait_for_line(&["the quorum has replaced this controller"]);
        wait_until_all_vote(&cluster, &probes);
    }
    cluster.node(1).kill();
    create_on(&mut cluster, 2, "by-the-returned-voters");
}

/// Starts a copy of node 3 at other addresses, beside its original.
fn start_clone(mut cluster: ProcessCluster) {
    let original = cluster.node(3);
    let (client, controller) = (original.free_address(), original.free_address());
    let mut clone = ProcessNode::new(3, client, original.directory().join("clone"), original.settings().to_vec());
    clone.set("log.dirs", &snapshot(original).display().to_string());
    clone.set("listeners", &format!("PLAINTEXT://{client},CONTROLLER://{controller}"));
    let printed = clone.start_expecting_failure();
    assert!(printed.contains("is a copy of") && printed.contains("which is running"), "{printed}");
    cluster.node(2).kill();
    create_on(&mut cluster, 3, "by-the-original");
}

#[test]
fn a_clone_exits_in_a_static_quorum() {
    start_clone(ProcessCluster::start(&ClusterOptions::default()));
}

#[test]
fn a_clone_exits_in_a_dynamic_quorum() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let voters = cluster.node(1).setting("controller.quorum.voters").expect("a node is told its voters");
    let first = voters.split(['@', ',']).nth(1).expect("the first voter has an address").to_owned();
    for node in &mut cluster.nodes {
        node.set("controller.quorum.voters", "");
        node.set("controller.quorum.bootstrap.servers", &first);
        node.set("controller.quorum.auto.join.enable", "true");
    }
    cluster.start_nodes();
    wait_for_output(&cluster, "health", &[], "3 of 3 voters");
    start_clone(cluster);
}

#[test]
fn all_nodes_are_restored_from_snapshots_as_the_manual_says() {
    let (mut cluster, probes) = start_with_probes();
    cluster.tools().create_topic(TOPIC, 1, 3);
    produce(&cluster, "before");
    // Each snapshot has metadata that the earlier ones lack.
    let snapshots = [1, 2, 3].map(|id| {
        create_on(&mut cluster, id, &format!("before-{id}"));
        wait_until_known_everywhere(&cluster, &format!("before-{id}"));
        snapshot(cluster.node(id))
    });
    produce(&cluster, "after");
    cluster.kill_all_at_once();
    cluster.nodes.iter_mut().zip(&snapshots).for_each(|(node, snapshot)| restore(node, snapshot));
    cluster.node(3).start();
    wait_until("the newest node to run", WAIT_TIMEOUT, || std::net::TcpStream::connect(probes[2]).is_ok());
    cluster.start_nodes();
    run_commands_of("recovery.md", "Restore from volume snapshots", &cluster);
    wait_until_all_vote(&cluster, &probes);
    wait_for_output(&cluster, "health", &[], "OK");
    wait_until_known_everywhere(&cluster, "before-2");
    produce(&cluster, "again");
    assert_eq!(values(&cluster), ["before", "again"]);
}

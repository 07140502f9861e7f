//! The quorum is re-formed from one controller, after the other two have lost their disks.

use std::process::Command;

use raftsman_testkit::{ProcessCluster, ProcessNode, WAIT_TIMEOUT, execute, raftsman_binary};

use super::restarts::start_with_probes;
use super::stale_voters::{copy, create_on, follow_remedy, restore, snapshot, wait_until_all_vote};
use super::{TOPIC, create_topic, produce, run_commands_of, stop, values, wait_for_output};

/// Runs the command for a node, and returns whether it succeeded and what it printed.
fn reform(node: &ProcessNode, flags: &[&str]) -> (bool, String) {
    let mut command = Command::new(raftsman_binary());
    command.args(["quorum", "reform"]).arg(node.settings_file()).args(flags);
    let output = command.output().expect("the command can be started");
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[track_caller]
fn assert_reform(node: &ProcessNode, flags: &[&str], succeeds: bool, words: &[&str]) {
    let (succeeded, printed) = reform(node, flags);
    assert!(succeeded == succeeds && words.iter().all(|word| printed.contains(word)), "{printed}");
}

fn write_records(cluster: &mut ProcessCluster) {
    cluster.nodes.iter_mut().for_each(ProcessNode::write_settings_file);
    create_topic(cluster, "1:2:3");
    produce(cluster, "kept");
    cluster.tools().wait_until_in_sync(TOPIC, 3);
}

fn finish_recovery(cluster: &ProcessCluster) {
    run_commands_of("recovery.md", "Re-form the quorum", cluster);
    wait_for_output(cluster, "health", &[], "OK");
    produce(cluster, "new");
    assert_eq!(values(cluster), ["kept", "new"]);
}

#[test]
fn the_survivor_of_two_lost_disks_continues_as_the_manual_says() {
    let (mut cluster, probes) = start_with_probes();
    write_records(&mut cluster);
    assert_reform(cluster.node(3), &[], false, &["node 3 is running", "stop it first"]);
    // The survivor leaves the ISR before it stops.
    stop(&mut cluster, 3);
    assert_reform(cluster.node(3), &[], false, &["is running with this cluster's metadata"]);
    cluster.nodes.iter_mut().for_each(ProcessNode::kill);
    cluster.node(3).start();
    for node in &mut cluster.nodes[..2] {
        node.wipe();
        assert_reform(node, &[], false, &["has no metadata log"]);
    }
    cluster.node(1).start();
    cluster.node(1).wait_for_line(&["waiting to join", "stop node 3", "raftsman quorum reform"]);
    let command = format!("`raftsman quorum reform '{}'`", cluster.node(3).settings_file().display());
    cluster.node(3).wait_for_line(&["there is no active controller", &command]);
    cluster.node(3).stop(WAIT_TIMEOUT);

    let survivor = cluster.node(3);
    let (metadata, before) = (survivor.data().join("__cluster_metadata-0"), survivor.directory().join("before"));
    copy(&metadata, &before);
    assert_reform(survivor, &["--dry-run"], true, &["Voters to remove: 1, 2", "may be lost", "nothing was changed"]);
    execute(Command::new("diff").arg("-r").arg(metadata).arg(before)).expect("a dry run changes no file");
    assert_reform(survivor, &[], true, &["Voters to remove: 1, 2", "node 3 is its only voter"]);
    // An operator repeats a command that was interrupted.
    assert_reform(
        survivor,
        &[],
        true,
        &["already the only voter", "Records of any partition", "--election-type unclean"],
    );
    cluster.start_nodes();
    finish_recovery(&cluster);
    wait_until_all_vote(&cluster, &probes);
}

#[test]
fn former_members_that_return_together_form_no_second_cluster() {
    let (mut cluster, probes) = start_with_probes();
    write_records(&mut cluster);
    cluster.kill_all_at_once();
    assert_reform(cluster.node(1), &[], true, &["only voter"]);
    cluster.node(1).start();
    create_on(&mut cluster, 1, "after");
    cluster.nodes[1..].iter_mut().for_each(ProcessNode::start);
    for node in &mut cluster.nodes[1..] {
        assert_eq!(node.wait_for_exit(WAIT_TIMEOUT).code(), Some(1));
        follow_remedy(node, "the quorum was re-formed without this controller");
    }
    wait_until_all_vote(&cluster, &probes);
    finish_recovery(&cluster);
}

#[test]
#[ignore = "long: three generations of a quorum"]
fn former_members_that_started_first_stop_when_the_survivor_returns() {
    let (mut cluster, _) = start_with_probes();
    write_records(&mut cluster);
    cluster.kill_all_at_once();
    let before = snapshot(cluster.node(1));
    assert_reform(cluster.node(1), &[], true, &["only voter"]);
    cluster.nodes[1..].iter_mut().for_each(ProcessNode::start);
    create_on(&mut cluster, 2, "of-the-former-members");
    // Its broker exits if it has followed the former members.
    cluster.node(1).allow_to_end();
    cluster.node(1).start();
    for node in &mut cluster.nodes[1..] {
        assert_eq!(node.wait_for_exit(WAIT_TIMEOUT).code(), Some(1));
        node.wipe();
    }
    cluster.node(1).kill();
    cluster.node(1).start();
    create_on(&mut cluster, 1, "of-the-survivor");
    cluster.start_nodes();
    finish_recovery(&cluster);
    // The survivor's own earlier snapshot is a former member, too.
    stop(&mut cluster, 1);
    restore(cluster.node(1), &before);
    follow_remedy(cluster.node(1), "the quorum was re-formed without this controller");
    cluster.wait_until_complete();
}

#[test]
fn the_messages_lead_out_of_a_new_cluster_that_two_wiped_nodes_have_formed() {
    let (mut cluster, _) = start_with_probes();
    write_records(&mut cluster);
    cluster.kill_all_at_once();
    let voters = cluster.node(1).setting("controller.quorum.voters").expect("they are listed").to_owned();
    for node in &mut cluster.nodes[..2] {
        node.wipe();
        // The wiped nodes would wait for the third.
        node.set("controller.quorum.voters", voters.rsplit_once(',').expect("there are three").0);
        node.write_settings_file();
        node.start();
    }
    create_on(&mut cluster, 1, "of-the-new-cluster");
    let printed = cluster.node(3).start_expecting_failure();
    assert!(
        printed.contains("empty their data directories") && printed.contains("raftsman quorum reform"),
        "{printed}"
    );
    assert_reform(cluster.node(3), &[], true, &["Node 1 at", "belongs to another cluster", "only voter"]);
    for node in &mut cluster.nodes[..2] {
        node.kill();
        node.wipe();
        node.set("controller.quorum.voters", &voters);
        node.write_settings_file();
    }
    cluster.node(3).start();
    create_on(&mut cluster, 3, "after");
    cluster.start_nodes();
    finish_recovery(&cluster);
}

#[test]
#[cfg(target_os = "linux")]
fn a_node_with_an_unreadable_store_can_be_reformed() {
    let mut cluster = ProcessCluster::prepare(&raftsman_testkit::ClusterOptions::new(1, &[]));
    cluster.start_nodes();
    cluster.node(1).write_settings_file();
    create_topic(&cluster, "1");
    produce(&cluster, "kept");
    stop(&mut cluster, 1);
    // Reading the start of this file fails with EIO.
    let unreadable = cluster.node(1).data().join("__cluster_metadata-0/store/unreadable");
    std::os::unix::fs::symlink("/proc/self/mem", unreadable).expect("a link can be created");
    assert_reform(cluster.node(1), &[], true, &["the disk cannot read"]);
    cluster.start_nodes();
    finish_recovery(&cluster);
}

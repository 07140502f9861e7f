//! `raftsman maintenance`.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until, wait_until_some};
use rustix::process::Signal;

use super::{TOPIC, create_topic, produce, run, start_tool, values, wait_for_health};

const SETTINGS: [(&str, &str); 2] = [("min.insync.replicas", "2"), ("broker.demotion.enable", "false")];

fn active_controller(cluster: &ProcessCluster) -> i32 {
    let describe = || cluster.tools().ask(async |client| client.describe_quorum().await).ok();
    wait_until_some("an active controller", WAIT_TIMEOUT, describe).leader_id
}

fn leads(cluster: &ProcessCluster, node: i32) -> bool {
    (0..3).any(|partition| cluster.tools().leader(TOPIC, partition) == node)
}

#[track_caller]
fn assert_rejected(cluster: &ProcessCluster, node: i32, cause: &str) {
    let error = cluster.tools().run("maintenance", &["start", &node.to_string()]).expect_err("it is refused");
    assert!(error.contains(cause), "{error}");
}

#[test]
fn the_active_controller_hands_over_and_stays_in_maintenance_across_a_restart() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &SETTINGS));
    create_topic(&cluster, "1:2:3,2:3:1,3:1:2");
    let node = active_controller(&cluster);
    let other = node % 3 + 1;
    assert!(run(&cluster, "maintenance", &["start", &node.to_string()]).contains("must stay healthy for 3 s"));
    assert_ne!(active_controller(&cluster), node);
    wait_until("all brokers to know the new leaders", WAIT_TIMEOUT, || !leads(&cluster, node));
    assert_rejected(&cluster, other, &format!("node {node} is in maintenance"));
    cluster.kill_and_wait_until_missed(node, TOPIC);
    cluster.node(node).start();
    wait_for_health(cluster.node(node), true, &[&format!("Maintenance: node {node}.")]);
    run(&cluster, "maintenance", &["stop", &node.to_string()]);
    wait_until("the node to lead again", WAIT_TIMEOUT, || leads(&cluster, node));
    assert!(!wait_for_health(cluster.node(node), true, &[]).contains("Maintenance"));
}

#[test]
#[ignore = "long: six nodes, and waits for a frozen voter"]
fn one_of_two_concurrent_requests_wins_and_a_voter_that_has_just_frozen_is_missed() {
    let options = ClusterOptions { dedicated_controllers: 3, ..ClusterOptions::new(3, &SETTINGS) };
    let mut cluster = ProcessCluster::start(&options);
    create_topic(&cluster, "1:2:3");
    wait_for_health(cluster.node(1), true, &[]);
    let requests = [1, 2].map(|id| start_tool(cluster.node(id), &format!("maintenance start {id}"), |_| ()));
    let [first, second] = requests.map(|mut request| request.wait(WAIT_TIMEOUT).success());
    assert_ne!(first, second);
    produce(&cluster, "a");
    run(&cluster, "maintenance", &["stop", if first { "1" } else { "2" }]);

    let node = active_controller(&cluster);
    run(&cluster, "maintenance", &["start", &node.to_string()]);
    let successor = active_controller(&cluster);
    assert_ne!(successor, node);
    wait_for_health(cluster.node(1), true, &[&format!("Maintenance: node {node}.")]);
    run(&cluster, "maintenance", &["stop", &node.to_string()]);
    cluster.controllers.iter_mut().find(|controller| controller.id == node).unwrap().signal(Signal::STOP);
    assert_rejected(&cluster, successor, "would lose its majority");
    assert_eq!(values(&cluster), ["a"]);
}

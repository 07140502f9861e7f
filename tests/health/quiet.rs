//! Clusters without a fault have no findings.

use raftsman_testkit::{ClusterOptions, WAIT_TIMEOUT, wait_until};

use super::applications::TOPIC;
use super::oracle::{Oracle, options};

/// These take about ten seconds.
const CHECKS: usize = 15;

#[test]
fn a_default_single_node_has_no_findings_when_idle_or_in_use() {
    let mut oracle = Oracle::prepare(&ClusterOptions::new(1, &[]));
    oracle.launch_nodes();
    oracle.expect_no_findings(CHECKS);
    oracle.start_applications();
    oracle.expect_no_findings(CHECKS);
}

#[test]
fn three_nodes_have_no_findings_when_idle_or_under_load() {
    stay_idle_and_then_loaded(1);
}

#[test]
#[ignore = "long: outlasts the delays of slow conditions"]
fn three_nodes_have_no_findings_for_minutes() {
    stay_idle_and_then_loaded(15);
}

fn stay_idle_and_then_loaded(rounds: usize) {
    let mut oracle = Oracle::prepare(&options(3, &[]));
    oracle.launch_nodes();
    (0..rounds).for_each(|_| oracle.expect_no_findings(CHECKS));
    oracle.start_applications();
    oracle.cluster.tools().create_topic("clicks", 1, 3);
    let load = oracle.cluster.load("clicks", 1);
    (0..rounds).for_each(|_| oracle.expect_no_findings(CHECKS));
    load.stop_and_check();
}

#[test]
fn a_rolling_restart_under_load_passes_between_the_steps_and_leaves_no_findings() {
    let mut oracle = Oracle::start(&options(3, &[]));
    oracle.cluster.tools().create_topic("clicks", 1, 3);
    let load = oracle.cluster.load("clicks", 1);
    for id in 1..=3 {
        oracle.restart(id, |_| ());
        wait_until(&format!("health to pass after the restart of node {id}"), WAIT_TIMEOUT, || {
            oracle.check(&[]).passed
        });
        oracle.cluster.tools().wait_until_in_sync(TOPIC, 3);
    }
    load.stop_and_check();
    oracle.expect_recovery();
}

//! A few combinations of faults and workloads that belong to the ordinary tests.

use raftsman_testkit::{Need, require, skip};

use crate::chaos::fault::{FAULTS, Fault, LAYOUTS, Layout, Target};
use crate::chaos::run::Run;

/// Runs one combination with a fixed seed.
fn one(fault: &str, workload: &'static str, seed: u64) {
    let fault = Fault::named(fault).expect("the fault has a name");
    strike(fault, LAYOUTS[0], workload, seed, fault.strikes());
}

/// Runs one cut once.
fn cut(fault: &str, workload: &'static str) {
    strike(Fault::named(fault).expect("the fault has a name"), LAYOUTS[0], workload, 1, 1);
}

fn every_cut(layout: Layout) {
    for (_, fault) in FAULTS.iter().filter(|(_, fault)| matches!(fault, Fault::Cut(..))) {
        strike(*fault, layout, "produce", 1, 1);
    }
}

fn strike(fault: Fault, layout: Layout, workload: &'static str, seed: u64, strikes: usize) {
    if workload == "rdkafka" {
        require(&[Need::Python]);
    }
    if let Err(why) = fault.provide() {
        skip(&why);
    }
    let run = Run { fault, layout, workload, seed, strikes, protection: None };
    if let Err(error) = run.execute() {
        panic!("{error}\nrepeat it with: {}", run.command());
    }
}

#[test]
#[ignore = "needs Python"]
fn a_stopped_leader_under_librdkafka() {
    one("stop-leader", "rdkafka", 1);
}

#[test]
fn a_killed_coordinator_under_a_group() {
    one("kill-coordinator", "group", 1);
}

#[test]
#[ignore = "needs root"]
fn a_leader_cut_off_its_peers_under_idempotent_producers() {
    cut("cut-leader-from-peers", "produce");
}

#[test]
#[ignore = "needs root"]
fn a_blocked_controller_port_under_topic_churn() {
    cut("block-controller-port", "topics");
}

#[test]
fn partitions_that_move_under_a_group() {
    one("move-partitions", "group", 1);
}

#[test]
#[ignore = "needs root"]
fn a_cut_replication_link_under_idempotent_producers() {
    cut("cut-replication-link", "produce");
}

#[test]
#[ignore = "needs libfaketime"]
fn a_leader_whose_clock_goes_back_an_hour_under_a_group() {
    one("clock-leader-back", "group", 1);
}

#[test]
fn a_failing_flush_of_the_coordinator_under_a_group() {
    one("failing-flush-coordinator", "group", 1);
}

#[test]
fn a_stalled_store_of_the_controller_under_topic_churn() {
    one("stalled-store", "topics", 1);
}

#[test]
fn a_failing_store_of_the_controller_under_a_group() {
    one("failing-store", "group", 1);
}

#[test]
fn a_killed_coordinator_under_transactions() {
    one("kill-coordinator", "transactions", 1);
}

#[test]
fn all_nodes_killed_at_once_under_transactions() {
    one("kill-all", "transactions", 1);
}

#[test]
fn a_killed_coordinator_under_copying() {
    one("kill-coordinator", "copy", 1);
}

#[test]
fn a_killed_coordinator_while_members_die_and_pause() {
    strike(Fault::Kill(Target::Coordinator), LAYOUTS[0], "consumer-group", 1, 1);
}

#[test]
#[ignore = "long: each outage lasts for 45 s"]
fn health_fails_during_long_outages_under_a_group() {
    (1..=4).for_each(|seed| one("long-outage", "group", seed));
}

#[test]
#[ignore = "long: compiles a release from the history"]
fn an_upgrade_from_the_released_version_under_a_group() {
    one("upgrade", "group", 1);
}

#[test]
#[ignore = "long: compiles a release from the history, and needs Python"]
fn an_upgrade_from_the_released_version_under_librdkafka() {
    one("upgrade", "rdkafka", 1);
}

#[test]
#[ignore = "long: compiles a release from the history"]
fn an_upgrade_and_a_rollback_with_either_version_as_the_active_controller() {
    one("upgrade-and-rollback", "group", 1);
}

#[test]
#[ignore = "long: a cluster for each cut, and needs root"]
fn every_cut_with_three_combined_controllers() {
    every_cut(LAYOUTS[0]);
}

#[test]
#[ignore = "long: a cluster for each cut, and needs root"]
fn every_cut_with_five_combined_controllers() {
    every_cut(LAYOUTS[1]);
}

#[test]
#[ignore = "long: a cluster for each cut, and needs root"]
fn every_cut_with_three_dedicated_controllers() {
    every_cut(LAYOUTS[2]);
}

#[test]
#[ignore = "long: a cluster for each cut, and needs root"]
fn every_cut_with_five_dedicated_controllers() {
    every_cut(LAYOUTS[3]);
}

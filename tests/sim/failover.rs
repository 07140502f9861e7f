//! Faults that stay in place. The simulator requires progress on every partition meanwhile, limits the elections, and
//! checks that the cluster heals. Node 1, or 101 if the controllers are dedicated, is the active controller.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, LastingFault, RunReport, Scenario, run};

fn check(scenario: &Scenario) -> RunReport {
    let report = run(scenario, false);
    assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
    assert_eq!(report.failover.is_some(), scenario.lasting.is_some(), "{scenario}");
    report
}

/// Runs a shortened scenario.
fn check_one(controllers: i32, dedicated: bool, fault: &str) -> RunReport {
    let lasting: LastingFault = fault.parse().expect("the fault is valid");
    let stormy = Duration::from_secs(if lasting.fault == Fault::Flap { 27 } else { 13 });
    check(&Scenario { stormy, ..Scenario::with_lasting(1, controllers, dedicated, Some(lasting)) })
}

fn check_every_fault(controllers: i32, dedicated: bool) {
    for (seed, scenario) in (0..).zip(Scenario::every_lasting(0)) {
        if (scenario.controllers, scenario.dedicated) == (controllers, dedicated) {
            check(&Scenario { seed, ..scenario });
        }
    }
}

#[test]
fn an_active_controller_with_a_blocked_port_is_replaced() {
    check_one(3, false, "UnreachableController:1:1");
}

#[test]
fn a_dedicated_controller_that_loses_the_brokers_is_replaced() {
    check_one(5, true, "CutFromBrokers:101:101");
}

#[test]
fn writes_continue_beside_a_cut_link() {
    check_one(3, false, "CutPair:2:3");
}

#[test]
fn clients_leave_a_broker_that_is_cut_from_the_active_controller() {
    check_one(3, false, "CutPair:1:2");
}

#[test]
fn an_unreachable_broker_loses_its_leaderships() {
    check_one(3, false, "UnreachableBroker:2:2");
}

#[test]
fn a_broker_that_returns_unreachable_stalls_no_partition() {
    check_one(3, false, "ReturnUnreachable:2:2");
}

#[test]
fn a_flapping_standby_is_demoted_without_an_election() {
    assert_eq!(check_one(3, false, "Flap:2:2").demotions, 1);
}

#[test]
fn a_broker_with_a_full_disk_loses_its_leaderships() {
    check_one(3, false, "FullDisk:2:2");
}

#[test]
fn maintenance_stalls_no_partition() {
    check_one(3, false, "Maintenance:1:1");
}

#[test]
#[ignore = "long: a run for each cut"]
fn every_single_fault_with_three_combined_controllers() {
    check_every_fault(3, false);
}

#[test]
#[ignore = "long: a run for each cut"]
fn every_single_fault_with_three_dedicated_controllers() {
    check_every_fault(3, true);
}

#[test]
#[ignore = "long: a run for each cut"]
fn every_single_fault_with_five_combined_controllers() {
    check_every_fault(5, false);
}

#[test]
#[ignore = "long: a run for each cut"]
fn every_single_fault_with_five_dedicated_controllers() {
    check_every_fault(5, true);
}

#[test]
#[ignore = "long: many seeds"]
fn impairments_among_other_faults_break_no_rule() {
    let demotions: usize = (0..60).map(|seed| check(&Scenario::impaired(seed)).demotions).sum();
    assert!(demotions > 0, "no broker was demoted");
}

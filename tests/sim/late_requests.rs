//! Requests that arrive after their clients have abandoned the connection, while coordinators stay in place or move.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, Scenario, run};

/// A third of the transactional clients use the protocol without KIP-890. In odd seeds, the coordinators move.
fn check(seed: u64) {
    let workload = "topics=1 partitions=1 producers=1 consumers=0 groups=1 transactional=4 copiers=1 share_groups=0";
    let plain = "unclean=false tiered=false backups=false living=false changelog= outlives_controllers=false";
    let mut scenario: Scenario =
        format!("{} {workload} {plain}", Scenario::basic(seed)).parse().expect("the scenario is valid");
    scenario.stormy = Duration::from_secs(12);
    scenario.fault_interval = Duration::from_millis(600);
    scenario.faults = vec![Fault::LateRequests; 2];
    scenario.faults.extend([Fault::CutFromPeers, Fault::Maintenance].into_iter().filter(|_| seed % 2 == 1));
    assert_eq!(run(&scenario, false).violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
}

#[test]
fn late_requests_undo_no_commit_and_tear_no_transaction() {
    (0..4).for_each(check);
}

#[test]
#[ignore = "long: simulates 100 seeds"]
fn late_requests_undo_no_commit_and_tear_no_transaction_with_many_seeds() {
    (4..104).for_each(check);
}

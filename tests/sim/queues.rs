//! Share groups with a retry backoff, a delay and order by key, while their leaders and coordinators fail.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, Scenario, run};

/// Odd seeds have order by key, and seeds with the second bit set have a delay.
fn check(seed: u64) {
    let workload = "share_groups=2 topics=1 partitions=1 producers=1 consumers=0 groups=0 transactional=0 copiers=0";
    let mut scenario: Scenario =
        format!("{} {workload} unclean=false", Scenario::basic(seed)).parse().expect("the scenario is valid");
    scenario.stormy = Duration::from_secs(12);
    scenario.fault_interval = Duration::from_millis(600);
    scenario.faults = vec![Fault::Kill, Fault::CutFromPeers, Fault::Pause, Fault::BreakConnection];
    scenario.faults.extend((seed & 4 != 0).then_some(Fault::ClockJump));
    assert_eq!(run(&scenario, false).violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
}

#[test]
fn records_are_never_early_skipped_or_out_of_order() {
    [1, 3, 6].into_iter().for_each(check);
}

#[test]
#[ignore = "long: simulates 40 seeds"]
fn records_are_never_early_skipped_or_out_of_order_with_many_seeds() {
    (7..47).for_each(check);
}

//! Scenarios with slow disks and CPUs. A run has settled only when no broker is demoted any more.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, Scenario, run};

fn only_slow(seed: u64) -> Scenario {
    Scenario {
        groups: 0,
        share_groups: 0,
        transactional: 0,
        copiers: 0,
        producers: 1,
        consumers: 1,
        reshapes: false,
        moves: false,
        unclean: false,
        written: false,
        tiered: false,
        backups: false,
        outlives_controllers: false,
        stormy: Duration::from_secs(12),
        fault_interval: Duration::from_secs(4),
        faults: Fault::SLOW_NODES.to_vec(),
        ..Scenario::basic(seed)
    }
}

/// The seed's own workload and some of its faults. Half of the faults are slow nodes.
fn slow_and_failing(seed: u64) -> Scenario {
    let plain = Scenario::basic(seed);
    let others = plain.faults.iter().cycle().skip(seed as usize).take(4);
    let faults = others.chain(Fault::SLOW_NODES).chain(Fault::SLOW_NODES).copied().collect();
    Scenario {
        stormy: Duration::from_secs(16),
        fault_interval: Duration::from_secs(3),
        faults,
        written: false,
        ..plain
    }
}

fn check_all(scenarios: impl Iterator<Item = Scenario>) {
    let mut demotions = 0;
    for scenario in scenarios {
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        demotions += report.demotions;
    }
    println!("{demotions} demotions");
    assert!(demotions > 0, "no broker was demoted");
}

#[test]
fn slow_nodes_shrink_no_isr_too_far_and_the_cluster_settles() {
    check_all((0..6).map(only_slow).chain((0..2).map(slow_and_failing)));
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_of_slow_nodes_break_no_rule() {
    check_all((6..60).map(only_slow));
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_of_slow_nodes_among_other_faults_break_no_rule() {
    check_all((2..60).map(slow_and_failing));
}

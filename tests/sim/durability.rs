//! Transactions across topics of different durabilities, and changes of the durability, while all nodes lose power.

use std::ops::Range;
use std::time::Duration;

use raftsman_log::sim::Feature;
use raftsman_testkit::simulation::{Fault, Scenario, run};

fn scenario(seed: u64) -> Scenario {
    Scenario {
        written: true,
        transactional: 2,
        copiers: 1,
        // The changelog topic has records outside transactions too.
        changelog: if seed % 3 == 2 { vec![Feature::Transactions] } else { Vec::new() },
        administers: seed % 2 == 1,
        brokers: 3,
        moves: false,
        tiered: false,
        backups: false,
        stormy: Duration::from_secs(10),
        fault_interval: Duration::from_millis(1500),
        faults: vec![Fault::PowerCutAll, Fault::PowerCutAll, Fault::Kill, Fault::DiskStall],
        ..Scenario::only_changelog(seed)
    }
}

fn check_all(seeds: Range<u64>) {
    let mut power_cuts = 0;
    for scenario in seeds.map(scenario) {
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        if report.acked > 0 {
            power_cuts += report.total_power_cuts;
        }
    }
    assert!(power_cuts > 0, "no transaction has met a power loss");
}

#[test]
fn transactions_are_atomic_under_any_mix_of_durabilities() {
    check_all(0..6);
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_keep_transactions_atomic() {
    check_all(6..80);
}

fn check_returns_to_flushed(seeds: Range<u64>) {
    let mut raised = 0;
    for seed in seeds {
        let scenario = Scenario {
            transactional: 0,
            copiers: 0,
            changelog: Vec::new(),
            producers: 2,
            topics: 2,
            partitions: 2,
            administers: true,
            stormy: Duration::from_secs(15),
            faults: vec![Fault::PowerCutAll, Fault::DiskStall, Fault::DiskStall, Fault::Kill],
            ..scenario(seed)
        };
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        raised += report.raised_durabilities;
    }
    assert!(raised > 0, "no partition has returned to flushed");
}

#[test]
fn a_topic_that_returns_to_flushed_survives_a_power_loss() {
    check_returns_to_flushed(0..6);
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_return_to_flushed() {
    check_returns_to_flushed(6..80);
}

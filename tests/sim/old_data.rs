//! Scenarios in which brokers return with old data, often after an outage of all nodes.

use std::ops::Range;
use std::time::Duration;

use raftsman_testkit::simulation::{Fault, Scenario, run};

fn check_all(seeds: Range<u64>, faults: &[Fault]) {
    let mut rollbacks = 0;
    for seed in seeds {
        let plain = Scenario { groups: 0, share_groups: 0, transactional: 0, copiers: 0, ..Scenario::basic(seed) };
        let scenario = Scenario {
            faults: faults.to_vec(),
            fault_interval: Duration::from_millis(400),
            brokers: 3,
            moves: false,
            written: false,
            unclean: false,
            reshapes: false,
            ..plain
        };
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        rollbacks += report.rollbacks;
    }
    assert!(rollbacks > 0, "no broker returned with old data");
}

#[test]
fn a_restored_directory_never_wins_an_election() {
    check_all(0..5, &[Fault::RollBack]);
}

#[test]
fn a_lost_tail_or_an_empty_start_loses_nothing() {
    check_all(0..4, &[Fault::LoseTail, Fault::StartEmpty]);
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_break_no_rule() {
    check_all(5..150, Fault::OLD_DATA);
}

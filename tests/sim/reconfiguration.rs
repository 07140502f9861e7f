//! Scenarios in which a topic's compaction is turned off and on, and deleted topics are undeleted.

use std::ops::Range;

use raftsman_testkit::simulation::{Scenario, run};

fn check_all(seeds: Range<u64>) {
    let mut undeletes = 0;
    for seed in seeds {
        let plain = Scenario { groups: 0, share_groups: 0, transactional: 0, copiers: 0, ..Scenario::basic(seed) };
        let scenario = Scenario { reconfigures: true, living: true, tiered: false, unclean: false, topics: 1, ..plain };
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        undeletes += report.undeletes;
    }
    assert!(undeletes > 0, "no topic was undeleted");
}

#[test]
fn policy_changes_and_undeletes_break_no_rule() {
    check_all(0..12);
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_break_no_rule() {
    check_all(12..150);
}

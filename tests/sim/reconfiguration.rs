//! Scenarios in which a topic's compaction is turned off and on, and deleted topics are undeleted.

use std::ops::Range;

use raftsman_testkit::simulation::{Scenario, run};

fn check_all(seeds: Range<u64>) {
    for seed in seeds {
        let plain = Scenario { groups: 0, share_groups: 0, transactional: 0, copiers: 0, ..Scenario::from_seed(seed) };
        let scenario = Scenario { reconfigures: true, living: true, tiered: false, unclean: false, topics: 1, ..plain };
        assert_eq!(run(&scenario, false).violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
    }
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

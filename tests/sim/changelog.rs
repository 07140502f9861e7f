//! Scenarios in which transactions, tombstones, compaction, new disks and corrupt files meet in one partition.

use std::ops::Range;

use raftsman_log::sim::Feature::{
    Compaction, Corruption, ExpiredMarkers, ExpiredTombstones, ReplacedDisk, Tombstones, Transactions,
};
use raftsman_log::sim::{Feature, PairCoverage};
use raftsman_testkit::simulation::{Fault, Scenario, run};

fn scenarios(seeds: Range<u64>, features: &[Feature], faults: &[Fault]) -> impl Iterator<Item = Scenario> {
    seeds.map(|seed| Scenario {
        changelog: features.to_vec(),
        faults: faults.to_vec(),
        brokers: 3,
        moves: false,
        tiered: false,
        backups: false,
        ..Scenario::only_changelog(seed)
    })
}

/// Checks that no rule is broken and that all pairs of `features` meet. Returns the number of repairs.
fn check_all(scenarios: impl Iterator<Item = Scenario>, features: &[Feature]) -> u64 {
    let (mut coverage, mut repairs) = (PairCoverage::default(), 0);
    for scenario in scenarios {
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        coverage.merge(&report.coverage);
        repairs += report.repairs;
    }
    assert_eq!(coverage.missing(features), [], "{coverage}");
    repairs
}

#[test]
fn keys_that_transactions_delete_stay_deleted() {
    let scenarios = scenarios(0..2, &[Transactions, Tombstones, Compaction], &[Fault::LongAbsence]);
    check_all(scenarios, &[Transactions, ExpiredTombstones, ExpiredMarkers]);
}

#[test]
fn a_new_disk_makes_no_follower_truncate_a_compacted_log() {
    let scenarios = scenarios(0..3, &[Tombstones, Compaction], &[Fault::Wipe, Fault::LongAbsence, Fault::CleanRestart]);
    check_all(scenarios, &[ExpiredTombstones, ReplacedDisk]);
}

#[test]
fn only_the_leaders_size_removes_live_keys() {
    let mut deletions = 0;
    for scenario in scenarios(0..4, &[Tombstones, Compaction], &[Fault::FullDisk, Fault::CleanRestart]) {
        let scenario = Scenario { limits_size: true, ..scenario };
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        deletions += report.size_deletions;
    }
    assert!(deletions > 0, "no log has reached retention.bytes");
}

#[test]
fn missing_segments_are_repaired_and_move_no_log_start() {
    assert!(check_all(scenarios(0..4, &[Tombstones], &[Fault::LoseSegments]), &[Tombstones, Corruption]) > 0);
}

#[test]
fn corrupt_files_change_nothing_that_consumers_see() {
    let scenarios = scenarios(0..3, &[Transactions, Tombstones, Compaction], Fault::CORRUPTION);
    assert!(check_all(scenarios, &[Transactions, ExpiredTombstones, Corruption]) > 0);
}

#[test]
#[ignore = "long: simulates 150 seeds"]
fn all_pairs_of_features_meet_and_break_no_rule() {
    check_all((0..150).map(Scenario::only_changelog), &Feature::ALL);
}

//! Scenarios with a bucket that fails, and with the faults that seeds alone seldom combine with it.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, RunReport, Scenario, run};

/// Tiered topics, one of them with transactions.
fn tiered(seed: u64) -> Scenario {
    let plain = Scenario { copiers: 0, groups: 0, share_groups: 0, ..Scenario::basic(seed) };
    Scenario { tiered: true, bucket_fails: true, transactional: 2, outlives_controllers: false, ..plain }
}

/// Leaders that change often, in four partitions with few clients.
fn changing_leaders(seed: u64, fault_interval_ms: u64, faults: &[Fault]) -> Scenario {
    let (stormy, fault_interval) = (Duration::from_secs(12), Duration::from_millis(fault_interval_ms));
    let quiet = Scenario { transactional: 0, producers: 1, consumers: 0, partitions: 4, ..tiered(seed) };
    Scenario { stormy, fault_interval, faults: faults.to_vec(), ..quiet }
}

/// Leaders that go on copying and deleting after they were replaced.
fn deposed(seed: u64) -> Scenario {
    let faults = [Fault::Pause, Fault::CutFromControllers, Fault::LoseMetadata];
    Scenario { controllers: 3, ..changing_leaders(seed, 700, &faults) }
}

/// Leaders that lack records which the bucket has.
fn unclean(seed: u64) -> Scenario {
    let faults = [Fault::Kill, Fault::CutFromPeers, Fault::Isolate, Fault::Wipe];
    Scenario { unclean: true, ..changing_leaders(seed, 600, &faults) }
}

/// Backups of all topics, with compaction and DeleteRecords.
fn backed_up(seed: u64) -> Scenario {
    Scenario { tiered: true, backups: true, living: true, ..Scenario::basic(seed) }
}

fn check(scenario: &Scenario) -> RunReport {
    let report = run(scenario, false);
    assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
    report
}

fn check_all(scenarios: impl IntoIterator<Item = Scenario>) {
    let blocks_read: u64 = scenarios.into_iter().map(|scenario| check(&scenario).blocks_read).sum();
    assert!(blocks_read > 0, "no consumer read from the bucket");
}

#[test]
fn tiered_topics_break_no_rule_and_a_seed_gives_the_same_run() {
    assert_eq!(check(&tiered(0)), check(&tiered(0)));
    check_all([tiered(1)]);
}

/// The old pieces of a compacted log were retired before the new ones were uploaded, so the upload
/// shortened their `remote.delete.delay.ms`.
#[test]
fn a_replaced_backup_of_a_compacted_log_stays_for_the_whole_delay() {
    check_all([backed_up(49)]);
}

/// A restarted broker got a topic's settings before it learned of a partition that was added later.
/// That replica kept the default settings, and as the leader it ended the tiering of its log.
#[test]
fn a_replica_of_an_added_partition_has_its_topics_settings_after_a_restart() {
    check(&backed_up(51));
}

#[test]
#[ignore = "long: more of the same"]
fn more_seeds_with_transactions_break_no_rule() {
    check_all((2..40).map(tiered));
}

#[test]
#[ignore = "long: few seeds replace a leader at the worst moment"]
fn deposed_leaders_break_no_rule() {
    check_all((0..60).map(deposed));
}

#[test]
#[ignore = "long: few seeds elect a leader that is behind the bucket"]
fn unclean_elections_break_no_rule() {
    check_all((0..60).map(unclean));
}

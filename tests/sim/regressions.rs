//! Seeds that once found a defect. Each fixed defect also has a test next to the code, because a
//! seed gives another run when the simulator changes. Comments that begin with "Simulator:" are
//! about defects of the simulator itself.

use raftsman_testkit::simulation::{Fault, Scenario, run};

/// Runs a seed that was found before the simulator had groups, without them.
fn check(seed: u64) {
    run_well(&Scenario { groups: 0, reshapes: false, living: false, ..before_throttles(seed) });
}

/// The scenario that the seed gave before the simulator throttled replication.
fn before_throttles(seed: u64) -> Scenario {
    Scenario { throttles: false, ..before_controller_faults(seed) }
}

/// The scenario that the seed gave before the simulator separated brokers from controllers.
fn before_controller_faults(seed: u64) -> Scenario {
    let mut scenario = Scenario { unclean: false, outlives_controllers: false, ..before_transactions(seed) };
    scenario.faults.retain(|fault| !Fault::CONTROLLER_FAULTS.contains(fault));
    scenario
}

/// The scenario that the seed gave before the simulator had transactions and moved partitions.
fn before_transactions(seed: u64) -> Scenario {
    Scenario { transactional: 0, copiers: 0, moves: false, ..before_directories(seed) }
}

/// The scenario that the seed gave before brokers of the simulator had several log directories.
fn before_directories(seed: u64) -> Scenario {
    Scenario { directories: false, ..before_share_groups(seed) }
}

/// The scenario that the seed gave before the simulator had share groups.
fn before_share_groups(seed: u64) -> Scenario {
    Scenario { share_groups: 0, ..before_buckets(seed) }
}

/// The scenario that the seed gave before the simulator had a bucket.
fn before_buckets(seed: u64) -> Scenario {
    Scenario { tiered: false, backups: false, ..Scenario::from_seed(seed) }
}

fn run_well(scenario: &Scenario) {
    let report = run(scenario, false);
    assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
    assert!(report.events > 100, "hardly anything happened: {scenario}");
}

/// After a restart a broker remembered only the last batch of each producer, and refused
/// repetitions of the four before it. `producer::snapshot` now keeps all of them.
#[test]
fn repeated_batches_are_recognized_after_a_restart() {
    check(85);
}

/// A restarted follower that had all records did not get the high watermark until the next commit.
#[test]
fn a_follower_without_new_records_gets_the_high_watermark() {
    check(19);
    check(38);
}

/// Simulator: it missed a commit if a disk failed in the same step, and it cut the power of the
/// last replica after the other one's disk had failed.
#[test]
fn commits_in_the_step_of_a_disk_failure_are_seen_and_the_last_replica_keeps_its_power() {
    check(410);
    check(2_001_889);
}

/// Simulator: it missed reads from a leader whose disk failed in the same step, and it made a disk
/// fail before the replica that had lost power, and unflushed records with it, was back.
#[test]
fn reads_in_the_step_of_a_disk_failure_are_seen_and_disks_fail_only_after_lost_replicas_are_back() {
    check(2_040_187);
    check(2_041_940);
}

/// Simulator: a producer sent more than five batches, which is what brokers remember, after one
/// that it had to repeat.
#[test]
fn a_producer_has_at_most_five_unacknowledged_batches() {
    check(2_014_321);
}

/// A leader that was cut off and fenced returned and served with its old metadata. Producers then
/// got errors about gaps in their sequences (`docs/replication.md`).
#[test]
fn a_leader_that_was_fenced_while_cut_off_does_not_serve_with_old_metadata() {
    check(1_000_278);
    check(1_000_467);
    check(1_001_264);
}

/// Simulator: it expected records to be read although their topic was deleted before the leader
/// with the failed disk was back.
#[test]
fn records_of_a_topic_that_was_deleted_before_they_could_be_read_are_not_expected() {
    run_well(&Scenario { living: false, ..before_throttles(3_001_181) });
}

/// Simulator: the leader of a group assigned partitions with old metadata that lacked the topic,
/// and did not check them again.
#[test]
fn the_leader_of_a_group_assigns_again_when_the_topic_changes() {
    run_well(&Scenario { living: false, ..before_throttles(2_005_581) });
}

/// A restarted follower kept unacknowledged records of an old leader, and their producers' state,
/// if its new leader had deleted all records. Now a leader regards only records that it can compare
/// as the same (`replication::epochs`).
#[test]
fn a_follower_truncates_records_that_the_leader_cannot_compare() {
    for seed in [3_100_646, 3_101_722, 3_102_924, 3_103_609] {
        run_well(&before_throttles(seed));
    }
}

/// In a compacted log the follower and its leader had different start offsets for an epoch, and the
/// follower refused all further records.
#[test]
fn a_follower_of_a_compacted_log_accepts_the_leaders_records() {
    run_well(&before_throttles(3_200_029));
}

/// A replica that copied a compacted log let an epoch start after a gap. The previous epoch then
/// seemed to include the gap, and a former leader kept unacknowledged records.
#[test]
fn an_epoch_starts_before_a_gap_of_compaction() {
    run_well(&before_throttles(5_009_573));
}

/// After a power cut the checkpoint of leader epochs lacked its last digit, and was used
/// nevertheless.
#[test]
fn an_incomplete_checkpoint_of_leader_epochs_is_not_used() {
    run_well(&before_throttles(5_016_058));
}

/// Deleted records were back after the log was truncated above them and the broker crashed, because
/// the checkpointed log start offset was ignored after a truncation.
#[test]
fn deleted_records_stay_deleted_after_a_truncation_and_a_crash() {
    for seed in [3_203_316, 4_005_645] {
        run_well(&before_throttles(seed));
    }
}

/// A replica that was created after records were deleted did not know their producers. As the
/// leader, it accepted a repeated batch as a new one.
#[test]
fn a_new_replica_knows_the_producers_of_deleted_records() {
    run_well(&before_throttles(2_000_698));
}

/// A truncation restored the producers that recovery had found in an empty segment, and forgot
/// those that were appended later.
#[test]
fn a_truncation_keeps_the_producers_that_were_added_after_a_recovery() {
    run_well(&before_throttles(3_500_968));
}

/// A log that was truncated within a gap of compaction ended after the requested offset.
#[test]
fn a_truncated_log_ends_at_the_requested_offset() {
    run_well(&before_throttles(2_000_776));
}

/// A broker that lacked replicas which were no longer in any ISR requested a new registration again
/// and again.
#[test]
fn a_broker_that_lacks_replicas_is_registered_again() {
    for seed in [3_302_073, 3_302_395, 3_302_593] {
        run_well(&before_throttles(seed));
    }
}

/// Simulator: it read logs whose disks had failed during a deletion or a truncation, and with
/// `durability=written` it cut the power while the other replica's broker was unregistered.
#[test]
fn half_changed_logs_are_not_read_and_unregistered_brokers_do_not_count_as_replicas() {
    for seed in [3_100_140, 3_100_517, 3_101_057, 3_404_700] {
        run_well(&before_throttles(seed));
    }
}

/// Simulator: with `durability=written` it unregistered a broker before the one that had lost power
/// was back.
#[test]
fn no_broker_is_unregistered_before_one_that_lost_power_is_back() {
    run_well(&Scenario { living: false, ..before_throttles(2_016_317) });
}

/// Simulator: with `durability=written` it cut the power of a node while the other replica's broker
/// was about to be unregistered.
#[test]
fn no_node_loses_power_while_the_other_is_about_to_be_unregistered() {
    run_well(&before_throttles(5_045_093));
}

/// The leader handles the acks of a frame before its subscriptions, so it lost an ack that came in
/// the same frame as its subscription. If that was the last ack, the follower stayed out of the ISR
/// until the next record.
#[test]
fn an_ack_in_the_same_frame_as_its_subscription_is_not_lost() {
    for seed in [5_027_142, 5_035_422, 5_036_244] {
        run_well(&before_throttles(seed));
    }
}

/// Deleted records were back if the disk failed while the log was restarted at a higher offset.
#[test]
fn deleted_records_stay_deleted_if_the_restart_of_a_log_fails() {
    run_well(&before_throttles(5_036_470));
}

/// A topic was created while the only log directory of its designated leader had failed. The
/// controller was not told, and after the other replicas were down once, the partition had no
/// leader any more.
#[test]
fn other_replicas_lead_if_a_broker_has_no_directory_for_a_new_partition() {
    run_well(&before_controller_faults(7_108_975));
}

/// Simulator: a controller whose disk had stalled still answered heartbeats, which in the product
/// it does not. The leader on its node therefore served for longer than a session after its
/// replacement.
#[test]
fn a_controller_steps_aside_while_its_store_stalls() {
    run_well(&before_transactions(7_001_858));
}

/// After a power cut of all nodes a broker got metadata from before the last moves first, deleted a
/// replica that it had not had then, and led the partition without its records.
#[test]
fn a_restarted_broker_keeps_replicas_that_older_metadata_does_not_give_it() {
    run_well(&before_share_groups(1391));
}

/// Compaction kept only the last batch of each producer. A replica that copied the log refused the
/// batches before it as gaps when a producer repeated them.
#[test]
fn a_new_replica_of_a_compacted_log_recognizes_repeated_batches() {
    let scenario = Scenario { administers: false, faults_max: 12, ..before_share_groups(3518) };
    run_well(&Scenario { throttles: false, ..scenario });
}

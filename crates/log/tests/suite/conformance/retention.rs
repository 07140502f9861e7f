//! Retention removes old segments and keeps what readers and followers still need.

use raftsman_log::{DeletedSegments, LogConfig, LogError, SEGMENTS_PER_STEP};
use raftsman_types::{LeaderEpoch, WallTime};

use super::rig::{NOW, Rig, batch_at, small_segments};

fn ten_batches_a_second_apart(config: LogConfig) -> Rig {
    let mut rig = Rig::new(config);
    for i in 0..20 {
        rig.append(batch_at(2, i, NOW.0 + i * 1_000), 0);
    }
    rig
}

#[test]
fn many_segments_are_deleted_a_few_at_a_time() {
    let mut rig = Rig::new(LogConfig { retention_ms: 5_000, ..small_segments() });
    while rig.log.segment_count() < 5 * SEGMENTS_PER_STEP {
        rig.append_batches(1, 2);
    }
    let (end, steps_left) = (rig.log.log_end_offset(), |rig: &Rig| rig.file_names(".log").len() / SEGMENTS_PER_STEP);
    let deleted = rig.log.delete_old_segments(end, WallTime(i64::MAX), &|_| false).expect("deleted");
    assert_eq!((deleted.segments, steps_left(&rig)), (SEGMENTS_PER_STEP, 4));

    rig.log.advance_log_start_offset(end - 2, NOW).expect("advanced");
    assert_eq!((rig.log.log_start_offset(), steps_left(&rig), rig.all().len()), (end - 2, 3, 1));
    assert!(rig.log.has_pending_deletions());
    rig.log.delete_segments_below_start(NOW).expect("deleted");
    assert_eq!(steps_left(&rig), 2);
    // Opening the log completes the deletion.
    rig.restart();
    assert_eq!((rig.file_names(".log").len(), rig.all().len()), (1, 1));
}

#[test]
fn needed_segments_outlive_their_age_but_not_the_size_limit() {
    for (retention_bytes, expected) in [(-1, 1..=20), (0, 40..=40)] {
        let mut rig =
            ten_batches_a_second_apart(LogConfig { retention_ms: 5_000, retention_bytes, ..small_segments() });
        rig.log.delete_old_segments(40, WallTime(NOW.0 + 1_000_000), &|end| end > 20).expect("deleted");
        assert!(expected.contains(&rig.log.log_start_offset()), "{}", rig.log.log_start_offset());
    }
}

#[test]
fn segments_are_deleted_by_the_age_of_their_newest_record() {
    let config = LogConfig { retention_ms: 5_000, ..small_segments() };
    let mut rig = ten_batches_a_second_apart(config);
    let count = rig.log.segment_count();
    let nothing = rig.log.delete_old_segments(40, WallTime(NOW.0 + 5_000), &|_| false).expect("looked");
    assert_eq!(nothing, DeletedSegments::default());
    rig.log.delete_old_segments(40, WallTime(NOW.0 + 15_500), &|_| false).expect("deleted");
    assert!(rig.log.segment_count() < count);
    // Retention has kept the records that are younger than `retention.ms`.
    let start = rig.log.log_start_offset();
    let found = rig.log.offset_for_timestamp(NOW.0 + 11_000).expect("readable").expect("a record");
    assert!(start <= found.0, "{start} {found:?}");
    rig.restart();
    assert_eq!(rig.log.log_start_offset(), start);
}

#[test]
fn a_future_timestamp_that_holds_up_retention_is_reported_until_it_is_deleted() {
    let mut rig = Rig::new(LogConfig { retention_ms: 5_000, ..small_segments() });
    rig.append(batch_at(2, 0, NOW.0 + 600_000), 0);
    while rig.log.segment_count() < 4 {
        rig.append(batch_at(2, 1, NOW.0), 0);
    }
    assert_eq!(rig.log.retention_hold(NOW).expect("readable"), None, "nothing has expired yet");
    let later = WallTime(NOW.0 + 60_000);
    let end = rig.log.log_end_offset();
    assert_eq!(rig.log.delete_old_segments(end, later, &|_| false).expect("looked"), DeletedSegments::default());
    let hold = rig.log.retention_hold(later).expect("readable").expect("a hold");
    assert_eq!((hold.start, hold.end, hold.ahead_ms / 1_000), (0, end - 2, 540));
    rig.log.advance_log_start_offset(hold.end, later).expect("advanced");
    assert_eq!(rig.log.retention_hold(later).expect("readable"), None);
}

#[test]
fn a_checkpointed_start_applies_only_to_the_same_log() {
    // After a clean shutdown, the log's own files would take precedence.
    let restart_after_kill = |rig: &mut Rig| {
        rig.fs.kill();
        rig.open_again(false, rig.log.recovery_point());
    };
    let mut rig = Rig::new(small_segments());
    rig.append_batches(10, 2);
    // Until this log's first checkpoint, the start offset in the checkpoint file is ignored, because it may belong to
    // an earlier partition of the same name.
    restart_after_kill(&mut rig);
    rig.log.restore_log_start_offset(7, NOW).expect("nothing to do");
    assert_eq!(rig.log.log_start_offset(), 0);
    rig.log.on_recovery_point_checkpointed(20).expect("noted");
    restart_after_kill(&mut rig);
    rig.log.restore_log_start_offset(7, NOW).expect("restored");
    assert_eq!(rig.log.log_start_offset(), 7);
    // Reset the log, as a follower does before it copies its leader's log again. The log start offset that was
    // checkpointed before the reset (7) must then be ignored.
    rig.log.reset_to(0).expect("emptied");
    rig.append_batches(10, 2);
    restart_after_kill(&mut rig);
    rig.log.restore_log_start_offset(7, NOW).expect("nothing to do");
    assert_eq!(rig.log.log_start_offset(), 0);
    rig.log.on_recovery_point_checkpointed(20).expect("noted");
    restart_after_kill(&mut rig);
    rig.log.restore_log_start_offset(50, NOW).expect("at most to the end");
    assert_eq!(rig.log.log_start_offset(), 20);
}

#[test]
fn the_active_segment_is_rolled_before_it_is_deleted() {
    let config = LogConfig { retention_ms: 5_000, ..small_segments() };
    let mut rig = ten_batches_a_second_apart(config);
    let bytes = rig.log.size_in_bytes();
    let deleted = rig.log.delete_old_segments(40, WallTime(NOW.0 + 1_000_000), &|_| false).expect("deleted");
    assert_eq!(deleted.bytes, bytes);
    assert_eq!((rig.log.log_start_offset(), rig.log.log_end_offset()), (40, 40));
    rig.append_batches(1, 1);
    rig.restart();
    assert_eq!((rig.log.log_start_offset(), rig.log.log_end_offset()), (40, 41));
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(0)));
}

#[test]
fn retention_keeps_everything_above_the_high_watermark() {
    let config = LogConfig { retention_ms: 0, retention_bytes: 0, ..small_segments() };
    let mut rig = ten_batches_a_second_apart(config);
    rig.log.delete_old_segments(15, WallTime(NOW.0 + 1_000_000), &|_| false).expect("deleted");
    let start = rig.log.log_start_offset();
    assert!(start > 0 && start <= 15, "{start}");
}

#[test]
fn segments_are_deleted_by_size_but_retention_bytes_are_kept() {
    let config = LogConfig { retention_ms: -1, retention_bytes: 1_000, ..small_segments() };
    let mut rig = ten_batches_a_second_apart(config);
    rig.log.delete_old_segments(40, NOW, &|_| false).expect("deleted");
    assert!((1_000..1_000 + 600).contains(&rig.log.size_in_bytes()), "{}", rig.log.size_in_bytes());
    // No files of deleted segments remain: there is at most one file of each kind per segment.
    let segments = rig.log.segment_count();
    assert_eq!(rig.file_names(".log").len(), segments);
    assert!(rig.file_names(".index").len() <= segments);
    assert!(rig.file_names(".snapshot").len() <= segments);
}

#[test]
fn retention_without_limits_keeps_everything() {
    let config = LogConfig { retention_ms: -1, retention_bytes: -1, ..small_segments() };
    let mut rig = ten_batches_a_second_apart(config);
    let deleted = rig.log.delete_old_segments(40, WallTime(i64::MAX), &|_| false).expect("looked");
    assert_eq!(deleted.segments, 0);
}

#[test]
fn records_without_timestamps_have_the_age_of_their_file() {
    let config = LogConfig { retention_ms: 5_000, ..LogConfig::default() };
    let mut rig = Rig::new(config);
    rig.fs.set_now(NOW);
    rig.append(batch_at(1, 0, -1), 0);
    assert_eq!(rig.log.delete_old_segments(1, WallTime(NOW.0 + 5_000), &|_| false).expect("looked").segments, 0);
    assert_eq!(rig.log.delete_old_segments(1, WallTime(NOW.0 + 5_001), &|_| false).expect("deleted").segments, 1);
}

#[test]
fn segments_roll_by_the_records_time() {
    let config = LogConfig { segment_ms: 10_000, ..LogConfig::default() };
    let mut rig = ten_batches_a_second_apart(config);
    assert_eq!(rig.log.segment_count(), 2, "the twelfth record is more than ten seconds after the first");
    assert!(!rig.log.roll_if_due(WallTime(NOW.0 + 20_000)).expect("looked"));
    assert!(rig.log.roll_if_due(WallTime(NOW.0 + 40_000)).expect("rolled"));
    assert_eq!(rig.log.segment_count(), 3);
    assert!(!rig.log.roll_if_due(WallTime(NOW.0 + 90_000)).expect("looked"), "an empty segment is not rolled");
}

#[test]
fn a_full_index_rolls_the_segment() {
    let config = LogConfig { segment_index_bytes: 24, index_interval_bytes: 0, ..LogConfig::default() };
    let mut rig = Rig::new(config);
    rig.append_batches(20, 1);
    assert!(rig.log.segment_count() >= 5, "{}", rig.log.segment_count());
    rig.restart();
    assert_eq!(rig.all().len(), 20);
}

#[test]
fn the_log_start_moves_up_only_and_within_the_log() {
    let mut rig = ten_batches_a_second_apart(small_segments());
    rig.log.advance_log_start_offset(11, NOW).expect("advanced");
    rig.log.advance_log_start_offset(5, NOW).expect("ignored");
    assert_eq!(rig.log.log_start_offset(), 11);
    let error = rig.log.advance_log_start_offset(41, NOW).expect_err("past the end");
    assert!(matches!(error, LogError::OffsetOutOfRange { offset: 41, start: 11, end: 40 }));
    assert!(rig.all()[0].last_offset() >= 11);
}

#[test]
fn a_retention_of_zero_bytes_includes_the_active_segment() {
    for is_tiered in [false, true] {
        let mut rig = ten_batches_a_second_apart(LogConfig {
            retention_ms: -1,
            retention_bytes: 0,
            is_tiered,
            ..small_segments()
        });
        assert_eq!(rig.log.roll_if_due(NOW).expect("checked"), is_tiered, "only closed segments are copied");
        rig.log.delete_old_segments(40, NOW, &|_| false).expect("deleted");
        assert_eq!((rig.log.log_start_offset(), rig.log.size_in_bytes()), (40, 0));
    }
}

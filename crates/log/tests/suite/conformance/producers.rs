//! Tests of idempotent producers: duplicates, sequence gaps, epochs, and producer state after a restart.

use raftsman_log::{AppendError, LogConfig, PRODUCER_BYTES, ProducerBudget};
use raftsman_records::end_transaction_marker;
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId, WallTime};

use super::rig::{NOW, Rig, batch, marker, producer_batch, small_segments};

fn rejected(rig: &mut Rig, id: i64, epoch: i16, sequence: i32) -> AppendError {
    let before = rig.log.log_end_offset();
    let error = rig
        .log
        .append_as_leader(producer_batch(id, epoch, sequence, 2), LeaderEpoch(0), NOW)
        .expect_err("must be refused");
    assert_eq!(rig.log.log_end_offset(), before);
    error
}

#[test]
fn duplicates_of_the_last_five_batches_get_their_original_offsets() {
    let mut rig = Rig::new(LogConfig::default());
    for i in 0..7 {
        rig.append(batch(1, i), 0);
        rig.append(producer_batch(5, 0, 2 * i as i32, 2), 0);
    }
    let end = rig.log.log_end_offset();
    for i in 2..7 {
        let info = rig.append(producer_batch(5, 0, 2 * i, 2), 0);
        let original = i64::from(i) * 3 + 1;
        assert_eq!(info.duplicate_of, Some((original, original + 1)));
        assert_eq!((info.first_offset, info.last_offset, info.appended_bytes), (original, original + 1, 0));
    }
    assert_eq!(rig.log.log_end_offset(), end, "a repeat appends nothing");
    // Only the last five batches are remembered, so retries of older batches are rejected as out of order.
    for i in 0..2 {
        assert_eq!(rejected(&mut rig, 5, 0, 2 * i).error_code(), ErrorCode::OutOfOrderSequenceNumber);
    }
}

#[test]
fn gaps_are_rejected_and_say_what_was_expected() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(producer_batch(5, 0, 0, 3), 0);
    let error = rejected(&mut rig, 5, 0, 4);
    assert!(matches!(error, AppendError::OutOfOrderSequence { expected: 3, got: 4, .. }), "{error}");
    // The batch's sequence numbers overlap with an earlier batch, but it is not an exact duplicate.
    assert_eq!(rejected(&mut rig, 5, 0, 1).error_code(), ErrorCode::OutOfOrderSequenceNumber);
    rig.append(producer_batch(5, 0, 3, 1), 0);
}

#[test]
fn sequence_numbers_wrap_around_to_zero() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(producer_batch(5, 0, i32::MAX - 1, 2), 0);
    rig.append(producer_batch(5, 0, 0, 1), 0);
    let mut rig = Rig::new(LogConfig::default());
    rig.append(producer_batch(5, 0, i32::MAX - 1, 4), 0);
    let again = rig.append(producer_batch(5, 0, i32::MAX - 1, 4), 0);
    assert_eq!(again.duplicate_of, Some((0, 3)));
    rig.append(producer_batch(5, 0, 2, 1), 0);
}

#[test]
fn a_new_epoch_starts_at_zero_and_fences_the_old_one() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(producer_batch(5, 0, 0, 3), 0);
    let error = rejected(&mut rig, 5, 1, 3);
    assert!(matches!(error, AppendError::OutOfOrderSequence { expected: 0, got: 3, .. }), "{error}");
    rig.append(producer_batch(5, 1, 0, 1), 0);
    assert_eq!(rejected(&mut rig, 5, 0, 3).error_code(), ErrorCode::InvalidProducerEpoch);
    // Sequence 0 exists in both epochs. A retry matches the new epoch's batch at offset 3, not the old epoch's batch.
    assert_eq!(rig.append(producer_batch(5, 1, 0, 1), 0).duplicate_of, Some((3, 3)));
}

#[test]
fn an_unknown_producer_may_start_anywhere() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(producer_batch(9, 4, 100, 2), 0);
    rig.append(producer_batch(9, 4, 102, 2), 0);
}

/// Checks that the log remembers each producer's last five batches after `reopen`. A client may have had five batches
/// in flight, and may retry all of them.
fn check_after(mut reopen: impl FnMut(&mut Rig)) {
    let mut rig = Rig::new(small_segments());
    for i in 0..12 {
        for id in 1..=3 {
            rig.append(producer_batch(id, 0, 2 * i, 2), 0);
        }
    }
    assert!(rig.log.segment_count() > 2);
    let end = rig.log.log_end_offset();
    reopen(&mut rig);
    assert_eq!((rig.log.log_end_offset(), rig.log.producer_count()), (end, 3));
    for id in 1..=3 {
        for back in 0..5 {
            let info = rig.append(producer_batch(id, 0, 22 - 2 * back, 2), 0);
            let original = end - 8 + 2 * id - 6 * i64::from(back);
            assert_eq!(info.duplicate_of, Some((original, original + 1)), "producer {id}, {back} back");
        }
        assert_eq!(rejected(&mut rig, id, 0, 25).error_code(), ErrorCode::OutOfOrderSequenceNumber);
    }
    for id in 1..=3 {
        rig.append(producer_batch(id, 0, 24, 1), 0);
    }
}

#[test]
fn producers_are_known_after_a_clean_stop() {
    check_after(|rig| {
        rig.restart();
    });
}

#[test]
fn producers_are_known_after_a_kill() {
    check_after(|rig| {
        rig.fs.kill();
        rig.open_again(false, 0);
    });
}

#[test]
fn producers_are_rebuilt_when_every_snapshot_is_gone_or_broken() {
    check_after(|rig| {
        rig.log.close(NOW).expect("closed");
        let snapshots = rig.file_names(".snapshot");
        assert!(snapshots.len() > 2);
        for (i, name) in snapshots.iter().enumerate() {
            let mut content = rig.content(name);
            match i % 3 {
                0 => content.truncate(20),
                1 => content[12] ^= 1,
                _ => content.clear(),
            }
            rig.replace(name, &content);
        }
        rig.open_again(true, rig.log.recovery_point());
    });
}

#[test]
fn a_truncation_restores_the_earlier_producer_state() {
    let mut rig = Rig::new(small_segments());
    for i in 0..12 {
        rig.append(producer_batch(1, 0, 2 * i, 2), 0);
    }
    rig.append(producer_batch(2, 0, 0, 1), 0);
    for target in [20, 10, 4] {
        rig.log.truncate_to(target).expect("truncated");
        assert_eq!(rig.log.producer_count(), 1, "producer 2 wrote only what was cut");
        let last = target as i32 - 2;
        assert_eq!(rig.append(producer_batch(1, 0, last, 2), 0).duplicate_of, Some((target - 2, target - 1)));
        assert!(matches!(
            rejected(&mut rig, 1, 0, last + 4),
            AppendError::OutOfOrderSequence { expected, .. } if expected == last + 2
        ));
    }
    rig.append(producer_batch(1, 0, 4, 2), 0);
}

#[test]
fn followers_learn_producers_and_continue_as_leaders() {
    let mut leader = Rig::new(LogConfig::default());
    let mut follower = Rig::new(LogConfig::default());
    for i in 0..5 {
        let info = leader.append(producer_batch(7, 0, i, 1), 0);
        follower.log.append_as_follower(info.bytes, NOW).expect("copied");
    }
    assert_eq!(follower.append(producer_batch(7, 0, 2, 1), 1).duplicate_of, Some((2, 2)));
    follower.append(producer_batch(7, 0, 5, 1), 1);
}

#[test]
fn idle_producers_expire_but_not_within_a_transaction() {
    let config = LogConfig { producer_id_expiration_ms: 1_000, ..LogConfig::default() };
    let mut rig = Rig::new(config);
    rig.append(producer_batch(1, 0, 0, 1), 0);
    rig.append(transactional_batch(2, 0), 0);
    rig.log.expire_producers(WallTime(NOW.0 + 999));
    assert_eq!(rig.log.producer_count(), 2);
    rig.log.expire_producers(WallTime(NOW.0 + 1_000));
    assert_eq!(rig.log.producer_count(), 1);
    let marker = end_transaction_marker(ProducerId(2), ProducerEpoch(0), true, 0, NOW.0);
    rig.append(marker, 0);
    rig.log.expire_producers(WallTime(NOW.0 + 2_000));
    assert_eq!(rig.log.producer_count(), 0);
}

/// A log with its own budget, which has room for `producers` besides the current one.
fn limited(producers: usize) -> Rig {
    let budget = ProducerBudget::default();
    budget.memory.set_limit(producers * PRODUCER_BYTES);
    Rig::new(LogConfig { producer_budget: Some(budget.into()), ..small_segments() })
}

fn known(rig: &Rig) -> Vec<i64> {
    rig.log.active_producers().iter().map(|producer| producer.id.0).collect()
}

#[test]
fn open_transactions_and_the_last_producer_are_never_evicted() {
    let mut rig = limited(4);
    for id in 0..8 {
        rig.append(transactional_batch(id, 0), 0);
    }
    rig.append(producer_batch(9, 0, 0, 1), 0);
    assert_eq!(rig.append(producer_batch(9, 0, 0, 1), 0).duplicate_of, Some((8, 8)));
    rig.append(marker(3, 0, true), 0);
    rig.append(producer_batch(10, 0, 0, 1), 0);
    assert_eq!(known(&rig), [0, 1, 2, 4, 5, 6, 7, 10]);
    assert!(rig.log.may_have_ended(ProducerId(3), 9, true), "a delayed batch must not reopen the transaction");
    rig.restart();
    assert_eq!(known(&rig), [0, 1, 2, 4, 5, 6, 7, 10]);
}

#[test]
fn a_producer_of_old_records_does_not_expire_with_a_crash() {
    let mut rig = Rig::new(LogConfig { producer_id_expiration_ms: 1_000, ..LogConfig::default() });
    let later = |ms| WallTime(NOW.0 + 5_000 + ms);
    rig.log.append_as_leader(producer_batch(1, 0, 0, 1), LeaderEpoch(0), later(0)).expect("appended");
    rig.fs.kill();
    rig.open_again(false, 0);
    rig.log.expire_producers(later(1));
    assert_eq!(known(&rig), [1]);
    rig.log.expire_producers(later(1_001));
    assert_eq!(rig.log.producer_count(), 0);
}

pub fn transactional_batch(id: i64, sequence: i32) -> bytes::Bytes {
    let mut builder = raftsman_records::BatchBuilder::new(raftsman_records::Compression::None)
        .producer(ProducerId(id), ProducerEpoch(0), sequence)
        .transactional(true);
    builder.append(NOW.0, None, Some(b"in a transaction"), &[]);
    builder.build(0, LeaderEpoch(-1))
}

#[test]
fn the_last_stable_offset_waits_for_open_transactions() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(1, 2);
    assert_eq!(rig.log.last_stable_offset(), 2);
    rig.append(transactional_batch(1, 0), 0);
    rig.append(transactional_batch(2, 0), 0);
    rig.append(transactional_batch(1, 1), 0);
    assert_eq!(rig.log.last_stable_offset(), 2);
    rig.restart();
    assert_eq!(rig.log.last_stable_offset(), 2);
    rig.append(end_transaction_marker(ProducerId(1), ProducerEpoch(0), true, 0, NOW.0), 0);
    assert_eq!(rig.log.last_stable_offset(), 3);
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!(rig.log.last_stable_offset(), 3);
    rig.append(end_transaction_marker(ProducerId(2), ProducerEpoch(0), false, 0, NOW.0), 0);
    assert_eq!(rig.log.last_stable_offset(), rig.log.log_end_offset());
    // Without their markers, the transactions are open again.
    rig.log.truncate_to(5).expect("truncated");
    assert_eq!(rig.log.last_stable_offset(), 2);
}

#[test]
fn markers_above_the_high_watermark_do_not_raise_the_last_stable_offset() {
    let mut rig = Rig::new(small_segments());
    let marker = |id, commit| end_transaction_marker(ProducerId(id), ProducerEpoch(0), commit, 0, NOW.0);
    rig.append_batches(1, 2);
    rig.append(transactional_batch(1, 0), 0);
    rig.append(transactional_batch(2, 0), 0);
    rig.append(marker(2, false), 0);
    rig.append(marker(1, true), 0);
    rig.append_batches(1, 2);
    let stable = |rig: &Rig| -> Vec<_> { (0..=8).map(|offset| rig.log.last_stable_offset_below(offset)).collect() };
    let expected = [0, 1, 2, 2, 2, 2, 6, 7, 8];
    assert_eq!(stable(&rig), expected, "either marker may yet be cut off");
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!(stable(&rig), expected, "after a crash");
    rig.log.on_high_watermark_updated(5);
    assert_eq!(stable(&rig)[5..], expected[5..]);
    // The truncation removes producer 1's commit marker, which reopens its transaction. An abort marker then ends it.
    rig.log.truncate_to(5).expect("truncated");
    assert_eq!(rig.log.last_stable_offset_below(5), 2);
    rig.append(marker(1, false), 0);
    assert_eq!((rig.log.last_stable_offset_below(5), rig.log.last_stable_offset_below(6)), (2, 6));
    rig.log.reset_to(9).expect("begun anew");
    assert_eq!(rig.log.last_stable_offset_below(9), 9);
}

/// A restart does not read the marker batches again, so the producer snapshots have to record the markers that are
/// above the high watermark.
#[test]
fn markers_above_the_high_watermark_do_not_raise_the_last_stable_offset_after_a_restart() {
    let mut rig = Rig::new(small_segments());
    for (id, committed) in [(1, true), (2, false), (3, true)] {
        rig.append(transactional_batch(id, 0), 0);
        rig.append(end_transaction_marker(ProducerId(id), ProducerEpoch(0), committed, 0, NOW.0), 0);
    }
    rig.log.on_high_watermark_updated(2);
    let check = |rig: &Rig, when| {
        let stable = [2, 3, 4, 5, 6].map(|offset| rig.log.last_stable_offset_below(offset));
        assert_eq!(stable, [2, 2, 4, 4, 6], "{when}");
    };
    check(&rig, "before");
    rig.restart();
    check(&rig, "after a clean stop");
    rig.append_batches(10, 2);
    assert!(rig.log.segment_count() > 2, "the markers are not in the last segment");
    rig.log.flush(NOW).expect("flushed");
    let flushed = rig.log.recovery_point();
    rig.fs.kill();
    rig.open_again(false, flushed);
    check(&rig, "after a crash");
    rig.log.truncate_to(flushed - 1).expect("truncated");
    check(&rig, "after a truncation");
    rig.log.on_high_watermark_updated(flushed - 2);
    rig.restart();
    assert_eq!(rig.log.last_stable_offset_below(5), 5, "what was committed once stays so");
}

/// Recovery of an empty log finds no producers. A later truncation must still restore the state of the producers that
/// have appended since.
#[test]
fn a_truncation_restores_producers_of_a_log_recovered_empty() {
    let mut rig = Rig::new(LogConfig::default());
    rig.open_again(false, 0);
    rig.append(producer_batch(5, 0, 0, 2), 0);
    rig.append(producer_batch(5, 0, 2, 2), 0);
    assert_eq!(rig.log.truncate_to(2).expect("cut"), 2);
    assert_eq!(rig.append(producer_batch(5, 0, 0, 2), 0).duplicate_of, Some((0, 1)), "it is still there");
    assert_eq!(rejected(&mut rig, 5, 0, 4).error_code(), ErrorCode::OutOfOrderSequenceNumber);
}

/// A follower whose log starts at a later offset never sees the batches that the leader has deleted. The leader sends
/// it the producer state from those batches instead, and the follower keeps that state.
#[test]
fn producers_of_deleted_records_are_handed_over() {
    let mut leader = Rig::new(LogConfig::default());
    leader.append(producer_batch(5, 0, 0, 2), 0);
    leader.append(producer_batch(6, 0, 0, 2), 0);
    leader.append(producer_batch(6, 0, 2, 2), 0);
    let snapshot = leader.log.producers_below(4);
    let mut follower = Rig::new(LogConfig::default());
    // A snapshot for another offset counts as lost.
    follower.log.reset_with_producers(4, &leader.log.producers_below(2)).expect("passed over");
    assert_eq!(follower.log.producer_count(), 0);
    follower.log.reset_with_producers(4, &snapshot).expect("adopted");
    for _ in 0..2 {
        assert_eq!(follower.append(producer_batch(5, 0, 0, 2), 0).duplicate_of, Some((0, 1)));
        assert_eq!(follower.append(producer_batch(6, 0, 0, 2), 0).duplicate_of, Some((2, 3)));
        assert_eq!(rejected(&mut follower, 6, 0, 4).error_code(), ErrorCode::OutOfOrderSequenceNumber);
        follower.open_again(false, 4);
    }
    follower.append(producer_batch(6, 0, 2, 2), 0);
}

#[test]
fn a_later_snapshot_makes_up_for_a_corrupt_one_at_the_log_start() {
    let mut rig = Rig::new(LogConfig::default());
    for sequence in [0, 2] {
        rig.append(producer_batch(5, 0, sequence, 2), 0);
        rig.log.roll_if_due(WallTime(i64::MAX / 2)).expect("rolled");
    }
    rig.log.advance_log_start_offset(2, NOW).expect("advanced");
    rig.log.close(NOW).expect("closed");
    rig.replace("00000000000000000002.snapshot", b"damaged");
    rig.open_again(true, 4);
    rig.log.truncate_to(2).expect("truncated");
    assert_eq!(rig.append(producer_batch(5, 0, 0, 2), 0).duplicate_of, Some((0, 1)));
}

#[test]
fn the_deleted_batches_of_a_transaction_do_not_hold_back_the_last_stable_offset() {
    let mut rig = Rig::new(small_segments());
    rig.append(transactional_batch(1, 0), 0);
    rig.append_batches(100, 1);
    (1..9).for_each(|sequence| drop(rig.append(transactional_batch(1, sequence), 0)));
    rig.log.advance_log_start_offset(2, NOW).expect("advanced");
    assert_eq!(rig.log.last_stable_offset(), 101);
    rig.append(marker(1, 0, true), 0);
    assert_eq!(rig.log.last_stable_offset_below(109), 101, "the marker is not replicated yet");
}

//! Retries of deleted batches in a log whose producer snapshots are corrupt. Each waits or is found to be a duplicate.

use std::io::ErrorKind;

use bytes::Bytes;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{LOST_PRODUCERS, PreviousShutdown, ProducerWait};
use raftsman_records::BatchHeader;
use raftsman_types::{LeaderEpoch, MonotonicTime, Offset, ProducerId, WallTime};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::repair::open_for_repair;
use super::repaired_producers::{base_offsets, close, random_step};
use super::rig::{NOW, Rig, producer_batch, small_segments};

const WAIT: ProducerWait =
    ProducerWait { began_at: MonotonicTime::from_millis(0), began_at_wall: NOW, first_new_producer: ProducerId(1000) };

/// The batch that is stored at `offset`. Each producer writes three.
fn batch_at(offset: Offset) -> Bytes {
    producer_batch(offset / 3, 0, (offset % 3) as i32, 1)
}

fn filled(start: Offset, end: Offset) -> Rig {
    let mut rig = Rig::new(small_segments());
    for offset in 0..start {
        if offset == start - 1 {
            // The snapshot of this shutdown outlasts its segment.
            rig.restart();
        }
        rig.append(batch_at(offset), 0);
    }
    rig.log.roll_if_due(WallTime(i64::MAX / 2)).expect("rolled");
    (start..end).for_each(|offset| _ = rig.append(batch_at(offset), 0));
    rig.log.advance_log_start_offset(start, NOW).expect("advanced");
    rig
}

fn check_retries(rig: &mut Rig, end: Offset, seed: u64) {
    for retry in (0..end).map(batch_at) {
        if !rig.log.must_wait(&BatchHeader::parse(&retry).expect("a batch"), &WAIT, WAIT.began_at) {
            let outcome = rig.log.append_as_leader(retry, LeaderEpoch(0), NOW).map(|info| info.duplicate_of);
            assert!(matches!(outcome, Ok(Some(_))), "seed {seed}: a retry got {outcome:?}");
        }
    }
}

/// Like [`random_step`], and sometimes deletes all records first.
fn step(rig: &mut Rig, random: &mut StdRng) {
    if random.random_bool(0.3) {
        rig.log.flush(NOW).expect("flushed");
        rig.log.advance_log_start_offset(rig.log.log_end_offset(), NOW).expect("advanced");
    }
    random_step(rig, random);
}

/// Returns whether the history needed a repair.
fn run_history(seed: u64) -> bool {
    let random = &mut StdRng::seed_from_u64(seed);
    let start = random.random_range(1..12);
    let end = start + random.random_range(0..12);
    let (mut source, mut rig) = (filled(start, end), filled(start, end));
    close(&mut rig);
    for offset in base_offsets(&rig, ".snapshot").into_iter().filter(|_| random.random_bool(0.8)) {
        rig.replace(&format!("{offset:020}.snapshot"), b"corrupt");
    }
    let shutdown = if random.random() { PreviousShutdown::Clean } else { PreviousShutdown::Unclean };
    open_for_repair(&mut rig, shutdown, end).expect("opened");
    for _ in 0..random.random_range(0..4) {
        check_retries(&mut rig, end, seed);
        step(&mut rig, random);
    }
    let lost = rig.log.lost_snapshot();
    if let Some(offset) = lost {
        assert_eq!(rig.log.snapshot_for_repair(offset).as_deref(), Some(LOST_PRODUCERS));
        let mut copy = Rig::new(small_segments());
        copy.log.reset_with_producers(offset, &rig.log.producers_below(offset)).expect("reset");
        assert_eq!(copy.log.lost_snapshot(), lost);
        source.append_batches(usize::try_from(offset - end).unwrap_or(0), 1);
        let snapshot = source.log.snapshot_for_repair(offset).expect("a snapshot");
        assert!(!rig.log.replace_lost_snapshot(offset, b"corrupt").expect("online"));
        let fault = Fault::Error(ErrorKind::StorageFull);
        rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip: random.random_range(0..8), fault });
        let is_replaced = rig.log.replace_lost_snapshot(offset, &snapshot).is_ok();
        rig.fs.disarm();
        if !is_replaced {
            let recovery_point = rig.log.recovery_point();
            open_for_repair(&mut rig, PreviousShutdown::Unclean, recovery_point).expect("opened");
            check_retries(&mut rig, end, seed);
            rig.log.replace_lost_snapshot(offset, &snapshot).expect("replaced");
        }
    }
    for _ in 0..3 {
        assert!(!rig.log.lacks_producer_state(), "seed {seed}: producers wait after the repair");
        check_retries(&mut rig, end, seed);
        step(&mut rig, random);
    }
    lost.is_some()
}

#[test]
fn no_retry_of_a_deleted_batch_is_stored_again_in_random_histories() {
    let repairs = (0..300).filter(|seed| run_history(*seed)).count();
    assert!((50..250).contains(&repairs), "{repairs} repairs");
}

#[test]
fn an_interrupted_reset_keeps_the_producers_or_knows_that_they_are_lost() {
    let snapshot = filled(30, 30).log.producers_below(30);
    let mut losses = 0;
    for (skip, stop) in (0..40).flat_map(|skip| [MemoryFs::kill, MemoryFs::crash].map(|stop| (skip, stop))) {
        let mut rig = filled(1, 5);
        rig.log.flush(NOW).expect("flushed");
        rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::Error(ErrorKind::Other) });
        let is_done = rig.log.reset_with_producers(30, &snapshot).is_ok();
        assert_eq!(rig.fs.disarm(), !is_done);
        stop(&rig.fs);
        open_for_repair(&mut rig, PreviousShutdown::Unclean, 0).expect("opened");
        assert!(rig.log.corrupt_segments().next().is_none());
        if rig.log.log_end_offset() == 30 {
            check_retries(&mut rig, 30, skip);
            losses += usize::from(rig.log.lost_snapshot().is_some());
        }
    }
    assert!(losses > 0);
}

#[test]
fn a_scrub_rewrites_the_first_snapshot_from_memory() {
    let mut rig = filled(5, 7);
    rig.replace(&format!("{:020}.snapshot", 5), b"corrupt");
    rig.log.flush(NOW).expect("flushed");
    assert_eq!(rig.log.restore_side_files().expect("restored"), 1);
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 7).expect("opened");
    assert_eq!(rig.log.lost_snapshot(), None);
    check_retries(&mut rig, 7, 0);
}

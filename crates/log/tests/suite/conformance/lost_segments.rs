//! Lost segments are told from deleted ones. `corruption::combinations` tests their repair.

use std::path::Path;

use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_log::{LogConfig, LogError, LogOpening, PreviousShutdown};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid, WallTime};

use super::repair::{END, filled, open_for_repair, scanned};
use super::rig::{DIRECTORY, NOW, Rig, marker, small_segments, stored_batch};

const MARKER: &str = "raftsman-start-";

pub fn remove(rig: &Rig, part: &str) -> Vec<String> {
    let names = Vec::from_iter(rig.file_names("").into_iter().filter(|name| name.contains(part)));
    names.iter().for_each(|name| rig.fs.remove_file(&Path::new(DIRECTORY).join(name)).unwrap());
    names
}

pub fn lose(rig: &Rig, base_offset: Offset) {
    assert!(!remove(rig, &format!("{base_offset:020}.")).is_empty());
}

pub fn skip(rig: &mut Rig, base_offset: Offset) {
    let mut repair = scanned(&mut rig.log, base_offset);
    repair.skip(NOW).unwrap();
    assert!(rig.log.swap_repaired(&repair, repair.write(NOW).unwrap()).unwrap());
}

#[test]
fn the_loss_of_the_oldest_segment_is_found_without_a_marker() {
    for also_lost in [MARKER, "leader-epoch", ".snapshot"] {
        let rig = filled();
        remove(&rig, MARKER);
        remove(&rig, also_lost);
        lose(&rig, 0);
        assert!(matches!(rig.try_open(true, END), Err(LogError::CorruptBelowRecoveryPoint { offset: 0, .. })));
    }
}

#[test]
fn a_deletion_by_a_release_without_markers_is_no_loss() {
    for (is_downgraded, is_clean) in [(true, true), (false, true), (false, false)] {
        let mut rig = filled();
        let old = remove(&rig, MARKER).remove(0);
        rig.log.advance_log_start_offset(24, NOW).unwrap();
        if is_clean {
            rig.log.close(NOW).unwrap();
            remove(&rig, ".deleted");
        }
        remove(&rig, MARKER);
        if is_downgraded {
            rig.replace(&old, b"");
        }
        rig.open_again(is_clean, END);
        assert_eq!(rig.log.log_start_offset(), 24);
    }
}

#[test]
fn a_kill_during_a_deletion_on_a_full_disk_is_no_loss() {
    for skip in 0.. {
        let mut rig = filled();
        rig.fs.set_capacity(Some(0));
        rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::PowerCut });
        let is_done = rig.log.advance_log_start_offset(25, NOW).is_ok();
        rig.fs.kill();
        rig.fs.set_capacity(None);
        let deleted = remove(&rig, ".log.deleted").len();
        rig.open_again(false, END);
        if is_done {
            return assert_eq!((deleted, rig.log.log_start_offset()), (2, 25));
        }
    }
}

#[test]
fn the_loss_of_the_newest_segment_is_found_without_a_current_checkpoint() {
    for (is_clean, recovery_point) in [(true, 12), (false, LogOpening::NO_RECOVERY_POINT)] {
        let rig = filled();
        lose(&rig, 36);
        assert!(matches!(rig.try_open(is_clean, recovery_point), Err(LogError::CorruptBelowRecoveryPoint { .. })));
    }
}

#[test]
fn a_lost_segment_does_not_hold_up_retention() {
    let mut rig = filled();
    let later = WallTime(NOW.0 + 10_000);
    rig.config.retention_ms = 1_000;
    rig.fs.set_now(later);
    lose(&rig, 0);
    open_for_repair(&mut rig, PreviousShutdown::Clean, END).unwrap();
    assert_eq!(rig.log.delete_old_segments(24, later, &|_| false).unwrap().segments, 2);
}

#[test]
fn more_lost_offsets_than_fit_a_segment_can_be_skipped() {
    let far = 5 << 30;
    let mut rig = Rig::new(small_segments());
    rig.log.reset_to(far).unwrap();
    rig.append(stored_batch(1, 0, 0), 0);
    rig.restart();
    remove(&rig, MARKER);
    rig.replace("leader-epoch-checkpoint", b"0\n1\n0 0\n");
    open_for_repair(&mut rig, PreviousShutdown::Clean, far + 1).unwrap();
    assert_eq!(scanned(&mut rig.log, 0).missing().pop(), Some(0..far));
    skip(&mut rig, 0);
    rig.restart();
    assert_eq!((rig.log.segment_count(), rig.all().last().unwrap().base_offset()), (4, far));
}

#[test]
fn a_transaction_whose_outcome_is_lost_stays_hidden_after_a_skip() {
    let mut rig = Rig::new(LogConfig { segment_bytes: 100, ..small_segments() });
    let mut builder =
        BatchBuilder::new(Compression::None).producer(ProducerId(1), ProducerEpoch(0), 0).transactional(true);
    rig.append(builder.append(NOW.0, None, Some(b"aborted"), &[]).build(0, LeaderEpoch(-1)), 0);
    rig.append(marker(1, 0, false), 0);
    rig.append_batches(1, 1);
    rig.restart();
    let aborted = rig.log.aborted_transactions(0, 1).unwrap();
    lose(&rig, 1);
    open_for_repair(&mut rig, PreviousShutdown::Clean, 3).unwrap();
    assert_eq!(rig.log.aborted_transactions(0, 1).unwrap_err().corrupt_segment(), Some(0));
    skip(&mut rig, 0);
    assert_eq!((rig.log.aborted_transactions(0, 1).unwrap(), rig.log.last_stable_offset()), (aborted, 3));
}

#[test]
fn the_log_start_of_an_earlier_topic_deletes_nothing() {
    for batches in [3, 20] {
        let mut rig = Rig::new(small_segments());
        rig.append_batches(batches, 2);
        super::compaction::flush_and_checkpoint(&mut rig.log);
        let stale = format!("{MARKER}{:020}-{:020}_{}", 0, 4, Uuid([9; 16]));
        rig.replace(&stale, b"");
        rig.restart();
        rig.log.restore_log_start_offset(4, NOW).unwrap();
        rig.fs.crash();
        rig.open_again(false, rig.log.recovery_point());
        rig.log.restore_log_start_offset(4, NOW).unwrap();
        assert_eq!((rig.log.log_start_offset(), rig.file_names(&stale).len()), (0, 0));
    }
}

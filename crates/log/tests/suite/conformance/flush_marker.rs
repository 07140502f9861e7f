//! Flushed segments are missed after a crash, even if no checkpoint covers them.

use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use raftsman_log::dir::LogDirectory;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_log::{Log, LogError, PreviousShutdown};
use raftsman_types::{LeaderEpoch, Offset};

use super::lost_segments::{lose, remove, skip};
use super::repair::{END, open_for_repair, opening, repair_from, scanned};
use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID, batch, small_segments};

const MARKER: &str = "raftsman-flushed-";

fn fill(log: &mut Log) {
    for seed in 10..26 {
        log.append_as_leader(batch(3, seed), LeaderEpoch(0), NOW).expect("appended");
    }
}

/// Four segments of 12 records, which are neither flushed nor checkpointed.
fn unflushed() -> Rig {
    let mut rig = Rig::new(small_segments());
    fill(&mut rig.log);
    assert_eq!((rig.log.segment_count(), rig.log.log_end_offset()), (4, END));
    rig
}

fn flushed() -> Rig {
    let mut rig = unflushed();
    rig.log.flush(NOW).expect("flushed");
    rig
}

fn lacks_records_at<T>(opened: &Result<T, LogError>, expected: Offset) -> bool {
    matches!(opened, Err(LogError::CorruptBelowRecoveryPoint { offset, .. }) if *offset == expected)
}

#[test]
fn lost_segments_are_repaired_and_the_later_ones_kept() {
    let (source, mut rig) = (flushed(), flushed());
    rig.fs.crash();
    lose(&rig, 12);
    lose(&rig, 24);
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 0).unwrap();
    for base_offset in Vec::from_iter(rig.log.incomplete_segments()) {
        let repair = scanned(&mut rig.log, base_offset);
        repair_from(&mut rig.log, repair, &source.log).unwrap();
    }
    assert_eq!(rig.all(), source.all());
}

#[test]
fn a_log_without_its_newest_segment_does_not_open() {
    // A broker can shut down cleanly although one of its logs has failed to open.
    for shutdown in [PreviousShutdown::Unclean, PreviousShutdown::UncleanSynced, PreviousShutdown::Clean] {
        let mut rig = flushed();
        rig.fs.crash();
        lose(&rig, 36);
        assert!(lacks_records_at(&open_for_repair(&mut rig, shutdown, 0), 36));
    }
}

#[test]
fn a_segment_that_was_empty_at_its_first_flush_is_recorded_by_the_next() {
    let mut rig = flushed();
    rig.log.truncate_to(36).unwrap();
    rig.log.flush(NOW).unwrap();
    rig.append_batches(1, 3);
    rig.log.flush(NOW).unwrap();
    rig.fs.crash();
    lose(&rig, 36);
    assert!(lacks_records_at(&rig.try_open(false, 0), 36));
}

#[test]
fn a_sync_of_the_volume_records_the_segments_too() {
    for count in [2, 12] {
        let fs = MemoryFs::new();
        let directory = LogDirectory::open(Arc::new(fs.clone()), "/data").unwrap();
        let open = |partition| {
            let path = directory.partition_path("t", partition);
            Log::open(Arc::new(fs.clone()), path, TOPIC_ID, small_segments(), false, 0, NOW)
        };
        let mut logs = Vec::from_iter((0..count).map(|partition| open(partition).unwrap().0));
        logs.iter_mut().for_each(fill);
        let tickets = Vec::from_iter(logs.iter_mut().map(|log| log.begin_flush().unwrap()));
        directory.sync_tickets(&Vec::from_iter(&tickets)).unwrap();
        fs.crash();
        for partition in 0..count {
            fs.remove_file(&directory.partition_path("t", partition).join(format!("{:020}.log", 12))).unwrap();
            assert!(lacks_records_at(&open(partition), 12), "partition {partition} of {count}");
        }
    }
}

#[test]
fn an_unflushed_segment_is_no_loss() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(6, 3);
    rig.log.flush(NOW).unwrap();
    fill(&mut rig.log);
    rig.fs.sync_directory(Path::new(DIRECTORY)).unwrap();
    rig.fs.crash();
    rig.open_again(false, 0);
    assert_eq!(rig.log.log_end_offset(), 18);
}

#[test]
fn a_flush_that_a_truncation_has_overtaken_records_nothing() {
    let mut rig = unflushed();
    let ticket = rig.log.begin_flush().unwrap();
    rig.log.truncate_to(39).unwrap();
    ticket.sync().unwrap();
    rig.fs.crash();
    rig.open_again(false, 0);
    assert_eq!(rig.log.log_end_offset(), 39);
}

#[test]
fn a_late_flush_writes_nothing_into_a_new_replica_of_the_same_name() {
    let mut rig = Rig::new(small_segments());
    rig.append(batch(9, 0), 7);
    let ticket = rig.log.begin_flush().unwrap();
    rig.log.detach_flushes();
    rig.fs.rename(Path::new(DIRECTORY), Path::new("/data/deleted")).unwrap();
    rig.open_again(true, 0);
    rig.append_batches(1, 3);
    rig.log.flush(NOW).unwrap();
    let files = || (rig.file_names(""), rig.content("leader-epoch-checkpoint"));
    let before = files();
    ticket.sync().unwrap();
    assert_eq!(files(), before);
}

#[test]
fn a_kept_log_has_its_epochs_and_no_marker() {
    let mut rig = flushed();
    rig.append(batch(3, 0), 7);
    let ticket = rig.log.begin_flush().unwrap();
    rig.log.detach_flushes();
    ticket.sync().unwrap();
    rig.log.complete_flush(ticket).unwrap();
    rig.log.begin_close_for_keeping().unwrap();
    rig.log.flush(NOW).unwrap();
    rig.fs.crash();
    assert!(rig.content("leader-epoch-checkpoint").ends_with(b"\n7 48\n"));
    assert_eq!(remove(&rig, MARKER), [""; 0]);
}

#[test]
fn a_checkpoint_leaves_no_marker_to_an_earlier_release() {
    let mut rig = flushed();
    assert_eq!(rig.file_names("48").len(), 1);
    rig.log.close(NOW).unwrap();
    rig.log.on_recovery_point_checkpointed(END).unwrap();
    rig.open_again(true, END);
    rig.append_batches(1, 1);
    rig.log.truncate_to(45).unwrap();
    rig.log.close(NOW).unwrap();
    assert_eq!(remove(&rig, MARKER), [""; 0]);
}

#[test]
fn a_log_without_any_segment_can_be_elected_and_its_records_skipped() {
    for start in [0, 15, END] {
        let mut rig = flushed();
        rig.log.advance_log_start_offset(start, NOW).unwrap();
        rig.log.flush(NOW).unwrap();
        remove(&rig, ".log");
        assert!(open_for_repair(&mut rig, PreviousShutdown::Unclean, 0).is_err());
        rig.log = opening(&rig, PreviousShutdown::Unclean, 0).open_incomplete().unwrap().0;
        assert_eq!(rig.log.incomplete_segments().count(), usize::from(start < END));
        for base_offset in Vec::from_iter(rig.log.incomplete_segments()) {
            skip(&mut rig, base_offset);
        }
        rig.append_batches(1, 1);
        rig.restart();
        assert_eq!((rig.log.log_start_offset(), rig.log.log_end_offset()), (start, END + 1));
    }
}

/// Runs a history and cuts the power. Returns the log with its flushed offset and its checkpointed recovery point.
fn live(steps: &[(u8, u8)]) -> (Rig, Offset, Offset) {
    let mut rig = Rig::new(small_segments());
    let (mut checkpointed, mut pending) = (0, None);
    for (step, amount) in steps {
        match step {
            0..4 => rig.append_batches(usize::from(amount % 7), 3),
            4 | 5 => drop(rig.log.flush(NOW).unwrap()),
            6 => pending = rig.log.begin_flush(),
            7 => pending.take().into_iter().for_each(|ticket| {
                ticket.sync().unwrap();
                rig.log.complete_flush(ticket).unwrap();
            }),
            8 => drop(rig.log.truncate_to(Offset::from(*amount)).unwrap()),
            9 => {
                checkpointed = rig.log.recovery_point();
                rig.log.on_recovery_point_checkpointed(checkpointed).unwrap();
            }
            10 => rig.fs.sync_directory(Path::new(DIRECTORY)).unwrap(),
            _ => {
                pending = None;
                if amount % 2 == 0 {
                    rig.fs.kill()
                } else {
                    rig.fs.crash()
                }
                rig.open_again(false, checkpointed);
            }
        }
    }
    let flushed = rig.log.flushed_offset();
    rig.fs.crash();
    (rig, flushed, checkpointed)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_flushed_segment_is_missed_and_no_other(
        steps in prop::collection::vec((0..12u8, 0..60u8), 1..30),
        lost in any::<prop::sample::Index>(),
    ) {
        let (mut rig, flushed, checkpointed) = live(&steps);
        rig.open_again(false, checkpointed);
        prop_assert!(rig.log.log_end_offset() >= flushed);
        if flushed > 0 {
            let (rig, ..) = live(&steps);
            let bases = rig.file_names(".log").into_iter().map(|name| name[..20].parse().unwrap());
            lose(&rig, *lost.get(&Vec::from_iter(bases.filter(|base: &Offset| *base < flushed))));
            let opened = rig.try_open(false, checkpointed);
            prop_assert!(matches!(opened, Err(LogError::CorruptBelowRecoveryPoint { .. })), "the loss is not found");
        }
    }
}

//! Opening a log: its progress, its cost, and which checkpointed offsets it accepts.

use std::cell::RefCell;
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_log::{LogConfig, LogOpening, OpeningWork, PreviousShutdown};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::LeaderEpoch;

use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID};

#[test]
fn progress_is_reported_while_a_log_is_opened() {
    let mut rig = Rig::new(LogConfig::default());
    for _ in 0..5 {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(NOW.0, None, Some(&[7; 700_000]), &[]);
        rig.append(builder.build(0, LeaderEpoch(-1)), 0);
    }
    rig.log.flush(NOW).unwrap();
    let size = rig.log.size_in_bytes();
    for (shutdown, expected) in
        [(PreviousShutdown::Unclean, size), (PreviousShutdown::UncleanSynced, size), (PreviousShutdown::Clean, 0)]
    {
        rig.fs.kill();
        let reported = RefCell::new(Vec::new());
        let opening = LogOpening {
            fs: Arc::new(rig.fs.clone()),
            directory: PathBuf::from(DIRECTORY),
            topic_id: TOPIC_ID,
            config: Arc::default(),
            shutdown,
            recovery_point: 5,
            high_watermark: 0,
            now: NOW,
        };
        let report = |work| match work {
            OpeningWork::Checked(bytes) => reported.borrow_mut().push(bytes),
            OpeningWork::Converted(_) => panic!("there are no old messages"),
        };
        let (log, recovery) = opening.open(&report).unwrap();
        assert_eq!((log.log_end_offset(), recovery.scanned_bytes), (5, expected), "{shutdown:?}");
        assert_eq!(reported.borrow().iter().sum::<u64>(), expected, "{shutdown:?}");
        let pieces = reported.borrow().iter().filter(|bytes| **bytes > 0).count();
        assert!(pieces >= (expected >> 21) as usize, "{shutdown:?}: progress was reported only {pieces} times");
    }
}

#[test]
fn the_high_watermark_of_an_earlier_partition_of_the_same_name_is_not_believed() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(3, 2);
    let known = |rig: &Rig, high_watermark| {
        let opening = LogOpening {
            fs: Arc::new(rig.fs.clone()),
            directory: PathBuf::from(DIRECTORY),
            topic_id: TOPIC_ID,
            config: Arc::default(),
            shutdown: PreviousShutdown::Unclean,
            recovery_point: 0,
            high_watermark,
            now: NOW,
        };
        opening.open(&|_| ()).unwrap().0.known_high_watermark()
    };
    rig.log.flush(NOW).unwrap();
    rig.fs.kill();
    assert_eq!(known(&rig, 4), 0, "the checkpoint file was not written since the log was created");
    rig.open_again(false, 0);
    rig.log.flush(NOW).unwrap();
    rig.log.on_recovery_point_checkpointed(6).unwrap();
    rig.fs.kill();
    assert_eq!((known(&rig, 4), known(&rig, 100)), (4, 6));
}

#[test]
fn a_second_truncation_does_not_revive_checkpointed_offsets() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(10, 1);
    rig.log.flush(NOW).unwrap();
    rig.log.on_recovery_point_checkpointed(10).unwrap();
    rig.log.truncate_to(2).unwrap();
    rig.append_batches(6, 1);
    rig.log.flush(NOW).unwrap();
    rig.log.truncate_to(7).unwrap();
    rig.fs.crash();
    rig.open_again(false, 10);
    rig.log.restore_compacted_upto(10);
    assert_eq!((rig.log.compacted_upto(), rig.log.log_end_offset()), (2, 7));
}

#[test]
fn opening_a_small_log_opens_its_directory_and_each_file_once() {
    for batches in [0, 1, 100] {
        let mut rig = Rig::new(LogConfig::default());
        rig.append_batches(batches, 1);
        rig.log.close(NOW).unwrap();
        rig.fs.set_handles_left(1 + rig.file_names("").len() as u64);
        rig.open_again(true, batches as i64);
        assert_eq!(rig.log.log_end_offset(), batches as i64);
    }
}

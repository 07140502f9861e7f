//! The journal continues a segment whose last block is unreadable.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{LogError, LogOpening, PreviousShutdown};

use super::{GENERATION, NOW, TOPIC_ID, World, compacted, open_log, read_all, replay};

const SEGMENT: &str = "/data/t-0/00000000000000000000.log";

fn opening(fs: &MemoryFs) -> LogOpening {
    LogOpening {
        fs: Arc::new(fs.clone()),
        directory: "/data/t-0".into(),
        topic_id: TOPIC_ID,
        config: Arc::new(compacted()),
        shutdown: PreviousShutdown::Unclean,
        recovery_point: 0,
        high_watermark: 0,
        now: NOW,
    }
}

fn crash_with_bad_block(fs: &MemoryFs) {
    fs.crash();
    fs.set_bad_block(Path::new(SEGMENT), 0..4096).expect("it exists");
}

#[test]
fn a_bad_block_keeps_only_its_own_log_closed_and_loses_nothing_if_it_passes() {
    for skip in 0..30 {
        let fs = World::journalled().fs;
        crash_with_bad_block(&fs);
        fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::PowerCut });
        drop(replay(&fs));
        for _ in 0..2 {
            crash_with_bad_block(&fs);
            let files = replay(&fs).expect("replayed");
            assert_eq!(files.read_generation().expect("read"), GENERATION);
            assert_eq!(open_log(&files, 1, 0).expect("opened").log_end_offset(), 4);
            let opened = opening(&fs).open_for_repair(&|_| (), Path::new("/data/quarantine")).map(drop);
            assert!(matches!(&opened, Err(LogError::Storage(error)) if error.is_unreadable()), "{opened:?}");
        }
        fs.set_bad_block(Path::new(SEGMENT), 0..0).expect("it exists");
        for may_lose_end in [skip % 2 == 0, false] {
            let opened = if may_lose_end { opening(&fs).open_incomplete() } else { opening(&fs).open(&|_| ()) };
            assert_eq!(read_all(&opened.expect("opened").0).len(), 4);
            fs.crash();
        }
    }
}

#[test]
fn an_elected_replica_opens_despite_a_lasting_bad_block() {
    let fs = World::journalled().fs;
    crash_with_bad_block(&fs);
    drop(replay(&fs).expect("replayed"));
    let is_deferred = || fs.exists(Path::new("/data/t-0/unreplayed-journal.tmp")).expect("checked");
    assert!(is_deferred());
    drop(opening(&fs).open_incomplete().expect("opened"));
    assert!(!is_deferred());
}

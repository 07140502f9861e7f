//! Restarts after a failed sync, whose data stays in the page cache and is not on the disk.

use std::io::ErrorKind;

use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_log::{LogConfig, LogError, PreviousShutdown};

use super::repair::opening;
use super::rig::{NOW, Rig, batch, producer_batch, small_segments};

const SEGMENT: &str = "00000000000000000000.log";

/// Flushes the log, and fails the sync that follows `skip` others. Returns whether the flush had that many syncs.
pub fn fail_flush(rig: &mut Rig, skip: u64) -> bool {
    rig.fs.inject(FaultPlan { target: FaultTarget::Sync, skip, fault: Fault::Error(ErrorKind::Other) });
    let has_failed = rig.log.flush(NOW).is_err();
    assert_eq!(rig.fs.disarm(), has_failed);
    has_failed
}

#[test]
fn the_simulated_disk_stores_the_data_of_a_failed_sync_only_if_it_is_written_again() {
    let mut rig = Rig::new(LogConfig::default());
    rig.replace("file", b"");
    rig.log.flush(NOW).unwrap();
    rig.replace("file", b"abcd");
    rig.fs.inject(FaultPlan { target: FaultTarget::Sync, skip: 0, fault: Fault::Error(ErrorKind::Other) });
    rig.file("file").sync_data().unwrap_err();
    rig.fs.kill();
    rig.file("file").write_all_at(b"b", 1).unwrap();
    rig.file("file").sync_data().unwrap();
    assert_eq!(rig.content("file"), b"abcd");
    rig.fs.crash();
    assert_eq!(rig.content("file"), b"\0b\0\0");
}

#[test]
fn after_a_restart_and_a_flush_the_disk_has_every_file() {
    for (flushed, unflushed) in (0..10).flat_map(|flushed| [0, 1, 9].map(|unflushed| (flushed, unflushed))) {
        for skip in 0.. {
            let mut rig = Rig::new(small_segments());
            for sequence in 0..flushed + unflushed {
                rig.append(producer_batch(7, 0, sequence, 1), sequence / 3);
                if sequence < flushed {
                    rig.log.flush(NOW).unwrap();
                }
            }
            let recovery_point = rig.log.recovery_point();
            rig.log.on_recovery_point_checkpointed(recovery_point).unwrap();
            if !fail_flush(&mut rig, skip) {
                break;
            }
            rig.fs.kill();
            rig.open_synced(recovery_point);
            rig.append(batch(1, 0), rig.log.latest_epoch().map_or(0, |epoch| epoch.0));
            rig.log.flush(NOW).unwrap();
            let cached = Vec::from_iter(rig.file_names("").into_iter().map(|name| (rig.content(&name), name)));
            rig.fs.crash();
            for (content, name) in cached {
                assert_eq!(rig.content(&name), content, "{name}, with {flushed} + {unflushed} batches, sync {skip}");
            }
        }
    }
}

#[test]
fn a_page_that_the_kernel_drops_during_recovery_never_counts_as_flushed() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(1, 9);
    assert!(fail_flush(&mut rig, 0));
    rig.fs.kill();
    let drop_page = |_| rig.file(SEGMENT).write_all_at(&[0; 50], 100).unwrap();
    let opened = opening(&rig, PreviousShutdown::Unclean, 0).open(&drop_page);
    assert!(matches!(opened, Err(LogError::Storage(_))), "{opened:?}");
    rig.open_again(false, 0);
    assert_eq!(rig.log.log_end_offset(), 0);
}

#[test]
fn a_log_that_ends_at_its_recovery_point_is_not_written_again() {
    for batches in [0, 3] {
        let mut rig = Rig::new(LogConfig::default());
        rig.append_batches(batches, 1);
        let recovery_point = rig.log.flush(NOW).unwrap();
        rig.log.on_recovery_point_checkpointed(recovery_point).unwrap();
        rig.fs.kill();
        let before = rig.fs.changes();
        rig.open_synced(recovery_point);
        assert_eq!(rig.fs.changes() - before, 1, "only the volume is synced");
        assert!(rig.log.is_flushed());
    }
}

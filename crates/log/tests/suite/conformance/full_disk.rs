//! A full disk: no partial write remains, and the log continues once there is space.

use std::path::Path;

use raftsman_log::fs::FileSystem;
use raftsman_log::{AppendError, LogConfig};
use raftsman_types::LeaderEpoch;

use super::rig::{DIRECTORY, NOW, Rig, batch, producer_batch, small_segments};

/// Varies the free disk space, so that the disk fills up during appends, rolls, index writes and snapshots.
#[test]
fn a_log_stays_valid_wherever_the_disk_becomes_full() {
    // Half of the runs use preallocation. A failed preallocation must not prevent appends.
    for (space, preallocate) in (0..4_000).step_by(13).map(|space| (space, space % 2 == 0)) {
        let mut rig = Rig::new(LogConfig { preallocate, ..small_segments() });
        let used = used_bytes(&rig);
        rig.fs.set_capacity(Some(used + space));
        let mut appended = 0;
        loop {
            let next =
                if appended % 3 == 0 { producer_batch(7, 0, appended / 3, 1) } else { batch(1, i64::from(appended)) };
            match rig.log.append_as_leader(next, LeaderEpoch(0), NOW) {
                Ok(info) => assert_eq!(info.first_offset, i64::from(appended)),
                Err(AppendError::Storage(error)) if error.is_out_of_space() => break,
                Err(other) => panic!("with {space} bytes: {other}"),
            }
            appended += 1;
            assert!(appended < 1_000, "the disk never fills");
        }
        assert!(rig.log.offline_error().is_none(), "with {space} bytes");
        assert_eq!(rig.log.log_end_offset(), i64::from(appended), "with {space} bytes");
        assert_eq!(rig.all().len() as i32, appended, "reads go on");
        let log_bytes: u64 = rig.file_names(".log").iter().map(|name| rig.content(name).len() as u64).sum();
        assert_eq!(log_bytes, rig.log.size_in_bytes(), "with {space} bytes: half a batch is left");
        assert_eq!(rig.file_names(".tmp"), [""; 0], "with {space} bytes: half a file is left");

        rig.fs.set_capacity(None);
        let next =
            if appended % 3 == 0 { producer_batch(7, 0, appended / 3, 1) } else { batch(1, i64::from(appended)) };
        rig.append(next, 0);
        let all = rig.all();
        rig.fs.kill();
        rig.open_again(false, 0);
        assert_eq!(rig.all(), all, "with {space} bytes");
    }
}

#[test]
fn retention_makes_space_on_a_full_disk() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(20, 2);
    let end = rig.log.log_end_offset();
    rig.fs.set_capacity(Some(0));
    rig.config.retention_ms = 1;
    rig.log.set_config(rig.config.clone());
    let segments = rig.log.segment_count();
    let later = raftsman_types::WallTime(NOW.0 + 1_000_000);
    let deleted = rig.log.delete_old_segments(end, later, &|_| false).expect("deleting needs no disk space");
    // The active segment has expired too, but is kept: deleting it would require creating a new one on a full disk.
    assert_eq!((deleted.segments, rig.log.segment_count()), (segments - 1, 1));
    assert!(rig.log.offline_error().is_none());
    rig.fs.set_capacity(None);
    let deleted = rig.log.delete_old_segments(end, later, &|_| false).expect("there is room");
    assert_eq!((deleted.segments, rig.log.log_start_offset()), (1, end));
}

#[test]
fn a_leader_epoch_can_start_on_a_full_disk() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(2, 1);
    rig.log.flush(NOW).expect("flushed");
    rig.fs.set_capacity(Some(0));
    rig.log.assign_epoch_start(LeaderEpoch(5), 2).expect("nothing is written");
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(5)));
    assert!(rig.log.append_as_leader(batch(1, 2), LeaderEpoch(5), NOW).is_err());
    assert!(rig.log.offline_error().is_none());
    rig.fs.set_capacity(None);
    rig.append(batch(1, 2), 5);
    rig.log.flush(NOW).expect("there is room");
    rig.fs.crash();
    rig.open_again(false, 2);
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(5)));
}

#[test]
fn a_segment_can_start_without_preallocated_space() {
    let mut rig = Rig::new(LogConfig { preallocate: true, ..small_segments() });
    let (capacity, tight) = (1 << 40, 400);
    rig.fs.set_capacity(Some(capacity));
    let free = |rig: &Rig| rig.fs.space(Path::new(DIRECTORY)).expect("known").free;
    let used = capacity - free(&rig);
    assert!(used >= 600, "{used}: space is reserved");
    rig.fs.set_capacity(Some(used + tight));
    let mut appended = 0;
    while rig.log.append_as_leader(batch(1, appended), LeaderEpoch(0), NOW).is_ok() {
        appended += 1;
        assert!(appended < 100, "the disk never fills");
    }
    assert!(rig.log.segment_count() > 1 && rig.log.offline_error().is_none());
    // The appends used up the free space, which shows that the failed preallocation released what it had reserved.
    let unused = free(&rig);
    assert!(unused < 80, "{unused} bytes are enough for another batch");
    assert_eq!(used + tight - unused, used_bytes(&rig));
}

fn used_bytes(rig: &Rig) -> u64 {
    let entries = rig.fs.list(Path::new(DIRECTORY)).expect("a listing");
    entries.iter().map(|entry| entry.length).sum()
}

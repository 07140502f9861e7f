//! Leader epochs, which replicas compare to find where their logs diverge.

use raftsman_log::{AppendError, LogConfig, LogError};
use raftsman_types::{LeaderEpoch, Offset};

use super::rig::{NOW, Rig, batch, stored_batch};

fn ask(rig: &Rig, epoch: i32) -> Option<(i32, Offset)> {
    rig.log.end_offset_for(LeaderEpoch(epoch)).map(|(epoch, end)| (epoch.0, end))
}

#[test]
fn an_epoch_touches_no_file_before_its_first_batch() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(3, 2);
    rig.log.flush(NOW).expect("flushed");
    let before = rig.fs.changes();
    rig.log.assign_epoch_start(LeaderEpoch(3), 6).expect("assigned");
    rig.log.truncate_to(6).expect("truncated");
    rig.log.assign_epoch_start(LeaderEpoch(4), 6).expect("assigned");
    assert_eq!((ask(&rig, 0), ask(&rig, 4)), (Some((0, 6)), Some((4, 6))));
    assert!(rig.log.begin_flush().is_none());
    assert_eq!(rig.fs.changes(), before);
    rig.append(batch(1, 0), 4);
    assert_eq!(rig.fs.changes(), before + 2, "one write for the epoch and one for the batch");
    assert_eq!(rig.content("leader-epoch-checkpoint"), b"0\n2\n0 0\n4 6\n");
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(4)));
}

#[test]
fn epoch_zero_is_known_after_recovery() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(2, 1);
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!((rig.log.latest_epoch(), ask(&rig, 0)), (Some(LeaderEpoch(0)), Some((0, 2))));
}

#[test]
fn a_truncation_at_the_end_still_removes_epochs() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(2, 1);
    rig.log.assign_epoch_start(LeaderEpoch(3), 2).expect("assigned");
    rig.log.truncate_to(2).expect("truncated");
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(0)));
    rig.restart();
    assert_eq!(rig.log.latest_epoch(), Some(LeaderEpoch(0)));
}

#[test]
fn an_epoch_removed_at_the_end_is_gone_for_good_when_records_follow() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append_batches(2, 1);
    rig.log.close(NOW).expect("closed");
    // Kafka and earlier Raftsman releases also store epochs that have no batches, such as epoch 3 here.
    rig.replace("leader-epoch-checkpoint", b"0\n2\n0 0\n3 2\n");
    rig.open_again(true, 2);
    rig.log.truncate_to(2).expect("truncated");
    // The truncation does not rewrite `leader-epoch-checkpoint`. The next append rewrites it.
    assert_eq!(rig.content("leader-epoch-checkpoint"), b"0\n2\n0 0\n3 2\n");
    rig.append(batch(1, 0), 0);
    assert_eq!(rig.content("leader-epoch-checkpoint"), b"0\n1\n0 0\n");
}

#[test]
fn stale_leaders_are_rejected() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(batch(1, 0), 5);
    let error = rig.log.append_as_leader(batch(1, 1), LeaderEpoch(4), NOW).expect_err("stale");
    assert!(matches!(error, AppendError::StaleLeaderEpoch { .. }), "{error}");
    let error = rig.log.assign_epoch_start(LeaderEpoch(4), 1).expect_err("stale");
    assert!(matches!(error, LogError::StaleLeaderEpoch { .. }), "{error}");
    let error = rig.log.append_as_follower(stored_batch(1, 1, 4), NOW).expect_err("stale");
    assert!(matches!(error, AppendError::StaleLeaderEpoch { .. }), "{error}");
    let error = rig.log.assign_epoch_start(LeaderEpoch(6), 9).expect_err("not the end");
    assert!(matches!(error, LogError::OffsetOutOfRange { offset: 9, start: 0, end: 1 }), "{error}");
    rig.log.assign_epoch_start(LeaderEpoch(5), 1).expect("the same epoch goes on");
    assert_eq!(rig.all().len(), 1);
}

#[test]
fn the_file_is_rebuilt_when_it_is_lost_or_broken() {
    let contents: [Option<&[u8]>; 6] =
        [None, Some(b""), Some(b"7\n0\n"), Some(b"0\n1\n3 9\n5 2\n"), Some(b"0\n2\n3 9\n5 2\n"), Some(b"0\n1\nx y\n")];
    for content in contents {
        let mut rig = Rig::new(LogConfig::default());
        for epoch in [0, 0, 2, 5] {
            rig.append(batch(2, 0), epoch);
        }
        rig.log.close(NOW).expect("closed");
        match content {
            Some(content) => rig.replace("leader-epoch-checkpoint", content),
            None => {
                let path = std::path::Path::new(super::rig::DIRECTORY).join("leader-epoch-checkpoint");
                raftsman_log::fs::FileSystem::remove_file(&rig.fs, &path).expect("removed");
            }
        }
        rig.open_again(true, 8);
        assert_eq!((ask(&rig, 0), ask(&rig, 3), ask(&rig, 5)), (Some((0, 4)), Some((2, 6)), Some((5, 8))));
    }
}

/// Truncates a follower as in KIP-595, and returns the number of truncations. In each round, the leader reports where
/// the follower's last epoch ends in the leader's log, and the follower truncates if it has diverged.
fn converge(leader: &Rig, follower: &mut Rig) -> usize {
    for round in 0.. {
        assert!(round < 20, "the loop must end");
        let end = follower.log.log_end_offset();
        let Some(last) = follower.log.latest_epoch().filter(|_| end > follower.log.log_start_offset()) else {
            return round;
        };
        let (epoch, leader_end) = leader.log.end_offset_for(last).expect("the leader knows epochs");
        if epoch == last && leader_end >= end {
            return round;
        }
        let own_end = follower.log.end_offset_for(epoch).map_or(end, |(_, end)| end);
        follower.log.truncate_to(own_end.min(leader_end)).expect("truncated");
    }
    unreachable!()
}

/// Each `Shape` lists the leader's `(epoch, batch count)` pairs, the follower's pairs, and the offset up to which the
/// two logs agree.
#[test]
fn diverged_logs_find_their_common_point_whatever_the_shape() {
    type Shape = (&'static [(i32, usize)], &'static [(i32, usize)], Offset);
    let shapes: [Shape; 8] = [
        (&[(1, 5)], &[(1, 5)], 5),
        (&[(1, 5)], &[(1, 3)], 3),
        (&[(1, 5)], &[(1, 8)], 5),
        (&[(1, 5), (3, 4)], &[(1, 5), (2, 4)], 5),
        (&[(1, 5), (3, 4)], &[(1, 7), (2, 4)], 5),
        (&[(1, 7), (3, 4)], &[(1, 5), (2, 4)], 5),
        (&[(1, 5), (2, 4), (5, 9)], &[(1, 5), (3, 1), (4, 7)], 5),
        (&[(2, 5), (5, 9)], &[(1, 5), (3, 1), (4, 7)], 0),
    ];
    for (leader_epochs, follower_epochs, common) in shapes {
        let fill = |epochs: &[(i32, usize)]| {
            let mut rig = Rig::new(super::rig::small_segments());
            for (epoch, count) in epochs {
                for _ in 0..*count {
                    let end = rig.log.log_end_offset();
                    rig.append(batch(1, end * 100 + i64::from(*epoch)), *epoch);
                }
            }
            rig
        };
        let (leader, mut follower) = (fill(leader_epochs), fill(follower_epochs));
        converge(&leader, &mut follower);
        assert_eq!(follower.log.log_end_offset(), common, "{leader_epochs:?} {follower_epochs:?}");
        let copied = leader.log.read(common, 1 << 20, Offset::MAX, true).expect("readable");
        for chunk in copied.chunks {
            follower.log.append_as_follower(chunk, NOW).expect("copied");
        }
        assert_eq!(follower.all(), leader.all());
        assert_eq!(follower.log.latest_epoch(), leader.log.latest_epoch());
    }
}

#[test]
fn a_higher_log_start_removes_old_epochs() {
    let mut rig = Rig::new(LogConfig::default());
    for epoch in [0, 1, 1, 4] {
        rig.append(batch(2, 0), epoch);
    }
    rig.log.advance_log_start_offset(3, NOW).expect("advanced");
    assert_eq!((rig.log.epoch_of(2), rig.log.epoch_of(3)), (None, Some(LeaderEpoch(1))));
    assert_eq!(ask(&rig, 0), Some((0, 3)), "that data is gone; what there is begins at 3");
    assert_eq!(ask(&rig, 1), Some((1, 6)));
}

/// A power cut can tear an unsynced file anywhere, even within a number.
#[test]
fn a_torn_epoch_file_is_rebuilt() {
    let mut rig = Rig::new(LogConfig::default());
    rig.append(batch(12, 0), 0);
    rig.append(batch(1, 1), 1);
    rig.log.flush(NOW).expect("flushed");
    assert_eq!(rig.content("leader-epoch-checkpoint"), b"0\n2\n0 0\n1 12\n");
    rig.replace("leader-epoch-checkpoint", b"0\n2\n0 0\n1 1");
    rig.open_again(false, 0);
    assert_eq!(rig.log.end_offset_for(LeaderEpoch(0)), Some((LeaderEpoch(0), 12)));
    assert_eq!(rig.all().len(), 2);
}

/// If an offset gap precedes the first batch of an epoch, the epoch starts at the beginning of the gap. Otherwise the
/// previous epoch would include the gap, and a former leader would keep its uncommitted records at those offsets.
#[test]
fn an_epoch_starts_before_a_compaction_gap() {
    let mut rig = Rig::new(LogConfig::default());
    rig.log.append_as_follower(stored_batch(2, 0, 0), NOW).expect("copied");
    rig.log.append_as_follower(stored_batch(1, 7, 1), NOW).expect("copied");
    assert_eq!((ask(&rig, 0), ask(&rig, 1)), (Some((0, 2)), Some((1, 8))));
}

#[test]
fn a_torn_epoch_file_causes_no_scan_of_the_log() {
    let mut rig = Rig::new(LogConfig { segment_bytes: 1 << 20, ..LogConfig::default() });
    let records = batch(100, 0);
    for number in 0..8000 {
        rig.append(records.clone(), number / 3000);
    }
    let end = rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(end).expect("noted");
    let intact = "0\n3\n0 0\n1 300000\n2 600000\n";
    for torn in [intact.replace("\n3\n", "\n4\n"), format!("{intact}\0\0\0"), "\0".repeat(30), String::new()] {
        rig.replace("leader-epoch-checkpoint", torn.as_bytes());
        let before = rig.fs.read_bytes();
        rig.open_again(false, end);
        let read = rig.fs.read_bytes() - before;
        assert!(read < rig.log.size_in_bytes() / 4, "{read} of {} bytes were read", rig.log.size_in_bytes());
        rig.log.flush(NOW).expect("flushed");
        assert_eq!(rig.content("leader-epoch-checkpoint"), intact.as_bytes());
    }
}

proptest::proptest! {
    #[test]
    fn a_lost_epoch_file_is_rebuilt_exactly(batches in proptest::collection::vec((0..9i64, 1..4usize, 0..9i32), 1..30)) {
        let mut rig = Rig::new(super::rig::small_segments());
        let mut epoch = 0;
        for (gap, records, step) in batches {
            epoch += (step - 6).max(0);
            let base_offset = rig.log.log_end_offset() + (gap - 5).max(0);
            rig.log.append_as_follower(stored_batch(records, base_offset, epoch), NOW).expect("copied");
        }
        rig.log.close(NOW).expect("closed");
        let intact = rig.content("leader-epoch-checkpoint");
        rig.replace("leader-epoch-checkpoint", b"");
        rig.restart();
        rig.log.flush(NOW).expect("flushed");
        assert_eq!(rig.content("leader-epoch-checkpoint"), intact);
    }
}

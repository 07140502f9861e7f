//! Which batches a follower accepts and which it rejects.

use std::io::ErrorKind;

use bytes::{Bytes, BytesMut};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_log::{AppendError, LogConfig};
use raftsman_types::Offset;

use super::rig::{NOW, Rig, stored_batch};

#[test]
fn batches_must_continue_the_log() {
    let mut rig = Rig::new(LogConfig::default());
    rig.log.append_as_follower(stored_batch(3, 0, 0), NOW).expect("copied");
    for wrong in [0, 2] {
        let error = rig.log.append_as_follower(stored_batch(1, wrong, 0), NOW).expect_err("refused");
        assert!(matches!(error, AppendError::UnexpectedOffset { expected: 3, got } if got == wrong), "{error}");
    }
    let back = Bytes::from([stored_batch(2, 3, 0), stored_batch(1, 4, 0)].concat());
    assert!(rig.log.append_as_follower(back, NOW).is_err());
    assert_eq!(rig.log.log_end_offset(), 3, "all or nothing");
    let two = Bytes::from([stored_batch(1, 3, 0), stored_batch(2, 4, 1)].concat());
    let info = rig.log.append_as_follower(two.clone(), NOW).expect("copied");
    assert_eq!((info.first_offset, info.last_offset, info.bytes), (3, 5, two));
}

#[test]
fn batches_of_several_epochs_are_accepted_again_after_a_full_disk() {
    let batches = Bytes::from([stored_batch(1, 1, 1), stored_batch(1, 2, 2)].concat());
    for skip in 0.. {
        let mut rig = Rig::new(LogConfig::default());
        rig.log.append_as_follower(stored_batch(1, 0, 0), NOW).expect("copied");
        rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::Error(ErrorKind::StorageFull) });
        if rig.log.append_as_follower(batches.clone(), NOW).is_ok() {
            return assert!(skip > 1);
        }
        rig.fs.disarm();
        rig.log.append_as_follower(batches.clone(), NOW).unwrap_or_else(|error| panic!("{skip} changes: {error}"));
        assert_eq!(rig.log.log_end_offset(), 3);
    }
}

#[test]
fn compacted_logs_may_have_gaps() {
    // Gaps are accepted whatever `cleanup.policy` is now, because the log may have been compacted in the past.
    let mut rig = Rig::new(LogConfig::default());
    rig.log.append_as_follower(stored_batch(1, 2, 0), NOW).expect("copied");
    rig.log.append_as_follower(stored_batch(1, 7, 0), NOW).expect("copied");
    assert!(rig.log.append_as_follower(stored_batch(1, 7, 0), NOW).is_err());
    let data = rig.log.read(3, 1_000, Offset::MAX, true).expect("readable");
    assert_eq!(data.next_offset, 8);
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!(rig.log.log_end_offset(), 8);
}

#[test]
fn corrupt_bytes_are_rejected() {
    let good = stored_batch(2, 0, 0);
    for at in 16..good.len() {
        let mut rig = Rig::new(LogConfig::default());
        let mut bytes = BytesMut::from(&good[..]);
        bytes[at] ^= 0x10;
        assert!(rig.log.append_as_follower(bytes.freeze(), NOW).is_err(), "byte {at}");
        assert!(rig.log.append_as_follower(good.slice(..at), NOW).is_err(), "cut at {at}");
        assert_eq!(rig.log.log_end_offset(), 0);
    }
    let mut rig = Rig::new(LogConfig::default());
    assert!(rig.log.append_as_follower(Bytes::new(), NOW).is_err());
    assert!(rig.log.append_as_leader(Bytes::new(), raftsman_types::LeaderEpoch(0), NOW).is_err());
}

#[test]
fn an_empty_log_that_starts_within_a_batch_accepts_the_whole_batch() {
    let mut rig = Rig::new(LogConfig::default());
    rig.log.reset_to(102).expect("reset");
    rig.log.append_as_follower(stored_batch(5, 100, 3), NOW).expect("copied");
    assert_eq!((rig.log.log_start_offset(), rig.log.log_end_offset()), (102, 105));
    assert_eq!(rig.log.read(102, 1_000, Offset::MAX, true).expect("readable").next_offset, 105);
    assert!(rig.log.read(101, 1_000, Offset::MAX, true).is_err());
    // A log that is not empty rejects a batch that begins below its end offset.
    assert!(rig.log.append_as_follower(stored_batch(5, 103, 3), NOW).is_err());
}

/// The batches of a compacted log have offset gaps. After a truncation to an offset within a gap, the log ends at the
/// last batch before the gap, even after a restart.
#[test]
fn a_truncation_within_a_gap_ends_the_log_at_the_last_batch() {
    for clean in [true, false] {
        let mut rig = Rig::new(LogConfig::default());
        for base_offset in [0, 20] {
            rig.log.append_as_follower(stored_batch(10, base_offset, 0), NOW).expect("continues");
        }
        rig.log.flush(NOW).expect("flushed");
        assert_eq!(rig.log.truncate_to(15).expect("cut"), 10);
        rig.log.flush(NOW).expect("flushed");
        let recovery_point = rig.log.recovery_point();
        if clean {
            rig.log.close(NOW).expect("closed");
        }
        rig.open_again(clean, recovery_point);
        assert_eq!((rig.log.log_end_offset(), recovery_point), (10, 10), "clean: {clean}");
    }
}

//! Regression tests for the kinds of corruption that the randomized test (`crate::corruption`) has found.

use std::path::Path;

use raftsman_log::fs::FileSystem;
use raftsman_log::{LogConfig, LogError, ReadError};
use raftsman_types::{LeaderEpoch, Offset};

use super::rig::{DIRECTORY, NOW, Rig, batch, marker, producer_batch, small_segments, stored_batch};

const FIRST: &str = "00000000000000000000.log";

/// Segments of a few batches with two records each, all flushed and checkpointed.
fn filled() -> Rig {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(30, 2);
    rig.log.close(NOW).expect("closed");
    rig.log.on_recovery_point_checkpointed(rig.log.recovery_point()).expect("noted");
    rig
}

fn flip(rig: &Rig, name: &str, at: u64, mask: u8) {
    let byte = rig.content(name)[at as usize];
    rig.file(name).write_all_at(&[byte ^ mask], at).expect("written");
}

fn remove(rig: &Rig, name: &str) {
    rig.fs.remove_file(&Path::new(DIRECTORY).join(name)).expect("removed");
}

fn batch_bytes(rig: &Rig) -> u64 {
    rig.all()[0].size_in_bytes() as u64
}

/// A batch's base offset is not covered by its CRC. If corruption raises a base offset, the next batch seems out of
/// order. The raised offset also makes that point seem to be above the recovery point, where torn writes are expected.
/// Recovery must still not truncate the following batches, which were flushed.
#[test]
fn a_raised_batch_offset_does_not_truncate_flushed_data() {
    let mut rig = filled();
    let last = rig.file_names(".log").pop().expect("segments");
    let expected: Offset = last[..20].parse().expect("an offset");
    flip(&rig, &last, 6, 1);
    let error = rig.try_open(false, 60).expect_err("it is flushed");
    assert!(matches!(error, LogError::CorruptBelowRecoveryPoint { offset, .. } if offset == expected), "{error}");
    assert!(error.to_string().contains("restores the records"), "{error}");
    // After a clean shutdown the log is not scanned; reading the batch reports the corruption.
    rig.open_again(true, 60);
    assert_eq!(rig.log.log_end_offset(), 60);
    let error = rig.log.read(expected, 1, Offset::MAX, true).expect_err("damage");
    assert!(matches!(error, ReadError::Corrupt { .. }), "{error}");
}

/// If a batch above the recovery point is corrupt, recovery must truncate the log at that batch, not at the next one.
#[test]
fn truncation_starts_at_the_invalid_batch() {
    let mut rig = Rig::new(raftsman_log::LogConfig::default());
    rig.append_batches(5, 2);
    let at = 2 * batch_bytes(&rig);
    flip(&rig, FIRST, at + 6, 1);
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!((rig.log.log_end_offset(), rig.all().len()), (4, 2));
    // Truncation also starts at a batch whose leader epoch was corrupted to an epoch that the log never had.
    let mut rig = Rig::new(raftsman_log::LogConfig::default());
    rig.append_batches(5, 2);
    flip(&rig, FIRST, at + 14, 1);
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!((rig.log.log_end_offset(), rig.log.latest_epoch()), (4, Some(LeaderEpoch(0))));
}

#[test]
fn segments_after_one_with_extra_bytes_are_kept() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(12, 2);
    let before = rig.all();
    rig.fs.kill();
    let file = rig.file(FIRST);
    file.write_all_at(b"something else", file.length().expect("a length")).expect("written");
    let recovery = rig.open_again(false, 0);
    assert_eq!((recovery.truncated_bytes, rig.all()), (14, before));
}

#[test]
fn reads_never_return_a_corrupt_batch() {
    let size = batch_bytes(&filled());
    // Corrupt each byte of the second batch in turn. Skip the length field, which would affect the following batches.
    for at in (0..size).filter(|at| !(8..12).contains(at)) {
        let mut rig = filled();
        flip(&rig, FIRST, size + at, 4);
        rig.open_again(true, 60);
        let corrupt = |from: Offset| match rig.log.read(from, 10_000, Offset::MAX, true) {
            Err(error @ ReadError::Corrupt { .. }) => error.error_code().name() == "CORRUPT_MESSAGE",
            other => panic!("byte {at}, from {from}: {other:?}"),
        };
        assert!(corrupt(2) && corrupt(3), "byte {at}");
        // The batches before the corruption and those in other segments are still readable.
        let front = rig.log.read(0, 10_000, Offset::MAX, true).expect("the first batch is good");
        assert_eq!((front.next_offset, front.len() as u64), (2, size), "byte {at}");
        let next: Offset = rig.file_names(".log")[1][..20].parse().expect("an offset");
        assert_eq!(rig.log.read(next, 1, Offset::MAX, true).expect("another segment").next_offset, next + 2);
    }
}

#[test]
#[ignore = "slow"]
fn a_wrong_index_entry_does_not_change_the_result() {
    let names = |rig: &Rig| [rig.file_names(".index"), rig.file_names(".timeindex")].concat();
    for name in names(&filled()) {
        for at in 0..filled().content(&name).len() as u64 {
            let mut rig = filled();
            let expected = rig.all();
            flip(&rig, &name, at, 0x10);
            rig.open_again(true, 60);
            assert_eq!(rig.all(), expected, "{name} at {at}");
            for from in 0..60 {
                let read = rig.log.read(from, 1, Offset::MAX, true).expect("readable");
                assert_eq!(read.next_offset, from / 2 * 2 + 2, "{name} at {at}");
                let found = rig.log.offset_for_timestamp(NOW.0 + from).expect("readable");
                let expected = (from <= 58).then(|| (from + 1) / 2 * 2);
                assert_eq!(found.map(|(offset, ..)| offset), expected, "{name} at {at}");
            }
        }
    }
}

#[test]
fn a_missing_first_segment_is_reported() {
    for clean in [true, false] {
        let mut rig = filled();
        remove(&rig, FIRST);
        let error = rig.try_open(clean, 60).expect_err("it is gone");
        assert!(matches!(error, LogError::CorruptBelowRecoveryPoint { offset: 0, .. }), "{error}");
        // If the log start offset was advanced past the first segment, the log opens without that segment.
        rig = filled();
        rig.log.advance_log_start_offset(20, NOW).expect("advanced");
        rig.fs.kill();
        rig.open_again(clean, 60);
        assert!(rig.log.log_start_offset() > 0);
    }
}

/// The clean shutdown marker is trusted only if the log ends at its recovery point.
#[test]
fn a_clean_shutdown_marker_counts_only_at_the_recovery_point() {
    let mut rig = filled();
    rig.append(batch(2, 99), 0);
    rig.fs.kill();
    let last = rig.file_names(".log").pop().expect("segments");
    let length = rig.content(&last).len() as u64;
    flip(&rig, &last, length - 1, 1);
    let recovery = rig.open_again(true, 60);
    assert!(recovery.scanned_bytes > 0);
    assert_eq!(rig.log.log_end_offset(), 60);
}

#[test]
fn a_lost_index_of_aborted_transactions_is_rebuilt() {
    let with_transactions = || {
        let mut rig = Rig::new(small_segments());
        for round in 0..6 {
            let data = raftsman_records::BatchBuilder::new(raftsman_records::Compression::None);
            let ids = (raftsman_types::ProducerId(5), raftsman_types::ProducerEpoch(0));
            let mut data = data.producer(ids.0, ids.1, round).transactional(true);
            data.append(NOW.0, Some(b"k"), Some(b"aborted"), &[]);
            rig.append(data.build(0, LeaderEpoch(0)), 0);
            rig.append_batches(1, 2);
            rig.append(marker(5, 0, false), 0);
        }
        rig.log.close(NOW).expect("closed");
        rig.log.on_recovery_point_checkpointed(rig.log.recovery_point()).expect("noted");
        rig
    };
    let rig = with_transactions();
    let end = rig.log.log_end_offset();
    let expected = rig.log.aborted_transactions(0, end).expect("read");
    assert_eq!(expected.len(), 6);
    let names = rig.file_names(".txnindex");
    assert!(names.len() > 2, "{names:?}");
    for name in &names {
        for corruption in 0..4 {
            let mut rig = with_transactions();
            let content = rig.content(name);
            match corruption {
                0 => remove(&rig, name),
                1 => rig.replace(name, &[]),
                2 => rig.replace(name, &content[..content.len() - 34]),
                _ => flip(&rig, name, 17, 1),
            }
            rig.open_again(true, end);
            assert_eq!(rig.log.aborted_transactions(0, end).expect("read"), expected, "{name}, damage {corruption}");
            rig.restart();
            assert_eq!(
                rig.log.aborted_transactions(0, end).expect("read"),
                expected,
                "{name}, damage {corruption}, later"
            );
            assert_eq!(rig.content(name), content);
        }
    }
    // The index is also rebuilt after a kill, and stays correct after a truncation in the middle of the log.
    let mut rig = with_transactions();
    rig.fs.kill();
    names.iter().for_each(|name| remove(&rig, name));
    rig.open_again(false, 0);
    assert_eq!(rig.log.aborted_transactions(0, end).expect("read"), expected);
    let cut = expected[3].last_offset;
    rig.log.truncate_to(cut).expect("cut");
    assert_eq!(rig.log.aborted_transactions(0, end).expect("read"), expected[..3]);
    rig.restart();
    assert_eq!(rig.log.aborted_transactions(0, end).expect("read"), expected[..3]);
}

#[test]
fn a_producer_snapshot_of_another_offset_is_ignored() {
    let mut rig = Rig::new(small_segments());
    for sequence in 0..20 {
        rig.append(producer_batch(7, 0, sequence, 1), 0);
    }
    rig.log.close(NOW).expect("closed");
    rig.log.on_recovery_point_checkpointed(rig.log.recovery_point()).expect("noted");
    let snapshots = rig.file_names(".snapshot");
    let (older, newest) = (&snapshots[0], snapshots.last().expect("snapshots"));
    assert!(snapshots.len() > 2);
    rig.replace(newest, &rig.content(older));
    rig.open_again(true, 20);
    let again = rig.append(producer_batch(7, 0, 19, 1), 0);
    assert_eq!(again.duplicate_of, Some((19, 19)));
}

/// A follower of a compacted log receives batches with offset gaps between them. Each of its segments must still begin
/// where the previous segment ends, so that recovery can detect a segment that has lost its tail.
#[test]
fn a_followers_segments_are_contiguous_despite_gaps() {
    let follower = || {
        let mut rig = Rig::new(small_segments());
        for i in 0..20 {
            rig.log.append_as_follower(stored_batch(2, i * 7, 0), NOW).expect("appended");
        }
        rig.log.close(NOW).expect("closed");
        rig.log.on_recovery_point_checkpointed(rig.log.recovery_point()).expect("noted");
        rig
    };
    let mut rig = follower();
    let (before, end) = (rig.all(), rig.log.log_end_offset());
    rig.fs.kill();
    rig.open_again(false, end);
    assert_eq!(rig.all(), before);
    let rig = follower();
    let second = rig.file_names(".log")[1].clone();
    let size = before[0].size_in_bytes() as u64;
    rig.file(&second).set_length(size).expect("cut");
    for clean in [true, false] {
        let error = rig.try_open(clean, end).expect_err("its end is lost");
        assert!(matches!(error, LogError::CorruptBelowRecoveryPoint { .. }), "{error}");
    }
}

/// A follower writes `leader-epoch-checkpoint` before the first batch of a new epoch, so the file is complete after a
/// kill.
#[test]
fn a_followers_epoch_file_is_written_before_its_batches() {
    let mut rig = Rig::new(small_segments());
    rig.log.append_as_follower(stored_batch(2, 0, 3), NOW).expect("appended");
    rig.log.append_as_follower(stored_batch(2, 2, 5), NOW).expect("appended");
    assert_eq!(rig.content("leader-epoch-checkpoint"), b"0\n2\n3 0\n5 2\n");
    rig.fs.kill();
    rig.open_again(false, 0);
    assert_eq!((rig.log.log_end_offset(), rig.log.latest_epoch()), (4, Some(LeaderEpoch(5))));
}

/// Creates a segment with four batches of epoch 0 and four of epoch 1, with one record each. Only the first `flushed`
/// batches are flushed.
fn two_epochs(flushed: usize) -> Rig {
    let mut rig = Rig::new(raftsman_log::LogConfig::default());
    for i in 0..8 {
        rig.append(batch(1, i), i32::from(i >= 4));
        if i as usize + 1 == flushed {
            rig.log.flush(NOW).expect("flushed");
            rig.log.on_recovery_point_checkpointed(rig.log.recovery_point()).expect("noted");
        }
    }
    rig
}

/// Corrupts the leader epoch of the last batch before, or the first batch after, an epoch change, so that the batch
/// seems to belong to the other epoch. The CRC does not cover that field, and the epochs are still in order. Only
/// `leader-epoch-checkpoint` reveals the corruption, because it is written before any batch of an epoch.
#[test]
fn a_batch_with_a_neighbouring_epoch_is_detected_after_a_kill() {
    for (at, mask) in [(3, 1), (4, 1)] {
        let rig = two_epochs(6);
        let position = at * batch_bytes(&rig) + 15;
        flip(&rig, FIRST, position, mask);
        rig.fs.kill();
        let error = rig.try_open(false, 6).expect_err("it was flushed");
        let offset_then = at as Offset;
        assert!(
            matches!(error, LogError::CorruptBelowRecoveryPoint { offset, .. } if offset == offset_then),
            "{error}"
        );
        assert!(error.to_string().contains("leader-epoch-checkpoint"), "{error}");

        // If the corrupt batch was not flushed, recovery keeps it and all later batches. Only reading that batch fails.
        let mut rig = two_epochs(0);
        flip(&rig, FIRST, position, mask);
        rig.fs.kill();
        rig.open_again(false, 0);
        assert_eq!(rig.log.log_end_offset(), 8);
        assert_eq!(rig.log.end_offset_for(LeaderEpoch(0)), Some((LeaderEpoch(0), 4)));
        for offset in 0..8 {
            let read = rig.log.read(offset, 1, Offset::MAX, true);
            assert_eq!(read.is_err(), offset == offset_then, "{offset}: {read:?}");
        }
    }
}

/// After a power cut, `leader-epoch-checkpoint` may lack the newest epoch. All batches of that epoch then contradict
/// the file, so recovery rebuilds the file instead of reporting corruption.
#[test]
fn an_outdated_epoch_file_is_rebuilt() {
    let mut rig = two_epochs(4);
    let older = b"0\n1\n0 0\n";
    rig.replace("leader-epoch-checkpoint", older);
    rig.fs.kill();
    rig.open_again(false, 4);
    assert_eq!(rig.log.log_end_offset(), 8);
    assert_eq!(rig.log.end_offset_for(LeaderEpoch(0)), Some((LeaderEpoch(0), 4)));
    assert_eq!(rig.all().len(), 8);
}

/// A segment file was copied to a name with a wrong base offset, in the unflushed part of the log. Recovery removes
/// only the copy, and keeps the segments after it.
#[test]
fn a_misplaced_segment_copy_is_removed_alone() {
    for name_off_by in [-1, 1] {
        let mut rig = Rig::new(small_segments());
        rig.append_batches(30, 2);
        let names = rig.file_names(".log");
        let original = &names[names.len() - 2];
        let base: Offset = original[..20].parse().expect("an offset");
        rig.replace(&format!("{:020}.log", base + name_off_by), &rig.content(original));
        rig.fs.kill();
        let recovery = rig.open_again(false, 0);
        assert_eq!((rig.log.log_end_offset(), recovery.removed_segments), (60, 1), "{name_off_by}");
        assert_eq!(rig.all().len(), 30);
        assert_eq!(rig.file_names(".log"), names);
    }
}

/// The contents of two segment files were exchanged. Within each file, the batches are still valid and in order.
#[test]
fn swapped_segments_are_detected() {
    let mut rig = filled();
    let names = rig.file_names(".log");
    let (one, other) = (&names[1], names.last().expect("segments"));
    let (base, last): (Offset, Offset) =
        (one[..20].parse().expect("an offset"), other[..20].parse().expect("an offset"));
    let contents = (rig.content(one), rig.content(other));
    rig.replace(one, &contents.1);
    rig.replace(other, &contents.0);
    rig.fs.kill();
    for recovery_point in [base + 2, last, 60] {
        let error = rig.try_open(false, recovery_point).expect_err("flushed batches are gone");
        assert!(matches!(error, LogError::CorruptBelowRecoveryPoint { offset, .. } if offset == base), "{error}");
    }
    // If the recovery point is not above the corruption, the log is truncated where the corruption begins.
    rig.open_again(false, base);
    assert_eq!(rig.log.log_end_offset(), base);
}

/// A valid `.swap` file covers the same offsets as the segments that it replaces, and never replaces the active
/// segment. Recovery must discard any other `.swap` file.
#[test]
fn a_swap_file_must_end_where_another_segment_begins() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(30, 2);
    rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(20).expect("noted");
    let names = rig.file_names(".log");
    let size = rig.all()[0].size_in_bytes();
    for name in [&names[1], &names[names.len() - 2], &names[names.len() - 1]] {
        let mut prefix = rig.content(name);
        prefix.truncate(size);
        rig.replace(&format!("{name}.swap"), &prefix);
        rig.fs.kill();
        rig.open_again(false, 20);
        assert_eq!(rig.log.log_end_offset(), 60, "{name}");
        assert_eq!(rig.all().len(), 30, "{name}");
        assert!(rig.file_names(".swap").is_empty());
    }
}

/// A read must report corruption whether the file was truncated at the end of a batch or within one. It must neither
/// hang nor return nothing.
#[test]
fn reads_report_a_file_truncated_while_the_log_is_open() {
    for spared_bytes in [0, 30, 70] {
        let rig = filled();
        rig.file(FIRST).set_length(2 * batch_bytes(&rig) + spared_bytes).expect("cut");
        let data = rig.log.read(0, 1 << 20, Offset::MAX, true).expect("what is in front of the cut is there");
        assert_eq!(data.next_offset, 4, "{spared_bytes}");
        for from in [4, 5, 6] {
            let error = rig.log.read(from, 1 << 20, Offset::MAX, true).expect_err("it was there");
            assert!(matches!(error, ReadError::Corrupt { .. }), "{spared_bytes}: {error}");
        }
    }
}

/// A read from a sealed segment must report corruption of the file, even if the tail cache could hold the batches.
#[test]
fn a_sealed_segment_is_read_from_its_file() {
    let mut rig = Rig::new(LogConfig { tail_cache_bytes: 1 << 20, ..small_segments() });
    rig.append_batches(30, 2);
    let newest: Offset = rig.file_names(".log").pop().expect("segments")[..20].parse().expect("an offset");
    let shifted = [&[0; 12], &rig.content(FIRST)[..]].concat();
    rig.replace(FIRST, &shifted);
    let error = rig.log.read(0, 1 << 20, Offset::MAX, true).expect_err("damage");
    assert!(matches!(error, ReadError::Corrupt { position: 0, .. }), "{error}");
    assert_eq!(rig.log.read(newest, 1 << 20, Offset::MAX, true).expect("readable").next_offset, 60);
}

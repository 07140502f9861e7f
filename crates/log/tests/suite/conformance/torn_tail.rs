//! Recovery of a log whose last bytes did not reach the disk.

use bytes::Bytes;
use raftsman_log::{LogConfig, LogError};
use raftsman_records::{BatchBuilder, Compression, DownConverter, LegacyFormat, RecordBatch};
use raftsman_types::LeaderEpoch;

use super::compaction::flush_and_checkpoint;
use super::rig::{NOW, Rig, batch, small_segments, stored_batch};

const FIRST: &str = "00000000000000000000.log";

fn three_batches() -> (Rig, Vec<u64>) {
    let mut rig = Rig::new(LogConfig { tail_cache_bytes: 0, ..LogConfig::default() });
    let mut ends = vec![0];
    for i in 0..3 {
        let info = rig.append(batch(2, i), 0);
        ends.push(ends[i as usize] + info.appended_bytes as u64);
    }
    (rig, ends)
}

#[test]
fn a_file_truncated_at_any_byte_keeps_its_complete_batches() {
    let (_, ends) = three_batches();
    for cut in 0..=ends[3] {
        let (mut rig, _) = three_batches();
        rig.file(FIRST).set_length(cut).expect("cut");
        rig.fs.kill();
        let recovery = rig.open_again(false, 0);
        let whole = ends.iter().filter(|end| **end <= cut).count() as i64 - 1;
        assert_eq!(rig.log.log_end_offset(), 2 * whole, "cut at {cut}");
        assert_eq!(recovery.truncated_bytes, cut - ends[whole as usize]);
        assert_eq!(rig.all().len() as i64, whole);
        // The log accepts more batches at its end.
        rig.append(batch(2, 9), 0);
        assert_eq!(rig.all().len() as i64, whole + 1);
    }
}

#[test]
fn a_last_batch_with_any_wrong_byte_is_cut_off() {
    let (_, ends) = three_batches();
    for at in ends[2]..ends[3] {
        // Of the first 16 bytes the CRC covers none; the length and the offset are checked in other
        // ways.
        let in_batch = at - ends[2];
        if (8..16).contains(&in_batch) || in_batch < 8 {
            continue;
        }
        let (mut rig, _) = three_batches();
        let byte = rig.content(FIRST)[at as usize];
        rig.file(FIRST).write_all_at(&[byte ^ 0x40], at).expect("written");
        rig.fs.kill();
        rig.open_again(false, 4);
        assert_eq!(rig.log.log_end_offset(), 4, "byte {in_batch} of the batch");
    }
}

#[test]
fn zeros_after_the_last_batch_are_cut_off() {
    for zeros in [1, 11, 12, 16, 17, 60, 61, 4096, 300_000] {
        let (mut rig, ends) = three_batches();
        rig.file(FIRST).set_length(ends[3] + zeros).expect("grown");
        rig.fs.kill();
        let recovery = rig.open_again(false, 6);
        assert_eq!((rig.log.log_end_offset(), recovery.truncated_bytes), (6, zeros));
        assert_eq!(rig.content(FIRST).len() as u64, ends[3]);
    }
}

#[test]
fn damage_below_the_recovery_point_is_reported_and_nothing_is_truncated() {
    let (mut rig, ends) = three_batches();
    rig.log.flush(NOW).expect("flushed");
    rig.log.recovery_point_checkpointed(6).expect("noted");
    let mut content = rig.content(FIRST);
    content[ends[1] as usize + 70] ^= 1;
    rig.replace(FIRST, &content);
    let error = rig.try_open(false, 6).expect_err("damage");
    let LogError::DamagedBelowRecoveryPoint { position, offset, recovery_point, .. } = error else {
        panic!("{error}");
    };
    assert_eq!((position, offset, recovery_point), (ends[1], 2, 6));
    assert_eq!(rig.content(FIRST), content, "the file must stay as it is");
    // After the recovery point, the same damage is a torn tail.
    let (log, recovery) = rig.try_open(false, 2).expect("opened");
    assert_eq!((log.log_end_offset(), recovery.truncated_bytes), (2, ends[3] - ends[1]));
}

/// Kafka stored such messages before 0.11. A crash cannot leave them, so they are not cut off,
/// whether flushed or not.
#[test]
fn messages_before_v2_are_reported_and_nothing_is_truncated() {
    let old = |format, base_offset| {
        let mut converter = DownConverter::new(format, base_offset, 1 << 20);
        converter.push(&RecordBatch::parse(stored_batch(2, base_offset, 0)).expect("a batch"), 1 << 20).expect("old");
        converter.into_bytes()
    };
    for (format, magic) in [(LegacyFormat::V0, 0), (LegacyFormat::V1, 1)] {
        let mut rig = Rig::new(small_segments());
        rig.append_batches(12, 2);
        rig.log.close(NOW).expect("closed");
        let end = rig.log.log_end_offset();
        rig.log.recovery_point_checkpointed(end).expect("noted");
        let names = rig.file_names(".log");
        let second: i64 = names[1][..20].parse().expect("an offset");
        let v2 = rig.content(&names[1]);
        for (name, base_offset) in [(&names[0], 0), (&names[1], second)] {
            let before = rig.content(name);
            rig.replace(name, &[&old(format, base_offset)[..], &old(format, base_offset + 2)].concat());
            let contents = || names.iter().map(|name| rig.content(name)).collect::<Vec<_>>();
            let left = contents();
            for (clean, recovery_point) in [(false, 0), (false, end), (true, end), (true, 0)] {
                let error = rig.try_open(clean, recovery_point).expect_err("not read here");
                let LogError::LegacyFormat { position, offset, magic: found, .. } = error else { panic!("{error}") };
                assert_eq!((position, offset, found), (0, base_offset, magic));
                assert_eq!(contents(), left, "every file stays as it is");
            }
            rig.replace(name, &before);
        }
        // Kafka was about to replace segments with a compacted one, and the originals may be gone.
        let swap = format!("{}.swap", names[0]);
        rig.replace(&swap, &old(format, 0));
        let error = rig.try_open(false, 0).expect_err("not read here");
        assert!(matches!(error, LogError::LegacyFormat { .. }), "{error}");
        assert_eq!(rig.content(&swap), old(format, 0));
        rig.replace(&swap, b"");
        // Such a message after v2 batches in one segment. An incomplete one, as a crash may leave
        // it, is still cut off.
        let message = old(format, second + v2.len() as i64);
        let mut broken = message.to_vec();
        broken[20] ^= 1;
        for (tail, is_told) in [(&message[..], true), (&broken, false), (&message[..30], false)] {
            rig.replace(&names[1], &[&v2, tail].concat());
            match rig.try_open(false, second) {
                Err(LogError::LegacyFormat { position, .. }) => {
                    assert_eq!((position, is_told), (v2.len() as u64, true))
                }
                opened => assert!(!is_told && opened.is_ok(), "{:?}", opened.err()),
            }
        }
    }
}

/// Kafka switched to v2 within the first remaining segment, and opening the log reads nothing of
/// the old part otherwise.
#[test]
fn messages_before_v2_are_reported_even_before_indexed_batches() {
    for (format, magic, header_bytes) in [(LegacyFormat::V0, 0, 26), (LegacyFormat::V1, 1, 34)] {
        let mut rig = Rig::new(small_segments());
        rig.append_batches(12, 2);
        flush_and_checkpoint(&mut rig.log);
        rig.log.close(NOW).expect("closed");
        let end = rig.log.log_end_offset();
        let name = &rig.file_names(".log")[0];
        let mut content = rig.content(name);
        let first_bytes = RecordBatch::parse(Bytes::from(content.clone())).expect("a batch").bytes().len();
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(NOW.0, None, Some(&vec![7; first_bytes - header_bytes]), &[]);
        let mut converter = DownConverter::new(format, 0, 1 << 20);
        let one = RecordBatch::parse(builder.build(0, LeaderEpoch(0))).expect("a batch");
        converter.push(&one, 1 << 20).expect("old");
        let message = converter.into_bytes();
        assert_eq!(message.len(), first_bytes);
        content[..first_bytes].copy_from_slice(&message);
        rig.replace(name, &content);
        for (clean, recovery_point) in [(true, end), (false, end)] {
            let error = rig.try_open(clean, recovery_point).expect_err("not read here");
            let LogError::LegacyFormat { position, offset, magic: found, .. } = error else { panic!("{error}") };
            assert_eq!((position, offset, found), (0, 0, magic), "clean: {clean}");
            assert_eq!(rig.content(name), content, "the file stays as it is");
        }
    }
}

#[test]
fn missing_flushed_data_is_reported() {
    for clean in [true, false] {
        let (mut rig, ends) = three_batches();
        rig.log.close(NOW).expect("closed");
        rig.log.recovery_point_checkpointed(6).expect("noted");
        rig.file(FIRST).set_length(ends[2]).expect("cut");
        let error = rig.try_open(clean, 6).expect_err("damage");
        assert!(matches!(error, LogError::DamagedBelowRecoveryPoint { offset: 4, .. }), "{error}");
    }
}

#[test]
fn an_incomplete_batch_is_removed_even_after_a_clean_shutdown() {
    let (mut rig, ends) = three_batches();
    rig.log.close(NOW).expect("closed");
    rig.file(FIRST).write_all_at(&[1, 2, 3], ends[3]).expect("written");
    let recovery = rig.open_again(true, 6);
    assert_eq!((rig.log.log_end_offset(), recovery.truncated_bytes), (6, 3));
}

#[test]
fn a_missing_segment_is_reported_or_ends_the_log() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(12, 2);
    rig.log.flush(NOW).expect("flushed");
    rig.log.recovery_point_checkpointed(24).expect("noted");
    let logs = rig.file_names(".log");
    assert!(logs.len() >= 3, "{logs:?}");
    let middle: i64 = logs[1][..20].parse().expect("an offset");
    let lost = std::path::Path::new(super::rig::DIRECTORY).join(&logs[1]);
    raftsman_log::fs::FileSystem::remove_file(&rig.fs, &lost).expect("removed");

    let error = rig.try_open(false, 24).expect_err("flushed data is gone");
    assert!(matches!(error, LogError::DamagedBelowRecoveryPoint { .. }), "{error}");
    let error = rig.try_open(true, 24).expect_err("flushed data is gone");
    assert!(matches!(error, LogError::DamagedBelowRecoveryPoint { .. }), "{error}");

    let recovery = rig.open_again(false, middle);
    assert_eq!(rig.log.log_end_offset(), middle);
    assert_eq!(recovery.removed_segments, logs.len() - 2);
    assert_eq!(rig.file_names(".log").len(), 1);
    rig.append_batches(3, 2);
    assert_eq!(rig.all().len() as i64, middle / 2 + 3);
}

#[test]
fn one_of_two_overlapping_segments_is_removed() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(12, 2);
    let logs = rig.file_names(".log");
    let second: i64 = logs[1][..20].parse().expect("an offset");
    // A copy of the second file, with a base offset that the first file still covers.
    let content = rig.content(&logs[1]);
    rig.replace(&format!("{:020}.log", second - 2), &content);
    rig.fs.kill();
    rig.open_again(false, 0);
    // The first file ends at `second`. The copy, whose batches do not match its name, is removed.
    assert_eq!(rig.log.log_end_offset(), 24);
    let read: Vec<i64> = rig.all().iter().map(|batch| batch.base_offset()).collect();
    assert_eq!(read, (0..24).step_by(2).collect::<Vec<i64>>());
}

//! How much crash recovery reads, and what it trusts.

use bytes::Bytes;
use raftsman_log::sim::Survival;
use raftsman_log::{LogConfig, LogError};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::compaction::flush_and_checkpoint;
use super::rig::{NOW, Rig, marker};

const SEGMENT: &str = "00000000000000000000.log";
const BATCH_BYTES: u64 = 1_070;
const INTERVAL: u64 = 100 * BATCH_BYTES;

fn transactional(sequence: i32) -> Bytes {
    let builder = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), sequence);
    let mut builder = builder.transactional(true);
    builder.append(NOW.0 + i64::from(sequence), None, Some(&[1; 1_000]), &[]);
    builder.build(0, LeaderEpoch(-1))
}

fn append(rig: &mut Rig, sequences: std::ops::Range<i32>) {
    sequences
        .for_each(|sequence| assert_eq!(rig.append(transactional(sequence), 0).appended_bytes as u64, BATCH_BYTES));
}

/// A log with an aborted transaction, an open one, and a snapshot at its end. The checkpoint, at offset 1, is far behind.
fn snapshotted() -> Rig {
    let mut rig =
        Rig::new(LogConfig { recovery_snapshot_bytes: INTERVAL, tail_cache_bytes: 0, ..LogConfig::default() });
    append(&mut rig, 0..1);
    flush_and_checkpoint(&mut rig.log);
    append(&mut rig, 1..500);
    rig.append(marker(7, 0, false), 0);
    append(&mut rig, 500..1_000);
    rig.write_recovery_snapshot().unwrap();
    rig
}

/// Crashes and reopens the log. Returns the bytes that recovery has read from all files.
fn recover(rig: &mut Rig, survival: Survival) -> u64 {
    rig.fs.crash_with(|_| survival);
    let before = rig.fs.read_bytes();
    rig.open_again(false, 1);
    rig.fs.read_bytes() - before
}

fn aborted(rig: &Rig) -> Vec<(Offset, Offset)> {
    let aborted = rig.log.aborted_transactions(0, rig.log.log_end_offset()).unwrap();
    aborted.iter().map(|it| (it.first_offset, it.last_offset)).collect()
}

fn flip(rig: &Rig, name: &str, position: u64) {
    let mut content = rig.content(name);
    content[position as usize] ^= 1;
    rig.replace(name, &content);
    rig.file(name).sync_data().unwrap();
}

#[test]
fn recovery_reads_only_what_follows_the_snapshot_also_in_a_crash_loop() {
    let mut rig = snapshotted();
    append(&mut rig, 1_000..1_010);
    rig.append(marker(7, 0, false), 0);
    for _ in 0..3 {
        let read = recover(&mut rig, Survival::All);
        assert!(read < INTERVAL, "{read} bytes were read");
        assert_eq!((rig.log.log_end_offset(), aborted(&rig)), (1_012, vec![(0, 500), (501, 1_011)]));
        assert_eq!(rig.log.max_timestamp().unwrap(), Some((1_010, NOW.0 + 1_009)));
    }
}

#[test]
fn the_snapshot_still_applies_after_a_roll_a_clean_restart_or_a_later_truncation() {
    let changes: [fn(&mut Rig); 3] = [
        |rig| assert!(rig.log.roll_if_due(WallTime(i64::MAX / 2)).unwrap()),
        |rig| assert_eq!(rig.restart().scanned_bytes, 0),
        |rig| {
            let before = rig.fs.read_bytes();
            rig.log.truncate_to(1_011).unwrap();
            assert!(rig.fs.read_bytes() - before < INTERVAL, "the truncation has replayed the segment");
        },
    ];
    for change in changes {
        let mut rig = snapshotted();
        append(&mut rig, 1_000..1_020);
        change(&mut rig);
        rig.log.flush(NOW).unwrap();
        let read = recover(&mut rig, Survival::All);
        assert!(read < 2 * INTERVAL, "{read} bytes were read");
        assert_eq!((aborted(&rig), rig.log.last_stable_offset()), (vec![(0, 500)], 501));
    }
}

#[test]
fn every_byte_after_the_snapshot_is_verified() {
    let end = snapshotted().log.size_in_bytes();
    // The CRC does not cover the batch's first 21 bytes.
    for position in [end + 21, end + BATCH_BYTES - 1] {
        let mut rig = snapshotted();
        append(&mut rig, 1_000..1_002);
        flip(&rig, SEGMENT, position);
        recover(&mut rig, Survival::All);
        assert_eq!((rig.log.log_end_offset(), rig.log.size_in_bytes()), (1_001, end), "position {position}");
    }
}

#[test]
fn a_draft_whose_batches_are_not_synced_is_discarded() {
    let mut rig = snapshotted();
    append(&mut rig, 1_000..1_100);
    let mut draft = rig.log.begin_recovery_snapshot().unwrap().unwrap();
    draft.write().unwrap();
    rig.log.install_recovery_snapshot(&mut draft).unwrap();
    draft.sync_name().unwrap();
    // The disk has written the last pages, but not an earlier one.
    flip(&rig, SEGMENT, rig.log.size_in_bytes() - 50 * BATCH_BYTES - 1);
    recover(&mut rig, Survival::All);
    assert_eq!((rig.log.log_end_offset(), rig.all().len()), (1_050, 1_050));
}

#[test]
fn a_truncation_ends_the_trust_even_if_the_same_batches_return() {
    for is_draft in [false, true] {
        let mut rig = snapshotted();
        let mut draft = rig.log.begin_recovery_snapshot().unwrap().unwrap();
        draft.write().unwrap();
        rig.log.truncate_to(901).unwrap();
        append(&mut rig, 900..1_000);
        if is_draft {
            rig.log.install_recovery_snapshot(&mut draft).unwrap();
        }
        assert_eq!(rig.file_names("recovery-snapshot"), [""; 0]);
        assert!(rig.log.wants_recovery_snapshot(false));
    }
}

#[test]
fn recovery_reads_the_whole_segment_if_a_file_that_it_would_trust_is_corrupt() {
    for suffix in [".index", ".timeindex", ".txnindex", "recovery-snapshot"] {
        let mut rig = snapshotted();
        flip(&rig, &rig.file_names(suffix)[0], 20);
        assert!(recover(&mut rig, Survival::All) > rig.log.size_in_bytes(), "{suffix}");
        assert_eq!((rig.all().len(), aborted(&rig)), (1_001, vec![(0, 500)]), "{suffix}");
        assert!(rig.log.wants_recovery_snapshot(false), "{suffix}");
    }
}

#[test]
fn corruption_below_the_snapshot_is_found_by_the_first_read() {
    let mut rig = snapshotted();
    flip(&rig, SEGMENT, 100 * BATCH_BYTES + 500);
    recover(&mut rig, Survival::All);
    assert_eq!(rig.log.read(100, 10_000, Offset::MAX, true).unwrap_err().corrupt_segment(), Some(0));
}

#[test]
fn checkpointed_records_that_are_missing_are_still_reported() {
    let mut rig = snapshotted();
    flush_and_checkpoint(&mut rig.log);
    rig.file(SEGMENT).set_length(300 * BATCH_BYTES).unwrap();
    assert!(matches!(rig.try_open(false, 1_001), Err(LogError::CorruptBelowRecoveryPoint { .. })));
}

#[test]
fn a_snapshot_is_due_after_its_interval_and_sooner_for_an_idle_log() {
    let mut rig = snapshotted();
    let wants = |rig: &Rig| [true, false].map(|is_idle| rig.log.wants_recovery_snapshot(is_idle));
    assert_eq!(wants(&rig), [false, false]);
    append(&mut rig, 1_000..1_060);
    assert_eq!(wants(&rig), [true, false]);
    rig.restart();
    assert_eq!(wants(&rig), [true, false]);
    append(&mut rig, 1_060..1_101);
    assert_eq!(wants(&rig), [true, true]);
}

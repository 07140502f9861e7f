//! A corrupt segment is repaired with the batches of another log.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_log::{CopiedRange, Log, LogConfig, LogError, LogOpening, PreviousShutdown, SegmentRepair, salvage};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::rig::{DIRECTORY, NOW, Rig, TOPIC_ID, batch, marker, read_all, small_segments, stored_batch};

pub const END: Offset = 48;
const QUARANTINE: &str = "/data/quarantine";

/// A closed log with four segments, and a new leader epoch within the second one.
pub fn filled() -> Rig {
    let mut rig = Rig::new(small_segments());
    for seed in 10..26 {
        rig.append(batch(3, seed), i32::from(seed >= 16));
    }
    rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(END).expect("noted");
    rig.restart();
    assert_eq!((rig.log.segment_count(), rig.log.log_end_offset()), (4, END));
    rig
}

fn name(base_offset: Offset) -> String {
    format!("{base_offset:020}.log")
}

fn flip(rig: &Rig, base_offset: Offset, position: usize, bits: u8) {
    let byte = rig.content(&name(base_offset))[position] ^ bits;
    let file = rig.file(&name(base_offset));
    file.write_all_at(&[byte], position as u64).expect("written");
    file.sync_data().expect("synced");
}

pub fn scanned(log: &mut Log, base_offset: Offset) -> SegmentRepair {
    let mut repair = log.begin_repair(base_offset, NOW).expect("begun").expect("the segment exists");
    assert!(repair.scan().expect("scanned"), "the corruption is found");
    repair
}

/// Completes `repair` with batches from `source`. Returns the number of bytes that were fetched.
pub fn repair_from(log: &mut Log, mut repair: SegmentRepair, source: &Log) -> Result<usize, LogError> {
    let mut fetched = 0;
    while let Some(range) = repair.missing().pop() {
        let copy = source.read_range(range, 1).expect("readable").expect("the source has the range");
        fetched += copy.batches.len();
        assert!(repair.fill(&copy)?);
    }
    assert!(log.swap_repaired(&repair, repair.write(NOW)?)?);
    Ok(fetched)
}

pub fn opening(rig: &Rig, shutdown: PreviousShutdown, recovery_point: Offset) -> LogOpening {
    let (fs, config) = (Arc::new(rig.fs.clone()), Arc::new(rig.config.clone()));
    let (directory, topic_id) = (DIRECTORY.into(), TOPIC_ID);
    LogOpening { fs, directory, topic_id, config, shutdown, recovery_point, high_watermark: 0, now: NOW }
}

pub fn open_for_repair(rig: &mut Rig, shutdown: PreviousShutdown, recovery_point: Offset) -> Result<(), LogError> {
    opening(rig, shutdown, recovery_point).open_for_repair(&|_| (), Path::new(QUARANTINE)).map(|(log, _)| rig.log = log)
}

#[test]
fn any_flipped_byte_is_repaired_with_at_most_two_batches() {
    let (source, mut rig) = (filled(), filled());
    let original = source.content(&name(12));
    for position in 0..original.len() {
        flip(&rig, 12, position, 1 << (position % 8));
        let repair = scanned(&mut rig.log, 12);
        let fetched = repair_from(&mut rig.log, repair, &source.log).expect("repaired");
        assert!(fetched <= original.len() / 2, "{fetched} bytes for position {position}");
        assert_eq!(rig.content(&name(12)), original, "position {position}");
    }
    assert_eq!(rig.all(), source.all());
    assert_eq!(rig.file_names(".tmp"), [""; 0]);
}

#[test]
fn an_intact_segment_needs_no_repair() {
    let mut rig = filled();
    for base_offset in [0, 12, 24, 36] {
        assert!(!rig.log.begin_repair(base_offset, NOW).unwrap().unwrap().scan().unwrap());
    }
}

#[test]
fn a_log_opens_with_a_truncated_or_missing_segment_and_never_reads_past_the_hole() {
    let source = filled();
    for (base_offset, length) in
        [0, 12, 36].into_iter().flat_map(|base| [None, Some(0), Some(200)].map(|it| (base, it)))
    {
        let mut rig = filled();
        match length {
            Some(length) => rig.file(&name(base_offset)).set_length(length).unwrap(),
            None => rig.fs.remove_file(&Path::new(DIRECTORY).join(name(base_offset))).unwrap(),
        }
        // Opening the log a second time has the same result.
        for _ in 0..2 {
            let opened = open_for_repair(&mut rig, PreviousShutdown::Clean, END);
            assert_eq!(opened.is_err(), base_offset == 36, "a log without its end opens only as a last resort");
            if opened.is_err() {
                rig.log = opening(&rig, PreviousShutdown::Unclean, END).open_incomplete().unwrap().0;
            }
            assert_eq!(Vec::from_iter(rig.log.incomplete_segments()), [base_offset], "{length:?}");
            assert_eq!(rig.log.log_end_offset(), END);
            let error = rig.log.read(base_offset + 11, 1 << 20, END, true).unwrap_err();
            assert_eq!(error.corrupt_segment(), Some(base_offset));
        }
        let repair = scanned(&mut rig.log, base_offset);
        repair_from(&mut rig.log, repair, &source.log).unwrap();
        assert_eq!(rig.log.incomplete_segments().count(), 0);
        rig.restart();
        assert!(rig.all() == source.all(), "{base_offset} {length:?}");
    }
}

#[test]
fn a_log_whose_end_is_uncertain_does_not_open() {
    let mut rig = filled();
    open_for_repair(&mut rig, PreviousShutdown::Clean, END + 100).expect_err("the recovery point may be wrong");
    rig.file(&name(36)).set_length(200).unwrap();
    open_for_repair(&mut rig, PreviousShutdown::Unclean, END).expect_err("later records may be lost");
    assert_eq!(rig.file_names(".log").len(), 4);
}

#[test]
fn corruption_that_recovery_finds_in_the_last_segment_is_not_forgotten() {
    let mut rig = filled();
    flip(&rig, 36, 100, 1);
    open_for_repair(&mut rig, PreviousShutdown::Unclean, END).unwrap();
    assert_eq!((Vec::from_iter(rig.log.incomplete_segments()), rig.log.log_end_offset()), (vec![36], END));
}

#[test]
fn batches_of_another_history_or_with_a_wrong_checksum_are_rejected() {
    let (source, mut rig) = (filled(), filled());
    flip(&rig, 12, 100, 1);
    let mut repair = scanned(&mut rig.log, 12);
    let good = source.log.read_range(12..15, 1).unwrap().unwrap();
    let mut corrupt = good.batches.to_vec();
    corrupt[100] ^= 1;
    for (offsets, batches) in
        [(12..15, corrupt.into()), (12..15, stored_batch(3, 12, 7)), (12..16, stored_batch(4, 12, 0))]
    {
        assert!(!repair.fill(&CopiedRange { offsets, batches }).unwrap());
    }
    assert_eq!(repair.missing(), Vec::from_iter(Some(12..15)));
    assert!(repair.write(NOW).unwrap_err().is_corruption());
}

#[test]
fn a_power_cut_or_a_full_disk_at_any_step_leaves_the_old_or_the_new_segment() {
    let source = filled();
    for fault in [Fault::PowerCut, Fault::Error(ErrorKind::StorageFull)] {
        for skip in 0.. {
            let mut rig = filled();
            flip(&rig, 12, 100, 1);
            let (old, repair) = (rig.content(&name(12)), scanned(&mut rig.log, 12));
            rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
            let outcome = repair_from(&mut rig.log, repair, &source.log);
            rig.fs.disarm();
            rig.fs.crash();
            open_for_repair(&mut rig, PreviousShutdown::Unclean, END).unwrap();
            if outcome.is_err() && rig.content(&name(12)) == old {
                let repair = scanned(&mut rig.log, 12);
                repair_from(&mut rig.log, repair, &source.log).unwrap();
            }
            assert!(rig.all() == source.all(), "{fault:?} after {skip} changes");
            if outcome.is_ok() {
                assert!(skip > 5);
                break;
            }
        }
    }
}

#[test]
fn a_truncation_ends_a_repair() {
    let (source, mut rig) = (filled(), filled());
    flip(&rig, 12, 100, 1);
    let mut repair = scanned(&mut rig.log, 12);
    assert!(repair.fill(&source.log.read_range(12..15, 1).unwrap().unwrap()).unwrap());
    let repaired = repair.write(NOW).unwrap();
    rig.log.truncate_to(21).unwrap();
    assert!(!rig.log.swap_repaired(&repair, repaired).unwrap());
    assert_eq!(rig.log.log_end_offset(), 21);
}

#[test]
fn skipping_leaves_a_gap_that_survives_a_restart_and_that_other_logs_adopt() {
    let (mut rig, mut other) = (filled(), filled());
    let last = rig.content(&name(12)).len() - 1;
    for position in [100, last] {
        flip(&rig, 12, position, 1);
        flip(&other, 12, position, 2);
    }
    let mut repair = scanned(&mut rig.log, 12);
    assert_eq!(repair.missing(), [12..15, 21..24]);
    repair.skip(NOW).unwrap();
    repair_from(&mut rig.log, repair, &other.log).unwrap();
    rig.open_again(false, 0);
    let offsets = rig.all().into_iter().flat_map(|batch| batch.records()).map(|record| record.unwrap().offset);
    assert!(offsets.eq((0..12).chain(15..21).chain(24..END)));

    let repair = scanned(&mut other.log, 12);
    repair_from(&mut other.log, repair, &rig.log).unwrap();
    assert_eq!(other.all(), rig.all());
}

#[test]
fn transactions_keep_their_outcome_on_a_new_replica_if_any_marker_is_skipped() {
    let data = |id, sequence| {
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(id), ProducerEpoch(0), sequence);
        builder.transactional(true).append(NOW.0, None, Some(b"data"), &[]).build(0, LeaderEpoch::NONE)
    };
    // Producer 7 commits and then aborts. Meanwhile 5 commits, 6 aborts, and 4 stays open.
    let ends = [marker(7, 0, true), data(7, 1), marker(7, 0, false), marker(5, 0, true), marker(6, 0, false)];
    let batches = [[4, 5, 6, 7].map(|id| data(id, 0)).to_vec(), ends.to_vec()].concat();
    for skipped in [4, 6, 7, 8] {
        let mut rig = Rig::new(LogConfig::default());
        batches.iter().for_each(|batch| drop(rig.append(batch.clone(), 0)));
        flip(&rig, 0, batches[..=skipped].iter().map(|batch| batch.len()).sum::<usize>() - 1, 1);
        let mut repair = scanned(&mut rig.log, 0);
        repair.skip(NOW).unwrap();
        assert!(rig.log.swap_repaired(&repair, repair.write(NOW).unwrap()).unwrap());

        let mut follower = Rig::new(LogConfig::default());
        for batch in read_all(&rig.log) {
            follower.log.append_as_follower(batch.into_bytes(), NOW).unwrap();
        }
        let aborted = follower.log.aborted_transactions(0, 9).unwrap();
        assert_eq!(Vec::from_iter(aborted.iter().map(|it| it.first_offset)), [5, 2], "offset {skipped}");
        let open = [4, 5, 6, 7].map(|id| follower.log.transaction_start(ProducerId(id)));
        assert_eq!(open, [Some(0), None, None, None], "offset {skipped}");
    }
}

#[test]
fn a_finding_survives_a_restart_until_its_repair() {
    let (source, mut rig) = (filled(), filled());
    flip(&rig, 12, 100, 1);
    drop(scanned(&mut rig.log, 12));
    rig.fs.crash();
    rig.open_again(false, END);
    assert_eq!(Vec::from_iter(rig.log.corrupt_segments()), [12]);
    let repair = scanned(&mut rig.log, 12);
    repair_from(&mut rig.log, repair, &source.log).unwrap();
    rig.restart();
    assert_eq!(rig.log.corrupt_segments().count(), 0);
}

#[test]
fn retention_does_not_judge_a_corrupt_segment_by_its_first_batches() {
    let mut rig = filled();
    let now = WallTime(NOW.0 + 10_000);
    rig.fs.set_now(now);
    rig.file(&name(0)).set_length(200).unwrap();
    rig.config.retention_ms = 1000;
    open_for_repair(&mut rig, PreviousShutdown::Clean, END).unwrap();
    rig.fs.set_modified(&Path::new(DIRECTORY).join(name(0)), now).unwrap();
    assert_eq!(rig.log.delete_old_segments(END, now, &|_| false).unwrap().segments, 0);
    assert!(rig.log.delete_old_segments(END, WallTime(now.0 + 2000), &|_| false).unwrap().segments > 0);
}

#[test]
#[ignore = "slow"]
fn a_flipped_bit_after_the_recovery_point_truncates_nothing() {
    let source = filled();
    for base_offset in [12, 36] {
        let length = source.content(&name(base_offset)).len();
        let last_batch = length / 4 * 3;
        // Skip the last batch's base offset and leader epoch: corruption there is indistinguishable from a torn write.
        let is_ambiguous = |position: usize| matches!(position.checked_sub(last_batch), Some(0..8 | 12..16));
        for position in (0..length).filter(|position| base_offset == 12 || !is_ambiguous(*position)) {
            let mut rig = filled();
            flip(&rig, base_offset, position, 4);
            if open_for_repair(&mut rig, PreviousShutdown::Unclean, 3).is_err() {
                assert!(base_offset == 36 && position >= length / 2, "byte {position} of {base_offset}");
                rig.log = opening(&rig, PreviousShutdown::Unclean, 3).open_incomplete().unwrap().0;
            }
            assert_eq!(rig.log.log_end_offset(), END, "byte {position} of {base_offset}");
            let repair = scanned(&mut rig.log, base_offset);
            repair_from(&mut rig.log, repair, &source.log).unwrap();
            assert!(rig.all() == source.all(), "byte {position} of {base_offset}");
        }
    }
}

#[test]
fn a_torn_write_is_truncated_without_a_finding() {
    let start = filled().content(&name(36)).len();
    let first = stored_batch(100, END, 1);
    let tail = [&first[..], &stored_batch(3, END + 100, 1)].concat();
    let short_files = (start..start + first.len()).step_by(7).map(|end| (end, 0..0));
    let length = start + tail.len();
    let unwritten_sectors = [start..length, start..512, 512..1024, 1024..length].map(|zeros| (length, zeros));
    for (end, zeros) in short_files.chain(unwritten_sectors) {
        let mut rig = filled();
        let file = rig.file(&name(36));
        file.write_all_at(&tail[..end - start], start as u64).unwrap();
        file.write_all_at(&vec![0; zeros.len()], zeros.start as u64).unwrap();
        open_for_repair(&mut rig, PreviousShutdown::Unclean, 3).unwrap();
        assert_eq!((rig.log.log_end_offset(), rig.log.corrupt_segments().count()), (END, 0), "{end} {zeros:?}");
    }
}

fn batch_with_value(offset: Offset, value: &[u8]) -> Vec<u8> {
    BatchBuilder::new(Compression::None).append(NOW.0, None, Some(value), &[]).build(offset, LeaderEpoch(1)).to_vec()
}

fn two_batches(offset: Offset) -> Vec<u8> {
    [stored_batch(1, offset, 1), stored_batch(1, offset + 1, 1)].concat()
}

fn with_tail(tail: &[u8]) -> Rig {
    let rig = filled();
    rig.file(&name(36)).write_all_at(tail, rig.content(&name(36)).len() as u64).expect("written");
    rig
}

#[test]
fn a_crash_tail_adds_no_records_and_hides_no_intact_batch() {
    let outer = batch_with_value(END, &two_batches(END + 1));
    let torn = &outer[..outer.len() - 1];
    let stale = [vec![7; 300], two_batches(5000)].concat();
    let garbage = [&outer[..70], &[7; 500]].concat();
    for (tail, is_kept) in [(torn, true), (&[0; 2000], false), (&stale, true), (&garbage, true)] {
        for is_flipped in [false, true] {
            let mut rig = with_tail(tail);
            flip(&rig, 36, filled().content(&name(36)).len() / 2 + 70, is_flipped.into());
            open_for_repair(&mut rig, PreviousShutdown::Unclean, 3).unwrap();
            assert_eq!((rig.log.log_end_offset(), rig.log.corrupt_segments().count()), (END, is_flipped.into()));
            assert_eq!(rig.fs.exists(Path::new(QUARANTINE)).unwrap(), is_kept);
            if is_flipped {
                assert_eq!(scanned(&mut rig.log, 36).missing(), Vec::from_iter(Some(42..45)));
            }
        }
    }
}

#[test]
fn a_destroyed_header_hides_no_later_batches() {
    // Corrupt the bytes at `positions` in the tail's first batch. In the first case the batch is flushed, and its
    // length points beyond the end of the file. In the second it is above the recovery point, and its header is
    // garbage.
    for (positions, recovery_point) in [(vec![9, 70], END + 3), (Vec::from_iter(0..30), 3)] {
        let mut tail = [batch_with_value(END, &[7; 100]), two_batches(END + 1)].concat();
        positions.into_iter().for_each(|position| tail[position] ^= 0x14);
        let mut rig = with_tail(&tail);
        open_for_repair(&mut rig, PreviousShutdown::Unclean, recovery_point).unwrap();
        assert_eq!(rig.log.log_end_offset(), END + 3);
        assert_eq!(scanned(&mut rig.log, 36).missing(), Vec::from_iter(Some(END..END + 1)));
    }
}

#[test]
fn a_repair_adopts_no_batches_from_a_value() {
    let tail = [batch_with_value(END, &two_batches(END)), two_batches(END + 1)].concat();
    for position in (8..12).chain(16..61) {
        let mut tail = tail.clone();
        tail[position] ^= 0x14;
        let mut rig = with_tail(&tail);
        open_for_repair(&mut rig, PreviousShutdown::Unclean, END + 3).unwrap();
        assert_eq!(scanned(&mut rig.log, 36).missing(), Vec::from_iter(Some(END..END + 1)), "{position}");
    }
}

#[test]
fn a_flipped_bit_in_the_last_batch_is_found_at_any_file_length() {
    for length in 100..612 {
        let mut tail = batch_with_value(END, &vec![7; length]);
        tail[80] ^= 1;
        assert!(open_for_repair(&mut with_tail(&tail), PreviousShutdown::Unclean, 3).is_err(), "{length}");
    }
}

#[test]
fn recovery_keeps_the_valid_batches_that_it_truncates() {
    let (source, mut rig) = (filled(), filled());
    rig.file(&name(36)).set_length(400).unwrap();
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 3).unwrap();
    assert!(!rig.fs.exists(Path::new(QUARANTINE)).unwrap(), "an incomplete write is not kept");
    rig.file(&name(12)).write_all_at(&[0; 512], 0).unwrap();
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 3).unwrap();
    assert_eq!(rig.log.log_end_offset(), 12);
    for range in [24..36, 36..45] {
        let kept = salvage(&rig.fs, Path::new(QUARANTINE), range.clone(), 1 << 20).unwrap();
        assert_eq!(kept, source.log.read_range(range, 1 << 20).unwrap());
    }
}

#[test]
fn a_batch_with_only_a_wrong_leader_epoch_is_not_given_up() {
    let (source, mut rig) = (filled(), filled());
    flip(&rig, 12, 15, 4);
    let mut repair = scanned(&mut rig.log, 12);
    repair.relabel().unwrap();
    assert_eq!(repair_from(&mut rig.log, repair, &source.log).unwrap(), 0);
    assert_eq!(rig.all(), source.all());
}

#[test]
fn a_copied_tail_has_the_truncated_batches() {
    let mut rig = filled();
    let (tail, directory) = (rig.log.read_range(18..24, 1 << 20).unwrap(), Path::new("/data/tail"));
    rig.log.copy_tail(18, directory, NOW).unwrap();
    rig.log.truncate_to(18).unwrap();
    rig.fs.crash();
    assert_eq!(salvage(&rig.fs, directory, 18..24, 1 << 20).unwrap(), tail);
    assert_eq!(salvage(&rig.fs, directory, 45..99, 1 << 20).unwrap().unwrap().offsets, 45..END);
    assert_eq!(salvage(&rig.fs, directory, 0..12, 1 << 20).unwrap(), None);
}

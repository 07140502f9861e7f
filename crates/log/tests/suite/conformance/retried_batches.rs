//! Retries of idempotent producers in a log with corrupt segments. Each retry either waits or is found to be a duplicate.

use std::io::ErrorKind;
use std::path::Path;

use bytes::Bytes;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{LogError, PreviousShutdown, ProducerWait, RETRY_WINDOW_MS};
use raftsman_records::{BatchBuilder, BatchHeader, Compression};
use raftsman_types::{LeaderEpoch, MonotonicTime, Offset, ProducerEpoch, ProducerId, WallTime};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::repair::{open_for_repair, repair_from};
use super::repaired_producers::{base_offsets, close, random_step, remove_snapshots_above};
use super::rig::{DIRECTORY, NOW, Rig, marker, small_segments};

const WINDOW_MS: u64 = RETRY_WINDOW_MS.unsigned_abs();
const FIRST_NEW_PRODUCER: i64 = 1000;
const WAIT: ProducerWait = ProducerWait {
    began_at: MonotonicTime::from_millis(0),
    began_at_wall: WallTime(NOW.0 + 1),
    first_new_producer: ProducerId(FIRST_NEW_PRODUCER),
};
const LATER: i64 = NOW.0 + 2;
const BATCHES_PER_SEGMENT: i64 = 6;

fn batch_of(producer: i64, sequence: i32, timestamp: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None).producer(ProducerId(producer), ProducerEpoch(0), sequence);
    builder.append(timestamp, None, Some(&[0; 30]), &[]).build(0, LeaderEpoch::NONE)
}

/// The batch that is stored at `offset`. Each producer writes three.
fn batch_at(offset: Offset, timestamp: i64) -> Bytes {
    batch_of(offset / 3, (offset % 3) as i32, timestamp)
}

fn segment_name(base_offset: Offset) -> String {
    format!("{base_offset:020}.log")
}

fn waits(rig: &Rig, batch: &[u8], elapsed_ms: u64) -> bool {
    rig.log.must_wait(&BatchHeader::parse(batch).expect("a batch"), &WAIT, MonotonicTime::from_millis(elapsed_ms))
}

/// A stopped log. In the segment at `before_gap`, Kafka's compaction has removed the first and the last batch.
fn filled(end: Offset, before_gap: Option<Offset>) -> Rig {
    let mut rig = Rig::new(small_segments());
    (0..end).for_each(|offset| _ = rig.append(batch_at(offset, NOW.0), 0));
    close(&mut rig);
    assert_eq!(base_offsets(&rig, ".log")[1], BATCHES_PER_SEGMENT);
    if let Some(base_offset) = before_gap {
        let (content, size) = (rig.content(&segment_name(base_offset)), batch_at(0, NOW.0).len());
        rig.replace(&segment_name(base_offset), &content[size..content.len() - size]);
        let is_derived = |name: &&String| name.starts_with("raftsman-") || name.ends_with("index");
        for name in rig.file_names("").iter().filter(is_derived) {
            rig.fs.remove_file(&Path::new(DIRECTORY).join(name)).expect("removed");
        }
        remove_snapshots_above(&rig, 0);
    }
    rig
}

/// Corrupts the second batch of a segment: its magic byte, its producer ID or its record.
fn corrupt(rig: &Rig, base_offset: Offset, random: &mut StdRng) {
    let position = batch_at(0, NOW.0).len() + [16, 50, 80].choose(random).expect("a position");
    rig.file(&segment_name(base_offset)).write_all_at(&[99], position as u64).expect("written");
}

/// Checks or repairs a segment as a broker does.
fn repair(rig: &mut Rig, source: &Rig, base_offset: Offset) -> Result<(), LogError> {
    let mut repair = rig.log.begin_repair(base_offset, NOW)?.expect("the segment exists");
    match repair.scan()? {
        true => _ = repair_from(&mut rig.log, repair, &source.log)?,
        false => rig.log.rebuild_indexes(base_offset).expect("rebuilt"),
    }
    Ok(())
}

fn interrupt_repair(rig: &mut Rig, source: &Rig, base_offset: Offset, random: &mut StdRng) {
    rig.log.flush(NOW).expect("flushed");
    let end = rig.log.log_end_offset();
    let mut repair = rig.log.begin_repair(base_offset, NOW).expect("begun").expect("the segment exists");
    if repair.scan().expect("scanned") {
        let fault = Fault::Error(ErrorKind::StorageFull);
        rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip: random.random_range(0..40), fault });
        let outcome = repair_from(&mut rig.log, repair, &source.log);
        assert!(rig.fs.disarm() || outcome.is_ok());
    }
    [MemoryFs::kill, MemoryFs::crash].choose(random).expect("a stop")(&rig.fs);
    open_for_repair(rig, PreviousShutdown::Unclean, end).expect("opened");
}

/// Retries every stored batch at a random time. Within the retry window, a client may also change the timestamp.
fn check_retries(rig: &mut Rig, stored: &[Offset], random: &mut StdRng, context: &str) {
    let elapsed_ms = random.random_range(0..2 * WINDOW_MS);
    let timestamp = if elapsed_ms < WINDOW_MS && random.random_bool(0.5) { LATER } else { NOW.0 };
    for offset in stored {
        let retry = batch_at(*offset, timestamp);
        if !waits(rig, &retry, elapsed_ms) {
            let outcome = rig.log.append_as_leader(retry, LeaderEpoch(0), NOW).map(|info| info.duplicate_of);
            assert!(matches!(outcome, Ok(Some(_))), "{context}: the retry of offset {offset} got {outcome:?}");
        }
    }
    assert!(!waits(rig, &batch_of(FIRST_NEW_PRODUCER, 0, NOW.0), 0), "{context}: a new producer waits");
    assert!(!waits(rig, &batch_of(0, 3, LATER), WINDOW_MS), "{context}: a new batch waits for ever");
}

fn run_history(seed: u64, has_gap: bool) {
    let random = &mut StdRng::seed_from_u64(seed);
    let sealed = random.random_range(2..5);
    let end = sealed * BATCHES_PER_SEGMENT + random.random_range(3..=BATCHES_PER_SEGMENT);
    let first = BATCHES_PER_SEGMENT * random.random_range(0..sealed + i64::from(!has_gap));
    let before_gap = has_gap.then_some(first);
    let (mut source, mut rig) = (filled(end, before_gap), filled(end, before_gap));
    source.open_again(true, end);
    let stored = Vec::from_iter(source.all().iter().map(|batch| batch.base_offset()));
    let mut corrupt_segments = vec![first, BATCHES_PER_SEGMENT * random.random_range(0..=sealed)];
    corrupt_segments.truncate(random.random_range(1..=2));
    corrupt_segments.dedup();
    corrupt_segments.iter().for_each(|base_offset| corrupt(&rig, *base_offset, random));
    remove_snapshots_above(&rig, *[0, first, end - 1, end].choose(random).expect("an offset"));
    rig.fs.open_volume(Path::new("/data")).and_then(|volume| volume.sync()).expect("synced");
    let shutdown = *[PreviousShutdown::Clean, PreviousShutdown::Unclean].choose(random).expect("a shutdown");
    open_for_repair(&mut rig, shutdown, end).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    for step in 0..random.random_range(1..8) {
        check_retries(&mut rig, &stored, random, &format!("seed {seed}, step {step}"));
        let base_offset = *corrupt_segments.choose(random).expect("a segment");
        match random.random_range(0..5) {
            0 => interrupt_repair(&mut rig, &source, base_offset, random),
            1 => _ = rig.log.begin_repair(base_offset, NOW).expect("begun").map(|mut repair| repair.scan()),
            _ => random_step(&mut rig, random),
        }
    }
    for base_offset in corrupt_segments {
        check_retries(&mut rig, &stored, random, &format!("seed {seed}, before the repair of {base_offset}"));
        repair(&mut rig, &source, base_offset).expect("repaired");
    }
    for _ in 0..3 {
        assert!(!rig.log.lacks_producer_state(), "seed {seed}: producers wait after the repair");
        check_retries(&mut rig, &stored, random, &format!("seed {seed}, after the repair"));
        random_step(&mut rig, random);
    }
}

#[test]
fn no_retry_is_stored_twice_in_random_histories() {
    (0..400).for_each(|seed| run_history(seed, false));
}

#[test]
fn no_retry_is_stored_twice_if_the_corrupt_segment_precedes_a_gap() {
    (0..400).for_each(|seed| run_history(seed, true));
}

/// A log whose second and newest segment is corrupt, after a shutdown or a kill.
fn opened_with_corrupt_end(is_killed: bool) -> Rig {
    let mut rig = filled(10, None);
    corrupt(&rig, BATCHES_PER_SEGMENT, &mut StdRng::seed_from_u64(0));
    remove_snapshots_above(&rig, if is_killed { BATCHES_PER_SEGMENT } else { 10 });
    open_for_repair(&mut rig, PreviousShutdown::Unclean, 10).expect("opened");
    assert_eq!(Vec::from_iter(rig.log.corrupt_segments()), [BATCHES_PER_SEGMENT]);
    rig
}

#[test]
fn nobody_waits_if_the_snapshot_of_a_shutdown_covers_the_corrupt_segment() {
    assert!(!opened_with_corrupt_end(false).log.lacks_producer_state());
}

#[test]
fn a_producer_that_has_written_after_the_corrupt_segment_waits_only_if_it_is_out_of_sequence() {
    let mut rig = opened_with_corrupt_end(true);
    assert!(waits(&rig, &batch_of(2, 3, NOW.0), 0));
    rig.append(batch_of(50, 7, NOW.0), 0);
    assert_eq!([6, 7, 8].map(|sequence| waits(&rig, &batch_of(50, sequence, NOW.0), 0)), [true, false, false]);
    assert!(waits(&rig, &marker(50, 0, false), 0), "its transaction may have begun in the corrupt segment");
    rig.append(marker(50, 0, false), 0);
    assert!(!waits(&rig, &marker(50, 0, true), 0));
}

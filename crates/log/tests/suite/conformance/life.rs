//! A model test that compares a log with a plain list of its appends over random sequences of operations. It covers all
//! codecs, idempotent and transactional producers, truncation, rolls, recovery, DeleteRecords, retention, compaction,
//! and failover to a follower. The sequences are the same in each run unless `RAFTSMAN_LIFE_SEED` is set.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use raftsman_log::raw::snapshot_entries;
use raftsman_log::sim::Survival;
use raftsman_log::{AppendError, AppendInfo, CompactionLimits, LogConfig, TransactionMarker};
use raftsman_records::{BatchBuilder, Compression, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::compaction::{DAY_MS, compacted, flush_and_checkpoint, limits, pass};
use super::rig::{NOW, Rig, read_all};

const IDEMPOTENT: std::ops::Range<i64> = 0..3;
const TRANSACTIONAL: std::ops::Range<i64> = 3..5;
/// The transactional producer that has a new epoch in each transaction.
const BUMPS_EPOCH: i64 = 4;
const CODECS: [Compression; 5] =
    [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];

#[derive(Debug, Clone)]
enum Step {
    /// Appends one record for each key. Producers 0 to 2 are idempotent, and 3 and 4 are transactional. A `producer` of
    /// 5 or more means that the batch has no producer id.
    Append {
        producer: i64,
        codec: usize,
        keys: Vec<(u8, Option<u8>)>,
    },
    Repeat {
        producer: i64,
    },
    End {
        producer: i64,
        commit: bool,
    },
    Truncate {
        percent: u8,
    },
    Reset {
        ahead: i64,
    },
    AdvanceStart {
        percent: u8,
    },
    Retain {
        bytes: i64,
    },
    RetainByTime,
    Roll,
    Flush,
    Compact {
        keys: usize,
    },
    Later,
    /// A clean restart. Before the log is reopened, the test corrupts producer snapshot number `corrupt`, if it exists.
    Restart {
        corrupt: usize,
    },
    /// Deletes the older segments, which may hold the start of an open transaction, and restarts.
    TrimAndRestart,
    Die {
        survival: u8,
    },
    /// A new replica copies the log, and the test continues with that replica.
    TakeOver,
}

fn step() -> impl Strategy<Value = Step> {
    let key = (0u8..6, proptest::option::weighted(0.8, any::<u8>()));
    prop_oneof![
        12 => (0i64..8, 0..CODECS.len(), vec(key, 1..4))
            .prop_map(|(producer, codec, keys)| Step::Append { producer, codec, keys }),
        1 => (0i64..5).prop_map(|producer| Step::Repeat { producer }),
        3 => (3i64..5, any::<bool>()).prop_map(|(producer, commit)| Step::End { producer, commit }),
        1 => (0u8..=100).prop_map(|percent| Step::Truncate { percent }),
        1 => (-5i64..10).prop_map(|ahead| Step::Reset { ahead }),
        1 => (0u8..60).prop_map(|percent| Step::AdvanceStart { percent }),
        1 => (0i64..2_000).prop_map(|bytes| Step::Retain { bytes }),
        1 => Just(Step::RetainByTime),
        1 => Just(Step::Roll),
        2 => Just(Step::Flush),
        3 => (2usize..12).prop_map(|keys| Step::Compact { keys }),
        1 => Just(Step::Later),
        1 => (0usize..20).prop_map(|corrupt| Step::Restart { corrupt }),
        1 => Just(Step::TrimAndRestart),
        2 => (0u8..50).prop_map(|survival| Step::Die { survival }),
        1 => Just(Step::TakeOver),
    ]
}

type Value = Option<Vec<u8>>;

/// One append in the model. `Model::appended` lists the appends in log order.
#[derive(Debug, Clone)]
struct Appended {
    first: Offset,
    last: Offset,
    producer: i64,
    bytes: Bytes,
    /// For a transaction marker: whether it commits.
    ends: Option<bool>,
    records: Vec<(Vec<u8>, Value)>,
}

#[derive(Debug, Default)]
struct Model {
    appended: Vec<Appended>,
    start: Offset,
    end: Offset,
    flushed: Offset,
    checkpointed: Offset,
    /// Below this offset, only the newest record of each key is sure to exist.
    compacted: Offset,
    /// The test never truncates below this offset, because compaction has treated the records below it as committed.
    committed_upto: Offset,
    corrupted_snapshots: usize,
    now: i64,
}

impl Model {
    fn cut(&mut self, end: Offset) {
        self.appended.retain(|appended| appended.last < end);
        self.end = end;
        self.flushed = self.flushed.min(end);
    }

    fn last_of(&self, producer: i64) -> Option<&Appended> {
        self.appended.iter().rfind(|appended| appended.producer == producer && appended.ends.is_none())
    }

    fn of_producer(&self, producer: i64) -> impl DoubleEndedIterator<Item = &Appended> {
        self.appended.iter().filter(move |appended| appended.producer == producer)
    }

    fn epoch_of(&self, producer: i64) -> i16 {
        let ends = self.of_producer(producer).filter(|appended| appended.ends.is_some()).count();
        if producer == BUMPS_EPOCH { ends as i16 } else { 0 }
    }

    /// The data batches of a producer's open transaction, the last one first.
    fn open_batches(&self, producer: i64) -> impl Iterator<Item = &Appended> {
        self.of_producer(producer).rev().take_while(|appended| appended.ends.is_none())
    }

    /// Returns the first readable offset of an open transaction. Deleted batches do not count, so that all replicas
    /// agree on it.
    fn last_stable_offset(&self) -> Offset {
        let readable = |producer| self.open_batches(producer).filter(|batch| batch.last >= self.start).last();
        TRANSACTIONAL.filter_map(readable).map(|batch| batch.first.max(self.start)).fold(self.end, Offset::min)
    }

    fn next_sequence(&self, producer: i64) -> i32 {
        let in_epoch = self.of_producer(producer).rev();
        let in_epoch = in_epoch.take_while(|appended| producer != BUMPS_EPOCH || appended.ends.is_none());
        in_epoch.map(|appended| appended.records.len() as i32).sum()
    }

    fn is_aborted(&self, appended: &Appended) -> bool {
        let is_end = |other: &&Appended| other.producer == appended.producer && other.ends.is_some();
        let end = self.appended.iter().filter(is_end).find(|end| end.first > appended.last);
        !IDEMPOTENT.contains(&appended.producer)
            && appended.producer >= 0
            && end.is_some_and(|end| end.ends == Some(false))
    }

    /// Returns the records that a `read_committed` consumer may get if `stable` is the last stable offset.
    fn committed(&self, stable: Offset) -> impl Iterator<Item = (Offset, &(Vec<u8>, Value))> {
        let stays = move |appended: &&Appended| appended.last < stable && !self.is_aborted(appended);
        self.appended.iter().filter(stays).flat_map(|appended| (appended.first..).zip(&appended.records))
    }

    /// Returns the newest committed value of each key.
    fn table(&self, stable: Offset) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let readable = self.committed(stable).filter(|(offset, _)| *offset >= self.start);
        fold(readable.map(|(_, (key, value))| (key.clone(), value.clone())))
    }
}

fn fold(records: impl Iterator<Item = (Vec<u8>, Value)>) -> BTreeMap<Vec<u8>, Vec<u8>> {
    records.fold(BTreeMap::new(), |mut table, (key, value)| {
        match value {
            Some(value) => table.insert(key, value),
            None => table.remove(&key),
        };
        table
    })
}

/// Returns every record that a `read_committed` consumer gets from the log, with its offset.
fn committed_in(rig: &Rig) -> Vec<(Offset, (Vec<u8>, Value))> {
    let log = &rig.log;
    let aborted = log.aborted_transactions(log.log_start_offset(), log.log_end_offset()).expect("readable");
    let is_aborted = |batch: &RecordBatch| {
        aborted.iter().any(|transaction| {
            let range = transaction.first_offset..=transaction.last_offset;
            transaction.producer_id == batch.header().producer_id && range.contains(&batch.base_offset())
        })
    };
    let batches = read_all(log).into_iter().filter(|batch| !batch.is_control());
    let readable = batches.filter(|batch| batch.last_offset() < log.last_stable_offset() && !is_aborted(batch));
    let records =
        readable.flat_map(|batch| batch.records().map(|record| record.expect("readable")).collect::<Vec<_>>());
    let kept = records.filter(|record| record.offset >= log.log_start_offset());
    let pair = |record: raftsman_records::Record| {
        (record.offset, (record.key.expect("a key").to_vec(), record.value.map(|value| value.to_vec())))
    };
    kept.map(pair).collect()
}

fn check(rig: &Rig, model: &Model) {
    let log = &rig.log;
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (model.start, model.end));
    log.check_invariants();
    let stable = log.last_stable_offset();
    assert_eq!(stable, model.last_stable_offset(), "the last stable offset");
    let (found, known) = (committed_in(rig), model.committed(stable).collect::<BTreeMap<_, _>>());
    assert!(found.windows(2).all(|pair| pair[0].0 < pair[1].0), "offsets rise");
    for (offset, record) in &found {
        assert_eq!(known.get(offset), Some(&record), "offset {offset} holds what was appended there");
    }
    let there: BTreeMap<Offset, _> = found.iter().cloned().collect();
    for offset in known.keys().filter(|offset| **offset >= model.compacted.max(model.start)) {
        assert!(there.contains_key(offset), "offset {offset} is not compacted and not there");
    }
    assert_eq!(fold(found.into_iter().map(|(_, record)| record)), model.table(stable));
}

/// The last offsets of the batches below `offset` whose retry the log would recognize.
fn retriable_below(rig: &Rig, offset: Offset) -> BTreeSet<Offset> {
    let entries = snapshot_entries(&rig.log.producers_below(offset)).unwrap_or_default();
    let idempotent = entries.iter().filter(|entry| IDEMPOTENT.contains(&entry.producer_id.0));
    idempotent.map(|entry| entry.last_offset).filter(|offset| *offset >= 0).collect()
}

/// Whether the log still has a source of the producer state of its deleted batches after this step.
fn keeps_deleted_batches(step: &Step, model: &Model) -> bool {
    match step {
        Step::Append { .. } | Step::Reset { .. } => false,
        Step::Restart { .. } => model.corrupted_snapshots <= 1,
        Step::Die { survival } => *survival < 10 && model.corrupted_snapshots == 0,
        _ => true,
    }
}

fn apply(rig: &mut Rig, model: &mut Model, step: &Step) {
    match step {
        Step::Append { producer, codec, keys } => append(rig, model, *producer, CODECS[*codec], keys),
        Step::Repeat { producer } => repeat(rig, model, *producer),
        Step::End { producer, commit } => end(rig, model, *producer, *commit),
        Step::Truncate { percent } => {
            // Never truncate below `committed_upto`. Compaction has already dropped records because of the transaction
            // markers below that offset, so those markers must stay.
            let floor = model.committed_upto.max(model.start);
            let offset = floor + (model.end - floor) * i64::from(*percent) / 100;
            let end = rig.log.truncate_to(offset).expect("truncated");
            assert!(end <= offset);
            model.cut(end);
            model.start = model.start.min(end);
        }
        Step::Reset { ahead } => {
            let start = (model.end + ahead).max(0);
            rig.log.reset_to(start).expect("reset");
            *model = Model { start, end: start, flushed: start, compacted: start, now: model.now, ..Model::default() };
        }
        Step::AdvanceStart { percent } => {
            let to = model.start + (model.end - model.start) * i64::from(*percent) / 100;
            rig.log.advance_log_start_offset(to, NOW).expect("advanced");
            model.start = model.start.max(to);
        }
        Step::Retain { bytes } => retain(rig, model, |config| config.retention_bytes = *bytes),
        Step::RetainByTime => retain(rig, model, |config| config.retention_ms = 3 * DAY_MS),
        Step::Roll => drop(rig.log.roll_if_due(WallTime(i64::MAX / 2)).expect("rolled")),
        Step::Flush => {
            rig.log.flush(NOW).expect("flushed");
            model.flushed = model.end;
        }
        Step::Compact { keys } => {
            flush_and_checkpoint(&mut rig.log);
            (model.flushed, model.checkpointed, model.committed_upto) = (model.end, model.end, model.end);
            let tight = CompactionLimits { dedupe_buffer_bytes: 24 * keys, ..limits() };
            pass(&mut rig.log, tight, WallTime(model.now)).expect("compacted");
            model.compacted = model.compacted.max(rig.log.compacted_upto());
        }
        Step::Later => model.now += DAY_MS,
        Step::Restart { corrupt } => {
            let compacted = rig.log.compacted_upto();
            rig.log.close(NOW).expect("closed");
            if let Some(snapshot) = rig.file_names(".snapshot").get(*corrupt) {
                rig.replace(snapshot, b"damaged");
                model.corrupted_snapshots += 1;
            }
            let recovery = rig.open_again(true, rig.log.recovery_point());
            assert_eq!((recovery.scanned_bytes, recovery.truncated_bytes), (0, 0));
            (model.flushed, model.checkpointed) = (model.end, model.end);
            rig.log.restore_compacted_upto(compacted);
            rig.log.advance_log_start_offset(model.start, NOW).expect("advanced");
        }
        Step::TrimAndRestart => {
            let bytes = rig.log.size_in_bytes() as i64 / 3;
            for step in [Step::Roll, Step::Retain { bytes }, Step::Restart { corrupt: usize::MAX }] {
                apply(rig, model, &step);
            }
        }
        Step::Die { survival } => die(rig, model, *survival),
        Step::TakeOver => take_over(rig, model),
    }
}

fn append(rig: &mut Rig, model: &mut Model, producer: i64, codec: Compression, keys: &[(u8, Option<u8>)]) {
    let mut builder = BatchBuilder::new(codec);
    if producer < 5 {
        let sequence = model.next_sequence(producer);
        builder = builder.producer(ProducerId(producer), ProducerEpoch(model.epoch_of(producer)), sequence);
        builder = builder.transactional(!IDEMPOTENT.contains(&producer));
    }
    let record = |(key, value): &(u8, Option<u8>)| (vec![*key], value.map(|value| vec![value; 20]));
    let records: Vec<(Vec<u8>, Value)> = keys.iter().map(record).collect();
    for (key, value) in &records {
        builder.append(model.now, Some(key), value.as_deref(), &[]);
    }
    let producer = if producer < 5 { producer } else { -1 };
    write(rig, model, builder.build(0, LeaderEpoch(-1)), producer, records);
}

fn write(rig: &mut Rig, model: &mut Model, batch: Bytes, producer: i64, records: Vec<(Vec<u8>, Value)>) {
    let info = rig.append(batch, 0);
    note(model, info, producer, None, records);
}

fn note(model: &mut Model, info: AppendInfo, producer: i64, ends: Option<bool>, records: Vec<(Vec<u8>, Value)>) {
    assert_eq!((info.first_offset, info.duplicate_of), (model.end, None));
    let (first, last, bytes) = (info.first_offset, info.last_offset, info.bytes);
    model.appended.push(Appended { first, last, producer, bytes, ends, records });
    model.end = last + 1;
}

/// Writes a producer's transaction marker. The transaction may have no records in this log, as can happen with a real
/// coordinator.
fn end(rig: &mut Rig, model: &mut Model, producer: i64, committed: bool) {
    let bumps_epoch = producer == BUMPS_EPOCH;
    let marker = TransactionMarker {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(model.epoch_of(producer) + i16::from(bumps_epoch)),
        committed,
        coordinator_epoch: 0,
        bumps_epoch,
    };
    let info = rig.log.append_marker(&marker, LeaderEpoch(0), NOW).expect("appended");
    note(model, info, producer, Some(committed), Vec::new());
}

/// Resends the producer's last batch, if it is still in the log. Checks that the log detects the duplicate and returns
/// the original offsets, unless the batch's transaction has ended.
fn repeat(rig: &mut Rig, model: &mut Model, producer: i64) {
    if producer == BUMPS_EPOCH && model.open_batches(producer).next().is_none() {
        return;
    }
    let Some(last) = model.last_of(producer).filter(|last| last.first >= model.start).cloned() else { return };
    if TRANSACTIONAL.contains(&producer) && model.open_batches(producer).next().is_none() {
        let again = rig.log.append_as_leader(last.bytes, LeaderEpoch(0), NOW);
        return assert!(matches!(again, Err(AppendError::ReusedSequence { .. })), "{again:?}");
    }
    let again = rig.append(last.bytes, 0);
    assert_eq!(again.duplicate_of, Some((last.first, last.last)), "producer {producer}");
}

fn retain(rig: &mut Rig, model: &mut Model, change: impl Fn(&mut LogConfig)) {
    let mut config = rig.config.clone();
    change(&mut config);
    rig.log.set_config(config);
    rig.log.delete_old_segments(model.end, WallTime(model.now), &|_| false).expect("deleted");
    rig.log.set_config(rig.config.clone());
    model.start = rig.log.log_start_offset();
    model.compacted = model.compacted.max(model.start);
}

fn take_over(rig: &mut Rig, model: &mut Model) {
    let mut replica = Rig::new(rig.config.clone());
    replica.log.reset_with_producers(model.start, &rig.log.producers_below(model.start)).expect("adopted");
    for batch in read_all(&rig.log) {
        replica.log.append_as_follower(batch.bytes().clone(), NOW).expect("copied");
    }
    flush_and_checkpoint(&mut replica.log);
    (model.flushed, model.checkpointed, model.committed_upto) = (model.end, model.end, model.end);
    *rig = replica;
}

fn die(rig: &mut Rig, model: &mut Model, survival: u8) {
    let compacted = rig.log.compacted_upto();
    match survival {
        0..10 => rig.fs.kill(),
        10..20 => rig.fs.crash(),
        20..30 => rig.fs.crash_with(|_| Survival::All),
        30..40 => rig.fs.crash_with(|_| Survival::Zeros),
        _ => rig.fs.crash_with(|bytes| Survival::Prefix(bytes * usize::from(survival - 40) / 10)),
    }
    rig.open_again(false, model.checkpointed);
    let end = rig.log.log_end_offset();
    assert!((model.flushed..=model.end).contains(&end), "flushed up to {}, ends at {end}", model.flushed);
    assert!(survival >= 10 || end == model.end, "the kernel keeps what a process wrote");
    model.cut(end);
    model.flushed = end;
    rig.log.restore_compacted_upto(compacted);
    rig.log.advance_log_start_offset(model.start.min(end), NOW).expect("advanced");
    model.start = rig.log.log_start_offset();
}

fn seed() -> u64 {
    std::env::var("RAFTSMAN_LIFE_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 512, rng_seed: RngSeed::Fixed(seed()), ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow"]
    fn any_sequence_of_operations_agrees_with_a_list(
        steps in vec(step(), 1..90),
        segment_bytes in 600u64..2_000,
        lag in prop_oneof![3 => Just(0), 1 => Just(DAY_MS)],
    ) {
        let mut rig = Rig::new(LogConfig {
            segment_bytes,
            retention_ms: -1,
            min_compaction_lag_ms: lag,
            ..compacted()
        });
        let mut model = Model { now: NOW.0, ..Model::default() };
        for step in steps {
            let start = model.start;
            let retriable = retriable_below(&rig, start);
            apply(&mut rig, &mut model, &step);
            check(&rig, &model);
            if keeps_deleted_batches(&step, &model) {
                assert!(retriable.is_subset(&retriable_below(&rig, start)), "{step:?} has lost one of {retriable:?}");
            }
        }
    }
}

//! Interrupts each kind of change to a log's side files at every disk operation, with a power cut, a kill or an I/O
//! error. The log must reopen in its old or its new state, although the checkpoint files are still the old ones.
//! Segments are removed one at a time, so an interrupted change may also leave only some of its segments removed.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Range;

use raftsman_log::sim::{Fault, FaultTarget, Survival};
use raftsman_log::{Log, LogConfig, LogError};
use raftsman_records::{BatchBuilder, Compression, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::compaction::{compact, compacted, flush_and_checkpoint};
use super::from_kafka::{kafkas_rig, put_segment};
use super::lost_segments::remove;
use super::no_space::Strike;
use super::rig::{NOW, Rig, small_segments};

/// The log start offset of [`checkpointed`], which is inside a batch.
const START: Offset = 5;
const END: Offset = 28;

struct Scenario {
    name: &'static str,
    /// Returns a log whose batches are all durable.
    prepare: fn() -> Rig,
    change: fn(&mut Log) -> Result<(), LogError>,
    /// Whether the start marker is lost at each restart, so that only the checkpoint has the log start offset.
    loses_start_marker: bool,
}

fn scenarios() -> Vec<Scenario> {
    let scenario = |name, prepare, change| Scenario { name, prepare, change, loses_start_marker: false };
    let without_marker = |name, change| Scenario { loses_start_marker: true, ..scenario(name, checkpointed, change) };
    vec![
        scenario("truncate the active segment", checkpointed, |log| log.truncate_to(END - 2).map(drop)),
        scenario("truncate several segments", checkpointed, |log| log.truncate_to(8).map(drop)),
        scenario("truncate the batch of the log start", checkpointed, |log| log.truncate_to(START).map(drop)),
        scenario("truncate during a flush", flushing, |log| log.truncate_to(END - 2).map(drop)),
        scenario("truncate everything during a flush", flushing, |log| log.truncate_to(0).map(drop)),
        scenario("truncate during a swap", swapping, |log| log.truncate_to(8).map(drop)),
        scenario("truncate compacted records", after_compaction, |log| log.truncate_to(8).map(drop)),
        scenario("truncate after a received gap", with_received_gap, |log| log.truncate_to(END - 2).map(drop)),
        scenario("truncate before a gap of Kafka's", with_kafkas_gap, |log| log.truncate_to(1).map(drop)),
        scenario("reset above the end", checkpointed, |log| log.reset_to(100)),
        scenario("reset below the start", checkpointed, |log| log.reset_to(2)),
        scenario("delete records", checkpointed, |log| {
            log.advance_log_start_offset(25, NOW).and_then(|()| log.delete_segments_below_start(NOW))
        }),
        without_marker("truncate without a marker", |log| log.truncate_to(8).map(drop)),
        without_marker("reset above the end without a marker", |log| log.reset_to(100)),
        without_marker("reset below the start without a marker", |log| log.reset_to(2)),
    ]
}

/// Appends batches of two records, whose keys and sequence numbers are their offsets.
fn append(log: &mut Log, offsets: Range<Offset>, producer: i64, epoch: LeaderEpoch) {
    for base_offset in offsets.step_by(2) {
        let builder = BatchBuilder::new(Compression::None);
        let mut builder = builder.producer(ProducerId(producer), ProducerEpoch(0), base_offset as i32);
        for offset in [base_offset, base_offset + 1] {
            builder.append(NOW.0, Some(&offset.to_be_bytes()), Some(b"value"), &[]);
        }
        log.append_as_follower(builder.build(base_offset, epoch), NOW).expect("appended");
    }
}

fn filled(config: LogConfig) -> Rig {
    let mut rig = Rig::new(config);
    append(&mut rig.log, 0..16, 7, LeaderEpoch(0));
    append(&mut rig.log, 16..END, 7, LeaderEpoch(1));
    assert_eq!(rig.log.segment_count(), 3);
    rig
}

/// A log with a producer snapshot at its end, and without `recovery-point-cap`.
fn checkpointed() -> Rig {
    let mut rig = filled(small_segments());
    rig.log.advance_log_start_offset(START, NOW).unwrap();
    flush_and_checkpoint(&mut rig.log);
    rig.log.close(NOW).unwrap();
    rig
}

/// A flush has moved the flush marker to the log end, but the log does not know yet that the flush has succeeded.
fn flushing() -> Rig {
    let mut rig = filled(small_segments());
    rig.log.begin_flush().unwrap().sync().unwrap();
    rig
}

/// Recovery would put the `.swap` file in the place of the first segment.
fn swapping() -> Rig {
    let mut rig = filled(small_segments());
    let first = format!("{:020}.log", 0);
    rig.replace(&format!("{first}.swap"), &rig.content(&first));
    rig.file(&format!("{first}.swap")).sync_data().unwrap();
    flush_and_checkpoint(&mut rig.log);
    rig
}

fn after_compaction() -> Rig {
    let mut rig = filled(compacted());
    flush_and_checkpoint(&mut rig.log);
    compact(&mut rig.log, NOW);
    rig.log.flush(NOW).unwrap();
    rig
}

/// Only `compaction-progress` says that this log may be compacted.
fn with_received_gap() -> Rig {
    let mut rig = Rig::new(small_segments());
    append(&mut rig.log, 0..2, 7, LeaderEpoch(0));
    append(&mut rig.log, END - 6..END, 7, LeaderEpoch(1));
    flush_and_checkpoint(&mut rig.log);
    rig
}

/// Only Kafka's snapshot at offset 10 says that no segment is lost before it.
fn with_kafkas_gap() -> Rig {
    let mut rig = kafkas_rig(small_segments());
    put_segment(&rig, 0, [0, 1]);
    put_segment(&rig, 10, [10, 11]);
    rig.open_synced(12);
    flush_and_checkpoint(&mut rig.log);
    rig
}

/// A log's entries in the checkpoint files of its log directory.
#[derive(Clone, Copy)]
struct Checkpoint {
    recovery_point: Offset,
    log_start: Offset,
    compacted_upto: Offset,
}

impl Checkpoint {
    fn of(log: &Log) -> Checkpoint {
        let recovery_point = log.recovery_point();
        Checkpoint { recovery_point, log_start: log.log_start_offset(), compacted_upto: log.compacted_upto() }
    }
}

#[derive(Debug, PartialEq)]
struct State {
    offsets: Range<Offset>,
    batches: Vec<RecordBatch>,
    may_be_compacted: bool,
}

/// Returns the log's state, and checks that its leader epochs and producers match its batches.
fn state(rig: &Rig, context: &str) -> State {
    let (log, batches) = (&rig.log, rig.all());
    let mut sequences = BTreeMap::new();
    for header in batches.iter().map(RecordBatch::header) {
        assert_eq!(log.epoch_of(header.last_offset()), Some(header.partition_leader_epoch), "{context}");
        sequences.extend(header.has_producer_id().then_some((header.producer_id, header.last_offset())));
    }
    for (id, expected) in sequences {
        let producer = log.active_producers().into_iter().find(|producer| producer.id == id);
        assert_eq!(producer.map(|it| Offset::from(it.last_sequence)), Some(expected), "{context}: producer {id}");
    }
    State { offsets: log.log_start_offset()..log.log_end_offset(), batches, may_be_compacted: log.may_be_compacted() }
}

#[derive(Debug, Clone, Copy)]
enum Restart {
    Kill,
    PowerCut(Survival),
}

impl Scenario {
    /// Stops the process, and opens the log as a broker does.
    fn restart(&self, rig: &mut Rig, restart: Restart, checkpoint: Checkpoint, context: &str) {
        match restart {
            Restart::Kill => rig.fs.kill(),
            Restart::PowerCut(survival) => rig.fs.crash_with(|_| survival),
        }
        if self.loses_start_marker {
            remove(rig, "raftsman-start-");
        }
        rig.log = rig.try_open(false, checkpoint.recovery_point).unwrap_or_else(|error| panic!("{context}: {error}")).0;
        rig.log.restore_compacted_upto(checkpoint.compacted_upto);
        rig.log.restore_log_start_offset(checkpoint.log_start, NOW).unwrap();
    }

    /// Writes other records at the removed offsets. No outdated file may hide, replace or describe these records.
    fn check_later_appends(&self, rig: &mut Rig, stale: Checkpoint, context: &str) {
        let from = rig.log.log_end_offset();
        let epoch = rig.log.latest_epoch().unwrap_or(LeaderEpoch(2));
        append(&mut rig.log, from..END.max(from + 2), 8, epoch);
        rig.log.flush(NOW).unwrap();
        let acknowledged = state(rig, context);
        self.restart(rig, Restart::PowerCut(Survival::Lost), stale, context);
        assert_eq!(state(rig, context), acknowledged, "{context}: after later appends");
        if rig.config.compact {
            // `cleaner-offset-checkpoint` may be written later than the other checkpoint files.
            flush_and_checkpoint(&mut rig.log);
            let checkpoint = Checkpoint { compacted_upto: stale.compacted_upto, ..Checkpoint::of(&rig.log) };
            self.restart(rig, Restart::Kill, checkpoint, context);
            let plan = rig.log.compaction_due(Offset::MAX, NOW).unwrap();
            let first_dirty = plan.map_or(stale.compacted_upto, |plan| plan.first_dirty);
            assert!(first_dirty <= from, "{context}: new records count as compacted");
        }
    }

    /// Runs the change with the fault at each step in turn. Each run ends with `restart`, or leaves the log running.
    fn interrupt_every_step(&self, fault: Strike, restart: Option<Restart>) {
        let mut rig = (self.prepare)();
        let old = state(&rig, self.name);
        (self.change)(&mut rig.log).unwrap();
        let new = state(&rig, self.name);
        for step in 0.. {
            let context = &format!("{}: {fault:?} at step {step}, then {restart:?}", self.name);
            let mut rig = (self.prepare)();
            let checkpoint = Checkpoint::of(&rig.log);
            fault.arm(&rig.fs, step);
            let mut outcome = (self.change)(&mut rig.log);
            let was_interrupted = fault.disarm(&rig.fs);
            if outcome.as_ref().is_err_and(LogError::is_transient) {
                outcome = (self.change)(&mut rig.log);
            }
            assert_eq!(outcome.is_err(), rig.log.offline_error().is_some(), "{context}: {outcome:?}");
            if let Some(restart) = restart.or(outcome.is_err().then_some(Restart::Kill)) {
                self.restart(&mut rig, restart, checkpoint, context);
            }
            let found = state(&rig, context);
            let Range { start, end } = found.offsets;
            assert!(new.batches.iter().all(|it| found.batches.contains(it)), "{context}: lost records: {found:?}");
            assert!(found.batches.iter().all(|it| old.batches.contains(it)), "{context}: revived records: {found:?}");
            let starts = old.offsets.start.min(new.offsets.start)..=old.offsets.start.max(new.offsets.start);
            assert!(starts.contains(&start) || start == end, "{context}: starts at {start}");
            assert!(outcome.is_err() || end == new.offsets.end, "{context}: ends at {end}");
            assert_eq!(found.may_be_compacted, old.may_be_compacted, "{context}: may be compacted");
            self.check_later_appends(&mut rig, checkpoint, context);
            if !was_interrupted {
                return;
            }
        }
    }
}

#[test]
fn a_crash_at_any_step_leaves_the_old_or_the_new_state() {
    let power_cuts = [Survival::Lost, Survival::All, Survival::Zeros].map(Restart::PowerCut);
    for scenario in scenarios() {
        for restart in power_cuts.into_iter().chain([Restart::Kill]) {
            scenario.interrupt_every_step(Strike::Fault(FaultTarget::AnyChange, Fault::PowerCut), Some(restart));
        }
    }
}

#[test]
fn an_error_at_any_step_leaves_the_old_or_the_new_state() {
    let errors = [Fault::Error(ErrorKind::Other), Fault::Error(ErrorKind::StorageFull)];
    let faults = errors.map(|error| Strike::Fault(FaultTarget::AnyChange, error));
    for scenario in scenarios() {
        for fault in faults.into_iter().chain([Strike::NoFile]) {
            scenario.interrupt_every_step(fault, None);
            scenario.interrupt_every_step(fault, Some(Restart::PowerCut(Survival::Lost)));
        }
    }
}

/// The kernel can write later appends to the disk before any flush has synced the directory.
#[test]
fn removed_files_do_not_return_beside_unflushed_appends() {
    for scenario in scenarios() {
        let mut rig = (scenario.prepare)();
        let checkpoint = Checkpoint::of(&rig.log);
        (scenario.change)(&mut rig.log).unwrap();
        let end = rig.log.log_end_offset();
        append(&mut rig.log, end..end + 2, 8, LeaderEpoch(1));
        scenario.restart(&mut rig, Restart::PowerCut(Survival::All), checkpoint, scenario.name);
        assert!((end..=end + 2).contains(&state(&rig, scenario.name).offsets.end), "{}", scenario.name);
    }
}

#[test]
fn a_file_that_is_replaced_during_a_flush_is_synced_by_the_next_flush() {
    let mut rig = filled(small_segments());
    let ticket = rig.log.begin_flush().unwrap();
    ticket.sync().unwrap();
    let name = rig.file_names(".snapshot").remove(0);
    remove(&rig, &name);
    assert_eq!(rig.log.restore_side_files().unwrap(), 1);
    let snapshot = rig.content(&name);
    rig.log.complete_flush(ticket).unwrap();
    rig.log.flush(NOW).unwrap();
    rig.fs.crash();
    assert_eq!(rig.content(&name), snapshot);
}

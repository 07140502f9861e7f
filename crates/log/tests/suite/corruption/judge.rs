//! Checks the invariants that must hold when a log directory with corrupt files is opened.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::dir::{DirectoryError, LogDirectory};
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_log::{AppendError, Log, LogConfig, LogError, LogOpening, PreviousShutdown, ReadError};
use raftsman_records::{BatchBuilder, Compression, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, TopicId, TopicPartition};

use super::files::{self, Files, ROOT};
use super::truth::{batches_of, offset_at};
use super::world::{NOW, TOPIC, TOPIC_ID, World};

/// The result of opening a directory.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Opened,
    Rejected,
}

/// A directory that was opened as a broker opens it.
pub struct Opened {
    pub fs: MemoryFs,
    pub log: Log,
    pub recovery_point: Offset,
}

/// Opens the directory and its log in the same order as a broker.
pub fn open(files: &Files, config: &LogConfig) -> Result<Opened, String> {
    open_with(files, config, |opening| Ok(opening.open(&|_| ())?.0))
}

pub fn open_with(
    files: &Files,
    config: &LogConfig,
    open_log: fn(LogOpening) -> Result<Log, LogError>,
) -> Result<Opened, String> {
    let fs = files::write(files);
    let shared: Arc<dyn FileSystem> = Arc::new(fs.clone());
    let text = |error: DirectoryError| error.to_string();
    let directory = LogDirectory::open(Arc::clone(&shared), ROOT).map_err(text)?;
    // Append a remedy to the error message, as the server does.
    let properties = directory.read_meta_properties().map_err(|error| format!("{error}; put the file back"))?;
    if properties.is_none() {
        return Err(format!("{ROOT}/meta.properties is not there; remedy: put it back"));
    }
    let clean = directory.take_clean_shutdown().map_err(text)?.is_some();
    let at = TopicPartition { topic: TOPIC.into(), partition: 0 };
    let recovery_points = directory.read_recovery_points().map_err(text)?;
    let starts = directory.read_log_start_offsets().map_err(text)?;
    let high_watermark = directory.read_high_watermarks().map_err(text)?.get(&at).copied().unwrap_or(0);
    let compacted = directory.read_compacted_offsets().map_err(text)?;
    let found = directory.partitions().map_err(text)?;
    let replica = found.into_iter().find(|replica| replica.topic == TOPIC);
    if let Some(malformed) = replica.as_ref().and_then(|replica| replica.malformed.as_ref()) {
        return Err(format!("{malformed}; remedy: it is renamed"));
    }
    let path = directory.partition_path(TOPIC, 0);
    // Open the replica even if it has no topic id, as a broker does when the metadata assigns it the partition.
    let (id, clean, recovery_point) = match replica.and_then(|replica| replica.topic_id) {
        Some(id) => (id, clean, recovery_points.get(&at).copied().unwrap_or(LogOpening::NO_RECOVERY_POINT)),
        None => (TOPIC_ID, false, 0),
    };
    if id != TOPIC_ID {
        return Err(format!("{ROOT}/{TOPIC}-0/partition.metadata names another topic; remedy: it is renamed"));
    }
    let text = |error: LogError| error.to_string();
    let shutdown = if clean { PreviousShutdown::Clean } else { PreviousShutdown::Unclean };
    let config = Arc::new(config.clone());
    let opening = LogOpening {
        fs: shared,
        directory: path,
        topic_id: id,
        config,
        shutdown,
        recovery_point,
        high_watermark,
        now: NOW,
    };
    let mut log = open_log(opening).map_err(text)?;
    log.flush(NOW).map_err(text)?;
    log.restore_compacted_upto(compacted.get(&at).copied().unwrap_or(0));
    if let Some(start) = starts.get(&at) {
        log.advance_log_start_offset((*start).min(log.log_end_offset()), NOW).map_err(text)?;
    }
    Ok(Opened { fs, log, recovery_point })
}

/// The files that were changed, each with the position of the first changed byte.
fn changes(world: &World, corrupt: &Files) -> BTreeMap<String, usize> {
    let paths = world.files.keys().chain(corrupt.keys());
    let none = Vec::new();
    let first_change = |path: &String| {
        let (before, after) = (world.files.get(path), corrupt.get(path));
        if before == after {
            return None;
        }
        let (before, after) = (before.unwrap_or(&none), after.unwrap_or(&none));
        let same = before.iter().zip(after).take_while(|(one, other)| one == other).count();
        Some((path.clone(), same))
    };
    paths.filter_map(first_change).collect()
}

/// One test case: a corrupted copy of a log directory, described by how it differs from the intact original.
struct Case<'a> {
    world: &'a World,
    changes: BTreeMap<String, usize>,
    /// Every batch in any file of the intact directory.
    written: Vec<(String, usize, RecordBatch)>,
    /// The epochs and their start offsets in the corrupt `leader-epoch-checkpoint`.
    stored_epochs: Vec<(i32, Offset)>,
}

fn stored_epochs(corrupt: &Files) -> Vec<(i32, Offset)> {
    let file = corrupt.get("t-0/leader-epoch-checkpoint").map_or("".into(), |bytes| String::from_utf8_lossy(bytes));
    let entry =
        |line: &str| line.split_once(' ').and_then(|(epoch, start)| Some((epoch.parse().ok()?, start.parse().ok()?)));
    file.lines().filter_map(entry).collect()
}

impl Case<'_> {
    fn touches(&self, part: &str) -> bool {
        self.changes.keys().any(|path| path.contains(part))
    }

    fn harms_log(&self) -> bool {
        self.touches(".log")
    }

    /// Whether the corruption may make `batch` unreadable. This is the case if the batch lies at or after the first
    /// changed byte of its file. It is also the case if the batch follows an offset gap and the next batch is changed,
    /// because only the next batch can confirm its offset.
    fn is_harmed(&self, batch: &RecordBatch) -> bool {
        let batches = &self.world.truth.batches;
        let before = batches.range(..batch.base_offset()).next_back();
        let is_behind_gap = before.is_none_or(|(_, before)| before.header().next_offset() < batch.base_offset());
        let behind = batches.range(batch.base_offset() + 1..).next();
        self.is_changed(batch) || (is_behind_gap && behind.is_some_and(|(_, behind)| self.is_changed(behind)))
    }

    fn is_changed(&self, batch: &RecordBatch) -> bool {
        self.written.iter().filter(|(.., other)| other.bytes() == batch.bytes()).any(|(path, position, _)| {
            self.changes.get(path).is_some_and(|changed| position + batch.size_in_bytes() > *changed)
        })
    }

    /// Whether a corrupt `leader-epoch-checkpoint` may disagree with the batch's epoch. If the file starts an epoch one
    /// batch too early or too late, the log cannot tell whether the file or the batch is wrong. Below the recovery
    /// point, where recovery does not scan, the file may start an epoch any number of batches too early.
    fn may_be_of_another_epoch(&self, batch: &RecordBatch) -> bool {
        let batches = &self.world.truth.batches;
        let before = batches.range(..batch.base_offset()).next_back();
        let behind = batches.range(batch.base_offset() + 1..).next();
        let is_other = |(_, other): (&Offset, &RecordBatch)| {
            other.header().partition_leader_epoch != batch.header().partition_leader_epoch
        };
        let told = self.stored_epochs.iter().rev().find(|(_, start)| *start <= batch.base_offset());
        let is_told_otherwise =
            told.is_some_and(|(epoch, _)| LeaderEpoch(*epoch) != batch.header().partition_leader_epoch);
        let is_flushed = batch.last_offset() < self.world.recovery_point;
        self.touches("leader-epoch")
            && (before.is_some_and(is_other) || behind.is_none_or(is_other) || (is_told_otherwise && is_flushed))
    }

    fn was_written(&self, batch: &RecordBatch) -> bool {
        self.written.iter().any(|(.., other)| other.bytes() == batch.bytes()) || self.moved_in_a_gap(batch).is_some()
    }

    /// Checks whether `moved` is a batch whose corrupt base offset has shifted it within an offset gap of a compacted
    /// log. If so, returns the original batch. The log cannot detect this corruption: the CRC does not cover the base
    /// offset, and the offsets stay in order.
    fn moved_in_a_gap(&self, moved: &RecordBatch) -> Option<&RecordBatch> {
        let batches = &self.world.truth.batches;
        let original = batches.values().find(|other| other.bytes()[8..] == moved.bytes()[8..])?;
        let behind = batches.range(..original.base_offset()).next_back().map_or(0, |(_, b)| b.header().next_offset());
        let before = batches.range(original.base_offset() + 1..).next().map_or(Offset::MAX, |(base, _)| *base);
        let fits = moved.base_offset() >= behind && moved.header().next_offset() <= before;
        (self.world.config.compact && fits && self.is_changed(original)).then_some(original)
    }

    /// The offset up to which the log is intact.
    fn first_harm(&self) -> Offset {
        let harmed = self.world.truth.batches.values().find(|batch| self.is_harmed(batch));
        let extra = if self.harms_log() { self.world.truth.end } else { Offset::MAX };
        harmed.map_or(extra, RecordBatch::base_offset)
    }
}

/// Opens the `corrupt` files as a log directory, and checks the outcome against the intact original in `world`.
pub fn judge(world: &World, corrupt: &Files) -> Result<Verdict, String> {
    let (changes, written) = (changes(world, corrupt), written(&world.files));
    let case = Case { world, changes, written, stored_epochs: stored_epochs(corrupt) };
    match open(corrupt, &world.config) {
        Err(rejection) => judge_rejection(&case, &rejection).map(|()| Verdict::Rejected),
        Ok(mut opened) => judge_opened(&case, &mut opened).map(|()| Verdict::Opened),
    }
}

fn judge_rejection(case: &Case<'_>, rejection: &str) -> Result<(), String> {
    let may_reject = [".log", "meta.properties", "partition.metadata"];
    let path_may = |path: &String| may_reject.iter().any(|part| path.contains(part));
    // Opening may also fail if one batch in the active segment contradicts `leader-epoch-checkpoint`, because the log
    // cannot tell whether the batch or the file is wrong.
    let of_epochs = case.touches("leader-epoch") && rejection.contains("the log never had its leader epoch");
    if !of_epochs && !case.changes.keys().any(path_may) {
        return Err(format!("refused for nothing: {rejection}"));
    }
    if rejection.contains('\n') || !rejection.contains(ROOT) {
        return Err(format!("a refusal that names no file: {rejection:?}"));
    }
    let tells_what_to_do = ["restore", "put", "remove", "move", "remedy"].iter().any(|word| rejection.contains(word));
    if tells_what_to_do { Ok(()) } else { Err(format!("a refusal without a remedy: {rejection}")) }
}

fn judge_opened(case: &Case<'_>, opened: &mut Opened) -> Result<(), String> {
    let (world, truth) = (case.world, &case.world.truth);
    let log = &opened.log;
    if log.log_end_offset() < opened.recovery_point.min(world.recovery_point) {
        return Err(format!("flushed up to {} but it ends at {}", world.recovery_point, log.log_end_offset()));
    }
    let start_is_known = !case.touches("log-start-offset") || !case.touches("raftsman-start");
    if !case.harms_log() {
        if log.log_end_offset() != truth.end {
            return Err(format!("it ends at {} instead of {}", log.log_end_offset(), truth.end));
        }
        if start_is_known && log.log_start_offset() != truth.start {
            return Err(format!("it starts at {} instead of {}", log.log_start_offset(), truth.start));
        }
    }
    judge_batches(case, log)?;
    for max_bytes in [300, 1 << 20] {
        judge_walk(case, log, max_bytes)?;
    }
    let all_can_be_read = truth.batches.values().all(|batch| {
        !case.may_be_of_another_epoch(batch)
            || batch.last_offset() < log.log_start_offset()
            || log.read(batch.base_offset().max(log.log_start_offset()), 1, Offset::MAX, true).is_ok()
    });
    if !case.harms_log() && log.log_start_offset() == truth.start && all_can_be_read {
        // With a summary, the first read of an index finds the corruption, and a broker then rebuilds the index.
        if world.name.starts_with("snapshots") && log.aborted_transactions(truth.start, truth.end).is_err() {
            opened.log.restore_side_files().map_err(|error| error.to_string())?;
        }
        judge_responses(case, &opened.log)?;
        judge_producers(case, &mut opened.log)?;
    }
    judge_going_on(world, opened)
}

/// Checks that a read at each batch's original offset returns that batch or reports corruption.
fn judge_batches(case: &Case<'_>, log: &Log) -> Result<(), String> {
    let first_harm = case.first_harm();
    // Skip batches that compaction has emptied, because they have no records to lose.
    for batch in case.world.truth.batches.values().filter(|batch| batch.header().record_count > 0) {
        let (base, last) = (batch.base_offset(), batch.last_offset());
        if last < log.log_start_offset() {
            return Err(format!("batch {base} is below the log's start {}", log.log_start_offset()));
        }
        let is_flushed = last < case.world.recovery_point;
        let may_be_cut = base >= first_harm && !is_flushed;
        if base >= log.log_end_offset() {
            if !may_be_cut {
                return Err(format!("batch {base} is cut off, the log ends at {}", log.log_end_offset()));
            }
            continue;
        }
        match log.read(base.max(log.log_start_offset()), 1, Offset::MAX, true) {
            Ok(data) => {
                let read = batches_of(&data.chunks);
                if case.world.config.compact && case.is_changed(batch) && is_elsewhere(case, log, batch) {
                    continue;
                }
                let covers = |read: &RecordBatch| read.base_offset() <= base && read.last_offset() >= last;
                let Some(read) = read.first().filter(|read| covers(read)) else {
                    return Err(format!("a read at {base} leaves its batch out: {read:?}"));
                };
                if !case.was_written(read) {
                    return Err(format!("a read at {base} gives what nobody wrote: {:?}", read.header()));
                }
            }
            Err(ReadError::Corrupt { .. }) if case.is_harmed(batch) || case.may_be_of_another_epoch(batch) => {}
            Err(error) => return Err(format!("batch {base} cannot be read: {error}")),
        }
    }
    Ok(())
}

/// Whether the log returns `batch` at another offset, because corruption has shifted it within a compaction gap.
fn is_elsewhere(case: &Case<'_>, log: &Log, batch: &RecordBatch) -> bool {
    let before = case.world.truth.batches.range(..batch.base_offset()).next_back();
    let from = before.map_or(0, |(_, before)| before.header().next_offset()).max(log.log_start_offset());
    let read = log.read(from, 1, Offset::MAX, true);
    let moved = read.ok().and_then(|data| batches_of(&data.chunks).into_iter().next());
    moved.is_some_and(|moved| case.moved_in_a_gap(&moved).is_some_and(|original| original.bytes() == batch.bytes()))
}

/// Checks that reading the whole log returns only batches that were written, in offset order.
fn judge_walk(case: &Case<'_>, log: &Log, max_bytes: usize) -> Result<(), String> {
    let mut from = log.log_start_offset();
    let mut expected = 0;
    while from < log.log_end_offset() {
        let data = match log.read(from, max_bytes, Offset::MAX, true) {
            Ok(data) => data,
            Err(ReadError::Corrupt { .. }) if case.harms_log() || case.touches("leader-epoch") => {
                // Skip the corrupt batch, as an operator would, and continue reading at the next batch.
                let Some(batch) = case.world.truth.batch_at(from) else { return Ok(()) };
                from = batch.last_offset().max(from) + 1;
                continue;
            }
            Err(error) => return Err(format!("a read at {from} fails: {error}")),
        };
        for batch in batches_of(&data.chunks) {
            if !case.was_written(&batch) {
                return Err(format!("a walk gives what nobody wrote: {:?}", batch.header()));
            }
            if batch.base_offset() < expected {
                return Err(format!("a scan returns offset {} twice", batch.base_offset()));
            }
            expected = batch.header().next_offset();
        }
        if data.next_offset <= from {
            return Err(format!("a read at {from} makes no progress"));
        }
        from = data.next_offset;
    }
    Ok(())
}

/// Checks the lookups of epoch ends, aborted transactions, the last stable offset and timestamps.
fn judge_responses(case: &Case<'_>, log: &Log) -> Result<(), String> {
    let truth = &case.world.truth;
    for (epoch, end) in &truth.epochs {
        let found = log.end_offset_for(LeaderEpoch(*epoch));
        // If compaction removed batches at an epoch boundary, the epoch may end anywhere in the resulting gap.
        let any_between =
            |one: Offset, other: Offset| truth.batches.range(one.min(other)..one.max(other)).next().is_some();
        let same = match (found, *end) {
            (Some((epoch, found)), Some((other, end))) => epoch == other && (found == end || !any_between(found, end)),
            (found, end) => found == end,
        };
        if !same {
            return Err(format!("epoch {epoch} ends at {found:?} instead of {end:?}"));
        }
    }
    let aborted = log.aborted_transactions(truth.start, truth.end).map_err(|error| error.to_string())?;
    if aborted != truth.aborted {
        return Err(format!("aborted transactions are {aborted:?} instead of {:?}", truth.aborted));
    }
    if log.last_stable_offset() != truth.last_stable_offset {
        return Err(format!("stable up to {} instead of {}", log.last_stable_offset(), truth.last_stable_offset));
    }
    for (time, offset) in &truth.times {
        let found = offset_at(log, *time).map_err(|error| error.to_string())?;
        if found != *offset {
            return Err(format!("the first record at {time} ms is at {found:?} instead of {offset:?}"));
        }
    }
    let max_timestamp = log.max_timestamp().map_err(|error| error.to_string())?;
    if max_timestamp != truth.max_timestamp {
        return Err(format!("the largest timestamp is {max_timestamp:?} instead of {:?}", truth.max_timestamp));
    }
    Ok(())
}

/// Checks that a producer that retries its last batch gets the batch's original offsets, unless a marker follows it.
fn judge_producers(case: &Case<'_>, log: &mut Log) -> Result<(), String> {
    let truth = &case.world.truth;
    if log.producer_count() != truth.producers {
        return Err(format!("{} producers are known instead of {}", log.producer_count(), truth.producers));
    }
    let mut last = BTreeMap::new();
    for batch in truth.batches.values().filter(|batch| batch.header().has_producer_id() && !batch.is_control()) {
        last.insert(batch.header().producer_id, batch);
    }
    for (id, batch) in last {
        let again = log.append_as_leader(batch.bytes().clone(), LeaderEpoch(9), NOW);
        let duplicate = again.as_ref().ok().and_then(|info| info.duplicate_of);
        let has_ended =
            truth.batches.range(batch.base_offset()..).any(|(_, it)| it.is_control() && it.header().producer_id == id);
        let is_correct = match has_ended {
            true => matches!(again, Err(AppendError::ReusedSequence { .. })),
            false => duplicate == Some((batch.base_offset(), batch.last_offset())),
        };
        if !is_correct {
            return Err(format!("producer {id} repeats batch {}: {again:?}", batch.base_offset()));
        }
    }
    Ok(())
}

/// Checks that the log accepts another batch, and has the same offsets after a restart.
fn judge_going_on(world: &World, opened: &mut Opened) -> Result<(), String> {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.append(NOW.0, Some(b"key"), Some(b"what comes after"), &[]);
    let batch: Bytes = builder.build(0, LeaderEpoch(-1));
    let log = &mut opened.log;
    let end = log.log_end_offset();
    let info = log.append_as_leader(batch, LeaderEpoch(9), NOW).map_err(|error| format!("takes no more: {error}"))?;
    if info.first_offset != end {
        return Err(format!("the log ended at {end} and goes on at {}", info.first_offset));
    }
    log.close(NOW).map_err(|error| format!("cannot be closed: {error}"))?;
    let (start, end, epoch_end) = (log.log_start_offset(), log.log_end_offset(), log.end_offset_for(LeaderEpoch(9)));
    opened.fs.kill();
    let shared: Arc<dyn FileSystem> = Arc::new(opened.fs.clone());
    let path = Path::new(ROOT).join(format!("{TOPIC}-0"));
    let config = world.config.clone();
    let (mut log, _) = Log::open(shared, path, TopicId::ZERO, config, true, end, NOW)
        .map_err(|error| format!("does not open again: {error}"))?;
    log.advance_log_start_offset(start, NOW).map_err(|error| format!("its start cannot be restored: {error}"))?;
    let now = (log.log_start_offset(), log.log_end_offset(), log.end_offset_for(LeaderEpoch(9)));
    if now != (start, end, epoch_end) {
        return Err(format!("closed as {:?}, opened as {now:?}", (start, end, epoch_end)));
    }
    Ok(())
}

/// Returns every complete batch with its file and position, including batches in `.log.swap` and similar files.
pub fn written(files: &Files) -> Vec<(String, usize, RecordBatch)> {
    let mut written = Vec::new();
    for (path, bytes) in files.iter().filter(|(path, _)| path.contains(".log")) {
        let mut position = 0;
        let all = Bytes::copy_from_slice(bytes);
        while let Ok(header) = raftsman_records::BatchHeader::parse(&all[position..]) {
            let end = position + header.size_in_bytes();
            if end > all.len() {
                break;
            }
            let batch = RecordBatch::parse(all.slice(position..end)).expect("undamaged");
            written.push((path.clone(), position, batch));
            position = end;
        }
    }
    written
}

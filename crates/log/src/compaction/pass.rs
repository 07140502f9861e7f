use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_records::{BatchError, BatchHeader, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, ProducerId, WallTime};

use super::CompactionLimits;
use super::cleaned::{CleanedGroup, CleanedWriter};
use super::error::{CompactionError, Stopped};
use super::gaps::HarmlessGaps;
use super::groups::group_segments;
use super::key_offsets::KeyOffsets;
use super::plan::{CompactionPlan, SegmentFacts};
use super::retain::{BatchContext, Retained, RetentionRules};
use super::transactions::{CleanedTransactions, MarkerStatus};
use crate::config::LogConfig;
use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError};
use crate::fs::OpenMode;
use crate::index::{AbortedTransaction, TransactionIndex};
use crate::producer::LastBatches;
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::Segment;
use crate::storage::LogStorage;

/// Compaction does not use the last 1/8 of the free disk space, which is left for checkpoints and metadata.
const FREE_SPACE_RESERVE_DIVISOR: u64 = 8;

/// Throttles a compaction and can stop it.
pub trait Throttler {
    /// Reports bytes read or written. May block to limit the rate.
    ///
    /// # Errors
    /// `Stopped` if the compaction has to end.
    fn maybe_throttle(&self, bytes: u64) -> Result<(), Stopped>;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CompactionStats {
    pub bytes_before: u64,
    /// Bytes of the compacted segments.
    pub bytes_after: u64,
    /// Number of distinct keys.
    pub keys: usize,
    pub segments_before: usize,
    pub segments_after: usize,
}

/// One sealed segment, as it was when the compaction started.
#[derive(Debug)]
pub(crate) struct SourceSegment {
    pub(crate) facts: SegmentFacts,
    pub(crate) transactions: TransactionIndex,
}

/// One compaction pass, which runs without the log's lock: it uses only its own copy of the log's state and the files
/// of sealed segments.
///
/// Call [`Compaction::read_keys`] first, then [`Compaction::next_group`] until it returns `None`. Pass each group to
/// `Log::announce_swap`, [`CleanedGroup::sync_names`] and `Log::swap`. If the log rejects a group, the pass is over.
#[derive(Debug)]
pub struct Compaction {
    pub(crate) storage: LogStorage,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) limits: CompactionLimits,
    pub(crate) plan: CompactionPlan,
    pub(crate) generation: (u64, u64),
    pub(crate) now: WallTime,
    pub(crate) last_batches: HashMap<ProducerId, LastBatches>,
    pub(crate) epochs: EpochCache,
    pub(crate) harmless_gaps: HarmlessGaps,
    pub(crate) deletions_kept_from: Offset,
    /// The segments below the plan's end offset, ordered by base offset.
    pub(crate) sources: Vec<SourceSegment>,
    /// The aborted transactions that begin below `plan.upto` and whose abort marker is at or after `plan.upto`.
    pub(crate) aborted_later: Vec<AbortedTransaction>,
    pub(crate) keys: Option<KeyOffsets>,
    pub(crate) end: Offset,
    pub(crate) groups: Vec<Range<usize>>,
    pub(crate) transactions: CleanedTransactions,
    /// The leader epoch of the last batch that was compacted.
    pub(crate) previous_epoch: LeaderEpoch,
    pub(crate) stats: CompactionStats,
    /// Set if a segment was skipped for lack of disk space. The pass returns this error after compacting the other
    /// segments.
    pub(crate) postponed: Option<StorageError>,
}

/// The result of compacting a group of segments.
#[derive(Debug, Clone, Copy)]
struct Kept {
    bytes: u64,
    /// Whether the result differs from the original segments.
    is_changed: bool,
}

impl Compaction {
    pub fn plan(&self) -> &CompactionPlan {
        &self.plan
    }

    /// Retains tombstones and transaction markers at or after `offset` even if `delete.retention.ms` has passed,
    /// because another replica may still need them.
    #[must_use]
    pub fn keeping_deletions_from(self, offset: Offset) -> Compaction {
        Compaction { deletions_kept_from: self.deletions_kept_from.min(offset), ..self }
    }

    /// Returns the offset up to which the log is compacted once all groups are swapped in. It is below `plan.upto` if
    /// the keys did not all fit into the offset map.
    pub fn end(&self) -> Offset {
        self.end
    }

    pub fn stats(&self) -> CompactionStats {
        self.stats
    }

    /// Builds the offset map (key to newest offset) from the dirty part of the log, and decides which segments to
    /// merge.
    pub fn read_keys(&mut self, throttler: &dyn Throttler) -> Result<(), CompactionError> {
        let CompactionPlan { first_dirty, upto, .. } = self.plan;
        let limits = self.limits;
        let max_records = (upto - first_dirty).max(0) as u64;
        let mut keys = KeyOffsets::new(limits.dedupe_buffer_bytes, limits.load_factor, max_records, &limits.hash_key);
        let mut transactions = self.load_transactions()?;
        self.end = upto;
        let dirty = self.sources.iter().filter(|source| source.facts.next_base > first_dirty);
        'segments: for source in dirty {
            let mut walk = |header: &BatchHeader, bytes: Bytes, _| -> Result<bool, CompactionError> {
                let batch = parse_and_check_crc(&self.storage, source, header, bytes)?;
                let is_aborted = track_transactions(&mut transactions, &batch).is_obsolete;
                if batch.is_control() || is_aborted || header.last_offset() < first_dirty {
                    return Ok(true);
                }
                for record in batch.records() {
                    // The batch's CRC is valid, so a malformed record is not disk corruption: the client sent it that
                    // way. Skip the batch's remaining keys. Compaction keeps such a batch unchanged.
                    let Ok(record) = record else { break };
                    let Some(key) = record.key.filter(|_| record.offset >= first_dirty) else { continue };
                    if !keys.put(&key, record.offset) {
                        self.end = record.offset;
                        return Ok(false);
                    }
                }
                Ok(true)
            };
            if !walk_batches(&self.storage, source, limits.io_buffer_bytes, throttler, &mut walk)? {
                break 'segments;
            }
        }
        let facts: Vec<SegmentFacts> =
            self.sources.iter().map(|source| source.facts).take_while(|facts| facts.base_offset < self.end).collect();
        self.groups = group_segments(&facts, &self.config);
        self.groups.reverse();
        self.transactions = self.load_transactions()?;
        self.stats.keys = keys.len();
        self.keys = Some(keys);
        Ok(())
    }

    fn load_transactions(&self) -> Result<CleanedTransactions, CompactionError> {
        let mut aborted = self.aborted_later.clone();
        for source in &self.sources {
            let entries = source.transactions.entries(&self.storage, source.facts.base_offset);
            aborted.extend(entries.map_err(CompactionError::reading)?);
        }
        Ok(CleanedTransactions::new(aborted))
    }

    /// Compacts the next group of segments. Returns `None` when all groups are done. A segment that compaction would
    /// not change is skipped.
    ///
    /// If the disk is nearly full, segments are compacted one by one, and a segment is skipped if its compacted copy
    /// would not fit. The next pass retries the skipped segments with the disk space that this pass has freed.
    pub fn next_group(&mut self, throttler: &dyn Throttler) -> Result<Option<CleanedGroup>, CompactionError> {
        while let Some(group) = self.groups.pop() {
            let directory = &self.storage.directory;
            // If the free space is unknown, assume that there is enough. A full disk then fails the write.
            let free = self.storage.fs.space(directory).map_or(u64::MAX, |space| space.free);
            let usable = free - free / FREE_SPACE_RESERVE_DIVISOR;
            if self.size_of(group.clone()) > usable {
                if group.len() > 1 {
                    self.groups.extend(group.rev().map(|i| i..i + 1));
                    continue;
                }
                if !self.is_worth_writing(group.start, usable, throttler)? {
                    continue;
                }
            }
            let base_offset = self.sources[group.start].facts.base_offset;
            let storage = self.storage.clone();
            let interval = self.config.index_interval_bytes;
            let mut writer =
                CleanedWriter::create(&storage, base_offset, self.limits.io_buffer_bytes, interval, self.now)?;
            let kept = self.clean(group.clone(), Some(&mut writer), throttler)?;
            let sources = &self.sources[group.clone()];
            let cleaned = CleanedGroup {
                segment: Some(writer.finish()?),
                storage: self.storage.clone(),
                base_offset,
                replaces: sources.iter().map(|source| (source.facts.base_offset, source.facts.size)).collect(),
                generation: self.generation,
                needs_space: self.postponed.is_some() || self.size_of(group.start..self.sources.len()) > usable,
                harmless_gaps: self.harmless_gaps,
            };
            self.count(group, kept);
            if kept.is_changed {
                return Ok(Some(cleaned));
            }
        }
        self.postponed.take().map_or(Ok(None), |error| Err(error.into()))
    }

    /// Estimates the disk space that these segments and their indexes use, in bytes.
    fn size_of(&self, segments: Range<usize>) -> u64 {
        self.sources[segments].iter().map(|source| source.facts.size + 2 * source.facts.index_bytes).sum()
    }

    fn count(&mut self, group: Range<usize>, kept: Kept) {
        self.stats.segments_before += group.len();
        self.stats.segments_after += 1;
        self.stats.bytes_before += self.sources[group].iter().map(|source| source.facts.size).sum::<u64>();
        self.stats.bytes_after += kept.bytes;
    }

    /// Does a dry run of compacting segment `i`. Returns true if the segment would change and the result fits into
    /// `usable` bytes. Otherwise the pass skips the segment.
    fn is_worth_writing(&mut self, i: usize, usable: u64, throttler: &dyn Throttler) -> Result<bool, CompactionError> {
        let before = self.transactions.clone();
        let previous_epoch = self.previous_epoch;
        let facts = self.sources[i].facts;
        let kept = self.clean(i..i + 1, None, throttler)?;
        let needed = kept.bytes + 2 * facts.index_bytes;
        if !kept.is_changed {
            self.count(i..i + 1, kept);
        } else if needed <= usable {
            self.transactions = before;
            self.previous_epoch = previous_epoch;
            return Ok(true);
        } else {
            // The skipped segment still holds old values. Keep all later tombstones, or deleted keys would reappear.
            self.deletions_kept_from = self.deletions_kept_from.min(facts.base_offset);
            let reason = format!("the result needs {needed} bytes, and {usable} are available");
            let path = Segment::log_path(&self.storage, facts.base_offset);
            self.postponed = Some(StorageError::new("compact", &path, io::Error::new(ErrorKind::StorageFull, reason)));
        }
        Ok(false)
    }

    /// Applies the compaction rules to a group of segments and writes the retained records to `writer`. Without a
    /// `writer`, this is a dry run.
    fn clean(
        &mut self,
        group: Range<usize>,
        mut writer: Option<&mut CleanedWriter<'_>>,
        throttler: &dyn Throttler,
    ) -> Result<Kept, CompactionError> {
        let keys = self.keys.take().ok_or(CompactionError::Superseded)?;
        let rules = RetentionRules {
            keys: &keys,
            keys_end: self.end,
            last_batches: &self.last_batches,
            deletions_kept_from: self.deletions_kept_from,
            delete_retention_ms: self.config.delete_retention_ms,
            now: self.now,
        };
        let sources = &self.sources[group];
        let last = sources.len() - 1;
        let mut kept = Kept { bytes: 0, is_changed: sources.len() > 1 };
        let transactions = &mut self.transactions;
        for (i, source) in sources.iter().enumerate() {
            let mut walk = |header: &BatchHeader, bytes: Bytes, ends_segment: bool| -> Result<bool, CompactionError> {
                let batch = parse_and_check_crc(&self.storage, source, header, bytes)?;
                let status = track_transactions(transactions, &batch);
                if let Some((writer, aborted)) = writer.as_mut().zip(status.aborted) {
                    writer.push_aborted(aborted);
                }
                let epoch = header.partition_leader_epoch;
                let starts_epoch = std::mem::replace(&mut self.previous_epoch, epoch) < epoch;
                let context = BatchContext {
                    is_obsolete: status.is_obsolete,
                    ends_group: ends_segment && i == last,
                    bounds_epoch: starts_epoch || self.epochs.epoch_of(header.next_offset()) > Some(epoch),
                };
                let retained = rules.retain(&batch, context);
                let retained = retained.map_err(|error| corrupt(&self.storage, source, header, error))?;
                kept.is_changed |= !matches!(retained, Retained::All);
                self.harmless_gaps.examine(header);
                if rules.is_past_horizon(header) && !matches!(retained, Retained::All) {
                    self.harmless_gaps.exclude_below(header.next_offset());
                }
                let (header, bytes): (BatchHeader, &[u8]) = match &retained {
                    Retained::All => (*header, batch.bytes()),
                    Retained::Nothing => return Ok(true),
                    Retained::Part(bytes) => {
                        throttler.maybe_throttle(bytes.len() as u64)?;
                        let parsed = BatchHeader::parse(bytes);
                        (parsed.map_err(|error| corrupt(&self.storage, source, header, error))?, bytes)
                    }
                };
                kept.bytes += bytes.len() as u64;
                if let Some(writer) = &mut writer {
                    writer.push(&header, bytes)?;
                }
                Ok(true)
            };
            walk_batches(&self.storage, source, self.limits.io_buffer_bytes, throttler, &mut walk)?;
        }
        self.keys = Some(keys);
        Ok(kept)
    }
}

/// Updates the transaction state with a batch and returns whether the batch is obsolete.
fn track_transactions(transactions: &mut CleanedTransactions, batch: &RecordBatch) -> MarkerStatus {
    if !batch.is_control() {
        let is_obsolete = transactions.data(batch.header());
        return MarkerStatus { is_obsolete, aborted: None };
    }
    match batch.control_record() {
        Ok(control) => transactions.marker(batch.header(), control.as_ref()),
        // Keep a control batch whose record cannot be parsed.
        Err(_) => MarkerStatus { is_obsolete: false, aborted: None },
    }
}

/// Calls `visit` with each batch of a segment and a flag that marks the segment's last batch. Stops early, and returns
/// false, if `visit` returns false.
fn walk_batches(
    storage: &LogStorage,
    source: &SourceSegment,
    block_bytes: usize,
    throttler: &dyn Throttler,
    visit: &mut dyn FnMut(&BatchHeader, Bytes, bool) -> Result<bool, CompactionError>,
) -> Result<bool, CompactionError> {
    let SegmentFacts { base_offset, next_base, size, .. } = source.facts;
    let path = Segment::log_path(storage, base_offset);
    let file = storage.fs.open(&path, OpenMode::Read).context("open", &path).map_err(CompactionError::reading)?;
    let mut scanner = BatchScanner::new(&*file, &path, 0, size, block_bytes);
    // Track the end offsets of the last two batches, because if two batches overlap, either one may be corrupt.
    let mut previous = base_offset;
    let mut offset = base_offset;
    loop {
        let header = match scanner.header()? {
            Scanned::Batch(header) => header,
            Scanned::End => return Ok(true),
            Scanned::Bad(source) => return Err(CompactionError::Corrupt { path, offset, source }),
        };
        // Check the base offset, which the CRC does not cover. A corrupt offset could make a key's old value look like
        // its newest.
        if header.base_offset < offset || header.next_offset() > next_base {
            let what = "its offset does not match its position";
            let source = BatchError::Inconsistent { base_offset: header.base_offset, what };
            return Err(CompactionError::Corrupt { path, offset: previous, source });
        }
        let bytes = scanner.batch(&header)?;
        throttler.maybe_throttle(bytes.len() as u64)?;
        let ends_segment = scanner.position() + header.size_in_bytes() as u64 == size;
        if !visit(&header, bytes, ends_segment)? {
            return Ok(false);
        }
        previous = offset;
        offset = header.next_offset();
        scanner.skip(&header);
    }
}

/// Parses a batch and checks its CRC. Without the check, rewriting a corrupt batch would give it a valid CRC.
fn parse_and_check_crc(
    storage: &LogStorage,
    source: &SourceSegment,
    header: &BatchHeader,
    bytes: Bytes,
) -> Result<RecordBatch, CompactionError> {
    let batch = RecordBatch::parse(bytes).and_then(|batch| batch.check_crc().map(|()| batch));
    batch.map_err(|error| corrupt(storage, source, header, error))
}

fn corrupt(storage: &LogStorage, source: &SourceSegment, header: &BatchHeader, error: BatchError) -> CompactionError {
    let path = Segment::log_path(storage, source.facts.base_offset);
    CompactionError::Corrupt { path, offset: header.base_offset, source: error }
}

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftsman_records::BATCH_HEADER_BYTES;
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::epoch_comparison::{EpochComparison, agrees_at};
use super::recovery_snapshot::RecoverySnapshot;
use super::replaced_segments::replaced_by;
use super::segment_scan::SegmentScan;
use super::summaries::Summaries;
use crate::config::LogConfig;
use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, LogError, ReadError, StorageError};
use crate::fs::{MaskedFs, OpenMode};
use crate::index::TransactionIndex;
use crate::repair::{keep_truncated, written_end};
use crate::scanner::{BatchScanner, KnownBounds, WalkEnd};
use crate::segment::Segment;
use crate::storage::LogStorage;
use crate::verdict::{BatchesEnd, Evidence, Verdict, judge};

/// Statistics of the log recovery that ran when a log was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Bytes whose CRCs were checked.
    pub scanned_bytes: u64,
    /// Bytes truncated after the last valid batch. Recovery never truncates below the recovery point.
    pub truncated_bytes: u64,
    /// Segments removed because they came after the truncation point.
    pub removed_segments: usize,
    /// Indexes rebuilt from the batches.
    pub rebuilt_indexes: usize,
    /// Segments whose messages from before Kafka 0.11 were converted.
    pub converted_segments: usize,
}

/// Loads the segments of a log. Flushed segments are trusted, and all other segments are checked batch by batch.
pub(super) struct SegmentLoader<'a> {
    /// The epochs in the checkpoint file, if it is readable.
    pub(super) epochs: Option<&'a EpochCache>,
    pub(super) storage: &'a LogStorage,
    pub(super) config: &'a LogConfig,
    pub(super) clean_shutdown: bool,
    pub(super) recovery_point: Offset,
    /// The recovery point as stored in the log directory's checkpoint file. `recovery_point` may be lower, because the
    /// log's own `recovery-point-cap` file limits it.
    pub(super) checkpointed: Offset,
    /// Recovery never truncates below this offset. It exceeds `recovery_point` if the checkpoint is missing or stale.
    pub(super) flushed_end: Offset,
    pub(super) evidence: &'a Evidence,
    pub(super) snapshot: Option<&'a RecoverySnapshot>,
    pub(super) summaries: &'a Summaries<'a>,
    pub(super) now: WallTime,
    /// A progress callback, which receives the number of bytes checked since its last call.
    pub(super) checked: &'a dyn Fn(u64),
    pub(super) keeping: Keeping<'a>,
}

/// Options for preserving corrupt data when a log is opened.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Keeping<'a> {
    /// Whether the log still opens if a sealed segment has corrupt or missing batches below the recovery point. If
    /// true, the segment is marked for repair. If false, opening fails.
    pub(super) corrupt_segments: bool,
    /// Whether recovery reports a corrupt batch above the recovery point as corruption, instead of truncating the log
    /// there. Such a batch may have been acknowledged to a producer. A batch that looks like a torn write is always
    /// truncated.
    pub(super) written_batches: bool,
    /// The quarantine directory in which recovery saves valid batches before it truncates them. Created on demand.
    pub(super) truncated_in: Option<&'a Path>,
    /// Whether to skip reading the topic id from `partition.metadata`. Set if the caller has just read that file and
    /// passes the id from it.
    pub(super) topic_id: bool,
    /// Set if the log is opened through this file system, because a segment has unreadable blocks.
    pub(super) masked: Option<&'a MaskedFs>,
}

#[derive(Debug, Default)]
pub(super) struct LoadedSegments {
    pub(super) segments: Vec<Segment>,
    pub(super) log_end_offset: Offset,
    /// The offset from which the log was scanned batch by batch.
    pub(super) scanned_from: Option<Offset>,
    /// Whether that scan began at the recovery snapshot.
    pub(super) is_resumed: bool,
    /// Leader epochs of the scanned batches and the offset where each begins.
    pub(super) epochs: Vec<(LeaderEpoch, Offset)>,
    /// The comparison of the scanned batches with `leader-epoch-checkpoint`.
    pub(super) epoch_comparison: EpochComparison,
    /// Index files that were rebuilt and not synced.
    pub(super) side_files: Vec<PathBuf>,
    pub(super) recovery: Recovery,
}

impl SegmentLoader<'_> {
    /// Loads the segments in `files`, which maps base offsets to file lengths. After a clean shutdown, the log must end
    /// at its checkpointed recovery point. If it ends elsewhere, the log or the checkpoint is wrong, and the batches
    /// are scanned as after a crash.
    pub(super) fn load(&self, files: &BTreeMap<Offset, u64>) -> Result<LoadedSegments, LogError> {
        if !self.clean_shutdown {
            return self.load_all(files);
        }
        let loaded = self.load_all(files)?;
        if loaded.log_end_offset == self.checkpointed || loaded.scanned_from.is_some() {
            return Ok(loaded);
        }
        let end = loaded.log_end_offset;
        let recovery_point = self.checkpointed;
        tracing::warn!(log = %self.storage.directory.display(), end, recovery_point, "checking a log that was closed cleanly but does not end at its recovery point");
        SegmentLoader { clean_shutdown: false, ..*self }.load_all(files)
    }

    fn load_all(&self, files: &BTreeMap<Offset, u64>) -> Result<LoadedSegments, LogError> {
        let mut loaded = LoadedSegments::default();
        let mut rest: Vec<(Offset, u64)> = files.iter().rev().map(|(base, length)| (*base, *length)).collect();
        let mut is_truncated = false;
        let mut overlapping = Vec::new();
        while let Some((base_offset, length)) = rest.pop() {
            if !self.join(&mut loaded, base_offset)? {
                if rest.iter().any(|(base, _)| *base == loaded.log_end_offset) {
                    overlapping.push((base_offset, length));
                    continue;
                }
                rest.push((base_offset, length));
                is_truncated = true;
                break;
            }
            let next_base = rest.last().map(|(base, _)| *base);
            let whole = self.load_segment(&mut loaded, base_offset, length, next_base)?;
            if !whole {
                is_truncated = true;
                break;
            }
        }
        if let Verdict::Repair(_) = judge(self.evidence, Some(BatchesEnd { offset: loaded.log_end_offset, gap: None }))
        {
            return Err(self.corruption(&loaded, "the log ends here".to_owned()));
        }
        self.reject_wrong_epoch(&loaded)?;
        self.remove_overlapping(&mut loaded, &overlapping)?;
        if is_truncated {
            self.remove_later_segments(&mut loaded, &rest)?;
        }
        Ok(loaded)
    }

    /// Loads a corrupt segment that ends at `end`, without changing its file.
    fn keep_corrupt(
        &self,
        loaded: &mut LoadedSegments,
        mut segment: Segment,
        length: u64,
        end: Offset,
    ) -> Result<(), StorageError> {
        segment.seal(self.storage, false)?;
        match TransactionIndex::load(self.storage, segment.base_offset)? {
            Some(transactions) if end <= self.recovery_point => segment.transactions = transactions,
            // The corrupt file stays until the repair, as after `invalidate_transaction_index`.
            None if end <= self.recovery_point => segment.needs_transaction_index = true,
            _ => segment.discard_transaction_index(self.storage)?,
        }
        segment.size = length;
        segment.synced_size = 0;
        segment.is_incomplete = true;
        segment.close_file();
        loaded.log_end_offset = end;
        loaded.segments.push(segment);
        Ok(())
    }

    /// Loads one segment. Returns false if it had to be truncated.
    fn load_segment(
        &self,
        loaded: &mut LoadedSegments,
        base_offset: Offset,
        length: u64,
        next_base: Option<Offset>,
    ) -> Result<bool, LogError> {
        let interval = self.config.index_interval_bytes;
        if (self.clean_shutdown || self.is_flushed(next_base)) && loaded.scanned_from.is_none() {
            if let Some((next_base, epochs)) = next_base.zip(self.epochs)
                && let Some(segment) = self.summaries.segment(self.storage, base_offset..next_base, epochs, self.now)
            {
                self.keep_trusted(loaded, segment, next_base, true)?;
                return Ok(true);
            }
            let known = self.known_bounds(loaded, base_offset, next_base)?;
            let (segment, end, next_offset) =
                Segment::load(self.storage, base_offset, length, known, interval, self.now)?;
            if end.problem.is_none() {
                self.keep_trusted(loaded, segment, next_offset, next_base.is_some())?;
                return Ok(true);
            }
            // The segment should be intact but has an invalid batch. Scan it as after a crash, which
            // finds out whether flushed data is affected.
        }
        self.check_segment(loaded, base_offset, length, next_base)
    }

    /// Whether the segment before `next_base` is known to be synced completely.
    pub(super) fn is_flushed(&self, next_base: Option<Offset>) -> bool {
        next_base.is_some_and(|next| next <= self.recovery_point || Some(next) <= self.evidence.recovery_snapshot)
    }

    pub(super) fn known_bounds(
        &self,
        loaded: &LoadedSegments,
        base_offset: Offset,
        next_base: Option<Offset>,
    ) -> Result<KnownBounds<'_>, StorageError> {
        Ok(KnownBounds {
            first_offset: Some(base_offset),
            end: next_base.unwrap_or(self.checkpointed),
            end_is_certain: next_base.is_some(),
            next_epoch: None,
            epochs: match (self.epochs, loaded.segments.last()) {
                (epochs, Some(last)) if last.is_summarized() => epochs,
                // Do not trust `leader-epoch-checkpoint` if the previous segment's last batch already contradicts it.
                (Some(epochs), Some(last)) if !agrees_at(self.storage, epochs, last, base_offset - 1)? => None,
                // If that batch is lost, nothing shows whether the file is current.
                (_, Some(last)) if last.is_incomplete => None,
                (epochs, _) => epochs,
            },
        })
    }

    fn keep_trusted(
        &self,
        loaded: &mut LoadedSegments,
        mut segment: Segment,
        next_offset: Offset,
        is_sealed: bool,
    ) -> Result<(), StorageError> {
        if is_sealed && segment.has_unwritten_indexes() {
            segment.seal(self.storage, true)?;
            loaded.recovery.rebuilt_indexes += 1;
        }
        loaded.log_end_offset = next_offset;
        loaded.segments.push(segment);
        Ok(())
    }

    fn check_segment(
        &self,
        loaded: &mut LoadedSegments,
        base_offset: Offset,
        length: u64,
        next_base: Option<Offset>,
    ) -> Result<bool, LogError> {
        let SegmentScan {
            mut segment,
            start,
            end: WalkEnd { position, problem },
            next_offset,
            epochs,
            epoch_comparison,
            is_transactional,
            has_producers,
            ..
        } = self.scan(loaded, base_offset, length, next_base)?;
        let first_scanned = epochs.first().filter(|_| start > 0).map_or(base_offset, |(_, offset)| *offset);
        loaded.epoch_comparison = epoch_comparison;
        for (epoch, offset) in epochs {
            if loaded.epochs.last().is_none_or(|(last, _)| *last != epoch) {
                loaded.epochs.push((epoch, offset));
            }
        }
        loaded.scanned_from.get_or_insert(first_scanned);
        loaded.recovery.scanned_bytes += position - start;
        loaded.recovery.rebuilt_indexes += 1;
        loaded.log_end_offset = next_offset;
        // If the next segment begins right after this segment's last valid batch, no record is missing. Invalid bytes
        // after that batch are then harmless, unless compaction has merged the next segment into this one.
        let whole = problem.is_none()
            || (next_base == Some(next_offset)
                && (next_offset >= self.flushed_end || replaced_by(self.storage, base_offset)?.is_empty()));
        if let Some(problem) = problem {
            reject_legacy_format(self.storage, &segment.path(self.storage), position)?;
            let path = segment.path(self.storage);
            if !whole && let Some(recovery_point) = self.protected_end(&path, position, next_offset, next_base)? {
                if let Some(end) = next_base.filter(|end| self.keeping.corrupt_segments && *end > next_offset) {
                    self.keep_corrupt(loaded, segment, length, end)?;
                    return Ok(true);
                }
                let offset = next_offset;
                let reason = problem.to_string();
                return Err(LogError::CorruptBelowRecoveryPoint { path, position, offset, recovery_point, reason });
            }
            self.reject_wrong_epoch(loaded)?;
            tracing::debug!(segment = %path.display(), position, %problem, "truncating an incomplete write at the end of the log");
            keep_truncated(self.storage, self.keeping.truncated_in, base_offset, Some(position))?;
            segment.truncate_invalid_tail(self.storage, position)?;
            loaded.recovery.truncated_bytes += length - position;
        }
        segment.is_without_producers = !has_producers && segment.resumed_at.is_none();
        self.keep_scanned(loaded, segment, next_base.filter(|_| whole), is_transactional)?;
        Ok(whole)
    }

    /// Keeps a scanned segment, which is sealed if it has a `next_base`.
    fn keep_scanned(
        &self,
        loaded: &mut LoadedSegments,
        mut segment: Segment,
        next_base: Option<Offset>,
        is_transactional: bool,
    ) -> Result<(), StorageError> {
        // The replay of the producers completes and writes the aborted transactions.
        let aborted = std::mem::take(&mut segment.transactions);
        if next_base.is_some() {
            segment.seal(self.storage, false)?;
            loaded.side_files.extend(segment.index_paths(self.storage));
        }
        if segment.resumed_at.is_some() {
            segment.transactions = aborted;
            loaded.is_resumed = true;
        } else {
            // The next recovery may not scan a flushed segment again.
            match is_transactional && self.is_flushed(next_base) {
                true => segment.invalidate_transaction_index(self.storage)?,
                false => segment.discard_transaction_index(self.storage)?,
            }
            segment.needs_transaction_index = is_transactional;
        }
        segment.synced_size = 0;
        segment.close_file();
        loaded.segments.push(segment);
        Ok(())
    }

    /// Decides whether recovery may truncate the log at the invalid batch at `offset`. Returns `None` if truncating is
    /// safe. If truncating could lose acknowledged records, returns the end offset of those records.
    fn protected_end(
        &self,
        path: &Path,
        position: u64,
        offset: Offset,
        next_base: Option<Offset>,
    ) -> Result<Option<Offset>, StorageError> {
        if offset < self.flushed_end {
            return Ok(Some(self.flushed_end));
        }
        if !self.keeping.written_batches {
            return Ok(None);
        }
        written_end(&*self.storage.fs, path, position, offset, next_base.is_some())
    }

    /// Removes the segments in `overlapping`. Each of them begins inside an earlier segment, and is not needed because
    /// a third segment begins exactly where the earlier one ends. Normal operation never produces such segments.
    fn remove_overlapping(
        &self,
        loaded: &mut LoadedSegments,
        overlapping: &[(Offset, u64)],
    ) -> Result<(), StorageError> {
        for (base_offset, length) in overlapping {
            let segment = Segment::unread(self.storage, *base_offset, *length, self.now);
            tracing::warn!(segment = %segment.path(self.storage).display(), "removing a segment that overlaps with another one");
            segment.remove(self.storage)?;
            loaded.recovery.removed_segments += 1;
        }
        Ok(())
    }

    fn remove_later_segments(&self, loaded: &mut LoadedSegments, rest: &[(Offset, u64)]) -> Result<(), StorageError> {
        // Remove the newest segment first, so that a crash leaves no gap.
        for (base_offset, length) in rest {
            keep_truncated(self.storage, self.keeping.truncated_in, *base_offset, None)?;
            Segment::unread(self.storage, *base_offset, *length, self.now).remove(self.storage)?;
            loaded.recovery.truncated_bytes += length;
            loaded.recovery.removed_segments += 1;
        }
        // The log was truncated, so set `scanned_from` even without a scan: it tells the caller that recovery ran.
        loaded.scanned_from.get_or_insert(loaded.log_end_offset);
        Ok(())
    }

    /// Returns an error if a flushed batch has a leader epoch that contradicts `leader-epoch-checkpoint`. For an
    /// unflushed batch, the problem is only logged here, and reading the batch reports the corruption.
    fn reject_wrong_epoch(&self, loaded: &LoadedSegments) -> Result<(), LogError> {
        let Some(suspect) = loaded.epoch_comparison.corrupt() else { return Ok(()) };
        let offset = suspect.base_offset;
        let recovery_point = self.recovery_point;
        if offset >= recovery_point {
            tracing::error!(segment = %suspect.segment.display(), offset, "a batch has a wrong leader epoch");
            return Ok(());
        }
        let reason =
            "the log never had its leader epoch at this offset, according to leader-epoch-checkpoint".to_owned();
        let path = suspect.segment.clone();
        let position = suspect.position;
        Err(LogError::CorruptBelowRecoveryPoint { path, position, offset, recovery_point, reason })
    }

    pub(super) fn corruption(&self, loaded: &LoadedSegments, reason: String) -> LogError {
        let (path, position) = match loaded.segments.last() {
            Some(last) => (last.path(self.storage), last.size),
            None => (self.storage.directory.to_path_buf(), 0),
        };
        let offset = loaded.log_end_offset;
        let recovery_point = self.flushed_end;
        LogError::CorruptBelowRecoveryPoint { path, position, offset, recovery_point, reason }
    }
}

/// Returns `LegacyFormat` if a message in format v0 or v1 is stored at `position`. Such a message must be converted,
/// and must not be treated as corruption or truncated as a torn tail.
fn reject_legacy_format(storage: &LogStorage, path: &Path, position: u64) -> Result<(), LogError> {
    let file = storage.fs.open(path, OpenMode::Read).context("open", path)?;
    let end = file.length().context("read", path)?;
    if BatchScanner::new(&*file, path, position.min(end), end, BATCH_HEADER_BYTES).legacy_message()?.is_some() {
        let reason = format!("one is left at position {position}; restore this replica from another one");
        return Err(LogError::LegacyFormat { path: path.to_path_buf(), reason });
    }
    Ok(())
}

impl From<crate::segment::FindError> for ReadError {
    fn from(error: crate::segment::FindError) -> ReadError {
        match error {
            crate::segment::FindError::Corrupt { path, position, source } => {
                ReadError::Corrupt { path, position, source }
            }
            crate::segment::FindError::Storage(error) => ReadError::Storage(error),
        }
    }
}

//! Opens a log whose flushed batches are corrupt or missing, so that a repair can fetch just the affected batches.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use raftsman_types::Offset;

use super::partition_files::{corruption_mark_path, has_snapshot, segment_lengths};
use super::recovery::Keeping;
use super::replaced_segments::replaced_by;
use super::{Log, LogOpening, OpeningWork, Recovery};
use crate::epoch_file::EpochFile;
use crate::error::{IoContext, LogError, StorageError, segment_base_offset};
use crate::fs::{FileSystem, MaskedFs, OpenMode};
use crate::journal::replay_deferred;
use crate::repair::{SegmentBytes, keep_truncated, written_end};
use crate::segment::Segment;
use crate::storage::LogStorage;

impl LogOpening {
    /// Opens a log that may be corrupt, so that it can be repaired from other replicas. Unlike [`open`](Self::open),
    /// this accepts corrupt segments, which [`Log::incomplete_segments`] then lists.
    ///
    /// A log that has lost its last batches still fails to open. Those batches may never have been replicated, so the
    /// replica must not claim to have them in a leader election. Valid batches after a torn write are saved in the new
    /// directory `quarantine`. `self.topic_id` must come from `LogDirectory::partitions`, because `partition.metadata`
    /// is not read again.
    ///
    /// # Errors
    /// As for [`Log::open_unsynced`].
    pub fn open_for_repair(self, report: &dyn Fn(OpeningWork), quarantine: &Path) -> Result<(Log, Recovery), LogError> {
        let keeping = Keeping { truncated_in: Some(quarantine), topic_id: true, ..Keeping::default() };
        self.open_unreadable(report, keeping, false)
    }

    /// Like [`open_for_repair`](Self::open_for_repair), but also opens a log that has lost its last batches, using the
    /// recovery point as the log end offset. Use this for a replica that was chosen by an unclean leader election.
    ///
    /// # Errors
    /// As for [`Log::open_unsynced`].
    pub fn open_incomplete(self) -> Result<(Log, Recovery), LogError> {
        replay_deferred(&*self.fs, &self.directory, true)?;
        self.open_unreadable(&|_| (), Keeping::default(), true)
    }

    /// Quarantines the segments that compaction has merged into the one at `base_offset`. Returns false if none.
    fn remove_replaced(
        &self,
        storage: &LogStorage,
        base_offset: Offset,
        keeping: Keeping<'_>,
    ) -> Result<bool, StorageError> {
        let replaced = replaced_by(storage, base_offset)?;
        for base in &replaced {
            let segment = Segment::unread(storage, *base, 0, self.now);
            tracing::warn!(segment = %segment.path(storage).display(), "removing a segment that compaction has already replaced");
            keep_truncated(storage, keeping.truncated_in, *base, None)?;
            segment.remove(storage)?;
        }
        Ok(!replaced.is_empty())
    }

    /// Opens the log. If a segment cannot be read, opens the log again with the unreadable blocks masked.
    fn open_unreadable(
        self,
        report: &dyn Fn(OpeningWork),
        keeping: Keeping<'_>,
        may_lose_end: bool,
    ) -> Result<(Log, Recovery), LogError> {
        match self.clone().open_corrupt(report, keeping, may_lose_end) {
            Err(LogError::Storage(error)) if error.unreadable_segment().is_some() => {
                // Leader epochs that are rebuilt without the unreadable batches would be wrong.
                if !may_lose_end && EpochFile::new(&self.directory).read(&*self.fs)?.is_none() {
                    return Err(error.into());
                }
                tracing::error!("{error}; the segment is treated as corrupt");
                let masked = Arc::new(MaskedFs::new(self.fs.clone(), may_lose_end));
                let keeping = Keeping { masked: Some(&masked), ..keeping };
                match (LogOpening { fs: masked.clone(), ..self }).open_corrupt(report, keeping, may_lose_end) {
                    // The masked bytes may be the only corruption, so the caller has to know that it can pass.
                    Err(LogError::CorruptBelowRecoveryPoint { .. }) => Err(error.into()),
                    opened => opened,
                }
            }
            opened => opened,
        }
    }

    fn open_corrupt(
        self,
        report: &dyn Fn(OpeningWork),
        keeping: Keeping<'_>,
        may_lose_end: bool,
    ) -> Result<(Log, Recovery), LogError> {
        let storage = LogStorage::new(self.fs.clone(), self.directory.as_path());
        let keeping = Keeping { written_batches: true, ..keeping };
        let mut opened = self.clone().open_keeping(report, keeping);
        while let Err(LogError::CorruptBelowRecoveryPoint { path, .. }) = &opened
            && let Some(base_offset) = segment_base_offset(path)
            && self.remove_replaced(&storage, base_offset, keeping)?
        {
            opened = self.clone().open_keeping(report, keeping);
        }
        let Err(LogError::CorruptBelowRecoveryPoint { recovery_point, .. }) = opened else { return opened };
        let (end, is_intact) = end_of_log(&storage, self.recovery_point, recovery_point, keeping)?;
        if !is_intact && !may_lose_end {
            return opened;
        }
        let mut corrupt = Vec::new();
        while let Err(LogError::CorruptBelowRecoveryPoint { path, position, offset, .. }) = &opened {
            // The error names the directory if all segments are lost.
            let base_offset = if *path == self.directory { Some(0) } else { segment_base_offset(path) };
            let Some(base_offset) = base_offset else { break };
            if !add_segments(&storage, base_offset, *position, *offset, end)? && !corrupt.is_empty() {
                break;
            }
            corrupt.push((base_offset, *position));
            opened = Log::load_log(
                self.clone(),
                0,
                &|bytes| report(OpeningWork::Checked(bytes)),
                Keeping { corrupt_segments: true, ..keeping },
            );
        }
        // Mark the corrupt segments as incomplete. The last `load_log` call may have missed the segment that used to be
        // active, because that segment is no longer scanned once `add_segments` has added a newer one.
        for segment in opened.iter_mut().flat_map(|(log, _)| &mut log.segments) {
            segment.is_incomplete |=
                corrupt.iter().any(|(base, at)| *base == segment.base_offset && *at < segment.size);
        }
        opened
    }
}

impl Log {
    /// Flags the segments with masked blocks for repair, and switches to the real file system, which it returns.
    pub(super) fn unmask(&mut self, masked: &MaskedFs) -> Arc<dyn FileSystem> {
        self.storage.fs = Arc::clone(&masked.inner);
        for segment in &mut self.segments {
            segment.is_marked_corrupt |= masked.masked_end(&segment.path(&self.storage)).is_some();
            segment.close_file();
        }
        Arc::clone(&masked.inner)
    }
}

/// Creates the empty segment files that a corrupt log needs in order to open: a placeholder at `offset` if a whole
/// segment is lost, and a new active segment at `end` if the corrupt segment is the last one. `base_offset`, `position`
/// and `offset` locate the corruption. Returns whether any file was created.
fn add_segments(
    storage: &LogStorage,
    base_offset: Offset,
    position: u64,
    offset: Offset,
    end: Offset,
) -> Result<bool, StorageError> {
    let lengths = segment_lengths(storage)?;
    let is_last = lengths.last_key_value().is_some_and(|(last, _)| *last == base_offset);
    // Detect whether a whole segment is lost. There are two cases. If this segment's file ends cleanly at `offset` and
    // a producer snapshot exists there, the next segment is lost, because each roll writes such a snapshot. If this
    // segment's file is missing, it was the log's first segment.
    let is_lost = match lengths.get(&base_offset) {
        Some(length) => *length == position && has_snapshot(storage, offset)?,
        None => true,
    };
    let mut new_bases = Vec::new();
    if is_last && !lengths.contains_key(&end) {
        new_bases.push(end);
    }
    if is_lost && !lengths.contains_key(&offset) {
        // The mark tells the placeholder from a segment that Kafka's compaction has emptied.
        let mark = corruption_mark_path(storage, offset);
        storage.fs.open(&mark, OpenMode::Create).context("create", &mark)?;
        new_bases.push(offset);
    }
    for base in &new_bases {
        let path = Segment::log_path(storage, *base);
        storage.fs.open(&path, OpenMode::Create).context("create", &path)?;
        storage.sync_directory()?;
    }
    Ok(!new_bases.is_empty())
}

/// Returns the end offset of a corrupt log, which is at least `protected_end`, and whether the log's last batch is
/// intact. A torn write after the last batch is ignored here, and removed later by the repair.
fn end_of_log(
    storage: &LogStorage,
    recovery_point: Offset,
    protected_end: Offset,
    keeping: Keeping<'_>,
) -> Result<(Offset, bool), StorageError> {
    let lengths = segment_lengths(storage)?;
    let known_end = lengths.keys().copied().fold(protected_end, Offset::max);
    let Some((&base_offset, &length)) = lengths.iter().rfind(|(_, length)| **length > 0) else {
        return Ok((known_end, false));
    };
    let path = Segment::log_path(storage, base_offset);
    let mut end = base_offset;
    let mut tail = 0;
    if let Some(mut file) = SegmentBytes::open(&*storage.fs, &path, base_offset..Offset::MAX, None)? {
        file.unflushed_from = recovery_point;
        file.visit_valid(|position, header, bytes| {
            end = header.next_offset();
            tail = position + bytes.len() as u64;
            ControlFlow::Continue(())
        })?;
        file.check_readable_from(tail)?;
    }
    let is_readable =
        keeping.masked.and_then(|masked| masked.masked_end(&path)).is_none_or(|end| end.min(length) <= tail);
    let known_end = known_end.max(written_end(&*storage.fs, &path, tail, end, false)?.unwrap_or(end));
    if end == known_end {
        keep_truncated(storage, keeping.truncated_in, base_offset, Some(tail))?;
    }
    Ok((known_end, end == known_end && is_readable))
}

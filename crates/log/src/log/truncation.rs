use raftsman_types::{Offset, WallTime};

use super::Log;
use super::first_snapshot::create_lost_snapshot;
use super::partition_files::{Caps, list_snapshots};
use super::side_files::Change;
use crate::error::{LogError, ReadError, StorageError};
use crate::segment::Segment;

impl Log {
    /// Truncates the log so that no record or leader epoch at or after `offset` is left. A batch that contains `offset`
    /// is removed as a whole. Returns the new log end offset.
    ///
    /// The removal of records is durable on return, but the removal of epochs may not be. If no record was removed, or
    /// writing `leader-epoch-checkpoint` hit a transient error, only the next append updates that file. If the broker
    /// restarts before that append, the epochs must be truncated again.
    ///
    /// # Errors
    /// An I/O error. After a transient error or an unreadable block, the log is unchanged and the call can be repeated.
    /// Any other error takes the log offline.
    pub fn truncate_to(&mut self, offset: Offset) -> Result<Offset, LogError> {
        self.check_online()?;
        self.storage.reserve_files()?;
        if offset < self.log_start_offset {
            self.reset_to(offset.max(0))?;
            return Ok(self.log_end_offset);
        }
        let mut cut_at = offset;
        let removes_records = offset < self.log_end_offset;
        if removes_records {
            self.leave_journal()?;
            let cut = match self.truncate_segments(offset) {
                Err(error) if error.is_unreadable() => return Err(error.into()),
                cut => cut,
            };
            self.take_offline_unless_transient(cut)?;
            let producers = list_snapshots(&self.storage)
                .and_then(|snapshots| self.restore_producers(snapshots))
                .map_err(StorageError::into_permanent);
            self.take_offline_on_error(producers)?;
            cut_at = self.log_end_offset;
        }
        // The new log end offset is below `offset` if `offset` was inside a batch. Truncate the epochs at the lower of
        // the two offsets.
        if self.epochs.truncate_from_end(offset.min(cut_at)) {
            self.side_files.on_empty_epoch_changed();
        }
        // Write the epoch file only if records were removed. When a leader restarts, its followers call this method for
        // each of its partitions in turn. Most of them lose no records, so a write for each would be wasted.
        if removes_records {
            self.write_epochs_or_later()?;
        }
        Ok(self.log_end_offset)
    }

    /// Removes everything and restarts the log, empty, at `start_offset`. Use this when the leader no longer has the
    /// records that would continue this log. The durability guarantees are those of [`Log::truncate_to`].
    ///
    /// # Errors
    /// As for [`Log::truncate_to`].
    pub fn reset_to(&mut self, start_offset: Offset) -> Result<(), LogError> {
        self.reset(start_offset, false)
    }

    /// With `has_producers`, the caller writes a producer snapshot next. An empty file stands in for it meanwhile, so
    /// that a crash leaves a [`lost_snapshot`](Log::lost_snapshot).
    pub(super) fn reset(&mut self, start_offset: Offset, has_producers: bool) -> Result<(), LogError> {
        self.check_online()?;
        self.storage.reserve_files()?;
        self.leave_journal()?;
        let reset = self.truncate_fully_and_start_at(start_offset, has_producers);
        self.take_offline_unless_transient(reset)?;
        self.write_epochs_or_later()?;
        if self.side_files.is_new() {
            match self.flush(self.last_flush) {
                // Ignore a transient error of this flush. The reset is already durable except for the leader epochs,
                // which are written when the first appended records are flushed.
                Err(error) if error.is_transient() => {}
                flushed => {
                    flushed?;
                }
            }
        }
        Ok(())
    }

    /// Writes `leader-epoch-checkpoint` after a truncation, and ignores a transient error. The file then still lists
    /// the truncated epochs, which does no harm, because the next append rewrites the file first. If the power fails
    /// before that append, the restarted replica compares its epochs with the leader's and truncates them again.
    fn write_epochs_or_later(&mut self) -> Result<(), StorageError> {
        match self.sync_epochs() {
            Err(error) if error.is_transient() => {
                tracing::warn!(log = %self.storage.directory.display(), %error, "could not write the leader epochs; the next flush tries again");
                Ok(())
            }
            written => written,
        }
    }

    /// Sets the log start offset from `log-start-offset-checkpoint` right after the log was opened. The checkpoint is
    /// ignored if it predates the log's creation, because it may describe an earlier partition of the same name. It is
    /// also ignored if it predates a truncation below `checkpointed`, because the records there were replaced.
    ///
    /// # Errors
    /// As for [`Log::advance_log_start_offset`].
    pub fn restore_log_start_offset(&mut self, checkpointed: Offset, now: WallTime) -> Result<(), LogError> {
        match self.accepts_checkpointed_start(checkpointed) {
            true if self.contradicts_start(checkpointed)? => {
                tracing::warn!(log = %self.storage.directory.display(), checkpointed, "ignoring a stale entry of log-start-offset-checkpoint: the replica has deleted no records up to it");
                // Until the next checkpoint, a crash would make the entry look valid.
                let caps = Some(Caps { recovery_point: self.synced_offset, log_start: self.log_start_offset });
                Ok(self.side_files.apply(&self.storage, Change { caps, ..Change::default() })?)
            }
            true => self.advance_log_start_offset(checkpointed.min(self.log_end_offset), now),
            false => Ok(()),
        }
    }

    /// Advances the log start offset to `offset` and removes the segments below it. This serves DeleteRecords, and
    /// followers that adopt the leader's log start offset. The log start offset never decreases. If there are many
    /// segments, or the disk is full, some segments are left for [`Log::delete_segments_below_start`]. The caller
    /// checkpoints the new offset.
    ///
    /// # Errors
    /// `OffsetOutOfRange` if `offset` is above the log end offset, or an I/O error.
    pub fn advance_log_start_offset(&mut self, offset: Offset, now: WallTime) -> Result<(), LogError> {
        self.check_online()?;
        let (start, end) = (self.log_start_offset, self.log_end_offset);
        if offset > end {
            return Err(LogError::OffsetOutOfRange { offset, start, end });
        }
        if offset > start {
            self.raise_log_start_offset(offset);
            let removed = self.remove_segments_below_start(now);
            match self.take_offline_unless_transient(removed) {
                Err(error) if error.is_out_of_space() => {
                    tracing::warn!(log = %self.storage.directory.display(), %error, "segments below the log start offset will be removed later");
                }
                removed => removed?,
            }
        }
        Ok(())
    }

    pub(super) fn raise_log_start_offset(&mut self, offset: Offset) {
        self.log_start_offset = self.log_start_offset.max(offset);
        self.skip_deleted_batches();
        if self.epochs.truncate_from_start(self.log_start_offset) {
            self.side_files.on_epochs_changed();
        }
    }

    fn truncate_segments(&mut self, offset: Offset) -> Result<(), StorageError> {
        let storage = self.storage.clone();
        let i = self.segments.partition_point(|segment| segment.base_offset <= offset) - 1;
        let segment = &self.segments[i];
        let file = segment.reader(&storage)?;
        let found =
            segment.find(&storage, &*file, offset).map_err(|error| unreadable(error.into(), segment, &storage))?;
        let position = found.as_ref().map_or(segment.size, |found| found.position);
        let new_end = match found.map(|found| found.header.base_offset) {
            Some(base_offset) if base_offset <= offset => base_offset,
            // `offset` is in a gap left by compaction, so end the log after the last batch before the gap. A restart
            // derives the log end offset from the last batch, and could not restore one inside the gap.
            _ => segment
                .end_before(&storage, &*file, position)
                .map_err(|error| unreadable(error.into(), segment, &storage))?
                .min(offset),
        };
        let start = self.start_marker_at(self.log_start_offset.min(new_end));
        let change = Change { start, ..self.begin_truncation(new_end, new_end) };
        self.side_files.apply(&storage, change)?;
        let removed_any = self.remove_newest(i + 1)?;
        let interval = self.config.index_interval_bytes;
        let cut = self.active().truncate(&storage, position, new_end, interval);
        cut.map_err(|error| if removed_any { error.into_permanent() } else { error })?;
        self.log_end_offset = new_end;
        self.flushed_offset = self.flushed_offset.min(new_end);
        self.synced_offset = self.synced_offset.min(new_end);
        self.forget_compaction_past(new_end);
        // A whole batch is removed even if the log start offset is inside it. Keep the start from exceeding the new
        // end.
        self.log_start_offset = self.log_start_offset.min(new_end);
        self.tail.truncate(new_end);
        if self.side_files.recovery_snapshot().is_none() {
            self.count_bytes_after(None);
        }
        Ok(())
    }

    /// Removes segments one at a time, newest first, until `kept` are left. Returns whether any were removed. If the
    /// first removal fails for lack of disk space, the log is unchanged. An error after that is permanent.
    fn remove_newest(&mut self, kept: usize) -> Result<bool, StorageError> {
        let mut removed_any = false;
        while let Some(newest) = self.segments.last().filter(|_| self.segments.len() > kept) {
            newest
                .remove_files(&self.storage)
                .map_err(|error| if removed_any { error.into_permanent() } else { error })?;
            // Treat an error here as permanent. The segment is still in `self.segments` but its file is gone, so
            // records appended to it would be lost.
            self.storage.sync_directory().map_err(StorageError::into_permanent)?;
            removed_any = true;
            self.segments.pop();
        }
        Ok(removed_any)
    }

    fn forget_compaction_past(&mut self, new_end: Offset) {
        self.checkpointed_recovery_point = self.checkpointed_recovery_point.min(new_end);
        self.compacted_upto = self.compacted_upto.min(new_end);
        self.harmless_gaps.truncate(new_end);
    }

    /// Invalidates running flushes and compactions, and returns the change that makes a truncation to `new_end`
    /// crash-safe. `log_start` is the highest checkpointed log start offset that stays valid.
    fn begin_truncation(&mut self, new_end: Offset, log_start: Offset) -> Change {
        self.generation += 1;
        let may_be_checkpointed = new_end < self.flushed_offset.max(self.synced_offset).max(self.log_start_offset);
        let caps = may_be_checkpointed.then_some(Caps { recovery_point: new_end.max(0), log_start: log_start.max(0) });
        Change { truncation: Some((self.generation, new_end)), caps, ..self.forget_progress(new_end) }
    }

    fn truncate_fully_and_start_at(&mut self, start_offset: Offset, has_producers: bool) -> Result<(), StorageError> {
        // Segments are removed newest first, so a crash leaves a prefix of the log with the same log start offset.
        let change = self.begin_truncation(-1, self.log_start_offset);
        self.side_files.apply(&self.storage, change)?;
        self.remove_newest(0)?;
        self.restart_at(start_offset, has_producers).map_err(StorageError::into_permanent)
    }

    /// Completes a reset by creating an empty segment at `start_offset`. All old segments must already be removed.
    fn restart_at(&mut self, start_offset: Offset, has_producers: bool) -> Result<(), StorageError> {
        let storage = self.storage.clone();
        // If the log restarts below its old log start offset, a broker restart must not restore that offset from the
        // checkpoint, because it would hide the new records.
        let caps =
            (start_offset < self.log_start_offset).then_some(Caps { recovery_point: 0, log_start: start_offset });
        let start = self.start_marker_at(start_offset);
        self.side_files.apply(&storage, Change { start, caps, ..Change::default() })?;
        if has_producers {
            create_lost_snapshot(&storage, start_offset)?;
        }
        self.segments.push(Segment::create(&storage, start_offset, self.last_flush, &self.config)?);
        self.side_files.sync_directory(&storage)?;
        self.log_start_offset = start_offset;
        self.log_end_offset = start_offset;
        self.flushed_offset = start_offset;
        self.synced_offset = start_offset;
        self.forget_compaction_past(0);
        self.tail.clear();
        self.producers.clear();
        self.has_lost_snapshot = false;
        self.undecided.clear();
        if self.epochs.clear() {
            self.side_files.on_epochs_changed();
        }
        Ok(())
    }
}

fn unreadable(error: ReadError, segment: &Segment, storage: &crate::storage::LogStorage) -> StorageError {
    match error {
        ReadError::Storage(error) => error,
        other => StorageError::new("find where to truncate", &segment.path(storage), std::io::Error::other(other)),
    }
}

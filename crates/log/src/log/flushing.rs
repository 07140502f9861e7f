use std::sync::{Arc, OnceLock};

use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::has_snapshot;
use crate::error::{LogError, StorageError};
use crate::flush::{FlushTicket, TicketFile};
use crate::producer::encode_snapshot;
use crate::segment::Segment;

impl Log {
    /// Returns whether the whole log is durable without the journal, including indexes, snapshots and epochs. This
    /// ignores a truncation made during recovery, because the next recovery repeats it if a power failure undoes it.
    pub fn is_flushed(&self) -> bool {
        self.synced_offset >= self.log_end_offset && self.side_files.is_content_synced()
    }

    /// Returns a ticket listing what must be synced to make the log durable without the journal. Returns `None` if
    /// nothing needs a sync or the log is offline. This call is cheap, because [`FlushTicket::sync`] does the work.
    pub fn begin_flush(&mut self) -> Option<FlushTicket> {
        if self.offline.is_some() {
            return None;
        }
        let written = self.side_files.write_deferred(&self.storage, self.topic_id);
        if self.is_flushed() && self.side_files.is_synced() {
            return None;
        }
        // If a file cannot be written or opened, the flush fails as if its sync had failed. The
        // ticket reports the error to everyone who waits for the flush.
        let (files, outcome) = match written.and_then(|()| self.files_to_flush()) {
            Ok(files) => (files, OnceLock::new()),
            Err(error) => (Vec::new(), OnceLock::from(Err(error))),
        };
        Some(FlushTicket {
            storage: self.storage.clone(),
            upto: self.log_end_offset,
            generation: self.generation,
            files,
            side_files: self.side_files.begin_flush(&self.epochs),
            base_offset: self.active().base_offset,
            sync_failure: Arc::clone(&self.sync_failure),
            outcome,
        })
    }

    fn files_to_flush(&self) -> Result<Vec<TicketFile>, StorageError> {
        let dirty = self.segments.iter().filter(|segment| segment.is_dirty());
        let ticket_file = |segment: &Segment| {
            let writes = segment.due_writes();
            let file = match &writes {
                Some(_) => segment.file_to_write(&self.storage)?,
                None => segment.file(&self.storage)?,
            };
            let path = segment.path(&self.storage);
            Ok(TicketFile { base_offset: segment.base_offset, size: segment.size, path, file, writes })
        };
        dirty.map(ticket_file).collect()
    }

    /// Applies the result of a ticket's sync and returns the flushed offset. A ticket is ignored if it was never synced
    /// or if the log was truncated after `begin_flush`. The next flush then syncs the ticket's files.
    ///
    /// # Errors
    /// The sync's error. After a transient error, the log is unchanged and the next flush retries. Any other error
    /// takes the log offline until it is reopened, because a failed fsync leaves the content of the disk unknown even
    /// if a later fsync succeeds.
    pub fn complete_flush(&mut self, ticket: FlushTicket) -> Result<Offset, LogError> {
        self.check_online()?;
        let Some(outcome) = ticket.outcome.into_inner() else { return Ok(self.flushed_offset) };
        self.take_offline_unless_transient(outcome)?;
        if ticket.generation != self.generation {
            // The log was truncated after this flush began, so the offsets in the ticket may now hold other, unsynced
            // records. Leave the flushed offset for the next flush to advance.
            return Ok(self.flushed_offset);
        }
        for synced in &ticket.files {
            // A later flush may have overtaken this one, and compaction may then have replaced the segment.
            if let Ok(i) = self.segments.binary_search_by_key(&synced.base_offset, |segment| segment.base_offset)
                && self.segments[i].is_dirty()
            {
                let is_sealed = i + 1 < self.segments.len();
                let segment = &mut self.segments[i];
                segment.mark_synced(synced.size);
                if is_sealed && !segment.is_dirty() {
                    segment.close_cold_file();
                }
            }
        }
        self.side_files.complete_flush(ticket.side_files);
        self.flushed_offset = self.flushed_offset.max(ticket.upto);
        self.synced_offset = self.synced_offset.max(ticket.upto);
        assert!(self.flushed_offset <= self.log_end_offset, "nothing past the log's end can be flushed");
        Ok(self.flushed_offset)
    }

    /// Returns whether a flush is needed because too many of the broker's open segment files have unsynced data. See
    /// [`crate::OpenFiles::wants_flush`].
    pub fn wants_files_flushed(&self) -> bool {
        self.storage.fs.open_files().is_some_and(|files| files.wants_flush())
    }

    /// Flushes the log, blocking the calling thread, and returns the flushed offset.
    ///
    /// # Errors
    /// As for [`Log::complete_flush`].
    pub fn flush(&mut self, now: WallTime) -> Result<Offset, LogError> {
        self.check_online()?;
        self.last_flush = now;
        match self.begin_flush() {
            Some(ticket) => {
                // The result can be ignored here: the ticket stores it, and `complete_flush` returns it below.
                let _kept = ticket.sync();
                self.complete_flush(ticket)
            }
            None => {
                self.check_online()?;
                Ok(self.flushed_offset)
            }
        }
    }

    /// Returns whether `flush.messages` or `flush.ms` call for a flush now. `flush.ms` is measured from the last time
    /// that this method returned true. Independently of these settings, the broker may flush in order to acknowledge
    /// batches.
    pub fn flush_is_due(&mut self, now: WallTime) -> bool {
        let unflushed = (self.log_end_offset - self.flushed_offset).max(0) as u64;
        if unflushed == 0 {
            self.last_flush = now;
            return false;
        }
        let waited = now.0.saturating_sub(self.last_flush.0);
        let due = unflushed >= self.config.flush_messages || waited >= self.config.flush_ms;
        if due {
            self.last_flush = now;
        }
        due
    }

    /// Flushes everything, writes the indexes and a producer snapshot, and closes all files. A log
    /// closed without an error needs no recovery. It can still be read and written afterwards.
    ///
    /// # Errors
    /// An I/O error. The directory must not be marked clean in that case.
    pub fn close(&mut self, now: WallTime) -> Result<(), LogError> {
        self.begin_close()?;
        self.flush(now)?;
        self.release_files();
        Ok(())
    }

    /// Starts closing the log by writing its indexes and a producer snapshot. Use this instead of [`Log::close`] to
    /// close many logs with one sync of their volume. Then call `begin_flush`, sync the ticket if there is one, and
    /// call `complete_flush` and `release_files`.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn begin_close(&mut self) -> Result<(), LogError> {
        self.check_online()?;
        let written = self.write_out_for_close();
        self.take_offline_unless_transient(written)?;
        Ok(())
    }

    /// Keeps running flushes from writing files by their paths. Call it before the log's directory is renamed, because a
    /// new replica can then take its name. Nothing may be appended afterwards, but the log can still be closed.
    pub fn detach_flushes(&mut self) {
        self.side_files.detach_flushes(&self.storage);
    }

    /// Like [`Log::begin_close`], for a detached log whose directory is kept for an undelete. No checkpoint will remove
    /// its flush marker, and the directory's name will record its end.
    ///
    /// # Errors
    /// As for [`Log::begin_close`].
    pub fn begin_close_for_keeping(&mut self) -> Result<(), LogError> {
        self.begin_close()?;
        let removed = self.side_files.remove_flush_marker(&self.storage);
        Ok(self.take_offline_unless_transient(removed)?)
    }

    /// Like [`Log::begin_close`], but also completes the indexes of the newest segment. Kafka logs an error if they are
    /// missing, and reads the segment's largest timestamp from the last time index entry.
    pub(crate) fn begin_close_for_kafka(&mut self) -> Result<(), LogError> {
        let storage = self.storage.clone();
        self.active().seal(&storage, false)?;
        let paths = self.active().index_paths(&storage);
        self.side_files.on_written(paths);
        self.begin_close()
    }

    fn write_out_for_close(&mut self) -> Result<(), StorageError> {
        let storage = self.storage.clone();
        if self.active().has_unwritten_indexes() {
            self.active().close_indexes(&storage)?;
            let paths = self.active().index_paths(&storage);
            self.side_files.on_written(paths);
        }
        if self.lacks_producer_state() {
            return Ok(());
        }
        let end = self.log_end_offset;
        // Skip the producer snapshot if one already exists at the log end offset. It cannot be outdated, because a
        // truncation removes all snapshots above the new log end offset.
        if end > self.log_start_offset && !has_snapshot(&storage, end)? {
            let base_offset = self.active().base_offset;
            let seal = self.active().transactions.seal(&storage, base_offset)?;
            self.side_files.write_snapshot(&storage, end, &encode_snapshot(&self.producers, end, seal))?;
        }
        Ok(())
    }
}

//! Flushes through the log directory's journal.

use std::sync::Arc;

use raftsman_types::{Offset, TopicIdPartition};

use super::Log;
use crate::error::{LogError, StorageError};
use crate::journal::{Journal, JournalCommit};

/// The maximum number of unflushed bytes with which a log uses the journal. With more, it syncs the segment instead.
/// Journalled data is written twice, so the limit also helps an overloaded disk: flushes become larger under overload,
/// and their data is then written only once. The limit admits the five batches of 16 KiB that the Java producer has in
/// flight by default.
pub(super) const MAX_JOURNALLED_BYTES: u64 = 80 << 10;

/// How a log takes part in a group commit.
#[derive(Debug)]
pub enum GroupFlush {
    /// The batches are queued in the journal. Call [`Journal::commit`], then [`Log::complete_journalled`].
    Journal(JournalTicket),
    /// The log has to sync its own files. Call [`Log::begin_flush`].
    Files,
}

/// A pending flush through the journal. Holds the offset up to which the log will be durable after the journal's
/// commit.
#[derive(Debug, Clone, Copy)]
pub struct JournalTicket {
    upto: Offset,
    generation: u64,
    base_offset: Offset,
    size: u64,
}

impl Log {
    /// Lets [`Log::begin_group_flush`] use the journal of the log's directory.
    pub fn set_journal(&mut self, journal: Arc<Journal>, at: TopicIdPartition) {
        self.journal = Some((journal, at));
        self.last_journal_ticket = None;
    }

    /// Returns whether some records are neither flushed nor queued in the journal.
    pub fn has_unqueued_records(&self) -> bool {
        self.pending_journal_ticket().map_or(self.flushed_offset, |ticket| ticket.upto) < self.log_end_offset
    }

    /// Returns the newest flush through the journal, if its records are not flushed yet. Even if its commit has failed,
    /// the journal keeps its entries, and makes them durable before any later ones.
    fn pending_journal_ticket(&self) -> Option<JournalTicket> {
        self.last_journal_ticket.filter(|last| last.generation == self.generation && last.upto > self.flushed_offset)
    }

    /// Queues the new batches in the journal, if they are few and nothing else needs a sync. The segment is synced later,
    /// after the journal has switched files ([`Journal::turn`]). Returns `None` if there is nothing to flush or the log
    /// is offline.
    pub fn begin_group_flush(&mut self) -> Option<GroupFlush> {
        if self.offline.is_some() {
            return None;
        }
        // Only batches can be flushed through the journal, because a replay just writes them into existing segments.
        if self.side_files.is_synced() {
            if self.flushed_offset >= self.log_end_offset {
                return None;
            }
            if let Some(ticket) = self.add_to_journal() {
                self.last_journal_ticket = Some(ticket);
                return Some(GroupFlush::Journal(ticket));
            }
        }
        Some(GroupFlush::Files)
    }

    fn add_to_journal(&self) -> Option<JournalTicket> {
        let (journal, at) = self.journal.as_ref()?;
        let active = self.segments.last()?;
        let unflushed_bytes = active.size - active.durable_size();
        // A segment file with unsynced writes has to stay open. If there are too many such files, bypass the journal
        // and sync the segment, so that its file can be closed. If the new batches are still only in memory, the file
        // has no unsynced writes, and the journal can be used.
        let has_file_to_free = self.wants_files_flushed() && active.has_unsynced_file();
        if unflushed_bytes > MAX_JOURNALLED_BYTES || self.flushed_offset < active.base_offset || has_file_to_free {
            return None;
        }
        let pending = self.pending_journal_ticket();
        if !self.has_unqueued_records() {
            return pending;
        }
        let (offset, position) =
            pending.map_or((self.flushed_offset, active.durable_size()), |ticket| (ticket.upto, ticket.size));
        let bytes = active.size - position;
        // If the batches cannot be read, fall back to flushing the segment file, which reports any I/O error.
        let read = self.read_without_waiting(offset, bytes as usize, self.log_end_offset, false);
        let data = read.ok()?.ok()?;
        let is_whole = data.next_offset == self.log_end_offset && data.len() as u64 == bytes;
        if !is_whole || !journal.add(*at, active.base_offset, position, data.chunks) {
            return None;
        }
        Some(JournalTicket {
            upto: self.log_end_offset,
            generation: self.generation,
            base_offset: active.base_offset,
            size: active.size,
        })
    }

    /// Counts a ticket's batches as flushed, unless the log was truncated after the ticket was created. Returns the
    /// flushed offset. The `JournalCommit` must come from a commit that began after the ticket was
    /// created.
    ///
    /// # Errors
    /// The log is offline.
    pub fn complete_journalled(&mut self, ticket: JournalTicket, _: &JournalCommit) -> Result<Offset, LogError> {
        self.check_online()?;
        if ticket.generation == self.generation {
            if self.active().base_offset == ticket.base_offset {
                let active = self.active();
                active.journalled_size = active.journalled_size.max(ticket.size);
            }
            self.flushed_offset = self.flushed_offset.max(ticket.upto);
        }
        Ok(self.flushed_offset)
    }

    /// Flushes the log and then revokes all of its journal entries, so that a journal replay after a crash cannot write
    /// old data into its segments. Call this before replacing segment data. The flush comes first because the journal
    /// may hold the only durable copy of some records, which must survive if the replacement fails.
    pub(super) fn leave_journal(&mut self) -> Result<(), LogError> {
        if self.journal.as_ref().is_some_and(|(journal, at)| journal.has(*at, Offset::MAX)) {
            self.flush(self.last_flush)?;
            self.forget_journalled(Offset::MAX)?;
        }
        Ok(())
    }

    /// Revokes this log's journal entries for the segments with a base offset less than `below`, so that the entries
    /// are never replayed.
    pub(super) fn forget_journalled(&mut self, below: Offset) -> Result<(), StorageError> {
        let forgotten = self.journal.as_ref().map_or(Ok(()), |(journal, at)| journal.forget(*at, below));
        self.take_offline_unless_transient(forgotten)
    }
}

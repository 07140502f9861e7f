//! What a log knows about its earlier compactions.
//!
//! `cleaner-offset-checkpoint` says how far the log was compacted, but not by whom. Releases before 0.4.0 could leave a
//! key's old value before its tombstone, so the key came back when the tombstone expired. The cleaner therefore takes
//! records for compacted only if the log's own progress file says so too. Without that file, it starts from the beginning.
//!
//! A log that receives compacted batches gets the file too, so that it is known as compacted under any cleanup policy.

use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use super::Log;
use super::partition_files::{PROGRESS_NAME, read_snapshot};
use super::side_files::Change;
use crate::atomic_file::read_rebuildable;
use crate::checkpoint::parse_checkpoint;
use crate::compaction::gap_of;
use crate::error::{ReadError, StorageError};
use crate::state_file::StoredState;
use crate::storage::LogStorage;

pub(super) fn read_progress(storage: &LogStorage) -> Result<StoredState<Offset>, StorageError> {
    let path = storage.directory.join(PROGRESS_NAME);
    let Some(bytes) = read_rebuildable(&*storage.fs, &path)? else { return Ok(StoredState::Missing) };
    Ok(match parse_checkpoint(&path, &bytes, |words| words.first()?.parse().ok()).as_deref() {
        Ok([offset]) => StoredState::Intact(*offset),
        _ => StoredState::Corrupt,
    })
}

impl Log {
    /// Returns the offset up to which the log is compacted: its entry in the directory's `cleaner-offset-checkpoint`.
    pub fn compacted_upto(&self) -> Offset {
        self.compacted_upto
    }

    /// Returns whether the topic is compacted, or this log may have records from a time when it was.
    pub fn may_be_compacted(&self) -> bool {
        self.config.compact || self.side_files.was_compacted() || self.compacted_upto > self.log_start_offset
    }

    /// Returns whether compaction may have removed records because of those at or after `offset`: because they have the
    /// same keys, or end a transaction. A truncation to `offset` would not bring the removed records back.
    ///
    /// Any sealed segment counts as compacted, because an interrupted compaction has not recorded its progress, and a
    /// checkpoint can be old. So does a log that cannot be read.
    pub fn compaction_may_rely_on(&self, offset: Offset) -> bool {
        let [.., _, active] = &self.segments[..] else { return false };
        self.may_be_compacted()
            && (offset < active.base_offset
                || self.ends_earlier_transaction(active.base_offset, offset).unwrap_or(true))
    }

    /// Returns whether a marker at or after `offset` may end a transaction that was open at `segment_base`.
    fn ends_earlier_transaction(&self, segment_base: Offset, offset: Offset) -> Result<bool, StorageError> {
        let Some(snapshot) = read_snapshot(&self.storage, segment_base)? else {
            return Ok(self.first_batch_from(offset, BatchHeader::is_control)?.is_some());
        };
        for (_, id) in snapshot.in_transactions().open_before(segment_base) {
            let is_marker = |header: &BatchHeader| header.producer_id == id && header.is_control();
            if self.first_batch_from(offset, is_marker)?.is_some()
                && self.first_batch_from(segment_base, is_marker)? >= Some(offset)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Sets `compacted_upto` from `cleaner-offset-checkpoint` right after the log was opened. The offset is capped at
    /// the recovery point, because the log may have been truncated and appended to after the checkpoint was written.
    pub fn restore_compacted_upto(&mut self, offset: Offset) {
        self.compacted_upto = offset.min(self.checkpointed_recovery_point);
        self.first_dirty = std::mem::take(&mut self.stored_progress).min(self.compacted_upto);
    }

    /// Returns whether a tombstone or transaction marker may have expired among `batches`, which were just read from
    /// offset `from` on. A replica that has older records must not append such batches, because it would keep deleted
    /// keys and open transactions. This replica leads since offset `epoch_start`: no replica has ever had records in a
    /// gap that the leader of a mirror topic has appended.
    pub fn may_lack_deletions(&self, from: Offset, batches: &[u8], epoch_start: Offset) -> bool {
        self.harmless_gaps.may_lack_deletions(from, batches, epoch_start)
    }

    /// If compaction has left no batch at `offset`, returns the offset of the next batch. May wait for the disk.
    ///
    /// Kafka and releases before 0.4.0 leave such gaps between leader epochs. A copy of their logs records the earliest
    /// possible start of the later epoch, but the true start may be anywhere in the gap.
    ///
    /// # Errors
    /// As for [`Log::read`].
    pub fn end_of_gap_at(&self, offset: Offset) -> Result<Option<Offset>, ReadError> {
        if !self.may_be_compacted() || !(self.log_start_offset..self.log_end_offset).contains(&offset) {
            return Ok(None);
        }
        let read = self.read(offset, 1, self.log_end_offset, true)?;
        let next = read.chunks.first().and_then(|chunk| BatchHeader::parse(chunk).ok());
        Ok(next.map(|header| header.base_offset).filter(|base_offset| *base_offset > offset))
    }

    /// Records that no record below `end` is replaced by another one below `end`.
    pub(super) fn record_progress(&mut self, end: Offset) {
        self.first_dirty = end.min(self.checkpointed_recovery_point);
        self.compacted_upto = self.compacted_upto.max(self.first_dirty);
        self.write_progress();
    }

    /// Records it if the replicated batches that are about to be appended have gaps.
    pub(super) fn note_received_gaps(&mut self, headers: &[BatchHeader]) {
        let mut end = self.log_end_offset;
        let has_gap =
            |header: &BatchHeader| gap_of(std::mem::replace(&mut end, header.next_offset()), header).is_some();
        if !self.side_files.was_compacted() && headers.iter().any(has_gap) {
            self.write_progress();
        }
    }

    fn write_progress(&mut self) {
        if let Err(error) = self.side_files.write_progress(&self.storage, self.first_dirty) {
            tracing::warn!(%error, "cannot record the progress of compaction, so a restart will repeat it");
        }
    }

    /// Makes the cleaner start from the beginning if it may have compacted records at or after `offset`. Apply the
    /// returned change before those records are replaced.
    pub(super) fn forget_progress(&mut self, offset: Offset) -> Change {
        if offset < self.first_dirty {
            self.first_dirty = 0;
        }
        Change { resets_progress: self.first_dirty == 0, ..Change::default() }
    }
}

//! Removes the end of a segment.

use raftsman_records::NO_TIMESTAMP;
use raftsman_types::Offset;

use super::{ReadCursors, Segment};
use crate::error::{IoContext, StorageError};
use crate::scanner::{CheckDepth, KnownBounds};
use crate::storage::LogStorage;

impl Segment {
    /// Truncates the segment at `position`, where the batch with `offset` begins, and syncs the file. If the truncation
    /// fails on a full disk, the segment is unchanged.
    pub(crate) fn truncate(
        &mut self,
        storage: &LogStorage,
        position: u64,
        offset: Offset,
        index_interval_bytes: u64,
    ) -> Result<(), StorageError> {
        self.cursors = ReadCursors::default();
        self.summarized_as = None;
        self.protect_pinned(storage, position)?;
        self.truncate_file(storage, position)?;
        self.forget_from(storage, position, offset, index_interval_bytes).map_err(StorageError::into_permanent)
    }

    /// Syncs the truncated file, and rolls the segment's size, indexes and timestamps back to `position`.
    fn forget_from(
        &mut self,
        storage: &LogStorage,
        position: u64,
        offset: Offset,
        index_interval_bytes: u64,
    ) -> Result<(), StorageError> {
        let path = self.path(storage);
        self.file_to_write(storage)?.sync_data().sync_context(&path)?;
        self.file.mark_synced();
        self.size = position;
        self.synced_size = position;
        self.journalled_size = 0;
        let base_offset = self.base_offset;
        match self.transactions.truncate(storage, base_offset, offset) {
            // A corrupt index can be discarded: the log rebuilds it next, while restoring the producer state.
            Err(error) if error.is_corruption() => self.discard_transaction_index(storage)?,
            truncated => truncated?,
        }
        let keep = |relative: u32| base_offset + i64::from(relative) < offset;
        self.offset_index.truncate(storage, base_offset, |entry| keep(entry.relative_offset))?;
        self.time_index.truncate(storage, base_offset, |entry| keep(entry.relative_offset))?;
        self.max_timestamp = NO_TIMESTAMP;
        self.first_timestamp = if position == 0 { NO_TIMESTAMP } else { self.first_timestamp };
        if let Some(time) = self.time_index.last() {
            self.max_timestamp = time.timestamp;
            self.offset_of_max_timestamp = base_offset + i64::from(time.relative_offset);
        }
        // Rescan the remaining batches to restore `max_timestamp`. Start at the last time index entry rather than the
        // last offset index entry, which may lie after the batch with the largest timestamp.
        let from = match self.time_index.last() {
            Some(time) => self.checked_floor_position(storage, base_offset + i64::from(time.relative_offset))?,
            None => 0,
        };
        self.offset_index.truncate(storage, base_offset, |entry| u64::from(entry.position) <= from)?;
        let known = KnownBounds { first_offset: None, ..KnownBounds::from(base_offset) };
        self.walk_from(storage, from, known, CheckDepth::Headers, index_interval_bytes, |_| ())?;
        Ok(())
    }

    /// Truncates the invalid bytes that recovery found from `position` on. The indexes have no entries for these bytes.
    pub(crate) fn truncate_invalid_tail(&mut self, storage: &LogStorage, position: u64) -> Result<(), StorageError> {
        let path = self.path(storage);
        let file = self.file_to_write(storage)?;
        file.set_length(position).context("truncate", &path)?;
        file.sync_data().sync_context(&path)?;
        self.file.mark_synced();
        self.size = position;
        Ok(())
    }
}

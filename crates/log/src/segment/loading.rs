use std::ops::ControlFlow;

use raftsman_records::{BATCH_HEADER_BYTES, BatchError, BatchHeader, NO_TIMESTAMP};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::{LOOKUP_BLOCK_BYTES, MAX_PENDING_ENTRIES, Segment, WALK_BLOCK_BYTES};
use crate::atomic_file::{remove_if_exists, write_renamed};
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode};
use crate::index::{OffsetEntry, SparseIndex, TimeEntry, TransactionIndex};
use crate::scanner::{BatchScanner, CheckDepth, KnownBounds, Scanned, WalkEnd, walk};
use crate::storage::LogStorage;

impl Segment {
    /// Loads a segment that needs no recovery. If the last index entries match the `.log` file, only the batches after
    /// those entries are read. Otherwise the indexes are rebuilt. Returns the segment, where the scan ended, and the
    /// offset after the last batch. The caller has to handle an invalid batch, which is reported in `WalkEnd::problem`.
    pub(crate) fn load(
        storage: &LogStorage,
        base_offset: Offset,
        size: u64,
        known: KnownBounds<'_>,
        index_interval_bytes: u64,
        now: WallTime,
    ) -> Result<(Segment, WalkEnd, Offset), StorageError> {
        let is_sealed = known.end_is_certain;
        let mut segment = Segment::new(storage, base_offset, size, now);
        segment.load_transaction_index(storage, is_sealed)?;
        let indexes = (
            SparseIndex::<OffsetEntry>::load(storage, base_offset)?,
            SparseIndex::<TimeEntry>::load(storage, base_offset)?,
        );
        let (Some(offset_index), Some(time_index)) = indexes else {
            return segment.rebuild(storage, known, CheckDepth::Headers, index_interval_bytes, |_| ());
        };
        if size == 0 {
            return segment.rebuild(storage, known, CheckDepth::Headers, index_interval_bytes, |_| ());
        }
        let path = segment.path(storage);
        let file = segment.reader(storage)?;
        let mut at_start = BatchScanner::new(&*file, &path, 0, size, LOOKUP_BLOCK_BYTES);
        match at_start.header()? {
            Scanned::Batch(first) => segment.first_timestamp = first.max_timestamp,
            // The segment starts with a message of format 0 or 1. Report that as a problem, even if v2 batches follow.
            Scanned::Bad(problem) if at_start.legacy_message()?.is_some() => {
                return Ok((segment, WalkEnd { position: 0, problem: Some(problem) }, base_offset));
            }
            Scanned::Bad(_) | Scanned::End => {}
        }
        let mut position = 0;
        let mut known_from_here = known;
        if let Some(time) = offset_index.last().and(time_index.last()) {
            segment.max_timestamp = time.timestamp;
            segment.offset_of_max_timestamp = base_offset + i64::from(time.relative_offset);
        }
        if let Some(last) = offset_index.last() {
            let mut scanner =
                BatchScanner::new(&*file, &path, size.min(last.position.into()), size, LOOKUP_BLOCK_BYTES);
            let indexed = scanner.seek_indexed(base_offset + i64::from(last.relative_offset))?;
            position = scanner.position();
            if !indexed.is_some_and(|header| segment.is_covered_by(time_index.last(), &header)) {
                // An empty time index is expected if compaction has left only batches without records.
                if time_index.last().is_some() || indexed.is_none_or(|header| header.record_count > 0) {
                    tracing::warn!(segment = %path.display(), "rebuilding an index that does not match its segment");
                }
                return segment.rebuild(storage, known, CheckDepth::Headers, index_interval_bytes, |_| ());
            }
            known_from_here.first_offset = None;
        }
        segment.offset_index = offset_index;
        segment.time_index = time_index;
        segment.index_is_new = false;
        let indexed_timestamp = segment.time_index.last().map(|time| time.timestamp);
        let (end, next_offset) =
            segment.walk_from(storage, position, known_from_here, CheckDepth::Headers, index_interval_bytes, |_| ())?;
        // A sealed segment's time index must end with the segment's largest timestamp, or else it is stale.
        let is_stale = is_sealed && indexed_timestamp.is_some_and(|indexed| segment.max_timestamp > indexed);
        if end.problem.is_none() && (is_stale || !segment.newest_time_entry_fits(storage, &*file)?) {
            tracing::warn!(segment = %path.display(), "rebuilding a time index that does not match its segment");
            return segment.rebuild(storage, known, CheckDepth::Headers, index_interval_bytes, |_| ());
        }
        Ok((segment, end, next_offset))
    }

    fn load_transaction_index(&mut self, storage: &LogStorage, is_sealed: bool) -> Result<(), StorageError> {
        match TransactionIndex::load(storage, self.base_offset)? {
            Some(transactions) => self.transactions = transactions,
            // The corrupt file stays until the rebuild replaces it, as after `invalidate_transaction_index`.
            None if is_sealed && self.size > 0 => self.needs_transaction_index = true,
            None => self.discard_transaction_index(storage)?,
        }
        Ok(())
    }

    /// Removes the index of aborted transactions and marks it for rebuilding from the batches.
    pub(crate) fn discard_transaction_index(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        remove_if_exists(&*storage.fs, &TransactionIndex::path(storage, self.base_offset))?;
        self.transactions = TransactionIndex::default();
        self.needs_transaction_index = true;
        Ok(())
    }

    /// Marks a sealed segment's index of aborted transactions for rebuilding, and leaves an invalid file until then.
    /// After an interruption, a missing file could mean that Kafka wrote the segment and aborted nothing in it.
    pub(crate) fn invalidate_transaction_index(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        write_renamed(&*storage.fs, &TransactionIndex::path(storage, self.base_offset), &[0], true)?;
        self.transactions = TransactionIndex::default();
        self.needs_transaction_index = true;
        Ok(())
    }

    /// Whether the time index is as up to date as the offset index. `newest` is the last entry of the time index, and
    /// `indexed` is the last batch in the offset index. The entry's timestamp must not be lower than the batch's.
    fn is_covered_by(&self, newest: Option<&TimeEntry>, indexed: &BatchHeader) -> bool {
        match newest {
            Some(time) => indexed.record_count == 0 || indexed.max_timestamp <= time.timestamp,
            // An empty time index is correct only if the batches have no timestamps, as in message format 0.
            None => [self.first_timestamp, indexed.max_timestamp] == [NO_TIMESTAMP; 2],
        }
    }

    fn newest_time_entry_fits(&self, storage: &LogStorage, file: &dyn File) -> Result<bool, StorageError> {
        self.time_index.last().map_or(Ok(true), |time| self.time_entry_fits(storage, file, time))
    }

    /// Rebuilds both indexes from the log. Calls `visit` with the header of each valid batch.
    pub(crate) fn rebuild(
        mut self,
        storage: &LogStorage,
        known: KnownBounds<'_>,
        depth: CheckDepth,
        index_interval_bytes: u64,
        visit: impl FnMut(&BatchHeader),
    ) -> Result<(Segment, WalkEnd, Offset), StorageError> {
        self.offset_index = SparseIndex::empty();
        self.time_index = SparseIndex::empty();
        self.max_timestamp = NO_TIMESTAMP;
        self.index_is_new = true;
        let (end, next_offset) = self.walk_from(storage, 0, known, depth, index_interval_bytes, visit)?;
        Ok((self, end, next_offset))
    }

    /// The leader epoch of the first batch in a segment's file, if there is one.
    pub(crate) fn first_epoch(storage: &LogStorage, base_offset: Offset) -> Result<Option<LeaderEpoch>, StorageError> {
        let path = Segment::log_path(storage, base_offset);
        let file = storage.fs.open(&path, OpenMode::Read).context("open", &path)?;
        let length = file.length().context("read", &path)?;
        Ok(match BatchScanner::new(&*file, &path, 0, length, BATCH_HEADER_BYTES).header()? {
            Scanned::Batch(header) => Some(header.partition_leader_epoch),
            Scanned::End | Scanned::Bad(_) => None,
        })
    }

    /// Creates a segment for an existing file of `size` bytes, without reading the file. Call `rebuild` next.
    pub(crate) fn unread(storage: &LogStorage, base_offset: Offset, size: u64, now: WallTime) -> Segment {
        Segment::new(storage, base_offset, size, now)
    }

    pub(crate) fn walk_from(
        &mut self,
        storage: &LogStorage,
        position: u64,
        known: KnownBounds<'_>,
        depth: CheckDepth,
        index_interval_bytes: u64,
        mut visit: impl FnMut(&BatchHeader),
    ) -> Result<(WalkEnd, Offset), StorageError> {
        let path = self.path(storage);
        let file = self.reader(storage)?;
        let mut scanner = BatchScanner::new(&*file, &path, position, self.size, WALK_BLOCK_BYTES);
        let base_offset = self.base_offset;
        let mut next_offset = base_offset;
        let mut too_far = false;
        self.bytes_since_index_entry = 0;
        let mut end = walk(&mut scanner, known, depth, |position, header| {
            // Stop at a batch whose offset relative to the base offset overflows an index entry's 31 bits. A leader
            // rolls the segment before that can happen.
            too_far = header.last_offset() - base_offset > i64::from(i32::MAX);
            if too_far {
                return Ok(ControlFlow::Break(()));
            }
            if self.offset_index.pending() >= MAX_PENDING_ENTRIES {
                self.write_pending(storage)?;
            }
            self.note_batch(position, header, index_interval_bytes);
            visit(header);
            next_offset = header.next_offset();
            Ok(ControlFlow::Continue(()))
        })?;
        if too_far {
            let what = "it is too far from the segment's base offset";
            end.problem = Some(BatchError::Inconsistent { base_offset: next_offset, what });
        }
        Ok((end, next_offset))
    }
}

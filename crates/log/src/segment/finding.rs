use std::cmp::Ordering;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftsman_records::{BatchError, BatchHeader, RecordBatch};
use raftsman_types::Offset;

use super::{LOOKUP_BLOCK_BYTES, Segment, WALK_BLOCK_BYTES};
use crate::error::StorageError;
use crate::fs::File;
use crate::index::TimeEntry;
use crate::scanner::{BatchScanner, CheckDepth, KnownBounds, Scanned, walk};
use crate::storage::LogStorage;

#[derive(Debug)]
pub(crate) struct FoundBatch {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
    /// Whether the previous batch or an index entry confirms this batch's offset, which the CRC does not cover. If
    /// neither does, there is a gap in the offsets before this batch.
    pub(crate) offset_is_confirmed: bool,
}

#[derive(Debug)]
pub(crate) enum FindError {
    Corrupt { path: PathBuf, position: u64, source: BatchError },
    Storage(StorageError),
}

impl From<StorageError> for FindError {
    fn from(error: StorageError) -> FindError {
        FindError::Storage(error)
    }
}

impl Segment {
    /// Returns a file position at or before the batch that contains `offset`, from which to start a search.
    pub(crate) fn floor_position(&self, storage: &LogStorage, offset: Offset) -> Result<u64, StorageError> {
        Ok(self.floor(storage, offset)?.map_or(0, |(position, _)| position))
    }

    /// Like [`Segment::floor_position`], but uses an index entry only if it matches the batch that it points to.
    pub(crate) fn checked_floor_position(&self, storage: &LogStorage, offset: Offset) -> Result<u64, StorageError> {
        let Some((position, last_offset)) = self.floor(storage, offset)? else { return Ok(0) };
        let file = self.reader(storage)?;
        let path = self.path(storage);
        let mut scanner = BatchScanner::new(&*file, &path, position, self.size, LOOKUP_BLOCK_BYTES);
        Ok(scanner.seek_indexed(last_offset)?.map_or(0, |_| position))
    }

    /// Returns the file position and the last offset of the closest indexed batch at or below `offset`.
    fn floor(&self, storage: &LogStorage, offset: Offset) -> Result<Option<(u64, Offset)>, StorageError> {
        let entry = self.offset_index.floor(storage, self.base_offset, offset - self.base_offset)?;
        let found = entry.map(|entry| (u64::from(entry.position), self.base_offset + i64::from(entry.relative_offset)));
        Ok(found.filter(|(position, _)| *position < self.size))
    }

    /// Returns the file position and the last offset of the closest indexed batch at or above `offset`.
    fn ceiling(&self, storage: &LogStorage, offset: Offset) -> Result<Option<(u64, Offset)>, StorageError> {
        let entry = self.offset_index.ceiling(storage, self.base_offset, offset - self.base_offset)?;
        let found = entry.map(|entry| (u64::from(entry.position), self.base_offset + i64::from(entry.relative_offset)));
        Ok(found.filter(|(position, _)| *position < self.size))
    }

    /// Called when a lookup of `offset` has returned the batch `found`, which follows a gap in the offsets. Compaction
    /// leaves such gaps, but so does a corrupt base offset. Reports corruption only if the offset index disagrees with
    /// `found` and the offsets in the rest of the segment are out of order. If those offsets are in order, the batches
    /// are valid and the index is wrong.
    pub(crate) fn check_gap(
        &self,
        storage: &LogStorage,
        file: &dyn File,
        found: &FoundBatch,
        offset: Offset,
    ) -> Result<(), FindError> {
        let Some((indexed, last_offset)) = self.ceiling(storage, offset)? else { return Ok(()) };
        let path = self.path(storage);
        let mut at_entry = BatchScanner::new(file, &path, indexed, self.size, LOOKUP_BLOCK_BYTES);
        let is_earlier = indexed <= found.position;
        let indexed =
            if is_earlier && at_entry.seek_indexed(last_offset)?.is_some() { at_entry.position() } else { indexed };
        let header = &found.header;
        let fits = match indexed.cmp(&found.position) {
            Ordering::Less => false,
            Ordering::Equal => header.last_offset() == last_offset,
            Ordering::Greater => header.last_offset() < last_offset,
        };
        if fits {
            return Ok(());
        }
        let mut scanner = BatchScanner::new(file, &path, found.position, self.size, WALK_BLOCK_BYTES);
        let known = KnownBounds::from(header.base_offset);
        let walked = walk(&mut scanner, known, CheckDepth::Headers, |_, _| Ok(ControlFlow::Continue(())))?;
        if walked.problem.is_none() {
            return Ok(());
        }
        let what = "it follows a gap where the index has another batch";
        let source = BatchError::Inconsistent { base_offset: header.base_offset, what };
        Err(FindError::Corrupt { path, position: found.position, source })
    }

    /// Returns an offset at or before the first record whose timestamp is at least `timestamp`. Uses a time index entry
    /// only if the entry matches the batch that it points to.
    pub(crate) fn floor_offset_for_timestamp(
        &self,
        storage: &LogStorage,
        file: &dyn File,
        timestamp: i64,
    ) -> Result<Offset, StorageError> {
        let Some(entry) = self.time_index.floor(storage, self.base_offset, timestamp)? else {
            return Ok(self.base_offset);
        };
        if self.time_entry_fits(storage, file, &entry)? {
            return Ok(self.base_offset + i64::from(entry.relative_offset));
        }
        tracing::warn!(segment = %self.path(storage).display(), timestamp, "a time index entry is wrong; looking from the segment's start");
        Ok(self.base_offset)
    }

    /// Whether the batch that a time index entry points to exists and has the entry's timestamp.
    pub(super) fn time_entry_fits(
        &self,
        storage: &LogStorage,
        file: &dyn File,
        entry: &TimeEntry,
    ) -> Result<bool, StorageError> {
        let offset = self.base_offset + i64::from(entry.relative_offset);
        match self.find(storage, file, offset) {
            // Kafka before 3.7 indexes the offset of the first record with the timestamp, not the batch's last offset.
            // So accept any offset within the batch.
            Ok(Some(found)) => Ok(found.header.base_offset <= offset && found.header.max_timestamp == entry.timestamp),
            Ok(None) | Err(FindError::Corrupt { .. }) => Ok(false),
            Err(FindError::Storage(error)) => Err(error),
        }
    }

    /// Returns the first batch that ends at or after `offset`.
    pub(crate) fn find(
        &self,
        storage: &LogStorage,
        file: &dyn File,
        offset: Offset,
    ) -> Result<Option<FoundBatch>, FindError> {
        let path = self.path(storage);
        let floor = self.floor(storage, offset)?;
        let found = self.find_from(file, &path, floor, offset);
        let Some((from, _)) = floor else { return found };
        // Detect a wrong index entry, which may have started the scan too late. A correct entry points to a batch that
        // ends at or before `offset`.
        let misled = match &found {
            Ok(Some(found)) => found.position == from && found.header.last_offset() > offset,
            Ok(None) => true,
            Err(FindError::Corrupt { position, .. }) => *position == from,
            Err(FindError::Storage(_)) => return found,
        };
        if misled {
            let again = self.find_from(file, &path, None, offset);
            // An intact segment has no batch at or after its end.
            if !matches!((&found, &again), (Ok(None), Ok(None))) {
                tracing::warn!(segment = %path.display(), offset, "an index entry is wrong; looking from the segment's start");
            }
            return again;
        }
        found
    }

    /// Returns the end offset of the last batch before `position`, or the segment's base offset if there is none.
    pub(crate) fn end_before(&self, storage: &LogStorage, file: &dyn File, position: u64) -> Result<Offset, FindError> {
        let path = self.path(storage);
        let mut scanner = BatchScanner::new(file, &path, 0, position, LOOKUP_BLOCK_BYTES);
        let mut end = self.base_offset;
        while let Scanned::Batch(header) = scanner.header()? {
            end = header.next_offset();
            scanner.skip(&header);
        }
        Ok(end)
    }

    /// Verifies the CRC of the last batch that ends below `offset`. With a corrupt header, a batch that contains
    /// `offset` could appear to end below it, and a reader would skip its records.
    pub(crate) fn check_batch_below(
        &self,
        storage: &LogStorage,
        file: &dyn File,
        offset: Offset,
    ) -> Result<(), FindError> {
        let path = self.path(storage);
        let from = self.floor(storage, offset)?.map_or(0, |(position, _)| position);
        let mut scanner = BatchScanner::new(file, &path, from, self.size, LOOKUP_BLOCK_BYTES);
        while let Scanned::Batch(header) = scanner.header()? {
            if header.last_offset() >= offset {
                break;
            }
            let position = scanner.position();
            let bytes = scanner.batch(&header)?;
            scanner.skip(&header);
            let is_last = !matches!(scanner.header()?, Scanned::Batch(next) if next.last_offset() < offset);
            if is_last && let Err(source) = RecordBatch::parse(bytes).and_then(|batch| batch.check_crc()) {
                return Err(FindError::Corrupt { path, position, source });
            }
        }
        Ok(())
    }

    /// Returns the first batch that ends at or after `offset`. The scan starts at the index entry `floor`, or at the
    /// segment's start if `floor` is `None`. Offsets that do not increase are reported as corruption.
    fn find_from(
        &self,
        file: &dyn File,
        path: &Path,
        floor: Option<(u64, Offset)>,
        offset: Offset,
    ) -> Result<Option<FoundBatch>, FindError> {
        let from = floor.map_or(0, |(position, _)| position);
        let corrupt = |position, source| Err(FindError::Corrupt { path: path.to_owned(), position, source });
        let mut scanner = BatchScanner::new(file, path, from, self.size, LOOKUP_BLOCK_BYTES);
        if let Some((_, last_offset)) = floor
            && scanner.seek_indexed(last_offset)?.is_none()
        {
            // No batch matches the index entry. Scan again from the entry's position, so that the loop below finds and
            // reports any corrupt batch there.
            scanner = BatchScanner::new(file, path, from, self.size, LOOKUP_BLOCK_BYTES);
        }
        let mut expected = self.base_offset;
        let mut last = None;
        loop {
            let position = scanner.position();
            let header = match scanner.header()? {
                Scanned::Batch(header) => header,
                Scanned::End => return Ok(None),
                Scanned::Bad(source) => return corrupt(position, source),
            };
            let offset_is_confirmed = match (last, floor) {
                (None, Some((_, last_offset))) => header.last_offset() == last_offset,
                _ => header.base_offset == expected,
            };
            if header.base_offset < expected || (last.is_none() && floor.is_some() && !offset_is_confirmed) {
                let suspect = match last {
                    Some((unplaced, false)) => unplaced,
                    _ => position,
                };
                let what = "its offset does not match its position";
                return corrupt(suspect, BatchError::Inconsistent { base_offset: header.base_offset, what });
            }
            if header.last_offset() >= offset {
                return Ok(Some(FoundBatch { position, header, offset_is_confirmed }));
            }
            expected = header.next_offset();
            last = Some((position, offset_is_confirmed));
            scanner.skip(&header);
        }
    }

    /// Calls `visit` with the header of every batch. Returns whether the batches are complete and
    /// in order.
    pub(crate) fn visit_headers(
        &self,
        storage: &LogStorage,
        mut visit: impl FnMut(&BatchHeader),
    ) -> Result<bool, StorageError> {
        let path = self.path(storage);
        let file = self.reader(storage)?;
        let mut scanner = BatchScanner::new(&*file, &path, 0, self.size, WALK_BLOCK_BYTES);
        let walked = walk(&mut scanner, KnownBounds::from(self.base_offset), CheckDepth::Headers, |_, header| {
            visit(header);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(walked.problem.is_none())
    }
}

//! Rebuilds the offset index and the time index of a segment that is in use.

use std::ops::ControlFlow;

use raftsman_records::NO_TIMESTAMP;
use raftsman_types::Offset;

use super::{FindError, Segment, WALK_BLOCK_BYTES};
use crate::error::StorageError;
use crate::index::SparseIndex;
use crate::scanner::{BatchScanner, CheckDepth, KnownBounds, walk};
use crate::storage::LogStorage;

impl Segment {
    /// Verifies the CRCs and offsets of all batches, none of which may end after the offset `end`. Returns the offset
    /// after the last batch.
    pub(crate) fn check_batches(&self, storage: &LogStorage, end: Offset) -> Result<Offset, FindError> {
        let file = self.reader(storage)?;
        let path = self.path(storage);
        let mut scanner = BatchScanner::new(&*file, &path, 0, self.size, WALK_BLOCK_BYTES);
        let known = KnownBounds { end, end_is_certain: true, ..KnownBounds::from(self.base_offset) };
        let mut next_offset = self.base_offset;
        let walked = walk(&mut scanner, known, CheckDepth::Crc, |_, header| {
            next_offset = header.next_offset();
            Ok(ControlFlow::Continue(()))
        })?;
        match walked.problem {
            Some(source) => Err(FindError::Corrupt { path, position: walked.position, source }),
            None => Ok(next_offset),
        }
    }

    /// Rebuilds the offset and time indexes. The caller must have run `check_batches`. After an error the indexes are
    /// incomplete, which only makes lookups slower.
    pub(crate) fn reindex(&mut self, storage: &LogStorage, index_interval_bytes: u64) -> Result<(), StorageError> {
        let largest = (self.max_timestamp, self.offset_of_max_timestamp);
        self.offset_index = SparseIndex::empty();
        self.time_index = SparseIndex::empty();
        self.max_timestamp = NO_TIMESTAMP;
        self.index_is_new = true;
        let known = KnownBounds::from(self.base_offset);
        let walked = self.walk_from(storage, 0, known, CheckDepth::Headers, index_interval_bytes, |_| ());
        if walked.is_err() {
            (self.max_timestamp, self.offset_of_max_timestamp) = largest;
        }
        walked.map(|_| ())
    }
}

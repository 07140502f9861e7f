//! What loading a sealed segment finds out, in a form that can be stored.

use bytes::{Buf, BufMut};
use raftsman_types::{Offset, WallTime};

use super::Segment;
use crate::index::{IndexEntry, OffsetEntry, SparseIndex, TimeEntry, TransactionIndex};
use crate::storage::LogStorage;

impl Segment {
    pub(crate) fn is_summarized(&self) -> bool {
        self.summarized_as.is_some()
    }

    /// Whether the segment is intact as far as the log knows, and its indexes are in their files.
    pub(crate) fn can_be_summarized(&self) -> bool {
        let is_doubtful = self.is_known_corrupt() || self.lacks_producer_state || self.needs_transaction_index;
        self.size > 0 && !is_doubtful && !self.is_before_gap && !self.has_unwritten_indexes()
    }

    /// The lengths that the `.log`, `.index`, `.timeindex` and `.txnindex` files of a sealed segment must have.
    pub(crate) fn file_lengths(&self) -> [u64; 4] {
        let offset_index = (self.offset_index.len() * OffsetEntry::BYTES) as u64;
        let time_index = (self.time_index.len() * TimeEntry::BYTES) as u64;
        [self.size, offset_index, time_index, self.transactions.written_bytes()]
    }

    pub(crate) fn summary(&self) -> Vec<u8> {
        let mut out = Vec::new();
        [self.first_timestamp, self.max_timestamp, self.offset_of_max_timestamp].iter().for_each(|it| out.put_i64(*it));
        self.offset_index.encode_summary(&mut out);
        self.time_index.encode_summary(&mut out);
        self.transactions.encode_summary(&mut out);
        out
    }

    /// Creates a sealed segment of `size` bytes without reading its files. Returns `None` if the summary is malformed.
    pub(crate) fn of_summary(
        storage: &LogStorage,
        base_offset: Offset,
        size: u64,
        mut summary: &[u8],
        now: WallTime,
    ) -> Option<Segment> {
        let segment = Segment {
            first_timestamp: summary.try_get_i64().ok()?,
            max_timestamp: summary.try_get_i64().ok()?,
            offset_of_max_timestamp: summary.try_get_i64().ok()?,
            offset_index: SparseIndex::decode_summary(&mut summary)?,
            time_index: SparseIndex::decode_summary(&mut summary)?,
            transactions: TransactionIndex::decode_summary(&mut summary)?,
            index_is_new: false,
            ..Segment::new(storage, base_offset, size, now)
        };
        summary.is_empty().then_some(segment)
    }
}

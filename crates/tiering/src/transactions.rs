//! Finds the transactions that a copy of a log contains only in part. A copy ends at or below the last stable offset,
//! but transactions interleave, so a committed transaction may continue beyond the end of the copy.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_records::split_batches;
use raftsman_types::Offset;

use crate::Aborted;

/// The transactions in a range of a log that are not aborted and have no marker in that range.
#[derive(Debug, Default)]
pub(crate) struct OpenTransactions {
    /// The first offset of each open transaction, by producer ID.
    open: BTreeMap<i64, Offset>,
    /// The producers with a marker in the first piece of the range.
    ended: BTreeSet<i64>,
}

impl OpenTransactions {
    /// `chunks` must consist of whole, verified batches.
    pub fn of_piece(chunks: &[Bytes], aborted: &[Aborted]) -> OpenTransactions {
        let mut found = OpenTransactions::default();
        for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false).flatten()) {
            let header = batch.header();
            if header.is_control() {
                found.open.remove(&header.producer_id.0);
                found.ended.insert(header.producer_id.0);
            } else if header.is_transactional() && header.record_count > 0 {
                found.open.entry(header.producer_id.0).or_insert(header.base_offset);
            }
        }
        found.open.retain(|producer_id, first| !aborted.iter().any(|aborted| aborted.contains(*producer_id, *first)));
        found
    }

    /// Extends the range by the next piece.
    pub fn append(&mut self, piece: OpenTransactions) {
        self.open.retain(|producer_id, _| !piece.ended.contains(producer_id));
        for (producer_id, first_offset) in piece.open {
            self.open.entry(producer_id).or_insert(first_offset);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub fn abort_at(self, last_offset: Offset) -> Vec<Aborted> {
        let abort = |(producer_id, first_offset)| Aborted { producer_id, first_offset, last_offset };
        self.open.into_iter().map(abort).collect()
    }
}

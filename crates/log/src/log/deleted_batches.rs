//! What the producer state keeps of the batches below the log start offset.
//!
//! Replicas differ in whether they have seen those batches. The last stable offset therefore ignores them: it would
//! otherwise go back when the leader changes. The producer state still has a transaction's true first offset, because a
//! crash can bring deleted batches back.

use raftsman_records::split_batches;
use raftsman_types::{Offset, ProducerId};

use super::Log;
use super::partition_files::read_snapshot;
use crate::error::StorageError;
use crate::producer::{ProducerSnapshot, ProducerState, TransactionSeal, decode_snapshot, encode_snapshot};

const SEARCH_READ_BYTES: usize = 1 << 20;

impl Log {
    /// Closes each open transaction that has only deleted batches, and finds where the others continue.
    pub(super) fn skip_deleted_batches(&mut self) {
        self.producers.close_deleted(self.log_start_offset);
        for (first_offset, producer_id) in self.producers.open_before(self.log_start_offset) {
            if self.producers.first_remaining(first_offset) < self.log_start_offset {
                let known = self.producers.get(producer_id).and_then(|it| it.first_batch_from(self.log_start_offset));
                let remaining = known.unwrap_or_else(|| self.search_batch_of(producer_id));
                self.producers.set_first_remaining(first_offset, remaining);
            }
        }
    }

    /// Returns the offset of the producer's first batch, or of an earlier batch that cannot be read. The next consumer
    /// reports that one. The snapshots at the ends of the segments limit the search to about one segment.
    fn search_batch_of(&self, producer_id: ProducerId) -> Offset {
        let start = self.log_start_offset;
        let has_none_below = |end: &Offset| {
            let snapshot = read_snapshot(&self.storage, *end).ok().flatten();
            let producer = snapshot.and_then(|snapshot| snapshot.in_transactions().get(producer_id));
            producer.and_then(|it| it.last_data_offset()).is_some_and(|last| last < start)
        };
        let ends = self.segments.iter().map(|segment| segment.base_offset).filter(|base| *base > start);
        let mut from = ends.take_while(has_none_below).last().unwrap_or(start);
        while from < self.log_end_offset {
            let Ok(read) = self.read(from, SEARCH_READ_BYTES, self.log_end_offset, true) else { break };
            if read.is_empty() {
                break;
            }
            let mut batches = read.chunks.into_iter().flat_map(|chunk| split_batches(chunk, false)).flatten();
            if let Some(batch) = batches.find(|batch| batch.header().producer_id == producer_id) {
                return batch.base_offset();
            }
            from = read.next_offset;
        }
        from
    }

    /// Replaces a lost snapshot at the start of the first segment. No replay can rebuild that one, but each later state
    /// still has the deleted batches that a producer may retry. `snapshots` has the offsets of the `.snapshot` files.
    pub(super) fn derive_first_snapshot(&self, snapshots: &[Offset]) -> Result<Option<ProducerSnapshot>, StorageError> {
        let base = self.segments[0].base_offset;
        if base == 0 {
            return Ok(None);
        }
        let stored = snapshots.iter().find_map(|offset| read_snapshot(&self.storage, *offset).transpose());
        let deleted = match stored.or_else(|| self.recovery_producers(base, Offset::MAX).transpose()).transpose()? {
            Some(later) => {
                let mut state = ProducerState::new(Some(&self.producers.budget().for_copy()));
                later.load_into(&mut state, self.producers.budget().now());
                state.below(base, usize::MAX)
            }
            None => self.producers.below(base, usize::MAX),
        };
        Ok(decode_snapshot(encode_snapshot(&deleted, base, TransactionSeal::default()), base).ok())
    }
}

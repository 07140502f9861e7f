//! What the producer state keeps of the batches below the log start offset.
//!
//! Replicas differ in whether they have seen those batches. The last stable offset therefore ignores them: it would
//! otherwise go back when the leader changes. The producer state still has a transaction's true first offset, because a
//! crash can bring deleted batches back.

use raftsman_records::split_batches;
use raftsman_types::{Offset, ProducerId};

use super::Log;
use super::partition_files::read_snapshot;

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
}

//! Handles producers that restart their sequence numbers after a topic was deleted and then restored (undeleted).
//!
//! Clients track sequence numbers by topic name, so they restart at 0 if a topic is undeleted under another name. The
//! log still has their old producer state, and would discard the new batches as duplicates.

use raftsman_records::{BATCH_HEADER_BYTES, BatchHeader};
use raftsman_types::{LeaderEpoch, Offset};

use super::Log;
use crate::error::{AppendError, ReadError};

impl Log {
    /// Lets a producer restart at sequence 0 in an undeleted topic. Call this before appending the producer's batch.
    /// Does nothing once the producer has written in the current leader epoch, `epoch`. Until then, a batch that reuses
    /// sequence numbers may be either a retry or new data, so its records are compared with the stored batch. It counts
    /// as a duplicate only if they match.
    ///
    /// # Errors
    /// An I/O error, or `OutOfOrderSequence` if a batch has new records but reuses a sequence number other than 0.
    pub fn allow_sequence_restart(
        &mut self,
        batch: &[u8],
        epoch: LeaderEpoch,
        is_undeleted: impl FnOnce() -> bool,
    ) -> Result<(), AppendError> {
        let Ok(header) = BatchHeader::parse(batch) else { return Ok(()) };
        let producer_id = header.producer_id;
        let got = header.base_sequence;
        let Some(entry) = self.producers.get(producer_id).filter(|entry| entry.epoch == header.producer_epoch) else {
            return Ok(());
        };
        if entry.last_data_offset().is_none_or(|last| self.epoch_of(last) == Some(epoch)) || !is_undeleted() {
            return Ok(());
        }
        // If the stored batch cannot be read for comparison, guess: a batch at sequence 0 with newer timestamps is a
        // restart, and any other batch is a retry.
        let is_likely_retry = got != 0 || header.max_timestamp <= entry.last_timestamp;
        match entry.duplicate_of(&header) {
            Some(earlier)
                if self.has_records_of(earlier.first_offset(), &header, batch)?.unwrap_or(is_likely_retry) => {}
            _ if got == 0 => self.producers.forget_batches(producer_id),
            Some(_) => return Err(AppendError::OutOfOrderSequence { producer_id, expected: 0, got }),
            None => {}
        }
        Ok(())
    }

    /// Returns whether the batch at `offset` has the same records as `batch`. Returns `None` if the stored batch is
    /// deleted, compacted or corrupt.
    fn has_records_of(&self, offset: Offset, header: &BatchHeader, batch: &[u8]) -> Result<Option<bool>, AppendError> {
        let stored = match self.read(offset, 1, self.log_end_offset, true) {
            Ok(read) => read.chunks.concat(),
            Err(ReadError::OutOfRange { .. } | ReadError::Corrupt { .. }) => return Ok(None),
            Err(ReadError::Storage(error)) => return Err(error.into()),
        };
        let Ok(earlier) = BatchHeader::parse(&stored) else { return Ok(None) };
        if earlier.base_offset != offset || earlier.record_count != header.record_count || earlier.has_delete_horizon()
        {
            return Ok(None);
        }
        // At sequence 0 the producer may have restarted its sequence, so treat a batch with a different timestamp as
        // new: appending a duplicate is better than dropping new records. At other sequence numbers, ignore the
        // timestamps, because some clients change them in a retry.
        let ignores_time = header.base_sequence != 0;
        if !ignores_time && !earlier.is_log_append_time() && earlier.base_timestamp != header.base_timestamp {
            return Ok(Some(false));
        }
        Ok(Some(stored.get(BATCH_HEADER_BYTES..earlier.size_in_bytes()) == batch.get(BATCH_HEADER_BYTES..)))
    }
}

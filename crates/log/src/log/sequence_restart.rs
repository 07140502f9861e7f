//! Handles producers that reuse sequence numbers for new records, which the log must not discard as duplicates.
//!
//! - Clients track sequence numbers by topic name, so they restart at 0 if a deleted topic is restored (undeleted) under
//!   another name.
//! - After an abort, librdkafka reuses the sequence numbers of batches for which it got no response.

use bytes::Bytes;
use raftsman_records::{BATCH_HEADER_BYTES, BatchHeader, Record, RecordBatch, split_batches};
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
        let Some(stored) = self.unchanged_batch(offset, header)? else { return Ok(None) };
        let earlier = stored.header();
        // At sequence 0 the producer may have restarted its sequence, so treat a batch with a different timestamp as
        // new: appending a duplicate is better than dropping new records. At other sequence numbers, ignore the
        // timestamps, because some clients change them in a retry.
        let ignores_time = header.base_sequence != 0;
        if !ignores_time && !earlier.is_log_append_time() && earlier.base_timestamp != header.base_timestamp {
            return Ok(Some(false));
        }
        Ok(Some(stored.bytes().get(BATCH_HEADER_BYTES..) == batch.get(BATCH_HEADER_BYTES..)))
    }

    /// Checks that a transactional batch may be acknowledged as a retry of the batch at `offset`, which has the same
    /// sequence numbers. Otherwise its transaction would commit without its records.
    pub(super) fn check_transactional_retry(&self, batches: &Bytes, offset: Offset) -> Result<(), AppendError> {
        let first = split_batches(batches.clone(), false).next().transpose()?;
        let Some(batch) = first.filter(|batch| batch.header().is_transactional()) else { return Ok(()) };
        let header = batch.header();
        let producer_id = header.producer_id;
        let has_ended = self.producers.get(producer_id).is_some_and(|entry| entry.has_ended_transaction_at(offset));
        // A delayed batch of the aborted transaction can also arrive after the marker, and then joins the new one.
        if has_ended || self.unchanged_batch(offset, header)?.is_some_and(|stored| !has_same_content(&stored, &batch)) {
            return Err(AppendError::ReusedSequence { producer_id, sequence: header.base_sequence });
        }
        Ok(())
    }

    /// Returns the batch at `offset`, of which `header` may be a retry. Returns `None` if it is deleted, compacted or
    /// corrupt.
    fn unchanged_batch(&self, offset: Offset, header: &BatchHeader) -> Result<Option<RecordBatch>, AppendError> {
        let stored = match self.read(offset, 1, self.log_end_offset, true) {
            Ok(read) => read.chunks.into_iter().next().and_then(|chunk| RecordBatch::parse(chunk).ok()),
            Err(ReadError::OutOfRange { .. } | ReadError::Corrupt { .. }) => None,
            Err(ReadError::Storage(error)) => return Err(error.into()),
        };
        Ok(stored.filter(|stored| {
            let earlier = stored.header();
            earlier.base_offset == offset
                && earlier.record_count == header.record_count
                && !earlier.has_delete_horizon()
        }))
    }
}

/// Compares the records of two batches. A retry may have other timestamps or compression.
fn has_same_content(stored: &RecordBatch, batch: &RecordBatch) -> bool {
    let content = |record: Result<Record, _>| record.ok().map(|record| (record.key, record.value, record.headers));
    stored.bytes()[BATCH_HEADER_BYTES..] == batch.bytes()[BATCH_HEADER_BYTES..]
        || stored.records().map_while(content).eq(batch.records().map_while(content))
}

//! A log's producer and transaction state. The state is restored from producer snapshots and batches when the log is
//! opened or truncated.

use std::ops::ControlFlow;

use bytes::Bytes;
use raftsman_records::{BatchHeader, RecordBatch};
use raftsman_types::{Offset, ProducerEpoch, ProducerId};

use super::Log;
use super::first_snapshot::LOST_PRODUCERS;
use super::partition_files::{list_snapshots, read_snapshot, remove_snapshot};
use crate::atomic_file::remove_if_exists;
use crate::cold_read::ColdRead;
use crate::error::{LogError, ReadError, StorageError};
use crate::index::{AbortedTransaction, TransactionIndex};
use crate::producer::{
    ActiveProducer, Backlog, CompletedTransaction, NOT_SEEN, ProducerState, TransactionSeal, WriteTimes,
    decode_snapshot, encode_snapshot,
};
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::{FindError, LOOKUP_BLOCK_BYTES};
use crate::storage::LogStorage;

/// The maximum number of producers whose state a leader sends to a follower that will never receive their batches (see
/// [`Log::producers_below`]). The limit keeps that state within one network frame.
const MAX_TRANSFERRED_PRODUCERS: usize = 1000;

/// Returns the index entry of a transaction that has just been completed, if it was aborted.
pub(super) fn aborted_transaction(
    producers: &ProducerState,
    completed: CompletedTransaction,
) -> Option<AbortedTransaction> {
    let CompletedTransaction { producer_id, first_offset, last_offset, is_aborted } = completed;
    let last_stable_offset = producers.first_open_transaction().unwrap_or(last_offset + 1);
    is_aborted.then_some(AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset })
}

impl Log {
    /// Returns the aborted transactions with records in `from..upto`, in the order in which they ended. A
    /// `read_committed` consumer needs these in addition to the batches.
    ///
    /// # Errors
    /// An I/O error, or an index file that was corrupted after the log was opened.
    pub fn aborted_transactions(&self, from: Offset, upto: Offset) -> Result<Vec<AbortedTransaction>, ReadError> {
        self.check_online()?;
        self.check_decided(from..upto)?;
        Ok(self.find_aborted_transactions(&self.storage, from, upto)?)
    }

    /// Like [`Log::aborted_transactions`], for a thread that must not wait for a disk. Returns a [`ColdRead`] for data
    /// that is not in memory, as [`Log::read_without_waiting`] does.
    ///
    /// # Errors
    /// As for [`Log::aborted_transactions`].
    pub fn aborted_transactions_without_waiting(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<Result<Vec<AbortedTransaction>, ColdRead>, ReadError> {
        self.check_online()?;
        self.check_decided(from..upto)?;
        Ok(self.storage.without_waiting(|storage| self.find_aborted_transactions(storage, from, upto))?)
    }

    pub(super) fn find_aborted_transactions(
        &self,
        storage: &LogStorage,
        from: Offset,
        upto: Offset,
    ) -> Result<Vec<AbortedTransaction>, StorageError> {
        let mut aborted = Vec::new();
        let first = self.segments.partition_point(|segment| segment.base_offset <= from).saturating_sub(1);
        for segment in &self.segments[first..] {
            let visited = segment.transactions.visit_from(storage, segment.base_offset, from, |entry| {
                if entry.first_offset < upto {
                    aborted.push(entry);
                }
                if entry.last_stable_offset >= upto { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            if visited.is_break() {
                break;
            }
        }
        Ok(aborted)
    }

    /// Returns the last stable offset (KIP-98) for this high watermark, which is the limit for `read_committed`
    /// consumers. A transaction counts as open until its marker is below the high watermark, because the marker could
    /// still be truncated.
    pub fn last_stable_offset_below(&self, high_watermark: Offset) -> Offset {
        let first_offsets = self.producers.unreplicated.first_offsets(high_watermark);
        let undecided = first_offsets.map(|it| self.producers.first_remaining(it)).fold(high_watermark, Offset::min);
        undecided.max(self.log_start_offset).min(self.last_stable_offset()).min(high_watermark)
    }

    /// Returns whether the producer has an open transaction in this epoch.
    pub fn has_open_transaction(&self, producer_id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.producers.has_open_transaction(producer_id, epoch)
    }

    /// Returns the first offset of the producer's open transaction.
    pub fn transaction_start(&self, producer_id: ProducerId) -> Option<Offset> {
        self.producers.get(producer_id).map(|entry| entry.transaction_start).filter(|start| *start >= 0)
    }

    /// Returns whether the log has no batch from `header`'s producer with `header`'s producer epoch or a later one.
    pub fn is_first_of_epoch(&self, header: &BatchHeader) -> bool {
        self.producers.is_first_of_epoch(header)
    }

    /// Returns whether a marker at or after `offset` may have ended the producer's transaction. If so, appending a
    /// delayed batch of that transaction could start a hanging transaction. With `bumps_epoch` (`transaction.version`
    /// 2), the result is false for any producer that the log knows: each marker bumps the producer epoch, so the epoch
    /// check already rejects delayed batches.
    pub fn may_have_ended(&self, producer_id: ProducerId, offset: Offset, bumps_epoch: bool) -> bool {
        self.producers.may_have_ended(producer_id, offset, bumps_epoch)
    }

    /// Records that everything below `high_watermark`, including transaction markers, is committed.
    pub fn on_high_watermark_updated(&mut self, high_watermark: Offset) {
        self.producers.unreplicated.update_high_watermark(high_watermark);
    }

    /// Returns the high watermark last reported to this log or read from the checkpoint, or 0 if none is known. It
    /// never exceeds the partition's actual high watermark.
    pub fn known_high_watermark(&self) -> Offset {
        self.producers.unreplicated.high_watermark()
    }

    /// Restores the producer state by loading the newest snapshot at or below the log end offset and replaying the
    /// later batches. If a segment's transaction index has to be rebuilt, the replay starts from a snapshot before that
    /// segment. Also removes obsolete snapshots.
    ///
    /// `snapshots` has the offsets of the existing snapshots in ascending order.
    pub(super) fn restore_producers(&mut self, snapshots: Vec<Offset>) -> Result<(), StorageError> {
        self.check_transaction_indexes()?;
        let end = self.log_end_offset;
        let snapshot = match self.snapshot_to_replay_from(&snapshots)? {
            None => self.restore_first_snapshot(&snapshots)?,
            stored => stored,
        };
        let from = snapshot.as_ref().map_or(self.segments[0].base_offset, |snapshot| snapshot.offset);
        let high_watermark = self.known_high_watermark().min(end);
        let times = self.producers.write_times();
        self.producers = ProducerState::new(self.config.producer_budget.as_ref());
        self.producers.budget().advance_to(self.last_flush);
        self.on_high_watermark_updated(high_watermark);
        snapshot.map_or(Ok(()), |snapshot| self.load_producers(snapshot))?;
        self.segments.iter_mut().for_each(|segment| segment.lacks_producer_state = false);
        self.replay_producers(from, &times)?;
        self.correct_open_transactions(from)?;
        self.skip_deleted_batches();
        // List the snapshots again, because the replay may have written new ones at the ends of sealed segments.
        let snapshots = match snapshots.is_empty() && self.segments.len() == 1 {
            true => snapshots,
            false => list_snapshots(&self.storage)?,
        };
        let newest = snapshots.iter().rfind(|offset| **offset <= end).copied();
        for offset in snapshots {
            let is_base = self.segments.binary_search_by_key(&offset, |segment| segment.base_offset).is_ok();
            if offset > end || (!is_base && Some(offset) != newest) {
                remove_snapshot(&self.storage, offset)?;
            }
        }
        Ok(())
    }

    /// Returns the log's producers, in ascending order of their ids.
    pub fn active_producers(&self) -> Vec<ActiveProducer> {
        self.producers.active()
    }

    /// Encodes the state of up to [`MAX_TRANSFERRED_PRODUCERS`] producers that have batches below `offset`.
    /// The leader sends it to a follower whose log starts at `offset`, because that follower never receives those
    /// batches.
    pub fn producers_below(&self, offset: Offset) -> Bytes {
        if self.has_lost_snapshot {
            return Bytes::from_static(LOST_PRODUCERS);
        }
        let producers = self.producers.below(offset, MAX_TRANSFERRED_PRODUCERS);
        if producers.len() == 0 {
            return Bytes::new();
        }
        encode_snapshot(&producers, offset, TransactionSeal::of(&[])).into()
    }

    /// Like [`Log::reset_to`], and installs the producer state that the leader sent (see [`Log::producers_below`]), so
    /// that this replica can detect duplicates of batches that it never received. An invalid snapshot counts as lost. The
    /// state is durable on return, unless the write hit a transient error, in which case the next flush retries it.
    ///
    /// # Errors
    /// As for [`Log::reset_to`].
    pub fn reset_with_producers(&mut self, at: Offset, snapshot: &[u8]) -> Result<(), LogError> {
        self.reset(at, !snapshot.is_empty())?;
        if snapshot.is_empty() {
            return Ok(());
        }
        match decode_snapshot(snapshot.to_vec(), at) {
            Ok(snapshot) => self.load_producers(snapshot)?,
            Err(reason) => {
                tracing::warn!(log = %self.storage.directory.display(), "received no valid producer snapshot: {reason}");
                self.has_lost_snapshot = true;
                return Ok(());
            }
        }
        Ok(self.snapshot_producers()?)
    }

    /// Writes a producer snapshot for a log that has producer state but no batches. The snapshot is at the log start
    /// offset. Without it, a restart would lose the producer state, because there are no batches to rebuild it from.
    pub(super) fn snapshot_producers(&mut self) -> Result<(), StorageError> {
        if self.producers.len() == 0 || self.has_lost_snapshot {
            return Ok(());
        }
        let at = self.log_end_offset;
        let snapshot = encode_snapshot(&self.producers, at, TransactionSeal::of(&[]));
        let written = self.side_files.sync_snapshot(&self.storage, at, &snapshot);
        self.take_offline_on_error(written)
    }

    /// Replays the batches at or after offset `from` to update the producer state.
    fn replay_producers(&mut self, from: Offset, times: &WriteTimes) -> Result<(), StorageError> {
        let bases: Vec<Offset> = self.segments.iter().map(|segment| segment.base_offset).collect();
        let mut has_missed_batches = false;
        // The snapshot after the first rebuilt segment is written last. If the replay is interrupted, its absence makes
        // the next replay start there too, and correct the remaining snapshots.
        let mut first_snapshot = None;
        for i in 0..self.segments.len() {
            // Recovery sets `is_without_producers` if it found no batch with a producer id, so the segment needs no
            // replay. Clear the flag now, because a later append may add such a batch.
            let is_without_producers = std::mem::take(&mut self.segments[i].is_without_producers);
            let is_empty = self.segments[i].size == 0 && !self.segments[i].is_incomplete;
            if is_empty || bases.get(i + 1).is_some_and(|next| *next <= from) {
                continue;
            }
            let mut aborted = Vec::new();
            if !is_without_producers && from < self.log_end_offset {
                match self.replay_segment(i, from, times, &mut aborted) {
                    // The file was removed while the log was open, or a sealed segment has a bad block.
                    Err(error) if error.is_not_found() || (error.is_unreadable() && i + 1 < bases.len()) => {
                        self.segments[i].is_incomplete = true;
                    }
                    has_reached_end => self.segments[i].is_marked_corrupt |= !has_reached_end?,
                }
            }
            if self.segments[i].resumed_at.is_some() {
                let earlier = std::mem::take(&mut self.segments[i].transactions);
                aborted.splice(..0, earlier.entries(&self.storage, bases[i])?);
            }
            if self.segments[i].is_incomplete {
                self.segments[i].lacks_producer_state = true;
                self.pass_incomplete_segment(i, aborted)?;
                has_missed_batches = self.segments[i].lacks_producer_state;
                continue;
            }
            has_missed_batches = has_missed_batches && !self.adopt_snapshot_after(i)?;
            if self.segments[i].needs_transaction_index {
                match self.replace_transaction_index(i, aborted)?.filter(|_| !has_missed_batches) {
                    Some(snapshot) if first_snapshot.is_none() => {
                        first_snapshot = Some((bases[i + 1], snapshot, self.side_files.names_changed()));
                    }
                    Some(snapshot) => self.side_files.write_snapshot(&self.storage, bases[i + 1], &snapshot)?,
                    None => {}
                }
                continue;
            }
            if !self.segments[i].is_marked_corrupt && i + 1 < bases.len() {
                self.reconcile_snapshot_after(i)?;
            }
            if self.segments[i].is_marked_corrupt {
                self.segments[i].lacks_producer_state = true;
                has_missed_batches = !self.adopt_snapshot_after(i)?;
            }
        }
        self.segments.iter_mut().for_each(|segment| segment.resumed_at = None);
        let Some((end, snapshot, names_changed)) = first_snapshot else { return Ok(()) };
        if self.side_files.names_changed() != names_changed {
            self.storage.sync_directory()?;
        }
        self.side_files.write_snapshot(&self.storage, end, &snapshot)
    }

    /// Installs the rebuilt transaction index of segment `i`. Returns the producer snapshot to write at its end.
    fn replace_transaction_index(
        &mut self,
        i: usize,
        aborted: Vec<AbortedTransaction>,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let base_offset = self.segments[i].base_offset;
        self.segments[i].needs_transaction_index = false;
        if i + 1 < self.segments.len() {
            self.check_index_after(i)?;
            self.segments[i].transactions.replace(&self.storage, base_offset, aborted)?;
            return self.seal_rebuilt_index(i, self.end_of_segment(i));
        }
        // Recovery may have invalidated the active segment's index before it removed the later segments.
        remove_if_exists(&*self.storage.fs, &TransactionIndex::path(&self.storage, base_offset))?;
        self.segments[i].transactions = TransactionIndex::of(aborted);
        if self.segments[i].resumed_at.is_some() {
            // The next crash recovery can use the recovery snapshot only if the file has the entries again.
            match self.segments[i].transactions.write_pending(&self.storage, base_offset) {
                Err(error) if error.is_transient() => tracing::debug!(%error, "an index will be written later"),
                written => written?,
            }
        }
        // A snapshot at the log end predates the rebuilt index. Closing the log writes a new one.
        remove_snapshot(&self.storage, self.log_end_offset)?;
        Ok(None)
    }

    /// Compares the replayed state with the snapshot at the end of the sealed segment `i`. If they differ, or there is
    /// no snapshot, the replay may have read a corrupt header, so the segment's checksums decide. Release 0.5.0 also
    /// wrote snapshots that lack the batches of an earlier, corrupt segment.
    fn reconcile_snapshot_after(&mut self, i: usize) -> Result<(), StorageError> {
        let end = self.end_of_segment(i);
        let mut outdated_seal = None;
        if let Some(stored) = read_snapshot(&self.storage, end)? {
            let has_same_transactions =
                stored.in_transactions().open_before(Offset::MAX) == self.producers.open_before(Offset::MAX);
            if stored.seal.is_none() || (has_same_transactions && !stored.lacks_batches_of(&self.producers)) {
                return Ok(());
            }
            // The next segment's transaction index depends on the open transactions, so those must not change.
            outdated_seal = stored.seal.filter(|_| has_same_transactions);
        }
        match (self.segments[i].check_batches(&self.storage, end), outdated_seal) {
            (Ok(_), None) => {}
            (Ok(_), Some(seal)) => {
                self.side_files.write_snapshot(&self.storage, end, &encode_snapshot(&self.producers, end, seal))?
            }
            (Err(FindError::Storage(error)), _) if !error.is_not_found() && !error.is_unreadable() => {
                return Err(error);
            }
            (Err(_), _) => self.segments[i].is_marked_corrupt = true,
        }
        Ok(())
    }

    /// Corrects transactions that the producer snapshot at offset `snapshot_at` lists as open, but whose first batch
    /// compaction has since removed. Such a transaction now starts at the producer's next batch. If the producer has no
    /// later batch, compaction has removed the marker too, so the transaction is closed.
    /// A transaction whose first batch was deleted keeps its start: see `deleted_batches`.
    fn correct_open_transactions(&mut self, snapshot_at: Offset) -> Result<(), StorageError> {
        if self.incomplete_segments().next().is_some() {
            // Skip the correction if the log has corrupt segments. A transaction's first batch may then be missing
            // because of corruption rather than compaction.
            return Ok(());
        }
        for (first_offset, producer_id) in self.producers.open_before(snapshot_at) {
            let first_left = match self.first_batch_from(first_offset, |header| header.producer_id == producer_id) {
                Err(error) if error.is_unreadable() || error.is_not_found() => continue,
                found => found?,
            };
            if first_left.is_none_or(|left| left != first_offset && first_offset >= self.log_start_offset) {
                self.producers.move_open_transaction(first_offset, first_left);
            }
        }
        Ok(())
    }

    /// Returns the offset of the first wanted batch at or after `from`.
    pub(super) fn first_batch_from(
        &self,
        from: Offset,
        is_wanted: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<Offset>, StorageError> {
        let first = self.segments.partition_point(|segment| segment.base_offset <= from).saturating_sub(1);
        for segment in &self.segments[first..] {
            let path = segment.path(&self.storage);
            let file = segment.reader(&self.storage)?;
            let start = segment.checked_floor_position(&self.storage, from)?;
            let mut scanner = BatchScanner::new(&*file, &path, start, segment.size, LOOKUP_BLOCK_BYTES);
            while let Scanned::Batch(header) = scanner.header()? {
                if header.base_offset >= from && is_wanted(&header) {
                    return Ok(Some(header.base_offset));
                }
                scanner.skip(&header);
            }
        }
        Ok(None)
    }

    /// Writes the rebuilt transaction index of the sealed segment `i`, and the producer snapshot at its end offset
    /// `end`.
    pub(super) fn seal_found_transactions(&mut self, i: usize, end: Offset) -> Result<(), StorageError> {
        let snapshot = self.seal_rebuilt_index(i, end)?;
        snapshot.map_or(Ok(()), |snapshot| self.side_files.write_snapshot(&self.storage, end, &snapshot))
    }

    /// Writes any pending index entries of the sealed segment `i`. Returns the producer snapshot to write at `end`.
    fn seal_rebuilt_index(&mut self, i: usize, end: Offset) -> Result<Option<Vec<u8>>, StorageError> {
        self.side_files.on_names_changed();
        let segment = &mut self.segments[i];
        let base_offset = segment.base_offset;
        if segment.transactions.pending() > 0 {
            segment.transactions.write_pending(&self.storage, base_offset)?;
            self.side_files.on_written([TransactionIndex::path(&self.storage, base_offset)]);
        }
        // Write no producer snapshot if Kafka's compaction has left an offset gap after the segment. Raftsman's
        // compaction leaves no such gaps, so if a snapshot by Raftsman followed the gap, recovery would conclude that a
        // segment was lost. And after a restart, any snapshot would hide that the first one is lost.
        if segment.is_before_gap || self.has_lost_snapshot {
            return Ok(None);
        }
        let seal = segment.transactions.seal(&self.storage, base_offset)?;
        Ok(Some(encode_snapshot(&self.producers, end, seal)))
    }

    /// Updates the producer snapshot at the end of a segment with the current length and CRC of the segment's index of
    /// aborted transactions. A snapshot that Kafka wrote is left unchanged. Recovery accepts an offset gap before such
    /// a snapshot as the result of Kafka's compaction, but would not if Raftsman rewrote the snapshot.
    pub(super) fn reseal_transactions(&mut self, segment_base: Offset, end: Offset) -> Result<(), StorageError> {
        let Ok(i) = self.segments.binary_search_by_key(&segment_base, |segment| segment.base_offset) else {
            return Ok(());
        };
        let Some(snapshot) = read_snapshot(&self.storage, end)?.filter(|old| old.seal.is_some()) else { return Ok(()) };
        let seal = self.segments[i].transactions.seal(&self.storage, segment_base)?;
        self.side_files.write_snapshot(&self.storage, end, &snapshot.resealed(seal))
    }

    /// Replays the batches of segment `i` at or after offset `from` to update the producer state. Adds the
    /// transactions whose abort markers are among those batches to `aborted`. Returns false if an invalid header
    /// has ended the replay early.
    pub(super) fn replay_segment(
        &mut self,
        i: usize,
        from: Offset,
        times: &WriteTimes,
        aborted: &mut Vec<AbortedTransaction>,
    ) -> Result<bool, StorageError> {
        let segment = &self.segments[i];
        let path = segment.path(&self.storage);
        let file = segment.reader(&self.storage)?;
        let start = segment.checked_floor_position(&self.storage, from)?;
        let mut scanner = BatchScanner::new(&*file, &path, start, segment.size, 4 * LOOKUP_BLOCK_BYTES);
        // The batches after the last checkpoint are only seconds older than the file, and the most likely to be retried.
        let checkpointed = Some(self.checkpointed_recovery_point).filter(|offset| *offset > 0);
        let end = self.end_of_segment(i).min(checkpointed.unwrap_or(Offset::MAX));
        let backlog = Backlog { offsets: from..end, written_by: segment.modified(&self.storage)? };
        while let Scanned::Batch(header) = scanner.header()? {
            if header.base_offset >= from && header.has_producer_id() {
                let control = match header.is_control() {
                    true => RecordBatch::parse(scanner.batch(&header)?).and_then(|batch| batch.control_record()),
                    false => Ok(None),
                };
                match control {
                    Ok(control) => {
                        let offset = header.last_offset();
                        let estimate = || self.producers.estimate_write_time(&backlog, offset, header.max_timestamp);
                        let written_at = times.latest(offset).unwrap_or_else(estimate);
                        let completed = self.producers.append(&header, control.as_ref(), NOT_SEEN, written_at);
                        aborted.extend(completed.and_then(|ended| aborted_transaction(&self.producers, ended)));
                    }
                    Err(error) => {
                        tracing::warn!(segment = %path.display(), %error, "skipping an unreadable control batch");
                    }
                }
            }
            scanner.skip(&header);
        }
        Ok(matches!(scanner.header()?, Scanned::End))
    }
}

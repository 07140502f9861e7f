//! Rebuilds the files of an open log that are derived from its batches or from its state in memory.

use raftsman_records::BatchError;
use raftsman_types::{Offset, TopicId};

use super::Log;
use super::partition_files::{list_snapshots, load_snapshot, read_snapshot, read_topic_id};
use crate::epoch_cache::{EpochCache, EpochEntry};
use crate::epoch_file::EpochFile;
use crate::error::{LogError, ReadError, StorageError};
use crate::producer::{ProducerState, WriteTimes};

impl Log {
    /// Rebuilds the indexes of the segment with this base offset, if there is one. The next flush
    /// makes them durable.
    ///
    /// # Errors
    /// `Corrupt` if the batches are corrupt, or an I/O error. The log stays online, unless the error interrupts the
    /// rebuild of an incomplete producer state.
    pub fn rebuild_indexes(&mut self, base_offset: Offset) -> Result<(), ReadError> {
        self.check_online()?;
        let Ok(i) = self.segments.binary_search_by_key(&base_offset, |segment| segment.base_offset) else {
            return Ok(());
        };
        self.check_segment(i)?;
        let is_sealed = i + 1 < self.segments.len();
        let segment = &mut self.segments[i];
        segment.reindex(&self.storage, self.config.index_interval_bytes)?;
        if is_sealed {
            segment.seal(&self.storage, false)?;
            self.side_files.on_written(segment.index_paths(&self.storage));
        }
        tracing::warn!(segment = %segment.path(&self.storage).display(), "rebuilt the indexes of a segment");
        if self.has_corrupt_transaction_index(i)? {
            self.rebuild_transactions(i)?;
        }
        self.segments[i].is_marked_corrupt = false;
        if self.segments[i].lacks_producer_state {
            self.storage.reserve_files()?;
            let restored = list_snapshots(&self.storage).and_then(|snapshots| self.restore_producers(snapshots));
            self.take_offline_on_error(restored)?;
        }
        Ok(())
    }

    /// Rewrites the topic id, the leader epochs, the indexes of aborted transactions and the producer snapshots
    /// where they are missing or corrupt. Returns the number of rewrites. The next flush makes them durable.
    ///
    /// # Errors
    /// `Corrupt` if the batches that a file is derived from are corrupt, or an I/O error.
    pub fn restore_side_files(&mut self) -> Result<usize, ReadError> {
        self.check_online()?;
        let mut restored = usize::from(self.restore_topic_id()?) + usize::from(self.restore_epoch_file()?);
        restored += usize::from(self.side_files.restore_start_marker(&self.storage)?);
        restored += usize::from(self.preserve_producers_below(0)?);
        // Rebuild at most one snapshot per call: a log from Kafka may lack many snapshots, and each
        // costs a read of its segment.
        let mut may_rebuild_snapshot = !self.has_lost_snapshot;
        for i in 0..self.segments.len() {
            let lacks_snapshot = may_rebuild_snapshot && self.lacks_snapshot_after(i)?;
            if lacks_snapshot || self.has_corrupt_transaction_index(i)? {
                self.rebuild_transactions(i)?;
                may_rebuild_snapshot &= !lacks_snapshot;
                restored += 1;
            }
        }
        Ok(restored)
    }

    fn restore_topic_id(&mut self) -> Result<bool, StorageError> {
        match read_topic_id(&*self.storage.fs, &self.storage.directory) {
            Err(LogError::Storage(error)) => return Err(error),
            Ok(stored) if stored.unwrap_or(TopicId::ZERO) == self.topic_id => return Ok(false),
            _ => self.side_files.write_topic_id(&self.storage, self.topic_id)?,
        }
        tracing::warn!(log = %self.storage.directory.display(), "rewrote a missing or corrupt partition.metadata");
        Ok(true)
    }

    fn restore_epoch_file(&mut self) -> Result<bool, StorageError> {
        // The leader epochs have changed since the file was written. The next flush rewrites it, so skip the check.
        if !self.side_files.has_written_epochs() {
            return Ok(false);
        }
        // Ignore leader epochs that start at the log end. They have no batches yet, so the file may omit them.
        let with_batches = |epochs: &EpochCache| -> Vec<EpochEntry> {
            epochs.entries().iter().copied().filter(|entry| entry.start_offset < self.log_end_offset).collect()
        };
        let stored = EpochFile::new(&self.storage.directory).read(&*self.storage.fs)?.unwrap_or_default();
        if with_batches(&stored) == with_batches(&self.epochs) {
            return Ok(false);
        }
        self.side_files.on_epochs_changed();
        self.sync_epochs()?;
        tracing::warn!(log = %self.storage.directory.display(), "rewrote a missing or corrupt leader-epoch-checkpoint");
        Ok(true)
    }

    fn check_segment(&mut self, i: usize) -> Result<(), ReadError> {
        let next_base = self.segments.get(i + 1).map(|next| next.base_offset);
        let segment = &mut self.segments[i];
        let end = segment.check_batches(&self.storage, next_base.unwrap_or(self.log_end_offset))?;
        if segment.is_incomplete {
            let source = BatchError::Inconsistent { base_offset: end, what: "it is missing" };
            return Err(ReadError::Corrupt { path: segment.path(&self.storage), position: segment.size, source });
        }
        segment.is_before_gap = next_base.is_some_and(|next_base| end < next_base);
        Ok(())
    }

    fn has_corrupt_transaction_index(&self, i: usize) -> Result<bool, StorageError> {
        let segment = &self.segments[i];
        Ok(segment.transactions.intact_content(&self.storage, segment.base_offset)?.is_none())
    }

    fn lacks_snapshot_after(&self, i: usize) -> Result<bool, StorageError> {
        match self.segments.get(i + 1).filter(|_| !self.segments[i].is_before_gap) {
            Some(next) => Ok(read_snapshot(&self.storage, next.base_offset)?.is_none()),
            None => Ok(false),
        }
    }

    /// Rebuilds the producer snapshot at the end of segment `i`, and its transaction index if that is corrupt, by
    /// replaying the batches since the previous snapshot.
    fn rebuild_transactions(&mut self, i: usize) -> Result<(), ReadError> {
        let snapshots = list_snapshots(&self.storage)?;
        let first_base = self.segments[0].base_offset;
        let snapshot = match load_snapshot(&self.storage, &snapshots, first_base, self.segments[i].base_offset)? {
            None => self.derive_first_snapshot(&snapshots)?,
            stored => stored,
        };
        let from = snapshot.as_ref().map_or(first_base, |snapshot| snapshot.offset);
        let first = self.segments.partition_point(|segment| segment.base_offset <= from).saturating_sub(1);
        (first..=i).try_for_each(|replayed| self.check_segment(replayed))?;
        let mut producers = ProducerState::new(Some(&self.producers.budget().for_copy()));
        producers.unreplicated.update_high_watermark(self.known_high_watermark());
        let current = std::mem::replace(&mut self.producers, producers);
        let loaded = snapshot.map_or(Ok(()), |snapshot| self.load_producers(snapshot));
        let rebuilt = loaded.and_then(|()| self.replay_and_write(first, i, from, &current.write_times()));
        self.producers = current;
        rebuilt?;
        tracing::warn!(
            segment = %self.segments[i].path(&self.storage).display(),
            "rebuilt a missing or corrupt producer snapshot or index of aborted transactions"
        );
        Ok(())
    }

    fn replay_and_write(
        &mut self,
        first: usize,
        i: usize,
        from: Offset,
        times: &WriteTimes,
    ) -> Result<(), StorageError> {
        let mut aborted = Vec::new();
        for replayed in first..=i {
            aborted.clear();
            self.replay_segment(replayed, from, times, &mut aborted)?;
        }
        if self.has_corrupt_transaction_index(i)? {
            let segment = &mut self.segments[i];
            segment.transactions.replace(&self.storage, segment.base_offset, aborted)?;
        }
        match self.segments.get(i + 1) {
            Some(next) => self.seal_found_transactions(i, next.base_offset),
            None => Ok(()),
        }
    }
}

use bytes::Bytes;
use raftsman_records::{
    BatchHeader, ControlRecord, RecordBatch, TimestampType, patch_base_offset_and_epoch, patch_log_append_time,
    split_batches,
};
use raftsman_types::{LeaderEpoch, Offset, WallTime};
use smallvec::SmallVec;

use super::Log;
use super::transactions::aborted_transaction;
use crate::epoch_cache::EpochCache;
use crate::error::{AppendError, LogError, StorageError};
use crate::producer::{Backlog, SequenceCheck, TransactionMarker, encode_snapshot};
use crate::segment::Segment;
use crate::tail_cache::TailCache;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendInfo {
    /// The offset of the first appended record. For a duplicate batch, this is the first offset of the original batch.
    pub first_offset: Offset,
    /// The offset of the last appended record. For a duplicate batch, this is the last offset of the original batch.
    pub last_offset: Offset,
    /// The timestamp set by the broker, ms since 1970, if the topic uses `LogAppendTime`.
    pub log_append_time: Option<i64>,
    /// The number of bytes appended, which is 0 for a duplicate batch.
    pub appended_bytes: usize,
    /// The first and last offset of the original batch, if this batch is a producer's retry and so was not appended.
    pub duplicate_of: Option<(Offset, Offset)>,
    /// The batches as stored, for replication. Empty for a duplicate.
    pub bytes: Bytes,
}

/// Batches ready to be written, with their parsed headers.
struct CheckedBatches {
    bytes: Bytes,
    headers: SmallVec<BatchHeader, 1>,
    controls: SmallVec<Option<ControlRecord>, 1>,
    /// Whether this is a follower's append. If so, the data need not stay in the page cache.
    is_replicated: bool,
    /// Batches below this offset may have been written long ago.
    backlog_end: Offset,
}

impl Log {
    /// Appends batches at the log's end, under `leader_epoch`. They must have passed
    /// `raftsman_records::validate` or come from a coordinator.
    ///
    /// The bytes are copied at most once, into a buffer in which the offsets and the epoch are set. The tail cache and
    /// the caller share that buffer, and it is written with one system call, possibly deferred (see
    /// [`Log::defer_writes`]). Nothing is copied if `batches` is the only reference to its buffer and fills most of it.
    ///
    /// A retry of one of a producer's last five batches is not an error: see [`AppendInfo::duplicate_of`].
    ///
    /// # Errors
    /// After any error other than `Storage`, nothing was appended. `Storage` takes the log offline, and the state on
    /// disk is unknown until the log is reopened. The exception is a transient error such as a full disk, where nothing
    /// was written (see [`StorageError::is_transient`]).
    pub fn append_as_leader(
        &mut self,
        batches: Bytes,
        leader_epoch: LeaderEpoch,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        self.check_online()?;
        self.check_epoch(leader_epoch)?;
        let mut checked = check_batches(batches, false)?;
        self.check_sizes(&checked)?;
        if let Some((first, last)) = self.check_producers(&checked, now)? {
            self.check_transactional_retry(&checked.bytes, first)?;
            return Ok(AppendInfo {
                first_offset: first,
                last_offset: last,
                log_append_time: None,
                appended_bytes: 0,
                duplicate_of: Some((first, last)),
                bytes: Bytes::new(),
            });
        }
        let log_append_time = (self.config.message_timestamp_type == TimestampType::LogAppendTime).then_some(now.0);
        checked.assign(&mut self.tail, self.log_end_offset, leader_epoch, log_append_time);
        self.write(checked, log_append_time, now)
    }

    /// Returns whether the log has sequence numbers for the producer of the first batch in `batches`. A leader accepts
    /// any sequence number from a producer for which it has none.
    pub fn knows_producer_of(&self, batches: &[u8]) -> bool {
        BatchHeader::parse(batches).is_ok_and(|header| self.producers.knows_sequences_of(&header))
    }

    /// Appends the marker that ends a producer's transaction.
    ///
    /// # Errors
    /// As for [`Log::append_as_leader`]; `InvalidProducerEpoch` or `CoordinatorFenced` for a marker
    /// that is out of date.
    pub fn append_marker(
        &mut self,
        marker: &TransactionMarker,
        leader_epoch: LeaderEpoch,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        self.producers.check_marker(marker)?;
        self.append_as_leader(marker.batch(now), leader_epoch, now)
    }

    /// Appends batches that were replicated from another log. Their offsets must continue this log,
    /// and their leader epochs are recorded.
    ///
    /// # Errors
    /// As for [`Log::append_as_leader`]; `UnexpectedOffset` for batches that do not continue the log,
    /// `Batch` for corrupt ones.
    pub fn append_as_follower(&mut self, batches: Bytes, now: WallTime) -> Result<AppendInfo, AppendError> {
        self.append_catching_up(batches, 0, now)
    }

    /// Like [`Log::append_as_follower`], for a log that may lag. `backlog_end` is the other log's high watermark, or
    /// `Offset::MAX` if that is unknown. The producers of the batches below it do not count as having written `now`.
    ///
    /// # Errors
    /// As for [`Log::append_as_follower`].
    pub fn append_catching_up(
        &mut self,
        batches: Bytes,
        backlog_end: Offset,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        self.check_online()?;
        let checked = CheckedBatches { backlog_end, ..check_batches(self.tail.buffer_for(batches).freeze(), true)? };
        let start = self.log_start_offset;
        if self.begins_before_empty_log(&checked) {
            self.restart_with_producers(checked.headers[0].base_offset)?;
        }
        self.check_continues(&checked)?;
        self.note_received_gaps(&checked.headers);
        let info = self.write(checked, None, now)?;
        self.log_start_offset = self.log_start_offset.max(start);
        Ok(info)
    }

    /// Appends batches that a leader has copied from another cluster. The batches keep their
    /// offsets, and only their order and checksums are checked.
    ///
    /// # Errors
    /// As for [`Log::append_as_follower`].
    pub fn append_copied(&mut self, batches: Bytes, now: WallTime) -> Result<AppendInfo, AppendError> {
        self.check_online()?;
        let checked = check_batches(self.tail.buffer_for(batches).freeze(), true)?;
        self.check_continues(&checked)?;
        self.write(CheckedBatches { is_replicated: false, backlog_end: Offset::MAX, ..checked }, None, now)
    }

    /// Resets an empty log to the lower `start_offset`, so that it can accept a batch that begins before its log start
    /// offset. A reset clears the producer state, so this method puts that state back. It does so even if the reset
    /// fails, because the caller's retry could not recover the state.
    fn restart_with_producers(&mut self, start_offset: Offset) -> Result<(), StorageError> {
        let (producers, has_lost_snapshot) = (self.producers.take(), self.has_lost_snapshot);
        let begun = self.reset(start_offset, producers.len() > 0 || has_lost_snapshot).map_err(|error| match error {
            LogError::Storage(error) => error,
            other => StorageError::new("restart", &self.storage.directory, std::io::Error::other(other)),
        });
        (self.producers, self.has_lost_snapshot) = (producers, has_lost_snapshot);
        if self.offline.is_none() {
            // Write the producer snapshot again, because even a failed reset may have removed it.
            self.snapshot_producers()?;
        }
        begun
    }

    /// Returns whether the log is empty and its start offset falls inside the first batch of `checked`. DeleteRecords
    /// can move the leader's log start into a batch, but the leader always sends whole batches.
    fn begins_before_empty_log(&self, checked: &CheckedBatches) -> bool {
        self.log_start_offset == self.log_end_offset
            && checked.headers.first().is_some_and(|first| {
                first.base_offset < self.log_end_offset && first.last_offset() >= self.log_end_offset
            })
    }

    fn check_epoch(&self, got: LeaderEpoch) -> Result<(), AppendError> {
        match self.latest_epoch() {
            Some(latest) if got < latest => Err(AppendError::StaleLeaderEpoch { latest, got }),
            _ => Ok(()),
        }
    }

    fn check_sizes(&self, checked: &CheckedBatches) -> Result<(), AppendError> {
        let limit = self.config.max_message_bytes;
        // Markers are exempt, because a rejected marker would leave its transaction open for ever.
        let is_too_large = |header: &&BatchHeader| header.size_in_bytes() > limit && !header.is_control();
        if let Some(large) = checked.headers.iter().find(is_too_large) {
            return Err(AppendError::TooLarge { bytes: large.size_in_bytes(), limit });
        }
        let limit = self.config.segment_bytes.min(i32::MAX as u64);
        if checked.bytes.len() as u64 > limit {
            return Err(AppendError::LargerThanSegment { bytes: checked.bytes.len(), limit });
        }
        Ok(())
    }

    /// Checks the producer epochs and sequence numbers as Kafka does. If a batch is a duplicate, returns the first and
    /// last offset of the original batch.
    fn check_producers(
        &self,
        checked: &CheckedBatches,
        now: WallTime,
    ) -> Result<Option<(Offset, Offset)>, AppendError> {
        if let [header] = &checked.headers[..] {
            return Ok(match self.producers.check(header)? {
                SequenceCheck::Next => None,
                SequenceCheck::Duplicate(first, last) => Some((first, last)),
            });
        }
        if !checked.headers.iter().any(BatchHeader::has_producer_id) {
            return Ok(None);
        }
        // Check each batch against a copy of the producer state that includes the preceding batches.
        let mut producers = self.producers.copy_for(&checked.headers);
        for (header, control) in checked.headers.iter().zip(&checked.controls) {
            if let SequenceCheck::Duplicate(first, last) = producers.check(header)? {
                return Ok(Some((first, last)));
            }
            producers.append(header, control.as_ref(), now.0, now.0);
        }
        Ok(None)
    }

    fn check_continues(&self, checked: &CheckedBatches) -> Result<(), AppendError> {
        let mut expected = self.log_end_offset;
        let mut latest = self.latest_epoch();
        for header in &checked.headers {
            let got = header.base_offset;
            // Reject only offsets that are too low. Gaps are allowed, because compaction may have removed batches from
            // the leader's log. Preventing skipped batches is the job of the replication stream.
            if got < expected {
                return Err(AppendError::UnexpectedOffset { expected, got });
            }
            let epoch = header.partition_leader_epoch;
            if let Some(latest) = latest.filter(|latest| epoch < *latest) {
                return Err(AppendError::StaleLeaderEpoch { latest, got: epoch });
            }
            expected = header.next_offset();
            latest = Some(epoch);
        }
        Ok(())
    }

    /// Writes batches that have passed every check, then updates the state in memory.
    fn write(
        &mut self,
        checked: CheckedBatches,
        log_append_time: Option<i64>,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        let CheckedBatches { bytes, headers, controls, is_replicated, backlog_end } = checked;
        let (Some(first), Some(last)) = (headers.first(), headers.last()) else {
            return Err(AppendError::Batch(raftsman_records::BatchError::Truncated {
                needed: raftsman_records::BATCH_HEADER_BYTES,
                available: bytes.len(),
            }));
        };
        let first_offset = first.base_offset;
        let last_offset = last.last_offset();
        let next_offset = last.next_offset();
        let max_timestamp = headers.iter().map(|header| header.max_timestamp).max().unwrap_or(-1);
        let rolled = self.roll_before(bytes.len() as u64, max_timestamp, first_offset, last_offset, now);
        self.take_offline_unless_transient(rolled)?;
        let new_epochs = self.write_new_epochs(&headers)?;
        let interval = self.config.index_interval_bytes;
        let deferral = self.deferral();
        let active = self.segments.last_mut().expect("a log always has a segment");
        // Keep only a leader's writes in the page cache, because consumers read from the leader.
        active.caches_writes = !is_replicated;
        let appended = active.append(&self.storage, &bytes, &headers, interval, deferral.as_ref());
        match new_epochs {
            Some(epochs) if appended.is_ok() => self.epochs = epochs,
            // The file now lists epochs of which the log has no batch.
            Some(_) => self.side_files.on_epochs_changed(),
            None => {}
        }
        self.take_offline_unless_transient(appended)?;

        for (header, control) in headers.iter().zip(&controls) {
            self.note_appended(header, control.as_ref(), backlog_end, now);
        }
        assert!(next_offset > self.log_end_offset, "an append must move the log's end forward");
        self.log_end_offset = next_offset;
        self.snapshot_progress.appended_bytes += bytes.len() as u64;
        self.tail.push(first_offset, next_offset, bytes.clone(), self.config.tail_cache_bytes);
        Ok(AppendInfo {
            first_offset,
            last_offset,
            log_append_time,
            appended_bytes: bytes.len(),
            duplicate_of: None,
            bytes,
        })
    }

    /// Writes the epoch file, and returns its epochs if some start with these batches. Call this before writing the
    /// batches, so that the file covers every batch on disk if the process is killed. If compaction left an offset gap
    /// before an epoch's first batch, the epoch is recorded at the start of the gap. Otherwise the gap would count as
    /// part of the previous epoch, and a follower would not truncate its diverged records there.
    fn write_new_epochs(&mut self, headers: &[BatchHeader]) -> Result<Option<EpochCache>, StorageError> {
        let mut epochs = None;
        let mut expected = self.log_end_offset;
        for header in headers {
            let latest = epochs.as_ref().unwrap_or(&self.epochs).latest().map(|entry| entry.epoch);
            if latest.is_none_or(|latest| header.partition_leader_epoch > latest) {
                let noted = epochs.get_or_insert_with(|| self.epochs.clone());
                let start = if latest.is_none() { header.base_offset } else { expected };
                noted.assign(header.partition_leader_epoch, start);
            }
            expected = header.next_offset();
        }
        let written =
            self.side_files.write_epochs(&self.storage, epochs.as_ref().unwrap_or(&self.epochs), epochs.is_some());
        self.take_offline_unless_transient(written)?;
        Ok(epochs)
    }

    fn note_appended(
        &mut self,
        header: &BatchHeader,
        control: Option<&ControlRecord>,
        backlog_end: Offset,
        now: WallTime,
    ) {
        if header.has_producer_id() {
            self.producers.budget().advance_to(now);
            let backlog = Backlog { offsets: self.log_start_offset..backlog_end, written_by: now.0 };
            let written_at = self.producers.estimate_write_time(&backlog, header.last_offset(), header.max_timestamp);
            let completed = self.producers.append(header, control, now.0, written_at);
            if let Some(aborted) = completed.and_then(|ended| aborted_transaction(&self.producers, ended)) {
                self.active().transactions.push(aborted);
            }
        }
    }

    fn roll_before(
        &mut self,
        bytes: u64,
        max_timestamp: i64,
        first_offset: Offset,
        last_offset: Offset,
        now: WallTime,
    ) -> Result<(), StorageError> {
        let config = std::sync::Arc::clone(&self.config);
        if self.active().is_full_for(bytes, max_timestamp, last_offset, &config, now) {
            // A follower of a compacted log may receive batches after an offset gap. Start the new segment at the log
            // end offset instead of the batch's offset, so that recovery does not mistake a gap between segments for
            // lost data. Use the batch's offset only if the gap is too large for the index's 32-bit relative offsets.
            let end = self.log_end_offset;
            let reaches = last_offset - end <= i64::from(i32::MAX);
            self.roll(if reaches { end } else { first_offset }, now)?;
        }
        Ok(())
    }

    /// Starts a new segment at `base_offset`. Nothing is synced here; the next flush does that.
    pub(super) fn roll(&mut self, base_offset: Offset, now: WallTime) -> Result<(), StorageError> {
        let writes_snapshot = !self.lacks_producer_state();
        let active = self.segments.last_mut().expect("a log always has a segment");
        if active.base_offset == base_offset {
            return Ok(());
        }
        // Write the deferred appends before rolling, because only the active segment may have any.
        active.write_deferred(&self.storage, active.size)?;
        active.seal(&self.storage, false)?;
        if writes_snapshot {
            let seal = active.transactions.seal(&self.storage, active.base_offset)?;
            let snapshot = encode_snapshot(&self.producers, base_offset, seal);
            self.side_files.write_snapshot(&self.storage, base_offset, &snapshot)?;
        }
        if self.config.preallocate {
            active.release_space(&self.storage)?;
        }
        let created = Segment::create(&self.storage, base_offset, now, &self.config)?;
        // All steps above can be retried after an error. The steps below have no transient errors.
        self.side_files.on_written(active.index_paths(&self.storage));
        if !active.is_dirty() {
            active.close_cold_file();
        }
        self.segments.push(created);
        if self.side_files.has_start_marker() { Ok(()) } else { self.record_start() }
    }
}

/// Splits the bytes into batches and parses their headers. Verifies the CRCs of replicated batches.
fn check_batches(bytes: Bytes, is_replicated: bool) -> Result<CheckedBatches, AppendError> {
    let mut headers = SmallVec::new();
    let mut controls = SmallVec::new();
    for batch in split_batches(bytes.clone(), false) {
        let batch: RecordBatch = batch?;
        if is_replicated {
            batch.check_crc()?;
        }
        let header = *batch.header();
        if !header.has_sane_offsets() {
            let what = "its offsets are impossible";
            return Err(raftsman_records::BatchError::Inconsistent { base_offset: header.base_offset, what }.into());
        }
        controls.push(batch.control_record()?);
        headers.push(header);
    }
    Ok(CheckedBatches { bytes, headers, controls, is_replicated, backlog_end: 0 })
}

impl CheckedBatches {
    /// Sets offsets, leader epoch and append time in the bytes and in the headers.
    fn assign(
        &mut self,
        tail: &mut TailCache,
        first_offset: Offset,
        leader_epoch: LeaderEpoch,
        log_append_time: Option<i64>,
    ) {
        let mut buffer = tail.buffer_for(std::mem::take(&mut self.bytes));
        let mut rest = &mut buffer[..];
        let mut offset = first_offset;
        for header in &mut self.headers {
            let (batch, behind) = rest.split_at_mut(header.size_in_bytes());
            patch_base_offset_and_epoch(batch, offset, leader_epoch);
            header.base_offset = offset;
            header.partition_leader_epoch = leader_epoch;
            if let Some(time) = log_append_time {
                patch_log_append_time(batch, time);
                header.max_timestamp = time;
            }
            offset = header.next_offset();
            rest = behind;
        }
        self.bytes = buffer.freeze();
    }
}

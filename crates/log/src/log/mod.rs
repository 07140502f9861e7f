//! The [`Log`] type. Each submodule implements one group of its operations.

mod append;
mod compacting;
mod compaction_progress;
mod conversion;
mod corrupt_opening;
mod deferring;
mod deleted_batches;
mod epoch_comparison;
mod epoch_recovery;
mod epoch_search;
mod first_snapshot;
mod flushing;
mod gaps;
mod index_checks;
mod inspection;
mod invariants;
mod journalling;
mod lag_scans;
mod open;
mod partition_files;
mod producer_loading;
mod producer_wait;
mod reading;
mod rebuilding;
mod recovery;
mod recovery_snapshot;
mod relocation;
mod repairing;
mod replaced_segments;
mod retention;
mod rewriting;
mod scrubbing;
mod segment_scan;
mod sequence_restart;
mod side_files;
mod start_marker;
mod start_marker_name;
mod stored_batches;
mod summaries;
mod swap_recovery;
mod timestamps;
mod transactions;
mod truncation;

pub(crate) use conversion::CONVERSION_RESERVE_BYTES;
pub(crate) use partition_files::{
    base_offset_of, corruption_mark_path, is_ignored_by_kafka, is_replica_file, read_topic_id, segments_among,
};
pub(crate) use start_marker::restore_topic_id;

pub use append::AppendInfo;
pub use first_snapshot::LOST_PRODUCERS;
pub use journalling::{GroupFlush, JournalTicket};
pub use open::{LogOpening, OpeningWork, PreviousShutdown};
pub use producer_wait::ProducerWait;
pub use reading::{ReadData, Transfer};
pub use recovery::Recovery;
pub use recovery_snapshot::SnapshotDraft;
pub use retention::{DeletedSegments, RetentionHold, SEGMENTS_PER_STEP, SegmentSpan};
pub use scrubbing::{ScrubVerdict, SegmentScrub};
pub use timestamps::{LargestTimestamp, SegmentScan, SegmentTime, TimestampLookup};

use std::path::Path;
use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset, TopicId, TopicIdPartition, WallTime};

use self::recovery_snapshot::SnapshotProgress;
use self::side_files::SideFiles;
use crate::compaction::HarmlessGaps;
use crate::config::LogConfig;
use crate::epoch_cache::EpochCache;
use crate::error::{LogError, StorageError};
use crate::flush::SyncFailure;
use crate::journal::Journal;
use crate::producer::ProducerState;
use crate::segment::Segment;
use crate::storage::LogStorage;
use crate::tail_cache::{CacheBudget, TailCache};

/// One partition's log on one disk. The crate documentation lists its invariants.
#[derive(Debug)]
pub struct Log {
    storage: LogStorage,
    topic_id: TopicId,
    config: Arc<LogConfig>,
    /// Ordered by base offset and never empty. The last one is the active segment.
    segments: Vec<Segment>,
    log_start_offset: Offset,
    /// Whether the log was closed cleanly, and its start marker and leader epochs agreed when it was opened.
    is_start_confirmed: bool,
    log_end_offset: Offset,
    /// Everything below this offset is durable, in the segments or in the journal.
    flushed_offset: Offset,
    /// Everything below this offset is durable in the segments.
    synced_offset: Offset,
    journal: Option<(Arc<Journal>, TopicIdPartition)>,
    /// The newest flush through the journal. While it is pending, the next one adds only the batches after it.
    last_journal_ticket: Option<JournalTicket>,
    sync_failure: Arc<SyncFailure>,
    last_flush: WallTime,
    /// Incremented by each truncation, reset, repair or move to another log directory, to invalidate the flushes and
    /// compactions in progress.
    generation: u64,
    side_files: SideFiles,
    snapshot_progress: SnapshotProgress,
    /// How many segments could not be summarized at the last attempt.
    failed_summaries: usize,
    epochs: EpochCache,
    producers: ProducerState,
    /// See [`Log::lost_snapshot`].
    has_lost_snapshot: bool,
    undecided: Vec<index_checks::UndecidedTransaction>,
    tail: TailCache,
    /// Whether the write of an append may be deferred to the next flush.
    defers_writes: bool,
    deferral_budget: Option<Arc<CacheBudget>>,
    /// This log's recovery point as last written to the directory's checkpoint file, or lower if the log has since been
    /// truncated below it. Compaction does not go past this offset.
    checkpointed_recovery_point: Offset,
    compacted_upto: Offset,
    /// Where the next compaction starts to read keys. At most `compacted_upto`; see `compaction_progress`.
    first_dirty: Offset,
    /// The offset in the progress file when the log was opened, until [`Log::restore_compacted_upto`] uses it.
    stored_progress: Offset,
    harmless_gaps: HarmlessGaps,
    /// The number of compactions started, used to reject the results of all but the latest one.
    compactions: u64,
    deleted: Vec<compacting::DeletedFiles>,
    offline: Option<Box<StorageError>>,
}

impl Log {
    pub fn directory(&self) -> &Path {
        &self.storage.directory
    }

    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration for all later operations.
    pub fn set_config(&mut self, config: impl Into<Arc<LogConfig>>) {
        self.config = config.into();
    }

    /// Returns the first offset that can be read.
    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// Returns a counter that increases whenever the log is truncated, reset, repaired or moved. Data read under an
    /// earlier generation may include records that no longer exist.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns whether the log start offset `checkpointed` would be restored if the power failed now. It would not be
    /// if it exceeds the limit in the `recovery-point-cap` file (see [`Log::restore_log_start_offset`]). That file is
    /// written when the log is created or truncated. Its removal is durable only with the first flush after
    /// [`Log::on_recovery_point_checkpointed`].
    pub fn accepts_checkpointed_start(&self, checkpointed: Offset) -> bool {
        self.side_files.accepts_start(checkpointed)
    }

    /// Returns the offset that the next record gets.
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// Returns the offset below which all records survive a power failure.
    pub fn flushed_offset(&self) -> Offset {
        self.flushed_offset
    }

    /// Returns the offset below which all records are durable without the journal. The caller writes this offset to
    /// `recovery-point-offset-checkpoint`, and then calls [`Log::on_recovery_point_checkpointed`].
    pub fn recovery_point(&self) -> Offset {
        self.synced_offset
    }

    /// Returns the first remaining offset of an open transaction, or the log end offset if there is none. This is the
    /// last stable offset if the whole log is committed; a broker instead calls [`Log::last_stable_offset_below`] with
    /// its high watermark.
    pub fn last_stable_offset(&self) -> Offset {
        self.producers.first_remaining_of_open().map_or(self.log_end_offset, |first| first.max(self.log_start_offset))
    }

    pub fn size_in_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size).sum()
    }

    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    pub fn producer_count(&self) -> usize {
        self.producers.len()
    }

    /// Returns the error that took the log offline, if any.
    pub fn offline_error(&self) -> Option<&StorageError> {
        self.offline.as_deref()
    }

    /// Sets the broker-wide memory budget for the cache of recently appended batches.
    pub fn set_cache_budget(&mut self, budget: Arc<CacheBudget>) {
        self.tail.set_budget(budget);
    }

    /// Returns the leader epoch of the last batch, or of a newer leader that has not written anything yet.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest().map(|entry| entry.epoch)
    }

    /// Returns the leader epoch that wrote `offset`.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_of(offset)
    }

    /// Returns the largest known epoch at or below `epoch`, and its end offset (KIP-279). If `epoch` is older than all
    /// known epochs, returns `epoch` and the first known start offset. Returns `None` if no epoch is known.
    pub fn end_offset_for(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_for(epoch, self.log_end_offset)
    }

    /// Like [`end_offset_for`](Log::end_offset_for), but returns `None` if `epoch` is older than all known epochs. The
    /// records of such an epoch have been deleted, so its end offset is unknown.
    pub fn known_end_offset_for(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.oldest().filter(|oldest| epoch >= *oldest).and_then(|_| self.end_offset_for(epoch))
    }

    /// Records that `epoch` starts at `start`, which must be the log end offset. A new leader calls this before its
    /// first append (KIP-101).
    ///
    /// The epoch is written to disk only with its first batch, so that a broker can become the leader of thousands of
    /// partitions quickly. A restart may therefore lose an epoch without batches. That is harmless: the restarted
    /// broker no longer leads in that epoch, and the previous epoch ends at the same offset either way.
    ///
    /// # Errors
    /// `OffsetOutOfRange` if `start` is not the log's end, `StaleLeaderEpoch` for an older epoch,
    /// or the error that took the log offline.
    pub fn assign_epoch_start(&mut self, epoch: LeaderEpoch, start: Offset) -> Result<(), LogError> {
        self.check_online()?;
        if let Some(latest) = self.latest_epoch()
            && !self.epochs.accepts(epoch)
        {
            return Err(LogError::StaleLeaderEpoch { latest, got: epoch, offset: start });
        }
        if start != self.log_end_offset && self.latest_epoch() != Some(epoch) {
            let (log_start, end) = (self.log_start_offset, self.log_end_offset);
            return Err(LogError::OffsetOutOfRange { offset: start, start: log_start, end });
        }
        if self.epochs.assign(epoch, start) {
            self.side_files.on_empty_epoch_changed();
        }
        Ok(())
    }

    /// Closes the files and clears the tail cache of an idle log. Returns whether all files were closed. A file with
    /// unsynced bytes stays open, because a newly opened handle might not report a failed write-back.
    pub fn release_files(&mut self) -> bool {
        self.release_files_with(Segment::close_file)
    }

    /// Like [`Log::release_files`], but keeps a file open while its recent batches can still serve zero-copy reads,
    /// which lasts a few minutes.
    pub fn release_cold_files(&mut self) -> bool {
        self.release_files_with(Segment::close_cold_file)
    }

    fn release_files_with(&mut self, close: fn(&mut Segment)) -> bool {
        self.tail.clear();
        for segment in &mut self.segments {
            if !segment.is_dirty() {
                close(segment);
            }
        }
        !self.segments.iter().any(Segment::is_open)
    }

    /// Closes all files of a log whose directory has failed, including unsynced ones. The log must
    /// be opened again before further use.
    pub fn abandon_files(&mut self) {
        self.tail.clear();
        self.segments.iter_mut().for_each(Segment::close_file);
    }

    fn check_online(&self) -> Result<(), StorageError> {
        match &self.offline {
            Some(error) => Err((**error).clone()),
            None => Ok(()),
        }
    }

    /// Takes the log offline if `result`, the outcome of a change to its files, is an error. Do not use this for reads,
    /// because a failed read leaves the files intact.
    fn take_offline_on_error<T>(&mut self, result: Result<T, StorageError>) -> Result<T, StorageError> {
        // Treat even a transient error as permanent, because the change may be half done.
        let result = result.map_err(StorageError::into_permanent);
        if let Err(error) = &result {
            tracing::error!(log = %self.storage.directory.display(), %error, "taking the log offline until it is opened again");
            self.offline.get_or_insert_with(|| Box::new(error.clone()));
        }
        result
    }

    /// Like [`Log::take_offline_on_error`], but a transient error leaves the log online.
    fn take_offline_unless_transient<T>(&mut self, result: Result<T, StorageError>) -> Result<T, StorageError> {
        match result {
            Err(error) if error.is_transient() => Err(error),
            result => self.take_offline_on_error(result),
        }
    }

    fn sync_epochs(&mut self) -> Result<(), StorageError> {
        let written = self.side_files.sync_epochs(&self.storage, &self.epochs);
        self.take_offline_unless_transient(written)
    }

    fn active(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log always has a segment")
    }
}

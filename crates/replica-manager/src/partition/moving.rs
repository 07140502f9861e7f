//! A replica that moves to another log directory, and its copy there (Kafka's future replica). The copy is a
//! [`Partition`] without a role. Only the thread that runs the move writes to the copy.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_log::{AppendError, ColdRead, LogError, ReadError};
use raftsman_replication::epochs::{LeaderLog, LogComparison, LogEnd, compare, truncation_point};
use raftsman_types::{MonotonicTime, Offset};

use super::{Availability, Partition, ReplicaState};
use crate::partition::core::Directories;
use crate::settings::TopicSettings;

/// At the end of a move between log directories, the replica's reported flushed offset is frozen so that the copy can
/// catch up. This is the maximum time for which it stays frozen.
const MAX_HOLD: Duration = Duration::from_millis(500);
/// The maximum number of bytes copied in the last step of a move. That step holds the replica's lock, so it blocks
/// appends.
const MAX_LAST_BYTES: usize = 4 << 20;

/// Identifies the state of a log that is being copied to another log directory. The version changes whenever records
/// that were already copied may have been removed from the log, or replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogVersion {
    generation: u64,
    swaps: u64,
}

/// The state of a replica that moves to another log directory.
#[derive(Debug, Default)]
pub(super) struct MoveOut {
    is_copied: bool,
    /// Set at the end of the move, when the future replica is about to replace this log.
    held_flushes: Option<HeldFlushes>,
}

impl MoveOut {
    /// Compaction is paused during the copy. It could otherwise remove a tombstone before the copy has it, and the copy
    /// would keep the deleted record.
    pub fn pauses_compaction(&self) -> bool {
        self.is_copied
    }

    /// The flushed offset that the replica reports.
    pub fn cap_flushed(&self, flushed: Offset) -> Offset {
        self.held_flushes.map_or(flushed, |held| flushed.min(held.upto))
    }
}

/// A temporary cap on the flushed offset that a replica reports while it moves to another log directory. The offset
/// stays at or below `upto` until the time `until`, so that the copy can catch up and replace the log.
#[derive(Debug, Clone, Copy)]
struct HeldFlushes {
    upto: Offset,
    until: MonotonicTime,
}

/// The result of reading a replica's log for its copy.
pub(crate) enum CopyRead {
    Records {
        chunks: Vec<Bytes>,
        log_start_offset: Offset,
        high_watermark: Offset,
        /// Whether the log has more records.
        more: bool,
    },
    /// The records are not in memory. Load them with the `ColdRead`, then read again.
    Cold(ColdRead),
    /// The replica's log was truncated or compacted, or no longer has the offset. Check the copy for divergence again.
    Changed,
}

/// The result of checking a future replica for divergence from the current replica's log.
pub(crate) struct CopyComparison {
    pub logs: LogComparison,
    pub version: LogVersion,
    pub may_be_compacted: bool,
    pub log_start_offset: Offset,
    /// The producer states that the copy needs if it has to be reset to `log_start_offset`.
    pub producers: Bytes,
}

/// Why copying a replica to another log directory cannot continue.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum CopyError {
    #[error("the replica is not available any more")]
    SourceGone,
    #[error("the replica cannot be read: {0}")]
    Source(String),
    /// The copy is no longer online: it was removed, or the destination log directory has failed.
    #[error("the move was cancelled")]
    Ended,
    #[error("the disk of {} is full", .0.display())]
    Full(PathBuf),
    #[error("{0}")]
    Target(#[from] LogError),
    #[error("the records cannot be copied: {0}")]
    Invalid(String),
}

impl CopyError {
    pub fn is_out_of_files(&self) -> bool {
        matches!(self, CopyError::Target(error) if error.is_out_of_files())
    }
}

impl From<AppendError> for CopyError {
    fn from(error: AppendError) -> CopyError {
        match error {
            AppendError::Storage(error) => CopyError::Target(error.into()),
            other => CopyError::Invalid(other.to_string()),
        }
    }
}

/// A replica whose log is copied to another log directory.
#[derive(Clone, Copy)]
pub(crate) struct MoveSource<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn as_move_source(self: &Arc<Self>) -> MoveSource<'_> {
        MoveSource { partition: self }
    }
}

impl MoveSource<'_> {
    /// The settings for the future replica, which has no readers and so needs no tail cache.
    pub fn settings_for_copy(self) -> TopicSettings {
        let mut settings = (**self.partition.settings.read()).clone();
        settings.log.tail_cache_bytes = 0;
        settings
    }

    pub fn set_copied(self, is_copied: bool) {
        self.partition.state.lock().move_out.is_copied = is_copied;
    }

    pub fn compare_with(self, copy: LogEnd) -> Result<CopyComparison, CopyError> {
        let state = self.partition.state.lock();
        state.check_source()?;
        let log = &state.log;
        let (start, end) = (log.log_start_offset(), log.log_end_offset());
        let logs = compare(copy, LeaderLog { start, end, epoch_end: log.known_end_offset_for(copy.last_epoch) });
        Ok(CopyComparison {
            logs,
            version: state.version(),
            may_be_compacted: log.may_be_compacted(),
            log_start_offset: start,
            producers: log.producers_below(start),
        })
    }

    /// Reads records for the future replica, starting at `from`. Blocks on the disk only if `may_wait` is set.
    pub fn read_for_copy(
        self,
        from: Offset,
        max_bytes: usize,
        version: LogVersion,
        may_wait: bool,
    ) -> Result<CopyRead, CopyError> {
        let state = self.partition.state.lock();
        state.check_source()?;
        let (start, end) = (state.log.log_start_offset(), state.log.log_end_offset());
        if state.version() != version || from < start {
            return Ok(CopyRead::Changed);
        }
        let max_bytes = max_bytes.min(state.log.config().segment_bytes as usize);
        let read = match may_wait {
            true => state.log.read(from, max_bytes, end, true).map(Ok),
            false => state.log.read_without_waiting(from, max_bytes, end, true),
        };
        let high_watermark = state.high_watermark;
        drop(state);
        match read {
            Ok(Ok(read)) => Ok(CopyRead::Records {
                chunks: read.chunks.into_vec(),
                log_start_offset: start,
                high_watermark,
                more: read.next_offset < end,
            }),
            Ok(Err(cold)) => Ok(CopyRead::Cold(cold)),
            Err(ReadError::OutOfRange { .. }) => Ok(CopyRead::Changed),
            Err(error) => {
                self.partition.on_read_error(&error);
                Err(CopyError::Source(error.to_string()))
            }
        }
    }

    /// Freezes the flushed offset that this replica reports, for at most [`MAX_HOLD`]. The copy in the new log
    /// directory may replace the log only once it has flushed up to that offset. Freezing the offset lets the copy
    /// catch up even while appends continue.
    pub fn hold_flushes(self) {
        let mut state = self.partition.state.lock();
        let upto = state.position().flushed;
        state.move_out.held_flushes = Some(HeldFlushes { upto, until: self.partition.core.now() + MAX_HOLD });
        drop(state);
        self.partition.core.housekeeping.leader(Arc::clone(self.partition));
    }

    pub fn release_flushes(self) {
        let mut state = self.partition.state.lock();
        if state.move_out.held_flushes.take().is_some() {
            self.partition.count_flushed(&mut state);
        }
    }

    /// At the end of a move between log directories, the replica's reported flushed offset is frozen. Unfreezes the
    /// offset if [`MAX_HOLD`] has passed, and otherwise schedules another check.
    pub(super) fn check_held_flushes(self, state: &mut ReplicaState) {
        let Some(held) = state.move_out.held_flushes else { return };
        if self.partition.core.now() >= held.until {
            state.move_out.held_flushes = None;
            self.partition.count_flushed(state);
        } else {
            self.partition.core.housekeeping.leader(Arc::clone(self.partition));
        }
    }

    /// Replaces the log with its copy, and returns the path of the old log. Returns `None` if the copy is not ready.
    /// The copy must have all records, and its flushed offset and durable log start offset must be at least those of
    /// this replica.
    pub fn take_over(
        self,
        copy: &Arc<Partition>,
        version: LogVersion,
        (directories, index): (&Arc<Directories>, usize),
    ) -> Result<Option<PathBuf>, CopyError> {
        let old_path = self.partition.path();
        let target = copy.directory();
        let mut state = self.partition.state.lock();
        let mut next = copy.state.lock();
        state.check_source()?;
        next.check_copy()?;
        let write = target.disk.begin_write(self.partition.core.now());
        if state.version() != version || !self.copy_last_records(&state, &mut next)? {
            return Ok(None);
        }
        let position = state.position();
        let copied = next.position();
        if next.durable_start.offset() < state.durable_start.offset() {
            copy.queue_checkpoint();
            return Ok(None);
        }
        if copied.start != position.start || copied.flushed < position.flushed {
            return Ok(None);
        }
        let path = target.files.partition_path(&self.partition.topic, self.partition.at.partition);
        target.files.check_case(&path)?;
        next.log.take_over(&state.log, path)?;
        // Flush the copy, including its rename, before releasing the replica's lock. Until the rename is durable, a
        // crash would bring back the old log, whose recovery may need its entries in the journal. Once the lock is
        // released, the journal could drop those entries.
        if next.log.flushed_offset() < position.flushed
            && let Err(error) = next.log.flush(self.partition.core.wall_time())
        {
            target.log_failed(&self.partition.core, &error);
        }
        drop(write);
        std::mem::swap(&mut state.log, &mut next.log);
        self.partition.directory.move_to(directories, index);
        // `next` holds the old log now, which must not be written or checkpointed any more.
        next.availability = Availability::Offline;
        next.log.detach_flushes();
        next.log.abandon_files();
        state.durable_start = next.durable_start;
        drop(next);
        state.rewrites.count_swap();
        state.move_out = MoveOut::default();
        self.partition.count_flushed(&mut state);
        drop(state);
        // Clear the flags, so that flushes can be queued in the new directory. A flush that waits in the old
        // directory's queue never runs if that directory has just gone offline.
        self.partition.queued.flush.set(false);
        self.partition.queued.periodic_flush.set(false);
        self.partition.queue_flush();
        Ok(Some(old_path))
    }

    /// Copies the last records of a move: those appended since the copy last read this log. Does so only if they are
    /// few and in memory. Returns whether the copy now has all records.
    fn copy_last_records(self, state: &ReplicaState, next: &mut ReplicaState) -> Result<bool, CopyError> {
        let end = state.log.log_end_offset();
        let now = self.partition.core.wall_time();
        let mut left = MAX_LAST_BYTES;
        while next.log.log_end_offset() < end {
            let is_first = left == MAX_LAST_BYTES;
            let read = state.log.read_without_waiting(next.log.log_end_offset(), left, end, is_first);
            let Ok(Ok(read)) = read else { return Ok(false) };
            if read.chunks.is_empty() {
                return Ok(false);
            }
            for chunk in read.chunks {
                left = left.saturating_sub(chunk.len());
                next.log.append_as_follower(chunk, now)?;
            }
        }
        Ok(true)
    }
}

/// The copy of a replica in another log directory.
#[derive(Clone, Copy)]
pub(crate) struct FutureReplica<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    pub fn as_future(self: &Arc<Self>) -> FutureReplica<'_> {
        FutureReplica { partition: self }
    }
}

impl FutureReplica<'_> {
    /// Truncates or resets the copy if it diverges from the source log. Returns true if the logs already agreed.
    pub fn agree(self, comparison: &CopyComparison) -> Result<bool, CopyError> {
        let mut state = self.partition.state.lock();
        state.check_copy()?;
        match comparison.logs {
            LogComparison::Agree => return Ok(true),
            LogComparison::Diverging { epoch, end } => {
                let own = state.log.end_offset_for(epoch);
                let to = truncation_point(end, own, state.log.log_start_offset());
                state.log.truncate_to(to)?;
            }
            LogComparison::OutOfRange => {
                state.log.reset_with_producers(comparison.log_start_offset, &comparison.producers)?;
            }
        }
        self.on_cut(&mut state);
        Ok(false)
    }

    /// Empties the copy and resets it to offset `at`. Needed after a compaction of the source replica, because the copy
    /// may still have records that the compaction removed.
    pub fn restart(self, at: Offset, producers: &Bytes) -> Result<(), CopyError> {
        let mut state = self.partition.state.lock();
        state.check_copy()?;
        state.log.reset_with_producers(at, producers)?;
        self.on_cut(&mut state);
        Ok(())
    }

    fn on_cut(self, state: &mut ReplicaState) {
        state.high_watermark = state.high_watermark.min(state.log.log_end_offset());
        self.partition.recheck_durable_log_start(state);
    }

    /// Checks that the disk has space for `bytes`, with the same free space requirement as for client writes.
    pub fn check_space(self, bytes: usize) -> Result<(), CopyError> {
        let directory = self.partition.directory();
        if directory.has_space(bytes, true) { Ok(()) } else { Err(CopyError::Full(directory.path.clone())) }
    }

    pub fn append(self, chunks: Vec<Bytes>, log_start_offset: Offset, high_watermark: Offset) -> Result<(), CopyError> {
        let mut state = self.partition.state.lock();
        state.check_copy()?;
        let now = self.partition.core.wall_time();
        let write = self.partition.directory().disk.begin_write(self.partition.core.now());
        for chunk in chunks {
            state.log.append_catching_up(chunk, high_watermark, now)?;
        }
        drop(write);
        state.log.on_high_watermark_updated(high_watermark);
        let start = log_start_offset.min(state.log.log_end_offset());
        if start > state.log.log_start_offset() {
            state.log.advance_log_start_offset(start, now)?;
            self.partition.on_log_start_moved(&mut state);
        }
        Ok(())
    }

    /// Flushes the copy on this thread.
    pub fn flush(self) -> Result<(), CopyError> {
        let ticket = {
            let mut state = self.partition.state.lock();
            state.check_copy()?;
            state.log.begin_flush()
        };
        let Some(ticket) = ticket else { return Ok(()) };
        crate::disk::log_sync_error(ticket.sync());
        let mut state = self.partition.state.lock();
        state.check_copy()?;
        state.log.complete_flush(ticket)?;
        self.partition.update_durable_log_start(&mut state);
        Ok(())
    }

    /// Closes a future replica. Returns false if it has already replaced the current replica or its
    /// directory has failed. The caller must not delete the files in those cases.
    pub fn end(self) -> bool {
        let mut state = self.partition.state.lock();
        let was_online = state.availability == Availability::Online;
        if was_online {
            state.availability = Availability::Closed;
            state.log.detach_flushes();
            state.log.abandon_files();
        }
        was_online
    }
}

#[cfg(test)]
impl Partition {
    /// Truncates the log of an idle replica, as a follower does.
    pub fn truncate(&self, to: Offset) {
        let mut state = self.state.lock();
        state.log.truncate_to(to).expect("the disk works");
        state.high_watermark = state.high_watermark.min(to);
    }
}

impl ReplicaState {
    fn version(&self) -> LogVersion {
        LogVersion { generation: self.log.generation(), swaps: self.rewrites.swaps() }
    }

    fn check_source(&self) -> Result<(), CopyError> {
        if self.availability == Availability::Online { Ok(()) } else { Err(CopyError::SourceGone) }
    }

    fn check_copy(&self) -> Result<(), CopyError> {
        if self.availability == Availability::Online { Ok(()) } else { Err(CopyError::Ended) }
    }
}

impl LogVersion {
    /// Whether segments were replaced since `earlier`, for example by compaction.
    pub fn was_rewritten_since(self, earlier: LogVersion) -> bool {
        self.swaps != earlier.swaps
    }
}

//! The steps of group commits and checkpoints that concern a single replica.

use std::sync::Arc;

use raftsman_log::dir::CheckpointEntry;
use raftsman_log::{FlushTicket, GroupFlush, JournalCommit, JournalTicket, Log, LogError};
use raftsman_replication::{FollowerEvent, LeaderEvent};
use raftsman_types::{Offset, WallTime};

use super::{Availability, Partition, ReplicaState, Role};
use crate::activity::CheckedGuard;
use crate::disk::flush_queue::{FlushEntry, FlushUrgency};
use crate::disk::log_sync_error;
use crate::partition::core::{Core, Directory};
use crate::subscriptions::spread::stream_of;
use crate::wakes::wake_soon;

/// A replica cannot be flushed, because its log directory has failed.
pub(crate) struct LogIsOffline;

impl Partition {
    /// Returns the replicas, including future replicas, that were used since the last call. They are ordered by id, so
    /// that a simulation takes the same steps in every run.
    pub fn take_active(core: &Core) -> Vec<Arc<Partition>> {
        let active = std::mem::take(&mut *core.activity.lock());
        let mut active: Vec<_> = active.iter().filter_map(|replica| replica.upgrade()).collect();
        active.iter().for_each(|replica| replica.state.mark_idle());
        active.sort_unstable_by_key(|replica| (replica.at, replica.directory().id));
        active
    }

    /// Checkpoints this replica's offsets at the next housekeeping tick.
    pub fn queue_checkpoint(self: &Arc<Self>) {
        self.core.housekeeping.checkpoint(Arc::clone(self));
    }

    /// Whether the replica is online and stored in `directory`. False once it was deleted, closed or moved.
    pub fn is_online_in(&self, directory: &Arc<Directory>) -> bool {
        Arc::ptr_eq(self.directory(), directory) && self.state.lock_for_visit().availability == Availability::Online
    }

    /// Runs a replica's periodic maintenance. Queues a flush if the recovery point is behind the log end, whatever the
    /// durability setting, so that crash recovery has little to scan. Closes the log's files if the log is flushed and
    /// was idle since the last call.
    pub fn flush_or_release(self: &Arc<Self>) {
        self.delete_segments_below_start();
        self.remove_deleted_files();
        self.scrub().rebuild_corrupt_index();
        let mut state = self.state.lock_for_visit();
        if state.availability != Availability::Online {
            return;
        }
        let end = state.log.log_end_offset();
        let idle = std::mem::replace(&mut state.end_at_checkpoint, end) == end;
        if !idle {
            self.remember_last_batch(&mut state);
        }
        let is_flushed = state.log.recovery_point() >= end;
        if !is_flushed {
            self.queue_flush();
        }
        if state.log.wants_recovery_snapshot(idle) || state.log.wants_summaries(false) {
            self.queue_snapshots();
        }
        let is_released = is_flushed && idle && state.log.release_cold_files();
        if !is_released || state.log.has_pending_deletions() {
            self.state.mark_active();
        }
    }

    /// This replica's offsets for the checkpoint files; `None` if the replica is offline.
    pub fn checkpoint(&self) -> Option<Checkpoint> {
        let state = self.state.lock_for_visit();
        (state.availability != Availability::Offline).then(|| Checkpoint {
            recovery_point: state.log.recovery_point(),
            log_start_offset: state.log.log_start_offset(),
            high_watermark: state.high_watermark,
            compacted_upto: state.log.compacted_upto(),
            generation: state.log.generation(),
        })
    }

    /// Records that the offsets returned by [`checkpoint`](Partition::checkpoint) are on the disk.
    pub fn checkpointed(self: &Arc<Self>, checkpoint: Checkpoint, at_shutdown: bool) {
        let mut state = self.state.lock_for_visit();
        // Do not touch the files of a replica that was removed meanwhile, because its path may already belong to a new
        // replica.
        let owns_path = match state.availability {
            Availability::Closed => at_shutdown,
            availability => availability == Availability::Online,
        };
        // Also ignore the checkpoint if the log's generation has changed since, for example through a truncation.
        if !owns_path || state.log.generation() != checkpoint.generation {
            return;
        }
        let start = checkpoint.log_start_offset;
        let heeded = state.log.accepts_checkpointed_start(start);
        if let Err(error) = state.log.on_recovery_point_checkpointed(checkpoint.recovery_point) {
            self.state.mark_active();
            return self.directory().log_failed(&self.core, &error);
        }
        if !heeded && start > 0 && !self.is_future() {
            // The `recovery-point-cap` file overrides the checkpointed offsets until its removal (normally by the call
            // above) is durable. Queue a flush, or a power failure could restore the file. Future replicas are flushed
            // by `DirectoryMove` instead.
            self.queue_flush();
        }
        state.durable_start.on_checkpointed(start);
        self.update_durable_log_start(&mut state);
    }

    /// Begins this log's part of a group commit in `directory`, and returns whether acks depend on it. After
    /// [`GroupFlush::Files`], the replica counts as queued, and the caller must pass it on for a
    /// [segment flush](Self::begin_segment_flush).
    pub fn begin_group_flush(self: &Arc<Self>, directory: &Arc<Directory>) -> Option<(GroupFlush, bool)> {
        let mut state = self.lock_for_flush(directory)?;
        let flush = match state.role {
            // A future replica (whose role is `Idle`) flushes its own files instead of using the journal. A journal
            // rotation flushes only current replicas, so it would discard a future replica's entries without flushing
            // them.
            Role::Idle => Some(GroupFlush::Files),
            _ => state.log.begin_group_flush(),
        };
        self.queued.flush.set(matches!(flush, Some(GroupFlush::Files)));
        Some((flush?, state.is_flush_awaited()))
    }

    /// Returns a ticket for the log's own files that covers all records appended so far, and whether acks depend on it.
    pub fn begin_segment_flush(self: &Arc<Self>, directory: &Arc<Directory>) -> Option<(FlushTicket, bool)> {
        let mut state = self.lock_for_flush(directory)?;
        self.queued.flush.set(false);
        Some((state.log.begin_flush()?, !matches!(state.role, Role::Idle) && state.is_flush_awaited()))
    }

    /// Locks a replica that was taken from a flush queue of `directory`. If the replica is not online in `directory`,
    /// clears its `queued.flush` flag and returns `None`. A replica that has moved is then queued in its new directory.
    fn lock_for_flush(self: &Arc<Self>, directory: &Arc<Directory>) -> Option<CheckedGuard<'_, ReplicaState>> {
        let state = self.state.lock();
        let has_moved = !Arc::ptr_eq(self.directory(), directory);
        if !has_moved && state.availability == Availability::Online {
            return Some(state);
        }
        self.queued.flush.set(false);
        drop(state);
        if has_moved {
            self.queue_flush();
        }
        None
    }

    /// Begins a flush of the log's own files, after which the log no longer depends on the journal
    /// of `directory`. Returns `None` if there is nothing to flush.
    pub fn begin_sync(&self, directory: &Arc<Directory>) -> Result<Option<FlushTicket>, LogIsOffline> {
        let mut state = self.state.lock();
        Ok(if self.is_open_in(&state, directory)? { state.log.begin_flush() } else { None })
    }

    /// Flushes the log's segment files on the calling thread, bypassing the journal.
    pub fn sync_files(self: &Arc<Self>) {
        let directory = self.directory();
        if let Ok(Some(ticket)) = self.begin_sync(directory) {
            log_sync_error(ticket.sync());
            self.flushed(ticket, directory);
        }
    }

    /// Whether the log is open in `directory`. False after the replica was deleted or moved.
    fn is_open_in(&self, state: &ReplicaState, directory: &Arc<Directory>) -> Result<bool, LogIsOffline> {
        if !Arc::ptr_eq(self.directory(), directory) {
            return Ok(false);
        }
        match state.availability == Availability::Offline || state.log.offline_error().is_some() {
            true => Err(LogIsOffline),
            false => Ok(state.availability == Availability::Online),
        }
    }

    /// Completes a flush of this log's files in `directory`. Returns false if it has failed.
    pub fn flushed(self: &Arc<Self>, ticket: FlushTicket, directory: &Arc<Directory>) -> bool {
        self.complete_flush(directory, |log| log.complete_flush(ticket))
    }

    /// Completes a flush through the journal of `directory`.
    pub fn journalled(self: &Arc<Self>, ticket: JournalTicket, commit: &JournalCommit, directory: &Arc<Directory>) {
        self.complete_flush(directory, |log| log.complete_journalled(ticket, commit));
    }

    fn complete_flush(
        self: &Arc<Self>,
        directory: &Arc<Directory>,
        complete: impl FnOnce(&mut Log) -> Result<Offset, LogError>,
    ) -> bool {
        let mut state = self.state.lock();
        if state.availability != Availability::Online || !Arc::ptr_eq(self.directory(), directory) {
            return self.is_open_in(&state, directory).is_ok();
        }
        let was_empty = state.log.recovery_point() == 0;
        if let Err(error) = complete(&mut state.log) {
            self.directory().log_failed(&self.core, &error);
            if error.is_transient() && self.queued.housekeeping.claim() {
                // Retry the failed flush at the next housekeeping tick, because an ack may be waiting for it.
                self.core.housekeeping.leader(Arc::clone(self));
            }
            return false;
        }
        self.update_durable_log_start(&mut state);
        self.count_flushed(&mut state);
        if state.log.wants_recovery_snapshot(false) {
            self.queue_snapshots();
        }
        if was_empty && state.log.recovery_point() > 0 {
            // Checkpoint the first nonzero recovery point without waiting for the next regular checkpoint. If the
            // replica's files are lost later, its checkpoint entry proves that the replica existed.
            self.queue_checkpoint();
        }
        // A flush that began before a truncation does not advance the flushed offset, so another flush may be needed.
        let left = state.log.has_unqueued_records() && state.wants_flush(self.core.wall_time());
        let view = state.pending_view.take();
        drop(state);
        if let Some(view) = view {
            self.lead(*view);
        }
        if left {
            // Queue a non-urgent flush for the records that are still unflushed. If they need an urgent one, their
            // append has usually queued it already.
            self.queue_flush_with(FlushUrgency::Delayed);
        }
        true
    }

    /// Tells the replica's state machine how far the log is flushed.
    pub(super) fn count_flushed(self: &Arc<Self>, state: &mut ReplicaState) {
        let flushed_offset = state.position().flushed;
        match &state.role {
            Role::Idle => {}
            Role::Leader(_) => {
                self.step_leader(state, LeaderEvent::Flushed { flushed_offset });
                self.flush_waiters.lock().complete_committed(flushed_offset);
            }
            Role::Follower(_) => self.step_follower(state, FollowerEvent::Flushed { flushed_offset }, None),
        }
    }

    /// Schedules the flush after a write. If a flush is needed now, queues it. Otherwise it is part of the log
    /// directory's next periodic flush.
    pub(super) fn flush_in_time(
        self: &Arc<Self>,
        mut state: CheckedGuard<'_, ReplicaState>,
        now: WallTime,
        urgency: FlushUrgency,
    ) {
        let flush = state.wants_flush(now);
        let writers = self.directory().writers.count();
        let writes_early = writers > 0 && state.log.request_early_write();
        drop(state);
        if writes_early && self.queued.write.claim() {
            // A log always uses the same writer thread, because writes to one file cannot run in parallel.
            let partition = Arc::clone(self);
            self.directory().writers.queue(stream_of(self.at, writers), Box::new(move || partition.write_early()));
        }
        if flush {
            self.queue_flush_with(urgency);
        } else if self.queued.periodic_flush.claim() {
            self.directory().flushes.push_periodic(Arc::clone(self), self.core.now());
        }
    }

    /// Writes the appends that are buffered in memory to the segment file before their flush begins. The replica's lock
    /// is not held during the write.
    fn write_early(&self) {
        let state = self.state.lock();
        self.queued.write.set(false);
        let directory = self.directory();
        if state.availability != Availability::Online || directory.is_offline() {
            return;
        }
        let Some(write) = state.log.begin_early_write().transpose() else { return };
        drop(state);
        if let Err(error) = write.and_then(|write| write()) {
            directory.log_failed(&self.core, &error);
        }
    }

    /// Queues an urgent flush of this log.
    pub(super) fn queue_flush(self: &Arc<Self>) {
        self.queue_flush_with(FlushUrgency::Urgent);
    }

    pub(super) fn queue_flush_with(self: &Arc<Self>, urgency: FlushUrgency) {
        let is_new = self.queued.flush.claim();
        // Read the directory after setting the flag. A move first changes the directory and then clears the flag. With
        // this order, the flag never stays set for an entry in the old directory's queue.
        let directory = self.directory();
        if is_new {
            directory.flushes.push(Arc::clone(self));
        }
        if urgency == FlushUrgency::Urgent {
            wake_soon(directory, |directory| directory.flushes.wake(FlushUrgency::Urgent));
        } else if is_new {
            wake_soon(directory, |directory| directory.flushes.wake(FlushUrgency::Delayed));
        }
    }
}

impl FlushEntry for Arc<Partition> {
    fn on_periodic_flush_due(&self) -> bool {
        self.queued.periodic_flush.set(false);
        // Do not set `queued.flush`. The replica may have moved, and then this directory must not hold up its flushes.
        !self.queued.flush.is_set()
    }
}

/// A replica's offsets in the checkpoint files of its log directory.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Checkpoint {
    pub recovery_point: Offset,
    pub log_start_offset: Offset,
    pub high_watermark: Offset,
    pub compacted_upto: Offset,
    /// The `Log::generation` at the time when these offsets were read.
    pub generation: u64,
}

impl Checkpoint {
    pub fn entry(&self) -> CheckpointEntry {
        CheckpointEntry {
            recovery_point: Some(self.recovery_point),
            log_start_offset: Some(self.log_start_offset).filter(|offset| *offset > 0),
            compacted_upto: Some(self.compacted_upto).filter(|offset| *offset > 0),
            high_watermark: Some(self.high_watermark),
        }
    }
}

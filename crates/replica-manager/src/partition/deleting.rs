use std::sync::Arc;

use raftsman_log::{DeletedSegments, SEGMENTS_PER_STEP};
use raftsman_replication::{FollowerEvent, LeaderEvent};
use raftsman_settings::{Defaults, NodeSettings, node};
use raftsman_types::{LeaderEpoch, Offset, WallTime};
use tokio::sync::oneshot;

use super::cleanup::log_retention;
use super::core::Directory;
use super::{Availability, Partition, ReplicaState, Role};
use crate::activity::CheckedGuard;
use crate::disk::removals::Removal;
use crate::requests::waiters::CommitOutcome;
use crate::{DeleteRecordsError, RecordsDeleted};

/// On a full disk, smaller logs do not roll: each roll creates several KiB, so thousands would use up the reserve.
const MIN_BYTES_TO_ROLL_IF_FULL: u64 = 1 << 20;

/// The offset that means the high watermark in DeleteRecords requests.
const HIGH_WATERMARK: Offset = -1;

impl Partition {
    /// Moves the log start up to an offset, or to the high watermark if the offset is -1 (KIP-107).
    pub fn delete_records(self: &Arc<Self>, offset: Offset) -> Result<RecordsDeleted, DeleteRecordsError> {
        let state = self.state.lock();
        let leader_epoch = match &state.role {
            // Require recent contact with the controller. Without it, another broker may have become the leader, and
            // records deleted here could not be restored.
            Role::Leader(leader) if self.core.contact.is_live(self.core.now()) => leader.machine.leader_epoch(),
            _ => return Err(state.unavailable().into()),
        };
        if !self.settings.read().deletes_records {
            return Err(DeleteRecordsError::PolicyViolation);
        }
        let high_watermark = state.high_watermark;
        let before = if offset == HIGH_WATERMARK { high_watermark } else { offset };
        if before < 0 || before > high_watermark {
            return Err(DeleteRecordsError::OffsetOutOfRange { offset, high_watermark });
        }
        self.advance_start(state, RecordsDeleted { before, leader_epoch })
    }

    /// Advances a leader's log start offset. The caller ensures that the deleted records are committed.
    pub(super) fn advance_start(
        self: &Arc<Self>,
        mut state: CheckedGuard<'_, ReplicaState>,
        deleted: RecordsDeleted,
    ) -> Result<RecordsDeleted, DeleteRecordsError> {
        if state.log.config().is_tiered {
            return self.tiering().request_remote_start(deleted);
        }
        if let Err(error) = state.log.advance_log_start_offset(deleted.before, self.core.wall_time()) {
            self.directory().log_failed(&self.core, &error);
            return Err(DeleteRecordsError::Storage);
        }
        self.on_log_start_moved(&mut state);
        state.readers.wake();
        // Queue a flush, because advancing the log start offset may have created or removed segment files.
        drop(state);
        self.queue_flush();
        Ok(deleted)
    }

    /// Forgets producers that have been idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&self) {
        if let Some(cleanup) = self.cleanup(&mut self.state.lock()) {
            cleanup.expire_producers();
        }
    }

    /// Applies the topic's retention settings: rolls the active segment if it is due, and deletes old segments.
    /// Records are kept until they are committed and, in a tiered topic, copied to object storage.
    pub fn apply_retention(self: &Arc<Self>) {
        self.delete_segments_below_start();
        let mut total = DeletedSegments::default();
        let from = self.local_start();
        loop {
            let DeletedSegments { segments, bytes, expired } = self.retention_step();
            total.segments += segments;
            total.bytes += bytes;
            total.expired += expired;
            if segments < SEGMENTS_PER_STEP {
                break;
            }
        }
        if total.segments > 0 {
            log_retention(self, from..self.local_start(), total);
            // Queue the removal of the files now, because a full disk needs their space immediately.
            self.remove_deleted_files();
        }
    }

    /// Deletes a few segments that exceed the retention limits. Then hands the replica's lock to a waiting thread, if
    /// any, so that repeated steps do not starve other users of the lock.
    fn retention_step(self: &Arc<Self>) -> DeletedSegments {
        let mut state = self.state.lock();
        if state.availability != Availability::Online || state.leader_epoch == LeaderEpoch::NONE {
            return DeletedSegments::default();
        }
        let start = state.log.log_start_offset();
        let is_disk_full = self.directory().is_full();
        let may_roll = !is_disk_full || state.log.size_in_bytes() >= MIN_BYTES_TO_ROLL_IF_FULL;
        let rolled = if may_roll { state.log.roll_if_due(self.core.wall_time()) } else { Ok(false) };
        // Delete old segments even if rolling the active segment failed. The roll may have failed on a full disk, and
        // the deletion frees space.
        let deleted =
            self.cleanup(&mut state).map(|cleanup| cleanup.delete_old_segments(self, is_disk_full)).transpose();
        for error in rolled.as_ref().err().into_iter().chain(deleted.as_ref().err()) {
            self.directory().log_failed(&self.core, error);
        }
        self.on_log_start_moved(&mut state);
        if state.log.log_start_offset() != start {
            state.readers.wake();
        }
        state.unlock_fair();
        self.queue_flush();
        deleted.ok().flatten().unwrap_or_default()
    }

    /// Deletes the remaining segments below the log start offset, a few at a time.
    pub(super) fn delete_segments_below_start(self: &Arc<Self>) {
        loop {
            let mut state = self.state.lock_for_visit();
            if state.availability != Availability::Online || !state.log.has_segments_below_start() {
                return;
            }
            let deleted = state.log.delete_segments_below_start(self.core.wall_time());
            state.unlock_fair();
            self.queue_flush();
            if let Err(error) = deleted {
                return self.directory().log_failed(&self.core, &error);
            }
        }
    }

    /// Checks whether all live replicas have deleted the records below `deleted.before`. If so, returns
    /// `Ok(Ok(low_watermark))`. Otherwise returns `Ok(Err(receiver))`, and the receiver completes once they have.
    pub fn wait_for_deletion(
        &self,
        deleted: RecordsDeleted,
    ) -> Result<Result<Offset, oneshot::Receiver<CommitOutcome>>, DeleteRecordsError> {
        let mut state = self.state.lock();
        match &state.role {
            Role::Leader(leader) if leader.machine.leader_epoch() == deleted.leader_epoch => {
                let low_watermark = leader.machine.low_watermark();
                if low_watermark >= deleted.before {
                    return Ok(Ok(low_watermark));
                }
                Ok(Err(state.deletions.wait(deleted.before - 1)))
            }
            _ => Err(state.unavailable().into()),
        }
    }

    /// Whether every other live replica has deleted these records, so that the request waits only
    /// for this broker's disk.
    pub fn is_deleted_elsewhere(&self, deleted: RecordsDeleted) -> bool {
        match &self.state.lock().role {
            Role::Leader(leader) => leader.machine.followers_low_watermark() >= deleted.before,
            _ => false,
        }
    }

    /// Returns the low watermark, which is the smallest log start offset among the live replicas. Returns `None` if
    /// this broker does not lead the partition.
    pub fn low_watermark(&self) -> Option<Offset> {
        match &self.state.lock().role {
            Role::Leader(leader) => Some(leader.machine.low_watermark()),
            _ => None,
        }
    }

    /// Reports the log start offset to the replica's state machine and, on a leader, to the followers. Also queues a
    /// checkpoint if the new log start offset is not durable yet.
    pub(super) fn on_log_start_moved(self: &Arc<Self>, state: &mut ReplicaState) {
        let (log_start_offset, durable_log_start_offset) = (state.log.log_start_offset(), state.durable_start.offset());
        self.queue_log_start(state);
        match &mut state.role {
            Role::Idle => {}
            Role::Leader(leader) => {
                if std::mem::replace(&mut leader.sent_log_start, log_start_offset) != log_start_offset {
                    for (key, send_stream) in &leader.subscribers {
                        send_stream.on_watermark_moved(key.subscription);
                    }
                }
                self.step_leader(state, LeaderEvent::LogStartMoved { log_start_offset, durable_log_start_offset });
            }
            Role::Follower(_) => {
                let event = FollowerEvent::LogStartMoved { log_start_offset, durable_log_start_offset };
                self.step_follower(state, event, None);
            }
        }
    }

    fn queue_log_start(self: &Arc<Self>, state: &ReplicaState) {
        if state.durable_start.offset() >= state.log.log_start_offset() {
            return;
        }
        match self.is_start_independent(state) {
            true => self.core.housekeeping.log_start(Arc::clone(self)),
            false => self.queue_checkpoint(),
        }
    }

    /// Whether the log start offset can be checkpointed alone, without the recovery point and the other offsets. This
    /// can be false for a log that was just created or truncated. Such a log caps its checkpoint entries until all of
    /// them have been rewritten.
    fn is_start_independent(&self, state: &ReplicaState) -> bool {
        state.availability == Availability::Online
            && !self.is_future()
            && state.log.accepts_checkpointed_start(state.log.log_start_offset())
    }

    /// Returns the log start offset to checkpoint and the `Log::generation` that it belongs to. Returns `None` if the
    /// replica needs a checkpoint of all its offsets instead.
    pub fn start_to_checkpoint(&self, directory: &Arc<Directory>) -> Option<(Offset, u64)> {
        let state = self.state.lock_for_visit();
        (self.is_start_independent(&state) && Arc::ptr_eq(self.directory(), directory))
            .then(|| (state.log.log_start_offset(), state.log.generation()))
    }

    /// Records that the result of [`start_to_checkpoint`](Self::start_to_checkpoint) is on disk.
    pub fn on_start_checkpointed(self: &Arc<Self>, directory: &Arc<Directory>, (start, generation): (Offset, u64)) {
        let mut state = self.state.lock_for_visit();
        let is_same_log = state.log.generation() == generation && Arc::ptr_eq(self.directory(), directory);
        if is_same_log && state.availability == Availability::Online {
            state.durable_start.on_checkpointed(start);
            self.update_durable_log_start(&mut state);
        } else {
            self.queue_checkpoint();
        }
    }

    /// Updates the log start offset that would survive a crash. Two events can change it: a write of the checkpoint
    /// file, and the durable removal of the `recovery-point-cap` file, which overrides the checkpoint while it exists.
    pub(super) fn update_durable_log_start(self: &Arc<Self>, state: &mut ReplicaState) {
        if state.durable_start.update(&state.log) {
            self.on_log_start_moved(state);
        }
    }

    /// Advances a follower's log start offset to `to`, because the leader has deleted the records below it.
    pub(super) fn delete_with_leader(self: &Arc<Self>, state: &mut ReplicaState, to: Offset) -> Option<FollowerEvent> {
        if let Err(error) = state.log.advance_log_start_offset(to, self.core.wall_time()) {
            self.directory().log_failed(&self.core, &error);
            return None;
        }
        self.queue_log_start(state);
        self.queue_flush();
        state.readers.wake();
        Some(state.log_start_event())
    }

    /// Call this after the log was truncated or reset, which can invalidate the checkpointed log start offset. If it
    /// has, resets the durable offset to 0. Returns the event that reports the log start offset to the follower's
    /// state machine.
    pub(super) fn recheck_durable_log_start(self: &Arc<Self>, state: &mut ReplicaState) -> FollowerEvent {
        state.durable_start.recheck(&state.log);
        if state.log.log_start_offset() > 0 {
            self.queue_checkpoint();
        }
        state.readers.wake();
        state.log_start_event()
    }

    /// Queues the removal of the deleted segments whose `file.delete.delay.ms` has passed. If the disk is full, the
    /// delay is skipped, unless the operator has raised the setting above its default to keep the files.
    pub fn remove_deleted_files(&self) {
        let skips_delay = self.directory().is_full()
            && self.file_delete_delay() <= Defaults.interval(node::LOG_SEGMENT_DELETE_DELAY_MS);
        self.remove_files_due_by(if skips_delay { WallTime(i64::MAX) } else { self.core.wall_time() });
    }

    pub fn remove_files_due_by(&self, due_by: WallTime) {
        let mut state = self.state.lock_for_visit();
        for path in state.log.take_due_deletions(due_by) {
            self.directory().removals.add(Removal::File(self.at, path), self.core.now());
        }
    }
}

impl ReplicaState {
    fn log_start_event(&self) -> FollowerEvent {
        let log_start_offset = self.log.log_start_offset();
        let durable_log_start_offset = self.durable_start.offset();
        FollowerEvent::LogStartMoved { log_start_offset, durable_log_start_offset }
    }
}

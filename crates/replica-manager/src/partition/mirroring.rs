//! Writes to the leader replica of a mirror topic. Every write checks the mirror state under the replica's lock, so
//! records from the source cluster and from local clients never interleave.

use std::sync::Arc;

use bytes::BytesMut;
use raftsman_log::{Log, LogError, TransactionMarker};
use raftsman_metadata::LinkState;
use raftsman_records::{RecordBatch, patch_base_offset_and_epoch};
use raftsman_replication::IsrProposal;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset};

use super::{Partition, ReplicaState};
use crate::activity::CheckedGuard;
use crate::settings::TopicSettings;
use crate::{Acks, AppendError, Appended, MirrorChange, MirrorLog, RecordsDeleted};

/// The maximum bytes of mirrored batches in one log append. A larger batch is appended alone.
const APPEND_BYTES: u64 = 1 << 20;

impl Partition {
    pub(super) fn check_not_mirrored(&self, settings: &TopicSettings) -> Result<(), AppendError> {
        let Some(mirror) = &settings.mirror else { return Ok(()) };
        let message = mirror.rejection(&self.topic);
        Err(AppendError::Invalid { code: ErrorCode::PolicyViolation, message, records: Vec::new() })
    }

    /// Skips a local transaction's marker on a mirror topic. Returns a placeholder result, or `None` if the marker has
    /// to be written after all.
    ///
    /// Such markers arrive because a transaction can include a mirror topic even though the topic rejected its records.
    /// Writing the marker would shift the mirrored offsets, and returning an error would keep the transaction open.
    pub(super) fn skip_marker_in_mirror(
        &self,
        state: &ReplicaState,
        marker: &TransactionMarker,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<Appended>, AppendError> {
        let settings = self.settings.read();
        let Some(mirror) = &settings.mirror else { return Ok(None) };
        match state.log.transaction_start(marker.producer_id) {
            // In the state `Adopting`, an existing local topic is becoming a mirror, and nothing has been copied yet.
            // The open transaction therefore has local records, and needs its marker.
            Some(_) if mirror.state == LinkState::Adopting => Ok(None),
            Some(_) => self.check_not_mirrored(&settings).map(|()| None),
            None => Ok(Some(Appended {
                base_offset: -1,
                last_offset: -1,
                log_append_time_ms: -1,
                log_start_offset: state.start(),
                leader_epoch,
                duplicate: true,
                awaits_flush: false,
            })),
        }
    }

    pub fn mirror_log(&self) -> Option<MirrorLog> {
        let state = self.state.lock();
        let end = state.log.log_end_offset();
        let leader = &self.serving(&state)?.0.machine;
        Some(MirrorLog {
            leader_epoch: leader.leader_epoch(),
            mirror_epoch: self.settings.read().mirror.as_ref()?.epoch,
            start: state.start(),
            high_watermark: state.high_watermark,
            end,
            has_open_transaction: state.log.last_stable_offset() < end,
            was_compacted: !state.log.config().compact
                && state.tiered().is_none()
                && state.log.compacted_upto() > state.log.log_start_offset(),
            is_replicated: leader.followers_with(end).count() + 1 >= leader.isr().committed().len(),
        })
    }

    pub fn change_mirror(self: &Arc<Self>, based_on: MirrorLog, change: &MirrorChange) -> Result<(), AppendError> {
        match change {
            MirrorChange::Append(batches) => self.append_linked(based_on, batches),
            MirrorChange::AdvanceStart(offset) => {
                let state = self.lock_mirror(based_on, LinkState::follows)?;
                let deleted =
                    RecordsDeleted { before: state.high_watermark.min(*offset), leader_epoch: based_on.leader_epoch };
                // Deletion may be suspended, or this broker's metadata may be outdated. Skip the change then: the
                // source cluster's next response reports its log start offset again.
                if self.core.deletion_permit().is_some() {
                    self.advance_start(state, deleted).map_err(|_| AppendError::Storage)?;
                }
                Ok(())
            }
            MirrorChange::BeginAt(offset) => self.begin_at(based_on, *offset),
            MirrorChange::AbortTransactions => self.abort_transactions(based_on),
            MirrorChange::Rewind { common_end, to } => self.rewind(based_on, *common_end, *to),
        }
    }

    fn lock_mirror(
        &self,
        based_on: MirrorLog,
        allows: fn(LinkState) -> bool,
    ) -> Result<CheckedGuard<'_, ReplicaState>, AppendError> {
        let state = self.state.lock();
        let (leader_epoch, _) = self.writable_epoch(&state, Acks::Leader)?;
        let mirror_epoch = self.settings.read().mirror.as_ref().filter(|it| allows(it.state)).map(|it| it.epoch);
        let is_unchanged = leader_epoch == based_on.leader_epoch
            && mirror_epoch == Some(based_on.mirror_epoch)
            && state.log.log_end_offset() == based_on.end;
        if is_unchanged { Ok(state) } else { Err(AppendError::NotLeaderOrFollower) }
    }

    fn append_linked(
        self: &Arc<Self>,
        mut based_on: MirrorLog,
        mut batches: &[RecordBatch],
    ) -> Result<(), AppendError> {
        let max_bytes = self.settings.read().log.segment_bytes.min(APPEND_BYTES) as usize;
        while let Some(first) = batches.first() {
            let mut count = 1;
            let mut size = first.size_in_bytes();
            while let Some(next) = batches.get(count).filter(|next| size + next.size_in_bytes() <= max_bytes) {
                count += 1;
                size += next.size_in_bytes();
            }
            // Reject a batch that is too large to be replicated to the followers.
            if size > self.core.config.max_batch_bytes {
                let message = format!("a batch of {size} bytes exceeds socket.request.max.bytes: raise that setting");
                return Err(AppendError::Invalid { code: ErrorCode::MessageTooLarge, message, records: Vec::new() });
            }
            if !self.directory().has_space(size, true) {
                return Err(self.directory().disk_full_error());
            }
            let mut bytes = BytesMut::with_capacity(size);
            for batch in &batches[..count] {
                let position = bytes.len();
                bytes.extend_from_slice(batch.bytes());
                patch_base_offset_and_epoch(&mut bytes[position..], batch.base_offset(), based_on.leader_epoch);
            }
            let state = self.lock_mirror(based_on, LinkState::copies)?;
            let now = self.core.wall_time();
            let leadership = self.writable_epoch(&state, Acks::All)?;
            let appended =
                self.write(state, Acks::All, leadership, now, |log, _| log.append_copied(bytes.freeze(), now));
            self.count_appended(size, &appended);
            based_on.end = appended?.last_offset + 1;
            batches = &batches[count..];
        }
        Ok(())
    }

    fn begin_at(self: &Arc<Self>, based_on: MirrorLog, offset: Offset) -> Result<(), AppendError> {
        let mut state = self.lock_mirror(based_on, LinkState::copies)?;
        if state.start() != based_on.end || offset <= based_on.end {
            return Err(AppendError::NotLeaderOrFollower);
        }
        self.move_log_end(&mut state, based_on.leader_epoch, &|log| log.reset_to(offset))
    }

    fn rewind(self: &Arc<Self>, based_on: MirrorLog, common_end: Offset, to: Offset) -> Result<(), AppendError> {
        let mut state = self.lock_mirror(based_on, |state| state == LinkState::Truncating)?;
        if state.tiered().is_some_and(|remote| remote.next_offset() > to) {
            let message = "records in tiered storage cannot be truncated".to_owned();
            return Err(AppendError::Invalid { code: ErrorCode::PolicyViolation, message, records: Vec::new() });
        }
        if let Err(error) = self.quarantine_tail(&mut state, common_end) {
            self.directory().log_failed(&self.core, &error);
            return Err(AppendError::Storage);
        }
        self.move_log_end(&mut state, based_on.leader_epoch, &|log| truncate_committed(log, to))
    }

    /// Moves a mirror leader's log end by applying `change`, then resigns and requests a new leader epoch. When the
    /// followers subscribe in the new epoch, they detect that their logs differ from the leader's, and adjust them.
    fn move_log_end(
        self: &Arc<Self>,
        state: &mut ReplicaState,
        epoch: LeaderEpoch,
        change: &dyn Fn(&mut Log) -> Result<(), LogError>,
    ) -> Result<(), AppendError> {
        self.leave_role(state, &AppendError::NotLeaderOrFollower);
        // Record the epoch in the log, so that the replica cannot become leader again in the same epoch.
        let log = &mut state.log;
        let moved = change(log).and_then(|()| log.assign_epoch_start(epoch, log.log_end_offset()));
        state.rewrites.count_cut();
        state.high_watermark = state.log.log_end_offset();
        self.recheck_durable_log_start(state);
        let request = IsrProposal::for_epoch_above(epoch, epoch);
        state.epoch_request = Some(Box::new(request.clone()));
        self.core.isr_queue.push(Arc::clone(self), request);
        moved.inspect_err(|error| self.directory().log_failed(&self.core, error)).map_err(|_| AppendError::Storage)
    }

    /// Truncates a follower's log. If that may remove committed records from a log that may have been compacted, the
    /// whole log is emptied instead, so that it is copied again. Truncating would not bring back the older values that
    /// compaction dropped in favor of the removed records. Each replica decides this for itself, because replicas
    /// compact independently.
    pub(super) fn truncate_follower(&self, state: &mut ReplicaState, to: Offset) -> Result<(), LogError> {
        let was_committed = to < state.high_watermark.max(state.log.compacted_upto());
        if was_committed && self.core.image().mirrors.contains_key(&self.at.topic_id) {
            return truncate_committed(&mut state.log, to);
        }
        // After a crash, `was_committed` rests on checkpoints that can be older than the last compaction.
        let may_lose_records = |log: &Log| (was_committed && log.may_be_compacted()) || log.compaction_may_rely_on(to);
        if to < state.log.log_end_offset() && self.is_replaceable() && may_lose_records(&state.log) {
            // Restart at offset 0. If the leader's log starts later, the leader responds to the next subscription with
            // its log start offset and the producer states.
            return self.restart_log(state, 0, &[]);
        }
        state.log.truncate_to(to).map(drop)
    }

    fn abort_transactions(self: &Arc<Self>, mut based_on: MirrorLog) -> Result<(), AppendError> {
        let producers = self.lock_mirror(based_on, LinkState::aborts_transactions)?.log.active_producers();
        for producer in producers.iter().filter(|producer| producer.transaction_start >= 0) {
            let marker = TransactionMarker {
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                committed: false,
                coordinator_epoch: producer.coordinator_epoch.max(0),
                bumps_epoch: false,
            };
            let state = self.lock_mirror(based_on, LinkState::aborts_transactions)?;
            let now = self.core.wall_time();
            let leadership = self.writable_epoch(&state, Acks::All)?;
            let appended =
                self.write(state, Acks::All, leadership, now, |log, epoch| log.append_marker(&marker, epoch, now))?;
            based_on.end = appended.last_offset + 1;
        }
        Ok(())
    }
}

/// Truncates a mirror's log to `to`, or empties it so that it is copied again.
fn truncate_committed(log: &mut Log, to: Offset) -> Result<(), LogError> {
    if log.compaction_may_rely_on(to) { log.reset_to(0) } else { log.truncate_to(to).map(drop) }
}

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_conditions::Subject;
use raftsman_log::Log;
use raftsman_replication::{
    FollowerEvent, FollowerTrouble, IsrProposal, IsrResponse, Leader, LeaderEffect, LeaderEvent, LeaderSettings,
    LeadershipView, SubscribeRequest, SubscriptionKey,
};
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, TopicPartition};
use tokio::sync::oneshot;

use super::{Availability, LeaderRole, Partition, ReplicaState, Role};
use crate::AppendError;
use crate::disk::flush_queue::FlushUrgency;
use crate::partition::core::SendStream;
use crate::requests::waiters::CommitOutcome;

thread_local! {
    /// A reusable buffer for the effects of the leader's state machine, so that a step does not allocate.
    static EFFECTS: Cell<Vec<LeaderEffect>> = const { Cell::new(Vec::new()) };
}

impl Partition {
    /// Makes this replica the leader, or applies `view` if it already leads in that epoch. Returns false if the caller
    /// has to retry because disk space or file descriptors ran out.
    pub fn lead(self: &Arc<Self>, view: LeadershipView) -> bool {
        let mut state = self.state.lock();
        if state.availability != Availability::Online || view.leader_epoch < state.leader_epoch {
            return true;
        }
        if let Role::Leader(leader) = &state.role
            && leader.machine.leader_epoch() == view.leader_epoch
        {
            let view = self.prepare_to_lead(&mut state, view);
            self.step_leader(&mut state, LeaderEvent::ViewChanged(view));
            return true;
        }
        state.leader_epoch = view.leader_epoch;
        self.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        if state.latest_epoch() >= view.leader_epoch {
            // This replica cannot lead in this epoch, because its log already has the epoch or a later one. Other
            // replicas may have records of that epoch which are missing from this log.
            self.request_higher_epoch(&mut state);
        } else if let Err(error) = self.tiering().continue_remote_log(&mut state, view.recovering) {
            self.directory().log_failed(&self.core, &error);
            return !error.is_transient();
        } else if !state.begin_restoring() {
            self.begin_leading(&mut state, view);
        }
        drop(state);
        self.queue_flush();
        self.tiering().queue_copier();
        true
    }

    fn begin_leading(self: &Arc<Self>, state: &mut ReplicaState, view: LeadershipView) {
        let epoch = view.leader_epoch;
        let view = self.prepare_to_lead(state, view);
        let end = state.log.log_end_offset();
        if let Err(error) = state.log.assign_epoch_start(epoch, end) {
            self.directory().fail(&self.core, &error);
            return;
        }
        let settings = LeaderSettings {
            replica_lag_time_max: self.core.config.replica_lag_time_max,
            follower_silence: 2 * self.core.config.session_timeout,
        };
        // Clamp the flush target to the log end, because a cluster link may have truncated the log below the target.
        state.clamp_flush_target();
        let position = state.position();
        let high_watermark = state.high_watermark;
        let mut effects = Vec::new();
        let now = self.core.now();
        let machine = Leader::new(settings, self.core.me(), view, position, high_watermark, now, &mut effects);
        tracing::debug!(partition = %self.name(), %epoch, start = end, "leads");
        let producer_wait = self.repair().begin_producer_wait(&state.log);
        state.role = Role::Leader(LeaderRole { machine, subscribers: Vec::new(), sent_log_start: 0, producer_wait });
        self.apply_leader_effects(state, effects);
        self.on_log_start_moved(state);
        self.tiering().follow_remote_start(state);
    }

    /// Returns the problem on the follower's side, if any, that keeps it out of this leader's ISR.
    pub fn follower_trouble(&self, follower: BrokerId) -> Option<FollowerTrouble> {
        let Role::Leader(leader) = &self.state.lock().role else { return None };
        leader.machine.follower_trouble(follower, self.core.now())
    }

    /// Returns a receiver that completes when `last_offset` is committed, or `None` if it is already committed.
    pub fn wait_for_commit(
        &self,
        leader_epoch: LeaderEpoch,
        last_offset: Offset,
    ) -> Result<Option<oneshot::Receiver<CommitOutcome>>, AppendError> {
        let state = self.state.lock();
        match &state.role {
            Role::Leader(leader) if leader.machine.leader_epoch() == leader_epoch => {
                if state.high_watermark > last_offset {
                    return Ok(None);
                }
                if !self.may_wait(leader) {
                    return Err(AppendError::NotLeaderOrFollower);
                }
                if leader.machine.check_append().is_err() {
                    return Err(AppendError::NotEnoughReplicasAfterAppend);
                }
                Ok(Some(self.commits.lock().wait(last_offset)))
            }
            _ => Err(state.unavailable().into()),
        }
    }

    /// Handles a follower's subscription. The leader checks the epochs, but does not require contact with a controller,
    /// so that followers can reconnect during a controller outage.
    pub fn subscribe(
        self: &Arc<Self>,
        send_stream: &Arc<SendStream>,
        request: SubscribeRequest,
        last_batch: Option<pb::BatchIdentity>,
    ) {
        let mut state = self.state.lock();
        let log_start_offset = state.log.log_start_offset();
        self.lose_earlier_streams(&mut state, request.key);
        let is_online = state.availability == Availability::Online;
        // To accept a subscription, the leader compares the follower's last batch with its own copy. If that copy must
        // first be loaded from disk, the leader rejects the subscription and the follower retries.
        let is_ready = is_online
            && matches!(state.role, Role::Leader(_))
            && (last_batch.is_none() || self.prepare_batch_before(&mut state, request.log_end_offset));
        let gap_end = is_ready.then(|| self.gap_at_divergence(&state.log, &request));
        let (Some(leader), Some(Ok(gap_end))) = (state.leader_mut(), gap_end) else {
            send_stream.reject(request.key.subscription, ErrorCode::NotLeaderOrFollower, log_start_offset);
            return;
        };
        leader.subscribers.push((request.key, Arc::clone(send_stream)));
        let epoch_end = self.common_epoch_end(&mut state, &request, last_batch);
        self.step_leader(&mut state, LeaderEvent::Subscribed { request, log_start_offset, epoch_end, gap_end });
    }

    pub fn on_unsubscribe(self: &Arc<Self>, key: SubscriptionKey) {
        let mut state = self.state.lock();
        if let Role::Leader(leader) = &mut state.role {
            leader.subscribers.retain(|(other, _)| *other != key);
            self.step_leader(&mut state, LeaderEvent::Unsubscribed { key });
        }
    }

    /// Handles a follower that ended its subscription because its disk is full.
    pub fn on_follower_disk_full(self: &Arc<Self>, key: SubscriptionKey) {
        let mut state = self.state.lock();
        if matches!(state.role, Role::Leader(_)) {
            self.step_leader(&mut state, LeaderEvent::FollowerDiskFull { key });
        }
    }

    /// Handles the outcome of an AlterPartition request, which may be that the controller did not respond.
    pub fn on_isr_response(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        partition_epoch: PartitionEpoch,
        response: IsrResponse,
    ) {
        let mut state = self.state.lock();
        if let Role::Leader(leader) = &state.role
            && leader.machine.leader_epoch() == leader_epoch
        {
            self.step_leader(&mut state, LeaderEvent::IsrResponse { partition_epoch, response });
        } else if state.epoch_request.is_some() && self.queued.housekeeping.claim() {
            // Schedule a tick, which repeats the request for a higher leader epoch until the metadata has one.
            self.core.housekeeping.leader(Arc::clone(self));
        }
    }

    /// Runs the replica's timers. A move between log directories temporarily freezes the flushed offset that the
    /// replica reports. This ends a freeze that has lasted too long. It also repeats a pending request for a higher
    /// leader epoch, ticks the replica's state machine, and schedules a flush of any unflushed records.
    pub fn tick(self: &Arc<Self>) {
        let mut state = self.state.lock();
        self.queued.housekeeping.set(false);
        self.as_move_source().check_held_flushes(&mut state);
        if let Some(request) = state.epoch_request.as_deref() {
            self.core.isr_queue.push(Arc::clone(self), request.clone());
        }
        if matches!(state.role, Role::Leader(_)) {
            self.step_leader(&mut state, LeaderEvent::Tick);
        } else if matches!(state.role, Role::Follower(_)) {
            self.step_follower(&mut state, FollowerEvent::Tick, None);
        }
        if state.log.flushed_offset() < state.log.log_end_offset() {
            self.flush_in_time(state, self.core.wall_time(), FlushUrgency::Urgent);
        }
    }

    pub(super) fn step_leader(self: &Arc<Self>, state: &mut ReplicaState, event: LeaderEvent) {
        let Role::Leader(leader) = &mut state.role else { return };
        let mut effects = EFFECTS.take();
        let was_superseded = leader.machine.is_superseded();
        leader.machine.step(self.core.now(), event, &mut effects);
        if leader.machine.is_superseded() && !was_superseded {
            // Wake the consumers, so that they look for the new leader even before this broker's metadata names it.
            state.readers.wake();
        }
        self.apply_leader_effects(state, effects);
    }

    fn apply_leader_effects(self: &Arc<Self>, state: &mut ReplicaState, mut effects: Vec<LeaderEffect>) {
        let Role::Leader(leader) = &mut state.role else { return };
        let mut gone = None;
        for effect in effects.drain(..) {
            match effect {
                LeaderEffect::Accept { key, from } => {
                    if let Some(send_stream) = leader.subscriber(key)
                        && !send_stream.accept(key.subscription, self, from)
                    {
                        gone = Some(key);
                    }
                }
                LeaderEffect::Diverge { key, epoch, end_offset } => {
                    if let Some(send_stream) = leader.end(key) {
                        send_stream.diverge(key.subscription, epoch, end_offset);
                    }
                }
                LeaderEffect::Reject { key, error, log_start_offset: start } => {
                    if let Some(send_stream) = leader.end(key) {
                        let producers = producers_for(&state.log, error, start);
                        send_stream.reject_with_producers(key.subscription, error, start, producers, Some(0));
                    }
                }
                LeaderEffect::Recopy { key, compacted_upto } => {
                    if let Some(send_stream) = leader.end(key) {
                        self.request_recopy(&state.log, &send_stream, key, compacted_upto);
                    }
                }
                LeaderEffect::Forget { key } => {
                    if let Some(send_stream) = leader.end(key) {
                        send_stream.forget(key.subscription);
                    }
                }
                LeaderEffect::HighWatermarkAdvanced { to } => {
                    assert!(to >= state.high_watermark, "high watermark fell from {} to {to}", state.high_watermark);
                    state.high_watermark = to;
                    state.log.on_high_watermark_updated(to);
                    // Wake the readers before acknowledging the writes. A fetch that is sent after an acknowledgement
                    // must already find the partition marked as changed.
                    state.readers.wake();
                    self.commits.lock().complete_committed(to);
                    for (key, send_stream) in &leader.subscribers {
                        send_stream.on_watermark_moved(key.subscription);
                    }
                }
                LeaderEffect::LowWatermarkMoved { to } => state.deletions.complete_committed(to),
                LeaderEffect::TooFewInSync => {
                    self.commits.lock().fail(&AppendError::NotEnoughReplicasAfterAppend);
                    leader.subscribers.iter().for_each(|(_, send_stream)| send_stream.check_waiting());
                }
                LeaderEffect::AlterPartition(proposal) => {
                    // The high watermark now waits for the proposed ISR members too, so stop throttling replication to
                    // them.
                    for send_stream in leader.send_streams_of(&proposal) {
                        send_stream.check_throttled();
                    }
                    self.core.isr_queue.push(Arc::clone(self), proposal);
                }
            }
        }
        EFFECTS.set(effects);
        if let Some(key) = gone {
            leader.subscribers.retain(|(other, _)| *other != key);
            return self.step_leader(state, LeaderEvent::Unsubscribed { key });
        }
        if leader.machine.needs_tick() && self.queued.housekeeping.claim() {
            self.core.housekeeping.leader(Arc::clone(self));
        }
    }

    pub(super) fn stop_leading(&self, leader: LeaderRole) {
        for (key, send_stream) in leader.subscribers {
            send_stream.reject(key.subscription, ErrorCode::NotLeaderOrFollower, 0);
        }
    }

    /// The name for log lines: `<topic>-<partition>`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.at.partition)
    }

    pub fn subject(&self) -> Subject {
        Subject::Partition(TopicPartition { topic: self.topic.clone(), partition: self.at.partition })
    }
}

impl LeaderRole {
    pub(super) fn subscriber(&self, key: SubscriptionKey) -> Option<&Arc<SendStream>> {
        self.subscribers.iter().find(|(other, _)| *other == key).map(|(_, send_stream)| send_stream)
    }

    /// The streams of the proposed in-sync replicas.
    fn send_streams_of<'a>(&'a self, proposal: &'a IsrProposal) -> impl Iterator<Item = &'a Arc<SendStream>> {
        let joins = |broker| proposal.new_isr.iter().any(|(id, _)| *id == broker);
        self.subscribers.iter().filter(move |(key, _)| joins(key.broker)).map(|(_, send_stream)| send_stream)
    }

    fn end(&mut self, key: SubscriptionKey) -> Option<Arc<SendStream>> {
        let position = self.subscribers.iter().position(|(other, _)| *other == key)?;
        Some(self.subscribers.swap_remove(position).1)
    }
}

impl ReplicaState {
    fn leader_mut(&mut self) -> Option<&mut LeaderRole> {
        if let Role::Leader(leader) = &mut self.role { Some(leader) } else { None }
    }
}

/// Returns the producer states for a follower that has to reset its log to `log_start_offset`; empty unless `error` is
/// `OffsetOutOfRange`. The follower needs them to detect a producer's retry of a batch that was already deleted.
pub(super) fn producers_for(log: &Log, error: ErrorCode, log_start_offset: Offset) -> Bytes {
    if error == ErrorCode::OffsetOutOfRange { log.producers_below(log_start_offset) } else { Bytes::new() }
}

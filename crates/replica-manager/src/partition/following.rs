use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_records::split_batches;
use raftsman_replication::{Durability, Follower, FollowerEffect, FollowerEvent};
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset};
use smallvec::SmallVec;

use super::{Availability, FollowerRole, Partition, ReplicaState, Role};
use crate::AppendError;
use crate::disk::flush_queue::FlushUrgency;
use crate::incidents::Incident;
use crate::partition::core::FetchStream;

/// A stack of pending events: the last element is handled first.
type Events = SmallVec<FollowerEvent, 2>;

thread_local! {
    /// A reusable buffer for the effects of the follower's state machine, so that a step does not allocate.
    static EFFECTS: Cell<Vec<FollowerEffect>> = const { Cell::new(Vec::new()) };
}

impl Partition {
    /// Makes this replica follow `leader` over `stream`. If it already does so in `epoch`, only applies `durability`.
    /// Returns false if the caller has to retry because disk space or file descriptors ran out.
    pub fn follow(
        self: &Arc<Self>,
        leader: BrokerId,
        epoch: LeaderEpoch,
        durability: Durability,
        stream: &Arc<FetchStream>,
    ) -> bool {
        let mut state = self.state.lock();
        if state.availability != Availability::Online || epoch < state.leader_epoch {
            return true;
        }
        if let Role::Follower(follower) = &mut state.role
            && follower.machine.leader_epoch() == epoch
            && Arc::ptr_eq(&follower.stream, stream)
        {
            follower.machine.set_durability(durability);
            self.prepare_acks(&mut state, durability);
            return true;
        }
        state.leader_epoch = epoch;
        self.leave_role(&mut state, &AppendError::NotLeaderOrFollower);
        if state.repair.is_withdrawn() {
            return true;
        }
        if state.latest_epoch() > epoch {
            // The log's latest leader epoch is newer than the one in the metadata. If no record was written in that
            // epoch, truncating at the log end drops the epoch from the epoch cache and removes no records.
            let end = state.log.log_end_offset();
            if let Err(error) = state.log.truncate_to(end) {
                self.directory().log_failed(&self.core, &error);
                return !error.is_transient();
            }
        }
        if state.latest_epoch() > epoch {
            self.request_higher_epoch(&mut state);
            return true;
        }
        self.prepare_acks(&mut state, durability);
        let epochs = (state.latest_epoch(), state.last_record_epoch());
        let machine = Follower::new(leader, epoch, durability, state.position(), epochs, state.high_watermark);
        tracing::debug!(partition = %self.name(), %leader, %epoch, "follows");
        state.role = Role::Follower(FollowerRole { machine, stream: Arc::clone(stream), is_behind_compaction: false });
        self.on_log_start_moved(&mut state);
        if stream.add(self) {
            self.step_follower(&mut state, FollowerEvent::Connected, None);
        }
        drop(state);
        self.queue_flush();
        true
    }

    /// Passes a connect, disconnect or tick event to the follower's state machine. Returns whether the follower waits
    /// to retry, and so needs another `FollowerEvent::Tick`.
    pub fn on_stream_event(self: &Arc<Self>, stream: &Arc<FetchStream>, event: FollowerEvent) -> bool {
        let mut state = self.state.lock();
        if state.follows_over(stream) {
            self.step_follower(&mut state, event, None);
        }
        matches!(&state.role, Role::Follower(follower) if follower.machine.waits())
    }

    /// Handles records from the leader. Returns whether the follower now waits to retry, and so needs a
    /// `FollowerEvent::Tick`.
    pub fn on_data(self: &Arc<Self>, stream: &Arc<FetchStream>, data: pb::Data) -> bool {
        let mut state = self.state.lock();
        if !state.follows_over(stream) {
            return false;
        }
        self.core.metrics.replicated_in.add(data.records.len() as u64);
        if data.previous_offset < data.high_watermark {
            self.core.catch_up.on_copied(self.core.now());
        }
        state.compaction.on_replicated_offset(data.replicated_offset);
        let event = FollowerEvent::Data {
            subscription: data.subscription,
            previous_offset: data.previous_offset,
            previous_epoch: LeaderEpoch(data.previous_epoch),
            high_watermark: data.high_watermark,
            log_start_offset: data.log_start_offset,
        };
        self.step_follower(&mut state, event, Some(data.records));
        state.raise_flush_target(data.flush_target);
        let waits = matches!(&state.role, Role::Follower(follower) if follower.machine.waits());
        let now = self.core.wall_time();
        // The flush is always urgent, because a follower cannot tell whether a producer is waiting for its ack.
        self.flush_in_time(state, now, FlushUrgency::Urgent);
        waits
    }

    /// Handles the leader's response to a subscription, or a watermark update from the leader. Returns whether the
    /// follower now waits to retry, and so needs a `FollowerEvent::Tick`.
    pub fn on_subscription_state(self: &Arc<Self>, stream: &Arc<FetchStream>, response: pb::SubscriptionState) -> bool {
        use pb::subscription_state::State as Reply;
        let mut state = self.state.lock();
        if !state.follows_over(stream) {
            return false;
        }
        let subscription = response.subscription;
        let mut producers = None;
        let event = match response.state {
            Some(Reply::Diverging(diverging)) => {
                let epoch = LeaderEpoch(diverging.epoch);
                let leader_end = diverging.end_offset;
                FollowerEvent::Diverging { subscription, leader_end, own: state.log.end_offset_for(epoch) }
            }
            Some(Reply::Rejected(rejected)) => {
                let committed = state.high_watermark;
                if let Role::Follower(follower) = &mut state.role {
                    follower.is_behind_compaction = rejected.compacted_upto.is_none_or(|upto| committed <= upto);
                }
                producers = Some(rejected.producers);
                let error = error_code(rejected.error_code);
                let log_start_offset = rejected.log_start_offset;
                let compacted_upto = rejected.compacted_upto.unwrap_or(0);
                FollowerEvent::Rejected { subscription, error, log_start_offset, compacted_upto }
            }
            Some(Reply::Watermarks(pb::Watermarks { high_watermark, log_start_offset, replicated_offset })) => {
                state.compaction.on_replicated_offset(replicated_offset);
                FollowerEvent::Watermark { subscription, high_watermark, log_start_offset }
            }
            // Ignore an unknown message type, which a leader of a newer release may send. This cannot stall the
            // follower: it knows the responses to all requests that it sends.
            None => return false,
        };
        self.step_follower(&mut state, event, producers);
        let waits = matches!(&state.role, Role::Follower(follower) if follower.machine.waits());
        // A truncation may have invalidated a flush in progress, so check whether another flush is needed.
        let unflushed = state.log.flushed_offset() < state.log.log_end_offset();
        let flush = unflushed && state.wants_flush(self.core.wall_time());
        drop(state);
        if flush {
            self.queue_flush();
        }
        waits
    }

    /// Steps the follower's state machine and carries out its effects, some of which cause further steps. `payload`
    /// holds the bytes that came with the event: records, or the producer states that the leader sent with a rejection.
    // tidy: long because one match handles every effect of the state machine
    pub(super) fn step_follower(
        self: &Arc<Self>,
        state: &mut ReplicaState,
        event: FollowerEvent,
        mut payload: Option<Bytes>,
    ) {
        let committed = if let FollowerEvent::Data { high_watermark, .. } = event { high_watermark } else { 0 };
        let mut events = Events::from([event]);
        let mut effects = EFFECTS.take();
        while let Some(event) = events.pop() {
            let Role::Follower(FollowerRole { machine, stream, .. }) = &mut state.role else { return };
            machine.step(self.core.now(), event, &mut effects);
            let leader = machine.leader();
            let leader_epoch = machine.leader_epoch();
            let stream = Arc::clone(stream);
            for effect in effects.drain(..) {
                match effect {
                    FollowerEffect::Subscribe { log_end_offset, last_epoch, flushed_offset, log_start_offset } => {
                        // Write the buffered records to the file before subscribing. The subscription reports the log
                        // end offset, and the leader assumes that all records below that offset are written.
                        if !self.write_out(state) {
                            // The follower subscribes later. On a full disk, a quick retry would only repeat the write.
                            let is_full = self.directory().is_full();
                            events.push(if is_full { FollowerEvent::DiskFull } else { FollowerEvent::AppendRejected });
                            continue;
                        }
                        let position = (log_end_offset, last_epoch, flushed_offset);
                        let last_batch = self.batch_before(state, log_end_offset);
                        let subscription = stream.subscribe(self, leader_epoch, position, log_start_offset, last_batch);
                        events.push(FollowerEvent::SubscriptionAssigned { subscription });
                    }
                    FollowerEffect::Append => {
                        let records = payload.take().unwrap_or_default();
                        events.extend(self.append_from_leader(state, leader_epoch, records, committed));
                    }
                    // Postpone the truncation while the disk is unresponsive. It would block the replication stream,
                    // which also serves replicas in other log directories.
                    FollowerEffect::Truncate { .. } | FollowerEffect::Restart { .. } if self.is_disk_unresponsive() => {
                        events.push(FollowerEvent::AppendRejected);
                    }
                    FollowerEffect::Truncate { to } | FollowerEffect::Restart { at: to }
                        if self.would_lose_all(state, to) =>
                    {
                        self.leave_role(state, &AppendError::NotLeaderOrFollower);
                        return self.core.housekeeping.diverged(self);
                    }
                    FollowerEffect::Truncate { to } => events.extend(self.follow_truncation(state, leader, to)),
                    FollowerEffect::Restart { at } => {
                        let (start, end) = (state.log.log_start_offset(), state.log.log_end_offset());
                        if start < end {
                            let example = || format!("{} from offsets {start}..{end} to {at}", self.name());
                            self.core.incident(Incident::Restarted { leader }, example);
                        }
                        let producers = payload.take().unwrap_or_default();
                        let done = self.restart_log(state, at, &producers);
                        events.extend(self.on_truncated(state, done));
                    }
                    FollowerEffect::Ack { subscription, written_offset, flushed_offset, log_start_offset } => {
                        // Do not ack buffered records as written, because a crash of this process would lose them.
                        let written_offset = written_offset.min(state.log.written_offset());
                        stream.ack(pb::Ack { subscription, written_offset, flushed_offset, log_start_offset });
                    }
                    FollowerEffect::ReportDiskFull { subscription } => stream.report_disk_full(subscription),
                    FollowerEffect::CheckDisk => events.push(self.check_disk()),
                    FollowerEffect::HighWatermarkAdvanced { to } => {
                        state.high_watermark = to;
                        state.log.on_high_watermark_updated(to);
                        state.readers.wake();
                    }
                    FollowerEffect::AdvanceLogStart { to } => events.extend(self.delete_with_leader(state, to)),
                }
            }
        }
        EFFECTS.set(effects);
        // Schedule a housekeeping tick if the follower waits to retry. `FollowerConnection` retries sooner than that
        // tick, but only knows of the waits that the connection's own events have caused.
        let waits = matches!(&state.role, Role::Follower(follower) if follower.machine.waits());
        if waits && self.queued.housekeeping.claim() {
            self.core.housekeeping.leader(Arc::clone(self));
        }
    }

    /// Whether truncating to `to` would remove all committed records, although the leader has not deleted
    /// them. This happens when an empty replica has won an unclean election.
    fn would_lose_all(&self, state: &ReplicaState, to: Offset) -> bool {
        let start = state.log.log_start_offset();
        to <= start
            && start < state.high_watermark
            && matches!(&state.role, Role::Follower(follower) if !follower.is_behind_compaction)
            && self.is_replaceable()
    }

    /// Whether this replica can be replaced with an empty one: the partition has a leader, and this broker is in
    /// neither the ISR nor the ELR.
    pub fn is_replaceable(&self) -> bool {
        let image = self.core.image();
        image
            .partition(self.at)
            .is_some_and(|state| state.leader.is_some() && !state.holders().contains(&self.core.me()))
    }

    fn follow_truncation(self: &Arc<Self>, state: &mut ReplicaState, leader: BrokerId, to: Offset) -> Events {
        // While the log has unrepaired corruption, postpone a truncation that removes records. The position at which to
        // truncate may be inside the corrupt data.
        if to < state.log.log_end_offset() && self.core.findings.has_any(self.at) {
            return Events::from([FollowerEvent::AppendRejected]);
        }
        self.report_truncation(state, leader, to);
        let done = self.truncate_to_leader(state, to);
        self.on_truncated(state, done)
    }

    fn report_truncation(&self, state: &ReplicaState, leader: BrokerId, to: Offset) {
        let end = state.log.log_end_offset();
        // Report only a truncation that removes records. One at the log end only drops leader epochs that have none.
        if to < end {
            let is_rewound = self.settings.read().mirror.as_ref().is_some_and(|it| it.state.is_rewinding());
            let incident = Incident::Truncated { leader, committed: to < state.high_watermark && !is_rewound };
            self.core.incident_in(self.at, incident, || format!("{} from offset {end} to {to}", self.name()));
        }
    }

    fn is_disk_unresponsive(&self) -> bool {
        self.directory().disk.is_unresponsive()
    }

    fn check_disk(&self) -> FollowerEvent {
        // Resume replication only when the disk has enough free space for client writes. With less free space, the next
        // record would fill the disk again.
        let has_space = self.directory().has_space(1, true) && !self.waits_for_quarantine();
        if has_space { FollowerEvent::DiskHasSpace } else { FollowerEvent::DiskFull }
    }

    /// Whether this replica is a new copy that has to wait until the quarantined old replica has been trimmed to free
    /// disk space. The new copy would otherwise fill the disk, and stop the writes to all other partitions.
    fn waits_for_quarantine(&self) -> bool {
        let directory = self.directory();
        directory.quarantine.awaits_trimming(self.at, self.core.now())
            && self.is_replaceable()
            && directory.is_short_of(0)
    }

    fn append_from_leader(
        self: &Arc<Self>,
        state: &mut ReplicaState,
        leader_epoch: LeaderEpoch,
        records: Bytes,
        committed: Offset,
    ) -> Events {
        if let Err(reason) = check(&records, leader_epoch) {
            tracing::error!(partition = %self.name(), "rejecting records from the leader, and fetching them again: {reason}");
            return Events::from([FollowerEvent::AppendRejected]);
        }
        if !self.directory().has_space(records.len(), false) || self.waits_for_quarantine() {
            return Events::from([FollowerEvent::DiskFull]);
        }
        let defers = state.durability() == Durability::Flushed;
        state.log.defer_writes(defers);
        let generation = state.log.generation();
        let write = self.directory().disk.begin_write(self.core.now());
        let written = state.log.append_catching_up(records, committed, self.core.wall_time());
        drop(write);
        match written {
            Ok(_) => {
                let appended = FollowerEvent::Appended {
                    log_end_offset: state.log.log_end_offset(),
                    last_epoch: state.latest_epoch(),
                };
                // A batch cannot be split. If the leader's log start offset is inside the first batch, the append has
                // reset this log to begin at that batch's base offset. Such a reset shows as a new log generation.
                let begun_anew = state.log.generation() != generation;
                // The caller pops events from the end of the list, so `appended` is handled first.
                begun_anew.then(|| self.recheck_durable_log_start(state)).into_iter().chain([appended]).collect()
            }
            Err(raftsman_log::AppendError::Storage(error)) if error.is_transient() => {
                let put_off = match error.is_out_of_space() {
                    true => {
                        self.directory().out_of_space();
                        FollowerEvent::DiskFull
                    }
                    false => {
                        self.core.ran_out_of_files(&error);
                        FollowerEvent::AppendRejected
                    }
                };
                let begun_anew = state.log.generation() != generation;
                // Before the write failed, the append may have reset the log to start at the batch's base offset. The
                // log is then empty, so its durable start offset and the high watermark must be updated.
                let moved = begun_anew.then(|| self.recheck_durable_log_start(state));
                state.high_watermark = state.high_watermark.min(state.log.log_end_offset());
                [put_off].into_iter().chain(moved).collect()
            }
            Err(error @ raftsman_log::AppendError::Storage(_)) => {
                self.directory().fail(&self.core, &error);
                Events::new()
            }
            Err(error) => {
                tracing::error!(partition = %self.name(), "rejecting records from the leader, and fetching them again: {error}");
                Events::from([FollowerEvent::AppendRejected])
            }
        }
    }

    fn on_truncated(self: &Arc<Self>, state: &mut ReplicaState, done: Result<(), raftsman_log::LogError>) -> Events {
        match done {
            // The truncation ran out of file descriptors and left the log unchanged. The follower subscribes again
            // later and the leader reports the divergence again, which retries the truncation.
            Err(error) if error.is_out_of_files() => {
                self.core.ran_out_of_files(&error);
                return Events::from([FollowerEvent::AppendRejected]);
            }
            // The truncation failed on a full disk and left the log unchanged. Once the disk has space, the follower
            // subscribes again and the leader reports the divergence again, which retries the truncation.
            Err(error) if error.is_out_of_space() => {
                tracing::warn!(partition = %self.name(), "cannot truncate the log while the disk is full: {error}");
                self.directory().out_of_space();
                return Events::from([FollowerEvent::DiskFull]);
            }
            // The log is unchanged, and the truncation is retried in the same way until the segment is repaired.
            Err(raftsman_log::LogError::Storage(error)) if error.is_unreadable() => {
                self.on_read_error(&error.into());
                return Events::from([FollowerEvent::AppendRejected]);
            }
            Err(error) => {
                self.directory().fail(&self.core, &error);
                return Events::new();
            }
            Ok(()) => self.report_corrupt_segments(&state.log),
        }
        state.rewrites.count_cut();
        // Raise the flush target, because the truncation may have invalidated the flush that began with this leader
        // epoch. The leader may be waiting for that flush, and sends its flush target only together with records.
        state.raise_flush_target(Offset::MAX);
        let log = state.position();
        // Count an emptied log as a replacement of its segments. The log is refilled with the leader's batches, which
        // may be compacted differently.
        if log.start == log.end {
            state.rewrites.count_swap();
        }
        state.high_watermark = state.high_watermark.clamp(log.start, log.end);
        let last_epoch = state.latest_epoch();
        let last_record_epoch = state.last_record_epoch();
        // The caller pops events from the end of the list, so the last event here is handled first.
        Events::from([
            self.recheck_durable_log_start(state),
            FollowerEvent::Truncated { log, last_epoch, last_record_epoch },
        ])
    }
}

impl ReplicaState {
    fn follows_over(&self, stream: &Arc<FetchStream>) -> bool {
        self.availability == Availability::Online
            && matches!(&self.role, Role::Follower(follower) if Arc::ptr_eq(&follower.stream, stream))
    }
}

/// Checks that `records` consists of whole batches whose epochs are at most `leader_epoch`. The log
/// verifies the checksums later.
fn check(records: &Bytes, leader_epoch: LeaderEpoch) -> Result<(), String> {
    for batch in split_batches(records.clone(), false) {
        let batch = batch.map_err(|e| e.to_string())?;
        let epoch = batch.header().partition_leader_epoch;
        if epoch > leader_epoch {
            return Err(format!(
                "the batch at offset {} has epoch {epoch:?}, later than the leader's",
                batch.base_offset()
            ));
        }
    }
    Ok(())
}

fn error_code(code: i32) -> ErrorCode {
    i16::try_from(code).map_or(ErrorCode::UnknownServerError, ErrorCode::from_code)
}

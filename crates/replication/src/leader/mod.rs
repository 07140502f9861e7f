//! The state machine of a partition's leader.

mod compaction;
mod confirmation;
mod effect;
mod event;
mod flush_report;
mod progress;
mod proposals;

use std::time::Duration;

use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, Offset};

pub use confirmation::FollowerConfirmation;
pub use effect::{IsrProposal, LeaderEffect};
pub use event::{IsrResponse, LeaderEvent, LeadershipView, ReplicaView, SubscribeRequest, SubscriptionKey};
pub use proposals::FollowerTrouble;

use crate::epochs::{self, LeaderLog, LogComparison, LogEnd};
use crate::isr::Isr;
use crate::{Durability, LogPosition, high_watermark};
use progress::ReplicaProgress;

/// The log start offset of a replica that has not reported one yet. Kafka also uses -1.
const UNKNOWN_START: Offset = -1;

/// How long to wait before an ISR change is proposed again.
const ISR_RETRY: Duration = Duration::from_millis(200);
/// How long the controller may still apply an AlterPartition request that got no response.
pub const ISR_REQUEST_LIFETIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
pub struct LeaderSettings {
    /// How long an in-sync follower may stay behind the log end (`replica.lag.time.max.ms`).
    pub replica_lag_time_max: Duration,
    /// How long records may wait for a follower whose stream has broken, if the ISR can spare the follower.
    pub follower_silence: Duration,
}

/// Too few replicas are in sync for a write with acks=all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotEnoughReplicas {
    pub in_sync: usize,
    pub required: usize,
}

/// The leader of a partition in one leader epoch. A new epoch needs a new `Leader`, even on the
/// same broker.
#[derive(Debug, Clone)]
pub struct Leader {
    settings: LeaderSettings,
    me: BrokerId,
    leader_epoch: LeaderEpoch,
    /// The log end offset when this leader epoch began. All records below it are from earlier epochs.
    epoch_start: Offset,
    log: LogPosition,
    high_watermark: Offset,
    /// This broker's durable log start offset, which it would recover after a crash.
    durable_start: Offset,
    low_watermark: Offset,
    isr: Isr,
    /// Replicas outside the ISR that may be elected without data loss (KIP-966).
    elr: Vec<BrokerId>,
    /// The value of `unclean.leader.election.enable` in the cluster metadata. `None` if it is not set there. The value
    /// in the controller's server.properties, which this broker does not know, then applies.
    unclean_election: Option<bool>,
    /// A follower has reported a later leader epoch, so this leader was replaced.
    is_superseded: bool,
    /// The progress of all replicas, in assignment order. This broker is listed too, but its offsets are in `log`.
    replicas: Vec<ReplicaProgress>,
    min_insync_replicas: usize,
    durability: Durability,
    awaits_flush_report: bool,
    recovering: bool,
    /// Whether followers are proposed for the ISR one at a time. This is set after a rejected proposal, so
    /// that one ineligible replica does not keep out the others.
    one_by_one: bool,
}

impl Leader {
    /// Starts to lead. The caller must already have recorded in the log that the new leader epoch starts at the log end
    /// offset.
    ///
    /// `high_watermark` is this replica's last known high watermark, which may be lower than the previous leader's. The
    /// new leader never goes below this value, because consumers may have read up to it.
    ///
    /// # Panics
    /// Panics if this broker is not in the view's ISR, or the ISR has a broker without a replica.
    pub fn new(
        settings: LeaderSettings,
        me: BrokerId,
        view: LeadershipView,
        log: LogPosition,
        high_watermark: Offset,
        now: MonotonicTime,
        effects: &mut Vec<LeaderEffect>,
    ) -> Leader {
        let mut leader = Leader {
            settings,
            me,
            leader_epoch: view.leader_epoch,
            epoch_start: log.end,
            log,
            high_watermark: high_watermark.clamp(log.start, log.end),
            durable_start: UNKNOWN_START,
            low_watermark: UNKNOWN_START,
            isr: Isr::new(view.isr.clone(), view.partition_epoch),
            elr: Vec::new(),
            unclean_election: None,
            is_superseded: false,
            replicas: Vec::new(),
            min_insync_replicas: 1,
            durability: view.durability,
            awaits_flush_report: view.awaits_flush_report,
            recovering: view.recovering,
            one_by_one: false,
        };
        leader.update_replicas(&view);
        for replica in &mut leader.replicas {
            if view.isr.contains(&replica.broker) {
                replica.set_caught_up(now);
            }
        }
        leader.check_invariants();
        leader.advance_high_watermark(now, effects);
        leader.propose(now, effects);
        leader
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The log end offset when this leader epoch began.
    pub fn epoch_start_offset(&self) -> Offset {
        self.epoch_start
    }

    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Whether this leader's high watermark is known to be up to date. A new leader may have a stale one (KIP-207).
    pub fn high_watermark_is_current(&self) -> bool {
        self.high_watermark >= self.epoch_start
    }

    /// Returns the low watermark (KIP-107): the lowest log start offset of all replicas on live brokers, in sync or
    /// not. Returns -1 until all of these replicas have reported their log start offset.
    pub fn low_watermark(&self) -> Offset {
        self.low_watermark
    }

    pub fn isr(&self) -> &Isr {
        &self.isr
    }

    pub fn durability(&self) -> Durability {
        self.durability
    }

    /// Checks whether a write with acks=all may be accepted.
    ///
    /// # Errors
    /// Fails if fewer replicas are in sync than `min.insync.replicas`. That setting is capped at the number of
    /// replicas.
    pub fn check_append(&self) -> Result<(), NotEnoughReplicas> {
        let in_sync = self.isr.committed().len();
        let required = self.required_in_sync();
        if in_sync < required { Err(NotEnoughReplicas { in_sync, required }) } else { Ok(()) }
    }

    /// Processes an event and appends its effects to `effects`.
    pub fn step(&mut self, now: MonotonicTime, event: LeaderEvent, effects: &mut Vec<LeaderEffect>) {
        match event {
            LeaderEvent::Appended { log_end_offset, needs_flush } => {
                self.on_append(now, log_end_offset, needs_flush, effects)
            }
            LeaderEvent::Flushed { flushed_offset } => self.on_flush(now, flushed_offset, effects),
            LeaderEvent::Subscribed { request, log_start_offset, epoch_end, gap_end } => {
                self.log.start = log_start_offset;
                self.on_subscribe(now, request, epoch_end, gap_end, effects);
            }
            LeaderEvent::Acked { key, written_offset, flushed_offset, log_start_offset } => {
                self.on_ack(now, key, written_offset, flushed_offset, log_start_offset, effects);
            }
            LeaderEvent::LogStartMoved { log_start_offset, durable_log_start_offset } => {
                self.log.start = log_start_offset;
                self.durable_start = durable_log_start_offset;
            }
            LeaderEvent::Unsubscribed { key } => self.end_subscription(now, key, |_| None, effects),
            LeaderEvent::StreamBroken { key, probed } => {
                self.replicas.iter_mut().filter(|r| r.key == Some(key)).for_each(|r| r.has_lost_stream = true);
                // A response to a probe confirms that this broker is still the leader. Keep the time of the follower's
                // last confirmation, because only the stream has broken and the follower may reconnect in a moment.
                self.end_subscription(now, key, |before| probed.max(before), effects);
            }
            LeaderEvent::FollowerDiskFull { key } => self.on_follower_disk_full(now, key, effects),
            LeaderEvent::ViewChanged(view) => self.on_view_change(now, view, effects),
            LeaderEvent::IsrResponse { partition_epoch, response } => {
                self.on_isr_response(now, partition_epoch, response, effects);
            }
            LeaderEvent::Tick => self.tick(now, effects),
        }
        self.move_low_watermark(effects);
        self.check_invariants();
    }

    /// Returns the lowest log start offset of the live followers, or `Offset::MAX` if no follower is alive.
    pub fn followers_low_watermark(&self) -> Offset {
        let alive = self.replicas.iter().filter(|replica| replica.broker != self.me && replica.eligible);
        alive.map(|replica| replica.log_start().unwrap_or(UNKNOWN_START)).fold(Offset::MAX, Offset::min)
    }

    /// Recomputes the low watermark, the lowest log start offset of all live replicas. The low watermark can also fall,
    /// because a broker that comes back still has the records that were deleted while it was down.
    fn move_low_watermark(&mut self, effects: &mut Vec<LeaderEffect>) {
        let to = self.followers_low_watermark().min(self.durable_start);
        if to != self.low_watermark {
            self.low_watermark = to;
            effects.push(LeaderEffect::LowWatermarkMoved { to });
        }
    }

    fn on_append(
        &mut self,
        now: MonotonicTime,
        log_end_offset: Offset,
        needs_flush: bool,
        effects: &mut Vec<LeaderEffect>,
    ) {
        assert!(log_end_offset >= self.log.end, "a leader's log only grows: {} to {log_end_offset}", self.log.end);
        self.observe_followers(now);
        self.log.end = log_end_offset;
        if needs_flush {
            self.log.flush_target = log_end_offset;
            self.replicas.iter_mut().filter_map(|r| r.flush_target.as_mut()).for_each(|to| *to = log_end_offset);
        }
        if self.durability == Durability::Written {
            self.advance_high_watermark(now, effects);
        }
    }

    fn on_flush(&mut self, now: MonotonicTime, flushed_offset: Offset, effects: &mut Vec<LeaderEffect>) {
        assert!(flushed_offset <= self.log.end, "flushed {flushed_offset} past the log end {}", self.log.end);
        self.log.flushed = self.log.flushed.max(flushed_offset);
        self.advance_high_watermark(now, effects);
        self.report_flush(now, effects);
    }

    fn on_subscribe(
        &mut self,
        now: MonotonicTime,
        request: SubscribeRequest,
        epoch_end: Option<(LeaderEpoch, Offset)>,
        gap_end: Option<Offset>,
        effects: &mut Vec<LeaderEffect>,
    ) {
        let key = request.key;
        let log_start_offset = self.log.start;
        if let Err(error) = self.check_subscriber(&request) {
            self.is_superseded |= error == ErrorCode::UnknownLeaderEpoch;
            return effects.push(LeaderEffect::Reject { key, error, log_start_offset });
        }
        // A new subscription ends the follower's previous subscription, even if the log comparison below fails.
        if let Some(old) = self.replica_mut(key.broker).and_then(|replica| replica.key.take()) {
            effects.push(LeaderEffect::Forget { key: old });
        }
        let start = request.log_start_offset;
        let end = request.log_end_offset;
        let last_epoch = request.last_epoch;
        let follower = LogEnd { start, end, last_epoch };
        let log = LeaderLog { start: self.log.start, end: self.log.end, epoch_end };
        match epochs::compare(follower, log) {
            LogComparison::Agree => {}
            // The logs cannot be compared within a gap, and a truncation there could remove committed tombstones.
            _ if gap_end.is_some() && !self.is_electable(key) => {
                return effects.extend(gap_end.map(|compacted_upto| LeaderEffect::Recopy { key, compacted_upto }));
            }
            LogComparison::Diverging { epoch, end } => {
                return effects.push(LeaderEffect::Diverge { key, epoch, end_offset: end });
            }
            LogComparison::OutOfRange => {
                let error = ErrorCode::OffsetOutOfRange;
                return effects.push(LeaderEffect::Reject { key, error, log_start_offset });
            }
        }
        let durability = self.durability;
        let log_end = self.log.end;
        let flush_target = request.supports_flush_target.then_some(self.log.flush_target);
        let Some(replica) = self.replica_mut(key.broker) else { return };
        replica.flush_target = flush_target;
        if request.log_end_offset == log_start_offset {
            replica.began_empty_in = Some(key.broker_epoch);
        }
        let flushed = request.flushed_offset.min(request.log_end_offset);
        replica.on_subscribe(key, request.log_end_offset, flushed, request.log_start_offset);
        // A follower that lacks no record has nothing to write, so no ack could show that its disk has space.
        replica.disk_full &= request.log_end_offset < log_end;
        replica.observe(durability, log_end, now);
        effects.push(LeaderEffect::Accept { key, from: request.log_end_offset });
        self.advance_high_watermark(now, effects);
        self.propose(now, effects);
    }

    /// Validates a subscription request. The leader epoch is checked before the broker epoch.
    fn check_subscriber(&self, request: &SubscribeRequest) -> Result<(), ErrorCode> {
        if request.leader_epoch < self.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if request.leader_epoch > self.leader_epoch {
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        let Some(replica) = self.replicas.iter().find(|r| r.broker == request.key.broker && r.broker != self.me) else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };
        if request.key.broker_epoch < replica.broker_epoch {
            return Err(ErrorCode::StaleBrokerEpoch);
        }
        let late = replica.newest.is_some_and(|newest| request.key <= newest);
        if late || request.log_end_offset < 0 || request.last_epoch > self.leader_epoch {
            return Err(ErrorCode::InvalidRequest);
        }
        Ok(())
    }

    fn on_ack(
        &mut self,
        now: MonotonicTime,
        key: SubscriptionKey,
        written: Offset,
        flushed: Offset,
        log_start: Offset,
        effects: &mut Vec<LeaderEffect>,
    ) {
        let durability = self.durability;
        let log_end = self.log.end;
        let log_start_offset = self.log.start;
        let Some(replica) = self.replicas.iter_mut().find(|r| r.key == Some(key)) else { return };
        if written > log_end || flushed > written {
            // The follower reports records that this leader never wrote, so none of its acks can be
            // trusted.
            replica.key = None;
            let error = ErrorCode::InvalidRequest;
            return effects.push(LeaderEffect::Reject { key, error, log_start_offset });
        }
        replica.on_ack(written, flushed, log_start);
        replica.observe(durability, log_end, now);
        self.advance_high_watermark(now, effects);
        self.propose(now, effects);
    }

    /// Ends a subscription. The follower's acked offsets stay valid, because its log still has those records. The
    /// follower stays in the ISR until it lags, is cut off or is fenced. `probed` computes the new value of
    /// `ReplicaProgress::probed_before` from the old value.
    fn end_subscription(
        &mut self,
        now: MonotonicTime,
        key: SubscriptionKey,
        probed: impl Fn(Option<MonotonicTime>) -> Option<MonotonicTime>,
        effects: &mut Vec<LeaderEffect>,
    ) {
        let Some(replica) = self.replicas.iter_mut().find(|r| r.key == Some(key)) else { return };
        replica.key = None;
        replica.probed_before = probed(replica.probed_before);
        // The high watermark also waits for a subscribed follower that is about to join the ISR. Without its
        // subscription the follower no longer holds the high watermark back, so try to advance it.
        self.advance_high_watermark(now, effects);
    }

    /// Handles a follower whose disk is full. It cannot write more records, so its removal from the ISR is
    /// proposed immediately, without the grace period that a slow follower gets.
    fn on_follower_disk_full(&mut self, now: MonotonicTime, key: SubscriptionKey, effects: &mut Vec<LeaderEffect>) {
        let Some(replica) = self.replicas.iter_mut().find(|r| r.key == Some(key)) else { return };
        replica.key = None;
        replica.probed_before = None;
        replica.disk_full = true;
        effects.push(LeaderEffect::Forget { key });
        self.shrink(now, effects);
        self.advance_high_watermark(now, effects);
    }

    fn on_view_change(&mut self, now: MonotonicTime, view: LeadershipView, effects: &mut Vec<LeaderEffect>) {
        assert_eq!(view.leader_epoch, self.leader_epoch, "another leader epoch needs another leader");
        let enough_before = self.check_append().is_ok();
        self.update_replicas(&view);
        self.commit_isr(now, view.isr.clone(), view.partition_epoch, view.recovering);
        self.update_durability(&view);
        if enough_before && self.check_append().is_err() {
            effects.push(LeaderEffect::TooFewInSync);
        }
        self.advance_high_watermark(now, effects);
        self.propose(now, effects);
    }

    /// Updates the replicas from the metadata. The offsets that followers acked are kept.
    fn update_replicas(&mut self, view: &LeadershipView) {
        self.min_insync_replicas = view.min_insync_replicas;
        self.elr.clone_from(&view.elr);
        self.unclean_election = view.unclean_election;
        let mut before = std::mem::replace(&mut self.replicas, Vec::with_capacity(view.replicas.len()));
        for updated in &view.replicas {
            let known = before.iter().position(|p| p.broker == updated.broker).map(|i| before.swap_remove(i));
            let mut progress =
                known.unwrap_or_else(|| ReplicaProgress::new(updated.broker, updated.broker_epoch, updated.eligible));
            progress.broker_epoch = updated.broker_epoch;
            progress.eligible = updated.eligible;
            progress.is_spare = updated.is_spare;
            self.replicas.push(progress);
        }
    }

    fn observe_followers(&mut self, now: MonotonicTime) {
        let durability = self.durability;
        let log_end = self.log.end;
        for replica in &mut self.replicas {
            replica.observe(durability, log_end, now);
        }
    }

    fn replica_mut(&mut self, broker: BrokerId) -> Option<&mut ReplicaProgress> {
        self.replicas.iter_mut().find(|r| r.broker == broker)
    }

    /// Returns the in-sync followers whose logs start at or below `offset` and end at or above it.
    pub fn followers_with(&self, offset: Offset) -> impl Iterator<Item = BrokerId> + '_ {
        let in_sync = self.replicas.iter().filter(|r| r.broker != self.me && self.isr.committed().contains(&r.broker));
        in_sync.filter(move |replica| replica.reaches(offset)).map(|replica| replica.broker)
    }

    /// Whether the high watermark, and therefore acks=all requests, wait for the replica on `broker`.
    pub fn waits_for(&self, broker: BrokerId, now: MonotonicTime) -> bool {
        self.replicas.iter().any(|replica| replica.broker == broker && self.holds_high_watermark(replica, now))
    }

    fn required_in_sync(&self) -> usize {
        self.min_insync_replicas.min(self.replicas.len()).max(1)
    }

    fn advance_high_watermark(&mut self, now: MonotonicTime, effects: &mut Vec<LeaderEffect>) {
        let members = self.replicas.iter().filter(|r| self.holds_high_watermark(r, now)).map(|r| {
            if r.broker == self.me {
                Some(self.log.stored_offset(self.durability))
            } else {
                r.stored_offset(self.durability)
            }
        });
        let candidate = high_watermark::candidate(members);
        let to = high_watermark::advance(self.high_watermark, candidate, self.epoch_start, self.check_append().is_ok());
        if to > self.high_watermark {
            self.high_watermark = to;
            effects.push(LeaderEffect::HighWatermarkAdvanced { to });
        }
    }

    /// Whether the high watermark waits for this replica. For safety it waits for the maximal ISR. It also waits for
    /// a follower that is about to join the ISR: otherwise a leader that is alone in the ISR would advance the high
    /// watermark with every append, and the follower would never reach it.
    fn holds_high_watermark(&self, replica: &ReplicaProgress, now: MonotonicTime) -> bool {
        self.isr.maximal_contains(replica.broker)
            || (replica.is_wanted_in_isr()
                && replica.stored_offset(self.durability).is_some()
                && replica.is_about_to_join(now))
    }

    fn check_invariants(&self) {
        assert!(self.log.start <= self.log.end, "log start {} past log end {}", self.log.start, self.log.end);
        assert!(
            self.high_watermark <= self.log.end,
            "high watermark {} past log end {}",
            self.high_watermark,
            self.log.end
        );
        assert!(self.isr.maximal_contains(self.me), "leader {} is not in its ISR {:?}", self.me, self.isr);
        assert!(
            self.isr.committed().iter().all(|id| self.replicas.iter().any(|r| r.broker == *id)),
            "ISR {:?} has a broker without a replica",
            self.isr
        );
    }
}

//! Proposes ISR changes to the controller, one at a time.

use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, MonotonicTime, PartitionEpoch};

use super::progress::ReplicaProgress;
use super::{IsrProposal, IsrResponse, Leader, LeaderEffect};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FollowerTrouble {
    DiskFull,
    /// The follower's stream has broken, and records have waited for `LeaderSettings::follower_silence`.
    CutOff,
    /// The follower has not caught up for `replica.lag.time.max.ms`.
    Lags,
}

impl Leader {
    /// Proposes to add caught-up followers to the ISR, or else sends a flush report that is due. Does nothing if
    /// another proposal is pending.
    pub(super) fn propose(&mut self, now: MonotonicTime, effects: &mut Vec<LeaderEffect>) {
        if self.isr.pending().is_some() {
            return;
        }
        let joins = |r: &&ReplicaProgress| self.may_join(r, now);
        let most = if self.one_by_one { 1 } else { self.replicas.len() };
        let joining: Vec<BrokerId> = self.replicas.iter().filter(joins).map(|r| r.broker).take(most).collect();
        let may_recover = |r: &ReplicaProgress| r.broker == self.me && r.blocked_until <= now;
        if joining.is_empty() && !(self.recovering && self.replicas.iter().any(may_recover)) {
            return self.report_flush(now, effects);
        }
        let isr = self.isr.committed();
        let grown = self.replicas.iter().map(|r| r.broker).filter(|id| isr.contains(id) || joining.contains(id));
        let grown = grown.collect();
        self.send(grown, effects);
    }

    fn send(&mut self, proposed: Vec<BrokerId>, effects: &mut Vec<LeaderEffect>) {
        self.isr.propose(proposed.clone());
        effects.push(LeaderEffect::AlterPartition(self.proposal(&proposed)));
    }

    pub(super) fn proposal(&self, proposed: &[BrokerId]) -> IsrProposal {
        let epoch_of =
            |id: BrokerId| self.replicas.iter().find(|r| r.broker == id).map_or(BrokerEpoch::NONE, |r| r.broker_epoch);
        IsrProposal {
            leader_epoch: self.leader_epoch,
            partition_epoch: self.isr.partition_epoch(),
            new_isr: proposed.iter().map(|&id| (id, epoch_of(id))).collect(),
            recovered: self.recovering,
            log_epoch: None,
            is_flush_report: self.isr.has_pending_flush_report(),
        }
    }

    /// Whether a follower may join the ISR. It must have all records below the high watermark. It must also have all
    /// records of earlier leader epochs, which a previous leader may have committed without this leader knowing.
    fn may_join(&self, replica: &ReplicaProgress, now: MonotonicTime) -> bool {
        replica.broker != self.me
            && !self.isr.maximal_contains(replica.broker)
            && replica.is_wanted_in_isr()
            && replica.blocked_until <= now
            && replica
                .stored_offset(self.durability)
                .is_some_and(|offset| offset >= self.high_watermark && offset >= self.epoch_start)
    }

    /// Whether the leader needs regular [`Tick`](super::LeaderEvent::Tick) events, for example to detect lag or to
    /// resend a proposal. An idle partition needs no ticks.
    pub fn needs_tick(&self) -> bool {
        self.isr.pending().is_some()
            || self.recovering
            || self.replicas.iter().any(|r| {
                if r.broker == self.me {
                    false
                } else if self.isr.maximal_contains(r.broker) {
                    !r.eligible
                        || r.disk_full
                        || r.stored_offset(self.durability).is_none_or(|offset| offset < self.log.end)
                } else {
                    r.is_wanted_in_isr()
                }
            })
    }

    pub(super) fn tick(&mut self, now: MonotonicTime, effects: &mut Vec<LeaderEffect>) {
        self.observe_followers(now);
        if let Some(pending) = self.isr.pending_mut()
            && pending.resend_at.is_some_and(|at| at <= now)
        {
            pending.resend_at = None;
            let proposed = pending.proposed.clone();
            effects.push(LeaderEffect::AlterPartition(self.proposal(&proposed)));
        }
        self.shrink(now, effects);
        self.advance_high_watermark(now, effects);
        self.propose(now, effects);
    }

    /// Proposes to remove followers from the ISR that have lagged for too long, whose disks are full, or that the
    /// metadata does not allow in the ISR. These followers stay in the maximal ISR until the controller commits the
    /// change.
    pub(super) fn shrink(&mut self, now: MonotonicTime, effects: &mut Vec<LeaderEffect>) {
        if self.isr.pending().is_some() {
            return;
        }
        let lag = self.settings.replica_lag_time_max;
        let is_fit = |r: &ReplicaProgress| r.eligible && !r.disk_full && r.is_caught_up(now, lag);
        let stays = |id: &BrokerId| *id == self.me || self.replicas.iter().any(|r| r.broker == *id && is_fit(r));
        let mut staying: Vec<BrokerId> = self.isr.committed().iter().copied().filter(stays).collect();
        self.remove_cut_off(now, &mut staying);
        if staying.len() < self.isr.committed().len() {
            self.send(staying, effects);
        }
    }

    /// Removes disconnected followers (see `is_cut_off`) from `isr`, but only if at least `min.insync.replicas`
    /// replicas still work, including at least one follower. Otherwise the fault may be this leader's, and the
    /// controller needs in-sync followers to replace the leader.
    fn remove_cut_off(&self, now: MonotonicTime, isr: &mut Vec<BrokerId>) {
        let works = |r: &&ReplicaProgress| {
            isr.contains(&r.broker) && !r.has_lost_stream && !r.is_stalled(now, self.settings.follower_silence / 2)
        };
        if 1 + self.replicas.iter().filter(works).count() >= self.required_in_sync().max(2) {
            isr.retain(|id| !self.replicas.iter().any(|r| r.broker == *id && self.is_cut_off(r, now)));
        }
    }

    fn is_cut_off(&self, replica: &ReplicaProgress, now: MonotonicTime) -> bool {
        replica.has_lost_stream
            && replica.stored_offset(self.durability).is_some_and(|offset| offset < self.log.end)
            && replica.is_stalled(now, self.settings.follower_silence)
    }

    /// Returns why the follower should be out of the ISR, if this leader knows a reason.
    pub fn follower_trouble(&self, broker: BrokerId, now: MonotonicTime) -> Option<FollowerTrouble> {
        let replica = self.replicas.iter().find(|r| r.broker == broker)?;
        if replica.disk_full {
            return Some(FollowerTrouble::DiskFull);
        }
        let is_behind = replica.stored_offset(self.durability).is_none_or(|offset| offset < self.log.end);
        let lags = is_behind && !replica.is_caught_up(now, self.settings.replica_lag_time_max);
        lags.then_some(FollowerTrouble::Lags).or(self.is_cut_off(replica, now).then_some(FollowerTrouble::CutOff))
    }

    pub(super) fn on_isr_response(
        &mut self,
        now: MonotonicTime,
        asked_on: PartitionEpoch,
        response: IsrResponse,
        effects: &mut Vec<LeaderEffect>,
    ) {
        if asked_on != self.isr.partition_epoch() {
            // The response is obsolete: a metadata update has already delivered a newer partition epoch.
            return;
        }
        let retry = now + super::ISR_RETRY;
        let lifetime = now + super::ISR_REQUEST_LIFETIME;
        match (response, self.isr.pending_mut()) {
            (_, None) => {}
            // The proposal stays pending, and the maximal ISR unchanged, until a metadata update shows the new ISR.
            // Schedule a resend in case that update never arrives. A duplicate proposal is harmless.
            (IsrResponse::Committed, Some(pending)) => pending.resend_at = Some(lifetime),
            (IsrResponse::NotTaken, Some(pending)) => pending.resend_at = Some(retry),
            (IsrResponse::Unknown, Some(pending)) => {
                pending.resend_at = Some(retry);
                pending.unknown_at = Some(now);
            }
            (IsrResponse::Rejected(error), Some(_)) => self.on_rejection(now, error),
        }
        self.advance_high_watermark(now, effects);
        self.propose(now, effects);
    }

    /// Handles the controller's rejection of the pending proposal.
    fn on_rejection(&mut self, now: MonotonicTime, error: ErrorCode) {
        let lifetime = super::ISR_REQUEST_LIFETIME;
        let Some(pending) = self.isr.pending_mut() else { return };
        match error {
            ErrorCode::IneligibleReplica | ErrorCode::InvalidRequest | ErrorCode::OperationNotAttempted => {
                if pending.unknown_at.is_some_and(|at| now.since(at) < lifetime) {
                    // The controller rejected the latest attempt of this proposal, but an earlier attempt that got no
                    // response may still take effect. Keep the proposal pending until that attempt's
                    // `isr_request_lifetime` has passed.
                    pending.resend_at = Some(now + super::ISR_RETRY);
                    return;
                }
                let proposed = std::mem::take(&mut pending.proposed);
                self.isr.abandon();
                self.one_by_one = true;
                let until = now + super::ISR_RETRY;
                let me = self.me;
                for replica in &mut self.replicas {
                    let joining = proposed.contains(&replica.broker) && !self.isr.committed().contains(&replica.broker);
                    if joining || replica.broker == me {
                        replica.blocked_until = until;
                    }
                }
            }
            // The partition has changed, or this broker no longer leads it. Keep the proposal pending, without
            // resending it, until a metadata update shows the partition's new state.
            ErrorCode::FencedLeaderEpoch
            | ErrorCode::InvalidUpdateVersion
            | ErrorCode::NewLeaderElected
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId => pending.resend_at = None,
            // Any other error is temporary.
            _ => pending.resend_at = Some(now + super::ISR_RETRY),
        }
    }

    pub(super) fn commit_isr(
        &mut self,
        now: MonotonicTime,
        isr: Vec<BrokerId>,
        partition_epoch: PartitionEpoch,
        recovering: bool,
    ) {
        let before = self.isr.committed().to_vec();
        if !self.isr.commit(isr, partition_epoch) {
            return;
        }
        self.recovering = recovering;
        self.one_by_one = false;
        for replica in &mut self.replicas {
            if self.isr.committed().contains(&replica.broker) && !before.contains(&replica.broker) {
                replica.set_caught_up(now);
            }
        }
    }
}

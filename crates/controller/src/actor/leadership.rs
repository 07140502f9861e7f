//! Activates and deactivates the controller when it gains or loses Raft leadership.

use raftsman_types::MonotonicTime;
use rand::Rng;

use super::pipeline::{Internal, Origin, Pipeline};
use super::{ACTIVATION_RETRY, Actor, Balancer, Effect, Incidents, NotDecided, Pacing, Phase, Reports};
use crate::decide::Controllers;
use crate::heartbeat::{Conditions, Isolation};

impl<R: Rng> Actor<R> {
    pub(super) fn become_active(&mut self, now: MonotonicTime, epoch: u64, effects: &mut Vec<Effect>) {
        self.phase = Phase::Active(epoch);
        self.pipeline = Pipeline::new(&self.applied);
        effects.push(Effect::Active(true));
        self.isolation = Isolation::new(now, self.config.node_id, self.config.session_timeout);
        self.reports.repeat_elections(now);
        let mut wanted = Vec::new();
        self.sessions.activate(now, &self.applied, &mut wanted);
        self.carry_out(now, wanted, effects);
        if self.applied.cluster_id.is_none() {
            self.request_internally(Internal::FormCluster);
        }
        self.rebalance_soon(now);
    }

    /// Drops all uncommitted decisions, and schedules a new `Activate` record in case this node is still the Raft
    /// leader. The requests of the in-flight entry fail with `failure`.
    pub(super) fn reload(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>, failure: NotDecided) {
        let version = self.applied.version;
        if let Some(in_flight) = self.in_flight.take() {
            in_flight.parked.into_iter().for_each(|parked| self.release(parked, Some(failure), version, effects));
        }
        self.drop_unproposed(effects);
        let was_active = self.is_active();
        if was_active {
            effects.push(Effect::Active(false));
        }
        // If the outcome of the failed entry is unknown, Raft may still apply it. Propose `Activate` immediately in
        // that case: once `Activate` is committed, the failed entry is stale and can no longer take effect. After any
        // other failure, back off, because Raft may keep rejecting entries.
        let is_open = was_active && failure == NotDecided::Unknown;
        let retry = if is_open { now } else { now + ACTIVATION_RETRY };
        self.phase = Phase::Waiting(retry);
    }

    pub(super) fn deactivate(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if self.phase == Phase::Inactive {
            return;
        }
        self.orphan();
        self.drop_unproposed(effects);
        let version = self.applied.version;
        for (id, _) in std::mem::take(&mut self.queue) {
            effects.push(Effect::Reply { id, reply: Err(NotDecided::NotActive), version });
        }
        if self.is_active() {
            effects.push(Effect::Active(false));
        }
        self.phase = Phase::Inactive;
        self.controllers = Controllers::default();
        self.reports = Reports::default();
        self.demotions.degradation.forget_measurements();
        self.demotions.conditions = Conditions::default();
        let mut wanted = Vec::new();
        self.sessions.deactivate(&mut wanted);
        self.carry_out(now, wanted, effects);
    }

    /// Stops tracking the in-flight entry. Its pending replies are kept in `orphans` until `Event::Proposed` reports
    /// the entry's outcome.
    pub(super) fn orphan(&mut self) {
        if let Some(in_flight) = self.in_flight.take() {
            self.orphans.insert(in_flight.proposal, in_flight.parked);
        }
    }

    /// Drops the entries that were never proposed to Raft, and abandons the decision that is being computed.
    fn drop_unproposed(&mut self, effects: &mut Vec<Effect>) {
        let version = self.applied.version;
        for parked in std::mem::take(&mut self.pipeline).into_parked() {
            self.release(parked, Some(NotDecided::NotActive), version, effects);
        }
        if let Some(Origin::External(id)) = self.deciding.take() {
            effects.push(Effect::Reply { id, reply: Err(NotDecided::NotActive), version });
        }
        self.urgent.clear();
        self.internal.clear();
        self.rebalance_at = None;
        self.balancer = Balancer::default();
        self.incidents = Incidents::default();
        self.pacing = Pacing::default();
    }
}

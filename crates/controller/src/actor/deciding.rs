//! Turns queued requests into metadata log entries, and schedules the follow-up work of each decision.

use std::time::Duration;

use raftsman_metadata::{MetadataEntry, QuotaKind};
use raftsman_quota::Quota;
use raftsman_types::MonotonicTime;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::pipeline::{Origin, Parked};
use super::{Actor, Effect, FinishedDecision, InFlight, Incident, PendingDecision, Phase, ProposalId, Severity};
use crate::decide::{self, BrokerReference, Outcome, Reply, Request};

/// How long a decision may run before it counts as hung. The largest decisions take a few seconds.
const DECISION_TIMEOUT: Duration = Duration::from_secs(30);

impl<R: Rng> Actor<R> {
    /// Proposes the next entry to Raft. A leader that is not active yet proposes its `Activate` record, after any retry
    /// delay. An active controller proposes the next decided entry, unless one is already in flight.
    pub(super) fn advance(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if let Phase::Waiting(at) = self.phase
            && now >= at
        {
            self.phase = Phase::Activating;
            let time = self.applied.remembers_activations().then_some(self.token_clock.wall_time);
            let records = decide::activate(self.config.node_id, time);
            let entry = MetadataEntry { base_version: self.applied.version, records };
            self.propose(entry, Vec::new(), effects);
        }
        if self.is_active()
            && self.in_flight.is_none()
            && let Some(decided) = self.pipeline.next(self.deciding.is_some())
        {
            self.propose(decided.entry, decided.parked, effects);
        }
    }

    /// Starts to decide the next queued request, unless a decision is running or the pipeline is full.
    pub fn next_decision(&mut self, now: MonotonicTime) -> Option<PendingDecision> {
        let Phase::Active(controller_epoch) = self.phase else { return None };
        if self.deciding.is_some() || self.pipeline.is_full() {
            return None;
        }
        let (request, origin) = match self.urgent.pop_front() {
            Some(internal) => (internal.request(), Origin::Internal(internal)),
            None => self.queue.pop_front().map(|(id, request)| (Some(request), Origin::External(id)))?,
        };
        self.pipeline.prepare();
        self.deciding = Some(origin.clone());
        self.decision_deadline = now + DECISION_TIMEOUT;
        Some(PendingDecision {
            controller_epoch,
            origin,
            mutations: request.as_ref().and_then(|request| self.quota_of(now, request)).map(|it| it.balance(now)),
            request,
            config: self.config.clone(),
            image: self.pipeline.image().clone(),
            now,
            wall_time: self.token_clock.wall_time,
            controllers: self.controllers.clone(),
            sessions: self.sessions.states(),
            reports: self.reports.received.clone(),
            returns: self.returns.clone(),
            incidents: std::mem::take(&mut self.incidents),
            rng: StdRng::from_rng(&mut self.rng),
        })
    }

    /// Offers the leadership to a standby while a decision hangs. Heartbeats and Raft continue on other threads, so no
    /// other node would notice. If no standby takes over, the decision still counts when it ends.
    pub(super) fn check_decision(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if !self.is_active() || self.deciding.is_none() || now < self.decision_deadline {
            return;
        }
        self.decision_deadline = now + DECISION_TIMEOUT;
        let text = format!(
            "a decision of this controller has been running for more than {} s, and blocks all metadata changes: \
             handing over if there is a standby. Restart this node if the message repeats",
            DECISION_TIMEOUT.as_secs()
        );
        effects.extend([Effect::Report(Incident { severity: Severity::Warning, text }), Effect::TransferLeadership]);
    }

    /// Queues a decision's records for Raft. A decision from an earlier controller epoch is dropped, because its
    /// request was already rejected when that epoch ended.
    pub fn finish_decision(&mut self, now: MonotonicTime, decision: FinishedDecision, effects: &mut Vec<Effect>) {
        let FinishedDecision { controller_epoch, request, outcome, image, fault, incident, audit, incidents, .. } =
            decision;
        let Some(origin) = self.deciding.take_if(|_| self.phase == Phase::Active(controller_epoch)) else { return };
        self.incidents = incidents;
        effects.extend(decision.skipped_brokers.into_iter().map(Effect::Report));
        if let Some(message) = fault {
            effects.extend(self.incidents.rejection(now, &message).map(Effect::Report));
            if let Some(Request::FenceBroker(dead)) = &request {
                self.sessions.expire_again(now, dead.broker);
            }
        }
        if let Some(request) = &request {
            self.follow_up(now, request, &outcome);
        }
        self.parked += 1;
        let is_step = request.is_some_and(|request| outcome.is_step_of(&request));
        let completable = self.pipeline.accept(origin, outcome, image, incident, audit);
        if is_step {
            self.pacing.record_step(now, self.pipeline.last_version());
        }
        if let Some(parked) = completable {
            match &mut self.in_flight {
                Some(in_flight) => in_flight.parked.push(parked),
                None => self.release(parked, None, self.applied.version, effects),
            }
        }
        self.advance(now, effects);
    }

    fn quota_of(&self, now: MonotonicTime, request: &Request) -> Option<Quota> {
        let Request::Forwarded(forwarded) = request else { return None };
        self.meters.of_caller(self.pipeline.image(), now, QuotaKind::Mutations, &forwarded.caller)
    }

    /// Updates the actor's in-memory state after a decision: quota usage, sessions and the rebalance timer. Call this
    /// before the pipeline accepts the outcome.
    fn follow_up(&mut self, now: MonotonicTime, request: &Request, outcome: &Outcome) {
        if let Some(quota) = self.quota_of(now, request) {
            quota.spend(now, outcome.mutations(self.pipeline.image()) as f64);
        }
        if let (Request::RegisterBroker(request), Reply::RegisterBroker(Ok(it))) = (request, &outcome.reply) {
            let broker = BrokerReference { broker: request.broker, broker_epoch: it.broker_epoch };
            self.sessions.await_heartbeat(now, broker);
        }
        self.plan_rebalance(now, request, outcome);
    }

    fn plan_rebalance(&mut self, now: MonotonicTime, request: &Request, outcome: &Outcome) {
        let has_changed = !outcome.entries.is_empty();
        match request {
            Request::RebalanceLeaders if outcome.is_step_of(request) => self.rebalance_at = Some(now),
            // Restart the leader rebalance delay, so that clients have time to reconnect to the unfenced broker.
            Request::UnfenceBroker(_) if has_changed => {
                self.rebalance_at = None;
                self.rebalance_soon(now);
            }
            Request::AlterPartition(_) | Request::Balance(_) | Request::Forwarded(_) if has_changed => {
                self.rebalance_soon(now)
            }
            _ => {}
        }
    }

    pub(super) fn rebalance_soon(&mut self, now: MonotonicTime) {
        self.rebalance_at.get_or_insert(now + self.config.settings.leader_rebalance_delay);
    }

    fn propose(&mut self, entry: MetadataEntry, parked: Vec<Parked>, effects: &mut Vec<Effect>) {
        let proposal = ProposalId(self.next_proposal);
        self.next_proposal += 1;
        self.in_flight = Some(InFlight { proposal, parked, applied_as: None });
        effects.push(Effect::Propose { proposal, entry });
    }
}

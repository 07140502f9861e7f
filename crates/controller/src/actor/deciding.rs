//! Turns queued requests into metadata log entries, and schedules the follow-up work of each decision.

use raftsman_metadata::{MetadataEntry, QuotaKind};
use raftsman_net::panics::contain;
use raftsman_types::{ErrorCode, MonotonicTime};
use rand::Rng;

use super::pipeline::{Origin, Parked};
use super::reports::CurrentReports;
use super::{Actor, Audit, Effect, InFlight, Phase, ProposalId};
use crate::decide::{self, BrokerReference, DecisionContext, Outcome, Reply, Request, RequestError};

impl<R: Rng> Actor<R> {
    /// Proposes this controller's activation if it is due. Once active, decides queued requests until the pipeline is
    /// full, and proposes the next entry to Raft if none is in flight.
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
        if !self.is_active() {
            return;
        }
        while !self.pipeline.is_full() {
            if let Some(internal) = self.urgent.pop_front() {
                let request = internal.request();
                self.decide(now, Origin::Internal(internal), request, effects);
            } else if let Some((id, request)) = self.queue.pop_front() {
                self.decide(now, Origin::External(id), Some(request), effects);
            } else {
                break;
            }
        }
        if self.in_flight.is_none()
            && let Some(decided) = self.pipeline.next()
        {
            self.propose(decided.entry, decided.parked, effects);
        }
    }

    fn decide(&mut self, now: MonotonicTime, origin: Origin, request: Option<Request>, effects: &mut Vec<Effect>) {
        self.pipeline.prepare();
        let (outcome, incident) = match &request {
            Some(request) => {
                let outcome = self.checked_outcome(now, request, effects);
                self.plan_rebalance(now, request, &outcome);
                if let (Request::RegisterBroker(request), Reply::RegisterBroker(Ok(it))) = (request, &outcome.reply) {
                    self.sessions.await_heartbeat(
                        now,
                        BrokerReference { broker: request.broker, broker_epoch: it.broker_epoch },
                    );
                }
                let image = self.pipeline.image();
                let reports = CurrentReports { now, image, reports: &self.reports, returns: &self.returns };
                let incident = self.incidents.describe(&origin, request, image, &reports, &outcome);
                (outcome, incident)
            }
            None => {
                let records = decide::form_cluster(&self.config.settings, &self.config.cluster_id, &self.controllers);
                (Outcome { entries: vec![records], reply: Reply::Done(Ok(())) }, None)
            }
        };
        self.parked += 1;
        let authorizer = &self.config.authorizer;
        let image = self.pipeline.image();
        let audit = request.as_ref().and_then(|request| Audit::of(authorizer, request, image, &outcome));
        let is_step = request.is_some_and(|request| outcome.is_step_of(&request));
        let completable = self.pipeline.accept(origin, outcome, incident, audit);
        if is_step {
            self.pacing.record_step(now, self.pipeline.last_version());
        }
        let Some(parked) = completable else { return };
        match &mut self.in_flight {
            Some(in_flight) => in_flight.parked.push(parked),
            None => self.release(parked, None, self.applied.version, effects),
        }
    }

    /// Decides a request, and rejects it if its records could not be replayed. Deciding changes no
    /// state, so a panic fails only this request.
    fn checked_outcome(&mut self, now: MonotonicTime, request: &Request, effects: &mut Vec<Effect>) -> Outcome {
        let quota = match request {
            Request::Forwarded(forwarded) => {
                self.meters.of_caller(self.pipeline.image(), now, QuotaKind::Mutations, &forwarded.caller)
            }
            _ => None,
        };
        let context = DecisionContext {
            settings: &self.config.settings,
            authorizer: &self.config.authorizer,
            image: self.pipeline.image(),
            controllers: &self.controllers,
            wall_time: self.token_clock.wall_time,
            liveness: &|broker| self.sessions.liveness(broker),
            is_just_back: &|broker| self.returns.is_just_back(now, broker),
            is_stopping: &|broker| self.sessions.is_stopping(broker),
            reports: &CurrentReports {
                now,
                image: self.pipeline.image(),
                reports: &self.reports,
                returns: &self.returns,
            },
            mutations: quota.as_ref().map(|quota| quota.balance(now)),
        };
        let fault = match contain("a decision of the controller", || decide::decide(&context, request, &mut self.rng)) {
            Ok(outcome) => match outcome.check(context.image) {
                Ok(()) => {
                    if let Some(quota) = quota {
                        quota.spend(now, outcome.mutations(context.image) as f64);
                    }
                    return outcome;
                }
                Err(broken) => {
                    format!("it would have made the metadata invalid ({broken}), which is a bug in Raftsman")
                }
            },
            Err(panicked) => panicked.to_string(),
        };
        let rejected = match request {
            Request::FenceBroker(dead) => {
                self.sessions.expire_again(now, dead.broker);
                format!("to fence broker {}", dead.broker)
            }
            Request::Forwarded(forwarded) => format!("a request of the client at {}", forwarded.caller.host()),
            _ => "a request of a broker".to_owned(),
        };
        let message = format!("the controller rejected {rejected} and changed nothing: {fault}");
        effects.extend(self.incidents.rejection(now, &message).map(Effect::Report));
        let error = RequestError { code: ErrorCode::UnknownServerError, message };
        Outcome { entries: Vec::new(), reply: request.rejected(error) }
    }

    fn plan_rebalance(&mut self, now: MonotonicTime, request: &Request, outcome: &Outcome) {
        let has_changed = !outcome.entries.is_empty();
        match request {
            Request::RebalanceLeaders if outcome.is_step_of(request) => self.rebalance_at = Some(now),
            // Restart the rebalance delay, because clients do not reconnect immediately to a broker that was down.
            Request::UnfenceBroker(_) if has_changed => {
                self.rebalance_at = None;
                self.rebalance_soon(now);
            }
            Request::AlterPartition(_) | Request::Balance(_) | Request::RestoreBroker(_) if has_changed => {
                self.rebalance_soon(now)
            }
            _ => {}
        }
    }

    pub(super) fn rebalance_soon(&mut self, now: MonotonicTime) {
        if self.config.settings.auto_leader_rebalance && self.rebalance_at.is_none() {
            self.rebalance_at = Some(now + self.config.settings.leader_rebalance_delay);
        }
    }

    fn propose(&mut self, entry: MetadataEntry, parked: Vec<Parked>, effects: &mut Vec<Effect>) {
        let proposal = ProposalId(self.next_proposal);
        self.next_proposal += 1;
        self.in_flight = Some(InFlight { proposal, parked, applied_as: None });
        effects.push(Effect::Propose { proposal, entry });
    }
}

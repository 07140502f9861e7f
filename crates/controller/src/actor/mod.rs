//! The active controller's state machine, which chooses when a request is decided and when its reply is sent. It does
//! no I/O: the *driver*, a tokio task, passes events in and carries out the effects.
//!
//! # Rules
//!
//! - Requests are decided in order, each against the *decided image*, which includes all earlier decisions whether or
//!   not they are committed. The records are proposed to Raft one entry at a time.
//! - One decision runs at a time, outside the actor, so that heartbeats never wait for it.
//! - Every reply, even an error or a read, is held back until all earlier decisions are committed.
//! - If an entry was not applied, all later decisions are dropped, and the decided image is reset to the committed
//!   image. The controller then commits a new `Activate` record before it decides again, which makes any older proposal
//!   that is still in flight stale.
//! - Records that would break an invariant of the metadata are not proposed. Their request is
//!   rejected.
//! - Partition leaderships move away from live brokers in batches, called steps. A step waits until all brokers have
//!   applied the previous step.
//! - A request is reported as not executed only if that is certain. Otherwise its outcome is reported as unknown.
//!
//! # Driving it
//!
//! One task owns the actor. It calls [`Actor::step`] for each event, one at a time, and carries out
//! the effects in order:
//!
//! 1. `Event::ImageAdvanced(image)` on every controller, whenever Raft's state machine has applied entries or has
//!    loaded them from disk at startup. Cloning the image is O(1). The event must come *before* the
//!    `Proposed { Applied }` event of any entry that the image contains.
//! 2. `Event::LeadershipGained` when Raft's metrics say that this node leads, `LeadershipLost` when they no longer do.
//!    On `LeadershipGained` the actor proposes `Activate` (in an empty cluster also `FormCluster`), and requests wait
//!    until those records are applied. A late event does no harm: an entry of a former leader is either rejected by
//!    Raft, or ignored as stale when it is replayed.
//! 3. `Effect::Propose` → `raft.client_write(entry)` in its own task, which ends with `Event::Proposed`. Every proposal
//!    gets exactly one outcome, limited by a deadline of the driver: applied → `Applied { version }` or `Stale`, as
//!    `MetadataImage::replay` says; `ForwardToLeader` → `NotProposed`; deadline, `Fatal` or anything else → `Unknown`.
//!    At most one proposal of the current leadership is in flight. A proposal of an earlier leadership may also still
//!    be in flight, and its outcome is reported as well.
//! 4. `Event::Request` with a `RequestId` that the driver assigns. Exactly one `Effect::Reply` with that ID
//!    follows, unless the process ends. The driver may stop waiting at any time; the client then
//!    gets an *unknown* outcome, and the late reply is dropped.
//! 5. Each `BrokerSession` stream gets a `StreamId`. Its messages are `SessionEvent::Heartbeat`,
//!    its end is `StreamBroken`, and responses come as `RespondToHeartbeat`. A node that is not active
//!    closes streams immediately with `CloseStream`.
//! 6. `Effect::Probe` → open a TCP connection to host:port for at most `probe_timeout`, then
//!    `SessionEvent::ProbeResult`.
//! 7. `Effect::PlanMoves` → `decide::propose_moves` in another thread, then `Event::MovesPlanned`.
//! 8. `Event::ControllersSurveyed` before the `LeadershipGained` of an empty cluster, before each
//!    UpdateFeatures request, and every few seconds while this node leads. `Event::LimitsSurveyed` periodically too.
//! 9. `Event::Tick` at [`Actor::next_deadline`], or simply every 50 ms.
//!
//! After every step, and after every finished decision, the driver asks for [`Actor::next_decision`], runs it on
//! another thread, and passes the result to [`Actor::finish_decision`].

mod audit;
mod balancer;
#[cfg(test)]
mod balancer_tests;
mod deciding;
mod decision;
#[cfg(test)]
mod decision_tests;
mod deleted_topics;
mod demotions;
#[cfg(test)]
mod demotions_tests;
mod event;
#[cfg(test)]
mod features_tests;
#[cfg(test)]
mod fitness_tests;
#[cfg(test)]
mod handover_tests;
mod incident;
#[cfg(test)]
mod large_cluster_tests;
mod leadership;
#[cfg(test)]
mod overload_tests;
mod pacing;
mod pipeline;
#[cfg(test)]
mod quota_tests;
#[cfg(test)]
mod repair_tests;
mod reports;
#[cfg(test)]
mod reports_tests;
mod returns;
#[cfg(test)]
mod returns_tests;
#[cfg(test)]
mod tests;
mod users;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{Authorizer, MetadataImage};
use raftsman_quota::Meters;
use raftsman_types::{BrokerId, MonotonicTime};
use rand::Rng;

use crate::decide::{ClusterSettings, Controllers, Request};
use crate::heartbeat::{BrokerPosition, HEARTBEAT_INTERVAL, Isolation, SessionEffect, SessionEvent, Sessions};
pub use audit::Audit;
use balancer::{Balancer, BalancerStep};
pub use decision::{FinishedDecision, PendingDecision};
use demotions::Demotions;
pub use event::{Effect, Event, NotDecided, ProposalId, ProposalOutcome, RequestId};
use incident::Incidents;
pub use incident::{Incident, Severity};
use pacing::Pacing;
use pipeline::{Internal, Origin, Parked, Pipeline};
use reports::Reports;
use returns::Returns;

/// The delay before a failed activation is retried, if this node is still the Raft leader.
const ACTIVATION_RETRY: Duration = Duration::from_millis(100);

#[derive(Debug, Clone)]
pub struct ActorConfig {
    pub node_id: BrokerId,
    /// The cluster id to use if this node forms the cluster: from `meta.properties`, or random.
    pub cluster_id: Arc<str>,
    /// The cluster-wide settings from this controller's server.properties.
    pub settings: ClusterSettings,
    pub authorizer: Authorizer,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// The maximum number of waiting requests. Further requests are rejected as overloaded.
    pub queue_limit: usize,
}

/// The state of this controller's leadership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Inactive,
    /// This node is the Raft leader, and will propose its `Activate` record at this time.
    Waiting(MonotonicTime),
    /// The `Activate` record has been proposed, and the actor's image does not contain it yet.
    Activating,
    /// The controller decides requests. The value is the controller epoch.
    Active(u64),
}

/// An entry that this controller has proposed to Raft in its current leadership, and the replies that still wait for
/// it.
#[derive(Debug)]
struct InFlight {
    proposal: ProposalId,
    parked: Vec<Parked>,
    /// The image version that applying the entry produced, or `None` until then. The `parked` replies are sent once the
    /// actor has received the image with that version.
    applied_as: Option<u64>,
}

#[derive(Debug)]
pub struct Actor<R> {
    config: Arc<ActorConfig>,
    rng: R,
    phase: Phase,
    applied: MetadataImage,
    pipeline: Pipeline,
    /// Requests that the controller has generated itself. They are decided before the requests in `queue`.
    urgent: VecDeque<Internal>,
    queue: VecDeque<(RequestId, Request)>,
    /// The controller's own requests that are in progress, tracked to avoid queueing duplicates.
    internal: BTreeSet<Internal>,
    /// The sender of the request that is being decided, or `None` if no decision is running.
    deciding: Option<Origin>,
    /// The time at which the running decision counts as hung.
    decision_deadline: MonotonicTime,
    in_flight: Option<InFlight>,
    /// Replies that still wait for the outcome of a proposal from an earlier controller epoch.
    orphans: BTreeMap<ProposalId, Vec<Parked>>,
    next_proposal: u64,
    parked: usize,
    sessions: Sessions,
    isolation: Isolation,
    controllers: Controllers,
    returns: Returns,
    reports: Reports,
    /// Each client's usage of its `controller_mutation_rate` quota.
    meters: Meters,
    token_clock: users::TokenClock,
    deleted_topics_check: MonotonicTime,
    rebalance_at: Option<MonotonicTime>,
    pacing: Pacing,
    balancer: Balancer,
    demotions: Demotions,
    incidents: Incidents,
}

impl<R: Rng> Actor<R> {
    /// Creates an inactive actor with an empty image. `rng` is used for topic IDs and replica placement.
    pub fn new(config: ActorConfig, rng: R) -> Actor<R> {
        let sessions = Sessions::new(config.session_timeout, config.settings.unclean_leader_election);
        Actor {
            meters: Meters::new(config.settings.quota_window),
            isolation: Isolation::new(MonotonicTime::default(), config.node_id, config.session_timeout),
            config: Arc::new(config),
            rng,
            phase: Phase::Inactive,
            applied: MetadataImage::default(),
            pipeline: Pipeline::default(),
            urgent: VecDeque::new(),
            queue: VecDeque::new(),
            internal: BTreeSet::new(),
            deciding: None,
            decision_deadline: MonotonicTime::default(),
            in_flight: None,
            orphans: BTreeMap::new(),
            next_proposal: 0,
            parked: 0,
            sessions,
            controllers: Controllers::default(),
            returns: Returns::default(),
            reports: Reports::default(),
            token_clock: users::TokenClock::default(),
            deleted_topics_check: MonotonicTime::default(),
            rebalance_at: None,
            pacing: Pacing::default(),
            balancer: Balancer::default(),
            demotions: Demotions::default(),
            incidents: Incidents::default(),
        }
    }

    /// The last committed image that the actor has received.
    pub fn image(&self) -> &MetadataImage {
        &self.applied
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Active(_))
    }

    /// Returns the `MetadataImage::version` that each connected broker has applied.
    pub fn broker_positions(&self, now: MonotonicTime) -> Vec<BrokerPosition> {
        self.sessions.positions(now)
    }

    /// Handles one event, and appends the actions that the driver must carry out to `effects`.
    pub fn step(&mut self, now: MonotonicTime, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Request { id, request } => self.enqueue_request(id, request, effects),
            Event::Session(mut event) => {
                if let SessionEvent::Heartbeat { heartbeat, .. } = &mut event {
                    self.take_reports(now, heartbeat);
                    self.check_fitness(now, heartbeat, effects);
                }
                let mut wanted = Vec::new();
                self.sessions.step(now, &self.applied, event, &mut wanted);
                self.carry_out(now, wanted, effects);
            }
            Event::ImageAdvanced(image) => self.on_image_advanced(now, image, effects),
            Event::Proposed { proposal, outcome } => self.on_proposal_outcome(now, proposal, outcome, effects),
            Event::LeadershipGained if self.phase == Phase::Inactive => self.phase = Phase::Waiting(now),
            Event::LeadershipGained => {}
            Event::LeadershipLost => self.deactivate(now, effects),
            Event::MovesPlanned(moves) => {
                if self.is_active() && self.balancer.on_plan_finished(now, &self.applied, &moves) {
                    self.request_internally(Internal::Balance(moves));
                }
            }
            Event::ControllersSurveyed(controllers) => {
                self.controllers = controllers;
                self.register_controllers();
            }
            Event::LimitsSurveyed(all) => self.take_surveyed_limits(all),
            Event::Tick => self.tick(now, effects),
        }
        self.check_isolation(now, effects);
        self.check_decision(now, effects);
        self.request_due_elections(now);
        self.balance(now, effects);
        self.advance(now, effects);
    }

    /// Returns the time by which the driver must send the next `Event::Tick`.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        let activation = match self.phase {
            Phase::Inactive | Phase::Activating => None,
            Phase::Waiting(at) => Some(at),
            Phase::Active(_) => {
                let deadlines = [
                    self.sessions.next_deadline(),
                    self.isolation.next_deadline(),
                    self.balancer.next_deadline(),
                    self.reports.next_deadline(),
                ];
                deadlines.into_iter().flatten().min()
            }
        };
        [activation, self.rebalance_at, self.next_token_check(), self.next_deleted_topics_check()]
            .into_iter()
            .flatten()
            .min()
    }

    fn enqueue_request(&mut self, id: RequestId, request: Request, effects: &mut Vec<Effect>) {
        let rejection = if self.phase == Phase::Inactive {
            NotDecided::NotActive
        } else if self.queue.len() + self.parked >= self.config.queue_limit {
            NotDecided::Overloaded
        } else {
            self.queue.push_back((id, request));
            return;
        };
        effects.push(Effect::Reply { id, reply: Err(rejection), version: self.applied.version });
    }

    fn tick(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if !self.is_active() {
            return;
        }
        let mut wanted = Vec::new();
        self.sessions.tick(now, &self.applied, &mut wanted);
        self.carry_out(now, wanted, effects);
        self.check_tokens(now);
        self.check_deleted_topics(now);
        if self.rebalance_at.is_some_and(|at| now >= at) {
            // A rebalance that awaits its commit has not seen the latest changes, and would swallow this request.
            let is_pending = self.internal.contains(&Internal::Rebalance);
            if !is_pending && self.pacing.may_step(now, &self.sessions, &self.applied, effects) {
                self.rebalance_at = None;
                self.request_internally(Internal::Rebalance);
            } else {
                self.rebalance_at = Some(now + HEARTBEAT_INTERVAL / 2);
            }
        }
    }

    fn balance(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if !self.is_active() {
            return;
        }
        match self.balancer.step(now, &self.applied, &self.returns, &self.config.settings.file) {
            BalancerStep::Wait => {}
            BalancerStep::Plan(request) => effects.push(Effect::PlanMoves(request)),
            BalancerStep::CleanUp => self.request_internally(Internal::Balance(Vec::new())),
        }
    }

    fn register_controllers(&mut self) {
        if !self.controllers.registrations(&self.applied).is_empty() {
            self.request_internally(Internal::RegisterControllers);
        }
    }

    fn carry_out(&mut self, now: MonotonicTime, wanted: Vec<SessionEffect>, effects: &mut Vec<Effect>) {
        for effect in wanted {
            match effect {
                SessionEffect::Reply { stream, reply } => effects.push(Effect::RespondToHeartbeat { stream, reply }),
                SessionEffect::Close { stream } => effects.push(Effect::CloseStream { stream }),
                SessionEffect::Probe { probe, host, port } => effects.push(Effect::Probe { probe, host, port }),
                SessionEffect::Expire(broker, expiry) => {
                    if self.isolation.on_expiry(now, &self.applied, broker, expiry) {
                        self.request_internally(Internal::Fence(broker, expiry));
                    }
                }
                SessionEffect::FenceStalled(broker) => self.request_internally(Internal::FenceStalled(broker)),
                SessionEffect::Unfence(broker) => self.request_internally(Internal::Unfence(broker)),
                SessionEffect::StartShutdown(broker) => self.continue_shutdown(now, broker, effects),
                SessionEffect::DirectoriesOffline(broker, directories) => {
                    self.request_internally(Internal::DirectoriesOffline(broker, directories));
                }
            }
        }
    }

    fn request_internally(&mut self, internal: Internal) {
        if self.is_active() && self.internal.insert(internal.clone()) {
            self.urgent.push_back(internal);
        }
    }

    fn on_image_advanced(&mut self, now: MonotonicTime, image: MetadataImage, effects: &mut Vec<Effect>) {
        if image.version <= self.applied.version {
            return;
        }
        self.sessions.observe(now, &self.applied, &image);
        self.returns.observe(now, &self.applied, &image);
        self.demotions.degradation.observe(now, &self.applied, &image);
        let may_lead = |id: &BrokerId| !image.avoids_leading(*id);
        if self.is_active() && self.applied.demotions.keys().chain(&self.applied.maintenance).any(may_lead) {
            self.rebalance_soon(now);
        }
        self.applied = image;
        if let Phase::Active(epoch) = self.phase
            && self.applied.controller != Some((self.config.node_id, epoch))
        {
            // Another controller has become active since this epoch began. Drop the uncommitted decisions, and activate
            // again if this node is still the Raft leader.
            self.orphan();
            self.reload(now, effects, NotDecided::NotActive);
        }
        self.complete(now, effects);
        self.register_controllers();
    }

    fn on_proposal_outcome(
        &mut self,
        now: MonotonicTime,
        proposal: ProposalId,
        outcome: ProposalOutcome,
        effects: &mut Vec<Effect>,
    ) {
        let failure = match outcome {
            ProposalOutcome::Applied { .. } => None,
            ProposalOutcome::Stale | ProposalOutcome::NotProposed => Some(NotDecided::NotActive),
            ProposalOutcome::Unknown => Some(NotDecided::Unknown),
        };
        if let Some(parked) = self.orphans.remove(&proposal) {
            let version = match outcome {
                ProposalOutcome::Applied { version } => version,
                _ => self.applied.version,
            };
            parked.into_iter().for_each(|parked| self.release(parked, failure, version, effects));
            return;
        }
        let Some(in_flight) = self.in_flight.as_mut().filter(|in_flight| in_flight.proposal == proposal) else {
            return;
        };
        match (outcome, failure) {
            (ProposalOutcome::Applied { version }, _) => {
                in_flight.applied_as = Some(version);
                self.complete(now, effects);
            }
            (_, Some(failure)) => self.reload(now, effects, failure),
            (_, None) => {}
        }
    }

    /// Sends the replies that wait for the in-flight entry, once the image contains that entry.
    fn complete(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        let is_complete = |in_flight: &InFlight| in_flight.applied_as.is_some_and(|v| v <= self.applied.version);
        if !self.in_flight.as_ref().is_some_and(is_complete) {
            return;
        }
        let Some(InFlight { parked, applied_as: Some(version), .. }) = self.in_flight.take() else { return };
        if self.phase == Phase::Activating {
            if self.applied.controller == Some((self.config.node_id, version)) {
                self.become_active(now, version, effects);
            } else {
                // Another controller's `Activate` record was applied after this controller's, so try again later.
                self.phase = Phase::Waiting(now + ACTIVATION_RETRY);
            }
        }
        parked.into_iter().for_each(|parked| self.release(parked, None, version, effects));
    }

    fn release(&mut self, parked: Parked, failure: Option<NotDecided>, version: u64, effects: &mut Vec<Effect>) {
        self.parked = self.parked.saturating_sub(1);
        effects.extend(parked.incident.filter(|_| failure.is_none()).map(Effect::Report));
        let is_written = failure.is_none_or(|failure| failure == NotDecided::Unknown || parked.is_split);
        let audit = parked.audit.filter(|_| is_written).map(|audit| Audit { is_certain: failure.is_none(), ..audit });
        effects.extend(audit.map(Effect::Audit));
        match parked.origin {
            Origin::External(id) => {
                let failure = failure.map(|failure| if parked.is_split { NotDecided::Unknown } else { failure });
                let reply = failure.map_or(Ok(parked.reply), Err);
                effects.push(Effect::Reply { id, reply, version });
            }
            Origin::Internal(internal) => {
                self.internal.remove(&internal);
            }
        }
    }
}

use std::collections::{BTreeMap, HashMap};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::time::{BootInstant, Instant, sleep_until, system_time};
use raftsman_metadata::BudgetForecast;
use raftsman_metadata::{EntryOutcome, MetadataEntry, NodeLimits};
use raftsman_rpc::controller::{BrokerHeartbeatReply, CheckDeletionReply, CheckDeletionRequest};
use raftsman_types::{BrokerId, MonotonicTime, WallTime};
use rand::SeedableRng;
use rand::rngs::StdRng;
use tokio::sync::{mpsc, oneshot, watch};

use super::deletion::DeletionMonitor;
use super::load_figures::LoadSurvey;
use crate::actor::{
    Actor, ActorConfig, Effect, Event, FinishedDecision, Incident, NotDecided, ProposalId, ProposalOutcome, RequestId,
    Severity,
};
use crate::decide::{Controllers, PlanRequest, Proposals, ProposedMove, Reply, Request};
use crate::heartbeat::{BrokerPosition, ProbeId, ProbeResult, SessionEvent, StreamId, probe_timeout};
use crate::raft::{Binding, Dial, Proposal, Quorum, QuorumState, dial};

/// The response to a request, and the metadata version that it is based on.
pub(crate) type RequestResult = Result<(Reply, u64), NotDecided>;

/// What the gRPC handlers send to the driver.
#[derive(Debug)]
pub(crate) enum Input {
    Request {
        request: Request,
        /// The channel for the response. Its receiver is dropped if the request times out.
        response: oneshot::Sender<RequestResult>,
    },
    /// A broker has opened its heartbeat stream. The driver closes the stream by dropping `replies` and `open`.
    StreamOpened {
        stream: StreamId,
        replies: mpsc::Sender<BrokerHeartbeatReply>,
        /// Closes the stream when dropped.
        open: oneshot::Sender<()>,
    },
    Session(SessionEvent),
    Controllers(Controllers),
    Limits(Vec<(BrokerId, NodeLimits)>),
    /// The wall-clock times of the other voters in the controller quorum.
    Clocks(BTreeMap<BrokerId, Option<WallTime>>),
    CheckDeletion(CheckDeletionRequest, oneshot::Sender<CheckDeletionReply>),
    /// Asks for the metadata versions of the connected brokers.
    BrokerPositions(oneshot::Sender<Vec<BrokerPosition>>),
}

struct SessionStream {
    replies: mpsc::Sender<BrokerHeartbeatReply>,
    _open: oneshot::Sender<()>,
    /// Every response repeats them until the broker's next report of its memory.
    forecasts: Vec<BudgetForecast>,
}

enum TaskResult {
    Proposed { proposal: ProposalId, outcome: ProposalOutcome },
    Probed { probe: ProbeId, result: ProbeResult },
    Planned(Vec<ProposedMove>),
    Decided(Box<FinishedDecision>),
}

/// The tokio runtimes for work whose cost grows with the cluster size. If such work ran on the driver's thread, it
/// would delay heartbeats.
pub(crate) struct Workers {
    pub decisions: Handle,
    /// The runtime for streaming metadata to the brokers and for collecting the sizes of their replicas.
    pub background: Handle,
}

/// The task that does the I/O for the controller actor: it passes events to the actor and executes the resulting
/// effects, such as Raft proposals and responses.
pub(crate) struct Driver {
    quorum: Arc<Quorum>,
    actor: Option<Actor<StdRng>>,
    config: ActorConfig,
    deletion: DeletionMonitor,
    loads: LoadSurvey,
    workers: Workers,
    started: Instant,
    started_on_boot_clock: BootInstant,
    active: watch::Sender<bool>,
    done: mpsc::UnboundedSender<TaskResult>,
    responses: HashMap<RequestId, oneshot::Sender<RequestResult>>,
    next_request: u64,
    streams: HashMap<StreamId, SessionStream>,
    leads_in_term: Option<u64>,
    effects: Vec<Effect>,
}

impl Driver {
    /// Runs the driver until all senders of `inputs` are dropped. The driver sets `config.cluster_id` once the cluster
    /// id is known, and this controller cannot become active before that.
    pub async fn run(
        quorum: Arc<Quorum>,
        config: ActorConfig,
        loads: LoadSurvey,
        workers: Workers,
        mut inputs: mpsc::Receiver<Input>,
        mut states: watch::Receiver<QuorumState>,
        active: watch::Sender<bool>,
    ) {
        // An unbounded channel is safe, because few tasks run at a time: one decision, one proposal, one balancer plan,
        // and one probe per broker.
        let (done_sender, mut done) = mpsc::unbounded_channel();
        let mut bindings = quorum.node.identity().watch_binding();
        let mut versions = quorum.node.feed().watch_version();
        let mut driver = Driver {
            quorum,
            actor: None,
            deletion: DeletionMonitor::new(config.node_id, MonotonicTime::default()),
            config,
            loads,
            workers,
            started: Instant::now(),
            started_on_boot_clock: BootInstant::now(),
            active,
            done: done_sender,
            responses: HashMap::new(),
            next_request: 0,
            streams: HashMap::new(),
            leads_in_term: None,
            effects: Vec::new(),
        };
        states.mark_changed();
        bindings.mark_changed();
        loop {
            let deadline = driver.deadline();
            tokio::select! {
                biased;
                Ok(()) = bindings.changed() => {
                    let binding = bindings.borrow_and_update().clone();
                    driver.bind(binding);
                    states.mark_changed();
                }
                Ok(()) = states.changed() => {
                    let term = states.borrow_and_update().leads_in_term;
                    driver.lead(term).await;
                }
                Ok(()) = versions.changed() => {
                    versions.mark_unchanged();
                    driver.advance();
                }
                Some(done) = done.recv() => driver.finish(done),
                input = inputs.recv() => match input {
                    Some(input) => driver.take(input),
                    None => return,
                },
                () = wait_for(deadline) => driver.step(Event::Tick),
            }
        }
    }

    fn now(&self) -> MonotonicTime {
        MonotonicTime::from_start(self.started.elapsed())
    }

    /// The boot clock and the wall clock, for the [`DeletionMonitor`].
    fn clocks(&self) -> (MonotonicTime, WallTime) {
        (MonotonicTime::from_start(self.started_on_boot_clock.elapsed()), system_time().into())
    }

    fn deadline(&self) -> Option<Instant> {
        let due = self.actor.as_ref()?.next_deadline()?;
        Some(self.started + Duration::from_millis(due.as_millis()) + Duration::from_millis(1))
    }

    fn bind(&mut self, binding: Option<Binding>) {
        let Some(binding) = binding else { return };
        if self.actor.is_some() && self.config.cluster_id == binding.cluster_id {
            return;
        }
        self.config.cluster_id = binding.cluster_id;
        self.actor = Some(Actor::new(self.config.clone(), StdRng::from_rng(&mut raftsman_env::random::rng())));
        self.leads_in_term = None;
        self.advance();
    }

    async fn lead(&mut self, term: Option<u64>) {
        if self.actor.is_none() || term == self.leads_in_term {
            return;
        }
        // End the previous leadership first, even if this controller is the leader in the new term too, because another
        // controller may have led in between.
        if self.leads_in_term.is_some() {
            self.step(Event::LeadershipLost);
        }
        self.leads_in_term = term;
        self.deletion = DeletionMonitor::new(self.config.node_id, self.clocks().0);
        if term.is_some() {
            if self.quorum.node.feed().image().cluster_id.is_none() {
                self.survey_for_new_cluster().await;
            } else if !self.config.settings.initial_users.is_empty()
                && self.quorum.node.feed().image().scram_users.is_empty()
            {
                tracing::warn!(
                    "the cluster has no SCRAM users, and this controller's initial users are ignored because the \
                     cluster already exists: add users with kafka-configs, and remove initial.scram.users and the \
                     file first-users"
                );
            }
            self.advance();
            self.step(Event::LeadershipGained);
        }
    }

    /// Collects the controllers' features and initial users, which are needed to form a new cluster. Returns early if
    /// replaying the metadata log shows that the cluster already exists.
    async fn survey_for_new_cluster(&mut self) {
        let quorum = self.quorum.clone();
        let mut versions = quorum.node.feed().watch_version();
        let replayed =
            async { while quorum.node.feed().image().cluster_id.is_none() && versions.changed().await.is_ok() {} };
        let surveyed =
            futures::future::join(quorum.members.survey_controllers(), quorum.members.survey_initial_users());
        let (controllers, initial_users) = tokio::select! {
            responses = surveyed => responses,
            () = replayed => return,
        };
        self.step(Event::ControllersSurveyed(controllers));
        if let Some(actor) = &mut self.actor {
            actor.add_initial_users(initial_users);
        }
    }

    fn advance(&mut self) {
        self.step(Event::ImageAdvanced(self.quorum.node.feed().image()));
    }

    fn finish(&mut self, done: TaskResult) {
        match done {
            TaskResult::Proposed { proposal, outcome } => {
                self.advance();
                self.step(Event::Proposed { proposal, outcome });
            }
            TaskResult::Probed { probe, result } => {
                self.step(Event::Session(SessionEvent::ProbeResult { probe, result }));
            }
            TaskResult::Planned(moves) => self.step(Event::MovesPlanned(moves)),
            TaskResult::Decided(decision) => {
                self.drive(|actor, now, effects| actor.finish_decision(now, *decision, effects))
            }
        }
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Request { request, response } => {
                let id = RequestId(self.next_request);
                self.next_request += 1;
                if self.actor.is_none() {
                    // Sending fails if the request has timed out, which is harmless.
                    let _ = response.send(Err(NotDecided::NotActive));
                    return;
                }
                self.responses.insert(id, response);
                self.step(Event::Request { id, request });
            }
            Input::StreamOpened { stream, replies, open } => {
                if self.actor.is_some() {
                    self.streams.insert(stream, SessionStream { replies, _open: open, forecasts: Vec::new() });
                }
            }
            Input::Session(event) => self.on_session_event(event),
            Input::Controllers(controllers) => self.step(Event::ControllersSurveyed(controllers)),
            Input::Limits(limits) => self.step(Event::LimitsSurveyed(limits)),
            Input::Clocks(clocks) => {
                self.deletion.record_voter_clocks(self.clocks(), &self.quorum.node.feed().image(), &clocks)
            }
            Input::CheckDeletion(request, response) => {
                if let Some(actor) = self.actor.as_ref().filter(|actor| actor.is_active()) {
                    // Sending fails if the request was cancelled, which is harmless.
                    let _ = response.send(self.deletion.check(self.clocks(), actor.image(), &request));
                }
            }
            Input::BrokerPositions(response) => {
                let positions = self.actor.as_ref().map(|actor| actor.broker_positions(self.now()));
                // Sending fails if the request has timed out, which is harmless.
                let _ = response.send(positions.unwrap_or_default());
            }
        }
    }

    fn step(&mut self, event: Event) {
        self.drive(|actor, now, effects| actor.step(now, event, effects));
    }

    fn on_session_event(&mut self, event: SessionEvent) {
        let mut reporter = None;
        match &event {
            SessionEvent::StreamBroken { stream } => drop(self.streams.remove(stream)),
            SessionEvent::Heartbeat { stream, heartbeat } if heartbeat.condition.memory.is_some() => {
                reporter = Some((*stream, heartbeat.sender.broker));
            }
            _ => {}
        }
        self.step(Event::Session(event));
        if let (Some((stream, broker)), Some(actor)) = (reporter, &self.actor)
            && let Some(stream) = self.streams.get_mut(&stream)
        {
            stream.forecasts = actor.budget_forecasts(broker);
        }
    }

    /// Passes an input to the actor, starts the next decision, and carries out the effects.
    fn drive(&mut self, input: impl FnOnce(&mut Actor<StdRng>, MonotonicTime, &mut Vec<Effect>)) {
        let now = self.now();
        let clocks = self.clocks();
        let Some(actor) = &mut self.actor else { return };
        let mut effects = std::mem::take(&mut self.effects);
        actor.set_wall_time(self.deletion.trusted_time(clocks));
        actor.suspend_expiry(!self.deletion.may_expire(clocks, actor.image()));
        actor.set_slowdown(raftsman_net::overload::slowdown());
        input(actor, now, &mut effects);
        if let Some(decision) = actor.next_decision(now) {
            let done = self.done.clone();
            self.workers.decisions.spawn(boxed(async move {
                // Sending fails only during shutdown.
                let _ = done.send(TaskResult::Decided(decision.run()));
            }));
        }
        for effect in effects.drain(..) {
            self.carry_out(effect);
        }
        self.effects = effects;
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Propose { proposal, entry } => self.propose(proposal, entry),
            Effect::Reply { id, reply, version } => {
                if let Some(response) = self.responses.remove(&id) {
                    // Sending fails if the request has timed out, which is harmless.
                    let _ = response.send(reply.map(|reply| (reply, version)));
                }
            }
            Effect::RespondToHeartbeat { stream, reply } => {
                // If the broker's response queue is full, drop this heartbeat response. The broker's session continues.
                if let Some(SessionStream { replies, forecasts, .. }) = self.streams.get(&stream)
                    && replies.try_send(super::reply::heartbeat(reply, forecasts)).is_err()
                {
                    tracing::debug!(?stream, "a broker does not read the responses to its heartbeats");
                }
            }
            Effect::CloseStream { stream } => {
                self.streams.remove(&stream);
            }
            Effect::Probe { probe, host, port } => self.probe(probe, host, port),
            Effect::TransferLeadership => self.quorum.election.offer_leadership(),
            Effect::PlanMoves(request) => self.plan_moves(*request),
            Effect::Active(active) => {
                let role = if active { "is now active" } else { "is no longer active" };
                tracing::info!(active, "this controller {role}");
                self.active.send_replace(active);
            }
            Effect::Audit(audit) => super::audit_log::write(&audit),
            Effect::Report(Incident { severity, text }) => match severity {
                Severity::Info => tracing::info!("{text}"),
                Severity::Warning => tracing::warn!("{text}"),
                Severity::Error => tracing::error!("{text}"),
            },
        }
    }

    fn propose(&self, proposal: ProposalId, entry: MetadataEntry) {
        let quorum = self.quorum.clone();
        let done = self.done.clone();
        raftsman_env::task::spawn(boxed(async move {
            let outcome = match quorum.node.propose(&entry).await {
                Proposal::Applied { outcome: EntryOutcome::Applied, version } => ProposalOutcome::Applied { version },
                Proposal::Applied { outcome: EntryOutcome::Stale, .. } => ProposalOutcome::Stale,
                Proposal::Rejected => ProposalOutcome::NotProposed,
                Proposal::Unknown => ProposalOutcome::Unknown,
            };
            // Sending fails only during shutdown.
            let _ = done.send(TaskResult::Proposed { proposal, outcome });
        }));
    }

    fn probe(&self, probe: ProbeId, host: Arc<str>, port: u16) {
        let timeout = probe_timeout(self.config.session_timeout);
        let quorum = self.quorum.clone();
        let done = self.done.clone();
        raftsman_env::task::spawn(boxed(async move {
            // Allow for network latency in the probe's timeout. The latency to the other controllers serves as an
            // estimate of the latency to the broker.
            let result = match dial(&host, port, quorum.node.timeouts.extend(timeout)).await {
                Dial::Connected => ProbeResult::Responded,
                Dial::ConnectionRefused => ProbeResult::ConnectionRefused,
                Dial::NoResponse => ProbeResult::NoResponse,
            };
            // Sending fails only during shutdown.
            let _ = done.send(TaskResult::Probed { probe, result });
        }));
    }

    fn plan_moves(&self, request: PlanRequest) {
        let loads = self.loads.clone();
        let done = self.done.clone();
        self.workers.background.spawn(boxed(async move {
            let Proposals { moves, reports } = loads.plan(request).await;
            loads.status.set_repairs(reports);
            // Sending fails only during shutdown.
            let _ = done.send(TaskResult::Planned(moves));
        }));
    }
}

async fn wait_for(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => pending().await,
    }
}

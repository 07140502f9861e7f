use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::actor::{
    Actor, ActorConfig, Effect, Event as ActorEvent, PendingDecision, RequestId, Severity,
};
use raftsman_controller::decide::{
    ClusterSettings, Controllers, KafkaRequest, LoadFigures, NodeSurvey, Request, propose_moves,
};
use raftsman_controller::heartbeat::{ProbeId, ProbeResult, SessionEvent, StreamId, probe_timeout};
use raftsman_metadata::{MetadataEntry, MetadataImage, features};
use raftsman_replica::Clock;
use raftsman_types::{BrokerId, MonotonicTime};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::environment::Environment;
use super::environment::event::{ConnectionId, EndEvent, Endpoint, Event, Frame, NodeTimer};
use super::environment::network::FIRST_PORT;
use super::environment::time::{NodeClock, SimTime};
use super::raft::{RaftMessage, RaftOutput, RaftStanding, SimRaft};

pub(crate) const CLUSTER_ID: &str = "simulated";
/// How many applied entries are kept for watchers that are a little behind.
const MAX_TAIL: usize = 200;
/// A controller steps aside when its store has not responded for this long. It is twice the longest
/// election timeout, as in the product.
const STORE_SILENCE: Duration = Duration::from_millis(800);
/// The interval between two checks of a store that is syncing.
const STORE_CHECKS: Duration = Duration::from_millis(100);

#[derive(Debug, Clone)]
pub(crate) struct ControllerSetup {
    pub node: i32,
    pub life: u64,
    pub voters: Vec<BrokerId>,
    pub clock: Arc<NodeClock>,
    pub seed: u64,
    pub session_timeout: Duration,
    pub settings: ClusterSettings,
    /// The longest time that a sync takes, in microseconds.
    pub max_sync_us: u64,
}

/// The product's controller actor on a [`SimRaft`], driven as the product drives it.
pub(crate) struct ControllerProcess {
    setup: ControllerSetup,
    raft: Box<dyn SimRaft>,
    actor: Actor<StdRng>,
    /// Outputs of Raft that wait for the disk.
    held: VecDeque<RaftOutput>,
    /// When the present sync began, by the node's clock.
    syncing_since: Option<MonotonicTime>,
    /// Whether the disk completes no sync.
    stalled: bool,
    /// The store has not responded for [`STORE_SILENCE`]: this controller neither leads nor feeds
    /// watchers.
    steps_aside: bool,
    /// The running decisions. All but the last belong to earlier controller epochs.
    decisions: VecDeque<PendingDecision>,
    asks: BTreeMap<RequestId, ConnectionId>,
    streams: BTreeMap<StreamId, ConnectionId>,
    probes: BTreeMap<ConnectionId, ProbeId>,
    feed: MetadataFeed,
    watchers: BTreeMap<ConnectionId, u64>,
    /// The term in which Raft says that this node leads, and the one the actor was told of.
    raft_leads: Option<u64>,
    leads: Option<u64>,
    timer_at: Option<SimTime>,
}

/// The applied metadata that watchers are sent.
#[derive(Debug, Default)]
struct MetadataFeed {
    image: MetadataImage,
    /// Entries with the version each led to.
    tail: VecDeque<(u64, Arc<MetadataEntry>)>,
}

impl ControllerProcess {
    pub fn start(setup: ControllerSetup, raft: Box<dyn SimRaft>, env: &mut Environment) -> ControllerProcess {
        let config = ActorConfig {
            node_id: BrokerId(setup.node),
            cluster_id: CLUSTER_ID.into(),
            settings: setup.settings.clone(),
            authorizer: raftsman_metadata::Authorizer::NONE,
            session_timeout: setup.session_timeout,
            queue_limit: 1000,
        };
        let actor = Actor::new(config, StdRng::seed_from_u64(setup.seed));
        let mut controller = ControllerProcess {
            setup,
            raft,
            actor,
            held: VecDeque::new(),
            syncing_since: None,
            stalled: false,
            steps_aside: false,
            decisions: VecDeque::new(),
            asks: BTreeMap::new(),
            streams: BTreeMap::new(),
            probes: BTreeMap::new(),
            feed: MetadataFeed::default(),
            watchers: BTreeMap::new(),
            raft_leads: None,
            leads: None,
            timer_at: None,
        };
        controller.settle(env);
        controller
    }

    /// The metadata that this controller has applied.
    pub fn image(&self) -> &MetadataImage {
        &self.feed.image
    }

    pub fn standing(&self) -> RaftStanding {
        self.raft.standing()
    }

    /// A stalled disk completes no sync.
    pub fn stall(&mut self, stalled: bool, env: &mut Environment) {
        if std::mem::replace(&mut self.stalled, stalled) && !stalled && self.syncing_since.is_some() {
            self.set_timer(env, Duration::from_micros(100), NodeTimer::RaftSynced);
        }
    }

    fn me(&self) -> Endpoint {
        Endpoint::Controller(self.setup.node)
    }

    fn now(&self) -> MonotonicTime {
        self.setup.clock.monotonic()
    }

    pub fn raft_message(&mut self, from: i32, message: RaftMessage, env: &mut Environment) {
        self.raft.receive(self.now(), from, message);
        self.settle(env);
    }

    /// Handles a timer. Returns false if the disk has failed, which ends the process.
    pub fn timer(&mut self, timer: NodeTimer, env: &mut Environment) -> bool {
        match timer {
            NodeTimer::RaftSynced if self.stalled => {}
            NodeTimer::RaftSynced => {
                self.syncing_since = None;
                if self.raft.sync().is_err() {
                    return false;
                }
                self.release(env);
            }
            NodeTimer::Controller => {
                self.timer_at = None;
                let now = self.now();
                if now >= self.raft.next_deadline() {
                    self.raft.tick(now);
                }
                if self.actor.next_deadline().is_some_and(|due| now >= due) {
                    self.step(ActorEvent::Tick, env);
                }
            }
            NodeTimer::Decided => {
                let decision = self.decisions.pop_front().expect("each decision has one timer");
                let mut effects = Vec::new();
                self.actor.finish_decision(self.now(), *decision.run(), &mut effects);
                self.proceed(effects, env);
            }
            NodeTimer::ProbeGivenUp(probe) => {
                let open = self.probes.iter().find(|(_, open)| **open == probe).map(|(connection, _)| *connection);
                if let Some(connection) = open {
                    self.probes.remove(&connection);
                    env.close(connection, self.me());
                    self.probed(probe, ProbeResult::NoResponse, env);
                }
            }
            _ => {}
        }
        self.settle(env);
        true
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, env: &mut Environment) {
        match what {
            EndEvent::Connected => {
                if let Some(probe) = self.probes.remove(&connection) {
                    env.close(connection, self.me());
                    self.probed(probe, ProbeResult::Responded, env);
                }
            }
            EndEvent::NotConnected { rejected } => {
                if let Some(probe) = self.probes.remove(&connection) {
                    let result = if rejected { ProbeResult::ConnectionRefused } else { ProbeResult::NoResponse };
                    self.probed(probe, result, env);
                }
            }
            EndEvent::Closed => {
                self.watchers.remove(&connection);
                let stream = StreamId(connection.0);
                if self.streams.remove(&stream).is_some() {
                    self.step(ActorEvent::Session(SessionEvent::StreamBroken { stream }), env);
                }
            }
            EndEvent::Frame(frame) => self.frame(connection, frame, env),
        }
        self.settle(env);
    }

    fn frame(&mut self, connection: ConnectionId, frame: Frame, env: &mut Environment) {
        match frame {
            Frame::Ask(request) => self.ask(connection, *request, env),
            Frame::PeerReport { unreachable } => {
                self.step(ActorEvent::Session(SessionEvent::PeerReport { unreachable }), env);
            }
            Frame::Heartbeat(heartbeat) => {
                let stream = StreamId(connection.0);
                self.streams.insert(stream, connection);
                self.step(ActorEvent::Session(SessionEvent::Heartbeat { stream, heartbeat }), env);
            }
            Frame::Watch { from_version } => {
                self.watchers.insert(connection, from_version);
                self.feed_watcher(connection, env);
            }
            _ => {}
        }
    }

    fn ask(&mut self, connection: ConnectionId, mut request: Request, env: &mut Environment) {
        if let Request::Forwarded(forwarded) = &mut request
            && matches!(forwarded.request, KafkaRequest::AlterMaintenance(_))
        {
            // The worst case: every failed node has responded just before its failure.
            forwarded.survey = Some(NodeSurvey {
                responsive_brokers: self.feed.image.brokers.keys().copied().collect(),
                responsive_voters: self.setup.voters.clone(),
                ..NodeSurvey::default()
            });
        }
        let id = RequestId(env.next_number());
        self.asks.insert(id, connection);
        self.step(ActorEvent::Request { id, request }, env);
    }

    fn probed(&mut self, probe: ProbeId, result: ProbeResult, env: &mut Environment) {
        self.step(ActorEvent::Session(SessionEvent::ProbeResult { probe, result }), env);
    }

    fn step(&mut self, event: ActorEvent, env: &mut Environment) {
        let mut effects = Vec::new();
        self.actor.step(self.setup.clock.monotonic(), event, &mut effects);
        self.proceed(effects, env);
    }

    /// Starts the next decision, which is occasionally slow, and carries out the effects.
    fn proceed(&mut self, effects: Vec<Effect>, env: &mut Environment) {
        if let Some(decision) = self.actor.next_decision(self.now()) {
            self.decisions.push_back(decision);
            let max_cost_us = if env.one_in(50) { 300_000 } else { 300 };
            let cost = Duration::from_micros(env.between(10, max_cost_us));
            self.set_timer(env, cost, NodeTimer::Decided);
        }
        for effect in effects {
            self.carry_out(effect, env);
        }
    }

    fn carry_out(&mut self, effect: Effect, env: &mut Environment) {
        match effect {
            Effect::Propose { proposal, entry } => {
                env.trace.say(env.now(), || format!("controller {} proposes {entry:?}", self.setup.node));
                self.raft.propose(self.now(), proposal, entry);
            }
            Effect::Reply { id, reply, .. } => {
                if let Some(connection) = self.asks.remove(&id) {
                    env.send(connection, self.me(), Frame::Reply(reply));
                }
            }
            Effect::RespondToHeartbeat { stream, reply } => {
                if let Some(connection) = self.streams.get(&stream) {
                    env.send(*connection, self.me(), Frame::HeartbeatReply(reply));
                }
            }
            Effect::CloseStream { stream } => {
                if let Some(connection) = self.streams.remove(&stream) {
                    env.close(connection, self.me());
                }
            }
            Effect::Probe { probe, port, .. } => {
                let target = Endpoint::Broker(i32::from(port) - i32::from(FIRST_PORT));
                let connection = env.dial(self.me(), self.setup.life, target);
                self.probes.insert(connection, probe);
                self.set_timer(env, probe_timeout(self.setup.session_timeout), NodeTimer::ProbeGivenUp(probe));
            }
            Effect::TransferLeadership => self.raft.transfer_leadership(self.now()),
            Effect::PlanMoves(image) => {
                let moves = propose_moves(&image, &LoadFigures::default());
                self.step(ActorEvent::MovesPlanned(moves), env);
            }
            Effect::Report(incident) => {
                assert_ne!(incident.severity, Severity::Error, "{}", incident.text);
                env.trace.say(env.now(), || incident.text);
            }
            Effect::Audit(audit) => env.trace.say(env.now(), || audit.changes.join("; ")),
            Effect::Active(active) => {
                env.trace.note(env.now(), "active", &[self.setup.node.into(), active.into()]);
                env.trace.say(env.now(), || format!("controller {} active: {active}", self.setup.node));
            }
        }
    }

    /// Takes Raft's outputs, carries out those whose writes are synced, and sets the next timer.
    fn settle(&mut self, env: &mut Environment) {
        self.held.extend(self.raft.outputs());
        if self.raft.needs_sync() {
            if self.syncing_since.is_none() {
                self.syncing_since = Some(self.now());
                let wait = env.between(50, self.setup.max_sync_us.max(51));
                self.set_timer(env, Duration::from_micros(wait), NodeTimer::RaftSynced);
            }
        } else if self.syncing_since.is_none() {
            self.release(env);
        }
        self.watch_store(env);
        let store_check = self.syncing_since.map(|_| self.now() + STORE_CHECKS);
        let due = self.actor.next_deadline().into_iter().chain([self.raft.next_deadline()]).chain(store_check).min();
        let wait = due.map_or(Duration::from_millis(50), |due| due.since(self.now()));
        let at = env.now() + wait.max(Duration::from_micros(500));
        if self.timer_at.is_none_or(|set| at < set) {
            self.timer_at = Some(at);
            let (node, life) = (self.setup.node, self.setup.life);
            env.at(at, Event::Timer { node, life, what: NodeTimer::Controller });
        }
    }

    fn release(&mut self, env: &mut Environment) {
        // Carrying out an output may cause writes that need a sync, too.
        while let Some(output) = self.held.pop_front() {
            match output {
                RaftOutput::Send { to, message } => env.send_raft(self.setup.node, to, &message),
                RaftOutput::Applied { entry, image } => self.applied(entry, image, env),
                RaftOutput::Restored { image } => {
                    self.feed = MetadataFeed { image: image.clone(), tail: VecDeque::new() };
                    self.step(ActorEvent::ImageAdvanced(image), env);
                    self.feed_watchers(env);
                }
                RaftOutput::Proposed { proposal, outcome } => {
                    self.step(ActorEvent::Proposed { proposal, outcome }, env);
                }
                RaftOutput::Leads(term) => {
                    self.raft_leads = term;
                    self.lead(env);
                }
            }
        }
        if !self.raft.needs_sync() {
            self.held.extend(self.raft.outputs());
            if !self.held.is_empty() {
                self.release(env);
            }
        }
    }

    fn applied(&mut self, entry: Arc<MetadataEntry>, image: MetadataImage, env: &mut Environment) {
        env.trace.note(env.now(), "applied", &[self.setup.node.into(), image.version as i64]);
        self.feed.tail.push_back((image.version, entry));
        if self.feed.tail.len() > MAX_TAIL {
            self.feed.tail.pop_front();
        }
        self.feed.image = image.clone();
        self.step(ActorEvent::ImageAdvanced(image), env);
        self.feed_watchers(env);
    }

    /// Does what `Quorum::watch_store` does in the product: a controller whose store does not
    /// respond steps aside.
    fn watch_store(&mut self, env: &mut Environment) {
        let now = self.now();
        let steps_aside = self.syncing_since.is_some_and(|since| now.since(since) > STORE_SILENCE);
        if std::mem::replace(&mut self.steps_aside, steps_aside) == steps_aside {
            return;
        }
        let node = self.setup.node;
        env.trace.say(env.now(), || format!("controller {node} steps aside for its store: {steps_aside}"));
        self.lead(env);
        if steps_aside {
            let me = self.me();
            std::mem::take(&mut self.watchers).into_keys().for_each(|watcher| env.close(watcher, me));
        }
    }

    /// Tells the actor whether it leads, if that has changed.
    fn lead(&mut self, env: &mut Environment) {
        let term = self.raft_leads.filter(|_| !self.steps_aside);
        if term == self.leads {
            return;
        }
        if self.leads.is_some() {
            self.step(ActorEvent::LeadershipLost, env);
        }
        self.leads = term;
        if term.is_some() {
            let voters = self.setup.voters.iter().map(|id| (*id, Some(features::supported())));
            self.step(ActorEvent::ControllersSurveyed(Controllers(voters.collect())), env);
            self.step(ActorEvent::LeadershipGained, env);
        }
    }

    fn feed_watchers(&mut self, env: &mut Environment) {
        let watchers: Vec<ConnectionId> = self.watchers.keys().copied().collect();
        for watcher in watchers {
            self.feed_watcher(watcher, env);
        }
    }

    fn feed_watcher(&mut self, watcher: ConnectionId, env: &mut Environment) {
        let me = self.me();
        if self.steps_aside {
            // Other controllers may have newer metadata. The broker will look for one of them.
            self.watchers.remove(&watcher);
            return env.close(watcher, me);
        }
        let Some(version) = self.watchers.get_mut(&watcher) else { return };
        let newest = self.feed.image.version;
        if newest <= *version {
            return;
        }
        let behind = (newest - *version) as usize;
        match self.feed.tail.len().checked_sub(behind) {
            Some(skip) => {
                for (_, entry) in self.feed.tail.iter().skip(skip) {
                    env.send(watcher, me, Frame::Entry(Arc::clone(entry)));
                }
            }
            None => env.send(watcher, me, Frame::Snapshot(Box::new(self.feed.image.clone()))),
        }
        *version = newest;
    }

    fn set_timer(&self, env: &mut Environment, wait: Duration, what: NodeTimer) {
        env.after(wait, Event::Timer { node: self.setup.node, life: self.setup.life, what });
    }
}

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::actor::{Actor, ActorConfig, Effect, Event as ActorEvent, RequestId, Severity};
use raftsman_controller::decide::{ClusterSettings, LoadFigures, Request, propose_moves};
use raftsman_controller::heartbeat::{PROBE_TIMEOUT, ProbeId, ProbeResult, SessionEvent, StreamId};
use raftsman_metadata::{MetadataEntry, MetadataImage};
use raftsman_replica::Clock;
use raftsman_types::{BrokerId, MonotonicTime};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::environment::Fabric;
use super::environment::event::{ConnectionId, EndEvent, Endpoint, Event, Frame, Timer};
use super::environment::network::FIRST_PORT;
use super::environment::time::{NodeClock, SimTime};
use super::raft::{RaftMessage, RaftOutput, RaftStanding, SimRaft};

/// How many applied entries are kept for watchers that are a little behind.
const TAIL_MAX: usize = 200;
/// A controller steps aside when its store has not answered for this long. It is twice the longest
/// election timeout, as in the product.
const STORE_SILENCE: Duration = Duration::from_millis(800);
/// The interval between two checks of a store that is syncing.
const STORE_CHECKS: Duration = Duration::from_millis(100);

#[derive(Debug, Clone)]
pub(crate) struct ControllerSetup {
    pub node: i32,
    pub life: u64,
    pub clock: Arc<NodeClock>,
    pub seed: u64,
    pub session_timeout: Duration,
    pub settings: ClusterSettings,
    /// The longest time that a sync takes, in microseconds.
    pub sync_us_max: u64,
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
    /// The store has not answered for [`STORE_SILENCE`]: this controller neither leads nor feeds
    /// watchers.
    steps_aside: bool,
    effects: Vec<Effect>,
    asks: BTreeMap<RequestId, ConnectionId>,
    streams: BTreeMap<StreamId, ConnectionId>,
    probes: BTreeMap<ConnectionId, ProbeId>,
    feed: Feed,
    watchers: BTreeMap<ConnectionId, u64>,
    /// The term in which Raft says that this node leads, and the one the actor was told of.
    raft_leads: Option<u64>,
    leads: Option<u64>,
    timer_at: Option<SimTime>,
}

/// The applied metadata that watchers are sent.
#[derive(Debug, Default)]
struct Feed {
    image: MetadataImage,
    /// Entries with the version each led to.
    tail: VecDeque<(u64, Arc<MetadataEntry>)>,
}

impl ControllerProcess {
    pub fn start(setup: ControllerSetup, raft: Box<dyn SimRaft>, fabric: &mut Fabric) -> ControllerProcess {
        let config = ActorConfig {
            node_id: BrokerId(setup.node),
            cluster_id: "simulated".into(),
            settings: setup.settings.clone(),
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
            effects: Vec::new(),
            asks: BTreeMap::new(),
            streams: BTreeMap::new(),
            probes: BTreeMap::new(),
            feed: Feed::default(),
            watchers: BTreeMap::new(),
            raft_leads: None,
            leads: None,
            timer_at: None,
        };
        controller.settle(fabric);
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
    pub fn stall(&mut self, stalled: bool, fabric: &mut Fabric) {
        if std::mem::replace(&mut self.stalled, stalled) && !stalled && self.syncing_since.is_some() {
            self.set_timer(fabric, Duration::from_micros(100), Timer::RaftSynced);
        }
    }

    fn me(&self) -> Endpoint {
        Endpoint::Controller(self.setup.node)
    }

    fn now(&self) -> MonotonicTime {
        self.setup.clock.monotonic()
    }

    pub fn raft_message(&mut self, from: i32, message: RaftMessage, fabric: &mut Fabric) {
        self.raft.receive(self.now(), from, message);
        self.settle(fabric);
    }

    /// Handles a timer. Returns false if the disk has failed, which ends the process.
    pub fn timer(&mut self, timer: Timer, fabric: &mut Fabric) -> bool {
        match timer {
            Timer::RaftSynced if self.stalled => {}
            Timer::RaftSynced => {
                self.syncing_since = None;
                if self.raft.sync().is_err() {
                    return false;
                }
                self.release(fabric);
            }
            Timer::Controller => {
                self.timer_at = None;
                let now = self.now();
                if now >= self.raft.next_deadline() {
                    self.raft.tick(now);
                }
                if self.actor.next_deadline().is_some_and(|due| now >= due) {
                    self.step(ActorEvent::Tick, fabric);
                }
            }
            Timer::ProbeGivenUp(probe) => {
                let open = self.probes.iter().find(|(_, open)| **open == probe).map(|(connection, _)| *connection);
                if let Some(connection) = open {
                    self.probes.remove(&connection);
                    fabric.close(connection, self.me());
                    self.probed(probe, ProbeResult::Unanswered, fabric);
                }
            }
            _ => {}
        }
        self.settle(fabric);
        true
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, fabric: &mut Fabric) {
        match what {
            EndEvent::Connected => {
                if let Some(probe) = self.probes.remove(&connection) {
                    fabric.close(connection, self.me());
                    self.probed(probe, ProbeResult::Answered, fabric);
                }
            }
            EndEvent::NotConnected { refused } => {
                if let Some(probe) = self.probes.remove(&connection) {
                    let result = if refused { ProbeResult::Refused } else { ProbeResult::Unanswered };
                    self.probed(probe, result, fabric);
                }
            }
            EndEvent::Closed => {
                self.watchers.remove(&connection);
                let stream = StreamId(connection.0);
                if self.streams.remove(&stream).is_some() {
                    self.step(ActorEvent::Session(SessionEvent::StreamBroken { stream }), fabric);
                }
            }
            EndEvent::Frame(frame) => self.frame(connection, frame, fabric),
        }
        self.settle(fabric);
    }

    fn frame(&mut self, connection: ConnectionId, frame: Frame, fabric: &mut Fabric) {
        match frame {
            Frame::Ask(request) => self.ask(connection, *request, fabric),
            Frame::PeerReport { unreachable } => {
                self.step(ActorEvent::Session(SessionEvent::PeerReport { unreachable }), fabric);
            }
            Frame::Heartbeat(heartbeat) => {
                let stream = StreamId(connection.0);
                self.streams.insert(stream, connection);
                self.step(ActorEvent::Session(SessionEvent::Heartbeat { stream, heartbeat }), fabric);
            }
            Frame::Watch { from_version } => {
                self.watchers.insert(connection, from_version);
                self.feed_watcher(connection, fabric);
            }
            _ => {}
        }
    }

    fn ask(&mut self, connection: ConnectionId, request: Request, fabric: &mut Fabric) {
        let id = RequestId(fabric.next_number());
        self.asks.insert(id, connection);
        self.step(ActorEvent::Request { id, request }, fabric);
    }

    fn probed(&mut self, probe: ProbeId, result: ProbeResult, fabric: &mut Fabric) {
        self.step(ActorEvent::Session(SessionEvent::ProbeResult { probe, result }), fabric);
    }

    fn step(&mut self, event: ActorEvent, fabric: &mut Fabric) {
        let mut effects = std::mem::take(&mut self.effects);
        self.actor.step(self.setup.clock.monotonic(), event, &mut effects);
        for effect in effects.drain(..) {
            self.carry_out(effect, fabric);
        }
        self.effects = effects;
    }

    fn carry_out(&mut self, effect: Effect, fabric: &mut Fabric) {
        match effect {
            Effect::Propose { proposal, entry } => {
                fabric.trace.say(fabric.now(), || format!("controller {} proposes {entry:?}", self.setup.node));
                self.raft.propose(self.now(), proposal, entry);
            }
            Effect::Reply { id, reply, .. } => {
                if let Some(connection) = self.asks.remove(&id) {
                    fabric.send(connection, self.me(), Frame::Answer(reply));
                }
            }
            Effect::AnswerHeartbeat { stream, reply } => {
                if let Some(connection) = self.streams.get(&stream) {
                    fabric.send(*connection, self.me(), Frame::HeartbeatReply(reply));
                }
            }
            Effect::CloseStream { stream } => {
                if let Some(connection) = self.streams.remove(&stream) {
                    fabric.close(connection, self.me());
                }
            }
            Effect::Probe { probe, port, .. } => {
                let target = Endpoint::Broker(i32::from(port) - i32::from(FIRST_PORT));
                let connection = fabric.dial(self.me(), self.setup.life, target);
                self.probes.insert(connection, probe);
                self.set_timer(fabric, PROBE_TIMEOUT, Timer::ProbeGivenUp(probe));
            }
            Effect::PlanMoves(image) => {
                let moves = propose_moves(&image, &LoadFigures::default());
                self.step(ActorEvent::MovesPlanned(moves), fabric);
            }
            Effect::Report(incident) => {
                assert_ne!(incident.severity, Severity::Error, "{}", incident.text);
                fabric.trace.say(fabric.now(), || incident.text);
            }
            Effect::Active(active) => {
                fabric.trace.note(fabric.now(), "active", &[self.setup.node.into(), active.into()]);
                fabric.trace.say(fabric.now(), || format!("controller {} active: {active}", self.setup.node));
            }
        }
    }

    /// Takes Raft's outputs, carries out those whose writes are synced, and sets the next timer.
    fn settle(&mut self, fabric: &mut Fabric) {
        self.held.extend(self.raft.outputs());
        if self.raft.needs_sync() {
            if self.syncing_since.is_none() {
                self.syncing_since = Some(self.now());
                let wait = fabric.between(50, self.setup.sync_us_max.max(51));
                self.set_timer(fabric, Duration::from_micros(wait), Timer::RaftSynced);
            }
        } else if self.syncing_since.is_none() {
            self.release(fabric);
        }
        self.watch_store(fabric);
        let store_check = self.syncing_since.map(|_| self.now() + STORE_CHECKS);
        let due = self.actor.next_deadline().into_iter().chain([self.raft.next_deadline()]).chain(store_check).min();
        let wait = due.map_or(Duration::from_millis(50), |due| due.since(self.now()));
        let at = fabric.now() + wait.max(Duration::from_micros(500));
        if self.timer_at.is_none_or(|set| at < set) {
            self.timer_at = Some(at);
            let (node, life) = (self.setup.node, self.setup.life);
            fabric.at(at, Event::Timer { node, life, what: Timer::Controller });
        }
    }

    fn release(&mut self, fabric: &mut Fabric) {
        // Carrying out an output may cause writes that need a sync, too.
        while let Some(output) = self.held.pop_front() {
            match output {
                RaftOutput::Send { to, message } => fabric.send_raft(self.setup.node, to, &message),
                RaftOutput::Applied { entry, image } => self.applied(entry, image, fabric),
                RaftOutput::Restored { image } => {
                    self.feed = Feed { image: image.clone(), tail: VecDeque::new() };
                    self.step(ActorEvent::ImageAdvanced(image), fabric);
                    self.feed_watchers(fabric);
                }
                RaftOutput::Proposed { proposal, outcome } => {
                    self.step(ActorEvent::Proposed { proposal, outcome }, fabric);
                }
                RaftOutput::Leads(term) => {
                    self.raft_leads = term;
                    self.lead(fabric);
                }
            }
        }
        if !self.raft.needs_sync() {
            self.held.extend(self.raft.outputs());
            if !self.held.is_empty() {
                self.release(fabric);
            }
        }
    }

    fn applied(&mut self, entry: Arc<MetadataEntry>, image: MetadataImage, fabric: &mut Fabric) {
        fabric.trace.note(fabric.now(), "applied", &[self.setup.node.into(), image.version as i64]);
        self.feed.tail.push_back((image.version, entry));
        if self.feed.tail.len() > TAIL_MAX {
            self.feed.tail.pop_front();
        }
        self.feed.image = image.clone();
        self.step(ActorEvent::ImageAdvanced(image), fabric);
        self.feed_watchers(fabric);
    }

    /// Does what `Quorum::watch_store` does in the product: a controller whose store does not
    /// answer steps aside.
    fn watch_store(&mut self, fabric: &mut Fabric) {
        let now = self.now();
        let steps_aside = self.syncing_since.is_some_and(|since| now.since(since) > STORE_SILENCE);
        if std::mem::replace(&mut self.steps_aside, steps_aside) == steps_aside {
            return;
        }
        let node = self.setup.node;
        fabric.trace.say(fabric.now(), || format!("controller {node} steps aside for its store: {steps_aside}"));
        self.lead(fabric);
        if steps_aside {
            let me = self.me();
            std::mem::take(&mut self.watchers).into_keys().for_each(|watcher| fabric.close(watcher, me));
        }
    }

    /// Tells the actor whether it leads, if that has changed.
    fn lead(&mut self, fabric: &mut Fabric) {
        let term = self.raft_leads.filter(|_| !self.steps_aside);
        if term == self.leads {
            return;
        }
        if self.leads.is_some() {
            self.step(ActorEvent::LeadershipLost, fabric);
        }
        self.leads = term;
        if term.is_some() {
            self.step(ActorEvent::LeadershipGained, fabric);
        }
    }

    fn feed_watchers(&mut self, fabric: &mut Fabric) {
        let watchers: Vec<ConnectionId> = self.watchers.keys().copied().collect();
        for watcher in watchers {
            self.feed_watcher(watcher, fabric);
        }
    }

    fn feed_watcher(&mut self, watcher: ConnectionId, fabric: &mut Fabric) {
        let me = self.me();
        if self.steps_aside {
            // Other controllers may have newer metadata. The broker will look for one of them.
            self.watchers.remove(&watcher);
            return fabric.close(watcher, me);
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
                    fabric.send(watcher, me, Frame::Entry(Arc::clone(entry)));
                }
            }
            None => fabric.send(watcher, me, Frame::Snapshot(Box::new(self.feed.image.clone()))),
        }
        *version = newest;
    }

    fn set_timer(&self, fabric: &mut Fabric, wait: Duration, what: Timer) {
        fabric.after(wait, Event::Timer { node: self.setup.node, life: self.setup.life, what });
    }
}

//! A simulated broker: the product's replicas and coordinators, with the work that tasks and
//! threads do around them in a real process.

mod asks;
mod bucket;
mod deletions;
mod directories;
mod groups;
mod joins;
mod lifecycle;
mod link;
mod markers;
mod metadata;
mod peers;
mod redirect;
mod repair;
mod requests;
mod share_states;
mod shares;
mod streams;
mod timers;
mod transactions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::decide::{Forwarded, KafkaRequest, Request};
use raftsman_log::sim::MemoryFs;
use raftsman_metadata::{Durability, MetadataImage};
use raftsman_replica::sim::{AcceptedStream, Cleaning, Flush, IsrRequest, SteppedReplicas};
use raftsman_replica::{Clock, OpenError, RejectedBatches, ReplicaConfig};
use raftsman_types::{BrokerId, Caller, DirectoryId, IncarnationId, MonotonicTime, TopicIdPartition};

use self::asks::{AskPurpose, Asks};
pub(crate) use self::bucket::BucketSettings;
use self::bucket::BucketWork;
use self::deletions::Deletions;
use self::groups::GroupCoordinator;
use self::joins::Joins;
use self::lifecycle::Lifecycle;
use self::link::ControllerOutbox;
use self::markers::MarkerWrites;
use self::peers::Peers;
use self::redirect::Redirect;
use self::repair::RepairWork;
use self::requests::PendingProduce;
use self::share_states::ShareStates;
use self::shares::Shares;
use self::streams::LeaderConnection;
use self::transactions::TransactionCoordinator;
use super::environment::Environment;
use super::environment::event::{ClientRequest, ConnectionId, EndEvent, Endpoint, Event, Frame, NodeTimer};
use super::environment::time::{NodeClock, SimTime};
use super::scenario::topics::DESTRUCTIVE_DEFAULTS;
use rand::SeedableRng;
use rand::rngs::StdRng;

const HOUSEKEEPING: Duration = Duration::from_millis(100);
const MAX_OVERLAPPING_FLUSHES: usize = 3;
const ADMIN_TIMEOUT: Duration = Duration::from_millis(2000);

#[derive(Debug, Clone)]
pub(crate) struct BrokerSetup {
    pub node: i32,
    pub life: u64,
    pub clock: Arc<NodeClock>,
    pub incarnation: IncarnationId,
    /// The id for an empty log directory.
    pub fresh_directory: DirectoryId,
    pub boot_id: Arc<str>,
    pub session_timeout: Duration,
    pub replica_lag_time_max: Duration,
    pub controllers: Vec<i32>,
    pub durability: Durability,
    /// The longest time that a sync takes, in microseconds.
    pub max_sync_us: u64,
    /// Whether compaction and retention run often.
    pub living: bool,
    /// Set if the broker has two log directories. Moves between them start until this time.
    pub moves_until: Option<SimTime>,
    pub bucket: Option<BucketSettings>,
}

impl BrokerSetup {
    fn replica_config(&self, bucket: &BucketWork) -> ReplicaConfig {
        ReplicaConfig {
            session_timeout: self.session_timeout,
            replica_lag_time_max: self.replica_lag_time_max,
            checkpoint_interval: if self.living { Duration::from_millis(300) } else { Duration::from_secs(2) },
            retention_check_interval: if self.living { Duration::from_millis(700) } else { Duration::from_secs(7) },
            file: Arc::new(DESTRUCTIVE_DEFAULTS.map(|(key, value)| (key.to_owned(), value.to_owned())).into()),
            tail_cache_bytes: 1 << 20,
            // More threads would make runs nondeterministic.
            recovery_threads: 1,
            frame_bytes: 2000,
            // One journal is often full, one seldom, and one node has none.
            journal_bytes: [0, 64 << 10, 512 << 10][self.node as usize % 3],
            credit_bytes: 4000,
            catch_up_bytes: 1000,
            remote: self.bucket.map(|settings| bucket.config(settings)),
            ..ReplicaConfig::new(BrokerId(self.node))
        }
    }

    /// Random numbers for one of the broker's coordinators.
    fn rng(&self, coordinator: u8) -> StdRng {
        let mut seed = [coordinator; 32];
        seed[..16].copy_from_slice(&self.incarnation.0.0);
        StdRng::from_seed(seed)
    }
}

pub(crate) struct BrokerProcess {
    setup: BrokerSetup,
    replicas: SteppedReplicas,
    link: Arc<ControllerOutbox>,
    directories: Vec<DirectoryId>,
    /// The metadata as received from a controller. Replicas see it only once it is published.
    watched: MetadataImage,
    published: Arc<MetadataImage>,
    watch: Option<ConnectionId>,
    lifecycle: Lifecycle,
    asks: Asks,
    isr: Option<IsrRequest>,
    /// The log directories of replicas that are being reported to the controller.
    places: Option<BTreeMap<TopicIdPartition, DirectoryId>>,
    /// The running group commits of all log directories. Each has its own timer, and they complete in any order.
    flushes: Vec<Flush>,
    cleaning: Option<Cleaning>,
    stalled: bool,
    /// How much longer each group commit takes.
    pub sync_delay: Duration,
    streams: BTreeMap<BrokerId, LeaderConnection>,
    accepted: BTreeMap<ConnectionId, AcceptedStream>,
    /// When each open connection to this broker was accepted.
    connected_at: BTreeMap<ConnectionId, MonotonicTime>,
    produces: Vec<PendingProduce>,
    rejected: BTreeMap<ConnectionId, RejectedBatches>,
    /// Requests that are held after a pause, until the broker knows whether it still leads.
    held: Vec<(ConnectionId, u64, ClientRequest)>,
    deletions: Deletions,
    bucket: BucketWork,
    groups: GroupCoordinator,
    transactions: TransactionCoordinator,
    share_states: ShareStates,
    shares: Shares,
    joins: Joins,
    markers: MarkerWrites,
    peers: Peers,
    redirect: Redirect,
    repair: RepairWork,
    drain_is_due: bool,
    publish_is_due: bool,
}

impl BrokerProcess {
    /// Opens the replicas on a disk, formats it if it is empty, and starts to join the cluster.
    ///
    /// # Errors
    /// The disk cannot be opened. The process then ends at once.
    pub fn start(setup: BrokerSetup, disk: &MemoryFs, env: &mut Environment) -> Result<BrokerProcess, OpenError> {
        let (directories, files): (Vec<_>, Vec<_>) = directories::open(&setup, disk)?.into_iter().unzip();
        let link = Arc::new(ControllerOutbox::default());
        let bucket = BucketWork::new(&setup);
        let config = setup.replica_config(&bucket);
        let clock: Arc<dyn Clock> = Arc::clone(&setup.clock) as Arc<dyn Clock>;
        let replicas = SteppedReplicas::open(config, files, Arc::clone(&link) as Arc<_>, clock)?;
        let lifecycle = Lifecycle::new(replicas.manager().clean_shutdown_epoch(), replicas.manager().corrupt());
        let groups = GroupCoordinator::new(&setup, &replicas);
        let transactions = TransactionCoordinator::new(&setup, &replicas);
        let share_states = ShareStates::new(&setup, &replicas);
        let mut broker = BrokerProcess {
            directories,
            asks: Asks::new(&setup.controllers),
            setup,
            replicas,
            link,
            watched: MetadataImage::default(),
            published: Arc::default(),
            watch: None,
            lifecycle,
            isr: None,
            places: None,
            flushes: Vec::new(),
            cleaning: None,
            stalled: false,
            sync_delay: Duration::ZERO,
            streams: BTreeMap::new(),
            accepted: BTreeMap::new(),
            connected_at: BTreeMap::new(),
            produces: Vec::new(),
            rejected: BTreeMap::new(),
            held: Vec::new(),
            deletions: Deletions::default(),
            bucket,
            groups,
            transactions,
            share_states,
            shares: Shares::default(),
            joins: Joins::default(),
            markers: MarkerWrites::default(),
            peers: Peers::default(),
            redirect: Redirect::default(),
            repair: RepairWork::default(),
            drain_is_due: false,
            publish_is_due: false,
        };
        broker.set_timer(env, HOUSEKEEPING, NodeTimer::Housekeeping);
        if broker.setup.living {
            broker.clean(env);
        }
        broker.write_behind(env);
        broker.move_replicas(env);
        broker.follow_metadata(env);
        broker.register(env);
        Ok(broker)
    }

    pub fn replicas(&self) -> &SteppedReplicas {
        &self.replicas
    }

    /// The metadata that the replicas have.
    pub fn published(&self) -> &Arc<MetadataImage> {
        &self.published
    }

    /// A stalled disk completes no sync.
    pub fn stall(&mut self, stalled: bool, env: &mut Environment) {
        if std::mem::replace(&mut self.stalled, stalled) && !stalled {
            for _ in 0..self.flushes.len() {
                self.set_timer(env, Duration::from_micros(100), NodeTimer::Flushed);
            }
        }
    }

    /// Forwards an administrator's request to the controller. Ignores the response.
    pub fn administer(&mut self, request: KafkaRequest, env: &mut Environment) {
        let (sender, caller) = (self.sender(), Caller::NODE);
        let request = Request::Forwarded(Box::new(Forwarded { sender, caller, version: 0, request, survey: None }));
        self.ask(request, AskPurpose::Ignored, (ADMIN_TIMEOUT, false), env);
    }

    /// Stops cleanly: flushes everything and marks the directories as clean.
    pub fn stop(self) -> bool {
        self.replicas.manager().shutdown()
    }

    fn me(&self) -> Endpoint {
        Endpoint::Broker(self.setup.node)
    }

    fn now(&self) -> MonotonicTime {
        self.setup.clock.monotonic()
    }

    fn set_timer(&self, env: &mut Environment, wait: Duration, what: NodeTimer) {
        env.after(wait, Event::Timer { node: self.setup.node, life: self.setup.life, what });
    }

    pub fn timer(&mut self, timer: NodeTimer, env: &mut Environment) {
        match timer {
            NodeTimer::Drain => {
                self.drain_is_due = false;
                self.drain(env);
                return;
            }
            NodeTimer::Housekeeping => {
                self.replicas.run_housekeeping();
                self.report_directories(env);
                self.probe_alternatives(env);
                self.set_timer(env, HOUSEKEEPING, NodeTimer::Housekeeping);
            }
            NodeTimer::Flushed if self.stalled || self.flushes.is_empty() => {}
            NodeTimer::Flushed => {
                let index = env.between(0, self.flushes.len() as u64);
                self.flushes.remove(index as usize).complete();
            }
            NodeTimer::WriteBehind => self.write_behind(env),
            NodeTimer::Repair => self.run_repair_work(env),
            NodeTimer::Clean => self.clean(env),
            NodeTimer::MoveReplicas => self.move_replicas(env),
            NodeTimer::Heartbeat => self.heartbeat_is_due(env),
            NodeTimer::OpenSession => self.reopen_session(env),
            NodeTimer::MetadataDue(version) => self.metadata_is_due(version, env),
            NodeTimer::Register => self.register(env),
            NodeTimer::Publish => self.publish(env),
            NodeTimer::FollowMetadata => self.follow_metadata(env),
            NodeTimer::DialLeader(leader) => self.dial_is_due(leader, env),
            NodeTimer::Retry(leader) => self.retry(leader, env),
            NodeTimer::AskAgain(ask) => self.attempt(ask, env),
            NodeTimer::AskGivenUp(ask) => self.give_up(ask, env),
            NodeTimer::TellCoordinators => self.tell_coordinators(),
            NodeTimer::LoadGroups => self.load_groups(),
            NodeTimer::Groups => self.groups_are_due(),
            NodeTimer::LoadTransactions => self.load_transactions(),
            NodeTimer::Transactions => self.transactions_are_due(),
            NodeTimer::AskShareState(id) => self.share_state_ask_is_due(id, env),
            NodeTimer::LoadShareStates => self.load_share_states(),
            NodeTimer::ShareStates => self.share_states_are_due(),
            NodeTimer::PeerGivenUp(connection) => self.end_peer(connection, None, env),
            NodeTimer::JoinAgain(join) => self.ask_to_join(join, env),
            NodeTimer::CommitAgain => self.bucket.pause_is_over(),
            _ => {}
        }
        self.drain_soon(env);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, env: &mut Environment) {
        if self.asks.is_of(connection) {
            self.ask_event(connection, what, env);
        } else if self.lifecycle.is_session(connection) {
            self.session_event(what, env);
        } else if self.peers.is_of(connection) {
            self.peer_event(connection, what, env);
        } else if self.watch == Some(connection) {
            self.watch_event(what, env);
        } else if let Some(leader) = self.leader_of(connection) {
            self.stream_event(leader, what, env);
        } else if let EndEvent::Frame(Frame::ToLeader(frame)) = what {
            self.follower_says(connection, frame, env);
        } else if let EndEvent::Frame(Frame::Request { correlation, request }) = what {
            self.held.push((connection, correlation, request));
            self.take_up_requests(env);
        } else if let EndEvent::Closed = what {
            if let Some(stream) = self.accepted.remove(&connection) {
                stream.on_end();
            }
            self.produces.retain(|produce| produce.connection != connection);
            self.connected_at.remove(&connection);
            self.rejected.remove(&connection);
            self.held.retain(|(of, _, _)| *of != connection);
            self.groups.closed(connection);
            self.transactions.closed(connection);
            self.share_states.closed(connection);
            self.share_connection_closed(connection, env);
            self.joins.closed(connection);
            self.deletions.closed(connection);
        }
        self.drain_soon(env);
    }

    pub fn accept(&mut self, connection: ConnectionId) {
        self.connected_at.insert(connection, self.now());
    }

    /// Closes a client's connection, and drops its requests.
    fn disconnect(&mut self, connection: ConnectionId, why: &str, env: &mut Environment) {
        env.trace.say(env.now(), || format!("broker {} disconnects a client: {why}", self.setup.node));
        env.close(connection, self.me());
        self.end_event(connection, EndEvent::Closed, env);
    }

    fn write_behind(&mut self, env: &mut Environment) {
        let goes_on = !self.stalled && self.replicas.write_behind() && !env.one_in(12);
        let wait = if goes_on { Duration::from_micros(env.between(50, 5000)) } else { env.millis(10, 200) };
        self.set_timer(env, wait, NodeTimer::WriteBehind);
    }

    /// Runs one step of the cleaner. Steps are apart in time, so that other events come between
    /// them.
    fn clean(&mut self, env: &mut Environment) {
        // A stalled disk also stalls compaction.
        if !self.stalled {
            let began = self.cleaning.is_some();
            self.cleaning = match self.cleaning.take() {
                Some(cleaning) => self.replicas.clean(cleaning),
                None => self.replicas.begin_cleaning(),
            };
            if began && self.cleaning.is_none() {
                let node = self.setup.node;
                env.trace.say(env.now(), || format!("broker {node} ends a compaction"));
            }
        }
        let works = self.cleaning.is_some() && !env.one_in(12);
        let wait = if works { Duration::from_micros(env.between(50, 5000)) } else { env.millis(30, 300) };
        self.set_timer(env, wait, NodeTimer::Clean);
    }

    /// Schedules the processing of queued work after a short random delay, as if another thread did
    /// it.
    fn drain_soon(&mut self, env: &mut Environment) {
        if !std::mem::replace(&mut self.drain_is_due, true) {
            let us = if env.one_in(20) { env.between(200, 4000) } else { env.between(1, 60) };
            self.set_timer(env, Duration::from_micros(us), NodeTimer::Drain);
        }
    }

    fn begin_flushes(&mut self, env: &mut Environment) {
        let segment_flushes = self.flushes.iter().filter(|flush| flush.syncs_segments()).count();
        let mut begun = Vec::new();
        if self.flushes.len() - segment_flushes < MAX_OVERLAPPING_FLUSHES {
            begun.extend(self.replicas.begin_journal_flushes());
        }
        if segment_flushes == 0 {
            begun.extend(self.replicas.begin_segment_flushes());
        }
        for flush in begun {
            self.flushes.push(flush);
            let us = env.between(40, self.setup.max_sync_us.max(41));
            self.set_timer(env, Duration::from_micros(us) + self.sync_delay, NodeTimer::Flushed);
        }
    }

    fn drain(&mut self, env: &mut Environment) {
        if self.replicas.is_urgent() {
            self.replicas.run_housekeeping();
        }
        self.tend_repair(env);
        self.begin_flushes(env);
        self.take_up_requests(env);
        self.ask_for_isr(env);
        self.tend_bucket(env);
        self.send_reports(env);
        self.tend_streams(env);
        self.complete_produces(env);
        self.complete_deletions(env);
        self.tend_groups(env);
        self.tend_transactions(env);
        self.respond_to_markers(env);
        self.tend_share_states(env);
        self.tend_shares(env);
    }
}

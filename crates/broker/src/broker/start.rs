use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::runtime::{Runtime, boxed, current_thread, multi_thread};
use raftsman_env::task::JoinSet;
use raftsman_env::thread;
use raftsman_env::time::{Instant, sleep};
use raftsman_log::dir::LogDirectory;
use raftsman_metadata::{
    BudgetForecast, CoordinatorMemory, Generations, Listener, LogReport, MetadataDelta, MetadataImage,
};
use raftsman_net::NetworkThreads;
use raftsman_net::listener::{Acceptor, serve_broker};
use raftsman_replica_manager::{HeartbeatOutcome, MissingReplicas, ReplicaConfig, ReplicaManager, StreamTimeouts};
use raftsman_types::{BrokerEpoch, IncarnationId, Uuid};
use tokio::sync::watch;
use tonic::service::Routes;
use tower::util::BoxCloneSyncService;

use super::handle::BrokerHandle;
use super::parts::Parts;
use super::{BoundListener, StartError};
use crate::api::{BrokerState, FetchSessions, Registry, link_service, own_topic_creator, topic_creator};
use crate::cluster::{
    BrokerStatus, ControllerClient, MetadataCache, MetadataCredentials, MetadataSubscriber, MetadataWatch, ProducerIds,
    Publisher, Registration, Session, SessionObserver, StatusSnapshot, kernel_boot_id, report_removals,
};
use crate::config::{BrokerConfig, NodeServices};
use crate::coordinator::{CoordinatorService, ShareStateService, TransactionService};
use crate::deletion::{self, Deletion};
use crate::metrics::RequestMetrics;
use crate::peers::Peers;
use crate::quotas::ClientQuotas;
use crate::schemas::SchemaService;
use crate::share::{DeadLetterTopics, ShareService};
use crate::steering::probes;
use crate::telemetry::ClientMetrics;

/// The maximum number of threads for replication streams, group loading and timers. The broker starts one thread for
/// every two processors, up to this limit, or more if `num.replica.fetchers` is higher. The limit is low because the
/// tasks of a replication stream wake each other for every frame, which is cheapest on one thread.
const MAX_BACKGROUND_THREADS: usize = 4;

/// The maximum number of concurrent blocking disk tasks per runtime. Each task holds a 256 KiB block or a group's log
/// in memory.
const MAX_DISK_READERS: usize = 32;

// tidy: long because it creates the parts of a broker in the order of their dependencies
pub(super) fn start(
    mut config: BrokerConfig,
    replicas: ReplicaConfig,
    mut services: NodeServices,
    directories: Vec<LogDirectory>,
    listeners: Vec<BoundListener>,
) -> Result<BrokerHandle, StartError> {
    settle_listeners(&mut config, &listeners)?;
    let timeouts = StreamTimeouts::of_session(Duration::from_millis(config.session_timeout_ms));
    config.network.grpc_silence_limit = timeouts.follower_silence;
    // Heartbeats and requests to the controller have their own thread, so that nothing else delays
    // them.
    let lifecycle = runtime("lifecycle", 1)?;
    let available = thread::available_parallelism().unwrap_or(1);
    let usual_threads = available.div_ceil(2).min(MAX_BACKGROUND_THREADS);
    let background = runtime("background", usual_threads.max(replicas.fetchers.min(available)))?;
    let incarnation = IncarnationId(Uuid::from_random(random()));
    let metadata = MetadataCache::default();
    let broker_status = Arc::new(BrokerStatus::new(config.node_id, incarnation, config.cluster_id.clone()));
    let deletion = Deletion::open(&config, &mut services, &broker_status, &metadata);
    let config = Arc::new(config);
    services.budgets.configure(&config, &metadata.load());
    let controller = ControllerClient::new(
        lifecycle.handle().clone(),
        broker_status.clone(),
        metadata.peers().clone(),
        config.controller_endpoints.clone(),
        config.controller_security.clone(),
        Duration::from_millis(config.session_timeout_ms),
    );
    let is_open = |path: &&PathBuf| directories.iter().any(|directory| directory.path() == path.as_path());
    let replicas = ReplicaConfig {
        unusable_directories: config.log_dirs.iter().filter(|path| !is_open(path)).cloned().collect(),
        producer_budget: services.budgets.producers.clone(),
        remote: services.remote.clone(),
        deletion_guard: Some(deletion.status.clone()),
        ..replicas
    };
    let replicas =
        ReplicaManager::open(replicas, directories, Arc::new(controller.clone()), background.handle().clone())?;
    let create_topics = topic_creator(controller.clone(), config.authorizer.clone(), metadata.clone());
    let peers = Peers::new(config.node_id, config.inter_broker_security.clone());
    let tokio = background.handle().clone();
    let share_states = ShareStateService::new(&config, &services, replicas.clone(), peers.clone(), tokio.clone());
    let coordinator = CoordinatorService::new(
        &config,
        &services,
        replicas.clone(),
        create_topics.clone(),
        share_states.clone(),
        tokio.clone(),
    );
    let producer_ids = Arc::new(ProducerIds::new(controller.clone(), services.conditions.clone()));
    let groups = coordinator.clone();
    let ids = producer_ids.source();
    let transactions =
        TransactionService::new(&config, &services, replicas.clone(), peers.clone(), groups, ids, tokio.clone());
    let dead_letters = DeadLetterTopics::new(&config, peers.clone(), create_topics);
    let share =
        ShareService::new(&config, &services, replicas.clone(), share_states.clone(), dead_letters, tokio.clone());
    share.guard_jobs(config.node_id, config.raw.clone());
    let quotas = Arc::new(ClientQuotas::new(metadata.clone(), config.quota_window));
    let create_topic = own_topic_creator(&controller);
    let state = Arc::new(BrokerState {
        schemas: SchemaService::new(
            (&config, &services),
            &metadata,
            &replicas,
            &controller,
            &quotas,
            create_topic,
            tokio,
        ),
        links: link_service(&config, &services, &metadata, &replicas, &controller, peers.clone()),
        lag_memory: crate::lag::LagMemory::default(),
        deletion,
        share_states,
        share,
        peers: peers.clone(),
        consoles: crate::peers::Consoles::new(config.node_id, &config.inter_broker_security, &metadata),
        client_metrics: ClientMetrics::new(config.memory.client_state() / 2),
        prompts: Default::default(),
        fetch_sessions: FetchSessions::new(config.max_fetch_sessions, config.memory.client_state()),
        blocked_offsets: Default::default(),
        responses: raftsman_net::ResponseBudget::new(config.memory.responses),
        config: config.clone(),
        services,
        broker_status,
        quotas,
        metadata,
        producer_ids,
        controller,
        replicas,
        coordinator,
        markers: transactions.markers().clone(),
        transactions,
        requests: RequestMetrics::default(),
        clients: Arc::default(),
    });
    let threads = Arc::new(NetworkThreads::start(config.network.clone(), Arc::new(Registry::new(state.clone())))?);
    crate::conditions::watch(&state);
    let (wants_shutdown, shutdown_requests) = watch::channel(false);
    let (set_ready, ready) = watch::channel(false);
    let (addresses, acceptors) = {
        let _context = lifecycle.enter();
        acceptors(&state, listeners, &threads)?
    };
    let publisher = follow_metadata(&state, &lifecycle)?;
    join_cluster(&state, &lifecycle, shutdown_requests);
    background.spawn(state.links.clone().run());
    background.spawn(boxed(state.share.clone().monitor(config.node_id, config.raw.clone())));
    lifecycle.spawn(boxed(crate::budgets::follow_usage(state.clone(), threads.clone())));
    background.spawn(boxed(guide_clients(state.clone(), peers)));
    let stuck_writes = state.replicas.stuck_writes();
    lifecycle.spawn(boxed(replace_stuck_network_threads(stuck_writes, state.metadata.clone(), threads.clone())));
    let opening =
        lifecycle.spawn(boxed(accept_when_admitted(acceptors, state.broker_status.status_changes(), set_ready)));
    let parts = Parts { state, threads, opening, lifecycle, background, publisher };
    Ok(BrokerHandle::new(parts, addresses, ready, wants_shutdown))
}

/// Checks that every configured listener has a socket and vice versa. An advertised port of 0
/// becomes the socket's port.
fn settle_listeners(config: &mut BrokerConfig, bound: &[BoundListener]) -> Result<(), StartError> {
    for listener in &mut config.listeners {
        let socket = bound.iter().find(|b| b.name == listener.name);
        let socket = socket.ok_or_else(|| StartError::Listener(listener.name.clone()))?;
        if listener.advertised_port == 0 {
            listener.advertised_port = socket.listener.local_addr()?.port();
        }
    }
    let is_configured = |name: &str| config.listener(name).is_some();
    let mut names = bound.iter().map(|b| &b.name).chain([&config.inter_broker_listener]);
    match names.find(|name| !is_configured(name)) {
        Some(unknown) => Err(StartError::Listener(unknown.clone())),
        None => Ok(()),
    }
}

fn runtime(name: &str, threads: usize) -> std::io::Result<Runtime> {
    multi_thread(name, threads).max_blocking_threads(MAX_DISK_READERS).build()
}

type Bound = Vec<(Arc<str>, std::net::SocketAddr)>;

/// Returns one future per listener, which accepts connections when polled. Must be called within a runtime.
fn acceptors(
    state: &Arc<BrokerState>,
    listeners: Vec<BoundListener>,
    threads: &Arc<NetworkThreads>,
) -> Result<(Bound, Vec<impl Future<Output = ()> + Send + use<>>), StartError> {
    let replication = state.replicas.service().server(state.config.authorizer.clone());
    let routes = Routes::new(replication)
        .add_service(state.schemas.server())
        .add_service(state.consoles.server(&state.config.authorizer));
    let services = BoxCloneSyncService::new(routes.prepare());
    let mut addresses = Bound::new();
    let mut acceptors = Vec::new();
    for bound in listeners {
        addresses.push((bound.name.clone(), bound.listener.local_addr()?));
        let grpc = (bound.name == state.config.inter_broker_listener).then(|| services.clone());
        let listener = state.config.listener(&bound.name).ok_or_else(|| StartError::Listener(bound.name.clone()))?;
        let mut security = listener.security.clone();
        if let Some(sasl) = &security.sasl {
            MetadataCredentials::new(state.metadata.clone(), state.config.token_key.clone()).attach_to(sasl);
        }
        if security.sasl.as_ref().is_some_and(|sasl| sasl.has_scram()) {
            security.knows_users = Some(metadata_is_current(state));
        }
        acceptors.push(serve_broker(Acceptor::new(bound.name, bound.listener)?, threads.clone(), grpc, security));
    }
    Ok((addresses, acceptors))
}

/// Returns a channel that becomes true once the broker's metadata contains its own registration. The metadata then also
/// contains every user created before the broker started. Must be called within a runtime.
pub fn metadata_is_current(state: &BrokerState) -> watch::Receiver<bool> {
    let (set_current, is_current) = watch::channel(false);
    let mut images = state.metadata.subscribe();
    let broker_status = state.broker_status.clone();
    raftsman_env::task::spawn(boxed(async move {
        if images.wait_for(|image| broker_status.is_registered_in(image)).await.is_ok() {
            set_current.send_replace(true);
        }
    }));
    is_current
}

/// How long a starting broker waits to be unfenced before it accepts connections. Clients wait in the listen backlog
/// meanwhile. If the broker is still fenced afterwards, it rejects their requests, so that they try other brokers.
const CLIENTS_WAIT: Duration = Duration::from_secs(2);

/// Makes clients look for new leaders when this broker or another one is isolated.
async fn guide_clients(state: Arc<BrokerState>, peers: Peers) {
    let after_silent_failures = async {
        if state.config.failover_close {
            let is_silent = |broker, timeout| peers.is_silent(broker, timeout);
            probes::watch_failures(state.config.node_id, &state.metadata, &state.prompts, is_silent).await;
        }
    };
    let may_have_controller = |broker, timeout| peers.may_have_controller(broker, timeout);
    tokio::join!(after_silent_failures, probes::watch_isolation(&state, may_have_controller));
}

/// Starts accepting connections once this broker is unfenced, or after `CLIENTS_WAIT`. `api::startup_gate` rejects
/// requests that arrive before the broker is first unfenced.
async fn accept_when_admitted(
    acceptors: Vec<impl Future<Output = ()> + Send + 'static>,
    mut statuses: watch::Receiver<StatusSnapshot>,
    set_ready: watch::Sender<bool>,
) {
    let soon = raftsman_env::time::timeout(CLIENTS_WAIT, statuses.wait_for(|status| status.unfenced)).await;
    if matches!(soon, Ok(Err(_))) {
        return;
    }
    drop(soon);
    let mut accepting = JoinSet::new();
    for acceptor in acceptors {
        accepting.spawn(boxed(acceptor));
    }
    if statuses.wait_for(|status| status.unfenced).await.is_ok() {
        set_ready.send_replace(true);
    }
    accepting.join_all().await;
}

/// A network thread counts as stuck if it is unresponsive for this long while a disk is stalled.
const THREAD_TIMEOUT: Duration = Duration::from_millis(250);

/// Replaces network threads that are stuck in a disk write. While a write is stuck, also makes new metadata visible to
/// request handlers, so that leader changes and revoked ACLs still take effect. The `Publisher` thread normally does
/// that, but it may be blocked on the replica with the stuck write.
async fn replace_stuck_network_threads(
    mut stuck_writes: watch::Receiver<bool>,
    metadata: MetadataCache,
    threads: Arc<NetworkThreads>,
) {
    while stuck_writes.wait_for(|stuck| *stuck).await.is_ok() {
        metadata.publish_if_newer(metadata.received());
        threads.replace_stuck(THREAD_TIMEOUT).await;
        sleep(THREAD_TIMEOUT).await;
    }
}

/// Starts the metadata stream, and the thread that publishes new images.
fn follow_metadata(state: &Arc<BrokerState>, lifecycle: &Runtime) -> Result<thread::JoinHandle<()>, StartError> {
    let controllers = state.controller.controllers().clone();
    let (watch, images) = MetadataWatch::new(controllers, state.broker_status.clone());
    let broker_status = state.broker_status.clone();
    lifecycle.spawn(boxed(async move { broker_status.fail(watch.follow().await) }));
    let subscribers: Vec<Arc<dyn MetadataSubscriber>> =
        vec![Arc::new(Replicas(state.clone())), Arc::new(Coordinators(state.clone()))];
    let publisher = Publisher::new(state.metadata.clone(), subscribers);
    let runtime = current_thread().build()?;
    let thread = thread::Builder::new().name("metadata".to_owned());
    let broker_status = state.broker_status.clone();
    Ok(thread.spawn(move || runtime.block_on(publisher.run(broker_status, images)))?)
}

fn join_cluster(state: &Arc<BrokerState>, lifecycle: &Runtime, wants_shutdown: watch::Receiver<bool>) {
    let controller = state.controller.clone();
    lifecycle.spawn(boxed(async move { controller.report_directories().await }));
    let shared = state.clone();
    lifecycle
        .spawn(boxed(async move { report_removals(&shared.replicas, &shared.controller, &shared.metadata).await }));
    lifecycle.spawn(boxed(deletion::run(state.clone())));
    lifecycle.spawn(boxed(crate::api::replicate_to_late_brokers(state.clone())));
    lifecycle.spawn(boxed(crate::api::raise_min_isr_of_grown_topics(state.clone())));
    let session = Session {
        client: state.controller.clone(),
        broker_status: state.broker_status.clone(),
        cache: state.metadata.clone(),
        conditions: state.services.conditions.clone(),
        registration: registration(state),
        observer: Arc::new(Replicas(state.clone())),
        heartbeat_interval: Duration::from_millis(state.config.heartbeat_interval_ms.max(1)),
        session_timeout: Duration::from_millis(state.config.session_timeout_ms),
        wants_shutdown,
        unconfirmed_pause: None,
    };
    lifecycle.spawn(boxed(session.run()));
}

fn registration(state: &BrokerState) -> Registration {
    let config = &state.config;
    let endpoint = |l: &crate::config::ListenerConfig| Listener {
        name: l.name.clone(),
        host: l.advertised_host.clone(),
        port: l.advertised_port,
        security_protocol: l.security_protocol.code(),
    };
    let mut listeners: Vec<Listener> = config.listeners.iter().map(endpoint).collect();
    listeners.sort_by_key(|listener| listener.name != config.inter_broker_listener);
    let mut features = raftsman_metadata::features::SUPPORTED.to_vec();
    features.push((raftsman_metadata::features::BROKER_BEHAVIOR, 0, 2));
    let expects_three = config.groups.offsets_topic_replication_factor >= 3;
    features.extend(expects_three.then_some(raftsman_metadata::features::EXPECTS_THREE_BROKERS));
    features.extend(config.serves_schemas.then_some(crate::schemas::SERVES_SCHEMAS));
    Registration {
        listeners,
        inter_broker_listener: config.inter_broker_listener.clone(),
        rack: config.rack.clone(),
        directories: state.replicas.known_directory_ids(),
        offline_directories: state.replicas.unusable_directories(),
        boot_id: kernel_boot_id(),
        clean_shutdown_epoch: state.replicas.clean_shutdown_epoch(),
        corrupt: state.replicas.corrupt(),
        durability: config.durability,
        is_cordoned: state.replicas.is_cordoned(),
        features,
    }
}

/// Passes session events and metadata changes to the replicas.
struct Replicas(Arc<BrokerState>);

impl SessionObserver for Replicas {
    fn on_registered(&self, epoch: BrokerEpoch) {
        self.0.replicas.on_registered(epoch);
    }

    fn on_controller_response(&self, sent: Instant, response: &HeartbeatOutcome) {
        self.0.replicas.on_controller_response(sent, response);
    }

    fn on_deposed(&self) {
        self.0.replicas.on_deposed();
    }

    fn wants_fence(&self) -> bool {
        self.0.replicas.has_stalled_disk()
    }

    fn take_longest_flush(&self) -> Option<Duration> {
        self.0.replicas.take_longest_flush()
    }

    fn condition(&self) -> raftsman_metadata::BrokerCondition {
        let condition = self.0.replicas.condition();
        self.0.transactions.peers().set_unreachable(condition.unreachable.keys().copied().collect());
        raftsman_metadata::BrokerCondition { limits: self.0.services.budgets.node_limits(&self.0.config), ..condition }
    }

    fn coordinator_memory(&self) -> CoordinatorMemory {
        let shards = crate::coordinator::shard_bytes(&self.0.coordinator, &self.0.transactions, &self.0.share_states);
        CoordinatorMemory { shards, ..self.0.services.budgets.coordinator_memory() }
    }

    fn on_forecasts(&self, forecasts: Vec<BudgetForecast>) {
        *self.0.services.budgets.forecasts.lock() = forecasts;
    }

    fn can_resume_directories(&self) -> bool {
        self.0.replicas.can_resume_directories()
    }

    fn resume_directories(&self) -> bool {
        self.0.replicas.resume_directories()
    }

    fn has_missing(&self) -> bool {
        self.0.replicas.has_missing()
    }

    fn missing(&self) -> MissingReplicas {
        self.0.replicas.missing()
    }

    fn generations(&self) -> Generations {
        self.0.replicas.generations()
    }

    fn has_log_reports(&self) -> bool {
        self.0.replicas.has_log_reports()
    }

    fn take_log_reports(&self) -> Vec<LogReport> {
        self.0.replicas.take_log_reports()
    }

    fn resend_log_reports(&self) {
        self.0.replicas.resend_log_reports();
    }
}

impl MetadataSubscriber for Replicas {
    fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.0.deletion.status.observe(image, || self.0.replicas.find_newer_log(image));
        self.0.services.budgets.configure(&self.0.config, image);
        self.0.replicas.publish(delta, image);
    }
}

/// Publishes metadata changes to the coordinators. Runs after `Replicas`, because coordinators read from the replicas.
struct Coordinators(Arc<BrokerState>);

impl MetadataSubscriber for Coordinators {
    fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.0.coordinator.publish(delta, image);
        self.0.transactions.publish(delta, image);
        self.0.share_states.publish(delta, image);
    }
}

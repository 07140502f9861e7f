use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::runtime::{BoxFuture, Handle, Runtime, boxed, current_thread};
use raftsman_env::sync::Mutex;
use raftsman_env::sync::mpsc::SyncSender;
use raftsman_env::task::JoinSet;
use raftsman_env::thread::{self, JoinHandle};
use raftsman_env::time::{sleep, timeout};
use raftsman_metadata::BrokerState;
use raftsman_net::listener::{Acceptor, ListeningSocket, serve_controller};
use raftsman_net::overload::extend;
use raftsman_net::{ControllerLimiter, NetworkMetrics};
use tokio::sync::{mpsc, oneshot, watch};

use crate::actor::ActorConfig;
use crate::client_metadata::publish_metadata;
use crate::config::{ControllerConfig, KafkaClients};
use crate::health::ControllerHealth;
use crate::heartbeat::HEARTBEAT_INTERVAL;
use crate::metrics::ControllerMetrics;
use crate::raft::{Quorum, QuorumState, RaftService, StoppedController, Storage, salvage};
use crate::readiness::{Recovery, track_recovery};
use crate::rebuild::{open_directory, open_or_rebuild};
use crate::service::{
    ControllerService, Driver, Input, LoadSurvey, RunningNotice, Workers, survey_while_leading, track_member_addresses,
};
use crate::start_error::StartError;

/// The capacity of the driver's input queue, and of the actor's request queue.
const INPUT_LIMIT: usize = 1024;
/// How long a stopping controller waits for running tasks.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a controller that is the only voter waits at shutdown for the broker on the same node to be fenced.
const FENCING_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a graceful shutdown waits for another controller to take over.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(700);
/// Stack size of the controller's threads. tonic needs this much in a debug build.
const STACK_BYTES: usize = 2 << 20;

#[derive(Debug)]
pub struct Controller;

/// A handle to a running controller. Dropping the handle stops the controller.
#[derive(Debug)]
pub struct ControllerHandle {
    health: watch::Receiver<ControllerHealth>,
    stop: Option<oneshot::Sender<()>>,
    threads: Vec<JoinHandle<()>>,
    clients: Clients,
    metrics: ControllerMetrics,
    quorum: Weak<Quorum>,
}

/// A `Debug` wrapper for the controller's `KafkaClients`, which is `None` if the listener serves only gRPC.
struct Clients(Option<KafkaClients>);

impl std::fmt::Debug for Clients {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Clients").field(&self.0.is_some()).finish()
    }
}

impl Controller {
    /// Opens or creates the metadata directory without starting the controller.
    ///
    /// # Errors
    /// The directory cannot be used.
    pub fn open(config: &ControllerConfig) -> Result<StoppedController, StartError> {
        open_directory(config)
    }

    /// Replaces a corrupt metadata directory with its readable contents. The quorum has to be re-formed afterwards.
    /// Returns the path to which the corrupt files were moved.
    ///
    /// # Errors
    /// Nothing can be read, or the directory cannot be written.
    pub fn salvage(config: &ControllerConfig) -> BoxFuture<'_, io::Result<PathBuf>> {
        Box::pin(salvage(&config.metadata_dir))
    }

    /// Opens the metadata directory and starts the controller. It runs on four threads: one for Raft and all
    /// connections to other nodes, one for the actor, one for decisions, and one for streaming metadata to brokers.
    ///
    /// Returns before the controller belongs to a cluster: see [`ControllerHandle::watch_health`]. If `clients` is
    /// `None`, the listener serves only gRPC, not the Kafka protocol.
    ///
    /// # Errors
    /// The configuration has no quorum, or the directory or the listener cannot be used. Problems
    /// that show later, such as controllers of another cluster, are reported in
    /// [`ControllerHealth::failure`].
    pub fn start(
        config: ControllerConfig,
        listener: ListeningSocket,
        clients: Option<KafkaClients>,
    ) -> Result<ControllerHandle, StartError> {
        check(&config)?;
        let StoppedController(storage) = open_or_rebuild(&config)?;
        let (health, health_receiver) = watch::channel(ControllerHealth::starting(config.node_id));
        let (inputs, input_receiver) = mpsc::channel(INPUT_LIMIT);
        let (active, active_receiver) = watch::channel(false);
        let (stop, stopped) = oneshot::channel();
        let (decisions, decision_thread) = spawn("decisions", wait_for_driver(active_receiver.clone()))?;
        let (background, background_thread) = spawn("metadata-feed", wait_for_driver(active_receiver.clone()))?;
        let actor = actor_config(&config);
        let loads = LoadSurvey::new(config.inter_broker_security.clone());
        let recovery = Arc::new(Mutex::new(Recovery::new(actor.session_timeout)));
        let raft = RaftThread {
            config,
            listener,
            active: active_receiver,
            inputs,
            feeders: background.clone(),
            health,
            clients: clients.clone(),
            recovery: recovery.clone(),
        };
        let (ready, readiness) = raftsman_env::sync::mpsc::sync_channel(1);
        let (_, raft_thread) = spawn("raft", Box::pin(raft.run(storage, ready, stopped)))?;
        // The Raft thread reports readiness once it has read its log. If the thread exits earlier, `recv` fails.
        let stopped_early = |_| StartError::Raft("Raft stopped during startup".to_owned());
        let (quorum, states) = readiness.recv().map_err(stopped_early)??;
        let weak_quorum = Arc::downgrade(&quorum);
        let metrics =
            ControllerMetrics::new(weak_quorum.clone(), health_receiver.clone(), recovery, loads.status.clone());
        let driver =
            Driver::run(quorum, actor, loads, Workers { decisions, background }, input_receiver, states, active);
        let (_, actor_thread) = spawn("controller", Box::pin(driver))?;
        Ok(ControllerHandle {
            health: health_receiver,
            stop: Some(stop),
            threads: vec![raft_thread, actor_thread, decision_thread, background_thread],
            clients: Clients(clients),
            metrics,
            quorum: weak_quorum,
        })
    }
}

fn check(config: &ControllerConfig) -> Result<(), StartError> {
    if config.voters.is_empty() && config.bootstrap_servers.is_empty() {
        return Err(StartError::NoQuorum);
    }
    let mut seen = std::collections::BTreeSet::new();
    match config.voters.iter().find(|voter| !seen.insert(voter.node_id)) {
        Some(twice) => Err(StartError::VoterTwice(twice.node_id)),
        None => Ok(()),
    }
}

fn runtime() -> io::Result<Runtime> {
    // Blocking threads are needed for snapshot I/O and DNS lookups.
    current_thread().max_blocking_threads(4).thread_stack_size(STACK_BYTES).build()
}

/// Starts a thread with its own runtime, which ends when `work` does.
fn spawn(name: &str, work: BoxFuture<'static, ()>) -> Result<(Handle, JoinHandle<()>), StartError> {
    let runtime = runtime().map_err(StartError::Thread)?;
    let handle = runtime.handle().clone();
    let thread = thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(move || {
        runtime.block_on(work);
        runtime.shutdown_timeout(STOP_TIMEOUT);
    });
    Ok((handle, thread.map_err(StartError::Thread)?))
}

/// Completes when the `Driver` task has ended. That task owns the sender of `active`, so the channel closes with it.
fn wait_for_driver(mut active: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move { while active.changed().await.is_ok() {} })
}

fn actor_config(config: &ControllerConfig) -> ActorConfig {
    ActorConfig {
        node_id: config.node_id,
        // The driver sets the cluster ID once the cluster is known.
        cluster_id: "".into(),
        settings: config.defaults.clone(),
        authorizer: config.authorizer.clone(),
        session_timeout: Duration::from_millis(config.session_timeout_ms),
        queue_limit: INPUT_LIMIT,
    }
}

/// Everything that the Raft thread needs to run Raft and to serve connections from other nodes.
struct RaftThread {
    config: ControllerConfig,
    listener: ListeningSocket,
    active: watch::Receiver<bool>,
    inputs: mpsc::Sender<Input>,
    feeders: Handle,
    health: watch::Sender<ControllerHealth>,
    clients: Option<KafkaClients>,
    recovery: Arc<Mutex<Recovery>>,
}

type Started = Result<(Arc<Quorum>, watch::Receiver<QuorumState>), StartError>;

impl RaftThread {
    async fn run(self, storage: Storage, ready: SyncSender<Started>, stopped: oneshot::Receiver<()>) {
        let started = async {
            let name = self.clients.as_ref().map_or_else(|| "CONTROLLER".into(), |clients| clients.listener.clone());
            let listener = Acceptor::new(name, self.listener).map_err(StartError::Listener)?;
            let quorum = Quorum::start(&self.config, storage).await.map_err(StartError::Raft)?;
            Ok((listener, quorum))
        };
        // `Controller::start` blocks until a result is sent on `ready`.
        let (listener, quorum) = match started.await {
            Ok(started) => started,
            Err(error) => {
                let _ = ready.send(Err(error));
                return;
            }
        };
        let states = quorum.node.watch_state();
        let _ = ready.send(Ok((quorum.clone(), states.clone())));

        let survey = survey_while_leading(quorum.clone(), states.clone(), self.inputs.clone());
        let controller = ControllerService::server(quorum.clone(), states.clone(), self.inputs, self.feeders);
        let routes = tonic::service::Routes::new(RaftService::server(quorum.clone())).add_service(controller);
        let routes = routes.add_service(RunningNotice::server(&quorum));
        let mut tasks = JoinSet::new();
        for task in quorum.tasks(&self.config) {
            tasks.spawn(task);
        }
        tasks.spawn(boxed(survey));
        tasks.spawn(boxed(track_recovery(quorum.clone(), self.recovery)));
        let limits = &self.config.listener_limits;
        let limiter = Arc::new(ControllerLimiter::new(limits.max_connections, limits.handshake_timeout));
        tasks.spawn(boxed(track_member_addresses(quorum.clone(), limiter.clone())));
        if let Some(clients) = &self.clients {
            tasks.spawn(boxed(publish_metadata(quorum.clone(), clients.clone())));
        }
        let last_health = self.health.clone();
        tasks.spawn(boxed(publish_health(self.config, quorum.clone(), states, self.active, self.health)));
        tokio::select! {
            served = serve(listener, limiter, routes, self.clients) => {
                let reason = served.err().map_or_else(String::new, |error| format!(": {error}"));
                quorum.node.fail(format!("the controller's listener has ended{reason}"));
            }
            // An error means that the handle was dropped, which also stops the controller.
            _ = stopped => {}
            () = wait_for_failure(quorum.node.watch_failure()) => {}
        }
        tasks.shutdown().await;
        let failure = quorum.node.watch_failure().borrow().clone();
        last_health.send_modify(|health| {
            health.is_active = false;
            health.failure = failure;
        });
        quorum.node.snapshot_if_alone().await;
        quorum.node.stop().await;
    }
}

/// Serves all controller listeners until one of them ends.
async fn serve(
    first: Acceptor,
    limiter: Arc<ControllerLimiter>,
    routes: tonic::service::Routes,
    clients: Option<KafkaClients>,
) -> io::Result<()> {
    let mut others = JoinSet::new();
    if let Some(clients) = &clients {
        for listener in &clients.secondary {
            let acceptor = Acceptor::new(listener.name.clone(), listener.socket.try_clone()?)?;
            let kafka = Some((clients.threads.clone(), listener.security.clone()));
            others.spawn(serve_controller(acceptor, limiter.clone(), routes.clone(), kafka));
        }
    }
    let kafka = clients.map(|clients| (clients.threads, clients.security));
    tokio::select! {
        () = serve_controller(first, limiter, routes, kafka) => Ok(()),
        Some(served) = others.join_next() => Ok(served?),
    }
}

async fn wait_for_failure(mut failure: watch::Receiver<Option<String>>) {
    // The error can be ignored, because the channel's sender lives as long as the quorum.
    let _ = failure.wait_for(Option::is_some).await;
}

fn health_of(config: &ControllerConfig, quorum: &Quorum, state: &QuorumState, active: bool) -> ControllerHealth {
    let voters = state.members.iter().filter(|member| member.is_voter).count();
    let image = quorum.node.feed().image();
    ControllerHealth {
        node_id: config.node_id,
        cluster_id: image.cluster_id,
        bound_to: quorum.node.identity().binding().map(|binding| binding.cluster_id),
        active_controller: state.leader.as_ref().map(|leader| leader.node_id),
        is_active: active,
        metadata_version: image.version,
        voters,
        learners: state.members.len() - voters,
        failure: quorum.node.watch_failure().borrow().clone(),
    }
}

async fn publish_health(
    config: ControllerConfig,
    quorum: Arc<Quorum>,
    mut states: watch::Receiver<QuorumState>,
    mut active: watch::Receiver<bool>,
    health: watch::Sender<ControllerHealth>,
) {
    let mut versions = quorum.node.feed().watch_version();
    let mut bindings = quorum.node.identity().watch_binding();
    let mut failures = quorum.node.watch_failure();
    loop {
        let now = health_of(&config, &quorum, &states.borrow(), *active.borrow());
        health.send_if_modified(|before| {
            let changed = *before != now;
            *before = now;
            changed
        });
        let changed = tokio::select! {
            changed = states.changed() => changed,
            changed = active.changed() => changed,
            changed = versions.changed() => changed,
            changed = bindings.changed() => changed,
            changed = failures.changed() => changed,
        };
        if changed.is_err() {
            return;
        }
    }
}

impl ControllerHandle {
    pub fn health(&self) -> ControllerHealth {
        self.health.borrow().clone()
    }

    pub fn watch_health(&self) -> watch::Receiver<ControllerHealth> {
        self.health.clone()
    }

    pub fn metrics(&self) -> &ControllerMetrics {
        &self.metrics
    }

    /// Returns the listener's metrics if it uses TLS or SASL. Otherwise returns `None`, because the metrics of an
    /// unsecured listener omit inter-node traffic.
    pub fn secured_listener_metrics(&self) -> Option<Arc<NetworkMetrics>> {
        let clients = self.clients.0.as_ref().filter(|clients| !clients.security.is_open())?;
        Some(clients.threads.metrics().clone())
    }

    /// Waits until the listener serves Kafka requests.
    pub async fn wait_until_serving(&self) {
        if let Some(auth) = self.clients.0.as_ref().and_then(|clients| clients.security.provisional.as_ref()) {
            auth.wait_until_resolved().await;
        }
    }

    /// The cluster's id, once it is known.
    pub fn cluster_id(&self) -> Option<Arc<str>> {
        self.health.borrow().cluster_id.clone()
    }

    /// If this controller is the only voter, waits briefly until the stopped broker on the same node is fenced. Once
    /// this controller has stopped, no controller is left to fence that broker and elect new leaders for its
    /// partitions.
    pub async fn wait_until_broker_is_fenced(&self) {
        let health = self.health();
        let Some(quorum) = self.quorum.upgrade().filter(|_| health.is_active && health.voters == 1) else { return };
        let feed = quorum.node.feed();
        let image = feed.image();
        if !image.brokers.keys().any(|id| *id != health.node_id && image.is_active(*id)) {
            return;
        }
        let is_fenced = |_: &u64| feed.image().broker(health.node_id).is_none_or(|b| b.state == BrokerState::Fenced);
        let mut versions = feed.watch_version();
        let was_fenced = timeout(FENCING_TIMEOUT, versions.wait_for(is_fenced)).await.is_ok();
        if was_fenced {
            // Give the fencing entry time to reach the other brokers.
            sleep(HEARTBEAT_INTERVAL).await;
        }
    }

    /// If this controller is the active one of several, waits briefly until another has taken over. Otherwise, brokers
    /// would not learn the outcome of the admin requests that they forward while it stops.
    pub async fn hand_over(&self) {
        let (own, mut health) = (self.health(), self.watch_health());
        let Some(quorum) = self.quorum.upgrade().filter(|_| own.voters > 1) else { return };
        quorum.election.prepare_to_stop();
        let has_successor = |now: &ControllerHealth| now.active_controller.is_some_and(|id| id != own.node_id);
        if own.is_active && timeout(extend(HANDOVER_TIMEOUT), health.wait_for(has_successor)).await.is_ok() {
            // The brokers find the successor through their heartbeats.
            sleep(HEARTBEAT_INTERVAL).await;
        }
    }

    /// Stops the controller. Closes the listener first, so that other nodes notice immediately. Blocks
    /// until the threads have ended.
    pub fn shutdown(mut self) {
        self.stop_and_join();
    }

    fn stop_and_join(&mut self) {
        if let Some(stop) = self.stop.take() {
            // Sending fails only if the Raft thread has already ended.
            let _ = stop.send(());
        }
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a thread of the controller panicked");
            }
        }
        if let Some(clients) = self.clients.0.take() {
            clients.threads.stop();
        }
    }
}

impl Drop for ControllerHandle {
    fn drop(&mut self) {
        self.stop_and_join();
    }
}

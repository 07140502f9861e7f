use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::{NodeConditions, Subject};
use raftsman_env::task::{JoinError, spawn_blocking};
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::{BrokerCondition, BudgetForecast, CoordinatorMemory, Generations, LogReport, MetadataImage};
use raftsman_net::overload::{extend, sleep_until};
use raftsman_net::tick::next_tick;
use raftsman_replica_manager::{HeartbeatOutcome, MissingReplicas};
use raftsman_rpc::controller::controller_client::ControllerClient as Rpc;
use raftsman_rpc::controller::{BrokerHeartbeat, BrokerHeartbeatReply};
use raftsman_rpc::{RepeatedPeers, generations_to_pb, id_bytes};
use raftsman_types::{BrokerEpoch, DirectoryId, ErrorCode};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::controller::{AttemptError, Purpose, classify};
use super::{BrokerStatus, ControllerClient, MetadataCache, Registration};
use crate::conditions::operations::REGISTER;

/// The maximum number of heartbeats without a response before a stream is considered stuck.
const MAX_PENDING: usize = 64;
/// The shortened heartbeat interval after a metadata change and during a controlled shutdown. It speeds up controlled
/// shutdowns, which wait for the other brokers to report the new metadata version.
const HURRIED_INTERVAL: Duration = Duration::from_millis(100);
/// How often a heartbeat reports the memory of the coordinators.
const MEMORY_INTERVAL: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_millis(50);
/// The backoff after an error that is unlikely to clear soon.
const SLOW_RETRY: Duration = Duration::from_millis(500);

/// The interface through which the controller session notifies and queries the broker's replicas.
pub(crate) trait SessionObserver: Send + Sync {
    /// Called when this broker has registered and received a new epoch.
    fn on_registered(&self, epoch: BrokerEpoch);
    /// Called when the active controller responds to a heartbeat that was sent at `sent`.
    fn on_controller_response(&self, sent: Instant, response: &HeartbeatOutcome);
    /// Called before the broker registers again because the active controller no longer knows its registration.
    fn on_deposed(&self);
    /// Whether this broker asks to be fenced, because a disk has stalled.
    fn wants_fence(&self) -> bool;
    /// The duration of the longest flush since the last call, among flushes that can delay acknowledgements.
    fn take_longest_flush(&self) -> Option<Duration>;
    /// The state of this broker's disks, and of its links to other brokers.
    fn condition(&self) -> BrokerCondition;
    fn coordinator_memory(&self) -> CoordinatorMemory {
        CoordinatorMemory::default()
    }
    /// Called with the budget forecasts of each heartbeat response.
    fn on_forecasts(&self, _forecasts: Vec<BudgetForecast>) {}
    /// Whether replicas that the metadata expects on this broker are missing. The broker must then register again to
    /// report them, before it may be unfenced.
    fn has_missing(&self) -> bool;
    /// The replicas that the metadata expects on this broker, but that are missing.
    fn missing(&self) -> MissingReplicas;
    /// Whether a log directory is ready to resume after its disk has paused.
    fn can_resume_directories(&self) -> bool {
        false
    }
    /// Puts those directories online. Returns whether the broker has to register again. Blocks.
    fn resume_directories(&self) -> bool {
        false
    }
    /// The generation of each online log directory: a counter that lets the controller detect a directory restored from
    /// an older copy.
    fn generations(&self) -> Generations;
    /// Whether a leader election is waiting for this broker to report the state of its logs.
    fn has_log_reports(&self) -> bool;
    fn take_log_reports(&self) -> Vec<LogReport>;
    /// Queues the reports for `take_log_reports` again. Called for each new heartbeat stream, because the stream's
    /// controller may not have received the earlier reports.
    fn resend_log_reports(&self);
}

/// After DUPLICATE_BROKER_REGISTRATION, the broker retries for this many session timeouts and then fails. A crashed
/// process's session would have expired by then, so another running broker must have the same `node.id`.
const SESSIONS_OF_A_DUPLICATE: u32 = 5;

/// Measures how long registration has been failing with DUPLICATE_BROKER_REGISTRATION. Holds the times of the first and
/// the latest rejection.
#[derive(Default)]
pub(super) struct DuplicateRejections(Option<(Instant, Instant)>);

impl DuplicateRejections {
    /// Records a rejection, and returns whether the rejections have lasted long enough to prove that another live
    /// process has this broker's id. A pause of more than a session timeout between rejections restarts the
    /// measurement. The controller may have changed in the pause, and a new controller grants a full session even to a
    /// dead broker.
    pub(super) fn proves_duplicate(&mut self, now: Instant, session: Duration) -> bool {
        let first = self.0.filter(|(_, last)| now - *last < RETRY + session).map_or(now, |(first, _)| first);
        self.0 = Some((first, now));
        now - first > session * SESSIONS_OF_A_DUPLICATE
    }
}

/// Registers this broker with the active controller and sends heartbeats, and registers again when it has to.
pub(crate) struct Session {
    pub(crate) client: ControllerClient,
    pub(crate) broker_status: Arc<BrokerStatus>,
    pub(crate) cache: MetadataCache,
    pub(crate) conditions: NodeConditions,
    pub(crate) registration: Registration,
    pub(crate) observer: Arc<dyn SessionObserver>,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) session_timeout: Duration,
    /// Becomes true when the broker wants its leaderships moved away before it stops.
    pub(crate) wants_shutdown: watch::Receiver<bool>,
    /// The duration of a process pause that was reported in a heartbeat that has had no response. The next heartbeat
    /// stream reports the pause again, because the controller closes the connection during a long pause.
    pub(crate) unconfirmed_pause: Option<Duration>,
}

enum StreamEnd {
    /// The controller does not know this broker's registration, or no longer accepts its broker epoch.
    RegisterAgain,
    /// Replicas that the metadata expects on this broker are missing.
    ReplicasMissing,
    DirectoriesReopened,
    Broken(AttemptError),
}

impl Session {
    /// Maintains the session until a fatal error keeps this broker out of the cluster. Stores that error in
    /// `BrokerStatus`.
    pub(crate) async fn run(mut self) {
        loop {
            if let Err(failure) = self.register().await {
                return self.broker_status.fail(failure);
            }
            self.conditions.succeeded(&REGISTER, &Subject::Node);
            self.hold_session().await;
        }
    }

    async fn register(&mut self) -> Result<(), String> {
        let mut rejections = DuplicateRejections::default();
        loop {
            let missing = self.observer.missing();
            let generations = self.observer.generations();
            let request = self.registration.request(&self.broker_status, self.client.sender(), &missing, &generations);
            let (trouble, wait) = match self.client.register(request).await {
                Err(error) => (error.to_string(), RETRY),
                Ok(reply) => {
                    match i16::try_from(reply.error_code).map_or(ErrorCode::UnknownServerError, ErrorCode::from_code) {
                        ErrorCode::None => {
                            let epoch = BrokerEpoch(reply.broker_epoch);
                            self.broker_status.on_registered(&reply.cluster_id, epoch);
                            self.broker_status.resumed_directories.lock().clear();
                            self.notify_registered(epoch).await;
                            tracing::debug!(broker = %self.broker_status.node_id, %epoch, "registered");
                            return Ok(());
                        }
                        ErrorCode::InconsistentClusterId | ErrorCode::UnsupportedVersion => {
                            return Err(reply.error_message);
                        }
                        // Retry, because the duplicate may be this node's previous process. If that process has exited,
                        // its session expires soon.
                        ErrorCode::DuplicateBrokerRegistration => {
                            if rejections.proves_duplicate(Instant::now(), self.session_timeout) {
                                return Err(format!("node.id={}: {}", self.broker_status.node_id, reply.error_message));
                            }
                            (reply.error_message, RETRY)
                        }
                        ErrorCode::NotController => (reply.error_message, RETRY),
                        code => (format!("{code}: {}", reply.error_message), SLOW_RETRY),
                    }
                }
            };
            self.conditions.failed(&REGISTER, Subject::Node, &trouble);
            sleep(wait).await;
        }
    }

    /// Passes the new epoch to the observer on another thread, because replicas may have to open many files.
    async fn notify_registered(&self, epoch: BrokerEpoch) {
        let observer = self.observer.clone();
        if let Err(error) = self.watching_disks(move || observer.on_registered(epoch)).await {
            tracing::error!("a component of this broker failed to apply the new broker epoch: {error}");
        }
    }

    /// Runs blocking work, and checks the disks as heartbeats do, so that a hung disk cannot block it forever.
    async fn watching_disks<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let mut work = spawn_blocking(work);
        loop {
            if let Ok(outcome) = timeout(self.heartbeat_interval, &mut work).await {
                return outcome;
            }
            self.observer.wants_fence();
        }
    }

    /// Keeps a heartbeat stream to the active controller until this broker has to register again.
    async fn hold_session(&mut self) {
        let controllers = self.client.controllers().clone();
        let mut search = controllers.search();
        loop {
            let deadline = Instant::now() + Duration::from_secs(3600);
            let Some(address) = controllers.next_address(&mut search, deadline).await else {
                sleep(SLOW_RETRY).await;
                continue;
            };
            match self.stream(&address).await {
                StreamEnd::RegisterAgain => {
                    tracing::warn!(broker = %self.broker_status.node_id, "the controller wants this broker to register again");
                    self.broker_status.set_unfenced(false);
                    return;
                }
                StreamEnd::ReplicasMissing => {
                    self.broker_status.set_unfenced(false);
                    // Back off before registering again, to avoid a busy loop. A controller of an older release just
                    // returns the existing registration, so the replicas may still count as missing afterwards.
                    sleep(RETRY).await;
                    return;
                }
                StreamEnd::DirectoriesReopened => {
                    let observer = self.observer.clone();
                    if self.watching_disks(move || observer.resume_directories()).await.unwrap_or(true) {
                        self.broker_status.set_unfenced(false);
                        return;
                    }
                }
                StreamEnd::Broken(error) => {
                    tracing::debug!("the session stream ended: {error:?}");
                    controllers.on_failure(Purpose::Session, &address, &error, &mut search);
                    if matches!(error, AttemptError::Denied(_)) {
                        sleep(SLOW_RETRY).await;
                    }
                }
            }
        }
    }

    async fn stream(&mut self, address: &str) -> StreamEnd {
        let controllers = self.client.controllers().clone();
        let channel = match controllers.connect(Purpose::Session, address).await {
            Ok(channel) => channel,
            Err(error) => return StreamEnd::Broken(error),
        };
        let (heartbeats, outgoing) = mpsc::channel(MAX_PENDING);
        let mut stream = Heartbeats {
            heartbeats,
            pending: VecDeque::new(),
            peers: RepeatedPeers::default(),
            accepts_peer_exceptions: false,
            memory_due: Instant::now(),
        };
        self.observer.resend_log_reports();
        if let Err(end) = self.send_heartbeat(&mut stream, address, self.unconfirmed_pause) {
            return end;
        }
        let mut rpc = Rpc::new(channel);
        let opening = rpc.broker_session(ReceiverStream::new(outgoing));
        let replies = match timeout(extend(self.session_timeout), opening).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return StreamEnd::Broken(classify(address, &status)),
            Err(_) => return StreamEnd::Broken(AttemptError::Unknown(format!("{address}: the request timed out"))),
        };
        self.run_heartbeats(address, stream, replies).await
    }

    /// Sends heartbeats at regular intervals, and immediately after relevant changes.
    async fn run_heartbeats(
        &mut self,
        address: &str,
        mut stream: Heartbeats,
        mut replies: Streaming<BrokerHeartbeatReply>,
    ) -> StreamEnd {
        let mut due = Instant::now();
        let mut images = self.cache.subscribe();
        let mut offline = self.broker_status.offline_directory_changes();
        let mut wants_shutdown = self.wants_shutdown.clone();
        let mut last_reply = Instant::now();
        let mut last_sent = Instant::now();
        loop {
            let mut scheduling_delay = None;
            tokio::select! {
                reply = replies.message() => {
                    self.note_pause(due);
                    let reply = match reply {
                        Ok(Some(reply)) => reply,
                        Ok(None) => return broken(address, "the controller closed the session stream"),
                        Err(status) => return StreamEnd::Broken(classify(address, &status)),
                    };
                    last_reply = Instant::now();
                    if let Err(end) = self.on_response(address, reply, &mut stream) {
                        return end;
                    }
                    self.unconfirmed_pause.take_if(|_| stream.pending.is_empty());
                    if !self.observer.has_log_reports() {
                        continue;
                    }
                }
                () = sleep_until(due) => {
                    scheduling_delay = Some(due.elapsed());
                    if self.note_pause(due) {
                        // Responses may be waiting unread, so restart the response timeout.
                        last_reply = Instant::now();
                    }
                    due = next_tick(Instant::now(), self.heartbeat_interval);
                }
                // A fenced broker reports each new metadata version immediately, to be unfenced once it catches up. An
                // unfenced broker reports the version within `HURRIED_INTERVAL`, because controlled shutdowns of other
                // brokers wait for the report.
                Ok(()) = images.changed() => if self.broker_status.snapshot().unfenced && !self.observer.has_log_reports() {
                    due = due.min((last_sent + HURRIED_INTERVAL).max(Instant::now()));
                    continue;
                },
                Ok(()) = offline.changed() => {}
                Ok(()) = wants_shutdown.changed() => {}
            }
            if last_reply.elapsed() > extend(self.session_timeout) {
                return broken(address, "heartbeats get no response");
            }
            if let Err(end) = self.send_heartbeat(&mut stream, address, scheduling_delay) {
                return end;
            }
            last_sent = Instant::now();
            if *wants_shutdown.borrow() {
                due = last_sent + self.heartbeat_interval.min(HURRIED_INTERVAL);
            }
        }
    }

    /// Returns whether the heartbeat that was `due` is so late that this process must have been paused.
    fn note_pause(&mut self, due: Instant) -> bool {
        let pause = Some(due.elapsed()).filter(|delay| *delay > self.session_timeout / 2);
        self.unconfirmed_pause = pause.or(self.unconfirmed_pause);
        pause.is_some()
    }

    fn on_response(
        &self,
        address: &str,
        reply: BrokerHeartbeatReply,
        stream: &mut Heartbeats,
    ) -> Result<(), StreamEnd> {
        let sent = stream.pending.pop_front();
        match i16::try_from(reply.error_code).map_or(ErrorCode::UnknownServerError, ErrorCode::from_code) {
            ErrorCode::None => {}
            ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered => {
                self.observer.on_deposed();
                return Err(StreamEnd::RegisterAgain);
            }
            code => return Err(broken(address, &format!("a heartbeat failed with {code}"))),
        }
        self.client.controllers().on_response(address);
        self.client.controllers().record_committed_version(reply.metadata_version);
        stream.accepts_peer_exceptions = reply.accepts_peer_exceptions;
        self.observer.on_forecasts(reply.forecasts.iter().map(Into::into).collect());
        let response = HeartbeatOutcome {
            fenced: reply.fenced,
            metadata_version: reply.metadata_version,
            unclean_leader_election: reply.unclean_leader_election,
        };
        if let Some(sent) = sent {
            self.observer.on_controller_response(sent, &response);
        }
        self.broker_status.set_unfenced(!reply.fenced);
        if reply.may_shut_down {
            self.broker_status.set_may_shut_down();
        }
        if !*self.wants_shutdown.borrow() && self.observer.can_resume_directories() {
            return Err(StreamEnd::DirectoriesReopened);
        }
        Ok(())
    }

    /// Sends a heartbeat, unless replicas that the metadata expects on this broker are missing. The broker must first
    /// report those by registering again. A heartbeat could get it unfenced before the controller knows of the loss.
    fn send_heartbeat(
        &self,
        stream: &mut Heartbeats,
        address: &str,
        scheduling_delay: Option<Duration>,
    ) -> Result<(), StreamEnd> {
        let heartbeat = self.heartbeat(stream, scheduling_delay);
        if self.observer.has_missing() {
            return Err(StreamEnd::ReplicasMissing);
        }
        stream.send(heartbeat, address).map_err(StreamEnd::Broken)
    }

    fn heartbeat(&self, stream: &mut Heartbeats, scheduling_delay: Option<Duration>) -> BrokerHeartbeat {
        let reported_ms =
            |delay: Option<Duration>| delay.map(|delay| u32::try_from(delay.as_millis()).unwrap_or(u32::MAX));
        let image: Arc<MetadataImage> = self.cache.load();
        let offline: BTreeSet<DirectoryId> = self.broker_status.offline_directories();
        let mut condition = self.observer.condition();
        if Instant::now() >= stream.memory_due {
            stream.memory_due = Instant::now() + MEMORY_INTERVAL;
            condition.memory = Some(Arc::new(self.observer.coordinator_memory()));
        }
        let mut condition = (&condition).into();
        stream.peers.omit(&mut condition, stream.accepts_peer_exceptions);
        BrokerHeartbeat {
            sender: Some(self.client.sender()),
            metadata_version: image.version,
            wants_fence: self.observer.wants_fence(),
            wants_shutdown: *self.wants_shutdown.borrow(),
            offline_directories: offline.iter().map(|directory| id_bytes(directory.0)).collect(),
            generations: generations_to_pb(&self.observer.generations()),
            logs: self.observer.take_log_reports().iter().map(Into::into).collect(),
            flush_time_ms: reported_ms(self.observer.take_longest_flush()),
            scheduling_delay_ms: reported_ms(scheduling_delay),
            condition: Some(condition),
        }
    }
}

/// The outgoing half of a session stream.
struct Heartbeats {
    heartbeats: mpsc::Sender<BrokerHeartbeat>,
    /// The send times of heartbeats without a response.
    pending: VecDeque<Instant>,
    peers: RepeatedPeers,
    accepts_peer_exceptions: bool,
    memory_due: Instant,
}

impl Heartbeats {
    fn send(&mut self, heartbeat: BrokerHeartbeat, address: &str) -> Result<(), AttemptError> {
        let stuck = || AttemptError::Unknown(format!("{address}: heartbeats do not get through"));
        if self.pending.len() >= MAX_PENDING {
            return Err(stuck());
        }
        self.heartbeats.try_send(heartbeat).map_err(|_| stuck())?;
        self.pending.push_back(Instant::now());
        Ok(())
    }
}

fn broken(address: &str, why: &str) -> StreamEnd {
    StreamEnd::Broken(AttemptError::Unknown(format!("{address}: {why}")))
}

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_conditions::NodeConditions;
use raftsman_coordinator::runtime::{DeletedTopic, Machine, Now, partition_for};
use raftsman_coordinator::{CoordinatorMetrics, GroupHistories, Incident};
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::{Mutex, RwLock};
use raftsman_env::thread::available_parallelism;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_metadata::{ConfigResourceType, MetadataDelta, MetadataImage, PartitionDelta, ShardBytes};
use raftsman_protocol::Str;
use raftsman_replica_manager::{Clock, TransactionMarker};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, TopicId, TopicIdPartition, Uuid};
use tokio::sync::{Notify, Semaphore};

use super::batches::Limits;
use super::incident_log::{IncidentLog, Line};
use super::response::{Response, ShardReply};
use super::shard_driver::ShardDriver;
use super::timer::Timer;
use super::{CoordinatorLog, RequestContext, loader, moves};
use crate::budgets::ClientBudgets;
use crate::steering::waits;

/// The upper bound on the number of coordinator partitions that are loaded from their logs concurrently. The actual
/// limit is half the number of cores, but at least two.
const MAX_CONCURRENT_LOADS: usize = 32;

/// The error for a request whose [`ShardDriver`] was dropped without responding. This happens only at shutdown.
const SHUTDOWN_ERROR: ErrorCode = ErrorCode::NotCoordinator;
/// The error for a request that timed out. The request's writes may still be committed. A retry is safe.
const TIMEOUT_ERROR: ErrorCode = ErrorCode::CoordinatorNotAvailable;

/// A function that performs a coordinator's call to another service, such as writing transaction markers. It reports
/// failures in the `CallResult`. The `LeaderEpoch` is that of the partition whose shard makes the call.
pub(super) type CallSender<M> =
    dyn Fn(LeaderEpoch, <M as Machine>::Call) -> BoxFuture<'static, <M as Machine>::CallResult> + Send + Sync;

/// All shards of one coordinator (group, transaction or share) on this broker, and their shared resources. A shard is
/// the state machine for one partition of the coordinator's internal topic.
pub(super) struct Runtime<M: Machine> {
    pub config: Arc<M::Config>,
    pub log: Arc<dyn CoordinatorLog>,
    pub tokio: Handle,
    pub dial: Arc<CallSender<M>>,
    pub timer: Timer,
    pub stopped: Notify,
    /// Notified when a shard finishes loading or a partition's leader changes. Wakes the requests that wait for a
    /// shard.
    pub shards_changed: Notify,
    pub loads: Semaphore,
    pub conditions: NodeConditions,
    pub metrics: CoordinatorMetrics,
    pub budgets: Arc<ClientBudgets>,
    message_max_bytes: usize,
    limits: RwLock<Limits>,
    incidents: Mutex<IncidentLog>,
    /// The recent events of each group. Only the group coordinator records any.
    pub histories: Mutex<GroupHistories>,
    broker_id: BrokerId,
    response_timeout: Duration,
    clock: Arc<dyn Clock>,
    image: RwLock<Arc<MetadataImage>>,
    drivers: RwLock<BTreeMap<TopicIdPartition, Arc<ShardDriver<M>>>>,
}

/// The settings of a coordinator runtime, apart from those of its state machine.
pub(super) struct RuntimeConfig {
    pub broker_id: BrokerId,
    /// How long a request waits for the coordinator's records to be committed.
    pub response_timeout: Duration,
    /// `message.max.bytes` from `server.properties`. The topic's configuration may override it.
    pub message_max_bytes: usize,
    pub budgets: Arc<ClientBudgets>,
    pub conditions: NodeConditions,
}

impl<M: Machine> Runtime<M> {
    /// Creates a runtime without shards. [`Runtime::publish`] tells it which partitions this broker leads.
    pub fn new(
        tokio: Handle,
        dial: Arc<CallSender<M>>,
        log: Arc<dyn CoordinatorLog>,
        machine: M::Config,
        config: RuntimeConfig,
        clock: Arc<dyn Clock>,
    ) -> Arc<Runtime<M>> {
        Arc::new(Runtime {
            config: Arc::new(machine),
            log,
            tokio,
            dial,
            timer: Timer::new(),
            stopped: Notify::new(),
            shards_changed: Notify::new(),
            loads: Semaphore::new((available_parallelism().unwrap_or(1) / 2).clamp(2, MAX_CONCURRENT_LOADS)),
            conditions: config.conditions,
            message_max_bytes: config.message_max_bytes,
            limits: RwLock::new(Limits { batch: config.message_max_bytes, append: usize::MAX }),
            incidents: Mutex::default(),
            histories: Mutex::default(),
            metrics: CoordinatorMetrics::default(),
            budgets: config.budgets,
            broker_id: config.broker_id,
            response_timeout: config.response_timeout,
            clock,
            image: RwLock::default(),
            drivers: RwLock::default(),
        })
    }

    /// Applies a metadata delta: starts loading the partitions that this broker now leads, unloads those that it no
    /// longer leads, and notifies shards of deleted topics. Publish the delta to the replica manager first.
    pub fn publish(self: &Arc<Self>, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let before = std::mem::replace(&mut *self.image.write(), Arc::clone(image));
        let own: Vec<&PartitionDelta> = delta.partitions.iter().filter(|changed| &*changed.topic == M::TOPIC).collect();
        if !delta.configs.is_empty() {
            *self.limits.write() = Limits::of(M::TOPIC, image, self.broker_id, self.message_max_bytes);
        }
        if !own.is_empty() {
            own.into_iter().for_each(|changed| self.follow(changed));
            self.shards_changed.notify_waiters();
            moves::describe(M::TOPIC, delta, self.broker_id).into_iter().for_each(|line| self.report(line));
        }
        // Shards get `Event::TopicsChanged` for an ACL change too. ACLs decide which topics a member's subscription
        // pattern matches, and which topics may be created for the member.
        if changes_topics(delta) || before.acls != image.acls || before.features != image.features {
            for driver in self.drivers() {
                driver.on_topics_changed(image);
            }
        }
        let deleted = deleted_topics(delta, image);
        if !deleted.is_empty() {
            for driver in self.drivers() {
                driver.on_topics_deleted(&deleted);
            }
        }
    }

    /// Returns the shard driver for `name`, a group ID or transactional ID, if this broker leads the shard's partition.
    pub fn driver_of(&self, name: &str) -> Result<Arc<ShardDriver<M>>, ErrorCode> {
        let image = self.image();
        let topic = image.topic_by_name(M::TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        let partition = partition_for(name, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX));
        self.driver_at(TopicIdPartition { topic_id: topic.id, partition })
    }

    fn driver_at(&self, at: TopicIdPartition) -> Result<Arc<ShardDriver<M>>, ErrorCode> {
        self.drivers.read().get(&at).cloned().ok_or(ErrorCode::NotCoordinator)
    }

    /// Waits a limited time if this broker is about to become the coordinator for `name`, a group ID or transactional
    /// ID. Returning an error immediately would delay the client more, because its retry backoff is longer than this
    /// wait. Some clients would not retry at all.
    pub async fn wait_for_shard(&self, name: &str) {
        self.wait_while(|| match self.driver_of(name) {
            Ok(driver) if driver.is_loading() => Some(self.response_timeout),
            Ok(driver) if self.log.is_serving(driver.at, driver.leader_epoch) => None,
            Err(_) if leader_of::<M>(&self.image(), name).is_none() => {
                Some(waits::COORDINATOR_CREATION.min(self.response_timeout))
            }
            _ => Some(waits::COORDINATOR_ELECTION),
        })
        .await;
    }

    /// Waits a limited time while shards are being loaded.
    pub async fn wait_for_all_shards(&self) {
        self.wait_while(|| self.drivers().iter().any(|driver| driver.is_loading()).then_some(self.response_timeout))
            .await;
    }

    /// Waits until `max_wait` returns `None`, or until the timeout that `max_wait` returns has elapsed. The timeout
    /// counts from the start of this call. `max_wait` is called again on each `shards_changed` notification.
    async fn wait_while(&self, max_wait: impl Fn() -> Option<Duration>) {
        if max_wait().is_none() {
            return;
        }
        let began = Instant::now();
        loop {
            let mut changed = pin!(self.shards_changed.notified());
            changed.as_mut().enable();
            let Some(max_wait) = max_wait() else { return };
            if timeout_at(began + max_wait, changed).await.is_err() {
                return;
            }
        }
    }

    /// Starts loading a shard's log.
    pub fn load(self: &Arc<Self>, driver: Arc<ShardDriver<M>>) {
        self.tokio.spawn(boxed(loader::run(Arc::clone(self), driver)));
    }

    pub fn limits(&self) -> Limits {
        *self.limits.read()
    }

    /// Adds a group's event to its history, before the log's rate limit applies.
    pub fn report_incident(&self, at: TopicIdPartition, incident: Incident, now: Now) {
        if let Incident::Group { group, event, .. } = &incident {
            self.histories.lock().record(at.partition, group, event, now.wall);
        }
        if incident.is_logged() {
            self.report(incident.into());
        }
    }

    /// Logs `line`. If many similar lines were logged recently, only counts the line for a later summary.
    pub fn report(&self, line: Line) {
        let mut incidents = self.incidents.lock();
        incidents.admit(self.clock.monotonic(), line).iter().for_each(Line::log);
        self.timer.expect(incidents.next_deadline());
    }

    /// Logs the summaries of suppressed log lines that are due, and returns when the next summary is due.
    pub fn log_summaries(&self) -> Option<MonotonicTime> {
        let mut incidents = self.incidents.lock();
        incidents.summaries(self.clock.monotonic()).iter().for_each(Line::log);
        incidents.next_deadline()
    }

    /// Sends a request to a shard and waits for the response, indefinitely if `timeout` is `None`. If this broker may
    /// have lost the leadership of the shard's partition, it first waits for the followers to confirm its leadership.
    /// Otherwise a replaced coordinator could respond with stale state.
    pub async fn ask(
        &self,
        driver: &Arc<ShardDriver<M>>,
        request_context: &RequestContext,
        request: &M::Request,
        timeout: Option<Duration>,
    ) -> ShardReply<M> {
        if let Some(proof) = self.log.proof_of_leadership(driver.at) {
            proof.await;
        }
        self.await_response(timeout, driver.ask(request_context, request)).await
    }

    /// Waits for a deferred response, indefinitely if `timeout` is `None`.
    pub async fn await_response(&self, timeout: Option<Duration>, response: Response<M>) -> ShardReply<M> {
        let receiver = match response {
            Response::Ready(reply) => return reply,
            Response::Deferred(receiver) => receiver,
        };
        let received = match timeout {
            None => Ok(receiver.await),
            Some(timeout) => raftsman_env::time::timeout(timeout, receiver).await,
        };
        match received {
            Ok(Ok(response)) => response,
            Ok(Err(_)) => Err(SHUTDOWN_ERROR),
            Err(_) => Err(TIMEOUT_ERROR),
        }
    }

    /// How long a request waits for the coordinator's records to be committed.
    pub fn response_timeout(&self) -> Duration {
        self.response_timeout
    }

    /// Appends a producer's transaction marker during this call. The returned future completes when the marker is
    /// committed.
    pub fn end_transaction(
        &self,
        at: TopicIdPartition,
        marker: &TransactionMarker,
    ) -> impl Future<Output = Result<(), ErrorCode>> + Send + use<M> {
        let written = self.driver_at(at).and_then(|driver| {
            let offset = driver.end_transaction(marker)?;
            Ok(self.log.committed(at, driver.leader_epoch, offset, self.response_timeout))
        });
        async move { written?.await.map_err(|_| TIMEOUT_ERROR) }
    }

    /// Rejects all waiting requests and stops the tasks.
    pub fn shutdown(&self) {
        for (_, driver) in std::mem::take(&mut *self.drivers.write()) {
            driver.retire();
        }
        self.shards_changed.notify_waiters();
        self.stopped.notify_one();
        self.loads.close();
    }

    pub fn now(&self) -> Now {
        let guard = self.log.deletion_guard();
        let wall = self.clock.wall();
        Now {
            monotonic: self.clock.monotonic(),
            wall: guard.map_or(wall, |guard| guard.trusted_time(wall)),
            is_expiry_suspended: guard.is_some_and(|guard| !guard.may_delete()),
        }
    }

    pub fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.read())
    }

    /// The memory of the shards that have any state.
    pub fn shard_bytes(&self) -> Vec<(TopicIdPartition, ShardBytes)> {
        let all = self.drivers().into_iter().map(|driver| (driver.at, driver.stored_bytes()));
        all.filter(|(_, bytes)| *bytes != ShardBytes::default()).collect()
    }

    pub fn drivers(&self) -> Vec<Arc<ShardDriver<M>>> {
        self.drivers.read().values().cloned().collect()
    }

    /// Updates the shard of a changed partition: retires the shard of an old leader epoch, and starts loading a new
    /// shard if this broker is the leader.
    fn follow(self: &Arc<Self>, changed: &PartitionDelta) {
        let leads = changed.after.as_ref().filter(|after| after.leader == Some(self.broker_id));
        let epoch = leads.map(|after| after.leader_epoch);
        let mut drivers = self.drivers.write();
        if drivers.get(&changed.at).map(|driver| driver.leader_epoch) == epoch {
            return;
        }
        if let Some(old) = drivers.remove(&changed.at) {
            old.retire();
            self.histories.lock().drop_shard(changed.at.partition);
        }
        if let Some(epoch) = epoch {
            self.histories.lock().start_shard(changed.at.partition, self.now().wall);
            let driver = ShardDriver::new(Arc::clone(self), changed.at, epoch);
            drivers.insert(changed.at, Arc::clone(&driver));
            self.load(driver);
        }
    }
}

/// Returns those of `topics` that were deleted, or recreated with another ID, while the shard was not loaded.
pub(super) fn gone_topics(topics: BTreeSet<(Str, Uuid)>, image: &MetadataImage) -> Vec<DeletedTopic> {
    let is_gone = |(name, id): &(Str, Uuid)| match image.topic_by_name(name) {
        Some(topic) => !id.is_zero() && topic.id != TopicId(*id),
        None => true,
    };
    topics.into_iter().filter(is_gone).map(|(name, id)| DeletedTopic { name, id }).collect()
}

/// Returns the coordinator for `name`, such as a group ID: the leader of the `M::TOPIC` partition that `name` hashes
/// to.
pub(crate) fn leader_of<M: Machine>(image: &MetadataImage, name: &str) -> Option<BrokerId> {
    let topic = image.topic_by_name(M::TOPIC)?;
    topic.partition(partition_for(name, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)))?.leader
}

/// Whether shards must get `Event::TopicsChanged` for this delta. That is the case if the delta changes topics, replica
/// assignments, brokers (and so perhaps racks), or group or broker configs.
fn changes_topics(delta: &MetadataDelta) -> bool {
    let counts = |kind| matches!(kind, ConfigResourceType::Group | ConfigResourceType::Broker);
    let has_other_replicas = |changed: &PartitionDelta| {
        changed.before.as_ref().map(|before| &before.replicas) != changed.after.as_ref().map(|after| &after.replicas)
    };
    delta.partitions.iter().any(has_other_replicas)
        || !delta.brokers.is_empty()
        || !delta.deleted_topics.is_empty()
        || delta.configs.iter().any(|resource| counts(resource.resource_type))
}

fn deleted_topics(delta: &MetadataDelta, image: &MetadataImage) -> Vec<DeletedTopic> {
    let mut deleted: Vec<DeletedTopic> = Vec::new();
    for changed in delta.partitions.iter().filter(|changed| changed.after.is_none()) {
        let id = changed.at.topic_id;
        let is_new = deleted.last().is_none_or(|last| last.id != id.0);
        if is_new && image.topic(id).is_none() {
            deleted.push(DeletedTopic { name: Str::copy_from(&changed.topic), id: id.0 });
        }
    }
    deleted
}

//! Runs the schema registry, whose rules are in [`raftsman_schemas::registry`].
//!
//! Each broker that needs schemas reads `_schemas` into its own copy of the registry, and serves reads from that copy.
//! The leader of `_schemas` evaluates and writes all changes, one request at a time. No task runs until the registry is
//! first used.
//!
//! Reading order: `topic`, `follower`, `rest`, `leader`, `grpc`. `validation` is for Produce.

mod follower;
mod grpc;
pub mod large;
mod leader;
mod permissions;
mod rest;
mod topic;
pub(crate) mod validation;

use std::collections::BTreeMap;
use std::sync::{Arc, Once};
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_net::panics::contain;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_replica_manager::ReplicaManager;
use raftsman_schemas::registry::{Registry, Response, Right, Subject, TOPIC, UnfitTopic};
use raftsman_types::Caller;
use tokio::sync::{Semaphore, watch};

pub use rest::RestRequest;
pub(crate) use topic::{SERVES_SCHEMAS, new_topic, protector};

use crate::cluster::{BrokerStatus, ControllerClient, MetadataCache};
use crate::config::{BrokerConfig, NodeServices};
use crate::quotas::ClientQuotas;

/// How long a request waits for the leader of `_schemas`. It is long enough for a failover after a broker crash.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The backoff after a failed read or write of `_schemas`. A metadata update ends the backoff early.
const RETRY: Duration = Duration::from_millis(200);

/// Creates a topic with this node's own permissions. Returns an error message if the creation fails.
pub(crate) type OwnTopicCreator = Arc<dyn Fn(CreatableTopic) -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// Why the registry's current state is unavailable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error(transparent)]
    Unfit(#[from] UnfitTopic),
    #[error("this broker has not joined its cluster yet")]
    NotJoined,
    #[error("the topic {TOPIC} has no leader: start its brokers")]
    NoLeader,
    #[error("the topic {TOPIC} cannot be read: {0}")]
    Unreadable(String),
}

pub struct RegistryMetrics {
    /// Whether the last attempt to catch up with `_schemas` succeeded.
    pub is_available: bool,
    /// This broker's copy of the registry; empty until loaded.
    pub copy: Arc<Registry>,
    /// The number of HTTP responses, by status code.
    pub responses: BTreeMap<u16, u64>,
}

/// The schema registry service of one broker. Cheap to clone.
#[derive(Clone)]
pub struct SchemaService(Arc<Shared>);

struct Shared {
    config: Arc<BrokerConfig>,
    services: NodeServices,
    broker_status: Arc<BrokerStatus>,
    metadata: MetadataCache,
    replicas: ReplicaManager,
    controller: ControllerClient,
    quotas: Arc<ClientQuotas>,
    create_topic: OwnTopicCreator,
    runtime: Handle,
    following: Once,
    /// The sequence number of the latest refresh request. [`SchemaService::fresh`] increments it to make the follower
    /// task catch up with the leader.
    refresh_requests: watch::Sender<u64>,
    progress: watch::Sender<follower::Progress>,
    link: Mutex<Option<grpc::Link>>,
    /// Serializes registry changes. Held from the evaluation of a request until its records are committed.
    writing: tokio::sync::Mutex<()>,
    threads: Threads,
    responses: Mutex<BTreeMap<u16, u64>>,
}

/// Separate concurrency limits for each kind of slow registry work, so that one kind cannot delay another.
struct Threads {
    parsing: Arc<Semaphore>,
    listing: Arc<Semaphore>,
    leading: Arc<Semaphore>,
}

impl SchemaService {
    pub(crate) fn new(
        (config, services): (&Arc<BrokerConfig>, &NodeServices),
        metadata: &MetadataCache,
        replicas: &ReplicaManager,
        controller: &ControllerClient,
        quotas: &Arc<ClientQuotas>,
        create_topic: OwnTopicCreator,
        runtime: Handle,
    ) -> SchemaService {
        let threads = |count| Arc::new(Semaphore::new(count));
        SchemaService(Arc::new(Shared {
            config: config.clone(),
            services: services.clone(),
            broker_status: controller.broker_status().clone(),
            metadata: metadata.clone(),
            replicas: replicas.clone(),
            controller: controller.clone(),
            quotas: quotas.clone(),
            create_topic,
            runtime,
            following: Once::new(),
            refresh_requests: watch::Sender::default(),
            progress: watch::Sender::default(),
            link: Mutex::default(),
            writing: tokio::sync::Mutex::default(),
            threads: Threads { parsing: threads(2), listing: threads(2), leading: threads(1) },
            responses: Mutex::default(),
        }))
    }

    /// Starts the task that keeps this broker's copy of the registry up to date, unless it is already running.
    pub fn follow(&self) {
        self.0.following.call_once(|| drop(self.0.runtime.spawn(boxed(follower::run(self.clone())))));
    }

    /// Returns this broker's copy of the registry, which may be stale, or `None` if it is not loaded yet.
    pub fn current(&self) -> Option<Arc<Registry>> {
        self.0.progress.borrow().registry.clone()
    }

    /// Returns a registry with all changes that were acknowledged before this call, or an empty registry if `_schemas`
    /// does not exist. Concurrent calls share one request to the leader.
    ///
    /// # Errors
    /// No leader responded in time, or the topic cannot hold a registry.
    pub async fn fresh(&self) -> Result<Arc<Registry>, Unavailable> {
        self.fresh_within(WAIT_TIMEOUT).await
    }

    /// Like [`fresh`](Self::fresh), but fails sooner during an outage. If the last read of `_schemas` failed, waits
    /// only long enough for one retry.
    pub(crate) async fn fresh_unless_failing(&self) -> Result<Arc<Registry>, Unavailable> {
        let is_failing = self.0.progress.borrow().failure.is_some();
        self.fresh_within(if is_failing { 2 * RETRY } else { WAIT_TIMEOUT }).await
    }

    async fn fresh_within(&self, max_wait: Duration) -> Result<Arc<Registry>, Unavailable> {
        self.follow();
        let mut refresh = 0;
        self.0.refresh_requests.send_modify(|count| {
            *count += 1;
            refresh = *count;
        });
        let mut progress = self.0.progress.subscribe();
        // Ignore a timeout here. The code below reads the outcome from `progress` in either case.
        drop(timeout(max_wait, progress.wait_for(|it| it.completed_refresh >= refresh)).await);
        let progress = progress.borrow();
        match (&progress.failure, &progress.registry) {
            (_, Some(registry)) if progress.completed_refresh >= refresh => Ok(registry.clone()),
            (Some(failure), _) => Err(failure.clone()),
            (None, _) => Err(Unavailable::Unreadable("its leader is slow, or it is still being loaded".to_owned())),
        }
    }

    pub fn count_response(&self, status: u16) {
        *self.0.responses.lock().entry(status).or_default() += 1;
    }

    /// Returns the registry's metrics, or `None` if this broker has not used the registry yet.
    pub fn metrics(&self) -> Option<RegistryMetrics> {
        let progress = self.0.progress.borrow();
        self.0.following.is_completed().then(|| RegistryMetrics {
            is_available: progress.failure.is_none() && progress.registry.is_some(),
            copy: progress.registry.clone().unwrap_or_default(),
            responses: self.0.responses.lock().clone(),
        })
    }

    /// Whether the caller may read the subject. A denial is not logged.
    pub fn may_read(&self, caller: &Caller, subject: &Subject) -> bool {
        let (operation, topic) = permissions::needed(Right::Read, subject.as_str());
        let resource = raftsman_metadata::Resource::Topic(topic);
        self.0.config.authorizer.permits(&self.0.metadata.load(), caller, operation, resource)
    }

    /// Runs slow, read-only work on another thread.
    ///
    /// # Errors
    /// The work panicked, or the broker is shutting down.
    async fn compute<T: Send + 'static>(
        &self,
        threads: &Arc<Semaphore>,
        is_large: bool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Response> {
        let failed = |why: &str| Response::error(500, 500, why);
        let stopping = || failed("The broker is stopping");
        let turn = threads.clone().acquire_owned().await.map_err(|_| stopping())?;
        let work = move || {
            let _turn = turn;
            contain("a request of the schema registry", work)
        };
        let computed = match is_large {
            true => large::run(work).await.map_err(|_| failed(large::FAILED))?,
            false => self.0.runtime.spawn_blocking(work).await.map_err(|_| stopping())?,
        };
        computed.map_err(|panicked| failed(&panicked.to_string()))
    }
}

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use raftsman_coordinator::groups::NewSharePartitions;
use raftsman_coordinator::share_state::{
    Action, Change, EpochHistory, Key, NOT_BEGUN, Reply, Request, ShareState, Stored,
};
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_replica_manager::{ReplicaManager, SystemClock};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch};
use tokio::sync::Mutex;

use super::runtime::{CallSender, Runtime, RuntimeConfig, leader_of};
use super::{RequestContext, pruning, timer};
use crate::config::{BrokerConfig, NodeServices};
use crate::peers::{Peers, ask_share_state};

/// The backoff before a request to a share coordinator is retried. A metadata update ends the backoff early.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
/// The maximum number of a group's share-partitions that are initialized concurrently.
const MAX_INITIALIZING: usize = 256;

/// This broker's share coordinator. It also routes requests to other brokers' share coordinators. Cheap to clone.
#[derive(Clone)]
pub struct ShareStateService {
    pub(super) runtime: Arc<Runtime<ShareState>>,
    own_id: BrokerId,
    peers: Peers,
    /// Held while `__share_group_state` is being created, so that only one creation request is sent.
    creation: Arc<Mutex<Option<Instant>>>,
}

impl ShareStateService {
    /// Creates a share coordinator that has no state until [`ShareStateService::publish`] tells it which partitions
    /// this broker leads. Its tasks run on `tokio`.
    pub fn new(
        config: &BrokerConfig,
        services: &NodeServices,
        replicas: ReplicaManager,
        peers: Peers,
        tokio: Handle,
    ) -> ShareStateService {
        let shared = RuntimeConfig {
            broker_id: config.node_id,
            response_timeout: config.share.write_timeout,
            message_max_bytes: config.message_max_bytes,
            budgets: services.budgets.clone(),
            conditions: services.conditions.clone(),
        };
        let dial: Arc<CallSender<ShareState>> = Arc::new(|_, call| match call {});
        let runtime = Runtime::new(tokio.clone(), dial, Arc::new(replicas), (), shared, Arc::new(SystemClock::start()));
        tokio.spawn(boxed(timer::run(Arc::downgrade(&runtime))));
        tokio.spawn(boxed(pruning::run(Arc::downgrade(&runtime))));
        ShareStateService { runtime, own_id: config.node_id, peers, creation: Arc::default() }
    }

    /// Applies a metadata delta. Publish the new metadata to the replica manager and to [`Peers`] first.
    pub fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.runtime.publish(delta, image);
    }

    /// Handles a request locally. Fails with NOT_COORDINATOR if this broker is not the share coordinator for the
    /// request's share-partition.
    pub async fn ask_here(&self, request_context: &RequestContext, request: &Request) -> Reply {
        self.ask_shard(&request.key.name(), request_context, request).await
    }

    /// Like [`ask_here`](Self::ask_here), for a caller that already has the coordinator key.
    async fn ask_shard(&self, key: &str, request_context: &RequestContext, request: &Request) -> Reply {
        self.runtime.wait_for_shard(key).await;
        let driver = self.runtime.driver_of(key)?;
        self.runtime.ask(&driver, request_context, request, Some(self.runtime.response_timeout())).await?
    }

    /// Sends a request to its share-partition's coordinator, which may be this or another broker. Retries for up to
    /// `max_wait` while the coordinator is moving or loading.
    pub async fn ask(&self, request: &Request, max_wait: Duration) -> Reply {
        self.ask_with_key(&request.key.name(), request, max_wait).await
    }

    /// Like [`ask`](Self::ask), for a caller that already has the coordinator key, which is [`Key::name`].
    pub(crate) async fn ask_with_key(&self, key: &str, request: &Request, max_wait: Duration) -> Reply {
        let asked_at = Instant::now();
        loop {
            let mut images = self.peers.images();
            let image = images.borrow_and_update().clone();
            let response = match leader_of::<ShareState>(&image, key) {
                Some(leader) if leader == self.own_id => {
                    self.ask_shard(key, &RequestContext::this_broker(), request).await
                }
                Some(leader) => ask_share_state(&self.peers, leader, request).await,
                None => Err(ErrorCode::CoordinatorNotAvailable),
            };
            match response {
                Err(error) if is_temporary(error) && asked_at.elapsed() < max_wait => {}
                _ => return response,
            }
            let _ = timeout(RETRY_BACKOFF, images.changed()).await;
        }
    }

    /// Stores a start offset of 0 for a share group's new partitions. Returns the partitions that now have a start
    /// offset. The group coordinator retries the other partitions.
    pub(super) async fn initialize(self, asked: NewSharePartitions) -> NewSharePartitions {
        let this = &self;
        let group = &asked.group_id;
        let each = stream::iter(asked.partitions).map(|(topic, partition)| async move {
            match this.start_at_first_offset(Key { topic, partition, group: group.clone() }).await {
                // A fencing error means that the partition leader or an administrator has already written the state
                // with a newer epoch. Nothing is left to initialize, so that counts as success.
                Ok(()) | Err(ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch) => Some((topic, partition)),
                Err(error) => {
                    tracing::debug!(%group, %topic, partition, %error, "a share group's new partition is not initialized yet");
                    None
                }
            }
        });
        let done: Vec<_> = each.buffer_unordered(MAX_INITIALIZING).collect().await;
        NewSharePartitions { group_id: asked.group_id, partitions: done.into_iter().flatten().collect() }
    }

    /// Stores a start offset of 0, unless the share-partition already has a start offset. The request may be repeated
    /// or arrive late, after consumers have advanced the start offset. It therefore uses `Action::Write`, which never
    /// moves a start offset back, instead of `Action::Initialize`.
    async fn start_at_first_offset(&self, key: Key) -> Result<(), ErrorCode> {
        let read = Request { key, action: Action::Read { leader_epoch: 0 } };
        let stored = self.ask(&read, Duration::ZERO).await?.ok_or(ErrorCode::UnknownServerError)?;
        if stored.start == NOT_BEGUN {
            let history = EpochHistory::of_epoch(LeaderEpoch(0));
            let change = Change { state_epoch: stored.state_epoch, history, start: 0, ..Change::default() };
            self.ask(&Request { action: Action::Write(change), ..read }, Duration::ZERO).await?;
        }
        Ok(())
    }

    /// The states that this broker coordinates, except for those that are still loading.
    pub(crate) fn all_stored(&self) -> Vec<(Key, Arc<Stored>)> {
        let mut all = Vec::new();
        for driver in self.runtime.drivers() {
            driver.inspect(|state| {
                all.extend(state.into_iter().flatten().map(|(key, stored)| (key.clone(), Arc::clone(stored))));
            });
        }
        all
    }

    /// Waits for the states that are being loaded, but not longer than `max_wait`.
    pub(crate) async fn wait_until_loaded(&self, max_wait: Duration) {
        let _ = timeout(max_wait, self.runtime.wait_for_all_shards()).await;
    }

    pub(crate) fn is_loading(&self) -> bool {
        self.runtime.drivers().iter().any(|driver| driver.is_loading())
    }

    /// The lock for creating `__share_group_state`. It holds the time at which a failed creation was last logged.
    pub(crate) fn creation(&self) -> &Mutex<Option<Instant>> {
        &self.creation
    }

    /// Rejects all waiting requests and stops the tasks.
    pub fn shutdown(&self) {
        self.runtime.shutdown();
    }
}

/// Whether `error` means that the share coordinator is temporarily unavailable, so that a retry may succeed.
pub fn is_temporary(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NetworkException
            | ErrorCode::UnsupportedVersion
    )
}

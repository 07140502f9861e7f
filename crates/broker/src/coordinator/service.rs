use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use raftsman_coordinator::groups::{self, Call, CoordinatorConfig, Groups, Reply, Request};
use raftsman_coordinator::runtime::Suspicion;
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::time::Instant;
use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_replica_manager::{ReplicaManager, TransactionMarker};
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerId, TopicIdPartition};
use tokio::sync::Mutex;

use super::response::Response;
use super::runtime::{CallSender, Runtime, RuntimeConfig};
use super::shard_driver::ShardDriver;
use super::{CLOCK, CommitOrder, CoordinatorLog, RequestContext, ShareStateService, Verification, timer};
use crate::config::{BrokerConfig, NodeServices};

/// A function that creates topics. It returns an error message if any topic still does not exist afterwards.
pub type TopicCreator = dyn Fn(groups::TopicsToCreate) -> BoxFuture<'static, Option<String>> + Send + Sync;

/// This broker's group coordinator. Cheap to clone.
#[derive(Clone)]
pub struct CoordinatorService {
    pub(super) runtime: Arc<Runtime<Groups>>,
    /// Held while `__consumer_offsets` is being created, so that only one creation request is sent. The value is the
    /// time at which a failed creation was last logged.
    creation: Arc<Mutex<Option<Instant>>>,
}

impl CoordinatorService {
    /// Creates a coordinator that has no groups until [`CoordinatorService::publish`] tells it which partitions this
    /// broker leads. Its tasks run on `runtime`.
    pub fn new(
        config: &BrokerConfig,
        services: &NodeServices,
        replicas: ReplicaManager,
        create_topics: Arc<TopicCreator>,
        share_states: ShareStateService,
        runtime: Handle,
    ) -> CoordinatorService {
        let shared = RuntimeConfig {
            broker_id: config.node_id,
            response_timeout: config.groups.offsets_commit_timeout,
            message_max_bytes: config.message_max_bytes,
            budgets: services.budgets.clone(),
            conditions: services.conditions.clone(),
        };
        let dial = move |_: LeaderEpoch, call: Call| match call {
            Call::CreateTopics(asked) => {
                let group_id = asked.group_id.clone();
                let created = create_topics(asked);
                async move { groups::CallResult::TopicsCreated { group_id, failure: created.await } }.boxed()
            }
            Call::InitializeSharePartitions(asked) => {
                share_states.clone().initialize(asked).map(groups::CallResult::SharePartitionsInitialized).boxed()
            }
        };
        CoordinatorService::over(Arc::new(replicas), config.groups.coordinator.clone(), shared, Arc::new(dial), runtime)
    }

    /// Creates a group coordinator that stores its records in `log`. Its tasks run on `tokio`.
    pub(super) fn over(
        log: Arc<dyn CoordinatorLog>,
        machine: CoordinatorConfig,
        config: RuntimeConfig,
        dial: Arc<CallSender<Groups>>,
        tokio: Handle,
    ) -> CoordinatorService {
        let runtime = Runtime::new(tokio.clone(), dial, log, machine, config, Arc::new(*CLOCK));
        tokio.spawn(boxed(timer::run(Arc::downgrade(&runtime))));
        CoordinatorService { runtime, creation: Arc::default() }
    }

    /// Applies a metadata delta to the group coordinator. The caller must publish the delta to the replica manager
    /// first.
    pub fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.runtime.publish(delta, image);
    }

    /// Handles a group request. If this broker is unsure that it still leads the group's `__consumer_offsets`
    /// partition, it first asks the followers to confirm that. A deposed coordinator could otherwise respond with stale
    /// offsets or members.
    pub async fn ask(&self, request_context: &RequestContext, request: &Request) -> Reply {
        self.wait_until_loaded(request).await;
        self.prove_leadership(request).await;
        self.response_or_rejection(request_context, request, self.submit(request_context, request, None)).await
    }

    /// Like [`ask`](Self::ask), but the commits of a connection reach their shards in the order of their first polls.
    /// They wait for their records concurrently, and so share a flush.
    ///
    /// `confirm` decides whether a commit that seems late is tried again, with a new context.
    pub async fn ask_in_order<Confirmed: Future<Output = bool>>(
        &self,
        order: &CommitOrder,
        request_context: impl Fn() -> RequestContext,
        request: &Request,
        confirm: impl Fn(Suspicion) -> Confirmed,
    ) -> Reply {
        let turn = order.take_turn().await;
        let (context, response) = loop {
            self.wait_until_loaded(request).await;
            self.prove_leadership(request).await;
            let context = request_context();
            match self.submit(&context, request, None) {
                Response::Ready(Ok(Reply::Late(late))) if confirm(late.suspicion).await => {}
                response => break (context, response),
            }
        };
        drop(turn);
        self.response_or_rejection(&context, request, response).await
    }

    /// Starts a [`Verification`] for a transactional offset commit. Call this before asking the transaction coordinator
    /// whether the group's `__consumer_offsets` partition belongs to the transaction.
    ///
    /// # Errors
    /// The error with which to reject the request.
    pub fn begin_verification(&self, request: &Request, producer: ProducerId) -> Result<Verification, ErrorCode> {
        request.check(&self.runtime.config)?;
        self.driver_of(request)?.begin_verification(producer)
    }

    /// Like [`ask`](Self::ask), but for a request that writes within a transaction. The caller must have started
    /// `verification` before checking the partition with the transaction coordinator.
    pub async fn ask_verified(
        &self,
        request_context: &RequestContext,
        request: &Request,
        verification: &Verification,
    ) -> Reply {
        self.prove_leadership(request).await;
        self.response_or_rejection(request_context, request, self.submit(request_context, request, Some(verification)))
            .await
    }

    /// Waits a limited time if this broker is about to become the active coordinator of the request's group. A classic
    /// Heartbeat request does not wait, because it succeeds even while the group is being loaded.
    pub async fn wait_until_loaded(&self, request: &Request) {
        let waits = !matches!(request, Request::Heartbeat(_)) && request.check(&self.runtime.config).is_ok();
        if let Some(group_id) = request.group_id().filter(|_| waits) {
            self.runtime.wait_for_shard(group_id).await;
        }
    }

    async fn prove_leadership(&self, request: &Request) {
        let proof = self.partition_of(request).and_then(|at| self.runtime.log.proof_of_leadership(at));
        if let Some(proof) = proof {
            proof.await;
        }
    }

    async fn response_or_rejection(
        &self,
        request_context: &RequestContext,
        request: &Request,
        response: Response<Groups>,
    ) -> Reply {
        let response = self.runtime.await_response(self.timeout(request), response).await;
        let filled_by = |budget| self.runtime.budgets.filled_by(budget).map(|kind| kind.description);
        response.unwrap_or_else(|error| request.explained_rejection(request_context.version, error, &filled_by))
    }

    /// Passes a request to its shard.
    fn submit(
        &self,
        request_context: &RequestContext,
        request: &Request,
        verification: Option<&Verification>,
    ) -> Response<Groups> {
        if let Err(error) = request.check(&self.runtime.config) {
            return Response::Ready(Err(error));
        }
        match self.driver_of(request) {
            Ok(driver) => driver.ask_verified(request_context, request, verification),
            Err(error) => Response::Ready(Err(error)),
        }
    }

    /// Lists the groups that this broker coordinates. Also returns an error code, which is NONE unless a shard could
    /// not list its groups, for example because it is still loading.
    pub async fn list_groups(&self, request_context: &RequestContext) -> (Vec<ListedGroup>, ErrorCode) {
        self.runtime.wait_for_all_shards().await;
        let mut groups = Vec::new();
        let mut error = ErrorCode::None;
        for driver in self.runtime.drivers() {
            let response = driver.ask(request_context, &Request::ListGroups);
            let response = self.runtime.await_response(self.timeout(&Request::ListGroups), response).await;
            match response {
                Ok(Reply::ListGroups(Ok(listed))) => groups.extend(listed),
                // The partition has moved to another broker, which now lists the partition's groups.
                Err(ErrorCode::NotCoordinator) => {}
                Err(rejection) | Ok(Reply::ListGroups(Err(rejection))) => error = rejection,
                Ok(_) => error = ErrorCode::UnknownServerError,
            }
        }
        (groups, error)
    }

    /// Ends a producer's transaction in a partition of `__consumer_offsets`, which applies or discards its pending
    /// offsets. Appends the marker immediately, and completes when the marker is committed.
    ///
    /// # Errors
    /// The marker is not known to be committed. The transaction coordinator must retry, possibly on another broker.
    pub fn end_transaction(
        &self,
        at: TopicIdPartition,
        marker: &TransactionMarker,
    ) -> impl Future<Output = Result<(), ErrorCode>> + Send + use<> {
        self.runtime.end_transaction(at, marker)
    }

    /// The lock for creating `__consumer_offsets`. It holds the time at which a failed creation was last logged.
    pub(crate) fn creation(&self) -> &Mutex<Option<Instant>> {
        &self.creation
    }

    /// Rejects all waiting requests and stops the tasks.
    pub fn shutdown(&self) {
        self.runtime.shutdown();
    }

    /// The `__consumer_offsets` partition of the request's group, or `None` if this broker is not the coordinator.
    fn partition_of(&self, request: &Request) -> Option<TopicIdPartition> {
        self.driver_of(request).ok().map(|driver| driver.at)
    }

    fn driver_of(&self, request: &Request) -> Result<Arc<ShardDriver<Groups>>, ErrorCode> {
        self.runtime.driver_of(request.group_id().ok_or(ErrorCode::InvalidGroupId)?)
    }

    /// Returns the request's timeout, or `None` for JoinGroup and SyncGroup, which wait for other members.
    pub(super) fn timeout(&self, request: &Request) -> Option<Duration> {
        let waits_for_members = matches!(request, Request::JoinGroup(_) | Request::SyncGroup(_));
        (!waits_for_members).then(|| self.runtime.response_timeout())
    }
}

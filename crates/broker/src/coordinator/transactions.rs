use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use raftsman_coordinator::transactions::{
    AddPartitions, Call, CallResult, Filter, ListedTransaction, Partition, Reply, Request, Status, Transaction,
    Transactions,
};
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{MetadataDelta, MetadataImage, features};
use raftsman_replica_manager::ReplicaManager;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, ProducerId};
use tokio::sync::Mutex;

use super::announced_commits::AnnouncedCommits;
use super::runtime::{CallSender, Runtime, RuntimeConfig, leader_of};
use super::{CLOCK, CoordinatorService, MarkerWriter, RequestContext, timer};
use crate::config::{BrokerConfig, NodeServices};
use crate::peers::{Batches, Marker, Peers};
use crate::steering::waits;

/// How long a request waits for its shard's response. Clients retry after a timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(8);
/// The backoff before retrying a request to a transaction coordinator. A metadata update ends the backoff early.
const RETRY_BACKOFF: Duration = Duration::from_millis(10);

/// This broker's transaction coordinator. It also routes partition verifications to other brokers. Cheap to clone.
#[derive(Clone)]
pub struct TransactionService {
    pub(super) runtime: Arc<Runtime<Transactions>>,
    own_id: BrokerId,
    peers: Peers,
    markers: MarkerWriter,
    elsewhere: Arc<Batches<AddPartitions>>,
    /// Held while `__transaction_state` is being created, so that only one creation request is sent.
    creation: Arc<Mutex<Option<Instant>>>,
    pub(crate) announced_commits: AnnouncedCommits,
}

/// Totals over the transactions that a broker coordinates.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TransactionOverview {
    /// Transactions that their producers have neither committed nor aborted.
    pub open: u64,
    /// Transactions that are being committed or aborted, but whose markers are not all written yet.
    pub ending: u64,
    /// The age of the oldest open or ending transaction.
    pub oldest: Duration,
}

/// Allocates a producer ID that is unique in the cluster.
pub type NewProducerId = dyn Fn() -> BoxFuture<'static, Result<ProducerId, ErrorCode>> + Send + Sync;

impl TransactionService {
    /// Creates a coordinator that has no transactions until [`TransactionService::publish`] tells it which partitions
    /// this broker leads. Its tasks run on `tokio`.
    pub fn new(
        config: &BrokerConfig,
        services: &NodeServices,
        replicas: ReplicaManager,
        peers: Peers,
        groups: CoordinatorService,
        producer_ids: Arc<NewProducerId>,
        tokio: Handle,
    ) -> TransactionService {
        let own_id = config.node_id;
        let markers = MarkerWriter::new(config, services, replicas.clone(), groups, peers.clone(), tokio.clone());
        let shared = RuntimeConfig {
            broker_id: own_id,
            response_timeout: RESPONSE_TIMEOUT,
            message_max_bytes: config.message_max_bytes,
            budgets: services.budgets.clone(),
            conditions: services.conditions.clone(),
        };
        let dial = dial(producer_ids, markers.clone());
        let machine = config.transactions.coordinator.clone();
        let runtime = Runtime::new(tokio.clone(), dial, Arc::new(replicas), machine, shared, Arc::new(*CLOCK));
        tokio.spawn(boxed(timer::run(Arc::downgrade(&runtime))));
        let elsewhere = Batches::new(peers.clone(), tokio);
        TransactionService {
            runtime,
            own_id,
            peers,
            markers,
            elsewhere,
            creation: Arc::default(),
            announced_commits: AnnouncedCommits::default(),
        }
    }

    pub fn markers(&self) -> &MarkerWriter {
        &self.markers
    }

    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Applies a metadata delta. Publish the delta to the replica manager first.
    pub fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.peers.publish(image);
        self.runtime.publish(delta, image);
    }

    /// Whether transactions are enabled, which requires that every broker supports them.
    pub fn is_served(&self) -> bool {
        let image = self.peers.image();
        !image.brokers.is_empty() && features::brokers_without(&image, features::TRANSACTION_VERSION).is_empty()
    }

    /// Handles a request if this broker coordinates its transactional ID. If the shard is still loading, waits instead
    /// of returning an error, because a client's retry backoff would take longer.
    pub async fn ask(&self, request_context: &RequestContext, request: &Request) -> Reply {
        let Some(id) = request.transactional_id() else { return request.rejection(ErrorCode::InvalidRequest) };
        self.announced_commits.on_request(request);
        self.runtime.wait_for_shard(id).await;
        let response = match self.runtime.driver_of(id) {
            Ok(driver) => self.runtime.ask(&driver, request_context, request, Some(RESPONSE_TIMEOUT)).await,
            Err(error) => Err(error),
        };
        response.unwrap_or_else(|error| request.rejection(error))
    }

    /// Asks the producer's transaction coordinator to add partitions to the open transaction, or to verify that they
    /// are in it. The coordinator may be on another broker. Retries for a few seconds while the coordinator is moving.
    /// Returns an error code per partition: NONE if the partition is in the transaction.
    pub async fn join(&self, asked: AddPartitions) -> Vec<(Partition, ErrorCode)> {
        let asked_at = Instant::now();
        loop {
            let mut images = self.peers.images();
            let image = images.borrow_and_update().clone();
            let outcomes = self.join_once(&image, &asked).await;
            let passes =
                outcomes.iter().filter_map(|(partition, error)| retry_timeout(&image, partition, *error)).max();
            match passes {
                Some(max_wait) if asked_at.elapsed() < max_wait => {}
                _ => return outcomes,
            }
            let _ = timeout(RETRY_BACKOFF, images.changed()).await;
        }
    }

    async fn join_once(&self, image: &MetadataImage, asked: &AddPartitions) -> Vec<(Partition, ErrorCode)> {
        match leader_of::<Transactions>(image, &asked.transactional_id) {
            Some(leader) if leader == self.own_id => {
                if !asked.partitions.iter().all(|partition| has_partition(image, partition)) {
                    return rejected(asked, ErrorCode::UnknownTopicOrPartition);
                }
                let request = Request::AddPartitions(asked.clone());
                match self.ask(&RequestContext::this_broker(), &request).await {
                    Reply::AddPartitions(outcomes) => outcomes,
                    other => {
                        tracing::error!("unexpected coordinator response to AddPartitions: {other:?}");
                        rejected(asked, ErrorCode::UnknownServerError)
                    }
                }
            }
            Some(leader) => self.elsewhere.ask(leader, asked.clone()).await,
            None => rejected(asked, ErrorCode::CoordinatorNotAvailable),
        }
    }

    /// All transactions that this broker coordinates.
    ///
    /// # Errors
    /// A shard is still loading, or did not respond.
    pub async fn list(
        &self,
        request_context: &RequestContext,
        filter: &Filter,
    ) -> Result<Vec<ListedTransaction>, ErrorCode> {
        let mut transactions = Vec::new();
        let request = Request::List(filter.clone());
        self.runtime.wait_for_all_shards().await;
        for driver in self.runtime.drivers() {
            match self.runtime.ask(&driver, request_context, &request, Some(RESPONSE_TIMEOUT)).await {
                Ok(Reply::List(listed)) => transactions.extend(listed?),
                // This `__transaction_state` partition has moved to another broker, which now lists its transactions.
                Err(ErrorCode::NotCoordinator) => {}
                Err(error) => return Err(error),
                Ok(_) => return Err(ErrorCode::UnknownServerError),
            }
        }
        Ok(transactions)
    }

    /// Counts open and ending transactions without waiting. Skips partitions that are loading.
    pub fn overview(&self) -> TransactionOverview {
        let mut overview = TransactionOverview::default();
        let now = self.runtime.now().wall;
        let mut count = |transaction: &Transaction| {
            match transaction.status {
                Status::Ongoing => overview.open += 1,
                Status::Ending(_) => overview.ending += 1,
                Status::Empty | Status::Ended(_) => return,
            }
            let age = u64::try_from(now.0.saturating_sub(transaction.started_ms)).unwrap_or(0);
            overview.oldest = overview.oldest.max(Duration::from_millis(age));
        };
        for driver in self.runtime.drivers() {
            driver.inspect(|state| state.into_iter().flat_map(|state| state.values()).for_each(|t| count(t)));
        }
        overview
    }

    /// The lock for creating `__transaction_state`. It holds the time at which a failed creation was last logged.
    pub(crate) fn creation(&self) -> &Mutex<Option<Instant>> {
        &self.creation
    }

    /// Rejects all waiting requests and stops the tasks.
    pub fn shutdown(&self) {
        self.runtime.shutdown();
    }
}

/// How long a request is retried after this error. `None` if the error is not temporary.
fn retry_timeout(image: &MetadataImage, partition: &Partition, error: ErrorCode) -> Option<Duration> {
    match error {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::NetworkException => Some(waits::COORDINATOR_MOVE),
        // If this broker knows the partition, retry: the coordinator's metadata does not have the new topic yet.
        ErrorCode::UnknownTopicOrPartition => has_partition(image, partition).then_some(waits::COORDINATOR_MOVE),
        ErrorCode::ConcurrentTransactions => Some(waits::TRANSACTION_END),
        _ => None,
    }
}

/// Whether the partition exists in the metadata. A transaction can only add partitions that exist, so `false` for one
/// of its partitions means that the partition was deleted.
pub(crate) fn has_partition(image: &MetadataImage, (topic, index): &Partition) -> bool {
    image.topic_by_name(topic).is_some_and(|topic| topic.partition(*index).is_some())
}

fn rejected(asked: &AddPartitions, error: ErrorCode) -> Vec<(Partition, ErrorCode)> {
    asked.partitions.iter().map(|partition| (partition.clone(), error)).collect()
}

/// Returns the callback through which the transaction coordinator allocates producer IDs and writes markers.
fn dial(producer_ids: Arc<NewProducerId>, markers: MarkerWriter) -> Arc<CallSender<Transactions>> {
    Arc::new(move |coordinator_epoch: LeaderEpoch, call| match call {
        Call::ProducerId(transactional_id) => {
            producer_ids().map(|id| CallResult::ProducerId(transactional_id, id)).boxed()
        }
        Call::Markers(asked) => {
            let markers = markers.clone();
            let marker = Marker {
                producer: asked.producer,
                end: asked.end,
                coordinator_epoch: coordinator_epoch.0,
                bumps_epoch: asked.bumps_epoch,
                partitions: asked.partitions.clone(),
                topic_ids: asked.topic_ids.clone(),
            };
            async move { CallResult::Markers(asked, markers.write(marker).await) }.boxed()
        }
    })
}

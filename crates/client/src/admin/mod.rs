//! Administrative calls on [`Client`], one file per subject. This file holds the shared retry and routing logic.

mod absent_topic;
mod acls;
mod applications;
mod cluster;
mod configs;
mod consumer_groups;
mod corruption;
mod deletion;
mod disks;
mod elections;
mod features;
mod group_offsets;
mod groups;
mod integrity;
mod lag;
mod links;
mod logs;
mod maintenance;
mod offset_reset;
mod offsets;
mod producers;
mod quorum;
mod quotas;
mod reassignments;
mod records;
mod share_groups;
mod streams_groups;
mod tokens;
mod topics;
mod traffic;
mod transactions;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::{Request, Str};
use raftsman_types::{ErrorCode, TopicPartition};

use crate::client::UNKNOWN_PARTITION_TIMEOUT;
use crate::connection::check;
use crate::retry::Retry;
use crate::{Client, ClientError, Connection, Lane};

pub use cluster::{ApiVersionRange, ClusterDescription, NodeDescription, NodeVersions};
pub use configs::{ConfigChange, ConfigEntry, ConfigResource, ConfigSource, ConfigSynonym, ResourceKind};
pub use consumer_groups::{ConsumerGroupDescription, MemberTarget};
pub use disks::{Disk, RegisteredBroker};
pub use elections::ElectionType;
pub use features::{FeatureDescription, FeatureUpdate, FeatureUpgrade, FeaturesDescription};
pub use group_offsets::CommittedOffset;
pub use groups::{GroupDescription, GroupListing, GroupMember};
pub use logs::{LogDirDescription, ReplicaSize};
pub use maintenance::{MaintenanceAction, MaintenanceTarget};
pub use offset_reset::{Adjustment, OffsetPlan, Offsets, PlanError, ResetTo};
pub use offsets::{ListedOffset, OffsetAt};
pub use producers::ProducerDescription;
pub use quorum::{QuorumDescription, QuorumEndpoint, QuorumReplica};
pub use quotas::{QuotaEntity, QuotaFilter};
pub use reassignments::Reassignment;
pub use records::{ReadRecords, ReadRequest};
pub use share_groups::{Jobs, ShareGroupDescription, ShareOffset, SharePosition, WaitingRecords};
pub use streams_groups::{StreamsGroupDescription, StreamsMember, StreamsSubtopology, StreamsTasks};
pub use tokens::TokenDescription;
pub use topics::{EligibleLeaders, NewTopic};
pub use traffic::ClusterTraffic;
pub use transactions::{AbortedTransaction, TransactionDescription, TransactionFilter, TransactionListing};
pub use users::{ScramDescription, UserScram};

/// The last version with one key per request.
const FIND_COORDINATOR_VERSION: i16 = 3;

/// A result for each partition.
pub type ByPartition<T> = BTreeMap<TopicPartition, Result<T, ClientError>>;

type ByLeader = BTreeMap<i32, Vec<TopicPartition>>;

/// The group ID or transactional ID whose coordinator FindCoordinator looks up.
#[derive(Debug, Clone, Copy)]
enum CoordinatorKey<'a> {
    Group(&'a str),
    Transaction(&'a str),
}

impl Client {
    /// Retries an idempotent call until it succeeds, fails with a non-retriable error, or the API timeout expires.
    async fn retried<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        what: &str,
        call: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let mut retry = Retry::new(self.options(), self.options().api_timeout);
        loop {
            match call().await {
                Err(error) => pause_or_fail(&mut retry, what, error).await?,
                done => return done,
            }
        }
    }

    /// Sends an idempotent request to any broker, and retries until one responds.
    async fn send_to_any<R: Request>(&self, request: &R, highest: i16, what: &str) -> Result<R::Response, ClientError> {
        self.retried(what, async || self.any_connection().await?.request(request, highest).await).await
    }

    /// The broker that coordinates a consumer group.
    ///
    /// # Errors
    /// No coordinator is available, or no server responded.
    pub async fn group_coordinator(&self, group_id: &str) -> Result<i32, ClientError> {
        self.find_coordinator(CoordinatorKey::Group(group_id)).await
    }

    /// The broker that coordinates a transactional id.
    ///
    /// # Errors
    /// No coordinator is available, or no server responded.
    pub async fn transaction_coordinator(&self, transactional_id: &str) -> Result<i32, ClientError> {
        self.find_coordinator(CoordinatorKey::Transaction(transactional_id)).await
    }

    fn find_coordinator<'a>(&'a self, key: CoordinatorKey<'a>) -> BoxFuture<'a, Result<i32, ClientError>> {
        Box::pin(async move {
            let (key_type, key, what) = match key {
                CoordinatorKey::Group(id) => (0, id, "group"),
                CoordinatorKey::Transaction(id) => (1, id, "transactional id"),
            };
            let request = FindCoordinatorRequest { key: Str::copy_from(key), key_type, ..Default::default() };
            let response = self.any_connection().await?.request(&request, FIND_COORDINATOR_VERSION).await?;
            let what = || format!("the coordinator of {what} {key}");
            check(response.error_code, response.error_message.as_deref(), what)?;
            Ok(response.node_id)
        })
    }

    /// Returns the coordinator's node ID and a connection to it.
    async fn coordinator(&self, key: CoordinatorKey<'_>) -> Result<(i32, Arc<Connection>), ClientError> {
        let node_id = self.find_coordinator(key).await?;
        Ok((node_id, self.broker(node_id).await?))
    }

    /// The connection to a broker. The metadata is refreshed once if the broker is unknown. A
    /// client of controllers falls back to any controller.
    fn broker(&self, node_id: i32) -> BoxFuture<'_, Result<Arc<Connection>, ClientError>> {
        Box::pin(async move {
            let metadata = self.metadata();
            if !metadata.brokers.contains_key(&node_id) {
                let metadata = self.refresh(metadata.version, &[]).await?;
                if self.options().at_controllers && !metadata.brokers.contains_key(&node_id) {
                    return self.any_connection().await;
                }
            }
            self.connection(node_id, Lane::Ordinary).await
        })
    }

    /// Sends requests to the leaders of partitions, and retries where a leader moved or did not respond. `ask`
    /// sends one leader the request for its partitions.
    async fn send_to_leaders<T, F: Future<Output = Result<ByPartition<T>, ClientError>>>(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        ask: impl Fn(Arc<Connection>, Vec<TopicPartition>) -> F,
    ) -> ByPartition<T> {
        let mut remaining: BTreeSet<TopicPartition> = partitions.into_iter().collect();
        let mut done = BTreeMap::new();
        let mut retry = Retry::new(self.options(), self.options().api_timeout);
        let unknown_deadline = Instant::now() + UNKNOWN_PARTITION_TIMEOUT;
        while !remaining.is_empty() {
            let (by_leader, mut failed) = self.leaders_of(&remaining).await;
            for (leader, partitions) in by_leader {
                let mut response = match self.broker(leader).await {
                    Ok(connection) => ask(connection, partitions.clone()).await,
                    Err(error) => Err(error),
                };
                for at in partitions {
                    let result = match &mut response {
                        Ok(results) => {
                            results.remove(&at).unwrap_or_else(|| Err(self.empty_response("a leader's request")))
                        }
                        Err(error) => Err(error.clone()),
                    };
                    match result {
                        Ok(value) => {
                            remaining.remove(&at);
                            done.insert(at, Ok(value));
                        }
                        Err(error) => drop(failed.insert(at, error)),
                    }
                }
            }
            let is_over = retry.is_over();
            let reason = failed.values().next().map(ToString::to_string).unwrap_or_default();
            for (at, error) in failed {
                let is_final = match error.code() {
                    Some(ErrorCode::UnknownTopicOrPartition) => Instant::now() >= unknown_deadline,
                    Some(ErrorCode::RequestTimedOut) => true,
                    _ => !error.is_retriable(),
                };
                if is_final || is_over {
                    remaining.remove(&at);
                    done.insert(at, Err(error));
                }
            }
            if !remaining.is_empty() {
                // If the timeout has just expired, one last attempt follows, and its failures are final.
                let _ = retry.pause(|| reason).await;
            }
        }
        done
    }

    /// Groups partitions by leader, and returns an error for each partition without one.
    fn leaders_of<'a>(
        &'a self,
        partitions: &'a BTreeSet<TopicPartition>,
    ) -> BoxFuture<'a, (ByLeader, BTreeMap<TopicPartition, ClientError>)> {
        Box::pin(async move {
            let mut topics: Vec<&str> = partitions.iter().map(|at| &*at.topic).collect();
            topics.dedup();
            let (mut by_leader, mut failed) = (ByLeader::new(), BTreeMap::new());
            let metadata = match self.describe_topics(Some(&topics)).await {
                Ok(metadata) => metadata,
                Err(error) => {
                    return (by_leader, partitions.iter().map(|at| (at.clone(), error.clone())).collect());
                }
            };
            for at in partitions {
                if let Some(leader) = metadata.leader(&at.topic, at.partition) {
                    by_leader.entry(leader).or_default().push(at.clone());
                    continue;
                }
                let topic_error = metadata.topics.get(&at.topic).map(|topic| topic.error);
                let code = match topic_error.filter(|code| *code != ErrorCode::None) {
                    Some(code) => code,
                    None if metadata.partition(&at.topic, at.partition).is_none() => ErrorCode::UnknownTopicOrPartition,
                    None => ErrorCode::LeaderNotAvailable,
                };
                let unknown =
                    (code == ErrorCode::UnknownTopicOrPartition).then(|| format!("partition {at} does not exist"));
                let error = ClientError::server(code.code(), unknown.as_deref(), || format!("the leader of {at}"));
                failed.insert(at.clone(), error);
            }
            (by_leader, failed)
        })
    }

    fn timeout_ms(&self) -> i32 {
        i32::try_from(self.options().request_timeout.as_millis()).unwrap_or(i32::MAX)
    }

    fn empty_response(&self, api: &'static str) -> ClientError {
        ClientError::Connection { address: "the broker".to_owned(), cause: format!("its {api} response is empty") }
    }
}

/// Waits before the next attempt if the error is retriable, and returns the error otherwise.
fn pause_or_fail<'a>(
    retry: &'a mut Retry,
    what: &'a str,
    error: ClientError,
) -> BoxFuture<'a, Result<(), ClientError>> {
    Box::pin(async move {
        if !error.is_retriable() || error.code() == Some(ErrorCode::UnknownTopicOrPartition) {
            return Err(error);
        }
        retry.pause(|| format!("{what}: {error}")).await
    })
}

/// Groups partitions by topic, as most requests require.
fn by_topic(partitions: &[TopicPartition]) -> BTreeMap<&Arc<str>, Vec<i32>> {
    let mut topics = BTreeMap::<_, Vec<i32>>::new();
    for at in partitions {
        topics.entry(&at.topic).or_default().push(at.partition);
    }
    topics
}

/// A partition named in a response.
fn at(topic: &Str, partition: i32) -> TopicPartition {
    TopicPartition { topic: Arc::from(topic.as_str()), partition }
}

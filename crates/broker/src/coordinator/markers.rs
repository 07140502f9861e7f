use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join, join_all, ready};
use raftsman_conditions::{NodeConditions, Subject};
use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_coordinator::transactions::Partition;
use raftsman_env::runtime::Handle;
use raftsman_env::time::Instant;
use raftsman_replica_manager::{HeldWakes, ReplicaManager, TransactionMarker};
use raftsman_types::{BrokerId, ErrorCode, TopicIdPartition, TopicPartition};

use super::{CoordinatorService, OFFSETS_TOPIC};
use crate::conditions::operations::WRITE_MARKERS;
use crate::config::{BrokerConfig, NodeServices};
use crate::peers::{Batches, Marker, Peers};

/// The timeout for committing a marker on this broker. After a timeout, the transaction coordinator retries.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(8);

/// Writes transaction markers: directly to partitions that this broker leads, and by request to other leaders.
#[derive(Clone)]
pub struct MarkerWriter {
    own_id: BrokerId,
    replicas: ReplicaManager,
    groups: CoordinatorService,
    peers: Peers,
    elsewhere: Arc<Batches<Marker>>,
    conditions: NodeConditions,
}

impl MarkerWriter {
    /// Creates a writer whose requests to other brokers run on `tokio`.
    pub fn new(
        config: &BrokerConfig,
        services: &NodeServices,
        replicas: ReplicaManager,
        groups: CoordinatorService,
        peers: Peers,
        tokio: Handle,
    ) -> MarkerWriter {
        let elsewhere = Batches::new(peers.clone(), tokio);
        MarkerWriter {
            own_id: config.node_id,
            replicas,
            groups,
            elsewhere,
            peers,
            conditions: services.conditions.clone(),
        }
    }

    /// Sends the marker to the leaders of its partitions. Returns each partition's outcome once the
    /// marker is committed there.
    pub(crate) async fn write(&self, marker: Marker) -> Vec<(Partition, ErrorCode)> {
        let mut unled = Vec::new();
        let mut by_leader: BTreeMap<BrokerId, Vec<Partition>> = BTreeMap::new();
        {
            let image = self.peers.image();
            for (topic, index) in marker.partitions.iter().cloned() {
                let found = image.topic_by_name(&topic).and_then(|topic| topic.partition(index));
                match found.map(|found| found.leader) {
                    // The topic's id has changed or is gone, so the topic was deleted. Report an error, not success: a
                    // deleted topic can be undeleted, so the transaction coordinator keeps the marker once it learns of
                    // the deletion.
                    _ if marker.topic_ids.mismatches(&topic, &image) => {
                        unled.push(((topic, index), ErrorCode::UnknownTopicId));
                    }
                    // The partition does not exist, so it needs no marker.
                    None => unled.push(((topic, index), ErrorCode::None)),
                    Some(None) => unled.push(((topic, index), ErrorCode::LeaderNotAvailable)),
                    Some(Some(leader)) => by_leader.entry(leader).or_default().push((topic, index)),
                }
            }
        }
        let led_here = by_leader.remove(&self.own_id).unwrap_or_default();
        let led_here = Marker { partitions: led_here, ..marker.clone() };
        let elsewhere = by_leader
            .into_iter()
            .map(|(leader, partitions)| self.elsewhere.ask(leader, Marker { partitions, ..marker.clone() }));
        let (here, elsewhere) = join(self.write_here(&led_here), join_all(elsewhere)).await;
        let outcomes = Vec::from_iter(here.into_iter().chain(elsewhere.into_iter().flatten()).chain(unled));
        outcomes.iter().for_each(|outcome| self.report(outcome));
        outcomes
    }

    fn report(&self, ((topic, partition), error): &(Partition, ErrorCode)) {
        let subject = Subject::Partition(TopicPartition { topic: topic.as_str().into(), partition: *partition });
        match error {
            // The coordinator does not retry after these.
            ErrorCode::None
            | ErrorCode::UnknownTopicId
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::TransactionCoordinatorFenced => self.conditions.succeeded(&WRITE_MARKERS, &subject),
            _ => self.conditions.failed(&WRITE_MARKERS, subject, error),
        }
    }

    /// Writes the marker into partitions that this broker leads. All markers are appended before any commit is awaited,
    /// so that they are flushed together.
    pub(crate) async fn write_here(&self, marker: &Marker) -> Vec<(Partition, ErrorCode)> {
        let written: Vec<_> = {
            let _held = HeldWakes::begin();
            marker.partitions.iter().map(|partition| self.write_one(marker, partition)).collect()
        };
        let outcomes = join_all(written).await.into_iter().map(|outcome| outcome.err().unwrap_or(ErrorCode::None));
        marker.partitions.iter().cloned().zip(outcomes).collect()
    }

    /// Writes the marker to one partition. The append happens during this call, not when the returned future is first
    /// polled.
    fn write_one(&self, marker: &Marker, (topic, partition): &Partition) -> BoxFuture<'static, Result<(), ErrorCode>> {
        let image = self.peers.image();
        if marker.topic_ids.mismatches(topic, &image) {
            return ready(Err(ErrorCode::UnknownTopicId)).boxed();
        }
        let Some(topic) = image.topic_by_name(topic) else {
            return ready(Err(ErrorCode::UnknownTopicOrPartition)).boxed();
        };
        let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
        let marker = TransactionMarker {
            producer_id: marker.producer.id,
            producer_epoch: marker.producer.epoch,
            committed: marker.end == TransactionEnd::Committed,
            coordinator_epoch: marker.coordinator_epoch,
            bumps_epoch: marker.bumps_epoch,
        };
        if &*topic.name == OFFSETS_TOPIC {
            // The group coordinator writes this marker, because it must also apply or discard the pending offsets.
            return self.groups.end_transaction(at, &marker).boxed();
        }
        let committed = self.replicas.end_transaction(at, marker, Instant::now() + COMMIT_TIMEOUT);
        committed.map(|outcome| outcome.map_err(|error| error.error_code())).boxed()
    }
}

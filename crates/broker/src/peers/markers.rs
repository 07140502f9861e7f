use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::{Partition, TopicIds};
use raftsman_protocol::Str;
use raftsman_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use raftsman_types::{BrokerId, ErrorCode, ProducerId};

use super::Peers;
use super::batches::BatchItem;

/// The WriteTxnMarkers version that carries the transaction version (KIP-1228).
const VERSION: i16 = 2;
/// The timeout of a WriteTxnMarkers request, which includes the time to replicate the markers.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A marker that ends a producer's transaction in partitions that have the same leader.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Marker {
    /// The producer ID and epoch to write into the marker.
    pub producer: TransactionalProducer,
    pub end: TransactionEnd,
    /// The leader epoch of the coordinator's `__transaction_state` partition. It fences markers from earlier
    /// coordinators.
    pub coordinator_epoch: i32,
    /// Whether the marker's producer epoch is higher than that of the transaction's records (`transaction.version` 2).
    pub bumps_epoch: bool,
    pub partitions: Vec<Partition>,
    pub topic_ids: TopicIds,
}

impl BatchItem for Marker {
    type Output = Vec<(Partition, ErrorCode)>;

    fn ask<'a>(peers: &'a Peers, broker: BrokerId, markers: &'a [Marker]) -> BoxFuture<'a, Vec<Self::Output>> {
        async move {
            let request = WriteTxnMarkersRequest { markers: markers.iter().map(encode).collect() };
            match peers.ask(broker, &request, VERSION, TIMEOUT).await {
                Ok(response) => results_by_marker(markers, &response),
                Err(error) => markers.iter().map(|marker| marker.rejection(error.code())).collect(),
            }
        }
        .boxed()
    }

    fn rejection(&self, error: ErrorCode) -> Self::Output {
        self.partitions.iter().map(|partition| (partition.clone(), error)).collect()
    }
}

fn encode(marker: &Marker) -> WritableTxnMarker {
    let mut topics: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in &marker.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let topics = topics.into_iter();
    WritableTxnMarker {
        producer_id: marker.producer.id.0,
        producer_epoch: marker.producer.epoch.0,
        transaction_result: marker.end == TransactionEnd::Committed,
        topics: topics
            .map(|(name, partition_indexes)| WritableTxnMarkerTopic {
                name: name.clone(),
                partition_indexes,
                topic_id: marker.topic_ids.id_or_zero(name).0,
            })
            .collect(),
        coordinator_epoch: marker.coordinator_epoch,
        transaction_version: if marker.bumps_epoch { 2 } else { 0 },
    }
}

/// Returns the per-partition error codes for each of `markers`. A partition that the response omits gets a retriable
/// error.
fn results_by_marker(markers: &[Marker], response: &WriteTxnMarkersResponse) -> Vec<Vec<(Partition, ErrorCode)>> {
    let mut results = HashMap::new();
    for marker in &response.markers {
        for topic in &marker.topics {
            for partition in &topic.partitions {
                let key = (ProducerId(marker.producer_id), &topic.name, partition.partition_index);
                // If a topic was deleted and recreated, the markers for the old and the new topic have the same `key`.
                // Keep the first error, so that both markers are retried if either fails.
                let result = results.entry(key).or_insert(ErrorCode::None);
                if *result == ErrorCode::None {
                    *result = ErrorCode::from_code(partition.error_code);
                }
            }
        }
    }
    let outcome = |marker: &Marker, (topic, index): &Partition| {
        results.get(&(marker.producer.id, topic, *index)).copied().unwrap_or(ErrorCode::NetworkException)
    };
    let of_marker = |marker: &Marker| {
        marker.partitions.iter().map(|partition| (partition.clone(), outcome(marker, partition))).collect()
    };
    markers.iter().map(of_marker).collect()
}

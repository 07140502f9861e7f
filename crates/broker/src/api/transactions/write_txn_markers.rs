//! WriteTxnMarkers (key 27): a transaction's coordinator, or an administrator, ends transactions in partitions that
//! this broker leads.

use futures::future::join_all;
use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::{Partition, TopicIds};
use raftsman_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, TopicId};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::peers::Marker;

/// From this `transaction.version` on, a marker has a higher epoch than the transaction's records.
const BUMPS_EPOCH_FROM: i8 = 2;

/// Responds once the markers of all partitions are committed.
pub async fn handle(
    ctx: &Context,
    request: WriteTxnMarkersRequest,
    _version: i16,
) -> Result<WriteTxnMarkersResponse, CloseReason> {
    // Either permission is enough: brokers have ClusterAction, and administrators have Alter. If the caller has
    // neither, the denial is logged for Alter.
    let is_authorized = ctx
        .is_authorized_by_either((Operation::ClusterAction, Resource::Cluster), (Operation::Alter, Resource::Cluster));
    let markers: Vec<Marker> = request.markers.into_iter().map(decode_marker).collect();
    let outcomes = match is_authorized {
        // `join_all` appends all markers before it waits for any of them to be committed.
        true => join_all(markers.iter().map(|marker| ctx.state.markers.write_here(marker))).await,
        false => markers.iter().map(unauthorized).collect(),
    };
    let results = markers.iter().zip(outcomes).map(|(marker, outcomes)| WritableTxnMarkerResult {
        producer_id: marker.producer.id.0,
        topics: by_topic(outcomes),
    });
    Ok(WriteTxnMarkersResponse { markers: results.collect() })
}

fn decode_marker(marker: WritableTxnMarker) -> Marker {
    let ids = marker.topics.iter().map(|topic| (topic.name.clone(), TopicId(topic.topic_id)));
    let topic_ids = TopicIds(ids.filter(|(_, id)| *id != TopicId::ZERO).collect());
    let partitions = marker.topics.into_iter().flat_map(|topic| {
        let name = topic.name;
        topic.partition_indexes.into_iter().map(move |partition| (name.clone(), partition))
    });
    Marker {
        producer: TransactionalProducer {
            id: ProducerId(marker.producer_id),
            epoch: ProducerEpoch(marker.producer_epoch),
        },
        end: if marker.transaction_result { TransactionEnd::Committed } else { TransactionEnd::Aborted },
        coordinator_epoch: marker.coordinator_epoch,
        bumps_epoch: marker.transaction_version >= BUMPS_EPOCH_FROM,
        partitions: partitions.collect(),
        topic_ids,
    }
}

fn unauthorized(marker: &Marker) -> Vec<(Partition, ErrorCode)> {
    let reject = |partition: &Partition| (partition.clone(), ErrorCode::ClusterAuthorizationFailed);
    marker.partitions.iter().map(reject).collect()
}

fn by_topic(outcomes: Vec<(Partition, ErrorCode)>) -> Vec<WritableTxnMarkerTopicResult> {
    let mut topics: Vec<WritableTxnMarkerTopicResult> = Vec::new();
    for ((name, partition_index), error) in outcomes {
        // Markers for `__consumer_offsets` go through the group coordinator, which returns coordinator errors. A sender
        // of WriteTxnMarkers does not expect those, so map them to NOT_LEADER_OR_FOLLOWER.
        let error = match error {
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                ErrorCode::NotLeaderOrFollower
            }
            error => error,
        };
        let result = WritableTxnMarkerPartitionResult { partition_index, error_code: error.code() };
        match topics.last_mut().filter(|topic| topic.name == name) {
            Some(topic) => topic.partitions.push(result),
            None => topics.push(WritableTxnMarkerTopicResult { name, partitions: vec![result] }),
        }
    }
    topics
}

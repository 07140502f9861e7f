//! OffsetForLeaderEpoch (key 23): the end offset of a leader epoch in the leader's log. Clients use this request to
//! detect log truncation (KIP-320).

use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
};
use raftsman_types::{ErrorCode, LeaderEpoch, TopicIdPartition};

use crate::api::authorize::{Operation, Resource};
use crate::api::metadata_lag::await_metadata;
use crate::api::{CloseReason, Context};

/// How long a request waits for the lookup of leader epochs that exist only in object storage. The client retries the
/// partitions that time out, and meanwhile keeps consuming the other partitions.
const BUCKET_TIMEOUT: Duration = Duration::from_millis(500);

pub async fn handle(
    ctx: &Context,
    request: OffsetForLeaderEpochRequest,
    _version: i16,
) -> Result<OffsetForLeaderEpochResponse, CloseReason> {
    let deadline = ctx.state.replicas.bucket_deadline(Some(BUCKET_TIMEOUT));
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            partitions.push(partition_response(ctx, &topic.topic, asked, deadline).await);
        }
        topics.push(OffsetForLeaderTopicResult { partitions, topic: topic.topic });
    }
    let codes = topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
    await_metadata(ctx, codes.map(ErrorCode::from_code)).await;
    Ok(OffsetForLeaderEpochResponse { topics, ..Default::default() })
}

async fn partition_response(
    ctx: &Context,
    topic: &str,
    asked: &OffsetForLeaderPartition,
    deadline: Instant,
) -> EpochEndOffset {
    let partition = asked.partition;
    let image = ctx.state.metadata.load();
    let of_brokers = (Operation::ClusterAction, Resource::Cluster);
    let found = if ctx.is_authorized_by_either(of_brokers, (Operation::Describe, Resource::Topic(topic))) {
        let found = image.topic_by_name(topic).filter(|topic| topic.partition(partition).is_some());
        found.ok_or(ErrorCode::UnknownTopicOrPartition)
    } else {
        Err(ErrorCode::TopicAuthorizationFailed)
    };
    let result = async {
        let at = TopicIdPartition { topic_id: found?.id, partition };
        let known = (asked.current_leader_epoch >= 0).then_some(LeaderEpoch(asked.current_leader_epoch));
        let wanted = LeaderEpoch(asked.leader_epoch);
        ctx.state.replicas.epoch_end(deadline, at, known, wanted).await.map_err(|error| error.error_code())
    };
    match result.await {
        Ok(Some((epoch, end_offset))) => {
            EpochEndOffset { partition, leader_epoch: epoch.0, end_offset, ..Default::default() }
        }
        // The requested epoch is older than all known epochs. As in Kafka, the response has offset -1 and no error.
        Ok(None) => EpochEndOffset { partition, leader_epoch: -1, end_offset: -1, ..Default::default() },
        Err(error) => EpochEndOffset { partition, error_code: error.code(), leader_epoch: -1, end_offset: -1 },
    }
}

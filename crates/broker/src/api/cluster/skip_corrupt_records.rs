//! SkipCorruptRecords: makes this broker's replica skip corrupt records of which no intact copy exists.

use raftsman_protocol::messages::skip_corrupt_records::{
    SkipCorruptRecordsRequest, SkipCorruptRecordsResponse, SkippedRange,
};
use raftsman_types::{ErrorCode, TopicIdPartition};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

pub async fn handle(
    ctx: &Context,
    request: SkipCorruptRecordsRequest,
    _version: i16,
) -> Result<SkipCorruptRecordsResponse, CloseReason> {
    let failure = |code: ErrorCode, message: String| SkipCorruptRecordsResponse {
        error_code: code.code(),
        error_message: Some(message.into()),
        ..Default::default()
    };
    if !ctx.is_authorized(Operation::Alter, Resource::Cluster) {
        let message = "This requires the Alter permission on the cluster.".to_owned();
        return Ok(failure(ErrorCode::ClusterAuthorizationFailed, message));
    }
    let SkipCorruptRecordsRequest { topic, partition, start_offset, end_offset } = request;
    if start_offset < 0 || end_offset <= start_offset {
        return Ok(failure(ErrorCode::InvalidRequest, "The range of offsets is empty or negative.".to_owned()));
    }
    let found = ctx
        .state
        .metadata
        .load()
        .topic_by_name(&topic)
        .filter(|found| found.partition(partition).is_some())
        .map(|it| it.id);
    let Some(topic_id) = found else {
        return Ok(failure(ErrorCode::UnknownTopicOrPartition, format!("{topic}-{partition} does not exist.")));
    };
    let replicas = ctx.state.replicas.clone();
    let at = TopicIdPartition { topic_id, partition };
    ctx.audit(|| format!("skip corrupt records of {topic}-{partition} at offsets {start_offset}-{}", end_offset - 1));
    // The repair runs in a separate task, so that closing the connection does not cancel it.
    let skipping = raftsman_env::task::spawn(async move { replicas.skip_corrupt(at, start_offset..end_offset).await });
    let Ok(outcome) = skipping.await else {
        return Ok(failure(ErrorCode::BrokerNotAvailable, "The broker is stopping.".to_owned()));
    };
    let skipped = outcome.skipped.iter().map(|range| SkippedRange { start_offset: range.start, end_offset: range.end });
    let response = outcome.obstacle.map(|obstacle| failure(ErrorCode::CorruptMessage, obstacle)).unwrap_or_default();
    Ok(SkipCorruptRecordsResponse { skipped: skipped.collect(), ..response })
}

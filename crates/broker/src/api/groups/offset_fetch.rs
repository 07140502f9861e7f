//! OffsetFetch (key 9): returns the committed offsets of one or more groups.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use raftsman_types::{ErrorCode, TopicId, Uuid};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context, Node};
use crate::coordinator::OFFSETS_TOPIC;

/// From this version on, the response has a top-level error for the whole group.
const TOP_LEVEL_ERROR_FROM: i16 = 2;
/// From this version on a request has several groups (KIP-709).
const SEVERAL_GROUPS_FROM: i16 = 8;
/// From this version on topics are named by id.
const TOPIC_IDS_FROM: i16 = 10;
/// The offset that is returned for a partition without a committed offset.
const NONE: i64 = -1;

pub async fn handle(
    ctx: &Context,
    request: OffsetFetchRequest,
    version: i16,
) -> Result<OffsetFetchResponse, CloseReason> {
    let ask = if request.require_stable { Request::StableOffsetFetch } else { Request::OffsetFetch };
    if version >= SEVERAL_GROUPS_FROM {
        // Remove duplicate groups to limit the response size. Each duplicate takes only a few bytes in the request, but
        // could add all of the group's offsets to the response.
        let mut seen = HashSet::new();
        let once = request.groups.into_iter().filter(|group| seen.insert(group.group_id.clone()));
        let groups = join_all(once.map(|group| fetch(ctx, group, ask, version))).await;
        let groups = groups.into_iter().collect::<Result<_, CloseReason>>()?;
        return Ok(OffsetFetchResponse { groups, ..Default::default() });
    }
    let asked = request.topics;
    let topics = asked.as_ref().map(|topics| topics.iter().map(to_group_topic).collect());
    let group = OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() };
    let fetched = fetch(ctx, group, ask, version).await?;
    let asked = asked.unwrap_or_default();
    // Repeat a group-level error on each requested partition, so that clients do not mistake it for "no committed
    // offset". This is unnecessary if `__consumer_offsets` does not exist, because there really are no offsets then.
    // Versions without a top-level error field always need the errors on the partitions.
    let may_have_offsets = ctx.state.metadata.load().topic_by_name(OFFSETS_TOPIC).is_some();
    let rejected: &[_] = if may_have_offsets || version < TOP_LEVEL_ERROR_FROM { &asked } else { &[] };
    Ok(single_response(rejected, fetched, version))
}

fn to_group_topic(topic: &OffsetFetchRequestTopic) -> OffsetFetchRequestTopics {
    let partition_indexes = topic.partition_indexes.clone();
    OffsetFetchRequestTopics { topic_id: Uuid::ZERO, name: topic.name.clone(), partition_indexes }
}

/// Fetches one group's offsets from the group coordinator.
async fn fetch(
    ctx: &Context,
    mut group: OffsetFetchRequestGroup,
    ask: fn(OffsetFetchRequestGroup) -> Request,
    version: i16,
) -> Result<OffsetFetchResponseGroup, CloseReason> {
    if !ctx.may_fetch_offsets(&group.group_id) {
        return response(ask(group).rejection(version, ErrorCode::GroupAuthorizationFailed));
    }
    let image = ctx.state.metadata.load();
    // Unknown topic ids and unauthorized topics get their errors here, and are not sent to the coordinator.
    let mut unknown = Vec::new();
    group.topics = group.topics.map(|topics| {
        let find = |topic: OffsetFetchRequestTopics| {
            let found = identify(ctx, &image, topic, version);
            found.map_err(|(topic, error)| unknown.push(reject(topic, error))).ok()
        };
        topics.into_iter().filter_map(find).collect()
    });
    let asks_for_all = group.topics.is_none();
    let request = ask(group);
    let coordinator = &ctx.state.coordinator;
    if !coordinator.await_partitions(&request, ctx.state.metadata(), ctx.state.controller()).await {
        return response(request.rejection(version, ErrorCode::CoordinatorLoadInProgress));
    }
    let mut fetched = response(coordinator.ask(&ctx.request_context(version), &request).await)?;
    if asks_for_all {
        fetched.topics.retain_mut(|topic| is_visible(ctx, &image, topic, version));
    }
    if fetched.error_code == ErrorCode::None.code() {
        fetched.topics.extend(unknown);
    }
    Ok(fetched)
}

fn response(reply: Reply) -> Result<OffsetFetchResponseGroup, CloseReason> {
    match reply {
        Reply::OffsetFetch(fetched) => Ok(fetched),
        other => Err(CloseReason::because(format!("unexpected coordinator response to OffsetFetch: {other:?}"))),
    }
}

/// Fills in the topic's missing name or id, and authorizes the topic.
fn identify(
    ctx: &Context,
    image: &MetadataImage,
    mut topic: OffsetFetchRequestTopics,
    version: i16,
) -> Result<OffsetFetchRequestTopics, (OffsetFetchRequestTopics, ErrorCode)> {
    if version >= TOPIC_IDS_FROM {
        match image.topic(TopicId(topic.topic_id)) {
            Some(found) => topic.name = Str::copy_from(&found.name),
            None => return Err((topic, ErrorCode::UnknownTopicId)),
        }
    } else {
        // An unknown topic is not an error. It is reported as having no offsets.
        topic.topic_id = image.topic_by_name(&topic.name).map(|found| found.id.0).unwrap_or_default();
    }
    if ctx.is_authorized(Operation::Describe, Resource::Topic(&topic.name)) {
        Ok(topic)
    } else {
        Err((topic, ErrorCode::TopicAuthorizationFailed))
    }
}

/// Whether to include this topic when all topics were requested. The client must be authorized to describe the topic,
/// and the response version must be able to identify it.
fn is_visible(ctx: &Context, image: &MetadataImage, topic: &mut OffsetFetchResponseTopics, version: i16) -> bool {
    if let Some(found) = image.topic_by_name(&topic.name) {
        let is_same = topic.topic_id.is_zero() || topic.topic_id == found.id.0;
        topic.topic_id = found.id.0;
        return is_same && ctx.permits(Operation::Describe, Resource::Topic(&topic.name));
    }
    version < TOPIC_IDS_FROM && ctx.permits(Operation::Describe, Resource::Topic(&topic.name))
}

fn reject(topic: OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let rejected = |partition_index| OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: NONE,
        committed_leader_epoch: -1,
        metadata: Some(Str::default()),
        error_code: error.code(),
    };
    let partitions = topic.partition_indexes.into_iter().map(rejected).collect();
    OffsetFetchResponseTopics { topic_id: topic.topic_id, name: topic.name, partitions }
}

/// Builds the response for versions before 8, which have a single group.
///
/// A group-level error is repeated for each partition in `rejected`. This differs from Kafka, which from version 2 on
/// sets only the top-level error field. Some clients (aiokafka) ignore that field. During a coordinator failover, they
/// would conclude that there is no committed offset, and apply `auto.offset.reset`.
fn single_response(
    rejected: &[OffsetFetchRequestTopic],
    fetched: OffsetFetchResponseGroup,
    version: i16,
) -> OffsetFetchResponse {
    let error = ErrorCode::from_code(fetched.error_code);
    let topics = match error {
        ErrorCode::None => fetched.topics,
        _ => rejected.iter().map(|topic| reject(to_group_topic(topic), error)).collect(),
    };
    let topics = topics.into_iter().map(|topic| one_topic(topic, version)).collect();
    OffsetFetchResponse { topics, error_code: error.code(), ..Default::default() }
}

fn one_topic(topic: OffsetFetchResponseTopics, version: i16) -> OffsetFetchResponseTopic {
    let partition = |partition: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        // As in Kafka, version 0 reports a missing offset as an error.
        error_code: if version == 0 && partition.committed_offset == NONE && partition.error_code == 0 {
            ErrorCode::UnknownTopicOrPartition.code()
        } else {
            partition.error_code
        },
    };
    OffsetFetchResponseTopic { name: topic.name, partitions: topic.partitions.into_iter().map(partition).collect() }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::{Message, Writer};

    use super::*;

    fn fetched(error: ErrorCode, offset: i64) -> OffsetFetchResponseGroup {
        let partition = OffsetFetchResponsePartitions { committed_offset: offset, ..Default::default() };
        let topic = OffsetFetchResponseTopics { name: "t".into(), partitions: vec![partition], ..Default::default() };
        let topics = if error == ErrorCode::None { vec![topic] } else { Vec::new() };
        OffsetFetchResponseGroup { group_id: "g".into(), topics, error_code: error.code() }
    }

    /// The offset, partition error and top-level error that a client of this version sees.
    fn seen(error: ErrorCode, offset: i64, version: i16) -> (Option<(i64, i16)>, i16) {
        let asked = vec![OffsetFetchRequestTopic { name: "t".into(), partition_indexes: vec![0] }];
        let response = single_response(&asked, fetched(error, offset), version);
        response.encode(&mut Writer::new(), version).expect("every version can carry its own form");
        let partition = response.topics.first().map(|topic| &topic.partitions[0]);
        (partition.map(|partition| (partition.committed_offset, partition.error_code)), response.error_code)
    }

    #[test]
    fn old_versions_report_errors_per_partition() {
        let (none, loading) = (ErrorCode::None, ErrorCode::CoordinatorLoadInProgress);
        for version in 0..=7 {
            assert_eq!(seen(none, 5, version), (Some((5, 0)), 0));
        }
        assert_eq!(seen(none, -1, 0), (Some((-1, ErrorCode::UnknownTopicOrPartition.code())), 0));
        assert_eq!(seen(none, -1, 1), (Some((-1, 0)), 0));
        for version in 0..=7 {
            assert_eq!(seen(loading, -1, version), (Some((-1, loading.code())), loading.code()));
        }
    }
}

//! ConsumerGroupDescribe (key 69): state and members of consumer groups (KIP-848).

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{HIDDEN_TOPICS, Operation, Resource};
use crate::api::{CloseReason, Context};

use super::serves_consumer_groups;

/// Describes each group. Changes that are not yet committed to `__consumer_offsets` are not reported.
pub async fn handle(
    ctx: &Context,
    request: ConsumerGroupDescribeRequest,
    version: i16,
) -> Result<ConsumerGroupDescribeResponse, CloseReason> {
    let with_operations = request.include_authorized_operations;
    // Duplicate groups are removed to bound the response, because the description of a group can be large.
    let mut seen = HashSet::new();
    let once = request.group_ids.into_iter().filter(|group_id| seen.insert(group_id.clone()));
    let described = join_all(once.map(|group_id| describe(ctx, group_id, with_operations, version))).await;
    let groups = described.into_iter().collect::<Result<_, CloseReason>>()?;
    Ok(ConsumerGroupDescribeResponse { groups, ..Default::default() })
}

async fn describe(
    ctx: &Context,
    group_id: Str,
    with_operations: bool,
    version: i16,
) -> Result<DescribedGroup, CloseReason> {
    let request = Request::DescribeConsumerGroup(group_id.clone());
    let reply = if !serves_consumer_groups(&ctx.state) {
        request.rejection(version, ErrorCode::UnsupportedVersion)
    } else if !ctx.is_authorized(Operation::Describe, Resource::Group(&group_id)) {
        request.rejection(version, ErrorCode::GroupAuthorizationFailed)
    } else {
        ctx.state.coordinator.ask(&ctx.request_context(version), &request).await
    };
    let Reply::DescribeConsumerGroup(mut described) = reply else {
        return Err(CloseReason::because(format!(
            "unexpected coordinator response to ConsumerGroupDescribe: {reply:?}"
        )));
    };
    if described.error_code != ErrorCode::None.code() {
        return Ok(*described);
    }
    if !may_see_topics(ctx, &described) {
        return match request.rejection(version, ErrorCode::TopicAuthorizationFailed) {
            Reply::DescribeConsumerGroup(rejected) => {
                Ok(DescribedGroup { error_message: Some(HIDDEN_TOPICS.into()), ..*rejected })
            }
            other => Err(CloseReason::because(format!("a ConsumerGroupDescribe was rejected with {other:?}"))),
        };
    }
    if with_operations {
        described.authorized_operations = ctx.authorized_operations(Resource::Group(&group_id));
    }
    Ok(*described)
}

/// Whether the client may describe all topics that the members subscribe to or are assigned.
fn may_see_topics(ctx: &Context, group: &DescribedGroup) -> bool {
    let mut topics: HashSet<&Str> = HashSet::new();
    for member in &group.members {
        let assigned = member.assignment.topic_partitions.iter().chain(&member.target_assignment.topic_partitions);
        topics.extend(member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name)));
    }
    topics.into_iter().all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic)))
}

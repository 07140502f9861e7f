//! ShareGroupDescribe (key 77): state and members of share groups (KIP-932).

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_describe::{
    DescribedGroup, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
};
use raftsman_types::ErrorCode;

use super::serves_share_groups;
use crate::api::authorize::{HIDDEN_TOPICS, Operation, Resource};
use crate::api::{CloseReason, Context};

/// Describes each group. Changes that are not yet committed to `__consumer_offsets` are not reported.
pub async fn handle(
    ctx: &Context,
    request: ShareGroupDescribeRequest,
    version: i16,
) -> Result<ShareGroupDescribeResponse, CloseReason> {
    let with_operations = request.include_authorized_operations;
    let mut seen = HashSet::new();
    let once = request.group_ids.into_iter().filter(|group_id| seen.insert(group_id.clone()));
    let described = join_all(once.map(|group_id| describe(ctx, group_id, with_operations, version))).await;
    let groups = described.into_iter().collect::<Result<_, CloseReason>>()?;
    Ok(ShareGroupDescribeResponse { groups, ..Default::default() })
}

async fn describe(
    ctx: &Context,
    group_id: Str,
    with_operations: bool,
    version: i16,
) -> Result<DescribedGroup, CloseReason> {
    let request = Request::DescribeShareGroup(group_id.clone());
    let reply = if !serves_share_groups(&ctx.state) {
        request.rejection(version, ErrorCode::UnsupportedVersion)
    } else if !ctx.is_authorized(Operation::Describe, Resource::Group(&group_id)) {
        request.rejection(version, ErrorCode::GroupAuthorizationFailed)
    } else {
        ctx.state.coordinator.ask(&ctx.request_context(version), &request).await
    };
    let Reply::DescribeShareGroup(mut described) = reply else {
        return Err(CloseReason::because(format!("unexpected coordinator response to ShareGroupDescribe: {reply:?}")));
    };
    if described.error_code != ErrorCode::None.code() {
        return Ok(*described);
    }
    let topics = described.members.iter().flat_map(|member| {
        member
            .subscribed_topic_names
            .iter()
            .chain(member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name))
    });
    let topics: HashSet<&Str> = topics.collect();
    if !topics.into_iter().all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        let error_code = ErrorCode::TopicAuthorizationFailed.code();
        return Ok(DescribedGroup {
            error_code,
            error_message: Some(HIDDEN_TOPICS.into()),
            group_id,
            ..Default::default()
        });
    }
    if with_operations {
        described.authorized_operations = ctx.authorized_operations(Resource::Group(&group_id));
    }
    Ok(*described)
}

//! DescribeGroups (key 15): state and members of groups.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup};
use raftsman_types::ErrorCode;

use super::last_subscription;
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

pub async fn handle(
    ctx: &Context,
    request: DescribeGroupsRequest,
    version: i16,
) -> Result<DescribeGroupsResponse, CloseReason> {
    let with_operations = request.include_authorized_operations;
    // Duplicate groups are removed to bound the response, because the description of a group can be large.
    let mut seen = HashSet::new();
    let once = request.groups.into_iter().filter(|group_id| seen.insert(group_id.clone()));
    let described = once.map(|group_id| describe(ctx, group_id, with_operations, version));
    let mut groups = join_all(described).await.into_iter().collect::<Result<Vec<_>, CloseReason>>()?;
    if request.include_last_subscription {
        for group in groups.iter_mut().filter(|group| group.error_code == ErrorCode::None.code()) {
            (group.last_subscription, group.has_hidden_topics) = last_subscription(ctx, &group.group_id);
        }
    }
    Ok(DescribeGroupsResponse { groups, ..Default::default() })
}

async fn describe(
    ctx: &Context,
    group_id: Str,
    with_operations: bool,
    version: i16,
) -> Result<DescribedGroup, CloseReason> {
    let is_allowed = ctx.is_authorized(Operation::Describe, Resource::Group(&group_id));
    let request = Request::DescribeGroup(group_id.clone());
    let reply = if is_allowed {
        ctx.state.coordinator.ask(&ctx.request_context(version), &request).await
    } else {
        request.rejection(version, ErrorCode::GroupAuthorizationFailed)
    };
    let Reply::DescribeGroup(mut described) = reply else {
        return Err(CloseReason::because(format!("unexpected coordinator response to DescribeGroups: {reply:?}")));
    };
    if with_operations && described.error_code == ErrorCode::None.code() {
        described.authorized_operations = ctx.authorized_operations(Resource::Group(&group_id));
    }
    Ok(*described)
}

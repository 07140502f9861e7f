//! JoinGroup (key 11): a member joins a group, or joins again for a rebalance.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};

use crate::api::authorize::rejectable;
use crate::api::group_handlers::close_reason;
use crate::api::{CloseReason, Context};

rejectable!(JoinGroupRequest, Group(group_id), |request, version, error| {
    response(Request::JoinGroup(request).rejection(version, error))
});

/// Responds when the join phase ends, which may take as long as the slowest member.
pub async fn handle(ctx: &Context, request: JoinGroupRequest, version: i16) -> Result<JoinGroupResponse, CloseReason> {
    response(ctx.ask_groups(&Request::JoinGroup(request), version).await)
}

fn response(reply: Reply) -> Result<JoinGroupResponse, CloseReason> {
    match reply {
        Reply::JoinGroup(response) => Ok(response),
        other => Err(close_reason("JoinGroup", &other)),
    }
}

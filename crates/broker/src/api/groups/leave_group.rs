//! LeaveGroup (key 13): members leave or are removed.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(LeaveGroupRequest, Group(group_id), LeaveGroupResponse {});

/// Responds once the members' removal is committed.
pub async fn handle(
    ctx: &Context,
    request: LeaveGroupRequest,
    version: i16,
) -> Result<LeaveGroupResponse, CloseReason> {
    match ctx.state.coordinator.ask(&ctx.request_context(version), &Request::LeaveGroup(request)).await {
        Reply::LeaveGroup(response) => Ok(response),
        other => Err(CloseReason::because(format!("unexpected coordinator response to LeaveGroup: {other:?}"))),
    }
}

//! Heartbeat (key 12): renews a member's session and tells it about rebalances.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{Close, Context};

/// Answers from the group's state.
pub async fn handle(ctx: &Context, request: HeartbeatRequest, version: i16) -> Result<HeartbeatResponse, Close> {
    let is_allowed = ctx.is_authorized(Operation::Read, Resource::Group(&request.group_id));
    let request = Request::Heartbeat(request);
    let reply = if is_allowed {
        ctx.state.coordinator.ask(&ctx.asker(version), &request).await
    } else {
        request.refusal(version, ErrorCode::GroupAuthorizationFailed)
    };
    match reply {
        Reply::Heartbeat(response) => Ok(response),
        other => Err(Close::because(format!("the coordinator answered a Heartbeat with {other:?}"))),
    }
}

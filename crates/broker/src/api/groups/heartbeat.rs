//! Heartbeat (key 12): renews a member's session and tells it about rebalances.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(HeartbeatRequest, Group(group_id), HeartbeatResponse {});

pub async fn handle(ctx: &Context, request: HeartbeatRequest, version: i16) -> Result<HeartbeatResponse, CloseReason> {
    match ctx.state.coordinator.ask(&ctx.request_context(version), &Request::Heartbeat(request)).await {
        Reply::Heartbeat(response) => Ok(response),
        other => Err(CloseReason::because(format!("unexpected coordinator response to Heartbeat: {other:?}"))),
    }
}

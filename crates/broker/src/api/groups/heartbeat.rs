//! Heartbeat (key 12): renews a member's session and tells it about rebalances.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use crate::api::authorize::refusable;
use crate::api::{Close, Context};

refusable!(HeartbeatRequest, Group(group_id), HeartbeatResponse {});

/// Answers from the group's state.
pub async fn handle(ctx: &Context, request: HeartbeatRequest, version: i16) -> Result<HeartbeatResponse, Close> {
    match ctx.state.coordinator.ask(&ctx.asker(version), &Request::Heartbeat(request)).await {
        Reply::Heartbeat(response) => Ok(response),
        other => Err(Close::because(format!("the coordinator answered a Heartbeat with {other:?}"))),
    }
}

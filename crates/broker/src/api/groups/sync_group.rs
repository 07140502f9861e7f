//! SyncGroup (key 14): a member asks for its assignment. The group's leader sends the assignments of all members.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(SyncGroupRequest, Group(group_id), SyncGroupResponse {});

/// Responds when the leader's assignment is stored.
pub async fn handle(ctx: &Context, request: SyncGroupRequest, version: i16) -> Result<SyncGroupResponse, CloseReason> {
    match ctx.state.coordinator.ask(&ctx.request_context(version), &Request::SyncGroup(request)).await {
        Reply::SyncGroup(response) => Ok(response),
        other => Err(CloseReason::because(format!("unexpected coordinator response to SyncGroup: {other:?}"))),
    }
}

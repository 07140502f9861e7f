//! ShareGroupHeartbeat (key 76, KIP-932): lets a member join or leave a share group, renew its session, and receive its
//! assignment.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use raftsman_types::ErrorCode;

use super::serves_share_groups;
use crate::api::authorize::{Operation, Resource};
use crate::api::internal_topics;
use crate::api::{CloseReason, Context};

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: ShareGroupHeartbeatRequest,
    version: i16,
) -> Result<ShareGroupHeartbeatResponse, CloseReason> {
    let rejected = check(ctx, &request);
    if rejected.is_ok() {
        // Create `__share_group_state` now if it is missing, because the member's ShareFetch requests will need it.
        internal_topics::create_share_state_topic(ctx).await;
    }
    let request = Request::ShareGroupHeartbeat(request);
    let reply = match rejected {
        Ok(()) => ctx.state.coordinator.ask(&ctx.request_context(version), &request).await,
        Err(error) => request.rejection(version, error),
    };
    match reply {
        Reply::ShareGroupHeartbeat(response) => Ok(*response),
        other => {
            Err(CloseReason::because(format!("unexpected coordinator response to ShareGroupHeartbeat: {other:?}")))
        }
    }
}

fn check(ctx: &Context, request: &ShareGroupHeartbeatRequest) -> Result<(), ErrorCode> {
    if !serves_share_groups(&ctx.state) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    if !ctx.is_authorized(Operation::Read, Resource::Group(&request.group_id)) {
        return Err(ErrorCode::GroupAuthorizationFailed);
    }
    let mut topics = request.subscribed_topic_names.iter().flatten();
    match topics.all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        true => Ok(()),
        false => Err(ErrorCode::TopicAuthorizationFailed),
    }
}

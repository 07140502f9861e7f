//! ShareGroupHeartbeat (key 76, KIP-932): lets a member join or leave a share group, renew its session, and receive its
//! assignment.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::serves_share_groups;
use crate::api::group_handlers::{ask_or_reject, check_heartbeat, close_reason};
use crate::api::internal_topics;
use crate::api::{CloseReason, Context};

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: ShareGroupHeartbeatRequest,
    version: i16,
) -> Result<ShareGroupHeartbeatResponse, CloseReason> {
    let topics = request.subscribed_topic_names.iter().flatten();
    let checked = check_heartbeat(ctx, serves_share_groups(&ctx.state), &request.group_id, topics);
    if checked.is_ok() {
        // Create `__share_group_state` now if it is missing, because the member's ShareFetch requests will need it.
        internal_topics::create_share_state_topic(ctx).await;
    }
    let request = Request::ShareGroupHeartbeat(request);
    match ask_or_reject(ctx, checked, &request, version).await {
        Reply::ShareGroupHeartbeat(response) => Ok(*response),
        other => Err(close_reason("ShareGroupHeartbeat", &other)),
    }
}

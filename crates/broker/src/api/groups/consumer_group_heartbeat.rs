//! ConsumerGroupHeartbeat (key 68, KIP-848): lets a member join or leave a consumer group, renew its session, and
//! receive its assignment.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};

use super::serves_consumer_groups;
use crate::api::group_handlers::{ask_or_reject, check_heartbeat, close_reason, subscriber};
use crate::api::{CloseReason, Context};

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: ConsumerGroupHeartbeatRequest,
    version: i16,
) -> Result<ConsumerGroupHeartbeatResponse, CloseReason> {
    let topics = request.subscribed_topic_names.iter().flatten();
    let checked = check_heartbeat(ctx, serves_consumer_groups(&ctx.state), &request.group_id, topics);
    let request = Request::ConsumerGroupHeartbeat(request, subscriber(ctx));
    match ask_or_reject(ctx, checked, &request, version).await {
        Reply::ConsumerGroupHeartbeat(response) => Ok(*response),
        other => Err(close_reason("ConsumerGroupHeartbeat", &other)),
    }
}

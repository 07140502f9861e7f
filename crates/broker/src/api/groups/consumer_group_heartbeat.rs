//! ConsumerGroupHeartbeat (key 68, KIP-848): lets a member join or leave a consumer group, renew its session, and
//! receive its assignment.

use raftsman_coordinator::groups::{Reply, Request, Subscriber};
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

use super::serves_consumer_groups;

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: ConsumerGroupHeartbeatRequest,
    version: i16,
) -> Result<ConsumerGroupHeartbeatResponse, CloseReason> {
    let rejected = check(ctx, &request);
    let subscriber = Subscriber { caller: ctx.caller.clone(), authorizer: ctx.authorizer().clone() };
    let request = Request::ConsumerGroupHeartbeat(request, subscriber);
    let reply = match rejected {
        Ok(()) => ctx.state.coordinator.ask(&ctx.request_context(version), &request).await,
        Err(error) => request.rejection(version, error),
    };
    match reply {
        Reply::ConsumerGroupHeartbeat(response) => Ok(*response),
        other => {
            Err(CloseReason::because(format!("unexpected coordinator response to ConsumerGroupHeartbeat: {other:?}")))
        }
    }
}

fn check(ctx: &Context, request: &ConsumerGroupHeartbeatRequest) -> Result<(), ErrorCode> {
    if !serves_consumer_groups(&ctx.state) {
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

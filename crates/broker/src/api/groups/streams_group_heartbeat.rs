//! StreamsGroupHeartbeat (key 88, KIP-1071): lets a member join or leave a streams group, renew its session, and
//! receive its task assignment.

use raftsman_coordinator::groups::{Reply, Request, Subscriber};
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

use super::serves_streams_groups;

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: StreamsGroupHeartbeatRequest,
    version: i16,
) -> Result<StreamsGroupHeartbeatResponse, CloseReason> {
    let rejected = check(ctx, &request);
    let sender = Subscriber { caller: ctx.caller.clone(), authorizer: ctx.authorizer().clone() };
    let request = Request::StreamsGroupHeartbeat(request, sender);
    let reply = match rejected {
        Ok(()) => ctx.state.coordinator.ask(&ctx.request_context(version), &request).await,
        Err(error) => request.rejection(version, error),
    };
    match reply {
        Reply::StreamsGroupHeartbeat(response) => Ok(*response),
        other => {
            Err(CloseReason::because(format!("unexpected coordinator response to StreamsGroupHeartbeat: {other:?}")))
        }
    }
}

fn check(ctx: &Context, request: &StreamsGroupHeartbeatRequest) -> Result<(), ErrorCode> {
    if !serves_streams_groups(&ctx.state) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    if !ctx.is_authorized(Operation::Read, Resource::Group(&request.group_id)) {
        return Err(ErrorCode::GroupAuthorizationFailed);
    }
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let mut topics = subtopologies.flat_map(|subtopology| {
        let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
        let named = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
        named.chain(internal.map(|topic| &topic.name))
    });
    match topics.all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        true => Ok(()),
        false => Err(ErrorCode::TopicAuthorizationFailed),
    }
}

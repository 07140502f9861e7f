//! StreamsGroupHeartbeat (key 88, KIP-1071): lets a member join or leave a streams group, renew its session, and
//! receive its task assignment.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};

use super::serves_streams_groups;
use crate::api::group_handlers::{ask_or_reject, check_heartbeat, close_reason, subscriber};
use crate::api::{CloseReason, Context};

/// Responds once the heartbeat's changes to the group are committed.
pub async fn handle(
    ctx: &Context,
    request: StreamsGroupHeartbeatRequest,
    version: i16,
) -> Result<StreamsGroupHeartbeatResponse, CloseReason> {
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let topics = subtopologies.flat_map(|subtopology| {
        let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
        let named = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
        named.chain(internal.map(|topic| &topic.name))
    });
    let checked = check_heartbeat(ctx, serves_streams_groups(&ctx.state), &request.group_id, topics);
    let request = Request::StreamsGroupHeartbeat(request, subscriber(ctx));
    match ask_or_reject(ctx, checked, &request, version).await {
        Reply::StreamsGroupHeartbeat(response) => Ok(*response),
        other => Err(close_reason("StreamsGroupHeartbeat", &other)),
    }
}

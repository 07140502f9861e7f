//! StreamsGroupDescribe (key 89): state, topology and members of streams groups (KIP-1071).

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_describe::{
    DescribedGroup, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

use super::serves_streams_groups;

/// The status code for "no topology description is stored". Kafka also returns it unless a plugin stores the
/// descriptions (KIP-1331).
const NOT_STORED: i8 = 1;

/// Describes each group. Changes that are not yet committed to `__consumer_offsets` are not reported.
pub async fn handle(
    ctx: &Context,
    request: StreamsGroupDescribeRequest,
    version: i16,
) -> Result<StreamsGroupDescribeResponse, CloseReason> {
    let with_operations = request.include_authorized_operations;
    let mut seen = HashSet::new();
    let once = request.group_ids.into_iter().filter(|group_id| seen.insert(group_id.clone()));
    let described = join_all(once.map(|group_id| describe(ctx, group_id, with_operations, version))).await;
    let mut groups = described.into_iter().collect::<Result<Vec<_>, CloseReason>>()?;
    if request.include_topology_description {
        groups.iter_mut().for_each(|group| group.topology_description_status = NOT_STORED);
    }
    Ok(StreamsGroupDescribeResponse { groups, ..Default::default() })
}

async fn describe(
    ctx: &Context,
    group_id: Str,
    with_operations: bool,
    version: i16,
) -> Result<DescribedGroup, CloseReason> {
    let request = Request::DescribeStreamsGroup(group_id.clone());
    let reply = if !serves_streams_groups(&ctx.state) {
        request.rejection(version, ErrorCode::UnsupportedVersion)
    } else if !ctx.is_authorized(Operation::Describe, Resource::Group(&group_id)) {
        request.rejection(version, ErrorCode::GroupAuthorizationFailed)
    } else {
        ctx.state.coordinator.ask(&ctx.request_context(version), &request).await
    };
    let Reply::DescribeStreamsGroup(mut described) = reply else {
        return Err(CloseReason::because(format!(
            "unexpected coordinator response to StreamsGroupDescribe: {reply:?}"
        )));
    };
    if described.error_code != ErrorCode::None.code() {
        return Ok(*described);
    }
    if !may_see_topics(ctx, &described) {
        return match request.rejection(version, ErrorCode::TopicAuthorizationFailed) {
            Reply::DescribeStreamsGroup(rejected) => {
                let message = "The described group uses topics that the client is not authorized to describe.";
                Ok(DescribedGroup { error_message: Some(message.into()), ..*rejected })
            }
            other => Err(CloseReason::because(format!("a StreamsGroupDescribe was rejected with {other:?}"))),
        };
    }
    if with_operations {
        described.authorized_operations = ctx.authorized_operations(Resource::Group(&group_id));
    }
    Ok(*described)
}

/// Whether the client may describe all topics in the group's topology.
fn may_see_topics(ctx: &Context, group: &DescribedGroup) -> bool {
    let subtopologies = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
    let mut topics = subtopologies.flat_map(|subtopology| {
        let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
        let named = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
        named.chain(internal.map(|topic| &topic.name))
    });
    topics.all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic)))
}

//! StreamsGroupDescribe (key 89): state, topology and members of streams groups (KIP-1071).

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_describe::{
    DescribedGroup, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use raftsman_types::ErrorCode;

use super::serves_streams_groups;
use crate::api::group_handlers::{GroupDescription, close_reason, describe_all};
use crate::api::{BrokerState, CloseReason, Context};

/// The status code for "no topology description is stored". Kafka also returns it unless a plugin stores the
/// descriptions (KIP-1331).
const NOT_STORED: i8 = 1;

pub async fn handle(
    ctx: &Context,
    request: StreamsGroupDescribeRequest,
    version: i16,
) -> Result<StreamsGroupDescribeResponse, CloseReason> {
    let mut groups: Vec<DescribedGroup> =
        describe_all(ctx, request.group_ids, request.include_authorized_operations, version).await?;
    if request.include_topology_description {
        groups.iter_mut().for_each(|group| group.topology_description_status = NOT_STORED);
    }
    Ok(StreamsGroupDescribeResponse { groups, ..Default::default() })
}

impl GroupDescription for DescribedGroup {
    const HIDDEN_TOPICS: &str = "The described group uses topics that the client is not authorized to describe.";
    const IS_ENABLED: fn(&BrokerState) -> bool = serves_streams_groups;
    const REQUEST: fn(Str) -> Request = Request::DescribeStreamsGroup;

    fn from_reply(reply: Reply) -> Result<Self, CloseReason> {
        match reply {
            Reply::DescribeStreamsGroup(described) => Ok(*described),
            other => Err(close_reason("StreamsGroupDescribe", &other)),
        }
    }

    fn rejected(group_id: Str, error: ErrorCode, error_message: Option<Str>) -> Self {
        DescribedGroup { error_code: error.code(), error_message, group_id, ..Default::default() }
    }

    fn error_code(&self) -> i16 {
        self.error_code
    }

    fn topics(&self) -> impl IntoIterator<Item = &Str> {
        let subtopologies = self.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
        subtopologies.flat_map(|subtopology| {
            let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
            let named = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
            named.chain(internal.map(|topic| &topic.name))
        })
    }

    fn with_operations(self, authorized_operations: i32) -> Self {
        DescribedGroup { authorized_operations, ..self }
    }
}

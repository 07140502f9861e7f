//! Reports waiting records in DescribeShareGroupOffsets: records held back by a retry backoff, a delivery delay or key
//! order. Only the partition leader tracks them, so the group coordinator sends the leader a DescribeShareGroupOffsets
//! request with `only_waiting` set.

use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    DescribedWaiting,
};
use raftsman_types::TopicIdPartition;

use crate::api::Context;

const VERSION: i16 = 1;
const TIMEOUT: Duration = Duration::from_secs(5);

/// Whether records can be held back: the group has a retry backoff or key order, or the topic has a delivery delay.
pub(super) fn may_wait(ctx: &Context, group_id: &str, at: TopicIdPartition) -> bool {
    let image = ctx.state.metadata.load();
    image.topic(at.topic_id).is_some_and(|topic| image.is_queue(group_id, topic))
}

/// Describes the group's waiting records in a partition. Returns `None` unless this broker leads the partition and has
/// loaded its share state.
pub(super) fn describe_local(ctx: &Context, group_id: &Str, at: TopicIdPartition) -> Option<DescribedWaiting> {
    let summary = ctx.state.share.waiting(group_id, at)?;
    Some(DescribedWaiting {
        backoff: summary.backoff,
        delayed: summary.delayed,
        blocked: summary.blocked,
        next_due_ms: summary.next_due.map_or(-1, |due| due.0),
        blocking_offset: summary.blocking_offset.unwrap_or(-1),
        is_limit_reached: summary.is_limit_reached,
    })
}

/// Asks the partition's leader for the group's waiting records. Returns `None` if the partition has no leader, or the
/// leader does not respond.
pub(super) async fn ask_leader(
    ctx: &Context,
    group_id: &Str,
    topic_name: &Str,
    at: TopicIdPartition,
) -> Option<DescribedWaiting> {
    let leader = ctx.state.metadata.load().partition(at)?.leader?;
    if leader == ctx.state.config.node_id {
        return describe_local(ctx, group_id, at);
    }
    let topic =
        DescribeShareGroupOffsetsRequestTopic { topic_name: topic_name.clone(), partitions: vec![at.partition] };
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: group_id.clone(), topics: Some(vec![topic]) };
    let request = DescribeShareGroupOffsetsRequest { groups: vec![group], only_waiting: true, ..Default::default() };
    let mut response = ctx.state.transactions.peers().ask(leader, &request, VERSION, TIMEOUT).await.ok()?;
    Some(response.groups.pop()?.topics.pop()?.partitions.pop()?.waiting)
}

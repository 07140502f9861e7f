//! Reports waiting records in DescribeShareGroupOffsets: records held back by a retry backoff, a delivery delay or key
//! order. Only the partition leader tracks them, so the group coordinator sends the leader a DescribeShareGroupOffsets
//! request with `only_waiting` set.

use std::collections::HashSet;
use std::time::Duration;

use raftsman_coordinator::share_state::NOT_BEGUN;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition, DescribedJobs,
    DescribedWaiting,
};
use raftsman_types::{TopicId, TopicIdPartition};

use crate::api::Context;

const VERSION: i16 = 1;
const TIMEOUT: Duration = Duration::from_secs(5);

/// Whether records can be held back: the group has a retry backoff or key order, or the topic has a delivery delay.
pub(super) fn may_wait(ctx: &Context, group_id: &str, at: TopicIdPartition) -> bool {
    let image = ctx.state.metadata.load();
    image.topic(at.topic_id).is_some_and(|topic| image.is_queue(group_id, topic))
}

/// Describes what only a partition's leader knows.
pub(super) fn describe_local(
    ctx: &Context,
    group_id: &Str,
    at: TopicIdPartition,
) -> DescribeShareGroupOffsetsResponsePartition {
    let jobs = ctx.state.share.backlog(group_id, at).map(|backlog| DescribedJobs {
        unfinished: backlog.records,
        finished: backlog.finished,
        running: backlog.running,
        retrying: backlog.retrying,
        behind_key: backlog.behind_key,
        scheduled: backlog.scheduled.unwrap_or(-1),
        ready: backlog.ready().unwrap_or(-1),
        oldest_due_ms: backlog.oldest_due_age.and_then(|age| age.as_millis().try_into().ok()).unwrap_or(-1),
        log_start_offset: backlog.log_start,
        removed: 0,
    });
    DescribeShareGroupOffsetsResponsePartition {
        partition_index: at.partition,
        start_offset: NOT_BEGUN,
        waiting: local_waiting(ctx, group_id, at).unwrap_or_default(),
        jobs: jobs.unwrap_or_default(),
        ..Default::default()
    }
}

/// Adds the running and retrying records. A repeated partition is left as it is, to bound the response.
pub(super) fn add_held(ctx: &Context, groups: &mut [DescribeShareGroupOffsetsResponseGroup]) {
    let mut seen = HashSet::new();
    for group in groups {
        for topic in &mut group.topics {
            for partition in topic.partitions.iter_mut().filter(|it| it.error_code == 0) {
                let at = TopicIdPartition { topic_id: TopicId(topic.topic_id), partition: partition.partition_index };
                if seen.insert((group.group_id.clone(), at)) {
                    partition.held = ctx.state.share.held(&group.group_id, at);
                }
            }
        }
    }
}

/// Describes the group's waiting records in a partition. Returns `None` unless this broker leads the partition and has
/// loaded its share state.
fn local_waiting(ctx: &Context, group_id: &Str, at: TopicIdPartition) -> Option<DescribedWaiting> {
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

/// Asks the partition's leader for [`describe_local`]. Returns `None` if the partition has no leader, or the
/// leader does not respond.
pub(super) async fn ask_leader(
    ctx: &Context,
    group_id: &Str,
    topic_name: &Str,
    at: TopicIdPartition,
) -> Option<DescribeShareGroupOffsetsResponsePartition> {
    let leader = ctx.state.metadata.load().partition(at)?.leader?;
    if leader == ctx.state.config.node_id {
        return Some(describe_local(ctx, group_id, at));
    }
    let topic =
        DescribeShareGroupOffsetsRequestTopic { topic_name: topic_name.clone(), partitions: vec![at.partition] };
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: group_id.clone(), topics: Some(vec![topic]) };
    let request = DescribeShareGroupOffsetsRequest { groups: vec![group], only_waiting: true, ..Default::default() };
    let mut response = ctx.state.transactions.peers().ask(leader, &request, VERSION, TIMEOUT).await.ok()?;
    response.groups.pop()?.topics.pop()?.partitions.pop()
}

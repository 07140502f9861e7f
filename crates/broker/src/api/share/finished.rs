//! Reports the records that a share group has finished after its start offset, which cluster links copy.

use std::collections::HashSet;
use std::sync::Arc;

use futures::future::join_all;
use raftsman_coordinator::share_state::{Action, Stored};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, Uuid};

use super::offsets::ask;
use super::truncation::{in_current_log, with_batches};
use crate::api::Context;

/// Adds the finished offset ranges to each partition that has a start offset. Duplicates of a partition are left
/// unchanged, to bound the response size.
pub(super) async fn add(ctx: &Context, groups: &mut [DescribeShareGroupOffsetsResponseGroup]) {
    let mut seen = HashSet::new();
    for group in groups {
        for topic in &mut group.topics {
            let mut begun = Vec::from_iter(&mut topic.partitions);
            begun.retain(|it| {
                it.start_offset >= 0 && seen.insert((group.group_id.clone(), topic.topic_id, it.partition_index))
            });
            let reads = Vec::from_iter(begun.iter().map(|it| read(ctx, &group.group_id, topic.topic_id, it)));
            for (state, partition) in join_all(reads).await.into_iter().zip(begun) {
                match state {
                    Ok(stored) => {
                        let bounds = stored.finished_ranges().into_iter().flat_map(|range| [range.start, range.end]);
                        partition.start_offset = stored.start;
                        partition.finished_bounds = Some(bounds.collect());
                        partition.log_epoch = stored.history.epoch().map_or(-1, |epoch| epoch.0);
                    }
                    Err(error) => partition.error_code = error.code(),
                }
            }
        }
    }
}

/// Reads a partition's share state, without the offsets that the log has lost. If the partition leader is unavailable,
/// returns the state as it is stored, with its earlier leader epoch.
async fn read(
    ctx: &Context,
    group: &Str,
    topic: Uuid,
    described: &DescribeShareGroupOffsetsResponsePartition,
) -> Result<Arc<Stored>, ErrorCode> {
    let at = TopicIdPartition { topic_id: TopicId(topic), partition: described.partition_index };
    let Some(summary) = ask(ctx, group, topic, at.partition, Action::Summarize).await? else {
        return Ok(Arc::default());
    };
    let stored = with_batches(ctx, group, at, summary).await?;
    // A negative lag means that the partition leader has just failed to respond, so do not ask it again.
    if described.lag < 0 {
        return Ok(stored);
    }
    Ok(in_current_log(ctx, group, at, Arc::clone(&stored)).await.unwrap_or(stored))
}

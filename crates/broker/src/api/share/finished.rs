//! Reports the records that a share group has finished after its start offset, which cluster links copy.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::share_state::{Action, Reply};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::DescribeShareGroupOffsetsResponseGroup;
use raftsman_types::Uuid;

use super::offsets::ask;
use crate::api::Context;

/// Completes the partitions that have a start offset. A repeated partition is left as it is, to bound the response.
pub(super) async fn add(ctx: &Context, groups: &mut [DescribeShareGroupOffsetsResponseGroup]) {
    let mut seen = HashSet::new();
    for group in groups {
        for topic in &mut group.topics {
            let mut begun = Vec::from_iter(&mut topic.partitions);
            begun.retain(|it| {
                it.start_offset >= 0 && seen.insert((group.group_id.clone(), topic.topic_id, it.partition_index))
            });
            let reads =
                Vec::from_iter(begun.iter().map(|it| read(ctx, &group.group_id, topic.topic_id, it.partition_index)));
            for (state, partition) in join_all(reads).await.into_iter().zip(begun) {
                match state.map(Option::unwrap_or_default) {
                    Ok(stored) => {
                        let bounds = stored.finished_ranges().into_iter().flat_map(|range| [range.start, range.end]);
                        partition.start_offset = stored.start;
                        partition.finished_bounds = Some(bounds.collect());
                    }
                    Err(error) => partition.error_code = error.code(),
                }
            }
        }
    }
}

async fn read(ctx: &Context, group: &Str, topic: Uuid, partition: i32) -> Reply {
    match ask(ctx, group, topic, partition, Action::Summarize).await? {
        // A summary from another broker has no batches. With the stored leader epoch, a read changes nothing.
        Some(summary) if summary.finished_count != 0 && summary.batches.is_empty() => {
            ask(ctx, group, topic, partition, Action::Read { leader_epoch: summary.leader_epoch }).await
        }
        stored => Ok(stored),
    }
}

//! Reports a share group's records by state. For this report, the partition leaders repeat the backlog measurement that
//! they regularly make for the metrics.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::share_state::{Action, Key};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
};
use raftsman_types::{TopicId, TopicIdPartition, Uuid};

use super::offsets::ask;
use super::waiting::ask_leader;
use crate::api::Context;

/// Adds the record counts to each partition whose leader has responded. Duplicates of a partition are left unchanged,
/// to bound the work.
pub(super) async fn add(ctx: &Context, groups: &mut [DescribeShareGroupOffsetsResponseGroup]) {
    let mut seen = HashSet::new();
    for group in groups {
        for topic in &mut group.topics {
            let mut led = Vec::from_iter(&mut topic.partitions);
            led.retain(|it| it.lag >= 0 && seen.insert((group.group_id.clone(), topic.topic_id, it.partition_index)));
            add_to_topic(ctx, &group.group_id, &topic.topic_name, topic.topic_id, led).await;
        }
    }
}

async fn add_to_topic(
    ctx: &Context,
    group: &Str,
    name: &Str,
    topic: Uuid,
    partitions: Vec<&mut DescribeShareGroupOffsetsResponsePartition>,
) {
    // The read passes the stored leader epoch, so that it does not change the share state.
    let reads = Vec::from_iter(
        partitions
            .iter()
            .map(|it| ask(ctx, group, topic, it.partition_index, Action::Read { leader_epoch: it.leader_epoch })),
    );
    let mut known = Vec::new();
    let mut states = Vec::new();
    let mut asked = Vec::new();
    for (state, described) in join_all(reads).await.into_iter().zip(partitions) {
        let Ok(Some(stored)) = state else { continue };
        let partition = described.partition_index;
        states.push((Key { group: group.detached(), topic, partition }, stored.clone()));
        asked.push(ask_leader(ctx, group, name, TopicIdPartition { topic_id: TopicId(topic), partition }));
        known.push((described, stored));
    }
    ctx.state.share.report_states(ctx.state.config.node_id, states).await;
    for (response, (described, stored)) in join_all(asked).await.into_iter().zip(known) {
        described.jobs = response.unwrap_or_default().jobs;
        described.jobs.removed = stored.removed_count + stored.unfinished_below(described.jobs.log_start_offset);
    }
}

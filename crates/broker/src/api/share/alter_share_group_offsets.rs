//! AlterShareGroupOffsets (key 91): sets the offsets of a share group without members (KIP-932).

use raftsman_coordinator::groups::ShareTopicsChange;
use raftsman_coordinator::share_state::{ACKNOWLEDGED, Action, Change, EpochHistory, NOT_BEGUN, StateBatch, Stored};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicIdPartition, Uuid};

use super::offsets::{ask, topics_of};
use super::truncation::{common_end, current_epoch};
use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::{CloseReason, Context, internal_topics};

/// The maximum number of `finished_ranges` (offset ranges that need no more delivery) per partition in a request. A
/// list taken from a partition leader stays below this limit: the leader tracks a finished range only between waiting
/// or acquired records, and their number is limited.
const MAX_FINISHED_RANGES: usize = 40_000;

rejectable!(AlterShareGroupOffsetsRequest, Group(group_id), AlterShareGroupOffsetsResponse {});

/// Sets a share group's start offsets, and responds once they are stored.
pub async fn handle(
    ctx: &Context,
    request: AlterShareGroupOffsetsRequest,
    _version: i16,
) -> Result<AlterShareGroupOffsetsResponse, CloseReason> {
    let reject = |error: ErrorCode| AlterShareGroupOffsetsResponse { error_code: error.code(), ..Default::default() };
    let group = request.group_id;
    let topics: Vec<(AlterShareGroupOffsetsRequestTopic, Result<Uuid, ErrorCode>)> = request
        .topics
        .into_iter()
        .map(|topic| (find(ctx, &topic.topic_name), topic))
        .map(|(id, topic)| (topic, id))
        .collect();
    // Add the topics to the group's topic list first, so that deleting the group also deletes these offsets.
    let added = topics.iter().filter_map(|(_, id)| id.ok()).collect();
    let epoch = match topics_of(ctx, &group, ShareTopicsChange { added, removed: Vec::new() }).await {
        Ok((true, epoch, _)) => epoch,
        Ok(_) => return Ok(reject(ErrorCode::NonEmptyGroup)),
        Err(error) => return Ok(reject(error)),
    };
    // The share state topic does not exist yet if no member has ever joined a share group.
    internal_topics::create_share_state_topic(ctx).await;
    let mut responses = Vec::new();
    for (topic, id) in topics {
        let mut partitions = Vec::new();
        for asked in &topic.partitions {
            let error = match id {
                Ok(id) if has_partition(ctx, id, asked.partition_index) => {
                    reset(ctx, &group, id, asked, epoch, request.only_advances).await.err().unwrap_or(ErrorCode::None)
                }
                Ok(_) => ErrorCode::UnknownTopicOrPartition,
                Err(error) => error,
            };
            partitions.push(AlterShareGroupOffsetsResponsePartition {
                partition_index: asked.partition_index,
                error_code: error.code(),
                ..Default::default()
            });
        }
        if partitions.iter().any(|partition| partition.error_code == 0) {
            ctx.audit(|| format!("reset offsets of group {group} for topic {}", topic.topic_name));
        }
        let topic_id = id.unwrap_or(Uuid::ZERO);
        responses.push(AlterShareGroupOffsetsResponseTopic { topic_name: topic.topic_name, topic_id, partitions });
    }
    Ok(AlterShareGroupOffsetsResponse { responses, ..Default::default() })
}

/// Stores a partition's start offset. A restore or a cluster link also sends the offset ranges that the group has
/// already finished, and these ranges are stored as acknowledged. With `only_advances`, both are merged into
/// the stored state, so that a late request of a redrive undoes nothing.
async fn reset(
    ctx: &Context,
    group: &Str,
    topic: Uuid,
    asked: &AlterShareGroupOffsetsRequestPartition,
    state_epoch: i32,
    only_advances: bool,
) -> Result<(), ErrorCode> {
    let at = TopicIdPartition { topic_id: TopicId(topic), partition: asked.partition_index };
    let send = |action| ask(ctx, group, topic, at.partition, action);
    let current = current_epoch(ctx, at)?;
    let log_epoch = if asked.log_epoch < 0 { current } else { LeaderEpoch(asked.log_epoch) };
    let history = EpochHistory::of_epoch(log_epoch);
    let start = asked.start_offset;
    if asked.finished_ranges.is_empty() && !only_advances {
        return send(Action::Initialize { state_epoch, start, history }).await.map(drop);
    }
    let batches = finished_batches(asked).ok_or(ErrorCode::InvalidRequest)?;
    let stored = send(Action::Summarize).await?;
    if only_advances {
        let stored = match stored {
            Some(stored) => stored,
            // `Action::Read` creates the missing state, but does not overwrite a state that another request has created
            // meanwhile.
            None => send(Action::Read { leader_epoch: 0 }).await?.unwrap_or_default(),
        };
        // Both sets of offsets must refer to the same log before they are merged.
        let epoch = current.max(log_epoch);
        let end = common_end(ctx, at, epoch, &history).await?.unwrap_or(Offset::MAX);
        let Stored { start, batches, .. } = Stored { start, batches, ..Stored::default() }.truncated(end);
        let change = Change {
            state_epoch,
            leader_epoch: stored.leader_epoch,
            history: EpochHistory::of_epoch(epoch),
            lost_from: common_end(ctx, at, epoch, &stored.history).await?,
            start,
            batches,
            ..Change::default()
        };
        return send(Action::Write(change)).await.map(drop);
    }
    if stored.is_none() {
        send(Action::Initialize { state_epoch, start: NOT_BEGUN, history: history.clone() }).await?;
    }
    // One write replaces both the start offset and the ranges, so that an interruption leaves the previous state.
    let leader_epoch = stored.map_or(current.0, |stored| stored.leader_epoch);
    let change = Change { state_epoch, leader_epoch, history, start, finished_count: -1, batches, ..Change::default() };
    send(Action::Write(change)).await.map(drop)
}

/// Converts the request's finished ranges to acknowledged state batches. Returns `None` unless the ranges are sorted,
/// disjoint, and not below the start offset.
fn finished_batches(asked: &AlterShareGroupOffsetsRequestPartition) -> Option<Vec<StateBatch>> {
    if asked.start_offset < 0 || asked.finished_ranges.len() > MAX_FINISHED_RANGES {
        return None;
    }
    let mut next = asked.start_offset;
    let mut batches = Vec::new();
    for range in &asked.finished_ranges {
        if !(next..=range.last_offset).contains(&range.first_offset) {
            return None;
        }
        next = range.last_offset.checked_add(1)?;
        batches.push(StateBatch {
            first: range.first_offset,
            last: range.last_offset,
            state: ACKNOWLEDGED,
            deliveries: 1,
        });
    }
    Some(batches)
}

fn has_partition(ctx: &Context, topic: Uuid, partition: i32) -> bool {
    let image = ctx.state.metadata.load();
    image.topic(TopicId(topic)).is_some_and(|topic| topic.partition(partition).is_some())
}

/// Resolves a topic name to its id, and checks that the client is authorized to read the topic.
pub(super) fn find(ctx: &Context, name: &str) -> Result<Uuid, ErrorCode> {
    if !ctx.is_authorized(Operation::Read, Resource::Topic(name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let image = ctx.state.metadata.load();
    image.topic_by_name(name).map(|topic| topic.id.0).ok_or(ErrorCode::UnknownTopicOrPartition)
}

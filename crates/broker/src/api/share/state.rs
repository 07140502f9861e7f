//! The requests that partition leaders send to the share coordinator (keys 83 to 87, KIP-932). Only
//! brokers may send them.

use futures::future::join_all;
use raftsman_coordinator::share_state::{Action, Change, EpochHistory, Key, NOT_BEGUN, Reply, Request, StateBatch};
use raftsman_protocol::Str;
use raftsman_protocol::messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize, read_share_group_state as read,
    read_share_group_state_summary as summary, write_share_group_state as write,
};
use raftsman_types::{ErrorCode, Uuid};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

async fn ask(ctx: &Context, group: &Str, topic: Uuid, partition: i32, action: Action) -> Reply {
    if !ctx.is_authorized(Operation::ClusterAction, Resource::Cluster) {
        return Err(ErrorCode::ClusterAuthorizationFailed);
    }
    let key = Key { group: group.detached(), topic, partition };
    ctx.state.share_states.ask_here(&ctx.request_context(0), &Request { key, action }).await
}

fn code(reply: &Reply) -> i16 {
    reply.as_ref().err().copied().unwrap_or(ErrorCode::None).code()
}

pub async fn initialize(
    ctx: &Context,
    request: initialize::InitializeShareGroupStateRequest,
    _version: i16,
) -> Result<initialize::InitializeShareGroupStateResponse, CloseReason> {
    let group = &request.group_id;
    let results = request.topics.into_iter().map(async |topic| {
        let partitions = topic.partitions.iter().map(async |asked| {
            let history = EpochHistory::from_pairs(&asked.epoch_history);
            let action = Action::Initialize { state_epoch: asked.state_epoch, start: asked.start_offset, history };
            let reply = ask(ctx, group, topic.topic_id, asked.partition, action).await;
            initialize::PartitionResult { partition: asked.partition, error_code: code(&reply), ..Default::default() }
        });
        initialize::InitializeStateResult { topic_id: topic.topic_id, partitions: join_all(partitions).await }
    });
    Ok(initialize::InitializeShareGroupStateResponse { results: join_all(results).await })
}

pub async fn read(
    ctx: &Context,
    request: read::ReadShareGroupStateRequest,
    _version: i16,
) -> Result<read::ReadShareGroupStateResponse, CloseReason> {
    let group = &request.group_id;
    let results = request.topics.into_iter().map(async |topic| {
        let partitions = topic.partitions.iter().map(async |asked| {
            let action = Action::Read { leader_epoch: asked.leader_epoch };
            let reply = ask(ctx, group, topic.topic_id, asked.partition, action).await;
            let error_code = code(&reply);
            let stored = reply.ok().flatten();
            let batch = |batch: &StateBatch| read::StateBatch {
                first_offset: batch.first,
                last_offset: batch.last,
                delivery_state: batch.state,
                delivery_count: batch.deliveries,
            };
            read::PartitionResult {
                partition: asked.partition,
                error_code,
                state_epoch: stored.as_ref().map_or(0, |stored| stored.state_epoch),
                start_offset: stored.as_ref().map_or(NOT_BEGUN, |stored| stored.start),
                epoch_history: stored.as_ref().map(|stored| stored.history.to_pairs()).unwrap_or_default(),
                removed_count: stored.as_ref().map_or(0, |stored| stored.removed_count),
                removed_ms: stored.as_ref().map_or(0, |stored| stored.removed_ms),
                state_batches: stored.iter().flat_map(|stored| &stored.batches).map(batch).collect(),
                ..Default::default()
            }
        });
        read::ReadStateResult { topic_id: topic.topic_id, partitions: join_all(partitions).await }
    });
    Ok(read::ReadShareGroupStateResponse { results: join_all(results).await })
}

pub async fn write(
    ctx: &Context,
    request: write::WriteShareGroupStateRequest,
    version: i16,
) -> Result<write::WriteShareGroupStateResponse, CloseReason> {
    let group = &request.group_id;
    let results = request.topics.into_iter().map(async |topic| {
        let partitions = topic.partitions.iter().map(async |asked| {
            let reply = ask(ctx, group, topic.topic_id, asked.partition, Action::Write(change(asked, version))).await;
            write::PartitionResult { partition: asked.partition, error_code: code(&reply), ..Default::default() }
        });
        write::WriteStateResult { topic_id: topic.topic_id, partitions: join_all(partitions).await }
    });
    Ok(write::WriteShareGroupStateResponse { results: join_all(results).await })
}

fn change(asked: &write::PartitionData, version: i16) -> Change {
    let batch = |batch: &write::StateBatch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    Change {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        history: EpochHistory::from_pairs(&asked.epoch_history),
        lost_from: (asked.lost_from >= 0).then_some(asked.lost_from),
        start: asked.start_offset,
        // Version 0 has no `delivery_complete_count`.
        finished_count: if version == 0 { 0 } else { asked.delivery_complete_count },
        log_start: asked.log_start_offset,
        batches: asked.state_batches.iter().map(batch).collect(),
    }
}

pub async fn delete(
    ctx: &Context,
    request: delete::DeleteShareGroupStateRequest,
    _version: i16,
) -> Result<delete::DeleteShareGroupStateResponse, CloseReason> {
    let group = &request.group_id;
    let results = request.topics.into_iter().map(async |topic| {
        let partitions = topic.partitions.iter().map(async |asked| {
            let reply = ask(ctx, group, topic.topic_id, asked.partition, Action::Delete).await;
            delete::PartitionResult { partition: asked.partition, error_code: code(&reply), ..Default::default() }
        });
        delete::DeleteStateResult { topic_id: topic.topic_id, partitions: join_all(partitions).await }
    });
    Ok(delete::DeleteShareGroupStateResponse { results: join_all(results).await })
}

pub async fn summarize(
    ctx: &Context,
    request: summary::ReadShareGroupStateSummaryRequest,
    _version: i16,
) -> Result<summary::ReadShareGroupStateSummaryResponse, CloseReason> {
    let group = &request.group_id;
    let results = request.topics.into_iter().map(async |topic| {
        let partitions = topic.partitions.iter().map(async |asked| {
            let reply = ask(ctx, group, topic.topic_id, asked.partition, Action::Summarize).await;
            let error_code = code(&reply);
            let stored = reply.ok().flatten();
            summary::PartitionResult {
                partition: asked.partition,
                error_code,
                state_epoch: stored.as_ref().map_or(0, |stored| stored.state_epoch),
                leader_epoch: stored.as_ref().map_or(0, |stored| stored.leader_epoch),
                start_offset: stored.as_ref().map_or(NOT_BEGUN, |stored| stored.start),
                epoch_history: stored.as_ref().map(|stored| stored.history.to_pairs()).unwrap_or_default(),
                delivery_complete_count: stored.as_ref().map_or(-1, |stored| stored.finished_count),
                ..Default::default()
            }
        });
        summary::ReadStateSummaryResult { topic_id: topic.topic_id, partitions: join_all(partitions).await }
    });
    Ok(summary::ReadShareGroupStateSummaryResponse { results: join_all(results).await })
}

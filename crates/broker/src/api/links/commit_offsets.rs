//! CommitLinkOffsets: stores the source cluster's offsets for groups that this broker coordinates.
//! The mirror epochs keep a late request from overwriting the offsets of a promoted topic.

use std::collections::BTreeMap;

use futures::future::join_all;
use raftsman_link::link_coordinator;
use raftsman_metadata::{Operation, ResourceType};
use raftsman_protocol::AnyMessage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, CommitLinkOffsetsResponse, LinkedGroup, LinkedOffset,
};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup};
use raftsman_types::{BrokerId, Caller, ErrorCode, TopicId};

use crate::api::authorize::refusable;
use crate::api::groups::{offset_commit, offset_fetch};
use crate::api::share::alter_share_group_offsets;
use crate::api::{CloseReason, Context, internal_topics};
use crate::quotas::CallerQuotas;

/// The versions that name topics by ID.
const OFFSET_FETCH_VERSION: i16 = 10;
const OFFSET_COMMIT_VERSION: i16 = 10;

refusable!(CommitLinkOffsetsRequest, Cluster, CommitLinkOffsetsResponse {});

pub async fn handle(
    ctx: &Context,
    request: CommitLinkOffsetsRequest,
    _version: i16,
) -> Result<CommitLinkOffsetsResponse, CloseReason> {
    internal_topics::create_offsets_topic(ctx).await;
    if link_coordinator(&ctx.state.metadata.load()) != Some(BrokerId(request.sender)) {
        return Ok(CommitLinkOffsetsResponse {
            error_code: ErrorCode::NotCoordinator.code(),
            group_errors: Vec::new(),
        });
    }
    let node = Context {
        caller: Caller::NODE,
        rights: &[
            (Operation::Read, ResourceType::Topic),
            (Operation::Describe, ResourceType::Topic),
            (Operation::Describe, ResourceType::Group),
        ],
        peer: ctx.peer.clone(),
        software: ctx.software.clone(),
        produced: ctx.produced.clone(),
        share: ctx.share.clone(),
        quotas: CallerQuotas::default(),
        state: ctx.state.clone(),
    };
    let results = join_all(request.groups.iter().map(|group| commit(&node, group))).await;
    Ok(CommitLinkOffsetsResponse { error_code: 0, group_errors: results.into_iter().collect::<Result<_, _>>()? })
}

/// Returns the group's error code. The coordinator rejects a group with members.
async fn commit(ctx: &Context, group: &LinkedGroup) -> Result<i16, CloseReason> {
    let (image, group_id) = (ctx.state.metadata.load(), group.group_id.clone());
    let is_current = |it: &LinkedOffset| {
        image
            .mirrors
            .get(&TopicId(it.topic_id))
            .is_some_and(|mirror| mirror.epoch == it.mirror_epoch && mirror.state.follows())
    };
    if !group.offsets.iter().all(is_current) {
        return Ok(ErrorCode::FencedLeaderEpoch.code());
    }
    let by_topic = group.offsets.chunk_by(|a, b| a.topic_id == b.topic_id);
    if group.is_share {
        let partition = |it: &LinkedOffset| AlterShareGroupOffsetsRequestPartition {
            partition_index: it.partition,
            start_offset: it.offset,
        };
        let topics = by_topic.filter_map(|all| {
            let topic_name = Str::copy_from(&image.topic(TopicId(all[0].topic_id))?.name);
            Some(AlterShareGroupOffsetsRequestTopic { topic_name, partitions: all.iter().map(partition).collect() })
        });
        let request = AlterShareGroupOffsetsRequest { group_id, topics: topics.collect() };
        return Ok(error_of(&alter_share_group_offsets::handle(ctx, request, 0).await?));
    }
    // The source's leader epochs mean nothing here, so the offsets have none.
    let partition = |it: &LinkedOffset| OffsetCommitRequestPartition {
        partition_index: it.partition,
        committed_offset: it.offset,
        committed_metadata: it.metadata.clone(),
        ..Default::default()
    };
    let topics = by_topic.map(|all| OffsetCommitRequestTopic {
        topic_id: all[0].topic_id,
        name: Str::default(),
        partitions: all.iter().map(partition).collect(),
    });
    let request = OffsetCommitRequest { group_id, topics: topics.collect(), ..Default::default() };
    let error = error_of(&offset_commit::handle(ctx, request, OFFSET_COMMIT_VERSION).await?);
    if error == ErrorCode::UnknownMemberId.code() && is_behind_promotion(ctx, group).await? {
        return Ok(ErrorCode::GroupSubscribedToTopic.code());
    }
    Ok(error)
}

/// Whether the group would read records again if its topics were promoted without these offsets.
async fn is_behind_promotion(ctx: &Context, group: &LinkedGroup) -> Result<bool, CloseReason> {
    let groups = vec![OffsetFetchRequestGroup { group_id: group.group_id.clone(), topics: None, ..Default::default() }];
    let fetched =
        offset_fetch::handle(ctx, OffsetFetchRequest { groups, ..Default::default() }, OFFSET_FETCH_VERSION).await?;
    let (image, mut stored) = (ctx.state.metadata.load(), BTreeMap::new());
    for topic in fetched.groups.iter().flat_map(|group| &group.topics) {
        stored.extend(topic.partitions.iter().map(|it| ((topic.topic_id, it.partition_index), it.committed_offset)));
    }
    Ok(group.offsets.iter().any(|it| {
        image.mirrors.get(&TopicId(it.topic_id)).is_some_and(|mirror| mirror.state.is_promoting())
            && stored.get(&(it.topic_id, it.partition)).copied().unwrap_or(0) < it.offset
    }))
}

fn error_of(response: &dyn AnyMessage) -> i16 {
    let mut error = 0;
    response.for_each_error(&mut |code| error = if error == 0 { code } else { error });
    error
}

//! CommitLinkOffsets: stores the source cluster's offsets for groups that this broker coordinates.
//! The mirror epochs keep a late request from overwriting the offsets of a promoted topic.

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
use raftsman_types::{BrokerId, Caller, ErrorCode, TopicId};

use crate::api::authorize::refusable;
use crate::api::groups::offset_commit;
use crate::api::share::alter_share_group_offsets;
use crate::api::{CloseReason, Context, internal_topics};
use crate::quotas::CallerQuotas;

/// The version that names topics by ID.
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
        rights: &[(Operation::Read, ResourceType::Topic)],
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
    Ok(error_of(&offset_commit::handle(ctx, request, OFFSET_COMMIT_VERSION).await?))
}

fn error_of(response: &dyn AnyMessage) -> i16 {
    let mut error = 0;
    response.for_each_error(&mut |code| error = if error == 0 { code } else { error });
    error
}

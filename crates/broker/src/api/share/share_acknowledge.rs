//! ShareAcknowledge (key 79): a member of a share group acknowledges records (KIP-932).

use futures::future::join_all;
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_acknowledge::{
    AcknowledgeTopic, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition};

use super::acknowledging::{PartitionAcknowledgements, apply_acknowledgements, batch, check_renewals};
use super::check_member;
use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::{CloseReason, Context};
use crate::share::{FINAL, FIRST, ShareGroupSettings};

/// Responds once the acknowledgements are stored.
pub async fn handle(
    ctx: &Context,
    request: ShareAcknowledgeRequest,
    _version: i16,
) -> Result<ShareAcknowledgeResponse, CloseReason> {
    let group = request.group_id.clone();
    let member = request.member_id.clone();
    Ok(match check_member(ctx, group.as_ref(), member.as_ref()) {
        Ok((group, member, settings)) => {
            acknowledge(ctx, group, member, settings, request).await.unwrap_or_else(rejection)
        }
        Err(error) => rejection(error),
    })
}

fn rejection(error: ErrorCode) -> ShareAcknowledgeResponse {
    ShareAcknowledgeResponse { error_code: error.code(), ..Default::default() }
}

async fn acknowledge(
    ctx: &Context,
    group: &Str,
    member: &Str,
    settings: ShareGroupSettings,
    request: ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, ErrorCode> {
    let acks = read(request.topics)?;
    check_renewals(&acks, request.is_renew_ack)?;
    let epoch = request.share_session_epoch;
    if epoch == FIRST {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    ctx.state.share.advance(&ctx.connection.share, &ctx.caller.principal, (group, member), epoch)?;
    let applied = apply_acknowledgements(ctx, group, member, &settings, acks).await;
    if epoch == FINAL {
        ctx.state.share.end(group, member);
    }
    let outcomes = join_all(applied.iter().map(|applied| applied.stored())).await;
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, true);
    let mut responses: Vec<ShareAcknowledgeTopicResponse> = Vec::new();
    for (applied, error) in applied.iter().zip(outcomes) {
        let at = TopicIdPartition { topic_id: TopicId(applied.topic), partition: applied.partition };
        let leader = if error == ErrorCode::NotLeaderOrFollower { hints.leader_of(at) } else { None };
        let data = PartitionData {
            partition_index: applied.partition,
            error_code: error.code(),
            current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
                leader_id: leader.0,
                leader_epoch: epoch.0,
            }),
            ..Default::default()
        };
        match responses.last_mut().filter(|last| last.topic_id == applied.topic) {
            Some(last) => last.partitions.push(data),
            None => responses.push(ShareAcknowledgeTopicResponse { topic_id: applied.topic, partitions: vec![data] }),
        }
    }
    let endpoints = hints.endpoints();
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: i32::try_from(settings.limits.lock.as_millis()).unwrap_or(i32::MAX),
        responses,
        node_endpoints: endpoints
            .map(|e| NodeEndpoint { node_id: e.node.0, host: e.host, port: e.port, rack: e.rack })
            .collect(),
        ..Default::default()
    })
}

fn read(topics: Vec<AcknowledgeTopic>) -> Result<Vec<PartitionAcknowledgements>, ErrorCode> {
    let partitions = topics.into_iter().flat_map(|topic| {
        let id = topic.topic_id;
        topic.partitions.into_iter().map(move |partition| (id, partition))
    });
    let acks = partitions.map(|(topic, asked)| {
        let batches = asked.acknowledgement_batches.iter();
        let batches = batches.map(|acks| batch(acks.first_offset, acks.last_offset, &acks.acknowledge_types));
        Ok(PartitionAcknowledgements {
            topic,
            partition: asked.partition_index,
            batches: batches.collect::<Result<_, ErrorCode>>()?,
        })
    });
    acks.collect()
}

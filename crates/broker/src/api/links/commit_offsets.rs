//! CommitLinkOffsets: offset sync for cluster links. The link coordinator sends the source cluster's committed offsets,
//! and this broker commits them for the groups that it coordinates.
//!
//! - Each offset carries its topic's `Mirror::epoch`, so that a delayed request cannot overwrite the offsets of a
//!   promoted topic.
//! - A local offset above both `LinkedOffset::offset` and `LinkedOffset::replaces_up_to` is kept, so that a group that
//!   has moved to this cluster is not rewound.
//! - Local offsets of writable topics are never changed. They are reported if they are below `offset` or above
//!   `replaces_up_to`.
//! - If the source reports a share group's finished records, these rules apply to [`GroupProgress::position`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures::future::join_all;
use raftsman_link::{GroupProgress, link_coordinator};
use raftsman_metadata::{LinkState, Operation, ResourceType};
use raftsman_protocol::AnyMessage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    FinishedRange,
};
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, CommitLinkOffsetsResponse, KeptOffset, LinkedGroup, LinkedOffset, RewoundTopic,
};
use raftsman_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup};
use raftsman_types::{BrokerId, Caller, ErrorCode, TopicId, Uuid};

use crate::api::authorize::rejectable;
use crate::api::groups::{offset_commit, offset_delete, offset_fetch};
use crate::api::share::{alter_share_group_offsets, delete_share_group_offsets, describe_share_group_offsets};
use crate::api::{CloseReason, Context, internal_topics};
use crate::quotas::CallerQuotas;

/// The versions of the requests sent to the group coordinator. The offset requests identify topics by id.
const OFFSET_FETCH_VERSION: i16 = 10;
const OFFSET_COMMIT_VERSION: i16 = 10;
const LIST_GROUPS_VERSION: i16 = 5;

/// A group's offsets with their metadata, by topic ID and partition.
type StoredOffsets = BTreeMap<(Uuid, i32), (GroupProgress, Str)>;

rejectable!(CommitLinkOffsetsRequest, Cluster, CommitLinkOffsetsResponse {});

pub async fn handle(
    ctx: &Context,
    request: CommitLinkOffsetsRequest,
    _version: i16,
) -> Result<CommitLinkOffsetsResponse, CloseReason> {
    internal_topics::create_offsets_topic(ctx).await;
    if link_coordinator(&ctx.state.metadata.load()) != Some(BrokerId(request.sender)) {
        return Ok(CommitLinkOffsetsResponse { error_code: ErrorCode::NotCoordinator.code(), ..Default::default() });
    }
    let node = Context {
        api: ctx.api,
        has_failed: Default::default(),
        caller: Caller::NODE,
        permissions: &[
            (Operation::Read, ResourceType::Topic),
            (Operation::Describe, ResourceType::Topic),
            (Operation::Describe, ResourceType::Group),
        ],
        peer: ctx.peer.clone(),
        connection: ctx.connection.clone(),
        quotas: CallerQuotas::default(),
        state: ctx.state.clone(),
    };
    if request.groups.is_empty() && !request.rewound.is_empty() {
        return rewind(&node, &request.rewound).await;
    }
    let mut response = CommitLinkOffsetsResponse::default();
    let rewound: BTreeMap<_, _> = request.rewound.iter().map(|it| (it.topic_id, it.mirror_epoch)).collect();
    for result in join_all(request.groups.iter().map(|group| copy(&node, group, &rewound))).await {
        let (error, kept) = result?;
        response.group_errors.push(error);
        response.kept.extend(kept);
    }
    if !response.kept.is_empty() {
        let (groups, _) = ctx.state.coordinator.list_groups(&node.request_context(LIST_GROUPS_VERSION)).await;
        let active = groups.iter().filter(|it| !matches!(&*it.group_state, "Empty" | "Dead"));
        let active = BTreeSet::from_iter(active.map(|it| &it.group_id));
        response.kept.iter_mut().for_each(|it| it.has_members = active.contains(&it.group_id));
    }
    Ok(response)
}

/// Rewinding a cluster link truncates its mirror topics, so committed offsets may lie beyond the new log end. So may
/// those of a mirror topic that has lost its tail before a failover. Lowers such offsets to the log ends, for all groups
/// that this broker coordinates.
async fn rewind(ctx: &Context, topics: &[RewoundTopic]) -> Result<CommitLinkOffsetsResponse, CloseReason> {
    let topics: BTreeMap<_, _> = topics.iter().map(|it| (it.topic_id, it)).collect();
    let (groups, error) = ctx.state.coordinator.list_groups(&ctx.request_context(LIST_GROUPS_VERSION)).await;
    let mut response = CommitLinkOffsetsResponse { error_code: error.code(), ..Default::default() };
    for listed in groups {
        let is_share = listed.group_type.eq_ignore_ascii_case("share");
        let group = LinkedGroup { group_id: listed.group_id, is_share, ..Default::default() };
        let (stored, mut error) = stored_offsets(ctx, &group).await?;
        let image = ctx.state.metadata.load();
        let mut lowered = Vec::new();
        for ((topic_id, partition), (progress, _)) in stored {
            let Some(mirror) = image.mirrors.get(&TopicId(topic_id)) else { continue };
            let Some(topic) = topics.get(&topic_id).filter(|it| it.mirror_epoch == mirror.epoch) else { continue };
            let end = match (mirror.state, topic.failover_ends.get(partition as usize).copied()) {
                (LinkState::Truncating, _) => mirror.offsets_of(partition).common_end,
                (LinkState::Aborting, Some(end @ 0..)) => end,
                _ => continue,
            };
            let common = progress.within(0..end);
            if progress.position() > common.position() {
                let GroupProgress { offset, finished_bounds } = common;
                lowered.push(LinkedOffset { topic_id, partition, offset, finished_bounds, ..Default::default() });
            }
        }
        if error == 0 && !lowered.is_empty() {
            error = commit(ctx, &group, &lowered).await?;
        }
        match ErrorCode::from_code(error) {
            ErrorCode::None | ErrorCode::GroupIdNotFound => {}
            ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup => response.waiting_groups.push(group.group_id),
            _ => response.group_errors.push(error),
        }
    }
    Ok(response)
}

/// Copies one group's offsets from the source cluster. Returns the group's error code, and the local offsets that were
/// kept although they are ahead of the source's offsets. For a writable topic, local offsets that are behind are
/// returned too.
///
/// `rewound` holds the topics that were truncated by rewinding the link, as a map from topic id to `Mirror::epoch`. In
/// these topics, local offsets that the source lacks are deleted.
async fn copy(
    ctx: &Context,
    group: &LinkedGroup,
    rewound: &BTreeMap<Uuid, i64>,
) -> Result<(i16, Vec<KeptOffset>), CloseReason> {
    let (mut stored, error) = stored_offsets(ctx, group).await?;
    let image = ctx.state.metadata.load();
    let state =
        |id: Uuid, epoch: i64| image.mirrors.get(&TopicId(id)).filter(|it| it.epoch == epoch).map(|it| it.state);
    let state_of = |it: &LinkedOffset| state(it.topic_id, it.mirror_epoch);
    let is_current = |it: &LinkedOffset| state_of(it).is_some_and(|it| it.follows() || it.is_writable());
    if !group.offsets.iter().all(is_current)
        || !rewound.iter().all(|(id, epoch)| state(*id, *epoch).is_some_and(LinkState::follows))
    {
        return Ok((ErrorCode::FencedLeaderEpoch.code(), Vec::new()));
    }
    if error != 0 && error != ErrorCode::GroupIdNotFound.code() {
        return Ok((error, Vec::new()));
    }
    let delete_error = delete_others(ctx, group, rewound, &mut stored).await?;
    let mut changed = Vec::new();
    let mut kept = Vec::new();
    let mut is_behind_promotion = false;
    for sent in &group.offsets {
        let LinkedOffset { topic_id, partition, .. } = *sent;
        let (ours, metadata) = stored.remove(&(topic_id, partition)).unwrap_or((GroupProgress::at(-1), Str::default()));
        let theirs = GroupProgress::of(sent);
        let offset = if theirs.finished_bounds.is_some() { ours.position() } else { ours.offset };
        let is_unchanged = ours.matches(&theirs) && *metadata == *sent.metadata.as_deref().unwrap_or_default();
        let is_behind = offset.max(0) < theirs.position();
        let local = || KeptOffset { group_id: group.group_id.clone(), has_members: false, topic_id, partition, offset };
        if state_of(sent).is_some_and(LinkState::is_writable) {
            if is_behind || offset > sent.replaces_up_to {
                kept.push(local());
            }
        } else if offset > theirs.position().max(sent.replaces_up_to) {
            kept.push(local());
        } else if !(is_unchanged && group.skips_unchanged) {
            changed.push(sent.clone());
            is_behind_promotion |= is_behind && state_of(sent).is_some_and(LinkState::is_promoting);
        }
    }
    let error = if changed.is_empty() { 0 } else { commit(ctx, group, &changed).await? };
    let error = if error == 0 { delete_error } else { error };
    // The commit is rejected if the group has members in this cluster. That matters if a topic is being promoted and
    // the group's offsets are behind the source's, because the group would then consume records twice. Report this case
    // with its own error, GROUP_SUBSCRIBED_TO_TOPIC.
    let has_members = matches!(ErrorCode::from_code(error), ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup);
    if has_members && is_behind_promotion {
        return Ok((ErrorCode::GroupSubscribedToTopic.code(), kept));
    }
    Ok((error, kept))
}

/// Deletes the group's local offsets that the source cluster does not have, in the topics that a rewind of the link has
/// truncated (`rewound`). Such offsets were committed during a failover drill, and would make the group skip the
/// records that are now mirrored again. Returns the group's error code.
async fn delete_others(
    ctx: &Context,
    group: &LinkedGroup,
    rewound: &BTreeMap<Uuid, i64>,
    stored: &mut StoredOffsets,
) -> Result<i16, CloseReason> {
    let mut others = BTreeSet::from_iter(
        stored.iter().filter(|((id, _), (it, _))| rewound.contains_key(id) && it.offset >= 0).map(|(key, _)| *key),
    );
    for sent in &group.offsets {
        others.remove(&(sent.topic_id, sent.partition));
    }
    if others.is_empty() {
        return Ok(0);
    }
    let image = ctx.state.metadata.load();
    let group_id = group.group_id.clone();
    let others = Vec::from_iter(others);
    let by_topic = others.chunk_by(|a, b| a.0 == b.0);
    let by_topic = Vec::from_iter(
        by_topic.filter_map(|all| Some((Str::copy_from(&image.topic(TopicId(all[0].0))?.name), all.to_vec()))),
    );
    let names = Vec::from_iter(by_topic.iter().map(|(name, _)| name.to_string())).join(",");
    let error = if group.is_share {
        // Share group offsets can be deleted only for whole topics, so offsets that should stay are deleted too. Remove
        // those topics from `stored`, so that the caller sees these offsets as missing and commits them again.
        stored.retain(|(id, _), _| others.iter().all(|other| other.0 != *id));
        let topics = by_topic.into_iter().map(|(topic_name, _)| DeleteShareGroupOffsetsRequestTopic { topic_name });
        let request = DeleteShareGroupOffsetsRequest { group_id, topics: topics.collect() };
        error_of(&delete_share_group_offsets::handle(ctx, request, 0).await?)
    } else {
        let topics = by_topic.into_iter().map(|(name, all)| OffsetDeleteRequestTopic {
            name,
            partitions: all.iter().map(|it| OffsetDeleteRequestPartition { partition_index: it.1 }).collect(),
        });
        let request = OffsetDeleteRequest { group_id, topics: topics.collect() };
        error_of(&offset_delete::handle(ctx, request, 0).await?)
    };
    if error == 0 {
        tracing::info!(group = %group.group_id, topics = %names, "a rewind deleted offsets that the group lacks in the source");
    }
    Ok(if error == ErrorCode::GroupSubscribedToTopic.code() { ErrorCode::NonEmptyGroup.code() } else { error })
}

/// Commits the offsets, and returns the group's error code. The coordinator rejects a group with members.
async fn commit(ctx: &Context, group: &LinkedGroup, offsets: &[LinkedOffset]) -> Result<i16, CloseReason> {
    let image = ctx.state.metadata.load();
    let group_id = group.group_id.clone();
    let by_topic = offsets.chunk_by(|a, b| a.topic_id == b.topic_id);
    if group.is_share {
        let range =
            |range: Range<i64>| FinishedRange { first_offset: range.start, last_offset: range.end.saturating_sub(1) };
        let partition = |it: &LinkedOffset| AlterShareGroupOffsetsRequestPartition {
            partition_index: it.partition,
            start_offset: it.offset,
            finished_ranges: GroupProgress::of(it).finished().map(range).collect(),
            ..Default::default()
        };
        let topics = by_topic.filter_map(|all| {
            let topic_name = Str::copy_from(&image.topic(TopicId(all[0].topic_id))?.name);
            Some(AlterShareGroupOffsetsRequestTopic { topic_name, partitions: all.iter().map(partition).collect() })
        });
        let request = AlterShareGroupOffsetsRequest { group_id, topics: topics.collect(), only_advances: false };
        return Ok(error_of(&alter_share_group_offsets::handle(ctx, request, 0).await?));
    }
    // The offsets are committed without leader epochs, because the source cluster's epochs are not valid in this
    // cluster.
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

/// Fetches the group's offsets in this cluster. Returns the offsets and the error code of the fetch.
async fn stored_offsets(ctx: &Context, group: &LinkedGroup) -> Result<(StoredOffsets, i16), CloseReason> {
    let group_id = group.group_id.clone();
    let mut stored = StoredOffsets::new();
    if group.is_share {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics: None }];
        let request = DescribeShareGroupOffsetsRequest { groups, includes_finished: true, ..Default::default() };
        let described = describe_share_group_offsets::handle(ctx, request, 0).await?;
        for topic in described.groups.iter().flat_map(|group| &group.topics) {
            for it in &topic.partitions {
                let progress = GroupProgress { offset: it.start_offset, finished_bounds: it.finished_bounds.clone() };
                stored.insert((topic.topic_id, it.partition_index), (progress, Str::default()));
            }
        }
        return Ok((stored, error_of(&described)));
    }
    let groups = vec![OffsetFetchRequestGroup { group_id, topics: None, ..Default::default() }];
    let fetched =
        offset_fetch::handle(ctx, OffsetFetchRequest { groups, ..Default::default() }, OFFSET_FETCH_VERSION).await?;
    for topic in fetched.groups.iter().flat_map(|group| &group.topics) {
        for it in &topic.partitions {
            let metadata = it.metadata.clone().unwrap_or_default();
            stored.insert((topic.topic_id, it.partition_index), (GroupProgress::at(it.committed_offset), metadata));
        }
    }
    Ok((stored, error_of(&fetched)))
}

fn error_of(response: &dyn AnyMessage) -> i16 {
    let mut error = 0;
    response.for_each_error(&mut |code| error = if error == 0 { code } else { error });
    error
}

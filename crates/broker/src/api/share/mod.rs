//! Share groups (KIP-932): membership, acquired records, and stored share state.

mod acknowledging;
pub(super) mod alter_share_group_offsets;
pub(super) mod delete_share_group_offsets;
pub(super) mod describe_share_group_offsets;
mod finished;
mod jobs;
mod offsets;
pub(super) mod report_share_progress;
pub(super) mod share_acknowledge;
pub(super) mod share_fetch;
pub(super) mod share_group_describe;
pub(super) mod share_group_heartbeat;
pub(super) mod state;
mod truncation;
mod waiting;

use raftsman_metadata::features;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, Uuid};

pub(super) use offsets::delete_states;

use super::authorize::{Operation, Resource};
use super::{BrokerState, Context};
use crate::share::ShareGroupSettings;

/// Whether share groups are enabled, which requires that every broker supports them.
pub(super) fn serves_share_groups(state: &BrokerState) -> bool {
    features::serves_share_groups(&state.metadata.load())
}

/// Validates the group id and member id of a ShareFetch or ShareAcknowledge request, and authorizes Read on the group.
/// Returns both ids and the group's settings.
fn check_member<'a>(
    ctx: &Context,
    group_id: Option<&'a Str>,
    member_id: Option<&'a Str>,
) -> Result<(&'a Str, &'a Str, ShareGroupSettings), ErrorCode> {
    let group = group_id.map_or("", |group| group);
    let settings = ctx.connection.share.settings(&ctx.state.metadata.load(), &ctx.state.config.share, group);
    let settings = settings.ok_or(ErrorCode::UnsupportedVersion)?;
    let given = |text: Option<&'a Str>| text.filter(|text| !text.is_empty()).ok_or(ErrorCode::InvalidRequest);
    let group_id = given(group_id)?;
    match ctx.is_authorized(Operation::Read, Resource::Group(group_id)) {
        true => Ok((group_id, given(member_id)?, settings)),
        false => Err(ErrorCode::GroupAuthorizationFailed),
    }
}

/// Resolves a requested partition, and checks that the client is authorized to read it.
fn resolve(ctx: &Context, topic: Uuid, partition: i32) -> Result<TopicIdPartition, ErrorCode> {
    let image = ctx.state.metadata.load();
    let topic = image.topic(TopicId(topic)).ok_or(ErrorCode::UnknownTopicId)?;
    if !ctx.is_authorized(Operation::Read, Resource::Topic(&topic.name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    topic.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(TopicIdPartition { topic_id: topic.id, partition })
}

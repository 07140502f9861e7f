//! Rejects the requests that would destroy the schema registry's topic.

use raftsman_metadata::ConfigResourceType;
use raftsman_protocol::messages::alter_configs::AlterConfigsRequest;
use raftsman_protocol::messages::create_partitions::CreatePartitionsRequest;
use raftsman_protocol::messages::delete_topics::DeleteTopicState;
use raftsman_protocol::messages::incremental_alter_configs::IncrementalAlterConfigsRequest;
use raftsman_schemas::registry::TOPIC;
use raftsman_settings::topic::CLEANUP_POLICY;
use raftsman_types::{ErrorCode, TopicId};

use super::forward::Outcome;
use crate::api::{Context, Node};
use crate::schemas::protector;

pub(super) fn check_topic_deletion(
    ctx: &Context<impl Node>,
    topics: &[DeleteTopicState],
    code: ErrorCode,
) -> Option<Outcome> {
    let id = ctx.state.metadata().load().topic_by_name(TOPIC)?.id;
    let is_named = topics.iter().any(|topic| topic.name.as_deref() == Some(TOPIC) || TopicId(topic.topic_id) == id);
    rejected(ctx, is_named, code, "cannot be deleted")
}

pub(super) fn rejected_partitions(ctx: &Context<impl Node>, request: &CreatePartitionsRequest) -> Option<Outcome> {
    let is_named = request.topics.iter().any(|topic| &*topic.name == TOPIC);
    rejected(ctx, is_named, ErrorCode::PolicyViolation, "needs exactly one partition")
}

/// Rejects an AlterConfigs request for the schemas topic unless it sets `cleanup.policy=compact`. Omitting the setting
/// is rejected too, because AlterConfigs deletes omitted settings.
pub(super) fn check_config_replacement(ctx: &Context<impl Node>, request: &AlterConfigsRequest) -> Option<Outcome> {
    let mut resources = request.resources.iter().filter(|it| is_topic(it.resource_type, &it.resource_name));
    let is_harmful = resources.any(|resource| {
        !resource.configs.iter().any(|it| &*it.name == CLEANUP_POLICY.name() && is_compact(it.value.as_deref()))
    });
    rejected(ctx, is_harmful, ErrorCode::PolicyViolation, "needs cleanup.policy=compact")
}

pub(super) fn rejected_settings(ctx: &Context<impl Node>, request: &IncrementalAlterConfigsRequest) -> Option<Outcome> {
    const SET: i8 = 0;
    let resources = request.resources.iter().filter(|it| is_topic(it.resource_type, &it.resource_name));
    let mut changes = resources.flat_map(|resource| &resource.configs).filter(|it| &*it.name == CLEANUP_POLICY.name());
    let is_harmful = changes.any(|change| change.config_operation != SET || !is_compact(change.value.as_deref()));
    rejected(ctx, is_harmful, ErrorCode::PolicyViolation, "needs cleanup.policy=compact")
}

fn is_topic(resource_type: i8, name: &str) -> bool {
    resource_type == ConfigResourceType::Topic.code() && name == TOPIC
}

fn is_compact(policy: Option<&str>) -> bool {
    policy.is_some_and(|policy| policy.trim() == "compact")
}

fn rejected(ctx: &Context<impl Node>, is_harmful: bool, code: ErrorCode, why: &str) -> Option<Outcome> {
    let broker = protector(TOPIC, &ctx.state.metadata().load(), ctx.state.config())?;
    is_harmful.then(|| {
        let remedy = format!("leave it out, or first set schema.registry.listener=none on broker {broker}");
        Outcome::of(code, format!("Nothing is changed: {TOPIC} holds the schema registry and {why}; {remedy}."))
    })
}

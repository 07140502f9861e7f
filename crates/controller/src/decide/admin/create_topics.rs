//! Creates topics.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use raftsman_types::{ErrorCode, TopicId, Uuid};
use rand::Rng;

use super::allowance::Allowance;
use super::call::Call;
use super::topic_plan::{Plan, add_topic, new_topic_id, plan};
use super::topic_sources;
use crate::decide::context::{Decision, DecisionContext, Draft, RequestError, rejection};
use crate::decide::partitions::assignment::{MAX_PARTITIONS_PER_REQUEST, create};

/// From this version on the response contains the topic's settings (KIP-525).
const CONFIGS_FROM: i16 = 5;
/// The first API version that supports THROTTLING_QUOTA_EXCEEDED.
const QUOTA_ERROR_FROM: i16 = 6;

pub(super) fn create_topics(
    call: &Call<'_>,
    request: &CreateTopicsRequest,
    rng: &mut impl Rng,
) -> Decision<CreateTopicsResponse> {
    let mut times: BTreeMap<&Str, u32> = BTreeMap::new();
    for topic in &request.topics {
        *times.entry(&topic.name).or_default() += 1;
    }
    let mut draft = Draft::new(call.context.image);
    let mut partitions_left = MAX_PARTITIONS_PER_REQUEST;
    let mut allowance = Allowance::new(call, QUOTA_ERROR_FROM, request.validate_only);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let may = call.is_authorized_by_either(
            (Operation::Create, Resource::Cluster),
            (Operation::Create, Resource::Topic(&topic.name)),
        );
        let source = if !may {
            Err(rejection(ErrorCode::TopicAuthorizationFailed, "Authorization failed."))
        } else if times.get(&topic.name).is_some_and(|times| *times > 1) {
            Err(rejection(ErrorCode::InvalidRequest, "Duplicate topic name."))
        } else {
            topic_sources::source_of(topic)
        };
        let created = source.and_then(|source| {
            if let Some(source) = source {
                let id =
                    topic_sources::create(call, &mut draft, topic, &source, &mut partitions_left, &mut allowance, rng)?;
                return Ok(result(call, draft.image(), topic, id, None));
            }
            let plan = plan(call.context, draft.image(), topic, &mut partitions_left, rng)?;
            allowance.take(plan.replicas.len())?;
            Ok(draft.as_one_entry(|draft| carry_out(call, draft, topic, plan, rng)))
        });
        topics.push(match created {
            Ok(result) => result,
            Err(RequestError { code, message }) => CreatableTopicResult {
                name: topic.name.clone(),
                error_code: code.code(),
                error_message: Some(message.into()),
                configs: None,
                ..Default::default()
            },
        });
    }
    if request.validate_only {
        topics.iter_mut().for_each(|topic| topic.topic_id = Uuid::default());
    }
    let throttle_time_ms = allowance.throttle_time_ms();
    draft.with_response(CreateTopicsResponse { throttle_time_ms, topics }, request.validate_only)
}

fn carry_out(
    call: &Call<'_>,
    draft: &mut Draft,
    topic: &CreatableTopic,
    plan: Plan,
    rng: &mut impl Rng,
) -> CreatableTopicResult {
    let topic_id = new_topic_id(draft.image(), rng);
    let name: Arc<str> = (&topic.name).into();
    add_topic(draft, &name, topic_id, plan.configs);
    for (partition, replicas) in plan.replicas.into_iter().enumerate() {
        create(draft, topic_id, &name, partition as i32, replicas);
    }
    result(call, draft.image(), topic, topic_id, plan.warning)
}

fn result(
    call: &Call<'_>,
    image: &MetadataImage,
    topic: &CreatableTopic,
    topic_id: TopicId,
    warning: Option<String>,
) -> CreatableTopicResult {
    let name = &topic.name;
    let added = image.topic(topic_id);
    let partition_count = added.map_or(-1, |added| added.partitions.len() as i32);
    let replication_factor = added.and_then(|added| added.partition(0)).map_or(-1, |first| first.replicas.len() as i16);
    let created = CreatableTopicResult {
        name: topic.name.clone(),
        topic_id: topic_id.0,
        error_message: warning.map(Str::from),
        configs: None,
        ..Default::default()
    };
    if !call.permits(Operation::DescribeConfigs, Resource::Topic(name)) {
        return CreatableTopicResult { topic_config_error_code: ErrorCode::TopicAuthorizationFailed.code(), ..created };
    }
    CreatableTopicResult {
        num_partitions: partition_count,
        replication_factor,
        configs: (call.version >= CONFIGS_FROM).then(|| configs_in_force(call.context, image, name)),
        ..created
    }
}

fn configs_in_force(context: &DecisionContext<'_>, image: &MetadataImage, name: &str) -> Vec<CreatableTopicConfigs> {
    let in_force = image.listed_topic_keys(name).filter_map(|key| {
        let layers = image.topic_setting_layers(name, key, None, &context.settings.file);
        let layer = layers.first()?;
        Some(CreatableTopicConfigs {
            name: Str::from(key.name),
            value: Some(Str::copy_from(&layer.topic_value())),
            read_only: false,
            config_source: layer.source.code(),
            is_sensitive: false,
        })
    });
    in_force.collect()
}

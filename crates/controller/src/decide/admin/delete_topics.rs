//! Deletes topics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, Operation, Resource, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use raftsman_types::{ErrorCode, TopicId, Uuid};
use rand::Rng;

use super::allowance::Allowance;
use super::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, check_not_mirrored, rejection};
use crate::decide::partitions::deleted;

/// From this version on requests may name topics by id, and names in the response may be null
/// (KIP-516).
const TOPIC_IDS_FROM: i16 = 6;
/// The first API version that supports TOPIC_DELETION_DISABLED.
const DELETION_DISABLED_FROM: i16 = 3;
/// The first API version that supports THROTTLING_QUOTA_EXCEEDED.
const QUOTA_ERROR_FROM: i16 = 5;

pub(super) fn delete_topics(
    call: &Call<'_>,
    request: &DeleteTopicsRequest,
    _rng: &mut impl Rng,
) -> Decision<DeleteTopicsResponse> {
    let image = call.context.image;
    let by_name = |name: &Str| DeleteTopicState { name: Some(name.clone()), ..Default::default() };
    let topics: Vec<DeleteTopicState> = if call.version < TOPIC_IDS_FROM {
        request.topic_names.iter().map(by_name).collect()
    } else {
        request.topics.clone()
    };
    let mut times: BTreeMap<(&Option<Str>, Uuid), u32> = BTreeMap::new();
    for topic in &topics {
        *times.entry((&topic.name, topic.topic_id)).or_default() += 1;
    }
    let mut draft = Draft::new(image);
    let mut seen = BTreeSet::new();
    let mut allowance = Allowance::new(call, QUOTA_ERROR_FROM, false);
    let mut responses = Vec::with_capacity(topics.len());
    for topic in &topics {
        let is_repeated = times.get(&(&topic.name, topic.topic_id)).is_some_and(|times| *times > 1);
        let found = if is_repeated { Err(duplicate()) } else { find(call, topic) };
        let found = found.and_then(|found| if seen.insert(found.id) { Ok(found) } else { Err(duplicate()) });
        responses.push(match found.and_then(|found| allowance.take(found.partitions.len()).map(|()| found)) {
            Ok(found) => {
                deleted::delete(call.context, &mut draft, found);
                draft.may_split();
                result(call, topic, ErrorCode::None, None)
            }
            Err(error) => result(call, topic, error.code, Some(error.message.into())),
        });
    }
    if !seen.is_empty() {
        deleted::expire(None, &mut draft);
    }
    draft.finish(DeleteTopicsResponse { throttle_time_ms: allowance.throttle_time_ms(), responses })
}

fn duplicate() -> RequestError {
    rejection(ErrorCode::InvalidRequest, "Duplicate topic in the request.")
}

fn find<'a>(call: &Call<'a>, topic: &DeleteTopicState) -> Result<&'a Arc<TopicImage>, RequestError> {
    let invalid = |message: &str| Err(rejection(ErrorCode::InvalidRequest, message));
    if !call.context.settings.delete_topic {
        let is_known = call.version >= DELETION_DISABLED_FROM;
        let code = if is_known { ErrorCode::TopicDeletionDisabled } else { ErrorCode::InvalidRequest };
        return Err(rejection(code, "Topic deletion is disabled: set delete.topic.enable=true on the controllers."));
    }
    match (&topic.name, topic.topic_id.is_zero()) {
        (Some(_), false) => return invalid("A topic is named by name or by id, not by both."),
        (None, true) => return invalid("Neither a topic's name nor its id was given."),
        _ => {}
    }
    let found = named(call.context.image, topic);
    let name = topic.name.as_deref().or_else(|| found.map(|found| &*found.name));
    let is_allowed = |name| match (&topic.name, found) {
        (Some(_), Some(_)) => may(call, Operation::Delete, name) && may(call, Operation::Describe, name),
        (Some(_), None) => may(call, Operation::Describe, name),
        (None, _) => may(call, Operation::Delete, name),
    };
    if !name.is_none_or(is_allowed) {
        return Err(rejection(ErrorCode::TopicAuthorizationFailed, Resource::Topic("").denial_message()));
    }
    check_not_mirrored(call.context.image, name.unwrap_or_default())?;
    found.ok_or_else(|| match &topic.name {
        Some(_) => rejection(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition."),
        None => rejection(ErrorCode::UnknownTopicId, "This server does not host this topic ID."),
    })
}

/// Whether the caller may perform `operation` on the topic. The Delete permission on the cluster implies Describe and
/// Delete on every topic.
fn may(call: &Call<'_>, operation: Operation, name: &str) -> bool {
    call.is_authorized_by_either((Operation::Delete, Resource::Cluster), (operation, Resource::Topic(name)))
}

fn named<'a>(image: &'a MetadataImage, topic: &DeleteTopicState) -> Option<&'a Arc<TopicImage>> {
    match &topic.name {
        Some(name) => image.topic_by_name(name),
        None => image.topic(TopicId(topic.topic_id)),
    }
}

fn result(call: &Call<'_>, topic: &DeleteTopicState, code: ErrorCode, message: Option<Str>) -> DeletableTopicResult {
    // The client identifies a topic by name or by id, and the response fills in the other. After an error it does so
    // only if the client may describe the topic. TOPIC_AUTHORIZATION_FAILED never reveals the id of a named topic.
    let may_describe = |name| {
        call.permits(Operation::Delete, Resource::Cluster) || call.permits(Operation::Describe, Resource::Topic(name))
    };
    let hides_id = code == ErrorCode::TopicAuthorizationFailed && topic.name.is_some();
    let known = named(call.context.image, topic)
        .filter(|known| code == ErrorCode::None || !hides_id && may_describe(&known.name));
    let name = topic.name.clone().or_else(|| known.map(|known| Str::copy_from(&known.name)));
    let known_id = known.map_or(topic.topic_id, |known| known.id.0);
    DeletableTopicResult {
        name: if call.version < TOPIC_IDS_FROM { Some(name.unwrap_or_default()) } else { name },
        topic_id: if topic.topic_id.is_zero() { known_id } else { topic.topic_id },
        error_code: code.code(),
        error_message: message,
    }
}

//! Validates a new topic's name and settings, and places its replicas. Created, restored and mirror topics share this.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use raftsman_metadata::{ConfigResource, MetadataImage, MetadataRecord, Settings, TopicSource};
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_settings::{TopicConfig, retention, topic};
use raftsman_types::{BrokerId, ErrorCode, TopicId, Uuid, is_internal_topic, validate_topic_name};
use rand::Rng;

use super::configs::{check_size, check_tiering};
use crate::decide::context::{DecisionContext, Draft, RequestError, rejection};
use crate::decide::partitions::assignment::{broker_ids, check_limits, check_manual_assignment, check_not_cordoned};
use crate::decide::partitions::limits::Limits;
use crate::decide::partitions::placement::Placement;

/// The validated replica assignment and settings of a topic that is about to be created.
pub(super) struct Plan {
    pub(super) replicas: Vec<Vec<BrokerId>>,
    pub(super) configs: Settings,
    pub(super) warning: Option<String>,
}

pub(super) fn plan(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    topic: &CreatableTopic,
    partitions_left: &mut usize,
    rng: &mut impl Rng,
) -> Result<Plan, RequestError> {
    check_name(image, &topic.name)?;
    check_case(context, image, &topic.name)?;
    let configs = check_configs(context, image, topic)?;
    let limits = Limits::new(context, image);
    let replicas = if topic.assignments.is_empty() {
        let racks =
            topic::LEADER_PREFERRED_RACKS.set_in(&configs).unwrap_or_else(|| image.preferred_racks(&topic.name));
        place(context, Placement::new(image).within(&limits).preferring(&racks), topic, *partitions_left, rng)?
    } else {
        manual_assignment(image, topic, *partitions_left)?
    };
    // Rejected partitions count too, which bounds the placement work of one request.
    *partitions_left -= replicas.len();
    limits.check_partitions(&topic.name, 0, &replicas)?;
    let replication_factor = replicas.first().map_or(0, Vec::len);
    let warning = configs
        .get(topic::MIN_INSYNC_REPLICAS.name())
        .filter(|value| value.trim().parse::<usize>().is_ok_and(|value| value > replication_factor))
        .map(|value| {
            format!(
                "min.insync.replicas is {value} with a replication factor of {replication_factor}: it is treated as \
                 {replication_factor}"
            )
        });
    Ok(Plan { replicas, configs, warning })
}

/// Adds a topic with its settings and without partitions.
pub(super) fn add_topic(draft: &mut Draft, name: &Arc<str>, topic_id: TopicId, configs: Settings) {
    draft.push(MetadataRecord::CreateTopic { name: name.clone(), topic_id });
    for (key, value) in configs {
        draft.push(MetadataRecord::SetConfig {
            resource: ConfigResource::topic(name.clone()),
            key,
            value: Some(value),
        });
    }
}

pub(super) fn new_topic_id(image: &MetadataImage, rng: &mut impl Rng) -> TopicId {
    loop {
        let mut bytes = [0; 16];
        rng.fill_bytes(&mut bytes);
        let topic_id = TopicId(Uuid::from_random(bytes));
        if image.topic(topic_id).is_none() {
            return topic_id;
        }
    }
}

pub(super) fn check_name(image: &MetadataImage, name: &str) -> Result<(), RequestError> {
    if name == "__cluster_metadata" {
        let message = "Creation of internal topic __cluster_metadata is prohibited.";
        return Err(rejection(ErrorCode::InvalidRequest, message));
    }
    validate_topic_name(name).map_err(|reason| rejection(ErrorCode::InvalidTopicException, reason.to_string()))?;
    if image.topic_ids.contains_key(name) {
        return Err(rejection(ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists.")));
    }
    if let Some(other) = colliding_name(image, name) {
        let message = format!("Topic '{name}' collides with existing topic: {other}");
        return Err(rejection(ErrorCode::InvalidTopicException, message));
    }
    Ok(())
}

/// On a case-insensitive file system, rejects a name that differs from another topic's only in case, because the two
/// topics would share their replica directories.
pub(super) fn check_case(context: &DecisionContext<'_>, image: &MetadataImage, name: &str) -> Result<(), RequestError> {
    if !context.settings.is_case_insensitive {
        return Ok(());
    }
    let lowercase = name.to_ascii_lowercase();
    // An internal topic may not exist yet, and would then be missing from the image. If the lowercase form of `name` is
    // an internal topic's name, compare with that name too.
    let internal = Some(&*lowercase).filter(|it| is_internal_topic(it) || *it == "__cluster_metadata");
    let mut names = image.topic_ids.keys().map(|other| &**other).chain(internal);
    let Some(other) = names.find(|other| *other != name && other.eq_ignore_ascii_case(name)) else { return Ok(()) };
    let message = format!(
        "Topic '{name}' collides with topic '{other}', because the log directories are on a case-insensitive file \
         system. Choose another name, or use a case-sensitive volume."
    );
    Err(rejection(ErrorCode::InvalidTopicException, message))
}

/// Returns an existing topic name that differs from `name` only in dots versus underscores. Two such topics would have
/// the same metric names.
///
/// The search splits `name` at dots and underscores, and rejoins the parts with both separators. It drops a candidate
/// prefix as soon as no existing topic name starts with it.
fn colliding_name(image: &MetadataImage, name: &str) -> Option<String> {
    let begins_a_name = |start: &String| {
        let mut from_there = image.topic_ids.range::<_, str>((Bound::Included(start.as_str()), Bound::Unbounded));
        from_there.next().is_some_and(|(name, _)| name.starts_with(start.as_str()))
    };
    let mut words = name.split(['.', '_']);
    let mut spellings = vec![words.next()?.to_owned()];
    for word in words {
        let longer = spellings.iter().flat_map(|start| [".", "_"].map(|joint| [start, joint, word].concat()));
        spellings = longer.filter(begins_a_name).collect();
    }
    spellings.into_iter().find(|spelling| image.topic_ids.contains_key(spelling.as_str()))
}

fn check_configs(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    topic: &CreatableTopic,
) -> Result<Settings, RequestError> {
    let invalid = |message: String| rejection(ErrorCode::InvalidConfig, message);
    let mut configs = Settings::new();
    for config in topic.configs.iter().filter(|config| !TopicSource::is_key(&config.name)) {
        let key = &*config.name;
        let Some(value) = &config.value else {
            return Err(invalid(format!("Null value not supported for topic configs: {key}")));
        };
        TopicConfig::validate(key, value).map_err(|error| invalid(error.to_string()))?;
        if configs.insert(key.into(), retention::normalized(key, value).into()).is_some() {
            return Err(rejection(ErrorCode::InvalidRequest, format!("Error due to duplicate config keys: {key}")));
        }
    }
    // As in Kafka, look for conflicting settings only if the topic has settings of its own. A conflict among the
    // cluster's defaults alone does not prevent a topic's creation.
    if !configs.is_empty() {
        check_tiering(context, image, &Settings::new(), &configs)?;
        let checked = image.check_topic_settings(&topic.name, &configs, &context.settings.file);
        checked.map_err(|error| invalid(error.to_string()))?;
    }
    check_size(configs.iter().map(|(key, value)| (&**key, &**value)))?;
    Ok(configs)
}

fn place(
    context: &DecisionContext<'_>,
    mut placement: Placement,
    topic: &CreatableTopic,
    partitions_left: usize,
    rng: &mut impl Rng,
) -> Result<Vec<Vec<BrokerId>>, RequestError> {
    let partition_count = match topic.num_partitions {
        -1 => context.settings.num_partitions.max(1),
        count if count < 1 => {
            let message = "Number of partitions was set to an invalid non-positive value.";
            return Err(rejection(ErrorCode::InvalidPartitions, message));
        }
        count => count,
    };
    let replication_factor = match topic.replication_factor {
        -1 => match context.settings.default_replication_factor {
            Some(given) => given.max(1),
            None => context.image.default_replication_factor() as i32,
        },
        factor if factor < 1 => {
            let message = "Replication factor must be larger than 0, or -1 to use the default value.";
            return Err(rejection(ErrorCode::InvalidReplicationFactor, message));
        }
        factor => i32::from(factor),
    };
    if let Some(problem) = placement.problem(replication_factor as usize) {
        let is_derived = topic.replication_factor == -1 && context.settings.default_replication_factor.is_none();
        let remedy = match is_derived && replication_factor > 1 {
            true => " Start or uncordon brokers, choose a replication factor, or set default.replication.factor.",
            false => "",
        };
        return Err(rejection(ErrorCode::InvalidReplicationFactor, problem + remedy));
    }
    check_limits(partition_count as usize, replication_factor as usize, partitions_left)?;
    Ok((0..partition_count).map(|_| placement.place(replication_factor as usize, rng)).collect())
}

fn manual_assignment(
    image: &MetadataImage,
    topic: &CreatableTopic,
    partitions_left: usize,
) -> Result<Vec<Vec<BrokerId>>, RequestError> {
    if topic.replication_factor != -1 {
        let message = "A manual partition assignment was specified, but replication factor was not set to -1.";
        return Err(rejection(ErrorCode::InvalidRequest, message));
    }
    if topic.num_partitions != -1 {
        let message = "A manual partition assignment was specified, but numPartitions was not set to -1.";
        return Err(rejection(ErrorCode::InvalidRequest, message));
    }
    check_limits(
        topic.assignments.len(),
        topic.assignments.first().map_or(0, |first| first.broker_ids.len()),
        partitions_left,
    )?;
    let invalid = |message: String| rejection(ErrorCode::InvalidReplicaAssignment, message);
    let mut by_partition = BTreeMap::new();
    let mut replication_factor = None;
    for assignment in &topic.assignments {
        let partition = assignment.partition_index;
        let replicas = broker_ids(&assignment.broker_ids);
        check_manual_assignment(image, partition, &replicas, replication_factor)?;
        check_not_cordoned(image, &replicas)?;
        replication_factor = Some(replicas.len());
        if by_partition.insert(partition, replicas).is_some() {
            return Err(invalid(format!("Found multiple manual partition assignments for partition {partition}")));
        }
    }
    if by_partition.keys().copied().ne(0..topic.assignments.len() as i32) {
        return Err(invalid("partitions should be a consecutive 0-based integer sequence".to_owned()));
    }
    Ok(by_partition.into_values().collect())
}

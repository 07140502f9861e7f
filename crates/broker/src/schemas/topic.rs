//! The topic `_schemas`: its leader, its creation, and its protection from clients.

use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use raftsman_schemas::registry::{MAX_BODY_BYTES, TOPIC, check_topic};
use raftsman_settings::topic;
use raftsman_types::{BrokerId, LeaderEpoch, TopicIdPartition};

use super::Unavailable;
use crate::config::BrokerConfig;

/// The feature (name, minimum and maximum level) that a broker lists in its registration if it serves the schema
/// registry. Brokers that see it in the metadata protect `_schemas` from clients. A feature is used as the flag because
/// even older controllers store features that they do not know. Its only level is 0, so it cannot be finalized.
pub(crate) const SERVES_SCHEMAS: (&str, i16, i16) = ("raftsman.schema.registry", 0, 0);

/// The partition of `_schemas`, and its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Location {
    pub at: TopicIdPartition,
    pub leader: BrokerId,
    pub leader_epoch: LeaderEpoch,
}

/// Finds the leader of `_schemas`. Returns `None` if the topic does not exist.
pub(super) fn locate(image: &MetadataImage, config: &BrokerConfig) -> Result<Option<Location>, Unavailable> {
    let Some(topic) = image.topic_by_name(TOPIC) else { return Ok(None) };
    // An invalid topic config is not logged here, because the replica manager reports it.
    let settings = image.topic_config(TOPIC, Some(config.node_id), &config.raw);
    let policy = match settings.map(|settings| (settings.cleanup_policy.compact, settings.cleanup_policy.delete)) {
        Ok((true, true)) => "compact,delete",
        Ok((false, true)) => "delete",
        _ => "compact",
    };
    check_topic(topic.partitions.len(), policy)?;
    let partition = topic.partition(0).ok_or(Unavailable::NoLeader)?;
    let leader = partition.leader.ok_or(Unavailable::NoLeader)?;
    let leader_epoch = partition.leader_epoch;
    Ok(Some(Location { at: TopicIdPartition { topic_id: topic.id, partition: 0 }, leader, leader_epoch }))
}

/// Checks whether the topic `name` is protected because the built-in schema registry stores its data there. If so,
/// returns a broker that serves the registry, and clients may neither write to the topic nor delete it. A stopped
/// broker counts too, because it may restart.
pub(crate) fn protector(name: &str, image: &MetadataImage, config: &BrokerConfig) -> Option<BrokerId> {
    if name != TOPIC || !matches!(locate(image, config), Ok(Some(_)) | Err(Unavailable::NoLeader)) {
        return None;
    }
    serving_broker(image, config)
}

/// Returns any broker that has a schema registry listener, preferring this broker.
pub(super) fn serving_broker(image: &MetadataImage, config: &BrokerConfig) -> Option<BrokerId> {
    let mut others = image.brokers.values().filter(|broker| broker.id != config.node_id);
    let other = others.find(|broker| broker.features.iter().any(|(name, ..)| &**name == SERVES_SCHEMAS.0));
    config.serves_schemas.then_some(config.node_id).or(other.map(|broker| broker.id))
}

/// Describes the `_schemas` topic to create. It has the same replication factor as `__consumer_offsets`.
pub(crate) fn new_topic(config: &BrokerConfig) -> CreatableTopic {
    let settings = [
        (topic::CLEANUP_POLICY.name(), "compact".to_owned()),
        (topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(), "false".to_owned()),
        (topic::MAX_MESSAGE_BYTES.name(), (2 * MAX_BODY_BYTES).to_string()),
    ];
    CreatableTopic {
        name: TOPIC.into(),
        num_partitions: 1,
        replication_factor: config.groups.offsets_topic_replication_factor,
        configs: settings
            .map(|(key, value)| CreatableTopicConfig { name: key.into(), value: Some(value.into()) })
            .into(),
        ..Default::default()
    }
}

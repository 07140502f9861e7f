//! Compares the settings and directories that a node has now with those that it had under Kafka.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{ConfigResourceType, StaticSettings};
use raftsman_protocol::Str;
use raftsman_settings::{BrokerConfigScope, DynamicBrokerConfig, listener, node};
use raftsman_types::{BrokerId, DirectoryId, listed};

use crate::Findings;
use crate::findings::MAX_NAMED;
use crate::import::{RETIRED_IN_KAFKA_4, is_protective};
use crate::kraft::{KafkaMetadata, level};

/// Kafka's names of the security protocols, by code. Bit 0 is TLS and bit 1 SASL.
const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/// Settings whose default differs from Kafka's, as (name, Raftsman's default, Kafka's default).
const DIFFERENT_DEFAULTS: [(&str, &str, &str); 7] = [
    (node::LOG_DURABILITY.name(), "flushed", "written"),
    (node::BROKER_SESSION_TIMEOUT_MS.name(), "1000", "9000"),
    (node::BROKER_HEARTBEAT_INTERVAL_MS.name(), "200", "2000"),
    (node::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS.name(), "800", "2000"),
    (node::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.name(), "10", "300"),
    (node::LOG_DIRS_RESERVED_BYTES.name(), "268435456", "0"),
    (node::LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS.name(), "3600000", "9223372036854775807"),
];

#[derive(Debug, Clone)]
pub struct NodeFacts<'a> {
    pub node_id: BrokerId,
    pub has_authorizer: bool,
    /// The listeners that the broker advertises, each with the code of its security protocol. Empty if the node is not
    /// a broker.
    pub listeners: Vec<(&'a str, i16)>,
    pub controller_listeners: Vec<(&'a str, i16)>,
    pub file: &'a StaticSettings,
}

/// Finds settings that would make the node less secure than it was under Kafka, or would weaken its guarantees.
pub fn check_node(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Findings {
    let mut obstacles = Vec::new();
    if !kafka.acls.is_empty() && !node.has_authorizer {
        obstacles.push(no_authorizer(node.node_id));
    }
    let of_broker = kafka.brokers.get(&node.node_id).into_iter().flat_map(|broker| &broker.end_points);
    obstacles.extend(weaker(&node.listeners, of_broker.map(|it| (&it.name, it.security_protocol)).collect()));
    let of_controller = kafka.controllers.get(&node.node_id).into_iter().flat_map(|it| &it.end_points);
    let before = of_controller.map(|it| (&it.name, it.security_protocol)).collect();
    obstacles.extend(weaker(&node.controller_listeners, before));
    obstacles.extend(only_dynamic(kafka, node));
    if !node.listeners.is_empty() {
        obstacles.extend(own_min_insync_replicas(kafka, node));
    }
    obstacles.extend(revived_settings(kafka, node.file));
    Findings { obstacles, losses: Vec::new() }
}

/// The rejection of a node without an authorizer in a cluster with ACLs.
pub fn no_authorizer(node: BrokerId) -> String {
    format!(
        "the cluster has ACLs, but node {node} has no authorizer, so they would not be enforced: set \
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, and authorizer.log.only=true \
         if that is intended"
    )
}

fn weaker(listeners: &[(&str, i16)], registered: Vec<(&Str, i16)>) -> Vec<String> {
    let name = |code: i16| usize::try_from(code).ok().and_then(|code| PROTOCOLS.get(code)).unwrap_or(&"unknown");
    let was_closed = registered.iter().all(|(_, protocol)| *protocol != 0) && !registered.is_empty();
    let weaker = listeners.iter().filter_map(|&(listener, now)| {
        let before = registered.iter().find(|(name, _)| name.eq_ignore_ascii_case(listener));
        let before = match before.map(|(_, protocol)| *protocol) {
            Some(before) if before & !now != 0 => format!("it was {}", name(before)),
            None if was_closed && now == 0 => "all listeners had TLS or SASL".to_owned(),
            _ => return None,
        };
        Some(format!(
            "listener {listener} would be {}, but under Kafka {before}: give the node Kafka's listeners and \
             listener.security.protocol.map",
            name(now)
        ))
    });
    weaker.collect()
}

/// Returns an obstacle if security-related settings were set dynamically under Kafka, but Raftsman reads them only from
/// `server.properties`, and that file lacks the same values.
fn only_dynamic(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Option<String> {
    let layer = |name: String, scope| {
        let settings = kafka.configs.get(&(ConfigResourceType::Broker.code(), Str::from(name)));
        settings.into_iter().flatten().map(move |(key, value)| (key.as_str(), (value, scope)))
    };
    // The settings of brokers' listeners do not concern a controller-only node.
    let is_used = |key: &str| {
        !node.listeners.is_empty()
            || node.controller_listeners.iter().any(|(name, _)| listener::strip(key, name).is_some())
    };
    let layers = layer(String::new(), BrokerConfigScope::Cluster)
        .chain(layer(node.node_id.to_string(), BrokerConfigScope::Broker));
    let in_force: BTreeMap<_, _> = layers.collect();
    let lost = in_force.into_iter().filter(|(key, (value, scope))| {
        // A dynamic value with a `${...}` placeholder cannot be compared, because the file's value is already resolved.
        let is_same = |given: &String| given.trim() == value.trim() || value.contains("${");
        is_protective(key)
            && is_used(key)
            && DynamicBrokerConfig::validate(key, value, *scope).is_err()
            && !node.file.get(*key).is_some_and(is_same)
    });
    let keys: Vec<&str> = lost.map(|(key, _)| key).collect();
    (!keys.is_empty()).then(|| {
        format!(
            "kafka-configs has set {} for broker {}, which only its file can do here: write the same into server.properties",
            listed(keys, MAX_NAMED),
            node.node_id
        )
    })
}

/// Returns an obstacle if the broker has its own dynamic `min.insync.replicas` that is higher than the common value. In
/// Raftsman, all brokers use the same value: the cluster-wide one, or else the one in `server.properties`.
fn own_min_insync_replicas(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Option<String> {
    let setting = node::MIN_INSYNC_REPLICAS;
    let dynamic = |name: String| setting.set_in(kafka.configs.get(&(ConfigResourceType::Broker.code(), name.into()))?);
    let own = dynamic(node.node_id.to_string())?;
    (own > dynamic(String::new()).or_else(|| setting.value_in(node.file))?).then(|| {
        format!(
            "broker {} has {setting}={own} for itself, which is not possible here: set it for all brokers, with \
             kafka-configs --entity-type brokers --entity-default",
            node.node_id
        )
    })
}

/// Settings that this Kafka ignores, and Raftsman does not. Each changes which records are kept.
fn revived_settings(kafka: &KafkaMetadata, file: &StaticSettings) -> Vec<String> {
    let unclean = node::UNCLEAN_LEADER_ELECTION_ENABLE;
    let is_unclean = kafka
        .configs
        .values()
        .map(|settings| unclean.set_in(settings))
        .chain([unclean.set_in(file)])
        .any(|on| on == Some(true));
    let is_ignored = [
        (unclean.name(), is_unclean && kafka.metadata_version() < level::UNCLEAN_ELECTIONS),
        (
            RETIRED_IN_KAFKA_4,
            file.keys().any(|key| key.ends_with(RETIRED_IN_KAFKA_4)) && kafka.metadata_version() >= level::KAFKA_4,
        ),
    ];
    let revived = is_ignored.into_iter().filter(|(_, is_ignored)| *is_ignored);
    revived
        .map(|(key, _)| {
            format!("this Kafka ignores {key}, but Raftsman applies it: remove it until after the takeover")
        })
        .collect()
}

/// Returns an obstacle if a broker lacks directories or replicas that it had under Kafka, because the broker would
/// become a leader with empty replicas. `directories` are the directory ids in `log.dirs`, and `replicas` are the topic
/// partitions in those directories.
pub fn missing_directories(
    kafka: &KafkaMetadata,
    broker: BrokerId,
    directories: &[DirectoryId],
    replicas: &BTreeSet<(&str, i32)>,
) -> Option<String> {
    let registered = &kafka.brokers.get(&broker)?.log_dirs;
    let mut missing = listed(
        registered.iter().filter(|id| !directories.contains(&DirectoryId(**id))).map(|id| format!("directory.id={id}")),
        MAX_NAMED,
    );
    // Before Kafka 3.7 directories have no ids.
    if registered.is_empty() {
        let partitions =
            kafka.topics.values().flat_map(|topic| topic.partitions.values().map(move |it| (topic.name.as_str(), it)));
        let in_sync =
            partitions.filter(|(_, it)| it.isr.contains(&broker.0)).map(|(topic, it)| (topic, it.partition_id));
        missing = listed(
            in_sync.filter(|at| !replicas.contains(at)).map(|(topic, index)| format!("{topic}-{index}")),
            MAX_NAMED,
        );
    }
    (!missing.is_empty()).then(|| {
        format!(
            "under Kafka this broker had a directory with {missing}, which is not in log.dirs: mount it or add it; if it is \
             lost, start and stop Kafka once without it"
        )
    })
}

/// Returns the settings that are not in `file` and whose default differs from that of this Kafka release, as (name,
/// Raftsman's default, Kafka's default).
pub fn different_defaults(
    kafka: &KafkaMetadata,
    file: &StaticSettings,
) -> Vec<(&'static str, &'static str, &'static str)> {
    let is_same =
        |name| name == node::LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS.name() && kafka.metadata_version() >= level::KAFKA_4;
    DIFFERENT_DEFAULTS.into_iter().filter(|(name, _, _)| !file.contains_key(*name) && !is_same(*name)).collect()
}

#[cfg(test)]
mod tests {
    use raftsman_settings::ConfigKey;

    use super::*;

    #[test]
    fn the_listed_defaults_are_those_of_the_table() {
        for (name, ours, kafkas) in DIFFERENT_DEFAULTS {
            let key = ConfigKey::of_node(name).unwrap();
            assert_eq!((key.default, key.validate(kafkas)), (Some(ours), Ok(())), "{name}");
        }
    }
}

//! Compares the settings and directories that a node has now with those that it had under Kafka.

use raftsman_metadata::{ConfigResourceType, StaticSettings};
use raftsman_protocol::Str;
use raftsman_settings::{BrokerConfigScope, DynamicBrokerConfig, node};
use raftsman_types::{BrokerId, DirectoryId};

use crate::Findings;
use crate::findings::listed;
use crate::import::is_protective;
use crate::kraft::{KafkaMetadata, level};

/// Kafka's names of the security protocols, by code. Bit 0 is TLS and bit 1 SASL.
const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/// Settings whose default is not Kafka's: name, ours, and Kafka's.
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
    pub is_broker: bool,
    pub has_authorizer: bool,
    /// The broker's listeners, each with the code of its security protocol.
    pub listeners: Vec<(&'a str, i16)>,
    /// The ids in `log.dirs`.
    pub directories: Vec<DirectoryId>,
    pub file: &'a StaticSettings,
}

/// Finds what would leave the node more open than Kafka was, or without some of its replicas.
pub fn check_node(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Findings {
    let mut obstacles = Vec::new();
    if !kafka.acls.is_empty() && !node.has_authorizer {
        obstacles.push(no_authorizer(node.node_id));
    }
    if node.is_broker {
        obstacles.extend(weaker_listeners(kafka, node));
        obstacles.extend(only_dynamic(kafka, node));
        obstacles.extend(missing_directories(kafka, node));
    }
    Findings { obstacles, losses: Vec::new() }
}

pub(crate) fn no_authorizer(node: BrokerId) -> String {
    format!(
        "the cluster has ACLs, but node {node} has no authorizer, so it would be open: set \
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, and authorizer.log.only=true if \
         it is meant to be open"
    )
}

fn weaker_listeners(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Vec<String> {
    let name = |code: i16| usize::try_from(code).ok().and_then(|code| PROTOCOLS.get(code)).unwrap_or(&"unknown");
    let registered = kafka.brokers.get(&node.node_id).map_or(&[][..], |broker| &broker.end_points);
    let was_closed = registered.iter().all(|endpoint| endpoint.security_protocol != 0) && !registered.is_empty();
    let weaker = node.listeners.iter().filter_map(|&(listener, now)| {
        let before = registered.iter().find(|endpoint| endpoint.name.eq_ignore_ascii_case(listener));
        let before = match before.map(|endpoint| endpoint.security_protocol) {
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

/// Protective settings that were altered under Kafka, and that only the file can have here.
fn only_dynamic(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Option<String> {
    let layer = |name: String, scope| {
        let settings = kafka.configs.get(&(ConfigResourceType::Broker.code(), Str::from(name)));
        settings.into_iter().flatten().map(move |(key, value)| (key.as_str(), (value, scope)))
    };
    let layers = layer(String::new(), BrokerConfigScope::Cluster)
        .chain(layer(node.node_id.to_string(), BrokerConfigScope::Broker));
    let in_force: std::collections::BTreeMap<_, _> = layers.collect();
    let lost = in_force.into_iter().filter(|(key, (value, scope))| {
        // The file's value has been resolved.
        let is_same = |given: &String| given.trim() == value.trim() || value.contains("${");
        is_protective(key)
            && DynamicBrokerConfig::validate(key, value, *scope).is_err()
            && !node.file.get(*key).is_some_and(is_same)
    });
    let keys: Vec<&str> = lost.map(|(key, _)| key).collect();
    (!keys.is_empty()).then(|| {
        format!(
            "kafka-configs has set {} for broker {}, which only its file can do here: write the same into server.properties",
            listed(keys),
            node.node_id
        )
    })
}

fn missing_directories(kafka: &KafkaMetadata, node: &NodeFacts<'_>) -> Option<String> {
    let registered = &kafka.brokers.get(&node.node_id)?.log_dirs;
    let missing: Vec<_> = registered.iter().filter(|id| !node.directories.contains(&DirectoryId(**id))).collect();
    (!missing.is_empty()).then(|| {
        format!(
            "under Kafka this broker had a directory with directory.id={}, which is not in log.dirs: mount it or add it; if \
             it is lost, start and stop Kafka once without it",
            listed(missing)
        )
    })
}

/// The settings that the file does not have, and whose default differs from this Kafka's: name, ours,
/// and Kafka's.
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

//! Imports dynamic settings. Unknown settings are kept, so that a rollback restores them for Kafka.

use std::collections::BTreeMap;

use raftsman_metadata::{ConfigResource, ConfigResourceType, MetadataRecord, StaticSettings};
use raftsman_settings::{
    BrokerConfigScope, ConfigKey, DynamicBrokerConfig, GroupSettings, InvalidConfig, MetricsSubscription, TopicConfig,
    node, retention, topic,
};
use raftsman_types::listed;

use super::Import;
use crate::findings::MAX_NAMED;
use crate::kraft::{KafkaMetadata, level};
use crate::topic_defaults::is_ignored_by_kafka;

/// Settings for which Kafka 3 allows smaller values than Raftsman. An invalid value is dropped, because using the
/// default loses no data.
const SIZES: [&str; 2] = [topic::SEGMENT_BYTES.name(), topic::SEGMENT_INDEX_BYTES.name()];

/// The common suffix of a topic setting and a broker setting that Kafka 4 ignores. Raftsman would apply them again.
pub(crate) const RETIRED_IN_KAFKA_4: &str = "message.timestamp.difference.max.ms";

/// The topic of the schema registry.
const SCHEMAS_TOPIC: &str = "_schemas";

/// What becomes of a setting, if it does not simply work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    WithoutEffect,
    LeftOut,
    Tiered,
    Rejected,
}

/// Whether a broker setting is security-related, which means that it controls who may connect.
pub(crate) fn is_protective(key: &str) -> bool {
    let words = ["ssl", "sasl", "listeners", "security", "principal"];
    key.split('.').any(|word| words.contains(&word))
}

impl Import {
    pub(super) fn add_settings(&mut self, kafka: &KafkaMetadata) {
        // A Kafka cluster may have its own tool that replaces lost brokers.
        let (key, value) = (node::BALANCER_LOST_BROKER_TIMEOUT_MS.name().into(), Some("-1".into()));
        self.add(MetadataRecord::SetConfig { resource: ConfigResource::cluster(), key, value });
        let mut affected: BTreeMap<(Fate, &str, String), Vec<String>> = BTreeMap::new();
        for ((code, name), settings) in &kafka.configs {
            let Some(resource_type) = ConfigResourceType::from_code(*code) else {
                self.findings.losses.push(format!("the settings of {name}, a resource of the unknown type {code}"));
                continue;
            };
            let resource = ConfigResource { resource_type, name: name.as_str().into() };
            for (key, value) in settings {
                let is_retired = key.ends_with(RETIRED_IN_KAFKA_4) && kafka.metadata_version() >= level::KAFKA_4;
                let fate = match is_retired {
                    true => Some((Fate::LeftOut, "Kafka 4 ignores it".to_owned())),
                    false => fate(&resource, key, value),
                };
                if fate.as_ref().is_none_or(|(fate, _)| *fate == Fate::WithoutEffect) {
                    let (key, value) = (key.as_str().into(), Some(retention::normalized(key, value).into()));
                    self.add(MetadataRecord::SetConfig { resource: resource.clone(), key, value });
                }
                if let Some((fate, why)) = fate {
                    affected.entry((fate, key, why)).or_default().push(named(&resource));
                }
            }
        }
        for ((fate, key, why), resources) in affected {
            let (resources, losses) = (listed(resources, MAX_NAMED), &mut self.findings.losses);
            match fate {
                Fate::WithoutEffect => losses.push(format!("{key} of {resources} is kept, but has no effect")),
                Fate::LeftOut => losses.push(format!("{key} of {resources} is left out: {why}")),
                Fate::Tiered => self.reject(format!(
                    "tiered storage is on for {resources}, and the remote records could not be read: turn it off under \
                     Kafka, or copy with raftsman link"
                )),
                Fate::Rejected => {
                    self.reject(format!("{key} of {resources} cannot be migrated ({why}): change it under Kafka"))
                }
            }
        }
    }

    /// Rejects the migration if topics use schema validation but the cluster has no usable `_schemas` topic. That can
    /// happen because Confluent's brokers may use a registry that stores its schemas elsewhere.
    pub(super) fn check_schema_validation(&mut self) {
        let image = &self.image;
        let validating =
            listed(image.topic_ids.keys().filter(|topic| image.schema_validation(topic).is_some()), MAX_NAMED);
        if validating.is_empty() {
            return;
        }
        // Ignore the defaults in `server.properties`, because they may differ between nodes.
        let settings = image.topic_config(SCHEMAS_TOPIC, None, &StaticSettings::new());
        let turn_off = "turn it off under Kafka, and on again when the schemas are here";
        let (fault, remedy) = match image.topic_by_name(SCHEMAS_TOPIC).map(|topic| topic.partitions.len()) {
            None => (format!("the cluster has no topic {SCHEMAS_TOPIC}"), turn_off),
            Some(1) if settings.is_ok_and(|settings| !settings.cleanup_policy.delete) => return,
            Some(1) => (format!("records of {SCHEMAS_TOPIC} can expire"), "give it cleanup.policy=compact under Kafka"),
            Some(count) => (format!("{SCHEMAS_TOPIC} has {count} partitions instead of one"), turn_off),
        };
        self.reject(format!(
            "schema validation is on for {validating}, but {fault}, so all records would be rejected: {remedy}"
        ));
    }
}

/// Returns what happens to a setting and why, or `None` if the setting works unchanged. The reason never includes a
/// value that may be a password.
fn fate(resource: &ConfigResource, key: &str, value: &str) -> Option<(Fate, String)> {
    let (known, checked) = match resource.resource_type {
        ConfigResourceType::Topic => (TopicConfig::key(key), TopicConfig::validate(key, value)),
        ConfigResourceType::Group => (GroupSettings::key(key), GroupSettings::validate(key, value)),
        ConfigResourceType::ClientMetrics => (MetricsSubscription::key(key), MetricsSubscription::validate(key, value)),
        ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => return fate_on_broker(resource, key, value),
    };
    match (known, checked) {
        _ if key == topic::REMOTE_STORAGE_ENABLE.name() && topic::REMOTE_STORAGE_ENABLE.parse(value) != Some(false) => {
            Some((Fate::Tiered, String::new()))
        }
        (Some(known), Ok(())) if known.has_effect => None,
        (None, _) | (_, Ok(())) => Some((Fate::WithoutEffect, String::new())),
        (_, Err(error)) if resource.resource_type == ConfigResourceType::Topic && !SIZES.contains(&key) => {
            Some((Fate::Rejected, error.to_string()))
        }
        (_, Err(error)) => Some((Fate::LeftOut, error.to_string())),
    }
}

/// Like `fate`, for a broker setting. If a security-related setting is dropped here, `check_node` ensures that
/// `server.properties` has it.
fn fate_on_broker(resource: &ConfigResource, key: &str, value: &str) -> Option<(Fate, String)> {
    let scope = if resource.name.is_empty() { BrokerConfigScope::Cluster } else { BrokerConfigScope::Broker };
    let deletes = TopicConfig::defaulted_by(key).is_some() && (key.contains("retention") || key.contains("clean"));
    match DynamicBrokerConfig::validate(key, value, scope) {
        _ if is_ignored_by_kafka(key) => Some((Fate::LeftOut, "Kafka reads it only from its file".to_owned())),
        Ok(()) => {
            let known = ConfigKey::overridden(key).or_else(|| ConfigKey::of_node(key));
            known.is_none_or(|known| !known.has_effect).then(|| (Fate::WithoutEffect, String::new()))
        }
        Err(error @ InvalidConfig::MissingProtection { .. }) => Some((Fate::Rejected, error.to_string())),
        Err(error) if deletes => Some((Fate::Rejected, error.to_string())),
        Err(InvalidConfig::InvalidValue { reason, .. }) => Some((Fate::LeftOut, reason)),
        Err(_) => Some((Fate::LeftOut, "only server.properties can set it".to_owned())),
    }
}

fn named(resource: &ConfigResource) -> String {
    let name = &resource.name;
    match resource.resource_type {
        ConfigResourceType::Topic => format!("topic {name}"),
        ConfigResourceType::Group => format!("group {name}"),
        ConfigResourceType::ClientMetrics => format!("subscription {name}"),
        _ if name.is_empty() => "all brokers".to_owned(),
        _ => format!("broker {name}"),
    }
}

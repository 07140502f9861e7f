//! Dynamic broker settings that Kafka reads differently. Most are defaults of topic settings.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{ConfigSource, MetadataImage, Settings, StaticSettings};
use raftsman_settings::{ConfigKey, TopicConfig, node, retention, topic};
use raftsman_types::{BrokerId, is_internal_topic};

use crate::Findings;

/// The topic settings that decide which records are deleted.
const RETENTION_KEYS: [&ConfigKey; 5] = [
    topic::CLEANUP_POLICY.key(),
    topic::DELETE_RETENTION_MS.key(),
    topic::MIN_COMPACTION_LAG_MS.key(),
    topic::RETENTION_BYTES.key(),
    topic::RETENTION_MS.key(),
];

const STATIC_IN_KAFKA: [&str; 2] =
    [node::TRANSACTIONAL_ID_EXPIRATION_MS.name(), node::OFFSETS_RETENTION_MINUTES.name()];

/// Whether Kafka ignores a dynamic broker setting. Kafka applies a dynamic topic default only under its primary name:
/// `log.retention.ms`, but not `log.retention.hours`.
pub(crate) fn is_ignored_by_kafka(name: &str) -> bool {
    STATIC_IN_KAFKA.contains(&name)
        || TopicConfig::defaulted_by(name).is_some_and(|key| key.synonyms.iter().skip(1).any(|it| it.name == name))
}

/// Rewrites the dynamic settings of one broker, or the cluster-wide ones, so that they have the same effect under
/// Kafka. If Kafka rejects a single value, it ignores all of these settings, including the retention.
pub(crate) fn convert_for_kafka(settings: &mut Settings, findings: &mut Findings) {
    for name in STATIC_IN_KAFKA {
        if let Some(value) = settings.remove(name) {
            findings.losses.push(format!("{name}={value} is left out: write it into Kafka's server.properties"));
        }
    }
    for key in TopicConfig::KEYS {
        let set: Vec<_> = key.synonyms.iter().filter_map(|it| Some((it, settings.remove(it.name)?))).collect();
        let (Some((synonym, stored)), Some(first)) = (set.first(), key.synonyms.first()) else { continue };
        let name = synonym.name;
        // Kafka compares these with the retention in each broker's file, which is unknown here.
        if [node::LOG_LOCAL_RETENTION_MS.name(), node::LOG_LOCAL_RETENTION_BYTES.name()].contains(&name) {
            findings.losses.push(format!("the setting {name} is left out: no topic is tiered"));
            continue;
        }
        let is_valid = retention::check_default(name, stored).is_ok();
        let value = if is_valid { stored } else { retention::UNLIMITED };
        let value = synonym.scaled(value).unwrap_or_else(|| key.kind.canonical(value));
        if name != first.name || !is_valid {
            findings.losses.push(format!("{name}={stored} becomes {}={value}: Kafka would ignore it", first.name));
        }
        settings.insert(first.name.into(), value.into());
    }
}

/// Returns each topic with the retention settings that it inherits from dynamic defaults. A rollback writes them to the
/// topic, because Kafka ignores all dynamic defaults if it rejects one, and not all of its rules can be checked here.
pub(crate) fn inherited_retention(image: &MetadataImage, findings: &mut Findings) -> Vec<(Arc<str>, Settings)> {
    let (mut topics, mut written) = (Vec::new(), BTreeSet::new());
    for topic in image.topics.values().filter(|topic| !is_internal_topic(&topic.name)) {
        let brokers = BTreeSet::from_iter(topic.partitions.values().flat_map(|it| it.replicas.iter().copied()));
        let mut settings = Settings::default();
        for key in RETENTION_KEYS {
            if let Some(value) = dynamic_default(image, &topic.name, key, &brokers) {
                settings.insert(key.name.into(), value);
                written.insert(key.name);
            }
        }
        if !settings.is_empty() {
            topics.push((topic.name.clone(), settings));
        }
    }
    findings.losses.extend(written.iter().map(|name| {
        format!("the dynamic default of {name} is written to the existing topics, which then no longer follow it")
    }));
    topics
}

/// The value that keeps the most records, if the topic inherits a dynamic default on each of its brokers. Otherwise
/// the topic has its own value, or one broker already applies that of `server.properties`.
fn dynamic_default(
    image: &MetadataImage,
    topic: &str,
    key: &ConfigKey,
    brokers: &BTreeSet<BrokerId>,
) -> Option<Arc<str>> {
    let on_broker = |broker: &BrokerId| {
        let layers = image.topic_setting_layers(topic, key, Some(*broker), &StaticSettings::new());
        let layer = layers.first().filter(|it| it.source.is_dynamic() && it.source != ConfigSource::TopicConfig)?;
        Some(layer.topic_value())
    };
    // A negative number means unlimited. The only value that is not a number is the cleanup policy.
    let kept = |value: &Arc<str>| match value.parse::<i64>() {
        Ok(number) => u64::try_from(number).unwrap_or(u64::MAX),
        Err(_) => u64::from(!value.contains("delete")),
    };
    brokers.iter().map(on_broker).collect::<Option<Vec<_>>>()?.into_iter().max_by_key(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dynamic_expiration_is_reported_instead_of_exported() {
        let (mut settings, mut findings) = (Settings::default(), Findings::default());
        settings.insert("offsets.retention.minutes".into(), "60".into());
        convert_for_kafka(&mut settings, &mut findings);
        assert!(settings.is_empty() && findings.losses[0].starts_with("offsets.retention.minutes=60 is left out"));
    }
}

//! Dynamic broker settings that are defaults of topic settings, where Kafka reads them differently.

use raftsman_metadata::Settings;
use raftsman_settings::{TopicConfig, node, retention};

use crate::Findings;

/// Kafka applies a dynamic default only under its first name: `log.retention.ms`, but not
/// `log.retention.hours`.
pub(crate) fn is_ignored_by_kafka(name: &str) -> bool {
    TopicConfig::defaulted_by(name).is_some_and(|key| key.synonyms.iter().skip(1).any(|it| it.name == name))
}

/// Rewrites the settings of one broker, or of all, so that they have the same effect under Kafka.
/// A single value that Kafka rejects makes it ignore all of them, including the retention.
pub(crate) fn convert_for_kafka(settings: &mut Settings, findings: &mut Findings) {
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

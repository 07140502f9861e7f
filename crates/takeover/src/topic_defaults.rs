//! Dynamic broker settings that Kafka reads differently. Most are defaults of topic settings.

use raftsman_metadata::Settings;
use raftsman_settings::{TopicConfig, node, retention};

use crate::Findings;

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

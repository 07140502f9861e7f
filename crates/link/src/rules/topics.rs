//! Which topics, groups and topic settings a link copies.

use raftsman_metadata::{ConfigResource, LinkSettings, MetadataImage, Mirror, NamePattern, NoteKind, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{SourceConfig, SourceTopic};
use raftsman_protocol::messages::describe_configs::DescribeConfigsResourceResult;
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_settings::{Copied, TopicConfig, retention, topic};
use raftsman_types::is_internal_topic;

use super::note;
use crate::error::SettingsError;

pub const SCHEMAS_TOPIC: &str = "_schemas";

/// How Kafka Streams names its repartition topics, including those of foreign-key joins.
const REPARTITION_SUFFIXES: [&str; 3] =
    ["-repartition", "-subscription-registration-topic", "-subscription-response-topic"];

/// The `config_source` that DescribeConfigs reports for a topic-level override.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;

pub struct Selection {
    topics: Option<NamePattern>,
    groups: Option<NamePattern>,
    excluded_topics: Option<NamePattern>,
    excluded_groups: Option<NamePattern>,
    skips_schemas: bool,
}

impl Selection {
    pub fn of(settings: &LinkSettings) -> Result<Selection, SettingsError> {
        let compile = |pattern: &str| {
            let compiled = (!pattern.is_empty()).then(|| NamePattern::new(pattern)).transpose();
            compiled.map_err(|why| SettingsError::InvalidPattern { pattern: pattern.to_owned(), why })
        };
        Ok(Selection {
            topics: compile(&settings.topic_pattern)?,
            groups: compile(&settings.group_pattern)?,
            excluded_topics: compile(&settings.excluded_topics)?,
            excluded_groups: compile(&settings.excluded_groups)?,
            skips_schemas: settings.skips_schemas,
        })
    }

    /// Whether the topic is in scope. An excluded topic is still in scope.
    pub fn has_topic(&self, name: &str) -> bool {
        match name {
            SCHEMAS_TOPIC => !self.skips_schemas,
            "__remote_log_metadata" => false,
            _ => !is_internal_topic(name) && self.topics.as_ref().is_none_or(|pattern| pattern.matches(name)),
        }
    }

    pub fn excludes_topic(&self, name: &str) -> bool {
        (name == SCHEMAS_TOPIC && self.skips_schemas)
            || self.excluded_topics.as_ref().is_some_and(|it| it.matches(name))
    }

    pub fn excludes_group(&self, id: &str) -> bool {
        self.excluded_groups.as_ref().is_some_and(|pattern| pattern.matches(id))
    }

    pub fn has_group(&self, id: &str) -> bool {
        self.groups.as_ref().is_none_or(|pattern| pattern.matches(id))
    }
}

/// The settings of a mirror topic. A note lists the source topic's own settings that are left out.
pub fn copied_settings(
    name: &str,
    source: &[DescribeConfigsResourceResult],
    notes: &mut Vec<LinkNote>,
) -> Vec<SourceConfig> {
    let (mut copied, mut skipped) = (Vec::<SourceConfig>::new(), Vec::new());
    for entry in source {
        let rule = TopicConfig::key(&entry.name).map(|key| key.handling.copied);
        let is_relevant = entry.config_source == DYNAMIC_TOPIC_CONFIG
            || matches!(rule, Some(Copied::Effective | Copied::EffectiveOr(_)));
        let Some(value) = entry.value.as_deref().filter(|_| is_relevant) else { continue };
        let value = retention::normalized(&entry.name, value);
        if Mirror::follows_setting(&entry.name) && TopicConfig::validate(&entry.name, value).is_ok() {
            copied.push(SourceConfig { key: entry.name.detached(), value: Str::copy_from(value) });
        } else {
            skipped.push(format!("{}={value}", entry.name));
        }
    }
    // If the cleanup policy is unknown, retention limits could delete the records of a compacted topic.
    if !copied.iter().any(|it| it.key == topic::CLEANUP_POLICY.name()) {
        copied.retain(|it| !it.key.starts_with("retention."));
    }
    for key in TopicConfig::KEYS {
        if let Copied::EffectiveOr(fallback) = key.handling.copied
            && !copied.iter().any(|it| it.key == key.name)
        {
            copied.push(SourceConfig { key: key.name.into(), value: fallback.into() });
        }
    }
    if !skipped.is_empty() {
        notes.push(note(NoteKind::Setting, name, &format!("Not copied: {}", skipped.join(", "))));
    }
    copied
}

/// Whether a mirror topic has all partitions and settings of its source.
pub fn is_aligned(image: &MetadataImage, topic: &TopicImage, source: &SourceTopic) -> bool {
    let stored = image.configs.get(&ConfigResource::topic(topic.name.clone())).cloned().unwrap_or_default();
    topic.partitions.len() as i32 >= source.partitions
        && stored.keys().filter(|key| Mirror::follows_setting(key)).count() == source.configs.len()
        && source.configs.iter().all(|it| stored.get(&*it.key).is_some_and(|value| it.value == **value))
}

pub fn is_compacted(image: &MetadataImage, name: &str) -> bool {
    image.topic_setting(name, topic::CLEANUP_POLICY).is_some_and(|policy| policy.compact)
}

/// Whether only an application deletes the topic's records, after it has processed them. Kafka Streams
/// purges its repartition topics every 30 seconds, so a copy cannot expect to see every record.
pub fn is_purged(image: &MetadataImage, name: &str) -> bool {
    let is_unlimited = |limit| image.topic_setting(name, limit).is_some_and(|it| it < 0 || it == i64::MAX);
    let has_no_retention = is_unlimited(topic::RETENTION_MS) && is_unlimited(topic::RETENTION_BYTES);
    !is_compacted(image, name) && (has_no_retention || REPARTITION_SUFFIXES.iter().any(|it| name.ends_with(it)))
}

/// How long a copy may be behind before it can miss tombstones. `None` if that is not checked.
pub fn tombstone_retention_ms(image: &MetadataImage, name: &str, mirror: &Mirror) -> Option<i64> {
    let retention =
        image.topic_setting(name, topic::DELETE_RETENTION_MS).or(topic::DELETE_RETENTION_MS.default_value());
    retention.filter(|_| is_compacted(image, name) && !mirror.accepts_gaps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effective_retention_and_overrides_are_copied() {
        let source = [
            ("cleanup.policy", "compact", 4),
            ("retention.ms", "5", 4),
            ("segment.ms", "6", 4),
            ("compression.type", "lz4", 1),
            ("min.insync.replicas", "3", 1),
            ("vendor.option", "x", 1),
        ];
        let source = source.map(|(name, value, config_source)| DescribeConfigsResourceResult {
            name: name.into(),
            value: Some(value.into()),
            config_source,
            ..Default::default()
        });
        let mut notes = Vec::new();
        let mut copy = |source| {
            Vec::from_iter(copied_settings("t", source, &mut notes).iter().map(|it| format!("{}={}", it.key, it.value)))
        };
        assert_eq!(
            copy(&source[..]),
            ["cleanup.policy=compact", "retention.ms=5", "compression.type=lz4", "retention.bytes=-1"]
        );
        assert_eq!(copy(&source[1..2]), ["cleanup.policy=delete", "retention.bytes=-1", "retention.ms=-1"]);
        assert_eq!(notes, [note(NoteKind::Setting, "t", "Not copied: min.insync.replicas=3, vendor.option=x")]);
    }
}

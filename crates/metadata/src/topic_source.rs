//! The source of a new topic's initial records: a deleted topic or a backup.
//!
//! Tools reach the controller only through the Kafka protocol, so they pass the source in CreateTopics,
//! as topic settings with the prefix `raftsman.source.`. Kafka and earlier releases reject these
//! settings as unknown, so they never create an empty topic instead.

use std::collections::BTreeMap;
use std::str::FromStr;

use raftsman_types::{LeaderEpoch, TopicId};

use crate::{RemoteLog, RemoteLogUse};

const PREFIX: &str = "raftsman.source.";
const USAGES: [(RemoteLogUse, &str); 3] =
    [(RemoteLogUse::Backup, "backup"), (RemoteLogUse::Tiered, "tiered"), (RemoteLogUse::Restoring, "restoring")];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicSource {
    /// Undelete the deleted topic with this ID.
    Deleted(TopicId),
    Backup(RestoredTopic),
}

/// A topic to restore from a backup. Its objects are already under this cluster's prefix in object storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredTopic {
    pub topic_id: TopicId,
    /// After the restore, the controller allocates no producer ID below this value.
    pub next_producer_id: i64,
    /// All partitions, in order.
    pub partitions: Vec<RestoredPartition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredPartition {
    /// The leader epoch with which the restored partition is created.
    pub leader_epoch: LeaderEpoch,
    /// The partition's remote log. Its `version` is not passed in the topic settings, so parsing sets it to 1.
    pub log: Option<RemoteLog>,
}

impl TopicSource {
    /// The resource type with which DescribeConfigs lists the deleted topics. It does not collide with Kafka's resource
    /// types, which are powers of two.
    pub const DELETED_TOPICS_RESOURCE_TYPE: i8 = 100;

    /// Whether a config key in a CreateTopics request describes the topic's source rather than a topic setting.
    pub fn is_key(key: &str) -> bool {
        key.starts_with(PREFIX)
    }

    /// The entries to add to the topic's settings in CreateTopics.
    pub fn to_entries(&self) -> Vec<(String, String)> {
        let entry = |key: &str, value: String| (format!("{PREFIX}{key}"), value);
        match self {
            TopicSource::Deleted(topic_id) => vec![entry("deleted", topic_id.to_string())],
            TopicSource::Backup(topic) => {
                let first = entry("backup", format!("{} {}", topic.topic_id, topic.next_producer_id));
                let partitions = topic.partitions.iter().enumerate();
                let partitions = partitions.map(|(index, partition)| entry(&index.to_string(), partition.to_text()));
                std::iter::once(first).chain(partitions).collect()
            }
        }
    }

    /// Parses the source from a new topic's settings. Returns `None` if they name no source.
    ///
    /// # Errors
    /// The entries are not in the format that [`TopicSource::to_entries`] produces.
    pub fn from_entries<'a>(entries: impl Iterator<Item = (&'a str, &'a str)>) -> Result<Option<TopicSource>, String> {
        let own: BTreeMap<&str, &str> =
            entries.filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value))).collect();
        if own.is_empty() {
            return Ok(None);
        }
        let malformed = || format!("The entries {PREFIX}* are malformed. They are for Raftsman's own tools.");
        TopicSource::parse(&own).map(Some).ok_or_else(malformed)
    }

    fn parse(entries: &BTreeMap<&str, &str>) -> Option<TopicSource> {
        if let Some(id) = entries.get("deleted").filter(|_| entries.len() == 1) {
            return Some(TopicSource::Deleted(TopicId(id.parse().ok()?)));
        }
        let (id, next_producer_id) = entries.get("backup")?.split_once(' ')?;
        let partition = |index: usize| RestoredPartition::parse(entries.get(index.to_string().as_str())?);
        Some(TopicSource::Backup(RestoredTopic {
            topic_id: TopicId(id.parse().ok()?),
            next_producer_id: next_producer_id.parse().ok()?,
            partitions: (0..entries.len() - 1).map(partition).collect::<Option<_>>()?,
        }))
    }
}

impl RestoredPartition {
    fn to_text(&self) -> String {
        let epoch = self.leader_epoch;
        let Some(log) = &self.log else { return epoch.to_string() };
        let RemoteLog { version: _, usage, start, end, last_epoch, bytes, max_timestamp, manifest } = log;
        let usage = USAGES.iter().find(|(known, _)| known == usage).map_or("", |(_, word)| word);
        let manifest = manifest.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        format!("{epoch} {usage} {start} {end} {last_epoch} {bytes} {max_timestamp}{manifest}")
    }

    fn parse(text: &str) -> Option<RestoredPartition> {
        fn number<'a, T: FromStr>(words: &mut impl Iterator<Item = &'a str>) -> Option<T> {
            words.next()?.parse().ok()
        }
        let words = &mut text.splitn(8, ' ');
        let leader_epoch = LeaderEpoch(number(words)?);
        let Some(usage) = words.next() else { return Some(RestoredPartition { leader_epoch, log: None }) };
        let log = RemoteLog {
            version: 1,
            usage: USAGES.iter().find(|(_, word)| *word == usage)?.0,
            start: number(words)?,
            end: number(words)?,
            last_epoch: LeaderEpoch(number(words)?),
            bytes: number(words)?,
            max_timestamp: number(words)?,
            manifest: words.next().map(Into::into),
        };
        Some(RestoredPartition { leader_epoch, log: Some(log) })
    }
}

//! Brings a group's offsets in line with its topics, after they were deleted, undeleted, recreated or expanded.
//!
//! A consumer without an offset applies `auto.offset.reset`, which by default skips all existing records. So a group
//! that has offsets in a topic gets offset 0 for each partition that is created later under the topic's name. Each
//! offset stores the topic's id and partition count, so a coordinator can also decide this after a change that it missed.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{MetadataImage, RemoteLogUse, TopicImage, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_protocol::redrive::JOURNAL_SUFFIX;
use raftsman_types::{TopicId, Uuid, WallTime};

use super::pending_offsets_of;
use crate::groups::{Record, Stored};
use crate::runtime::may_write_tags;

/// The topic that a name stood for at some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KnownTopic {
    pub id: Uuid,
    pub partition_count: i32,
}

impl KnownTopic {
    pub fn named(image: &MetadataImage, name: &str) -> Option<KnownTopic> {
        image.topic_by_name(name).map(|topic| KnownTopic { id: topic.id.0, partition_count: partition_count(topic) })
    }
}

/// Topic names to check, each with its topic before the change if the coordinator saw one. That topic stands in for
/// offsets that have no topic id or partition count, such as those that Kafka wrote.
pub(crate) type ChangedTopics = BTreeMap<Str, Option<KnownTopic>>;

pub(super) fn partition_count(topic: &TopicImage) -> i32 {
    i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)
}

/// Whether the offsets of a topic are kept when it loses its name, because it can be undeleted or already was.
pub(super) fn is_recoverable(image: &MetadataImage, topic_id: Uuid) -> bool {
    let id = TopicId(topic_id);
    let exists = image.deleted_topics.contains_key(&id) || image.topic(id).is_some();
    exists && features::has_hidden_offsets(image) && may_write_tags(image)
}

/// Returns the records that hide a group's offsets of deleted topics, restore those of undeleted topics, remove those
/// of expired topics, and start new partitions at offset 0. If a failover cuts the records short, the next coordinator
/// decides the rest.
pub(crate) fn decide_topic_changes(
    stored: &Stored,
    image: &MetadataImage,
    now: WallTime,
    group: &Str,
    changed: &ChangedTopics,
) -> Vec<Record> {
    let hidden = stored.state().hidden_offsets().of(group);
    let hidden = hidden.map(|(topic_id, partition, value)| ((topic_id, partition), value)).collect();
    let mut draft = Draft {
        stored,
        image,
        group,
        changed,
        hidden,
        replaced: BTreeMap::new(),
        restored: BTreeMap::new(),
        records: Vec::new(),
    };
    changed.keys().for_each(|name| draft.hide(name));
    draft.resolve_hidden(now);
    // The offsets of a redrive's journal are no positions.
    if !group.ends_with(JOURNAL_SUFFIX) {
        let names = changed.keys().chain(draft.replaced.keys()).chain(draft.restored.keys());
        BTreeSet::from_iter(names.cloned()).iter().for_each(|name| draft.start_new_partitions(name));
    }
    draft.records
}

struct Draft<'a> {
    stored: &'a Stored,
    image: &'a MetadataImage,
    group: &'a Str,
    changed: &'a ChangedTopics,
    /// The hidden offsets by topic id and partition, including those that this draft hides.
    hidden: BTreeMap<(Uuid, i32), &'a OffsetCommitValue>,
    /// The names of deleted topics in which the group has offsets, each with the time of the newest commit.
    replaced: BTreeMap<Str, i64>,
    restored: BTreeMap<Str, BTreeMap<i32, OffsetCommitValue>>,
    records: Vec<Record>,
}

impl<'a> Draft<'a> {
    fn offsets(&self, name: &str) -> Option<&'a BTreeMap<i32, OffsetCommitValue>> {
        self.stored.state().group(self.group)?.offsets.get(name)
    }

    fn before(&self, name: &str) -> Option<KnownTopic> {
        self.changed.get(name).copied().flatten()
    }

    /// Returns the id of an offset's topic, unless that topic still has the name or is unknown.
    fn former_topic(&self, name: &str, value: &OffsetCommitValue) -> Option<Uuid> {
        let id = if value.topic_id.is_zero() { self.before(name)?.id } else { value.topic_id };
        self.image.topic_by_name(name).is_none_or(|topic| topic.id.0 != id).then_some(id)
    }

    fn hide(&mut self, name: &Str) {
        for (partition, value) in self.offsets(name).into_iter().flatten() {
            let Some(topic_id) = self.former_topic(name, value) else { continue };
            self.note_replaced(name, value);
            if is_recoverable(self.image, topic_id) {
                self.hidden.insert((topic_id, *partition), value);
                self.write_hidden(topic_id, *partition, Some(value.clone()));
                self.records.push(offset_tombstone(self.group, name, *partition));
            }
        }
    }

    fn note_replaced(&mut self, name: &Str, value: &OffsetCommitValue) {
        let newest_ms = self.replaced.entry(name.clone()).or_default();
        *newest_ms = value.commit_timestamp.max(*newest_ms);
    }

    /// Restores the hidden offsets of undeleted topics, and removes those of expired topics.
    fn resolve_hidden(&mut self, now: WallTime) {
        let image = self.image;
        for ((topic_id, partition), value) in std::mem::take(&mut self.hidden) {
            if let Some(deleted) = image.deleted_topics.get(&TopicId(topic_id)) {
                self.note_replaced(&Str::copy_from(&deleted.topic.name), value);
                continue;
            }
            if let Some(topic) = image.topic(TopicId(topic_id)) {
                // The retention restarts, because the group's own record may have expired without the offsets.
                let value = OffsetCommitValue { commit_timestamp: now.0, ..value.clone() };
                self.restore(Str::copy_from(&topic.name), partition, value);
            }
            self.write_hidden(topic_id, partition, None);
        }
    }

    fn restore(&mut self, name: Str, partition: i32, value: OffsetCommitValue) {
        let stored = self.offsets(&name).and_then(|offsets| offsets.get(&partition));
        if stored.is_none_or(|stored| self.former_topic(&name, stored).is_some()) {
            self.write(&name, partition, value.clone());
            self.restored.entry(name).or_default().insert(partition, value);
        }
    }

    fn start_new_partitions(&mut self, name: &Str) {
        let image = self.image;
        let Some(topic) = image.topic_by_name(name) else { return };
        let restored = self.restored.remove(name).unwrap_or_default();
        let is_current = |value: &OffsetCommitValue| self.former_topic(name, value).is_none();
        let stored = self.offsets(name).into_iter().flatten().filter(|(_, value)| is_current(value));
        let offsets: BTreeMap<&i32, &OffsetCommitValue> = stored.chain(&restored).collect();
        let pending =
            pending_offsets_of(self.stored, self.group).filter(|(_, of, _, value)| *of == name && is_current(value));
        let pending: BTreeMap<i32, &OffsetCommitValue> = pending.map(|(.., index, value)| (index, value)).collect();
        let values = Vec::from_iter(offsets.values().chain(pending.values()).copied());
        let Some((first, commit_timestamp)) = self.first_new_partition(topic, &values) else { return };
        let count = partition_count(topic);
        let mut written = Vec::new();
        for partition in (first..count).filter(|partition| !offsets.contains_key(partition)) {
            let mut value = OffsetCommitValue { commit_timestamp, ..OffsetCommitValue::default() };
            if may_write_tags(image) {
                value.topic_id = topic.id.0;
                // The count covers only the partitions so far, in case the later records are lost.
                value.partition_count = partition + 1;
            }
            written.push((partition, value));
        }
        // The other offsets get the new count too. Otherwise a start offset would return after its deletion.
        for (partition, value) in offsets.into_iter().filter(|(_, value)| first < count && value.partition_count > 0) {
            written.push((*partition, OffsetCommitValue { partition_count: count, ..value.clone() }));
        }
        // A write would cancel the offset that an open transaction has for the same partition.
        written.retain(|(partition, _)| !pending.contains_key(partition));
        written.into_iter().for_each(|(partition, value)| self.write(name, partition, value));
    }

    /// Returns the first partition that may be newer than `values`, the group's offsets in the topic. Also returns the
    /// commit time for the start offsets, with which they expire no later than the offsets that caused them.
    fn first_new_partition(&self, topic: &TopicImage, values: &[&OffsetCommitValue]) -> Option<(i32, i64)> {
        let Some(newest_ms) = values.iter().map(|value| value.commit_timestamp).max() else {
            return self.replaced.get(&*topic.name).filter(|_| began_empty(self.image, topic)).map(|ms| (0, *ms));
        };
        let before = self.before(&topic.name).filter(|before| before.id == topic.id.0);
        let counts = values.iter().map(|value| value.partition_count).chain(before.map(|it| it.partition_count));
        counts.max().filter(|count| *count > 0).map(|count| (count, newest_ms))
    }

    fn write(&mut self, name: &Str, partition: i32, value: OffsetCommitValue) {
        self.records.push(Record::Offset {
            group: self.group.clone(),
            topic: name.clone(),
            partition,
            value: Some(value),
        });
    }

    fn write_hidden(&mut self, topic_id: Uuid, partition: i32, value: Option<OffsetCommitValue>) {
        self.records.push(Record::HiddenOffset { group: self.group.clone(), topic_id, partition, value });
    }
}

/// Whether all records of a topic are newer than the topic. An undelete, a restore and a cluster link bring older
/// records, and also the groups' offsets.
pub(crate) fn began_empty(image: &MetadataImage, topic: &TopicImage) -> bool {
    let is_restored = image.remote_logs_of(topic.id).any(|(_, log)| log.usage != RemoteLogUse::Backup);
    !is_restored && !image.undeleted.contains_key(&topic.id) && !image.mirrors.contains_key(&topic.id)
}

pub(super) fn offset_tombstone(group: &Str, topic: &Str, partition: i32) -> Record {
    Record::Offset { group: group.clone(), topic: topic.clone(), partition, value: None }
}

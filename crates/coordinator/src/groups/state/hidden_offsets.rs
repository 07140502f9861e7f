use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_types::Uuid;

use super::footprint::{GROUP_BYTES, offset_bytes, topic_bytes};
use super::tally::{Delta, Tally};

/// The offsets of deleted topics that can be undeleted. They are keyed by topic id, so a new topic of the same name
/// does not overwrite them. They do not make a group exist.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HiddenOffsets {
    groups: BTreeMap<Str, GroupOffsets>,
    /// An index of (topic id, group id) pairs.
    readers: Tally<(Uuid, Str)>,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct GroupOffsets {
    offsets: BTreeMap<(Uuid, i32), OffsetCommitValue>,
    bytes: usize,
}

impl HiddenOffsets {
    pub(super) fn replay(&mut self, group: &Str, topic_id: Uuid, partition: i32, value: Option<&OffsetCommitValue>) {
        let stored = self.groups.entry(group.clone()).or_default();
        let before = stored.offsets.remove(&(topic_id, partition));
        stored.offsets.extend(value.map(|value| ((topic_id, partition), value.clone())));
        let reader = (topic_id, group.clone());
        let changes = [(before.as_ref(), Delta::Remove), (value, Delta::Add)];
        for (value, delta) in changes.into_iter().filter_map(|(value, delta)| Some((value?, delta))) {
            let had_topic = self.readers.count(&reader) > 0;
            self.readers.change([reader.clone()], delta);
            delta.apply(&mut stored.bytes, offset_bytes(&value.metadata));
            if had_topic != (self.readers.count(&reader) > 0) {
                delta.apply(&mut stored.bytes, topic_bytes(group, ""));
            }
        }
        if stored.offsets.is_empty() {
            self.groups.remove(group);
        }
    }

    /// The estimated memory of a group's hidden offsets.
    pub(super) fn bytes(&self, group: &str) -> usize {
        self.groups.get(group).map_or(0, |stored| GROUP_BYTES + group.len() + stored.bytes)
    }

    pub fn get(&self, group: &str, topic_id: Uuid, partition: i32) -> Option<&OffsetCommitValue> {
        self.groups.get(group)?.offsets.get(&(topic_id, partition))
    }

    /// Returns a group's hidden offsets as (topic id, partition, value).
    pub fn of<'a>(&'a self, group: &str) -> impl Iterator<Item = (Uuid, i32, &'a OffsetCommitValue)> + use<'a> {
        let offsets = self.groups.get(group).into_iter().flat_map(|stored| &stored.offsets);
        offsets.map(|((topic_id, partition), value)| (*topic_id, *partition, value))
    }

    pub fn groups(&self) -> impl Iterator<Item = &Str> {
        self.groups.keys()
    }

    /// The groups that have hidden offsets of a topic.
    pub fn readers_of(&self, topic_id: Uuid) -> impl Iterator<Item = &Str> {
        let readers = self.readers.keys_from((topic_id, Str::default()));
        readers.take_while(move |(of, _)| *of == topic_id).map(|(_, group)| group)
    }
}

//! The records of `__consumer_offsets`, and the state that results from replaying them. The logic that decides which
//! records to write is in the module of each group type.

pub mod consumer;
pub mod footprint;
mod hidden_offsets;
mod last_subscription;
mod members;
mod record;
pub mod share;
pub mod streams;
mod tally;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use raftsman_protocol::Str;
use raftsman_protocol::messages::group_metadata_record::GroupMetadataValue;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_types::Uuid;

use self::consumer::ConsumerGroup;
use self::footprint::{GROUP_BYTES, membership_bytes, offset_bytes, topic_bytes};
use self::hidden_offsets::HiddenOffsets;
use self::last_subscription::LastSubscription;
pub use self::record::{Record, RecordKey, Subject};
use self::share::ShareGroup;
use self::streams::StreamsGroup;
use self::tally::{Delta, Tally};
use super::consumer_protocol::{CONSUMER_PROTOCOL_TYPE, subscribed_topics};
use crate::runtime::{Budget, Record as _};

/// The result of replaying one `__consumer_offsets` partition. Only [`State::replay`] changes it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct State {
    groups: BTreeMap<Str, StoredGroup>,
    /// An index of (topic, group id) pairs, for groups that have offsets for the topic or whose topology reads it.
    readers: Tally<(Str, Str)>,
    hidden: HiddenOffsets,
    /// The estimated memory for each key other than offsets.
    record_bytes: HashMap<RecordKey, usize>,
}

/// The stored state of one group.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StoredGroup {
    /// Generation, members and assignments of a classic group.
    pub metadata: Option<GroupMetadataValue>,
    /// Members and assignments of a consumer group (KIP-848). `None` if the group has no consumer group records.
    pub consumer: Option<Box<ConsumerGroup>>,
    /// Members and assignments of a share group.
    pub share: Option<Box<ShareGroup>>,
    /// Topology, members and assignments of a streams group.
    pub streams: Option<Box<StreamsGroup>>,
    /// The group's committed offsets by topic and partition.
    pub offsets: BTreeMap<Str, BTreeMap<i32, OffsetCommitValue>>,
    pub(super) last_subscription: LastSubscription,
    pub(super) membership_bytes: usize,
    pub(super) offset_bytes: usize,
}

impl State {
    /// Applies a record. Cannot fail: a tombstone for an unknown key changes nothing.
    pub fn replay(&mut self, record: &Record) {
        let Subject::Members(group) = record.subject() else { return self.apply(record) };
        let ended = self.groups.get(&group).and_then(|stored| LastSubscription::ended_by(record, stored));
        self.apply(record);
        let after = membership_bytes(record);
        let before = match after {
            0 => self.record_bytes.remove(&record.key()),
            _ => self.record_bytes.insert(record.key(), after),
        };
        if let Some(stored) = self.groups.get_mut(&group) {
            stored.membership_bytes = (stored.membership_bytes + after).saturating_sub(before.unwrap_or(0));
            if stored.has_members() || !stored.is_managed() {
                stored.last_subscription = LastSubscription::default();
            } else if let Some(ended) = ended {
                stored.last_subscription = ended;
            }
        }
    }

    /// The estimated memory of a group that counts towards `budget`.
    pub(super) fn bytes(&self, group: &str, budget: Budget) -> usize {
        let part = |stored: &StoredGroup| match budget {
            Budget::Offsets => stored.offset_bytes,
            _ => stored.membership_bytes + stored.last_subscription.bytes(),
        };
        let visible = self.group(group).map(part).filter(|bytes| *bytes > 0);
        let hidden = if budget == Budget::Offsets { self.hidden.bytes(group) } else { 0 };
        visible.map_or(0, |bytes| GROUP_BYTES + group.len() + bytes) + hidden
    }

    fn apply(&mut self, record: &Record) {
        match record {
            Record::Offset { group, topic, partition, value: Some(value) } => {
                let stored = self.groups.entry(group.clone()).or_default();
                if !stored.offsets.contains_key(topic) {
                    stored.offset_bytes += topic_bytes(group, topic);
                    self.readers.change([(topic.clone(), group.clone())], Delta::Add);
                }
                let before = stored.offsets.entry(topic.clone()).or_default().insert(*partition, value.clone());
                stored.offset_bytes += offset_bytes(&value.metadata);
                stored.offset_bytes -= before.map_or(0, |before| offset_bytes(&before.metadata));
            }
            Record::Offset { group, topic, partition, value: None } => self.remove_offset(group, topic, *partition),
            Record::HiddenOffset { group, topic_id, partition, value } => {
                self.hidden.replay(group, *topic_id, *partition, value.as_ref());
            }
            Record::Group { group, value: Some(value) } => {
                self.groups.entry(group.clone()).or_default().metadata = Some(value.clone());
            }
            Record::Group { group, value: None } => {
                if let Some(stored) = self.groups.get_mut(group) {
                    stored.metadata = None;
                }
                self.remove_if_empty(group);
            }
            Record::Consumer { group, change } => {
                let stored = self.groups.entry(group.clone()).or_default();
                let consumer = stored.consumer.get_or_insert_default();
                consumer.replay(change);
                if **consumer == ConsumerGroup::default() {
                    stored.consumer = None;
                }
                self.remove_if_empty(group);
            }
            Record::Share { group, change } => {
                let stored = self.groups.entry(group.clone()).or_default();
                let share = stored.share.get_or_insert_default();
                share.replay(change);
                if **share == ShareGroup::default() {
                    stored.share = None;
                }
                self.remove_if_empty(group);
            }
            Record::Streams { group, change } => {
                let stored = self.groups.entry(group.clone()).or_default();
                let streams = stored.streams.get_or_insert_default();
                let mut count_inputs = |streams: &StreamsGroup, delta| {
                    if matches!(change, streams::Change::Topology(_)) {
                        let inputs = streams.input_topics().into_iter();
                        self.readers.change(inputs.map(|topic| (topic, group.clone())), delta);
                    }
                };
                count_inputs(streams, Delta::Remove);
                streams.replay(change);
                count_inputs(streams, Delta::Add);
                if **streams == StreamsGroup::default() {
                    stored.streams = None;
                }
                self.remove_if_empty(group);
            }
        }
    }

    fn remove_offset(&mut self, group: &Str, topic: &Str, partition: i32) {
        if let Some(stored) = self.groups.get_mut(group)
            && let Some(partitions) = stored.offsets.get_mut(topic)
        {
            stored.offset_bytes -= partitions.remove(&partition).map_or(0, |before| offset_bytes(&before.metadata));
            if partitions.is_empty() {
                stored.offsets.remove(topic);
                stored.offset_bytes -= topic_bytes(group, topic);
                self.readers.change([(topic.clone(), group.clone())], Delta::Remove);
            }
        }
        if let Some(stored) = self.groups.get_mut(group).filter(|stored| !stored.offsets.contains_key(topic)) {
            stored.last_subscription.remove(topic);
        }
        self.remove_if_empty(group);
    }

    fn remove_if_empty(&mut self, group: &Str) {
        if self.groups.get(group).is_some_and(|stored| !stored.is_managed() && stored.offsets.is_empty()) {
            self.groups.remove(group);
        }
    }

    pub fn group(&self, group: &str) -> Option<&StoredGroup> {
        self.groups.get(group)
    }

    pub fn hidden_offsets(&self) -> &HiddenOffsets {
        &self.hidden
    }

    /// All stored groups, ordered by name.
    pub fn groups(&self) -> impl Iterator<Item = (&Str, &StoredGroup)> {
        self.groups.iter()
    }

    /// Returns the stored groups in order of name, starting at `first`.
    pub(super) fn groups_from(&self, first: Str) -> impl Iterator<Item = (&Str, &StoredGroup)> {
        self.groups.range(first..)
    }

    /// The groups that have offsets of a topic, or whose topology reads it.
    pub(super) fn readers_of<'a>(&'a self, topic: &'a Str) -> impl Iterator<Item = (&'a Str, &'a StoredGroup)> {
        let readers = self.readers.keys_from((topic.clone(), Str::default())).take_while(move |(of, _)| of == topic);
        readers.filter_map(move |(_, group)| self.groups.get_key_value(group))
    }

    /// Returns the name and id of every topic with a committed offset. The id is `Uuid::ZERO` if the offset was
    /// committed without a topic id.
    pub fn topics(&self) -> BTreeSet<(Str, Uuid)> {
        let mut topics = BTreeSet::new();
        for stored in self.groups.values() {
            for (topic, partitions) in &stored.offsets {
                topics.extend(partitions.values().map(|value| (topic.clone(), value.topic_id)));
            }
        }
        topics
    }
}

impl StoredGroup {
    /// Whether the group has records other than offsets.
    pub fn is_managed(&self) -> bool {
        self.metadata.is_some() || self.consumer.is_some() || self.share.is_some() || self.streams.is_some()
    }

    /// Whether the group has members that commit offsets. The members of a classic group are included only once their
    /// rebalance has ended.
    pub fn has_members(&self) -> bool {
        self.metadata.as_ref().is_some_and(|group| !group.members.is_empty())
            || self.consumer.as_ref().is_some_and(|group| !group.is_empty())
            || self.streams.as_ref().is_some_and(|group| !group.is_empty())
    }

    /// The host and client ID of each member that commits offsets.
    pub fn member_clients(&self) -> impl Iterator<Item = (&str, &str)> {
        let classic = self.metadata.iter().flat_map(|group| &group.members).map(|it| (&it.client_host, &it.client_id));
        let consumers = self.consumer.iter().flat_map(|group| group.members()).flat_map(|(_, it)| &it.subscription);
        let streams = self.streams.iter().flat_map(|group| group.members()).flat_map(|(_, it)| &it.metadata);
        let all = classic.chain(consumers.map(|it| (&it.client_host, &it.client_id)));
        all.chain(streams.map(|it| (&it.client_host, &it.client_id))).map(|(host, id)| (host.as_str(), id.as_str()))
    }

    /// The topics that the members subscribe to, or that the last members of an empty group subscribed to. For a
    /// streams group, the topics that the topology reads. `None` if the group does not consist of subscribing
    /// consumers, for example because its consumers assign their own partitions.
    pub fn subscribed_topics(&self) -> Option<BTreeSet<Str>> {
        if let Some(group) = &self.streams {
            return Some(group.input_topics());
        }
        if let topics @ [_, ..] = self.last_subscription.topics() {
            return Some(topics.iter().cloned().collect());
        }
        if let Some(group) = &self.consumer {
            return Some(group.subscribed_topics());
        }
        let group = self.metadata.as_ref().filter(|group| group.protocol_type.as_str() == CONSUMER_PROTOCOL_TYPE)?;
        Some(group.members.iter().filter_map(|it| subscribed_topics(it.subscription.clone())).flatten().collect())
    }

    /// The time of the group's last rebalance, in milliseconds since the Unix epoch.
    pub fn rebalanced_at_ms(&self) -> Option<i64> {
        let times = [
            self.metadata.as_ref().map(|group| group.current_state_timestamp),
            self.consumer.as_ref().map(|group| group.assigned_at_ms()),
            self.streams.as_ref().map(|group| group.assigned_at_ms()),
        ];
        times.into_iter().flatten().max().filter(|time_ms| *time_ms > 0)
    }

    /// Returns the group's committed offsets as (topic, partition, value).
    pub fn offsets(&self) -> impl Iterator<Item = (&Str, i32, &OffsetCommitValue)> {
        self.offsets
            .iter()
            .flat_map(|(topic, partitions)| partitions.iter().map(move |(partition, value)| (topic, *partition, value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offset(topic: &'static str, value: Option<i64>) -> Record {
        let value = value.map(|offset| OffsetCommitValue { offset, ..OffsetCommitValue::default() });
        Record::Offset { group: "g".into(), topic: topic.into(), partition: 0, value }
    }

    #[test]
    fn tombstones_leave_nothing_behind() {
        let mut state = State::default();
        let group = |value| Record::Group { group: "g".into(), value };
        for record in
            [offset("a", Some(1)), offset("a", Some(2)), offset("b", Some(3)), group(Some(Default::default()))]
        {
            state.replay(&record);
        }
        assert_eq!(state.group("g").map(|stored| stored.offsets().count()), Some(2));
        assert_eq!(state.topics().len(), 2);
        for record in [offset("a", None), group(None), offset("c", None), offset("b", None), group(None)] {
            state.replay(&record);
        }
        assert_eq!(state, State::default());
    }
}

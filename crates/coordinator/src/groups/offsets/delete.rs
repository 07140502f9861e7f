use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use raftsman_types::ErrorCode;

use super::topics::{is_recoverable, offset_tombstone};
use super::{Outcome, pending_offsets, pending_offsets_of};
use crate::groups::consumer::Draft;
use crate::groups::{Record, RecordKey, Stored, StoredGroup, streams};
use crate::runtime::DeletedTopic;

/// Handles OffsetDelete. Returns tombstones for the requested offsets, except for topics that the group is subscribed
/// to (KIP-496). An offset that does not exist is not an error. A tombstone also cancels an offset that is pending in
/// an open transaction: the offset is discarded when the transaction ends.
pub(crate) fn decide_delete_offsets(
    stored: &Stored,
    request: &OffsetDeleteRequest,
    is_subscribed: impl Fn(&Str) -> bool,
) -> Outcome<OffsetDeleteResponse> {
    let group = &request.group_id;
    let mut records = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let error = if is_subscribed(&topic.name) { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
        let offsets = stored.state().group(group).and_then(|stored| stored.offsets.get(&topic.name));
        // Only a tombstone removes a topic from the group's last subscription. A topic in that subscription therefore
        // gets tombstones even if it has no offsets.
        let was_subscribed = stored.state().group(group).is_some_and(|it| it.last_subscription.contains(&topic.name));
        let exists = |partition: i32| {
            let key = RecordKey::Offset(group.clone(), topic.name.clone(), partition);
            offsets.is_some_and(|offsets| offsets.contains_key(&partition)) || stored.is_pending(&key)
        };
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let partition_index = asked.partition_index;
            if error == ErrorCode::None && (exists(partition_index) || was_subscribed && offsets.is_none()) {
                records.push(offset_tombstone(&group.detached(), &topic.name.detached(), partition_index));
            }
            partitions.push(OffsetDeleteResponsePartition { partition_index, error_code: error.code() });
        }
        topics.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions });
    }
    Outcome { records, reply: OffsetDeleteResponse { topics, ..OffsetDeleteResponse::default() } }
}

/// The response to an OffsetDelete that failed as a whole.
pub(crate) fn rejected_delete(error: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse { error_code: error.code(), ..OffsetDeleteResponse::default() }
}

/// Returns tombstones for a group and all its offsets, including hidden offsets and those of open transactions.
pub(crate) fn decide_delete_group(stored: &Stored, group_id: &Str) -> Vec<Record> {
    let group = stored.state().group(group_id);
    let offsets = group.into_iter().flat_map(StoredGroup::offsets).map(|(topic, partition, _)| (topic, partition));
    let pending = pending_offsets_of(stored, group_id);
    let offsets: BTreeSet<(&Str, i32)> =
        offsets.chain(pending.map(|(_, topic, partition, _)| (topic, partition))).collect();
    let tombstone = |(topic, partition): (&Str, i32)| offset_tombstone(&group_id.detached(), topic, partition);
    let mut records: Vec<Record> = offsets.into_iter().map(tombstone).collect();
    for (topic_id, partition, _) in stored.state().hidden_offsets().of(group_id) {
        records.push(Record::HiddenOffset { group: group_id.detached(), topic_id, partition, value: None });
    }
    records.extend(group.into_iter().flat_map(|group| group_tombstones(group_id, group)));
    records
}

/// Returns tombstones for the offsets of deleted topics, including offsets that are pending in open transactions. An
/// offset that was committed with another topic id is kept, because it belongs to a recreated topic of the same name.
/// So is an offset that still has to be [hidden](super::topics).
pub(crate) fn decide_delete_topics(
    stored: &Stored,
    image: &MetadataImage,
    deleted: &[DeletedTopic],
    is_meant: &dyn Fn(&Str) -> bool,
) -> Vec<Record> {
    let mut gone = BTreeSet::new();
    let mut to_hide = BTreeSet::new();
    let mut by_name: BTreeMap<&Str, Vec<&DeletedTopic>> = BTreeMap::new();
    for topic in deleted {
        by_name.entry(&topic.name).or_default().push(topic);
        let keys = if is_recoverable(image, topic.id) { &mut to_hide } else { &mut gone };
        for (group_id, group) in stored.state().readers_of(&topic.name).filter(|(id, _)| is_meant(id)) {
            let partitions = group.offsets.get(&topic.name).into_iter().flatten();
            for (partition, value) in partitions {
                if belongs_to(value, topic) {
                    keys.insert((group_id, &topic.name, *partition));
                }
            }
        }
    }
    for (group_id, name, partition, value) in pending_offsets(stored) {
        let Some(topics) = by_name.get(name) else { continue };
        if is_meant(group_id) && topics.iter().any(|topic| belongs_to(value, topic)) {
            gone.insert((group_id, name, partition));
        }
    }
    gone.difference(&to_hide).map(|(group, topic, partition)| offset_tombstone(group, topic, *partition)).collect()
}

/// Whether an offset was committed for this topic id, or without a topic id.
fn belongs_to(offset: &OffsetCommitValue, topic: &DeletedTopic) -> bool {
    offset.topic_id.is_zero() || offset.topic_id == topic.id
}

/// Returns tombstones for all of a group's records except its offsets.
pub(super) fn group_tombstones(group: &Str, stored: &StoredGroup) -> Vec<Record> {
    let mut draft = Draft::of(group, stored.consumer.as_deref());
    if stored.consumer.is_some() {
        draft.dissolve();
    }
    if stored.metadata.is_some() {
        draft.records.push(Record::Group { group: group.clone(), value: None });
    }
    if let Some(share) = &stored.share {
        let changes = share.tombstones().into_iter();
        draft.records.extend(changes.map(|change| Record::Share { group: group.clone(), change }));
    }
    if stored.streams.is_some() {
        let mut streams = streams::Draft::of(group, stored.streams.as_deref());
        streams.dissolve();
        draft.records.extend(streams.records);
    }
    draft.records
}

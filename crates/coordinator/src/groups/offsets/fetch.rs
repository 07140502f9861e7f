use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_protocol::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use raftsman_types::{ErrorCode, TopicId, Uuid};

use crate::groups::{RecordKey, State, Stored, StoredGroup};

/// The offset that is returned for a partition without a committed offset.
const NO_OFFSET: i64 = -1;

/// Returns the requested offsets, or all offsets of the group. A missing offset is not an error.
///
/// If the group has members, a request that names a deleted topic gets its hidden offsets. A member may still be
/// assigned the topic, and would otherwise apply `auto.offset.reset` as soon as the topic is undeleted.
pub(crate) fn fetch(
    state: &State,
    image: &MetadataImage,
    request: &OffsetFetchRequestGroup,
) -> OffsetFetchResponseGroup {
    let stored = state.group(&request.group_id);
    let shows_hidden = stored.is_some_and(StoredGroup::has_members);
    let topics = match &request.topics {
        None => stored.map(all_topics).unwrap_or_default(),
        Some(asked) => asked
            .iter()
            .map(|topic| {
                // The topic may have been deleted, and its name reused, after the broker looked up its id.
                let is_deleted = image.deleted_topics.contains_key(&TopicId(topic.topic_id));
                let successor = image.topic_by_name(&topic.name).filter(|_| is_deleted);
                let topic_id = successor.map_or(topic.topic_id, |successor| successor.id.0);
                let hidden_id =
                    shows_hidden.then(|| last_deleted(state, image, &request.group_id, &topic.name)).flatten();
                let found = |partition| {
                    let hidden = || state.hidden_offsets().get(&request.group_id, hidden_id?, partition);
                    find(stored, &topic.name, topic_id, partition).or_else(hidden)
                };
                let partitions =
                    topic.partition_indexes.iter().map(|index| partition_response(*index, found(*index))).collect();
                OffsetFetchResponseTopics { topic_id: topic.topic_id, name: topic.name.clone(), partitions }
            })
            .collect(),
    };
    OffsetFetchResponseGroup { group_id: request.group_id.clone(), topics, error_code: ErrorCode::None.code() }
}

/// Like [`fetch`], but returns UNSTABLE_OFFSET_COMMIT for an offset that an open transaction may change. The client
/// then retries.
pub(crate) fn fetch_stable(
    stored: &Stored,
    image: &MetadataImage,
    request: &OffsetFetchRequestGroup,
) -> OffsetFetchResponseGroup {
    let mut fetched = fetch(stored.state(), image, request);
    for topic in &mut fetched.topics {
        for partition in &mut topic.partitions {
            let index = partition.partition_index;
            if stored.is_pending(&RecordKey::Offset(request.group_id.clone(), topic.name.clone(), index)) {
                *partition = partition_response(index, None);
                partition.error_code = ErrorCode::UnstableOffsetCommit.code();
            }
        }
    }
    fetched
}

/// The response to an OffsetFetch that failed for the whole group.
pub(crate) fn rejected_fetch(group_id: &Str, error: ErrorCode) -> OffsetFetchResponseGroup {
    OffsetFetchResponseGroup { group_id: group_id.clone(), topics: Vec::new(), error_code: error.code() }
}

/// Returns the last deleted topic of this name in which a group has hidden offsets, unless the name is in use.
fn last_deleted(state: &State, image: &MetadataImage, group: &str, name: &str) -> Option<Uuid> {
    if image.topic_by_name(name).is_some() {
        return None;
    }
    let deleted = state.hidden_offsets().of(group).filter_map(|(id, ..)| image.deleted_topics.get(&TopicId(id)));
    let named = deleted.filter(|deleted| *deleted.topic.name == *name);
    named.max_by_key(|deleted| deleted.deleted_at).map(|deleted| deleted.topic.id.0)
}

/// Looks up a committed offset, ignoring one that was committed for an earlier topic with the same name.
fn find<'a>(
    stored: Option<&'a StoredGroup>,
    topic: &str,
    topic_id: Uuid,
    partition: i32,
) -> Option<&'a OffsetCommitValue> {
    let value = stored?.offsets.get(topic)?.get(&partition)?;
    let other = !topic_id.is_zero() && !value.topic_id.is_zero() && topic_id != value.topic_id;
    if other { None } else { Some(value) }
}

fn all_topics(stored: &StoredGroup) -> Vec<OffsetFetchResponseTopics> {
    let topic =
        |(name, partitions): (&Str, &std::collections::BTreeMap<i32, OffsetCommitValue>)| OffsetFetchResponseTopics {
            topic_id: partitions.values().next().map(|value| value.topic_id).unwrap_or_default(),
            name: name.clone(),
            partitions: partitions.iter().map(|(index, value)| partition_response(*index, Some(value))).collect(),
        };
    stored.offsets.iter().map(topic).collect()
}

fn partition_response(partition_index: i32, found: Option<&OffsetCommitValue>) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: found.map_or(NO_OFFSET, |value| value.offset),
        committed_leader_epoch: found.map_or(-1, |value| value.leader_epoch),
        metadata: Some(found.map(|value| value.metadata.clone()).unwrap_or_default()),
        error_code: ErrorCode::None.code(),
    }
}

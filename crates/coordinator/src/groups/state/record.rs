use bytes::Bytes;
use raftsman_protocol::messages::group_metadata_record::{GroupMetadataKey, GroupMetadataValue};
use raftsman_protocol::messages::offset_commit_record::{HiddenOffsetKey, OffsetCommitKey, OffsetCommitValue};
use raftsman_protocol::{EncodeError, Message, Reader, Str};
use raftsman_types::Uuid;

use super::consumer::{Change, ChangeKey};
use super::share::{ShareChange, ShareChangeKey};
use super::{footprint, streams};
use crate::runtime::{self, RecordError, read_versioned, versioned};

const OFFSET_COMMIT_KEY: i16 = 1;
const GROUP_METADATA_KEY: i16 = 2;
/// A record type that only Raftsman has. Kafka skips unknown types (KIP-915).
const HIDDEN_OFFSET_KEY: i16 = 10_000;
/// The key version of an obsolete record, which is skipped on load. The share group previews in Kafka 3.9 and 4.0
/// stored a group's topics in this record. The metadata hash has replaced it.
const RETIRED_SHARE_TOPICS_KEY: i16 = 9;
/// The value version that is written by default for offset commits and classic groups, as in Kafka. It is the newest
/// version without tagged fields.
const PLAIN_VALUE: i16 = 3;
/// The only version of `OffsetCommitValue` that has an expiry time.
const EXPIRING_OFFSET_VALUE: i16 = 1;
/// The first value version of offset commits and classic groups that has tagged fields, such as topic ids.
const TAGGED_VALUE: i16 = 4;

/// One record of `__consumer_offsets`. A `None` value is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum Record {
    /// A committed offset.
    Offset {
        group: Str,
        topic: Str,
        partition: i32,
        /// The offset with its leader epoch, metadata and timestamps.
        value: Option<OffsetCommitValue>,
    },
    /// An offset of a deleted topic, which is kept for as long as the topic can be undeleted.
    HiddenOffset { group: Str, topic_id: Uuid, partition: i32, value: Option<OffsetCommitValue> },
    /// A classic group's metadata, written when an assignment completes or the group becomes empty.
    Group {
        group: Str,
        /// The group's generation and members.
        value: Option<GroupMetadataValue>,
    },
    /// A change to a consumer group's epoch, members or assignments (KIP-848).
    Consumer { group: Str, change: Change },
    /// A change to a share group's epoch, members, assignments or topics (KIP-932).
    Share { group: Str, change: ShareChange },
    /// A change to a streams group's epoch, topology, members or assignments (KIP-1071).
    Streams { group: Str, change: streams::Change },
}

/// The compaction key of a record in `__consumer_offsets`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RecordKey {
    /// Group, topic and partition of an offset.
    Offset(Str, Str, i32),
    /// Group, topic id and partition of a hidden offset.
    HiddenOffset(Str, Uuid, i32),
    /// The key of a classic group's record: the group id.
    Group(Str),
    /// The key of a consumer group record: the group id, and the key within that group.
    Consumer(Str, ChangeKey),
    /// The key of a share group record: the group id, and the key within that group.
    Share(Str, ShareChangeKey),
    /// The key of a streams group record: the group id, and the key within that group.
    Streams(Str, streams::ChangeKey),
}

/// The part of a group that a record changes. A response is delayed only by uncommitted writes to the parts that it
/// reads. For example, a heartbeat does not wait for offset commits.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Subject {
    /// The group's generation or epoch, members and assignments.
    Members(Str),
    /// The group's offsets.
    Offsets(Str),
}

impl runtime::Record for Record {
    type Key = RecordKey;
    type Subject = Subject;

    fn key(&self) -> RecordKey {
        match self {
            Record::Offset { group, topic, partition, .. } => {
                RecordKey::Offset(group.clone(), topic.clone(), *partition)
            }
            Record::HiddenOffset { group, topic_id, partition, .. } => {
                RecordKey::HiddenOffset(group.clone(), *topic_id, *partition)
            }
            Record::Group { group, .. } => RecordKey::Group(group.clone()),
            Record::Consumer { group, change } => RecordKey::Consumer(group.clone(), change.key()),
            Record::Share { group, change } => RecordKey::Share(group.clone(), change.key()),
            Record::Streams { group, change } => RecordKey::Streams(group.clone(), change.key()),
        }
    }

    fn subject(&self) -> Subject {
        match self {
            Record::Offset { group, .. } | Record::HiddenOffset { group, .. } => Subject::Offsets(group.clone()),
            Record::Group { group, .. }
            | Record::Consumer { group, .. }
            | Record::Share { group, .. }
            | Record::Streams { group, .. } => Subject::Members(group.clone()),
        }
    }

    fn pending_bytes(&self) -> usize {
        match self {
            Record::Offset { group, topic, value: Some(value), .. } => {
                footprint::pending_offset_bytes(group, topic, &value.metadata)
            }
            _ => 0,
        }
    }

    /// Encodes the value in the lowest version that can hold all its fields.
    fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        match self {
            Record::Offset { group, topic, partition, value } => {
                let key = OffsetCommitKey { group: group.clone(), topic: topic.clone(), partition: *partition };
                let value = value.as_ref().map(|value| versioned(value, offset_value_version(value))).transpose()?;
                Ok((versioned(&key, OFFSET_COMMIT_KEY)?, value))
            }
            Record::HiddenOffset { group, topic_id, partition, value } => {
                let key = HiddenOffsetKey { group: group.clone(), topic_id: *topic_id, partition: *partition };
                let value = value.as_ref().map(|value| versioned(value, offset_value_version(value))).transpose()?;
                Ok((versioned(&key, HIDDEN_OFFSET_KEY)?, value))
            }
            Record::Group { group, value } => {
                let key = GroupMetadataKey { group: group.clone() };
                let value = value.as_ref().map(|value| versioned(value, group_value_version(value))).transpose()?;
                Ok((versioned(&key, GROUP_METADATA_KEY)?, value))
            }
            Record::Consumer { group, change } => change.encode(group),
            Record::Share { group, change } => change.encode(group),
            Record::Streams { group, change } => change.encode(group),
        }
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordError> {
        let mut key = Reader::new(key);
        match key.i16()? {
            version @ 0..=OFFSET_COMMIT_KEY => {
                let key = OffsetCommitKey::decode(&mut key, version)?;
                let value = value.map(offset_value).transpose()?;
                let group = key.group.detached();
                let topic = key.topic.detached();
                Ok(Some(Record::Offset { group, topic, partition: key.partition, value }))
            }
            HIDDEN_OFFSET_KEY => {
                let HiddenOffsetKey { group, topic_id, partition } =
                    HiddenOffsetKey::decode(&mut key, HIDDEN_OFFSET_KEY)?;
                let value = value.map(offset_value).transpose()?;
                Ok(Some(Record::HiddenOffset { group: group.detached(), topic_id, partition, value }))
            }
            GROUP_METADATA_KEY => {
                let key = GroupMetadataKey::decode(&mut key, GROUP_METADATA_KEY)?;
                Ok(Some(Record::Group { group: key.group.detached(), value: value.map(group_value).transpose()? }))
            }
            RETIRED_SHARE_TOPICS_KEY => Ok(None),
            kind => {
                if let Some((group, change)) = ShareChange::decode(kind, &mut key, value.clone())? {
                    return Ok(Some(Record::Share { group, change }));
                }
                if let Some((group, change)) = streams::Change::decode(kind, &mut key, value.clone())? {
                    return Ok(Some(Record::Streams { group, change }));
                }
                let (group, change) = Change::decode(kind, &mut key, value)?.ok_or(RecordError::UnknownType(kind))?;
                Ok(Some(Record::Consumer { group, change }))
            }
        }
    }
}

fn offset_value_version(value: &OffsetCommitValue) -> i16 {
    if value.expire_timestamp >= 0 {
        EXPIRING_OFFSET_VALUE
    } else if value.topic_id != Uuid::ZERO || value.partition_count > 0 {
        TAGGED_VALUE
    } else {
        PLAIN_VALUE
    }
}

fn group_value_version(value: &GroupMetadataValue) -> i16 {
    if value.topic_ids.is_empty() { PLAIN_VALUE } else { TAGGED_VALUE }
}

fn offset_value(bytes: Bytes) -> Result<OffsetCommitValue, RecordError> {
    let mut value: OffsetCommitValue = read_versioned(bytes, "offset")?;
    value.metadata = value.metadata.detached();
    // Any negative timestamp means that the offset has no expiry time, so normalize it to -1.
    value.expire_timestamp = value.expire_timestamp.max(-1);
    Ok(value)
}

fn group_value(bytes: Bytes) -> Result<GroupMetadataValue, RecordError> {
    let mut value: GroupMetadataValue = read_versioned(bytes, "group")?;
    let detached = |text: &mut Option<Str>| *text = text.as_ref().map(Str::detached);
    value.protocol_type = value.protocol_type.detached();
    detached(&mut value.protocol);
    detached(&mut value.leader);
    for member in &mut value.members {
        member.member_id = member.member_id.detached();
        detached(&mut member.group_instance_id);
        member.client_id = member.client_id.detached();
        member.client_host = member.client_host.detached();
        member.subscription = Bytes::copy_from_slice(&member.subscription);
        member.assignment = Bytes::copy_from_slice(&member.assignment);
    }
    Ok(value)
}

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::consumer_group_records::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataKey,
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataKey, ConsumerGroupMetadataValue,
    ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberKey,
    ConsumerGroupTargetAssignmentMemberValue, ConsumerGroupTargetAssignmentMetadataKey,
    ConsumerGroupTargetAssignmentMetadataValue, TopicPartition, TopicPartitions,
};
use raftsman_protocol::{EncodeError, Message, Reader, Str};

use super::{Current, Held, MemberState};
use crate::groups::consumer_protocol::Partitions;
use crate::runtime::{RecordError, read_versioned, versioned};

const EPOCH: i16 = 3;
const PARTITION_METADATA: i16 = 4;
const SUBSCRIPTION: i16 = 5;
const ASSIGNMENT_EPOCH: i16 = 6;
const TARGET: i16 = 7;
const CURRENT: i16 = 8;
const PATTERN: i16 = 16;
/// The version of all record values. New fields are added as tagged fields, so the version does not change.
const VALUE: i16 = 0;

/// A record of a consumer group, without the group's name. `None` is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// The group's epoch.
    Epoch(Option<ConsumerGroupMetadataValue>),
    /// A legacy record in which Kafka 4.0 stored the group's topics. The metadata hash in `Epoch` has replaced it.
    PartitionMetadata {
        /// Whether the record has a value. Raftsman writes this record only as a tombstone (`false`).
        is_there: bool,
    },
    /// A member, and what it subscribes to.
    Subscription(Str, Option<Arc<ConsumerGroupMemberMetadataValue>>),
    /// The epoch of the target assignment. Written after the targets of all members.
    AssignmentEpoch(Option<ConsumerGroupTargetAssignmentMetadataValue>),
    /// A member's part of the target assignment.
    Target(Str, Option<Arc<Partitions>>),
    /// A member's current assignment.
    Current(Str, Option<Arc<Current>>),
    /// The topics that match a regular expression.
    Pattern(Str, Option<Arc<ConsumerGroupRegularExpressionValue>>),
}

/// The compaction key of a record within its group: the record type, and a member id or regular expression.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ChangeKey(i16, Str);

impl Change {
    pub(crate) fn key(&self) -> ChangeKey {
        let (kind, name) = match self {
            Change::Epoch(_) => (EPOCH, None),
            Change::PartitionMetadata { .. } => (PARTITION_METADATA, None),
            Change::Subscription(member, _) => (SUBSCRIPTION, Some(member)),
            Change::AssignmentEpoch(_) => (ASSIGNMENT_EPOCH, None),
            Change::Target(member, _) => (TARGET, Some(member)),
            Change::Current(member, _) => (CURRENT, Some(member)),
            Change::Pattern(pattern, _) => (PATTERN, Some(pattern)),
        };
        ChangeKey(kind, name.cloned().unwrap_or_default())
    }

    pub(crate) fn encode(&self, group: &Str) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let group_id = group.clone();
        Ok(match self {
            Change::Epoch(value) => (versioned(&ConsumerGroupMetadataKey { group_id }, EPOCH)?, bytes(value.as_ref())?),
            Change::PartitionMetadata { is_there } => {
                let key = versioned(&ConsumerGroupPartitionMetadataKey { group_id }, PARTITION_METADATA)?;
                let value = is_there.then(ConsumerGroupPartitionMetadataValue::default);
                (key, bytes(value.as_ref())?)
            }
            Change::Subscription(member, value) => {
                let key = ConsumerGroupMemberMetadataKey { group_id, member_id: member.clone() };
                (versioned(&key, SUBSCRIPTION)?, bytes(value.as_deref())?)
            }
            Change::AssignmentEpoch(value) => {
                let key = ConsumerGroupTargetAssignmentMetadataKey { group_id };
                (versioned(&key, ASSIGNMENT_EPOCH)?, bytes(value.as_ref())?)
            }
            Change::Target(member, value) => {
                let key = ConsumerGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() };
                (versioned(&key, TARGET)?, bytes(value.as_deref().map(target_value).as_ref())?)
            }
            Change::Current(member, value) => {
                let key = ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() };
                (versioned(&key, CURRENT)?, bytes(value.as_deref().map(current_value).as_ref())?)
            }
            Change::Pattern(pattern, value) => {
                let key = ConsumerGroupRegularExpressionKey { group_id, regular_expression: pattern.clone() };
                (versioned(&key, PATTERN)?, bytes(value.as_deref())?)
            }
        })
    }

    /// Decodes a record into its group id and change. `kind` is the key version, which identifies the record type.
    /// Returns `None` if the record type does not belong to this type of group.
    pub(crate) fn decode(
        kind: i16,
        key: &mut Reader,
        value: Option<Bytes>,
    ) -> Result<Option<(Str, Change)>, RecordError> {
        Ok(Some(match kind {
            EPOCH => {
                let key = ConsumerGroupMetadataKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "consumer group")).transpose()?;
                (key.group_id.detached(), Change::Epoch(value))
            }
            PARTITION_METADATA => {
                let key = ConsumerGroupPartitionMetadataKey::decode(key, kind)?;
                (key.group_id.detached(), Change::PartitionMetadata { is_there: value.is_some() })
            }
            SUBSCRIPTION => {
                let key = ConsumerGroupMemberMetadataKey::decode(key, kind)?;
                let value = value.map(subscription).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Subscription(key.member_id.detached(), value))
            }
            ASSIGNMENT_EPOCH => {
                let key = ConsumerGroupTargetAssignmentMetadataKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "target assignment")).transpose()?;
                (key.group_id.detached(), Change::AssignmentEpoch(value))
            }
            TARGET => {
                let key = ConsumerGroupTargetAssignmentMemberKey::decode(key, kind)?;
                let value = value.map(target).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Target(key.member_id.detached(), value))
            }
            CURRENT => {
                let key = ConsumerGroupCurrentMemberAssignmentKey::decode(key, kind)?;
                let value = value.map(current).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Current(key.member_id.detached(), value))
            }
            PATTERN => {
                let key = ConsumerGroupRegularExpressionKey::decode(key, kind)?;
                let value = value.map(pattern).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Pattern(key.regular_expression.detached(), value))
            }
            _ => return Ok(None),
        }))
    }
}

fn bytes(value: Option<&impl Message>) -> Result<Option<Bytes>, EncodeError> {
    value.map(|value| versioned(value, VALUE)).transpose()
}

fn subscription(bytes: Bytes) -> Result<ConsumerGroupMemberMetadataValue, RecordError> {
    let mut value: ConsumerGroupMemberMetadataValue = read_versioned(bytes, "member")?;
    let detached = |text: &mut Option<Str>| *text = text.as_ref().map(Str::detached);
    detached(&mut value.instance_id);
    detached(&mut value.rack_id);
    value.client_id = value.client_id.detached();
    value.client_host = value.client_host.detached();
    value.subscribed_topic_names.iter_mut().for_each(|name| *name = name.detached());
    // Kafka may store an empty regular expression to mean that there is none.
    detached(&mut value.subscribed_topic_regex);
    value.subscribed_topic_regex = value.subscribed_topic_regex.filter(|pattern| !pattern.is_empty());
    detached(&mut value.server_assignor);
    let protocols = value.classic_member_metadata.iter_mut().flat_map(|classic| &mut classic.supported_protocols);
    for protocol in protocols {
        protocol.name = protocol.name.detached();
        protocol.metadata = Bytes::copy_from_slice(&protocol.metadata);
    }
    Ok(value)
}

fn pattern(bytes: Bytes) -> Result<ConsumerGroupRegularExpressionValue, RecordError> {
    let mut value: ConsumerGroupRegularExpressionValue = read_versioned(bytes, "regular expression")?;
    value.topics.iter_mut().for_each(|name| *name = name.detached());
    Ok(value)
}

fn target(bytes: Bytes) -> Result<Partitions, RecordError> {
    let value: ConsumerGroupTargetAssignmentMemberValue = read_versioned(bytes, "target assignment")?;
    let topics = value.topic_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
    Ok(topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect())
}

fn target_value(partitions: &Partitions) -> ConsumerGroupTargetAssignmentMemberValue {
    let topics = partitions.iter().map(|(topic_id, partitions)| TopicPartition {
        topic_id: *topic_id,
        partitions: partitions.iter().copied().collect(),
    });
    ConsumerGroupTargetAssignmentMemberValue { topic_partitions: topics.collect() }
}

fn current(bytes: Bytes) -> Result<Current, RecordError> {
    let value: ConsumerGroupCurrentMemberAssignmentValue = read_versioned(bytes, "current assignment")?;
    Ok(Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state: MemberState::from_code(value.state),
        assigned: held(&value.assigned_partitions, value.member_epoch),
        revoking: held(&value.partitions_pending_revocation, value.member_epoch),
    })
}

fn current_value(current: &Current) -> ConsumerGroupCurrentMemberAssignmentValue {
    ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: current.state.code(),
        assigned_partitions: held_value(&current.assigned),
        partitions_pending_revocation: held_value(&current.revoking),
    }
}

/// Pairs each partition with the epoch in which it was assigned. Older records lack these epochs, so `member_epoch` is
/// used for them.
fn held(topics: &[TopicPartitions], member_epoch: i32) -> Held {
    let topic = |topic: &TopicPartitions| {
        let epochs = topic.assignment_epochs.as_ref().filter(|epochs| epochs.len() == topic.partitions.len());
        let epoch = |position: usize| epochs.map_or(member_epoch, |epochs| epochs[position]);
        let partitions = topic.partitions.iter().enumerate().map(|(position, index)| (*index, epoch(position)));
        (topic.topic_id, partitions.collect())
    };
    topics.iter().filter(|topic| !topic.partitions.is_empty()).map(topic).collect()
}

fn held_value(held: &Held) -> Vec<TopicPartitions> {
    let topics = held.iter().map(|(topic_id, partitions)| TopicPartitions {
        topic_id: *topic_id,
        partitions: partitions.keys().copied().collect(),
        assignment_epochs: Some(partitions.values().copied().collect()),
    });
    topics.collect()
}

impl MemberState {
    fn from_code(code: i8) -> MemberState {
        match code {
            0 => MemberState::Stable,
            1 => MemberState::Unrevoked,
            2 => MemberState::Unreleased,
            _ => MemberState::Unknown,
        }
    }

    fn code(self) -> i8 {
        match self {
            MemberState::Stable => 0,
            MemberState::Unrevoked => 1,
            MemberState::Unreleased => 2,
            MemberState::Unknown => 127,
        }
    }
}

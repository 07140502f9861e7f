use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::share_group_records::{
    ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataKey,
    ShareGroupMemberMetadataValue, ShareGroupMetadataKey, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataKey,
    ShareGroupStatePartitionMetadataValue, ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue,
    ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue, TopicPartition, TopicPartitions,
};
use raftsman_protocol::{EncodeError, Message, Reader, Str};

use super::Assigned;
use crate::groups::consumer_protocol::Partitions;
use crate::runtime::{RecordError, read_versioned, versioned};

const SUBSCRIPTION: i16 = 10;
const EPOCH: i16 = 11;
const ASSIGNMENT_EPOCH: i16 = 12;
const TARGET: i16 = 13;
const CURRENT: i16 = 14;
const TOPICS: i16 = 15;
const VALUE: i16 = 0;
const KIND: &str = "share group";

/// A record of a share group, without the group's name. `None` is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum ShareChange {
    /// The group's epoch.
    Epoch(Option<ShareGroupMetadataValue>),
    /// A member, and what it subscribes to.
    Subscription(Str, Option<Arc<ShareGroupMemberMetadataValue>>),
    /// The epoch of the target assignment. Written after the targets of all members.
    AssignmentEpoch(Option<ShareGroupTargetAssignmentMetadataValue>),
    /// A member's part of the target assignment.
    Target(Str, Option<Arc<Partitions>>),
    /// The assignment that a member was last sent.
    Current(Str, Option<Arc<Assigned>>),
    /// The topics for which the group may have state in `__share_group_state`.
    Topics(Option<Arc<ShareGroupStatePartitionMetadataValue>>),
}

/// The compaction key of a record within its group: the record type and a member id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ShareChangeKey(i16, Str);

impl ShareChange {
    pub(crate) fn removal_of(member: &Str) -> [ShareChange; 3] {
        let id = || member.clone();
        [ShareChange::Current(id(), None), ShareChange::Target(id(), None), ShareChange::Subscription(id(), None)]
    }

    pub(crate) fn key(&self) -> ShareChangeKey {
        let (kind, name) = match self {
            ShareChange::Epoch(_) => (EPOCH, None),
            ShareChange::Subscription(member, _) => (SUBSCRIPTION, Some(member)),
            ShareChange::AssignmentEpoch(_) => (ASSIGNMENT_EPOCH, None),
            ShareChange::Target(member, _) => (TARGET, Some(member)),
            ShareChange::Current(member, _) => (CURRENT, Some(member)),
            ShareChange::Topics(_) => (TOPICS, None),
        };
        ShareChangeKey(kind, name.cloned().unwrap_or_default())
    }

    pub(crate) fn encode(&self, group: &Str) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let group_id = group.clone();
        Ok(match self {
            ShareChange::Epoch(value) => {
                (versioned(&ShareGroupMetadataKey { group_id }, EPOCH)?, bytes(value.as_ref())?)
            }
            ShareChange::Subscription(member, value) => {
                let key = ShareGroupMemberMetadataKey { group_id, member_id: member.clone() };
                (versioned(&key, SUBSCRIPTION)?, bytes(value.as_deref())?)
            }
            ShareChange::AssignmentEpoch(value) => {
                let key = ShareGroupTargetAssignmentMetadataKey { group_id };
                (versioned(&key, ASSIGNMENT_EPOCH)?, bytes(value.as_ref())?)
            }
            ShareChange::Target(member, value) => {
                let key = ShareGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() };
                (versioned(&key, TARGET)?, bytes(value.as_deref().map(target_value).as_ref())?)
            }
            ShareChange::Current(member, value) => {
                let key = ShareGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() };
                (versioned(&key, CURRENT)?, bytes(value.as_deref().map(current_value).as_ref())?)
            }
            ShareChange::Topics(value) => {
                let key = ShareGroupStatePartitionMetadataKey { group_id };
                (versioned(&key, TOPICS)?, bytes(value.as_deref())?)
            }
        })
    }

    /// Decodes a record into its group id and change. `kind` is the key version, which identifies the record type.
    /// Returns `None` if the record type does not belong to this type of group.
    pub(crate) fn decode(
        kind: i16,
        key: &mut Reader,
        value: Option<Bytes>,
    ) -> Result<Option<(Str, ShareChange)>, RecordError> {
        let (group, change) = match kind {
            EPOCH => (ShareGroupMetadataKey::decode(key, kind)?.group_id, ShareChange::Epoch(read(value)?)),
            SUBSCRIPTION => {
                let key = ShareGroupMemberMetadataKey::decode(key, kind)?;
                let value = read(value)?.map(|value| Arc::new(detached(value)));
                (key.group_id, ShareChange::Subscription(key.member_id.detached(), value))
            }
            ASSIGNMENT_EPOCH => {
                let key = ShareGroupTargetAssignmentMetadataKey::decode(key, kind)?;
                (key.group_id, ShareChange::AssignmentEpoch(read(value)?))
            }
            TARGET => {
                let key = ShareGroupTargetAssignmentMemberKey::decode(key, kind)?;
                let value: Option<ShareGroupTargetAssignmentMemberValue> = read(value)?;
                let target = value.map(|value| {
                    let topics = value.topic_partitions.into_iter();
                    Arc::new(topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect())
                });
                (key.group_id, ShareChange::Target(key.member_id.detached(), target))
            }
            CURRENT => {
                let key = ShareGroupCurrentMemberAssignmentKey::decode(key, kind)?;
                let value = read(value)?.map(|value| Arc::new(assigned(value)));
                (key.group_id, ShareChange::Current(key.member_id.detached(), value))
            }
            TOPICS => {
                let key = ShareGroupStatePartitionMetadataKey::decode(key, kind)?;
                let value: Option<ShareGroupStatePartitionMetadataValue> = read(value)?;
                let value = value.map(|mut value| {
                    let topics = value.initialized_topics.iter_mut().chain(&mut value.initializing_topics);
                    topics.for_each(|topic| topic.topic_name = topic.topic_name.detached());
                    value.deleting_topics.iter_mut().for_each(|topic| topic.topic_name = topic.topic_name.detached());
                    Arc::new(value)
                });
                (key.group_id, ShareChange::Topics(value))
            }
            _ => return Ok(None),
        };
        Ok(Some((group.detached(), change)))
    }
}

fn bytes(value: Option<&impl Message>) -> Result<Option<Bytes>, EncodeError> {
    value.map(|value| versioned(value, VALUE)).transpose()
}

fn read<M: Message>(value: Option<Bytes>) -> Result<Option<M>, RecordError> {
    value.map(|bytes| read_versioned(bytes, KIND)).transpose()
}

fn detached(value: ShareGroupMemberMetadataValue) -> ShareGroupMemberMetadataValue {
    ShareGroupMemberMetadataValue {
        rack_id: value.rack_id.as_ref().map(Str::detached),
        client_id: value.client_id.detached(),
        client_host: value.client_host.detached(),
        subscribed_topic_names: value.subscribed_topic_names.iter().map(Str::detached).collect(),
    }
}

fn target_value(target: &Partitions) -> ShareGroupTargetAssignmentMemberValue {
    let topics = target.iter();
    let topic_partitions = topics
        .map(|(topic_id, partitions)| TopicPartition {
            topic_id: *topic_id,
            partitions: partitions.iter().copied().collect(),
        })
        .collect();
    ShareGroupTargetAssignmentMemberValue { topic_partitions }
}

fn current_value(assigned: &Assigned) -> ShareGroupCurrentMemberAssignmentValue {
    let topics = assigned.partitions.iter();
    ShareGroupCurrentMemberAssignmentValue {
        member_epoch: assigned.epoch,
        previous_member_epoch: assigned.previous_epoch,
        state: 0,
        assigned_partitions: topics
            .map(|(topic_id, partitions)| TopicPartitions {
                topic_id: *topic_id,
                partitions: partitions.iter().copied().collect(),
            })
            .collect(),
    }
}

fn assigned(value: ShareGroupCurrentMemberAssignmentValue) -> Assigned {
    let topics = value.assigned_partitions.into_iter();
    let partitions: BTreeMap<_, _> =
        topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect();
    Assigned { epoch: value.member_epoch, previous_epoch: value.previous_member_epoch, partitions }
}

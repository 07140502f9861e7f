//! Maps the record types of Kafka's internal topics to the messages in `crates/protocol/schema`.

use std::ops::RangeInclusive;

use raftsman_protocol::messages::cluster_metadata_records::{
    AbortTransactionRecord, AccessControlEntryRecord, BeginTransactionRecord, BrokerRegistrationChangeRecord,
    ClearElrRecord, ClientQuotaRecord, ConfigRecord, DelegationTokenRecord, EndTransactionRecord, FeatureLevelRecord,
    FenceBrokerRecord, NoOpRecord, PartitionChangeRecord, PartitionRecord, ProducerIdsRecord, RegisterBrokerRecord,
    RegisterControllerRecord, RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord, RemoveTopicRecord,
    RemoveUserScramCredentialRecord, TopicRecord, UnfenceBrokerRecord, UnregisterBrokerRecord,
    UserScramCredentialRecord, ZkMigrationStateRecord,
};
use raftsman_protocol::messages::consumer_group_records::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataKey,
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataKey, ConsumerGroupMetadataValue,
    ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberKey,
    ConsumerGroupTargetAssignmentMemberValue, ConsumerGroupTargetAssignmentMetadataKey,
    ConsumerGroupTargetAssignmentMetadataValue,
};
use raftsman_protocol::messages::group_metadata_record::{GroupMetadataKey, GroupMetadataValue};
use raftsman_protocol::messages::legacy_offset_commit_record::LegacyOffsetCommitValue;
use raftsman_protocol::messages::offset_commit_record::{HiddenOffsetKey, OffsetCommitKey, OffsetCommitValue};
use raftsman_protocol::messages::quorum_control_records::{
    KRaftVersionRecord, LeaderChangeMessage, SnapshotFooterRecord, SnapshotHeaderRecord, VotersRecord,
};
use raftsman_protocol::messages::share_group_records::{
    ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataKey,
    ShareGroupMemberMetadataValue, ShareGroupMetadataKey, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataKey,
    ShareGroupStatePartitionMetadataValue, ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue,
    ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue,
};
use raftsman_protocol::messages::share_state_records::{
    ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue,
};
use raftsman_protocol::messages::streams_group_records::{
    StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataKey,
    StreamsGroupMemberMetadataValue, StreamsGroupMetadataKey, StreamsGroupMetadataValue,
    StreamsGroupTargetAssignmentMemberKey, StreamsGroupTargetAssignmentMemberValue,
    StreamsGroupTargetAssignmentMetadataKey, StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTopologyKey,
    StreamsGroupTopologyValue,
};
use raftsman_protocol::messages::transaction_log_record::{TransactionLogKey, TransactionLogValue};
use raftsman_protocol::{Data, DecodeError, Reader, Value};

/// The schema of a stored message, with its Rust type erased.
#[derive(Debug)]
pub struct MessageSchema {
    /// Kafka's name for the message.
    pub name: &'static str,
    pub versions: RangeInclusive<i16>,
    pub read: fn(&mut Reader, i16) -> Result<Value, DecodeError>,
}

impl MessageSchema {
    pub const fn of<M: Data>() -> MessageSchema {
        MessageSchema { name: M::NAME, versions: M::VERSIONS, read: read::<M> }
    }
}

fn read<M: Data>(r: &mut Reader, version: i16) -> Result<Value, DecodeError> {
    M::decode(r, version).map(|message| message.to_value(version))
}

/// A record type of a coordinator topic.
#[derive(Debug)]
pub struct RecordType {
    /// The number that the record's key begins with.
    pub id: i16,
    pub key: MessageSchema,
    pub value: MessageSchema,
}

const fn record<K: Data, V: Data>(id: i16) -> RecordType {
    RecordType { id, key: MessageSchema::of::<K>(), value: MessageSchema::of::<V>() }
}

/// `__consumer_offsets`.
pub static CONSUMER_OFFSETS: &[RecordType] = &[
    record::<OffsetCommitKey, LegacyOffsetCommitValue>(0),
    record::<OffsetCommitKey, OffsetCommitValue>(1),
    record::<GroupMetadataKey, GroupMetadataValue>(2),
    record::<ConsumerGroupMetadataKey, ConsumerGroupMetadataValue>(3),
    record::<ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue>(4),
    record::<ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue>(5),
    record::<ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue>(6),
    record::<ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue>(7),
    record::<ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue>(8),
    record::<ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue>(10),
    record::<ShareGroupMetadataKey, ShareGroupMetadataValue>(11),
    record::<ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue>(12),
    record::<ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue>(13),
    record::<ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue>(14),
    record::<ShareGroupStatePartitionMetadataKey, ShareGroupStatePartitionMetadataValue>(15),
    record::<ConsumerGroupRegularExpressionKey, ConsumerGroupRegularExpressionValue>(16),
    record::<StreamsGroupMetadataKey, StreamsGroupMetadataValue>(17),
    record::<StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue>(19),
    record::<StreamsGroupTargetAssignmentMetadataKey, StreamsGroupTargetAssignmentMetadataValue>(20),
    record::<StreamsGroupTargetAssignmentMemberKey, StreamsGroupTargetAssignmentMemberValue>(21),
    record::<StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue>(22),
    record::<StreamsGroupTopologyKey, StreamsGroupTopologyValue>(23),
    record::<HiddenOffsetKey, OffsetCommitValue>(10_000),
];

/// `__transaction_state`.
pub static TRANSACTION_STATE: &[RecordType] = &[record::<TransactionLogKey, TransactionLogValue>(0)];

/// `__share_group_state`.
pub static SHARE_GROUP_STATE: &[RecordType] =
    &[record::<ShareSnapshotKey, ShareSnapshotValue>(0), record::<ShareUpdateKey, ShareUpdateValue>(1)];

/// Kafka's `__cluster_metadata`, whose records have no keys.
pub static CLUSTER_METADATA: &[(i16, MessageSchema)] = &[
    (0, MessageSchema::of::<RegisterBrokerRecord>()),
    (1, MessageSchema::of::<UnregisterBrokerRecord>()),
    (2, MessageSchema::of::<TopicRecord>()),
    (3, MessageSchema::of::<PartitionRecord>()),
    (4, MessageSchema::of::<ConfigRecord>()),
    (5, MessageSchema::of::<PartitionChangeRecord>()),
    (7, MessageSchema::of::<FenceBrokerRecord>()),
    (8, MessageSchema::of::<UnfenceBrokerRecord>()),
    (9, MessageSchema::of::<RemoveTopicRecord>()),
    (10, MessageSchema::of::<DelegationTokenRecord>()),
    (11, MessageSchema::of::<UserScramCredentialRecord>()),
    (12, MessageSchema::of::<FeatureLevelRecord>()),
    (14, MessageSchema::of::<ClientQuotaRecord>()),
    (15, MessageSchema::of::<ProducerIdsRecord>()),
    (17, MessageSchema::of::<BrokerRegistrationChangeRecord>()),
    (18, MessageSchema::of::<AccessControlEntryRecord>()),
    (19, MessageSchema::of::<RemoveAccessControlEntryRecord>()),
    (20, MessageSchema::of::<NoOpRecord>()),
    (21, MessageSchema::of::<ZkMigrationStateRecord>()),
    (22, MessageSchema::of::<RemoveUserScramCredentialRecord>()),
    (23, MessageSchema::of::<BeginTransactionRecord>()),
    (24, MessageSchema::of::<EndTransactionRecord>()),
    (25, MessageSchema::of::<AbortTransactionRecord>()),
    (26, MessageSchema::of::<RemoveDelegationTokenRecord>()),
    (27, MessageSchema::of::<RegisterControllerRecord>()),
    (28, MessageSchema::of::<ClearElrRecord>()),
];

/// Control records of `__cluster_metadata`, by control type.
pub static QUORUM_CONTROL: &[(i16, MessageSchema)] = &[
    (2, MessageSchema::of::<LeaderChangeMessage>()),
    (3, MessageSchema::of::<SnapshotHeaderRecord>()),
    (4, MessageSchema::of::<SnapshotFooterRecord>()),
    (5, MessageSchema::of::<KRaftVersionRecord>()),
    (6, MessageSchema::of::<VotersRecord>()),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_keys_version_is_its_record_type() {
        for topic in [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE] {
            assert!(topic.is_sorted_by(|a, b| a.id < b.id));
            for record in topic {
                assert!(record.key.versions.contains(&record.id), "{}", record.key.name);
            }
        }
    }
}

//! Reads and alters a group's committed offsets without joining the group.

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::OffsetFetchRequest;
use raftsman_types::TopicPartition;

use super::{ByPartition, CoordinatorKey, at, by_topic};
use crate::connection::check;
use crate::{Client, ClientError};

/// The last version for one group per request.
const OFFSET_FETCH_VERSION: i16 = 7;
/// The last version before member epochs (KIP-848).
const OFFSET_COMMIT_VERSION: i16 = 8;
const OFFSET_DELETE_VERSION: i16 = 0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record to read.
    pub offset: i64,
    /// The leader epoch of the last consumed record.
    pub leader_epoch: Option<i32>,
}

impl Client {
    /// All committed offsets of a group. Empty if the group does not exist.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn committed_offsets(
        &self,
        group_id: &str,
    ) -> Result<BTreeMap<TopicPartition, CommittedOffset>, ClientError> {
        let all = self.offsets_with_metadata(group_id, false).await?.into_iter();
        Ok(all.map(|(at, (offset, _))| (at, offset)).filter(|(_, it)| it.offset >= 0).collect())
    }

    /// Like [`Client::committed_offsets`], with each offset's metadata, and including negative offsets. With
    /// `require_stable`, it waits for the transactions that commit offsets.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn offsets_with_metadata(
        &self,
        group_id: &str,
        require_stable: bool,
    ) -> Result<BTreeMap<TopicPartition, (CommittedOffset, String)>, ClientError> {
        let request = OffsetFetchRequest {
            group_id: Str::copy_from(group_id),
            topics: None,
            require_stable,
            ..OffsetFetchRequest::default()
        };
        let what = || format!("committed offsets of group {group_id}");
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, OFFSET_FETCH_VERSION).await?;
            check(response.error_code, None, what)?;
            let mut committed = BTreeMap::new();
            for topic in &response.topics {
                for partition in &topic.partitions {
                    check(partition.error_code, None, what)?;
                    let epoch = partition.committed_leader_epoch;
                    let offset = CommittedOffset {
                        offset: partition.committed_offset,
                        leader_epoch: (epoch >= 0).then_some(epoch),
                    };
                    let metadata = partition.metadata.as_deref().unwrap_or_default().to_owned();
                    committed.insert(at(&topic.name, partition.partition_index), (offset, metadata));
                }
            }
            Ok(committed)
        };
        self.retried("committed offsets", ask).await
    }

    /// Commits offsets for a group without members.
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID` while the group has members, another error, or no server responded.
    pub async fn alter_offsets(
        &self,
        group_id: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<_, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (at, offset) in offsets {
            topics.entry(&at.topic).or_default().push(OffsetCommitRequestPartition {
                partition_index: at.partition,
                committed_offset: *offset,
                committed_leader_epoch: -1,
                committed_metadata: Some(Str::from("")),
                ..OffsetCommitRequestPartition::default()
            });
        }
        let topics = topics.into_iter().map(|(topic, partitions)| OffsetCommitRequestTopic {
            name: Str::from(topic.clone()),
            partitions,
            ..OffsetCommitRequestTopic::default()
        });
        let request = OffsetCommitRequest {
            group_id: Str::copy_from(group_id),
            generation_id_or_member_epoch: -1,
            retention_time_ms: -1,
            topics: topics.collect(),
            ..OffsetCommitRequest::default()
        };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, OFFSET_COMMIT_VERSION).await?;
            for topic in &response.topics {
                for partition in &topic.partitions {
                    let what = || format!("committing an offset of {}-{}", topic.name, partition.partition_index);
                    check(partition.error_code, None, what)?;
                }
            }
            Ok(())
        };
        self.retried("committing offsets", ask).await
    }

    /// Deletes a group's committed offsets for these partitions.
    ///
    /// # Errors
    /// The broker rejected the whole request, or no server responded. Each partition has its own
    /// result.
    pub async fn delete_offsets(
        &self,
        group_id: &str,
        partitions: &[TopicPartition],
    ) -> Result<ByPartition<()>, ClientError> {
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| OffsetDeleteRequestTopic {
            name: Str::from(topic.clone()),
            partitions: partitions
                .into_iter()
                .map(|partition_index| OffsetDeleteRequestPartition { partition_index })
                .collect(),
        });
        let request = OffsetDeleteRequest { group_id: Str::copy_from(group_id), topics: topics.collect() };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, OFFSET_DELETE_VERSION).await?;
            check(response.error_code, None, || format!("deleting offsets of group {group_id}"))?;
            let mut results = ByPartition::new();
            for topic in &response.topics {
                for partition in &topic.partitions {
                    let at = at(&topic.name, partition.partition_index);
                    let result = check(partition.error_code, None, || format!("deleting the offset of {at}"));
                    results.insert(at, result);
                }
            }
            Ok(results)
        };
        self.retried("deleting offsets", ask).await
    }
}

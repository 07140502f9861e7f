//! Committed offsets of a group.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use raftsman_types::{ErrorCode, TopicPartition};

use super::membership::{Membership, needs_rejoin};
use super::options::GroupProtocol;
use crate::ClientError;
use crate::connection::check;
use crate::retry::Retry;

/// The last version for one group per request.
const OFFSET_FETCH_VERSION: i16 = 7;
/// The last version before member epochs (KIP-848).
const CLASSIC_COMMIT_VERSION: i16 = 8;
/// The last version with topic names.
const OFFSET_COMMIT_VERSION: i16 = 9;

/// The offset after a record, with the record's leader epoch, by which brokers detect a truncated log.
#[derive(Debug, Clone, Copy)]
pub struct Position {
    pub offset: i64,
    pub leader_epoch: i32,
}

impl From<i64> for Position {
    fn from(offset: i64) -> Position {
        Position { offset, leader_epoch: -1 }
    }
}

impl Membership {
    /// The group's committed offsets of these partitions. Partitions without one are absent.
    pub async fn fetch_offsets(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let mut retry = Retry::new(self.client.options(), self.client.options().api_timeout);
        loop {
            match self.try_fetch(partitions).await {
                Err(error) if self.handle_error(&error) => {
                    retry.pause(|| format!("committed offsets: {error}")).await?
                }
                done => return done,
            }
        }
    }

    async fn try_fetch(&mut self, partitions: &[TopicPartition]) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let mut topics: BTreeMap<&Arc<str>, Vec<i32>> = BTreeMap::new();
        for at in partitions {
            topics.entry(&at.topic).or_default().push(at.partition);
        }
        let request = OffsetFetchRequest {
            group_id: Str::copy_from(&self.options.group_id),
            topics: Some(
                topics
                    .into_iter()
                    .map(|(topic, partition_indexes)| OffsetFetchRequestTopic {
                        name: Str::from(topic.clone()),
                        partition_indexes,
                    })
                    .collect(),
            ),
            // An open transaction may be about to commit offsets. Resuming without them would repeat records.
            require_stable: true,
            ..OffsetFetchRequest::default()
        };
        let response = self.coordinator().await?.request(&request, OFFSET_FETCH_VERSION).await?;
        let what = || format!("committed offsets of group {}", self.options.group_id);
        check(response.error_code, None, what)?;
        let mut committed = BTreeMap::new();
        for topic in &response.topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            for partition in &topic.partitions {
                check(partition.error_code, None, what)?;
                if partition.committed_offset >= 0 {
                    committed.insert(crate::consumer::at(&name, partition.partition_index), partition.committed_offset);
                }
            }
        }
        Ok(committed)
    }

    /// Commits offsets. Returns false if a rebalance or the member's removal invalidated the commit.
    pub async fn commit_offsets(
        &mut self,
        offsets: &BTreeMap<TopicPartition, impl Into<Position> + Copy>,
    ) -> Result<bool, ClientError> {
        let mut topics: BTreeMap<&Arc<str>, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (at, position) in offsets {
            let Position { offset, leader_epoch } = (*position).into();
            topics.entry(&at.topic).or_default().push(OffsetCommitRequestPartition {
                partition_index: at.partition,
                committed_offset: offset,
                committed_leader_epoch: leader_epoch,
                committed_metadata: Some(Str::from("")),
                ..OffsetCommitRequestPartition::default()
            });
        }
        let request = OffsetCommitRequest {
            group_id: Str::copy_from(&self.options.group_id),
            generation_id_or_member_epoch: self.generation_id,
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance_id(),
            retention_time_ms: -1,
            topics: topics
                .into_iter()
                .map(|(topic, partitions)| OffsetCommitRequestTopic {
                    name: Str::from(topic.clone()),
                    partitions,
                    ..OffsetCommitRequestTopic::default()
                })
                .collect(),
        };
        let mut retry = Retry::new(self.client.options(), self.client.options().api_timeout);
        loop {
            match self.try_commit(&request).await {
                Ok(()) => return Ok(true),
                Err(error) if needs_rejoin(&error) => return Ok(false),
                Err(error) if self.handle_error(&error) => {
                    let group = self.options.group_id.clone();
                    retry.pause(|| format!("committing offsets of group {group}: {error}")).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn try_commit(&mut self, request: &OffsetCommitRequest) -> Result<(), ClientError> {
        let version = match self.options.protocol {
            GroupProtocol::Classic(_) => CLASSIC_COMMIT_VERSION,
            GroupProtocol::Consumer(_) => OFFSET_COMMIT_VERSION,
        };
        let response = self.coordinator().await?.request(request, version).await?;
        for topic in &response.topics {
            for partition in &topic.partitions {
                let what = || format!("committing offset of {}-{}", topic.name, partition.partition_index);
                // The topic was deleted, and its offsets with it.
                if partition.error_code != ErrorCode::UnknownTopicOrPartition.code() {
                    check(partition.error_code, None, what)?;
                }
            }
        }
        Ok(())
    }
}

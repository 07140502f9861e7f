//! Describes share groups (KIP-932), and reads and alters their offsets.

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    FinishedRange,
};
use raftsman_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsResponsePartition, DescribedJobs, DescribedWaiting,
};
use raftsman_protocol::messages::share_group_describe::{DescribedGroup, Member, ShareGroupDescribeRequest};
use raftsman_types::TopicPartition;

use super::CoordinatorKey;
use super::groups::{GroupDescription, GroupMember};
use crate::connection::check;
use crate::{Client, ClientError};

const DESCRIBE_VERSION: i16 = 1;
const DESCRIBE_OFFSETS_VERSION: i16 = 1;
const ALTER_OFFSETS_VERSION: i16 = 0;
const DELETE_OFFSETS_VERSION: i16 = 0;

/// The position of a share group in a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShareOffset {
    /// The offset of the first unfinished record. `None` until the group starts to read.
    pub start: Option<i64>,
    /// The number of unfinished records, if the broker knows it.
    pub lag: Option<i64>,
    /// The epoch of the leader that stored the start offset.
    pub leader_epoch: Option<i32>,
    /// Whether the group has a retry backoff or key order, or the topic has a delivery delay.
    pub may_wait: bool,
    /// `None` if unknown. The partition leader knows the waiting records once a member has fetched from it.
    pub waiting: Option<WaitingRecords>,
    /// `None` unless the partition leader has counted them. Kafka and Raftsman before 0.5 do not.
    pub jobs: Option<Jobs>,
}

/// The records of a partition by their state in a share group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Jobs {
    pub unfinished: i64,
    /// Rises whenever a record is finished.
    pub finished: i64,
    pub running: i64,
    pub retrying: i64,
    /// Records that wait for an earlier record of their key.
    pub behind_key: i64,
    /// `None`, like `ready`, until the leader has read the due times of all records.
    pub scheduled: Option<i64>,
    pub ready: Option<i64>,
    /// How long the oldest due record has been due. Zero if none is due, and `None` if that is unknown.
    pub oldest_due_ms: Option<i64>,
    /// The unfinished offsets that were deleted from the log since the last offset reset.
    pub removed: i64,
}

/// The records of a partition whose delivery to a share group is deferred.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WaitingRecords {
    /// Records that wait for their next delivery attempt.
    pub backoff: i64,
    /// Records that are not due yet.
    pub delayed: i64,
    /// Records that wait for an earlier record of their key.
    pub blocked: i64,
    /// When the next backoff or delay ends, in milliseconds since the Unix epoch.
    pub next_due_ms: Option<i64>,
    /// The unfinished record that blocks the most records.
    pub blocking_offset: Option<i64>,
    /// Whether so many records wait that the leader reads no further.
    pub is_limit_reached: bool,
}

/// A share group with its epochs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareGroupDescription {
    pub group: GroupDescription,
    /// Increases with each change of the group.
    pub epoch: i32,
    /// The group epoch for which the assignment was computed.
    pub assignment_epoch: i32,
    /// The epoch that each member has reached.
    pub member_epochs: Vec<i32>,
}

/// How far a share group has consumed a partition. Kafka stores only `start`.
#[derive(Debug, Clone, Default)]
pub struct SharePosition {
    pub start: i64,
    /// Sorted ranges of later records that are not delivered again.
    pub finished: Vec<FinishedRange>,
    /// The leader epoch in which the offsets were read. The brokers drop the offsets that the log has lost since.
    pub log_epoch: Option<i32>,
}

impl Client {
    /// A share group with its members.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND`, another error, or no server responded.
    pub async fn describe_share_group(&self, group_id: &str) -> Result<ShareGroupDescription, ClientError> {
        let group_ids = vec![Str::copy_from(group_id)];
        let request = ShareGroupDescribeRequest { group_ids, include_authorized_operations: false };
        let ask = async || {
            let (coordinator, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DESCRIBE_VERSION).await?;
            let group = response.groups.first().ok_or_else(|| self.empty_response("ShareGroupDescribe"))?;
            check(group.error_code, group.error_message.as_deref(), || format!("describing group {group_id}"))?;
            Ok(description(coordinator, group))
        };
        self.retried("describing a group", ask).await
    }

    /// The positions of a share group in the partitions that it reads.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND`, another error, or no server responded.
    pub async fn share_offsets(&self, group_id: &str) -> Result<BTreeMap<TopicPartition, ShareOffset>, ClientError> {
        let offset = |found: DescribeShareGroupOffsetsResponsePartition| ShareOffset {
            start: known(found.start_offset),
            lag: known(found.lag),
            leader_epoch: (found.start_offset >= 0).then_some(found.leader_epoch),
            may_wait: found.may_wait,
            waiting: waiting_records(&found.waiting),
            jobs: jobs(&found.jobs),
        };
        let request = DescribeShareGroupOffsetsRequest { includes_jobs: true, ..Default::default() };
        Ok(self
            .describe_share_offsets(group_id, request)
            .await?
            .into_iter()
            .map(|(at, found)| (at, offset(found)))
            .collect())
    }

    /// The partitions that a share group reads. Kafka and Raftsman before 0.4 ignore `includes_finished`.
    ///
    /// # Errors
    /// As [`Client::share_offsets`].
    pub async fn share_partitions(
        &self,
        group_id: &str,
        includes_finished: bool,
    ) -> Result<BTreeMap<TopicPartition, DescribeShareGroupOffsetsResponsePartition>, ClientError> {
        let request = DescribeShareGroupOffsetsRequest { includes_finished, ..Default::default() };
        self.describe_share_offsets(group_id, request).await
    }

    async fn describe_share_offsets(
        &self,
        group_id: &str,
        request: DescribeShareGroupOffsetsRequest,
    ) -> Result<BTreeMap<TopicPartition, DescribeShareGroupOffsetsResponsePartition>, ClientError> {
        let group = DescribeShareGroupOffsetsRequestGroup { group_id: Str::copy_from(group_id), topics: None };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![group], ..request };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DESCRIBE_OFFSETS_VERSION).await?;
            let group = response.groups.first().ok_or_else(|| self.empty_response("DescribeShareGroupOffsets"))?;
            check(group.error_code, group.error_message.as_deref(), || format!("offsets of group {group_id}"))?;
            let mut offsets = BTreeMap::new();
            for topic in &group.topics {
                for found in &topic.partitions {
                    let at =
                        TopicPartition { topic: topic.topic_name.as_str().into(), partition: found.partition_index };
                    check(found.error_code, found.error_message.as_deref(), || format!("the offset of {at}"))?;
                    offsets.insert(at, found.clone());
                }
            }
            Ok(offsets)
        };
        self.retried("reading offsets", ask).await
    }

    /// Sets the offsets of a share group without members.
    ///
    /// # Errors
    /// `NON_EMPTY_GROUP`, another error for the request or any partition, or no server responded.
    pub async fn alter_share_offsets(
        &self,
        group_id: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let positions = offsets.iter().map(|(at, &start)| (at.clone(), SharePosition { start, ..Default::default() }));
        self.write_share_offsets(group_id, positions.collect(), false).await
    }

    /// Like [`Client::alter_share_offsets`], with whole positions. With `only_advances`, finished records stay finished.
    /// Kafka and Raftsman before 0.5 ignore that.
    ///
    /// # Errors
    /// As [`Client::alter_share_offsets`].
    pub async fn write_share_offsets(
        &self,
        group_id: &str,
        positions: BTreeMap<TopicPartition, SharePosition>,
        only_advances: bool,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<AlterShareGroupOffsetsRequestPartition>> = BTreeMap::new();
        for (at, position) in &positions {
            let partition = AlterShareGroupOffsetsRequestPartition {
                partition_index: at.partition,
                start_offset: position.start,
                finished_ranges: position.finished.clone(),
                log_epoch: position.log_epoch.unwrap_or(-1),
            };
            topics.entry(&at.topic).or_default().push(partition);
        }
        let topic = |(name, partitions): (&str, Vec<_>)| AlterShareGroupOffsetsRequestTopic {
            topic_name: Str::copy_from(name),
            partitions,
        };
        let topics = topics.into_iter().map(topic).collect();
        let request = AlterShareGroupOffsetsRequest { group_id: Str::copy_from(group_id), topics, only_advances };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, ALTER_OFFSETS_VERSION).await?;
            check(response.error_code, response.error_message.as_deref(), || format!("offsets of group {group_id}"))?;
            let mut partitions = response
                .responses
                .iter()
                .flat_map(|topic| topic.partitions.iter().map(|found| (&topic.topic_name, found)));
            partitions.try_for_each(|(topic, found)| {
                let what = || format!("the offset of {topic}-{}", found.partition_index);
                check(found.error_code, found.error_message.as_deref(), what)
            })
        };
        self.retried("changing offsets", ask).await
    }

    /// Deletes the offsets of these topics from a share group without members.
    ///
    /// # Errors
    /// `NON_EMPTY_GROUP`, another error for the whole request, or no server responded. Each topic
    /// has its own result.
    pub async fn delete_share_offsets(
        &self,
        group_id: &str,
        topics: &[String],
    ) -> Result<BTreeMap<String, Result<(), ClientError>>, ClientError> {
        let topic = |name: &String| DeleteShareGroupOffsetsRequestTopic { topic_name: Str::copy_from(name) };
        let topics = topics.iter().map(topic).collect();
        let request = DeleteShareGroupOffsetsRequest { group_id: Str::copy_from(group_id), topics };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DELETE_OFFSETS_VERSION).await?;
            check(response.error_code, response.error_message.as_deref(), || format!("offsets of group {group_id}"))?;
            let results = response.responses.iter().map(|topic| {
                let what = || format!("offsets of {}", topic.topic_name);
                (topic.topic_name.to_string(), check(topic.error_code, topic.error_message.as_deref(), what))
            });
            Ok(results.collect())
        };
        self.retried("deleting offsets", ask).await
    }
}

fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

fn jobs(described: &DescribedJobs) -> Option<Jobs> {
    Some(Jobs {
        unfinished: known(described.unfinished)?,
        finished: described.finished,
        running: described.running,
        retrying: described.retrying,
        behind_key: described.behind_key,
        scheduled: known(described.scheduled),
        ready: known(described.ready),
        oldest_due_ms: known(described.oldest_due_ms),
        removed: described.removed,
    })
}

fn waiting_records(described: &DescribedWaiting) -> Option<WaitingRecords> {
    Some(WaitingRecords {
        backoff: known(described.backoff)?,
        delayed: known(described.delayed)?,
        blocked: known(described.blocked)?,
        next_due_ms: known(described.next_due_ms),
        blocking_offset: known(described.blocking_offset),
        is_limit_reached: described.is_limit_reached,
    })
}

fn description(coordinator: i32, group: &DescribedGroup) -> ShareGroupDescription {
    let member = |member: &Member| GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: None,
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: member
            .assignment
            .topic_partitions
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_name.as_str(), *partition)))
            .map(|(topic, partition)| TopicPartition { topic: topic.into(), partition })
            .collect(),
    };
    ShareGroupDescription {
        epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        member_epochs: group.members.iter().map(|member| member.member_epoch).collect(),
        group: GroupDescription {
            group_id: group.group_id.to_string(),
            coordinator,
            state: group.group_state.to_string(),
            protocol_type: "share".to_owned(),
            assignor: group.assignor_name.to_string(),
            members: group.members.iter().map(member).collect(),
            ..GroupDescription::default()
        },
    }
}

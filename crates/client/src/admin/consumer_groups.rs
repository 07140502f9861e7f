//! Describes groups that use the consumer protocol (KIP-848), including their epochs.

use raftsman_protocol::messages::consumer_group_describe::{
    Assignment, ConsumerGroupDescribeRequest, DescribedGroup, Member,
};
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{ErrorCode, TopicPartition};

use super::CoordinatorKey;
use super::groups::{GroupDescription, GroupMember};
use crate::connection::check;
use crate::{Client, ClientError};

const CONSUMER_GROUP_DESCRIBE_VERSION: i16 = 1;
/// The member type code for the classic protocol (KIP-1099).
const CLASSIC_MEMBER: i8 = 0;

/// A consumer group, whose members converge on the target assignment incrementally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupDescription {
    /// The fields shared with classic groups.
    pub group: GroupDescription,
    /// Increases when members, subscriptions or topics change.
    pub epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The members' targets, in the order of `group.members`.
    pub targets: Vec<MemberTarget>,
}

/// A member's progress toward the target assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberTarget {
    /// The member epoch.
    pub epoch: i32,
    /// The member's part of the target assignment.
    pub assignment: Vec<TopicPartition>,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
}

impl Client {
    /// Describes a group that uses the consumer protocol. Returns `None` if there is no such group, or if the
    /// server does not support the protocol.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_consumer_group(
        &self,
        group_id: &str,
    ) -> Result<Option<ConsumerGroupDescription>, ClientError> {
        let group_ids = vec![Str::copy_from(group_id)];
        let request = ConsumerGroupDescribeRequest { group_ids, include_last_subscription: true, ..Default::default() };
        let ask = async || {
            let (coordinator, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            if !connection.serves(ApiKey::ConsumerGroupDescribe) {
                return Ok(None);
            }
            let response = connection.request(&request, CONSUMER_GROUP_DESCRIBE_VERSION).await?;
            let group = response.groups.first().ok_or_else(|| self.empty_response("ConsumerGroupDescribe"))?;
            if ErrorCode::from_code(group.error_code) == ErrorCode::GroupIdNotFound {
                return Ok(None);
            }
            check(group.error_code, group.error_message.as_deref(), || format!("describing group {group_id}"))?;
            Ok(Some(description(coordinator, group)))
        };
        self.retried("describing a group", ask).await
    }
}

fn description(coordinator: i32, group: &DescribedGroup) -> ConsumerGroupDescription {
    let member = |member: &Member| GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: partitions(&member.assignment),
    };
    let target = |member: &Member| MemberTarget {
        epoch: member.member_epoch,
        assignment: partitions(&member.target_assignment),
        is_classic: member.member_type == CLASSIC_MEMBER,
    };
    ConsumerGroupDescription {
        group: GroupDescription {
            group_id: group.group_id.to_string(),
            coordinator,
            state: group.group_state.to_string(),
            protocol_type: "consumer".to_owned(),
            assignor: group.assignor_name.to_string(),
            members: group.members.iter().map(member).collect(),
            last_subscription: group.last_subscription.iter().map(ToString::to_string).collect(),
            has_hidden_topics: group.has_hidden_topics,
        },
        epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        targets: group.members.iter().map(target).collect(),
    }
}

fn partitions(assignment: &Assignment) -> Vec<TopicPartition> {
    let topics = assignment.topic_partitions.iter();
    let each = topics.flat_map(|topic| topic.partitions.iter().map(|partition| (&topic.topic_name, *partition)));
    each.map(|(topic, partition)| TopicPartition { topic: topic.as_str().into(), partition }).collect()
}

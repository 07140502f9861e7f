//! ConsumerGroupDescribe (key 69): state and members of consumer groups (KIP-848).

use std::collections::HashSet;

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup,
};
use raftsman_types::ErrorCode;

use super::{last_subscription, serves_consumer_groups};
use crate::api::group_handlers::{GroupDescription, close_reason, describe_all};
use crate::api::{BrokerState, CloseReason, Context};

pub async fn handle(
    ctx: &Context,
    request: ConsumerGroupDescribeRequest,
    version: i16,
) -> Result<ConsumerGroupDescribeResponse, CloseReason> {
    let mut groups: Vec<DescribedGroup> =
        describe_all(ctx, request.group_ids, request.include_authorized_operations, version).await?;
    if request.include_last_subscription {
        for group in groups.iter_mut().filter(|group| group.error_code == ErrorCode::None.code()) {
            (group.last_subscription, group.has_hidden_topics) = last_subscription(ctx, &group.group_id);
        }
    }
    Ok(ConsumerGroupDescribeResponse { groups, ..Default::default() })
}

impl GroupDescription for DescribedGroup {
    const IS_ENABLED: fn(&BrokerState) -> bool = serves_consumer_groups;
    const REQUEST: fn(Str) -> Request = Request::DescribeConsumerGroup;

    fn from_reply(reply: Reply) -> Result<Self, CloseReason> {
        match reply {
            Reply::DescribeConsumerGroup(described) => Ok(*described),
            other => Err(close_reason("ConsumerGroupDescribe", &other)),
        }
    }

    fn rejected(group_id: Str, error: ErrorCode, error_message: Option<Str>) -> Self {
        DescribedGroup { error_code: error.code(), error_message, group_id, ..Default::default() }
    }

    fn error_code(&self) -> i16 {
        self.error_code
    }

    fn topics(&self) -> impl IntoIterator<Item = &Str> {
        let mut topics = HashSet::new();
        for member in &self.members {
            let assigned = member.assignment.topic_partitions.iter().chain(&member.target_assignment.topic_partitions);
            topics.extend(member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name)));
        }
        topics
    }

    fn with_operations(self, authorized_operations: i32) -> Self {
        DescribedGroup { authorized_operations, ..self }
    }
}

use raftsman_client::{ClientError, Connection};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};

use super::{Membership, check, exchange, session_ms};
use crate::chaos::workload::{GROUP, TOPIC};

/// The version with ids that members choose.
const VERSION: i16 = 1;

pub async fn renew(membership: &Membership, coordinator: &Connection) -> Result<Membership, ClientError> {
    let owned =
        TopicPartitions { topic_id: membership.topic_id, partitions: membership.partitions.iter().copied().collect() };
    let request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: Str::copy_from(&membership.member_id),
        member_epoch: membership.epoch,
        rebalance_timeout_ms: session_ms(),
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(if owned.partitions.is_empty() { Vec::new() } else { vec![owned] }),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    let response = exchange(coordinator, &request, VERSION).await?;
    check(response.error_code)?;
    let mut next = Membership { epoch: response.member_epoch, ..membership.clone() };
    // Without an assignment in the response, the old one stays.
    if let Some(assignment) = response.assignment {
        next.partitions.clear();
        for topic in assignment.topic_partitions {
            next.topic_id = topic.topic_id;
            next.partitions.extend(topic.partitions);
        }
    }
    Ok(next)
}

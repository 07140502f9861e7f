use raftsman_client::{ClientError, Connection};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};

use super::{Place, check, exchange, session_ms};
use crate::chaos::workload::{GROUP, TOPIC};

/// The version with ids that members choose.
const VERSION: i16 = 1;

pub async fn renew(place: &Place, coordinator: &Connection) -> Result<Place, ClientError> {
    let owned = TopicPartitions { topic_id: place.topic_id, partitions: place.partitions.iter().copied().collect() };
    let request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: Str::copy_from(&place.member_id),
        member_epoch: place.epoch,
        rebalance_timeout_ms: session_ms(),
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(if owned.partitions.is_empty() { Vec::new() } else { vec![owned] }),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    let answer = exchange(coordinator, &request, VERSION).await?;
    check(answer.error_code)?;
    let mut next = Place { epoch: answer.member_epoch, ..place.clone() };
    // Without an assignment in the answer, the old one stays.
    if let Some(assignment) = answer.assignment {
        next.partitions.clear();
        for topic in assignment.topic_partitions {
            next.topic_id = topic.topic_id;
            next.partitions.extend(topic.partitions);
        }
    }
    Ok(next)
}

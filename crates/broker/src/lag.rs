//! Consumer lag.

use raftsman_protocol::Str;
use raftsman_replica::ConsumerLag;
use raftsman_types::{Offset, TopicId, TopicIdPartition};

use crate::api::BrokerState;

/// A group's lag in one partition.
#[derive(Debug, Clone)]
pub struct GroupLag {
    pub group: Str,
    pub topic: Str,
    pub partition: i32,
    /// The offset that the group has committed: the next one that it reads.
    pub committed: Offset,
    /// `None` if the partition's leader did not answer.
    pub unread: Option<ConsumerLag>,
}

/// The lag of every group that this broker coordinates. Each group has one coordinator, so the
/// answers of all brokers together have each group once.
pub async fn of_groups(state: &BrokerState) -> Vec<GroupLag> {
    let image = state.metadata.load();
    let mut lags = Vec::new();
    let mut positions = Vec::new();
    for committed in state.coordinator.committed_offsets() {
        let Some(topic) = image.topic_by_name(&committed.topic) else { continue };
        // The offset may be one of an earlier topic with the same name.
        let is_other = committed.topic_id != TopicId::ZERO && committed.topic_id != topic.id;
        if is_other || topic.partition(committed.partition).is_none() {
            continue;
        }
        positions.push((TopicIdPartition { topic_id: topic.id, partition: committed.partition }, committed.offset));
        lags.push(GroupLag {
            group: committed.group,
            topic: committed.topic,
            partition: committed.partition,
            committed: committed.offset,
            unread: None,
        });
    }
    for (lag, unread) in lags.iter_mut().zip(state.replicas.consumer_lag(positions).await) {
        lag.unread = unread;
    }
    lags
}

//! Consumer lag.

use std::collections::HashMap;

use raftsman_protocol::Str;
use raftsman_replica::ConsumerLag;
use raftsman_types::{Offset, StableSort, TopicId, TopicIdPartition};
use rand::seq::SliceRandom;

use crate::api::BrokerState;

/// A group's lag in one partition.
#[derive(Debug, Clone)]
pub struct GroupLag {
    pub group: Str,
    pub topic: Str,
    pub partition: i32,
    /// The group's committed offset, which is the next offset that the group reads.
    pub committed: Offset,
    /// The consumer lag, or `None` if the partition's leader did not respond.
    pub unread: Option<ConsumerLag>,
}

/// Returns the lag of the groups that this broker coordinates, filtered by the `metrics.lag.*` settings. Each group has
/// one coordinator, so no group is reported by two brokers.
pub async fn of_groups(state: &BrokerState) -> Vec<GroupLag> {
    let image = state.metadata.load();
    let mut lags = Vec::new();
    let mut positions = Vec::new();
    for committed in state.coordinator.committed_offsets() {
        if !state.config.lag_groups.matches(&committed.group) || !state.config.lag_topics.matches(&committed.topic) {
            continue;
        }
        let Some(topic) = image.topic_by_name(&committed.topic) else { continue };
        // The offset may belong to a deleted topic with the same name.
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
    let order = lookup_order(&lags);
    let unread = state.replicas.consumer_lag(order.iter().map(|index| positions[*index]).collect()).await;
    for (index, unread) in order.into_iter().zip(unread) {
        lags[index].unread = unread;
    }
    lags
}

/// Returns the indexes of `lags` in the order in which to look up record timestamps. The lookups may time out before
/// all are done, so the order is fair: each (group, topic) pair gets one lookup before any pair gets a second. Within
/// that rule the order is random, so that a timeout does not always skip the same partitions.
fn lookup_order(lags: &[GroupLag]) -> Vec<usize> {
    let mut order = Vec::from_iter((0..lags.len()).map(|index| (0, index)));
    order.shuffle(&mut rand::rng());
    let mut lookups = HashMap::<_, usize>::new();
    for (round, index) in &mut order {
        let count = lookups.entry((&lags[*index].group, &lags[*index].topic)).or_default();
        *count += 1;
        *round = *count;
    }
    order.stable_sort_by_key(|(round, _)| *round);
    order.into_iter().map(|(_, index)| index).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_group_is_among_the_first_lookups_and_its_partitions_take_turns() {
        let lag = |index: i32| GroupLag {
            group: Str::from(format!("g{}", index / 5)),
            topic: Str::from("t"),
            partition: index % 5,
            committed: 0,
            unread: None,
        };
        let (lags, mut looked_up) = (Vec::from_iter((0..50).map(lag)), BTreeSet::new());
        for _ in 0..300 {
            let order = lookup_order(&lags);
            assert_eq!(BTreeSet::from_iter(&order).len(), 50);
            assert_eq!(BTreeSet::from_iter(order[..10].iter().map(|index| index / 5)).len(), 10);
            looked_up.extend(order.into_iter().take(10));
        }
        assert_eq!(looked_up.len(), 50);
    }
}

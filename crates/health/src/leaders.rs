//! Whether leaders serve their partitions, and how many replicas the partitions can lose.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::{Client, Metadata, PartitionMetadata, describe_unserved};
use raftsman_conditions::Condition;
use raftsman_conditions::table::UNSERVED;
use raftsman_types::TopicPartition;
use tokio::time::{Instant, timeout_at};

use super::reachability::Reachability;
use super::report::partitions_where;

/// Asks each reachable leader for an offset of each of its partitions.
pub async fn ask(
    server: &Client,
    client: &Client,
    metadata: &Metadata,
    reach: &Reachability,
    deadline: Instant,
) -> Option<Condition> {
    let can_ask = |partition: &&PartitionMetadata| partition.leader.is_some_and(|id| reach.reaches(id));
    let partitions = metadata.topics.iter().flat_map(|(name, topic)| {
        topic.partitions.iter().filter(can_ask).map(|p| TopicPartition { topic: name.clone(), partition: p.index })
    });
    let partitions = Vec::from_iter(partitions);
    let unserved =
        client.unserved_partitions_of(server, partitions, deadline.saturating_duration_since(Instant::now())).await;
    Some(Condition::new(&UNSERVED, describe_unserved(&unserved)?))
}

/// The partitions whose leader is not among the `responsive` brokers.
pub fn unconfirmed(metadata: &Metadata, responsive: &BTreeSet<i32>) -> Vec<String> {
    partitions_where(metadata, |_, partition| partition.leader.is_some_and(|id| !responsive.contains(&id)))
}

/// A setting's value by topic, if it can be read.
pub async fn setting(
    client: &Client,
    metadata: &Metadata,
    name: &str,
    deadline: Instant,
) -> Option<BTreeMap<String, String>> {
    let topics: Vec<&str> = metadata.topics.keys().map(|topic| &**topic).collect();
    timeout_at(deadline, client.topic_config(&topics, name)).await.ok()?.ok()
}

/// How many brokers may fail while every partition still takes records with `acks=all`.
pub fn least_spare(metadata: &Metadata, min_in_sync: &BTreeMap<String, String>) -> Option<usize> {
    let mut spare = metadata.brokers.len().saturating_sub(1);
    for (name, topic) in &metadata.topics {
        let least: usize = min_in_sync.get(&**name)?.parse().ok()?;
        let spares = topic.partitions.iter().map(|partition| partition.isr.len().saturating_sub(least));
        spare = spares.fold(spare, usize::min);
    }
    Some(spare)
}

/// Under-replicated partitions that have a leader, but reject records with `acks=all`.
pub fn below_min_in_sync(metadata: &Metadata, min_in_sync: &BTreeMap<String, String>) -> Vec<String> {
    partitions_where(metadata, |name, partition| {
        let least = min_in_sync.get(name).and_then(|least| least.parse().ok());
        partition.leader.is_some()
            && least.is_some_and(|least| partition.isr.len() < partition.replicas.len().min(least))
    })
}

#[cfg(test)]
mod tests {
    use raftsman_client::BrokerAddress;

    use super::*;
    use crate::tests::topics;

    #[test]
    fn replicas_above_the_minimum_are_spare() {
        let broker = |node_id| (node_id, BrokerAddress { node_id, host: "h".to_owned(), port: 1, rack: None });
        let metadata = Metadata { brokers: (1..=4).map(broker).collect(), ..topics(Some(1), &[1, 2]) };
        let spare = |least: &str| least_spare(&metadata, &[("t".to_owned(), least.to_owned())].into());
        assert_eq!([spare("1"), spare("2"), spare("3")], [Some(1), Some(0), Some(0)]);
        assert_eq!(least_spare(&metadata, &BTreeMap::new()), None);
    }
}

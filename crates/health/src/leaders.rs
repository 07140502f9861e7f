//! Whether leaders serve their partitions, and how many replicas the partitions can lose.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use raftsman_client::{BrokerAddress, Client, ClientError, Metadata, PartitionMetadata};
use raftsman_settings::topic;
use raftsman_types::TopicPartition;
use tokio::time::{Instant, timeout_at};

use super::nodes::is_reachable;

#[derive(Debug, Default)]
pub struct Leaders {
    /// Partitions whose leader rejects the request or does not respond.
    pub unserved: BTreeMap<TopicPartition, ClientError>,
    /// Brokers whose advertised address takes no connection from this machine. That is usual in a
    /// container, and says nothing about them.
    pub unreachable: Vec<String>,
}

/// Asks each leader for an offset of each of its partitions.
pub async fn ask(client: &Client, metadata: &Metadata, deadline: Instant) -> Leaders {
    let accepted = join_all(metadata.brokers.values().map(|b| is_reachable(client, &b.host, b.port))).await;
    let unreachable: Vec<&BrokerAddress> =
        metadata.brokers.values().zip(accepted).filter(|(_, accepts)| !accepts).map(|(broker, _)| broker).collect();
    let can_ask = |p: &&PartitionMetadata| p.leader.is_some_and(|id| unreachable.iter().all(|b| b.node_id != id));
    let partitions = metadata.topics.iter().flat_map(|(name, topic)| {
        topic.partitions.iter().filter(can_ask).map(|p| TopicPartition { topic: name.clone(), partition: p.index })
    });
    let partitions = Vec::from_iter(partitions);
    Leaders {
        unserved: client.unserved_partitions(partitions, deadline.saturating_duration_since(Instant::now())).await,
        unreachable: unreachable.iter().map(|b| format!("node {} at {}:{}", b.node_id, b.host, b.port)).collect(),
    }
}

/// The partitions whose leader is not among the `responsive` brokers.
pub fn unconfirmed(metadata: &Metadata, responsive: &BTreeSet<i32>) -> Vec<String> {
    let all = metadata.topics.iter().flat_map(|(name, topic)| topic.partitions.iter().map(move |p| (name, p)));
    let unconfirmed = all.filter(|(_, p)| p.leader.is_some_and(|id| !responsive.contains(&id)));
    unconfirmed.map(|(name, p)| format!("{name}-{}", p.index)).collect()
}

/// `min.insync.replicas` by topic, if it can be read.
pub async fn min_in_sync(client: &Client, metadata: &Metadata, deadline: Instant) -> Option<BTreeMap<String, String>> {
    let names: Vec<&str> = metadata.topics.keys().map(|name| &**name).collect();
    timeout_at(deadline, client.topic_config(&names, topic::MIN_INSYNC_REPLICAS.name())).await.ok()?.ok()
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
    let mut below = Vec::new();
    for (name, topic) in &metadata.topics {
        let Some(least) = min_in_sync.get(&**name).and_then(|least| least.parse().ok()) else { continue };
        let is_below = |p: &&PartitionMetadata| p.leader.is_some() && p.isr.len() < p.replicas.len().min(least);
        below.extend(topic.partitions.iter().filter(is_below).map(|p| format!("{name}-{}", p.index)));
    }
    below
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::topics;
    use super::*;

    #[test]
    fn replicas_above_the_minimum_are_spare() {
        let broker = |node_id| (node_id, BrokerAddress { node_id, host: "h".to_owned(), port: 1, rack: None });
        let metadata = Metadata { brokers: (1..=4).map(broker).collect(), ..topics(Some(1), &[1, 2]) };
        let spare = |least: &str| least_spare(&metadata, &[("t".to_owned(), least.to_owned())].into());
        assert_eq!([spare("1"), spare("2"), spare("3")], [Some(1), Some(0), Some(0)]);
        assert_eq!(least_spare(&metadata, &BTreeMap::new()), None);
    }
}

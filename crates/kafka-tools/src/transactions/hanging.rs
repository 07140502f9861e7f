//! `find-hanging`: transactions that are open in a partition's log, though their coordinator has
//! forgotten them. They block `read_committed` consumers.

use std::collections::BTreeMap;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::Table;
use raftsman_cli_support::visibility::all_topics;
use raftsman_client::{Client, ProducerDescription, TransactionFilter};
use raftsman_types::{ErrorCode, TopicPartition};

use super::arguments::FindHanging;
use super::{at, now_ms, tabs};

/// Finds hanging transactions and prints them.
pub async fn find(client: &Client, scope: &FindHanging) -> Result<(), Failure> {
    if scope.partition.is_some() && scope.topic.is_none() {
        return Err(Failure::Usage("The --partition argument requires --topic to be provided".to_owned()));
    }
    if scope.topic.is_none() && scope.broker_id.is_none() {
        let words =
            "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search";
        return Err(Failure::Usage(words.to_owned()));
    }
    let partitions = partitions(client, scope).await?;
    let opened_before = now_ms() - scope.max_transaction_timeout * 60_000;
    let mut open: Vec<(TopicPartition, ProducerDescription)> = Vec::new();
    for (at, producers) in client.describe_producers(partitions, scope.broker_id).await {
        let old = producers?.into_iter();
        let old = old.filter(|p| p.transaction_start.is_some() && p.last_timestamp_ms < opened_before);
        open.extend(old.map(|producer| (at.clone(), producer)));
    }
    let known = known_to_coordinators(client, &open).await?;
    open.retain(|(at, producer)| !known.get(&producer.producer_id).is_some_and(|partitions| partitions.contains(at)));
    table(&open).print();
    Ok(())
}

async fn partitions(client: &Client, scope: &FindHanging) -> Result<Vec<TopicPartition>, Failure> {
    if let (Some(topic), Some(partition)) = (&scope.topic, scope.partition) {
        return Ok(vec![at(topic, partition)]);
    }
    let topic = scope.topic.as_deref();
    let metadata = match topic {
        Some(topic) => client.describe_topics(Some(&[topic])).await?,
        None => all_topics(client).await?,
    };
    let mut partitions = Vec::new();
    for (name, topic) in &metadata.topics {
        if topic.error == ErrorCode::UnknownTopicOrPartition {
            return Err(Failure::Message(format!("Topic '{name}' does not exist")));
        }
        let here = topic.partitions.iter().filter(|p| scope.broker_id.is_none_or(|id| p.replicas.contains(&id)));
        partitions.extend(here.map(|partition| at(name, partition.index)));
    }
    Ok(partitions)
}

/// The partitions in open transactions, by producer, as the coordinators know them.
async fn known_to_coordinators(
    client: &Client,
    open: &[(TopicPartition, ProducerDescription)],
) -> Result<BTreeMap<i64, Vec<TopicPartition>>, Failure> {
    let mut known = BTreeMap::new();
    if open.is_empty() {
        return Ok(known);
    }
    let producer_ids = open.iter().map(|(_, producer)| producer.producer_id).collect();
    for listed in client.list_transactions(&TransactionFilter { producer_ids, ..Default::default() }).await? {
        match client.describe_transaction(&listed.transactional_id).await {
            Ok(described) => drop(known.insert(listed.producer_id, described.partitions)),
            Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(known)
}

fn table(hanging: &[(TopicPartition, ProducerDescription)]) -> Table {
    let mut table = tabs([
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ]);
    for (at, producer) in hanging {
        table.push([
            at.topic.to_string(),
            at.partition.to_string(),
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.unwrap_or(-1).to_string(),
            producer.transaction_start.unwrap_or(-1).to_string(),
            producer.last_timestamp_ms.to_string(),
            ((now_ms() - producer.last_timestamp_ms) / 60_000).to_string(),
        ]);
    }
    table
}

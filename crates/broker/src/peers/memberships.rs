use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use raftsman_coordinator::transactions::{AddPartitions, Partition};
use raftsman_protocol::Str;
use raftsman_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use raftsman_types::{BrokerId, ErrorCode};

use super::Peers;
use super::batches::BatchItem;

/// The AddPartitionsToTxn version that supports TRANSACTION_ABORTABLE (KIP-890).
const VERSION: i16 = 5;
/// The request timeout, which exceeds the coordinator's own response timeout.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A request to a transaction coordinator to add partitions to a producer's transaction, or to verify that they are in
/// it.
impl BatchItem for AddPartitions {
    type Output = Vec<(Partition, ErrorCode)>;

    fn ask<'a>(peers: &'a Peers, broker: BrokerId, asked: &'a [AddPartitions]) -> BoxFuture<'a, Vec<Self::Output>> {
        async move {
            let transactions = asked.iter().map(encode).collect();
            let request = AddPartitionsToTxnRequest { transactions, ..Default::default() };
            match peers.ask(broker, &request, VERSION, TIMEOUT).await {
                Ok(response) if response.error_code != 0 => {
                    let error = ErrorCode::from_code(response.error_code);
                    asked.iter().map(|asked| asked.rejection(error)).collect()
                }
                Ok(response) => {
                    let mut results = response.results_by_transaction.into_iter();
                    asked.iter().map(|asked| partition_results(asked, results.next())).collect()
                }
                Err(error) => asked.iter().map(|asked| asked.rejection(error.code())).collect(),
            }
        }
        .boxed()
    }

    fn rejection(&self, error: ErrorCode) -> Self::Output {
        self.partitions.iter().map(|partition| (partition.clone(), error)).collect()
    }
}

fn encode(asked: &AddPartitions) -> AddPartitionsToTxnTransaction {
    AddPartitionsToTxnTransaction {
        transactional_id: asked.transactional_id.clone(),
        producer_id: asked.producer.id.0,
        producer_epoch: asked.producer.epoch.0,
        verify_only: asked.verify_only,
        topics: topics(asked),
    }
}

fn topics(asked: &AddPartitions) -> Vec<AddPartitionsToTxnTopic> {
    let mut topics: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in &asked.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let topics = topics.into_iter();
    topics
        .map(|(name, partitions)| AddPartitionsToTxnTopic {
            name: name.clone(),
            partitions,
            topic_id: asked.topic_ids.id_or_zero(name).0,
        })
        .collect()
}

/// Returns the per-partition error codes for `asked`. If `result` is missing or has another transactional ID, every
/// partition gets a retriable error.
fn partition_results(asked: &AddPartitions, result: Option<AddPartitionsToTxnResult>) -> Vec<(Partition, ErrorCode)> {
    let result = result.filter(|result| result.transactional_id == asked.transactional_id);
    let topics = result.into_iter().flat_map(|result| result.topic_results);
    let found: BTreeMap<Partition, ErrorCode> = topics
        .flat_map(|topic| {
            let name = topic.name;
            let partitions = topic.results_by_partition.into_iter();
            partitions.map(move |p| ((name.clone(), p.partition_index), ErrorCode::from_code(p.partition_error_code)))
        })
        .collect();
    let outcome = |partition: &Partition| found.get(partition).copied().unwrap_or(ErrorCode::NetworkException);
    asked.partitions.iter().map(|partition| (partition.clone(), outcome(partition))).collect()
}

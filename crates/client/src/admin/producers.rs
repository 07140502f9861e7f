//! Producer state of partitions (KIP-664).

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic, ProducerState,
};
use raftsman_types::TopicPartition;

use super::{ByPartition, at, by_topic};
use crate::connection::check;
use crate::{Client, ClientError, Connection};

const DESCRIBE_PRODUCERS_VERSION: i16 = 0;

/// A producer's state in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerDescription {
    pub producer_id: i64,
    pub producer_epoch: i32,
    /// The sequence number of the producer's last record, or -1 if there is none.
    pub last_sequence: i32,
    /// The time of the producer's last write in milliseconds since the Unix epoch, or -1 if there is none.
    pub last_timestamp_ms: i64,
    /// The epoch of the coordinator that ended the producer's last transaction.
    pub coordinator_epoch: Option<i32>,
    /// The first offset of the producer's open transaction.
    pub transaction_start: Option<i64>,
}

impl Client {
    /// Describes each partition's producers, according to the replica on `broker`, or else the leader.
    pub async fn describe_producers(
        &self,
        partitions: Vec<TopicPartition>,
        broker: Option<i32>,
    ) -> ByPartition<Vec<ProducerDescription>> {
        let Some(node_id) = broker else {
            return self.send_to_leaders(partitions, ask).await;
        };
        let response = match self.broker(node_id).await {
            Ok(connection) => ask(connection, partitions.clone()).await,
            Err(error) => Err(error),
        };
        response.unwrap_or_else(|error| partitions.into_iter().map(|at| (at, Err(error.clone()))).collect())
    }
}

async fn ask(
    connection: Arc<Connection>,
    partitions: Vec<TopicPartition>,
) -> Result<ByPartition<Vec<ProducerDescription>>, ClientError> {
    let topics = by_topic(&partitions)
        .into_iter()
        .map(|(topic, partition_indexes)| DescribeProducersTopic { name: Str::from(topic.clone()), partition_indexes });
    let request = DescribeProducersRequest { topics: topics.collect() };
    let response = connection.request(&request, DESCRIBE_PRODUCERS_VERSION).await?;
    let mut results = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let at = at(&topic.name, partition.partition_index);
            let what = || format!("describing producers of {at}");
            let result = check(partition.error_code, partition.error_message.as_deref(), what)
                .map(|()| partition.active_producers.iter().map(producer).collect());
            results.insert(at, result);
        }
    }
    Ok(results)
}

fn producer(state: &ProducerState) -> ProducerDescription {
    ProducerDescription {
        producer_id: state.producer_id,
        producer_epoch: state.producer_epoch,
        last_sequence: state.last_sequence,
        last_timestamp_ms: state.last_timestamp,
        coordinator_epoch: (state.coordinator_epoch >= 0).then_some(state.coordinator_epoch),
        transaction_start: (state.current_txn_start_offset >= 0).then_some(state.current_txn_start_offset),
    }
}

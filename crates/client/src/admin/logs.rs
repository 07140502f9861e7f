//! Deletes records, describes log directories, and moves replicas between them.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use raftsman_protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopic,
};
use raftsman_protocol::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResult,
};
use raftsman_types::{ErrorCode, TopicPartition};

use super::{ByPartition, at};
use crate::connection::check;
use crate::{Client, ClientError, Connection, Lane};

const ALTER_REPLICA_LOG_DIRS_VERSION: i16 = 2;
const DELETE_RECORDS_VERSION: i16 = 2;
const DESCRIBE_LOG_DIRS_VERSION: i16 = 5;

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirDescription {
    /// The path on the broker.
    pub path: String,
    /// `ErrorCode::None`, or why the directory cannot be described: `KAFKA_STORAGE_ERROR` if it is offline.
    pub error: ErrorCode,
    pub replicas: BTreeMap<TopicPartition, ReplicaSize>,
    /// The size of the volume in bytes, if the server reports it (KIP-827).
    pub total_bytes: Option<i64>,
    /// The free space of the volume in bytes.
    pub usable_bytes: Option<i64>,
}

/// One replica in a log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaSize {
    /// The total size of the replica's segments.
    pub size_bytes: i64,
    /// How far the replica's log end offset is behind the partition's high watermark.
    pub offset_lag: i64,
    /// Whether this is a future replica, which will replace another one on the same broker.
    pub is_future: bool,
}

impl Client {
    /// Deletes the records below these offsets; -1 means the high watermark. Returns each
    /// partition's low watermark once no live replica has the records.
    pub async fn delete_records(&self, offsets: &BTreeMap<TopicPartition, i64>) -> ByPartition<i64> {
        // The leader waits for its followers, so the response may come a little after the request's
        // timeout.
        let max_wait = self.options().request_timeout + self.options().request_timeout / 2;
        self.send_to_leaders(
            offsets.keys().cloned(),
            async |connection: Arc<Connection>, partitions: Vec<TopicPartition>| {
                let mut topics: Vec<DeleteRecordsTopic> = Vec::new();
                for at in &partitions {
                    let offset = offsets.get(at).copied().unwrap_or_default();
                    let partition = DeleteRecordsPartition { partition_index: at.partition, offset };
                    match topics.last_mut() {
                        Some(topic) if *topic.name == *at.topic => topic.partitions.push(partition),
                        _ => topics
                            .push(DeleteRecordsTopic { name: Str::copy_from(&at.topic), partitions: vec![partition] }),
                    }
                }
                let request = DeleteRecordsRequest { topics, timeout_ms: self.timeout_ms() };
                let response = connection.request_slow(&request, DELETE_RECORDS_VERSION, max_wait).await?;
                Ok::<_, ClientError>(outcomes(&response))
            },
        )
        .await
    }

    /// Starts moving replicas to other log directories of their broker. Returns a result for each replica without
    /// waiting for the moves to finish.
    ///
    /// # Errors
    /// The broker is not live, or does not respond.
    pub async fn alter_replica_log_dirs(
        &self,
        node_id: i32,
        directories: &[(TopicPartition, String)],
    ) -> Result<ByPartition<()>, ClientError> {
        let mut dirs: Vec<AlterReplicaLogDir> = Vec::new();
        for (at, path) in directories {
            let index = dirs.iter().position(|dir| *dir.path == **path).unwrap_or_else(|| {
                dirs.push(AlterReplicaLogDir { path: Str::copy_from(path), topics: Vec::new() });
                dirs.len() - 1
            });
            let topics = &mut dirs[index].topics;
            match topics.last_mut() {
                Some(topic) if *topic.name == *at.topic => topic.partitions.push(at.partition),
                _ => topics
                    .push(AlterReplicaLogDirTopic { name: Str::copy_from(&at.topic), partitions: vec![at.partition] }),
            }
        }
        let connection = self.connection(node_id, Lane::Ordinary).await?;
        let request = AlterReplicaLogDirsRequest { dirs };
        let response = connection.request(&request, ALTER_REPLICA_LOG_DIRS_VERSION).await?;
        let partitions = response.results.iter().flat_map(|topic| topic.partitions.iter().map(move |p| (topic, p)));
        let results = partitions.map(|(topic, partition)| {
            let at = at(&topic.topic_name, partition.partition_index);
            let result = check(partition.error_code, None, || format!("moving {at} on broker {node_id}"));
            (at, result)
        });
        Ok(results.collect())
    }

    /// The log directories of a broker, with their replicas.
    ///
    /// # Errors
    /// The broker is not live, does not respond, or rejects the request.
    pub async fn describe_log_dirs(&self, node_id: i32) -> Result<Vec<LogDirDescription>, ClientError> {
        self.log_dirs(node_id, None).await
    }

    /// The sizes of those of a topic's `partitions` that a broker has.
    ///
    /// # Errors
    /// As for [`describe_log_dirs`](Self::describe_log_dirs).
    pub async fn replica_sizes(&self, node_id: i32, topic: &str, partitions: &[i32]) -> Result<Vec<i64>, ClientError> {
        let topic = DescribableLogDirTopic { topic: Str::copy_from(topic), partitions: partitions.to_vec() };
        let directories = self.log_dirs(node_id, Some(vec![topic])).await?;
        let replicas = directories.into_iter().flat_map(|directory| directory.replicas.into_values());
        Ok(replicas.filter(|replica| !replica.is_future).map(|replica| replica.size_bytes).collect())
    }

    async fn log_dirs(
        &self,
        node_id: i32,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let request = DescribeLogDirsRequest { topics, ..Default::default() };
        let connection = self.connection(node_id, Lane::Ordinary).await?;
        let response = connection.request(&request, DESCRIBE_LOG_DIRS_VERSION).await?;
        check(response.error_code, None, || format!("log directories of broker {node_id}"))?;
        Ok(response.results.iter().map(log_dir).collect())
    }
}

fn outcomes(response: &DeleteRecordsResponse) -> ByPartition<i64> {
    let topics = response.topics.iter();
    let partitions = topics.flat_map(|topic| topic.partitions.iter().map(move |p| (&topic.name, p)));
    let outcomes = partitions.map(|(topic, partition)| {
        let at = at(topic, partition.partition_index);
        let result = check(partition.error_code, None, || format!("deleting records of {at}"));
        (at, result.map(|()| partition.low_watermark))
    });
    outcomes.collect()
}

fn log_dir(result: &DescribeLogDirsResult) -> LogDirDescription {
    let known = |bytes: i64| (bytes >= 0).then_some(bytes);
    let mut replicas = BTreeMap::new();
    for topic in &result.topics {
        for partition in &topic.partitions {
            let at = TopicPartition { topic: topic.name.as_str().into(), partition: partition.partition_index };
            let size = ReplicaSize {
                size_bytes: partition.partition_size,
                offset_lag: partition.offset_lag,
                is_future: partition.is_future_key,
            };
            replicas.insert(at, size);
        }
    }
    LogDirDescription {
        path: result.log_dir.to_string(),
        error: ErrorCode::from_code(result.error_code),
        replicas,
        total_bytes: known(result.total_bytes),
        usable_bytes: known(result.usable_bytes),
    }
}

//! Partition reassignments (KIP-455).

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use raftsman_types::TopicPartition;

use super::{ByPartition, at};
use crate::connection::check;
use crate::{Client, ClientError};

/// Version 1 can reject a change of the replication factor.
const ALTER_PARTITION_REASSIGNMENTS_VERSION: i16 = 0;
const LIST_PARTITION_REASSIGNMENTS_VERSION: i16 = 0;

/// A partition whose replicas are being moved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    pub at: TopicPartition,
    /// The current replicas.
    pub replicas: Vec<i32>,
    /// The replicas that are being added.
    pub adding: Vec<i32>,
    /// The replicas that are being removed.
    pub removing: Vec<i32>,
}

impl Client {
    /// All partitions whose replicas are being moved.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn list_reassignments(&self) -> Result<Vec<Reassignment>, ClientError> {
        let request = ListPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics: None };
        let response =
            self.send_to_any(&request, LIST_PARTITION_REASSIGNMENTS_VERSION, "listing reassignments").await?;
        check(response.error_code, response.error_message.as_deref(), || "listing reassignments".to_owned())?;
        let partitions =
            response.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |p| (&topic.name, p)));
        let moved = partitions.map(|(topic, partition)| Reassignment {
            at: at(topic, partition.partition_index),
            replicas: partition.replicas.clone(),
            adding: partition.adding_replicas.clone(),
            removing: partition.removing_replicas.clone(),
        });
        Ok(moved.collect())
    }

    /// Reassigns partitions to these brokers, with the preferred leader first. `None` cancels a reassignment
    /// and keeps the original replicas.
    ///
    /// # Errors
    /// The broker rejected the whole request, or no server responded. Each partition has its own
    /// result.
    pub async fn alter_reassignments(
        &self,
        wanted: &[(TopicPartition, Option<Vec<i32>>)],
    ) -> Result<ByPartition<()>, ClientError> {
        let mut topics: Vec<ReassignableTopic> = Vec::new();
        for (at, replicas) in wanted {
            let partition = ReassignablePartition { partition_index: at.partition, replicas: replicas.clone() };
            match topics.iter_mut().find(|topic| *topic.name == *at.topic) {
                Some(topic) => topic.partitions.push(partition),
                None => {
                    let name = Str::from(at.topic.clone());
                    topics.push(ReassignableTopic { name, partitions: vec![partition] });
                }
            }
        }
        let request =
            AlterPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics, ..Default::default() };
        let version = ALTER_PARTITION_REASSIGNMENTS_VERSION;
        let response = self.any_connection().await?.request(&request, version).await?;
        check(response.error_code, response.error_message.as_deref(), || "moving replicas".to_owned())?;
        let partitions =
            response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |p| (&topic.name, p)));
        let results = partitions.map(|(topic, partition)| {
            let at = at(topic, partition.partition_index);
            let what = || format!("moving replicas of {at}");
            let result = check(partition.error_code, partition.error_message.as_deref(), what);
            (at, result)
        });
        Ok(results.collect())
    }
}

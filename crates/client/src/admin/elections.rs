//! Leader elections that an administrator starts.

use raftsman_protocol::Str;
use raftsman_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use raftsman_types::TopicPartition;

use super::{ByPartition, at, by_topic};
use crate::connection::check;
use crate::{Client, ClientError};

const ELECT_LEADERS_VERSION: i16 = 2;

/// The election type, with Kafka's numeric codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ElectionType {
    /// Elects the first replica in the partition's assignment.
    Preferred = 0,
    /// Elects any replica if no eligible one can lead, even if records are lost.
    Unclean = 1,
}

impl Client {
    /// Elects leaders for these partitions, or for all with `None`. `ELECTION_NOT_NEEDED` means that the right
    /// replica already leads. With `None`, only partitions that had an election are returned.
    ///
    /// # Errors
    /// The broker rejected the whole request, or no server responded. Each partition has its own
    /// result.
    pub async fn elect_leaders(
        &self,
        election: ElectionType,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<ByPartition<()>, ClientError> {
        let topics = partitions.map(|partitions| {
            let topics = by_topic(partitions).into_iter();
            topics.map(|(topic, partitions)| TopicPartitions { topic: Str::from(topic.clone()), partitions }).collect()
        });
        let request = ElectLeadersRequest {
            election_type: election as i8,
            topic_partitions: topics,
            timeout_ms: self.timeout_ms(),
        };
        let response = self.any_connection().await?.request(&request, ELECT_LEADERS_VERSION).await?;
        check(response.error_code, None, || "electing leaders".to_owned())?;
        let mut results = ByPartition::new();
        for topic in &response.replica_election_results {
            for result in &topic.partition_result {
                let at = at(&topic.topic, result.partition_id);
                let outcome =
                    check(result.error_code, result.error_message.as_deref(), || format!("electing a leader of {at}"));
                results.insert(at, outcome);
            }
        }
        Ok(results)
    }
}

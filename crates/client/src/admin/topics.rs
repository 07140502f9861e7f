//! Creates, deletes and describes topics, and adds partitions.

use std::collections::BTreeMap;

use raftsman_protocol::Request;
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use raftsman_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::describe_topic_partitions::{DescribeTopicPartitionsRequest, TopicRequest};
use raftsman_types::{ErrorCode, Uuid};

use crate::connection::check;
use crate::retry::Retry;
use crate::{Client, ClientError, Metadata};

const CREATE_TOPICS_VERSION: i16 = 7;
/// The first version that lists topics as structs. Earlier versions take a plain list of names.
const DELETE_TOPICS_VERSION: i16 = 6;
const CREATE_PARTITIONS_VERSION: i16 = 3;
const DESCRIBE_TOPIC_PARTITIONS_VERSION: i16 = 0;
/// The page size of DescribeTopicPartitions, which is Kafka's default.
const PARTITIONS_PER_RESPONSE: i32 = 2_000;

/// A topic to create.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewTopic {
    pub name: String,
    /// `None` selects the cluster's default.
    pub partitions: Option<i32>,
    /// `None` selects the cluster's default.
    pub replication_factor: Option<i16>,
    /// The brokers of each partition, the preferred leader first. If set, the two fields above must
    /// be `None`.
    pub assignments: Vec<Vec<i32>>,
    pub configs: BTreeMap<String, String>,
}

/// Replicas that may lead a partition although they are not in the ISR (KIP-966).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EligibleLeaders {
    /// Replicas that can lead without data loss.
    pub eligible: Vec<i32>,
    /// The last known eligible leader replicas.
    pub last_known: Vec<i32>,
}

impl Client {
    /// Creates a topic. With `validate_only`, the request is only validated.
    ///
    /// # Errors
    /// The broker returned an error, such as `TOPIC_ALREADY_EXISTS`, or no server responded.
    pub async fn create_topic(&self, topic: &NewTopic, validate_only: bool) -> Result<(), ClientError> {
        self.until_accepted(|| async {
            let mut results = self.request_topics(std::slice::from_ref(topic), validate_only).await?;
            results.pop().unwrap_or_else(|| Err(self.empty_response("CreateTopics")))
        })
        .await
    }

    /// Like [`create_topic`](Self::create_topic) for several topics in one request. Returns a result for each.
    ///
    /// # Errors
    /// No server responded.
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
        validate_only: bool,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let mut results = self.request_topics(topics, validate_only).await?;
        for (topic, result) in topics.iter().zip(&mut results) {
            if result.as_ref().is_err_and(is_postponed) {
                *result = self.create_topic(topic, validate_only).await;
            }
        }
        Ok(results)
    }

    async fn request_topics(
        &self,
        topics: &[NewTopic],
        validate_only: bool,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let timeout_ms = self.timeout_ms();
        let request = CreateTopicsRequest { topics: topics.iter().map(creatable).collect(), timeout_ms, validate_only };
        let response = self.send_to_any(&request, CREATE_TOPICS_VERSION, "creating a topic").await?;
        let results = topics.iter().map(|topic| {
            let result = response.topics.iter().find(|result| result.name.as_str() == topic.name);
            let result = result.ok_or_else(|| self.empty_response("CreateTopics"))?;
            check(result.error_code, result.error_message.as_deref(), || format!("creating topic {}", topic.name))
        });
        Ok(results.collect())
    }

    /// Deletes a topic.
    ///
    /// # Errors
    /// The broker returned an error, such as `UNKNOWN_TOPIC_OR_PARTITION`, or no server responded.
    pub async fn delete_topic(&self, name: &str) -> Result<(), ClientError> {
        self.until_accepted(|| async {
            let topic = DeleteTopicState { name: Some(Str::copy_from(name)), topic_id: Uuid::ZERO };
            // The form of the request depends on the negotiated version.
            let connection = self.any_connection().await?;
            let version = connection.version_of::<DeleteTopicsRequest>(DELETE_TOPICS_VERSION)?;
            let request = match version {
                6.. => DeleteTopicsRequest { topics: vec![topic], timeout_ms: self.timeout_ms(), ..Default::default() },
                _ => DeleteTopicsRequest {
                    topic_names: vec![Str::copy_from(name)],
                    timeout_ms: self.timeout_ms(),
                    ..Default::default()
                },
            };
            let response = connection.request(&request, version).await?;
            let result = response.responses.first().ok_or_else(|| self.empty_response("DeleteTopics"))?;
            check(result.error_code, result.error_message.as_deref(), || format!("deleting topic {name}"))
        })
        .await
    }

    /// Raises the number of a topic's partitions to `count`.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn create_partitions(&self, name: &str, count: i32) -> Result<(), ClientError> {
        self.create_partitions_on(name, count, &[]).await
    }

    /// Raises the number of a topic's partitions to `count`. `assignments` has the brokers of each
    /// new partition; if it is empty, the cluster chooses.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn create_partitions_on(
        &self,
        name: &str,
        count: i32,
        assignments: &[Vec<i32>],
    ) -> Result<(), ClientError> {
        self.request_partitions(name, count, assignments, false).await
    }

    /// Checks that [`create_partitions`](Self::create_partitions) would succeed.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn validate_partitions(&self, name: &str, count: i32) -> Result<(), ClientError> {
        self.request_partitions(name, count, &[], true).await
    }

    async fn request_partitions(
        &self,
        name: &str,
        count: i32,
        assignments: &[Vec<i32>],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let manual = assignments.iter().map(|brokers| CreatePartitionsAssignment { broker_ids: brokers.clone() });
        let assignments = (!assignments.is_empty()).then(|| manual.collect());
        let topic = CreatePartitionsTopic { name: Str::copy_from(name), count, assignments };
        let request = CreatePartitionsRequest { topics: vec![topic], timeout_ms: self.timeout_ms(), validate_only };
        self.until_accepted(|| async {
            let response = self.any_connection().await?.request(&request, CREATE_PARTITIONS_VERSION).await?;
            let result = response.results.first().ok_or_else(|| self.empty_response("CreatePartitions"))?;
            check(result.error_code, result.error_message.as_deref(), || format!("adding partitions to topic {name}"))
        })
        .await
    }

    /// Retries a call while the `controller_mutation_rate` quota rejects it, until the API timeout expires.
    ///
    /// Also retries on the next broker after `NOT_CONTROLLER`: with ZooKeeper, brokers do not forward requests.
    async fn until_accepted<F: Future<Output = Result<(), ClientError>>>(
        &self,
        call: impl Fn() -> F,
    ) -> Result<(), ClientError> {
        let mut retry = Retry::new(self.options(), self.options().api_timeout);
        loop {
            match call().await {
                Err(error) if is_postponed(&error) && !retry.is_over() => retry.pause(|| error.to_string()).await?,
                done => return done,
            }
        }
    }

    /// Describes the named topics, or all with `None`, including their partitions.
    ///
    /// # Errors
    /// No server responded.
    pub async fn describe_topics(&self, topics: Option<&[&str]>) -> Result<Metadata, ClientError> {
        let response = self.retried("describing topics", async || self.metadata_of(topics).await).await?;
        Ok(Metadata::default().merge(&response))
    }

    /// The eligible leaders of each partition of topics; `None` if the server does not report it.
    ///
    /// # Errors
    /// No server responded.
    pub async fn describe_eligible_leaders(
        &self,
        topics: &[&str],
    ) -> Result<Option<BTreeMap<(String, i32), EligibleLeaders>>, ClientError> {
        let mut request = DescribeTopicPartitionsRequest {
            topics: topics.iter().map(|name| TopicRequest { name: Str::copy_from(name) }).collect(),
            response_partition_limit: PARTITIONS_PER_RESPONSE,
            cursor: None,
        };
        let connection = self.any_connection().await?;
        if !connection.serves(DescribeTopicPartitionsRequest::KEY) {
            return Ok(None);
        }
        let mut all = BTreeMap::new();
        loop {
            let response = connection.request(&request, DESCRIBE_TOPIC_PARTITIONS_VERSION).await?;
            for topic in &response.topics {
                let name = topic.name.as_ref().map(ToString::to_string).unwrap_or_default();
                for partition in &topic.partitions {
                    let leaders = EligibleLeaders {
                        eligible: partition.eligible_leader_replicas.clone().unwrap_or_default(),
                        last_known: partition.last_known_elr.clone().unwrap_or_default(),
                    };
                    all.insert((name.clone(), partition.partition_index), leaders);
                }
            }
            // A cursor that does not advance would make this loop forever.
            match response.next_cursor {
                Some(next) if request.cursor.as_ref() != Some(&next) => request.cursor = Some(next),
                _ => return Ok(Some(all)),
            }
        }
    }
}

fn is_postponed(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::ThrottlingQuotaExceeded | ErrorCode::NotController))
}

fn creatable(topic: &NewTopic) -> CreatableTopic {
    let manual = !topic.assignments.is_empty();
    let assignments = topic.assignments.iter().zip(0..);
    CreatableTopic {
        name: Str::copy_from(&topic.name),
        num_partitions: if manual { -1 } else { topic.partitions.unwrap_or(-1) },
        replication_factor: if manual { -1 } else { topic.replication_factor.unwrap_or(-1) },
        assignments: assignments
            .map(|(brokers, partition_index)| CreatableReplicaAssignment {
                partition_index,
                broker_ids: brokers.clone(),
            })
            .collect(),
        configs: topic.configs.iter().map(config).collect(),
    }
}

fn config((name, value): (&String, &String)) -> CreatableTopicConfig {
    CreatableTopicConfig { name: Str::copy_from(name), value: Some(Str::copy_from(value)) }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[tokio::test]
    async fn a_topic_change_is_retried_until_the_controller_decides() {
        let client = Client::unconnected("127.0.0.1:1", crate::ClientOptions::default()).unwrap();
        let codes = [ErrorCode::NotController, ErrorCode::ThrottlingQuotaExceeded, ErrorCode::TopicAlreadyExists];
        let codes = RefCell::new(codes.into_iter());
        let respond = || std::future::ready(check(codes.borrow_mut().next().unwrap().code(), None, String::new));
        assert_eq!(client.until_accepted(respond).await.unwrap_err().code(), Some(ErrorCode::TopicAlreadyExists));
    }
}

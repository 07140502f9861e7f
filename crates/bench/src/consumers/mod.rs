//! Loads of many consumers that use almost no CPU, each run as a hidden subcommand. Both consist of
//! [`Member`]s, which speak the consumer protocol (KIP-848) and subscribe to one topic.

pub mod idle;
pub mod members;

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_client::{BrokerAddress, Client, ClientError, ClientOptions, Connection};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use raftsman_types::{ErrorCode, Uuid};
use tokio::time::sleep;

const RETRIES_AFTER: Duration = Duration::from_millis(10);

/// Runs a task whose failure ends the program.
fn spawn(task: impl Future<Output = Result<(), ClientError>> + Send + 'static) {
    tokio::spawn(async {
        if let Err(error) = task.await {
            eprintln!("a consumer failed: {error}");
            std::process::exit(1);
        }
    });
}

async fn find_coordinator(client: &Client, group: &str) -> Result<BrokerAddress, ClientError> {
    loop {
        match client.group_coordinator(group).await {
            // Kafka is still creating the offsets topic.
            Err(error) if error.code() == Some(ErrorCode::CoordinatorNotAvailable) => sleep(RETRIES_AFTER).await,
            found => return Ok(client.metadata().brokers[&found?].clone()),
        }
    }
}

struct Member {
    connection: Connection,
    /// The next heartbeat.
    next: ConsumerGroupHeartbeatRequest,
    owned: BTreeSet<i32>,
}

impl Member {
    async fn connect(coordinator: &BrokerAddress, group: &str, topic: &str) -> Result<Member, ClientError> {
        let connection = Connection::open(&coordinator.host, coordinator.port, &ClientOptions::default()).await?;
        let next = ConsumerGroupHeartbeatRequest {
            group_id: Str::copy_from(group),
            member_id: Str::from(Uuid::from_random(rand::random()).to_string()),
            rebalance_timeout_ms: 300_000,
            subscribed_topic_names: Some(vec![Str::copy_from(topic)]),
            topic_partitions: Some(Vec::new()),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        Ok(Member { connection, next, owned: BTreeSet::new() })
    }

    /// Sends a heartbeat and takes the partitions of the response. Returns the time until the next
    /// one.
    async fn beat(&mut self) -> Result<Duration, ClientError> {
        let response = loop {
            let response = self.connection.request(&self.next, 1).await?;
            match ErrorCode::from_code(response.error_code) {
                ErrorCode::None => break response,
                ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::NotCoordinator => sleep(RETRIES_AFTER).await,
                code => {
                    let message = format!("a heartbeat: {code:?} {}", response.error_message.unwrap_or_default());
                    return Err(ClientError::Server { code, message });
                }
            }
        };
        let indexes = |topics: &[TopicPartitions]| -> BTreeSet<i32> {
            topics.iter().flat_map(|topic| &topic.partitions).copied().collect()
        };
        let given = response.assignment.map(|assignment| assignment.topic_partitions);
        self.next.topic_partitions = given.filter(|given| indexes(given) != self.owned);
        self.next.member_epoch = response.member_epoch;
        self.next.rebalance_timeout_ms = -1;
        self.next.subscribed_topic_names = None;
        if let Some(given) = &self.next.topic_partitions {
            self.owned = indexes(given);
            return Ok(Duration::ZERO);
        }
        Ok(Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or_default()))
    }
}

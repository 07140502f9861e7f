//! The racks and disks of brokers, for placing replicas.

use raftsman_protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResult};
use raftsman_types::{ErrorCode, TopicPartition};

use super::at;
use crate::connection::check;
use crate::{Client, ClientError, Lane};

pub(super) const DESCRIBE_LOG_DIRS_VERSION: i16 = 5;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisteredBroker {
    pub node_id: i32,
    /// From `broker.rack`.
    pub rack: Option<String>,
    /// Whether the controller has fenced the broker.
    pub is_fenced: bool,
    /// Whether it is demoted or in maintenance.
    pub avoids_leading: bool,
}

/// An online log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disk {
    /// The size of each replica in bytes.
    pub replicas: Vec<(TopicPartition, u64)>,
    /// The size of the volume in bytes, if the server reports it (KIP-827).
    pub total_bytes: Option<u64>,
    /// The free space of the volume in bytes.
    pub usable_bytes: Option<u64>,
    /// Whether the directory is excluded from new replica placement (KIP-1066).
    pub is_cordoned: bool,
}

impl Client {
    /// The registered brokers, by id. Servers before Kafka 4 leave out fenced ones.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn registered_brokers(&self) -> Result<Vec<RegisteredBroker>, ClientError> {
        let response = self.retried("describing the cluster", async || self.request_cluster().await).await?;
        check(response.error_code, response.error_message.as_deref(), || "describing the cluster".to_owned())?;
        let broker = response.brokers.iter().map(|b| RegisteredBroker {
            node_id: b.broker_id,
            rack: b.rack.as_ref().map(ToString::to_string),
            is_fenced: b.is_fenced,
            avoids_leading: b.demotion_reason.is_some() || response.nodes_in_maintenance.contains(&b.broker_id),
        });
        let mut brokers: Vec<RegisteredBroker> = broker.collect();
        brokers.sort_by_key(|broker| broker.node_id);
        Ok(brokers)
    }

    /// The log directories of a broker that are not offline.
    ///
    /// # Errors
    /// The broker is not live, does not respond, or rejects the request.
    pub async fn disks(&self, node_id: i32) -> Result<Vec<Disk>, ClientError> {
        let request = DescribeLogDirsRequest { topics: None, ..Default::default() };
        let connection = self.connection(node_id, Lane::Ordinary).await?;
        let response = connection.request(&request, DESCRIBE_LOG_DIRS_VERSION).await?;
        check(response.error_code, None, || format!("log directories of broker {node_id}"))?;
        let online = response.results.iter().filter(|found| found.error_code == ErrorCode::None.code());
        Ok(online.map(disk).collect())
    }
}

fn disk(found: &DescribeLogDirsResult) -> Disk {
    let topics = found.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |p| (&topic.name, p)));
    // Skip future replicas, which are copies of replicas that are moving between directories.
    let replicas = topics.filter(|(_, p)| !p.is_future_key);
    Disk {
        replicas: replicas
            .map(|(topic, p)| (at(topic, p.partition_index), u64::try_from(p.partition_size).unwrap_or(0)))
            .collect(),
        total_bytes: u64::try_from(found.total_bytes).ok(),
        usable_bytes: u64::try_from(found.usable_bytes).ok(),
        is_cordoned: found.is_cordoned,
    }
}

//! Limits on new partitions, and the estimate of the memory that partitions take on a node.

use imbl::OrdMap;
use raftsman_settings::node;
use raftsman_types::BrokerId;

use crate::MetadataImage;

/// The limits that follow from a node's server.properties and memory limit. Dynamic settings take precedence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NodeLimits {
    /// `partitions.max.bytes`.
    pub partition_bytes: Option<u64>,
    /// `topic.min.replication.factor`.
    pub min_replication_factor: Option<i32>,
    /// `topic.max.partitions`.
    pub max_partitions: Option<i32>,
    /// `min.insync.replicas`.
    pub min_insync_replicas: Option<i32>,
}

/// What counts against `partitions.max.bytes`. Every node has the metadata of all topics and partitions, but only its
/// own replicas.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Footprint {
    pub topics: usize,
    pub partitions: usize,
    pub replicas: usize,
}

impl Footprint {
    const TOPIC_BYTES: u64 = 3 << 10;
    const PARTITION_BYTES: u64 = 1 << 10;
    /// For a replica that has records. Its producers and its buffered batches have budgets of their own.
    pub const REPLICA_BYTES: u64 = 4 << 10;

    pub fn bytes(self) -> u64 {
        self.topics as u64 * Self::TOPIC_BYTES
            + self.partitions as u64 * Self::PARTITION_BYTES
            + self.replicas as u64 * Self::REPLICA_BYTES
    }
}

/// Totals that replay maintains, so that checking a budget does not visit the partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartitionCounts {
    pub live: usize,
    /// The partitions of the deleted topics that can be undeleted.
    pub deleted: usize,
    /// Has no entry for a broker without replicas.
    replicas: OrdMap<BrokerId, usize>,
}

impl PartitionCounts {
    pub(crate) fn add(&mut self, replicas: &[BrokerId]) {
        self.live += 1;
        replicas.iter().for_each(|id| *self.replicas.entry(*id).or_default() += 1);
    }

    pub(crate) fn remove(&mut self, replicas: &[BrokerId]) {
        self.live = self.live.saturating_sub(1);
        for id in replicas {
            match self.replicas.get_mut(id) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = self.replicas.remove(id),
            }
        }
    }
}

impl MetadataImage {
    /// The estimated memory that topics, partitions and replicas take on a node.
    pub fn partition_bytes(&self, node: BrokerId) -> u64 {
        let counts = &self.partition_counts;
        let topics = self.topics.len() + self.deleted_topics.len();
        let replicas = counts.replicas.get(&node).copied().unwrap_or(0);
        Footprint { topics, partitions: counts.live + counts.deleted, replicas }.bytes()
    }

    /// The part of every node's [`partition_bytes`](Self::partition_bytes) that retained deleted topics take.
    pub fn deleted_partition_bytes(&self) -> u64 {
        Footprint { topics: self.deleted_topics.len(), partitions: self.partition_counts.deleted, replicas: 0 }.bytes()
    }

    /// The `partitions.max.bytes` in force for a node with these limits, or `None` if it is unknown.
    pub fn partition_budget(&self, node: BrokerId, limits: NodeLimits) -> Option<u64> {
        let dynamic = self.broker_setting(node, node::PARTITIONS_MAX_BYTES).filter(|bytes| *bytes >= 0);
        dynamic.map(i64::unsigned_abs).or(limits.partition_bytes)
    }

    /// Whether a node is registered as a broker or as a controller.
    pub fn has_node(&self, node: BrokerId) -> bool {
        self.brokers.contains_key(&node) || self.controllers.contains_key(&node)
    }
}

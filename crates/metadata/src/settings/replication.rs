//! How many copies a topic has, and how many must acknowledge a write, if the topic does not say.

use raftsman_settings::{node, topic};
use raftsman_types::BrokerId;

use super::layers::{ConfigSource, ResolvedConfig};
use crate::{MetadataImage, PartitionImage, TopicImage, features};

/// The default replication factor in a cluster of at least that many brokers. A smaller cluster keeps one replica.
pub const DEFAULT_REPLICATION_FACTOR: usize = 3;
/// The default minimum ISR of a partition with at least [`DEFAULT_REPLICATION_FACTOR`] replicas. A partition with fewer
/// replicas needs only one, because it would otherwise reject writes whenever a broker restarts.
pub const DEFAULT_MIN_INSYNC_REPLICAS: usize = 2;

impl MetadataImage {
    /// Returns the replication factor of a new topic if no setting gives one.
    ///
    /// While an expected broker has yet to register, creating a topic fails and can be repeated, whereas the topic would
    /// keep its single replica.
    pub fn default_replication_factor(&self) -> usize {
        let is_replicated = self.brokers.len() >= DEFAULT_REPLICATION_FACTOR
            || self.brokers.values().any(|broker| features::expects_three_brokers(broker));
        if is_replicated && self.origin.is_none() { DEFAULT_REPLICATION_FACTOR } else { 1 }
    }

    /// The highest value in any node's file applies. A value of 1 is below the default, so all brokers or all
    /// controllers must have it. One node with an old sample file would otherwise weaken the whole cluster.
    pub(crate) fn update_static_min_isr(&mut self) {
        let of_node = |id: &BrokerId| self.node_limits.get(id)?.min_insync_replicas;
        let is_unanimous = |nodes: Vec<&BrokerId>| !nodes.is_empty() && nodes.iter().all(|id| of_node(id).is_some());
        self.static_min_isr = self.node_limits.keys().filter_map(of_node).max().filter(|highest| {
            *highest >= DEFAULT_MIN_INSYNC_REPLICAS as i32
                || is_unanimous(self.brokers.keys().collect())
                || is_unanimous(self.controllers.keys().collect())
        });
    }

    /// Returns a partition's effective `min.insync.replicas`, capped at the number of replicas as in Kafka.
    pub fn min_insync_replicas(&self, topic: &TopicImage, partition: &PartitionImage) -> usize {
        let given = self.topic_setting(&topic.name, topic::MIN_INSYNC_REPLICAS).or_else(|| self.cluster_min_isr());
        match given {
            Some(count) => usize::try_from(count).unwrap_or(1).clamp(1, partition.replicas.len().max(1)),
            None => min_isr_of_partition(partition),
        }
    }

    /// Returns the `min.insync.replicas` that all topics inherit, or `None` if it depends on their replicas.
    pub fn cluster_min_isr(&self) -> Option<i32> {
        let given = self.cluster_setting(node::MIN_INSYNC_REPLICAS).or(self.static_min_isr);
        given.or_else(|| self.has_kafkas_min_isr().then_some(1))
    }

    /// Returns the layers from which `topic`, or else a new topic, inherits `min.insync.replicas`. All nodes must agree
    /// on them, so the static value comes from the metadata instead of this node's file.
    pub(super) fn min_isr_layers(&self, topic: Option<&TopicImage>) -> Vec<ResolvedConfig> {
        let setting = node::MIN_INSYNC_REPLICAS;
        let layers = [
            (self.cluster_setting(setting).map(|it| it.to_string()), ConfigSource::DynamicDefaultBrokerConfig),
            (self.static_min_isr.map(|it| it.to_string()), ConfigSource::StaticBrokerConfig),
            (Some(self.default_min_isr(topic).to_string()), ConfigSource::DefaultConfig),
        ];
        let layer = |(value, source): (Option<String>, _)| {
            Some(ResolvedConfig { name: setting.name().into(), value: value?.into(), source, synonym: None })
        };
        layers.into_iter().filter_map(layer).collect()
    }

    /// Returns the lowest default among the partitions of `topic`, or else the default of a new topic.
    fn default_min_isr(&self, topic: Option<&TopicImage>) -> usize {
        if self.has_kafkas_min_isr() {
            return 1;
        }
        let lowest = topic.and_then(|topic| topic.partitions.values().map(|it| min_isr_of_partition(it)).min());
        lowest.unwrap_or_else(|| min_isr_of(self.default_replication_factor()))
    }

    /// A cluster that was taken over keeps Kafka's default, and so does one that may have nodes of release 0.6.0.
    fn has_kafkas_min_isr(&self) -> bool {
        self.origin.is_some() || !features::has_static_min_isr(self)
    }
}

/// Replicas that a reassignment is adding do not count, so that writes continue while they catch up.
fn min_isr_of_partition(partition: &PartitionImage) -> usize {
    min_isr_of(partition.replicas.len().saturating_sub(partition.adding_replicas.len()))
}

fn min_isr_of(replicas: usize) -> usize {
    if replicas >= DEFAULT_REPLICATION_FACTOR { DEFAULT_MIN_INSYNC_REPLICAS } else { 1 }
}

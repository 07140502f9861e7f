use std::sync::Arc;

use raftsman_settings::{Durability, OfGroup, OfTopic, SchemaValidation, Setting, Value, node, topic};
use raftsman_types::{BrokerId, PreferredRacks, TopicIdPartition};

use crate::{BrokerRegistration, ConfigResource, MetadataImage};

/// Typed getters for dynamic settings. Each returns `None` if there is no dynamic value, without falling back to
/// server.properties or the default.
impl MetadataImage {
    pub fn topic_setting<T: Value>(&self, topic: &str, setting: Setting<T, OfTopic>) -> Option<T> {
        setting.set_in(self.configs.get(&ConfigResource::topic(topic))?)
    }

    pub fn schema_validation(&self, topic: &str) -> Option<SchemaValidation> {
        SchemaValidation::of(self.configs.get(&ConfigResource::topic(topic))?)
    }

    pub fn group_setting<T: Value>(&self, group: &str, setting: Setting<T, OfGroup>) -> Option<T> {
        setting.set_in(self.configs.get(&ConfigResource::group(group))?)
    }

    /// Returns the cluster-wide dynamic value of a broker setting.
    pub fn cluster_setting<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        setting.set_in(self.configs.get(&ConfigResource::cluster())?)
    }

    /// Returns the per-broker dynamic value of a setting, falling back to the cluster-wide dynamic value.
    pub fn broker_setting<T: Value>(&self, broker: BrokerId, setting: Setting<T>) -> Option<T> {
        let own = self.configs.get(&ConfigResource::broker(broker)).and_then(|own| setting.set_in(own));
        own.or_else(|| self.cluster_setting(setting))
    }
}

/// Getters for settings on which partition leaders and controllers must agree. The values come from the metadata,
/// because server.properties may differ between nodes.
impl MetadataImage {
    /// The durability in force for a partition: the topic's `durability`, else the cluster's
    /// dynamic `log.durability`, else the weakest `log.durability` of the brokers that have a
    /// replica.
    pub fn durability(&self, at: TopicIdPartition) -> Durability {
        match (self.topic(at.topic_id), self.partition(at)) {
            (Some(topic), Some(partition)) => self.durability_of(&topic.name, &partition.replicas),
            _ => Durability::default(),
        }
    }

    /// Like [`MetadataImage::durability`], for a partition that may not exist yet.
    pub fn durability_of(&self, topic: &str, replicas: &[BrokerId]) -> Durability {
        if let Some(durability) = self.topic_or_cluster(topic, topic::DURABILITY, node::LOG_DURABILITY) {
            return durability;
        }
        let of_broker = |registration: &Arc<BrokerRegistration>| registration.log_durability;
        replicas.iter().filter_map(|id| self.broker(*id).map(of_broker)).min().unwrap_or_default()
    }

    /// Whether unclean leader election is enabled for the topic. `file` is the value in the controller's
    /// server.properties, which applies if neither the topic nor the cluster has a dynamic value.
    pub fn unclean_leader_election(&self, topic: &str, file: bool) -> bool {
        self.topic_or_cluster(topic, topic::UNCLEAN_LEADER_ELECTION_ENABLE, node::UNCLEAN_LEADER_ELECTION_ENABLE)
            .unwrap_or(file)
    }

    pub fn preferred_racks(&self, topic: &str) -> PreferredRacks {
        self.topic_or_cluster(topic, topic::LEADER_PREFERRED_RACKS, node::LEADER_PREFERRED_RACKS).unwrap_or_default()
    }

    /// How well a broker's rack suits a leader. Less is better.
    pub fn rack_rank(&self, preferred: &PreferredRacks, id: BrokerId) -> usize {
        preferred.rank(self.broker(id).and_then(|broker| broker.rack.as_deref()))
    }

    fn topic_or_cluster<T: Value>(&self, topic: &str, own: Setting<T, OfTopic>, inherited: Setting<T>) -> Option<T> {
        self.topic_setting(topic, own).or_else(|| self.cluster_setting(inherited))
    }
}

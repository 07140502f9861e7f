use std::time::Duration;

pub use raftsman_coordinator::groups::{Assignor, Bounded, CoordinatorConfig};
use raftsman_settings::{NodeSettings, node};
use raftsman_types::BrokerId;

/// The settings of groups and of `__consumer_offsets`.
#[derive(Debug, Clone)]
pub struct GroupConfig {
    pub coordinator: CoordinatorConfig,
    pub offsets_topic_num_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: i32,
    pub offsets_commit_timeout: Duration,
    pub serves_consumer_groups: bool,
    pub serves_streams_groups: bool,
}

impl GroupConfig {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S, broker: BrokerId) -> Result<GroupConfig, S::Error> {
        let protocols = settings.get(node::GROUP_COORDINATOR_REBALANCE_PROTOCOLS).unwrap_or_default();
        Ok(GroupConfig {
            coordinator: CoordinatorConfig::from_settings(settings, broker)?,
            offsets_topic_num_partitions: settings.number(node::OFFSETS_TOPIC_NUM_PARTITIONS)?,
            offsets_topic_replication_factor: settings.number(node::OFFSETS_TOPIC_REPLICATION_FACTOR)?,
            offsets_topic_segment_bytes: settings.number(node::OFFSETS_TOPIC_SEGMENT_BYTES)?,
            offsets_commit_timeout: settings.millis(node::OFFSETS_COMMIT_TIMEOUT_MS)?,
            serves_consumer_groups: protocols.iter().any(|protocol| protocol == "consumer"),
            serves_streams_groups: protocols.iter().any(|protocol| protocol == "streams"),
        })
    }
}

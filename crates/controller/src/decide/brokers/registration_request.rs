//! What a broker sends to register.

use std::sync::Arc;

use raftsman_metadata::features::FeatureRange;
use raftsman_metadata::{Durability, Generations, Listener};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, TopicIdPartition};

/// The data with which a broker registers.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterBroker {
    pub broker: BrokerId,
    /// A random ID that the broker process chose at startup.
    pub incarnation: IncarnationId,
    pub listeners: Vec<Listener>,
    /// The name of the listener for other brokers.
    pub inter_broker_listener: Arc<str>,
    pub rack: Option<Arc<str>>,
    /// The broker's online log directories.
    pub directories: Vec<DirectoryId>,
    /// The number of log directories that cannot be used. If it is not zero, a previously known directory that is
    /// absent from `directories` is treated as failed rather than removed.
    pub offline_directories: usize,
    pub features: Vec<FeatureRange>,
    pub boot_id: Arc<str>,
    /// The broker epoch in the clean-shutdown marker. `BrokerEpoch::NONE` after an unclean stop.
    pub clean_shutdown_epoch: BrokerEpoch,
    /// Replicas with corruption below the recovery point, and replicas that the broker once had but has lost.
    pub corrupt: Vec<TopicIdPartition>,
    /// Assigned replicas for which the broker found no files. These replicas may never have been created.
    pub missing: Vec<TopicIdPartition>,
    pub log_durability: Durability,
    /// Whether the broker's server.properties cordons all its log directories.
    pub is_cordoned: bool,
    /// The generation of each online log directory. A generation is a counter stored in the directory. If it is lower
    /// than the one in the metadata, the directory was restored from an older copy. Brokers of earlier releases send
    /// none.
    pub generations: Generations,
}

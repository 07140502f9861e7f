use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{Durability, Generations, Listener};
use raftsman_rpc::controller::{RegisterBrokerRequest, Sender};
use raftsman_rpc::{generations_to_pb, id_bytes, metadata as pb};
use raftsman_types::{BrokerEpoch, DirectoryId, TopicIdPartition};

use super::BrokerStatus;
use raftsman_replica_manager::MissingReplicas;

/// What this broker reports about itself when it registers.
pub(crate) struct Registration {
    pub(crate) listeners: Vec<Listener>,
    /// The listener for other brokers.
    pub(crate) inter_broker_listener: Arc<str>,
    pub(crate) rack: Option<Arc<str>>,
    /// The log directories whose ids were known at startup. Some may be offline.
    pub(crate) directories: Vec<DirectoryId>,
    /// The number of other directories, which stay offline.
    pub(crate) offline_directories: usize,
    pub(crate) boot_id: String,
    /// The epoch in the clean-shutdown marker; `BrokerEpoch::NONE` after an unclean stop.
    pub(crate) clean_shutdown_epoch: BrokerEpoch,
    /// Replicas found corrupt below their recovery point.
    pub(crate) corrupt: Vec<TopicIdPartition>,
    /// The broker's `log.durability` setting.
    pub(crate) durability: Durability,
    /// Whether `server.properties` cordons all log directories, which means that they accept no new replicas.
    pub(crate) is_cordoned: bool,
    /// The supported features, each with its lowest and highest level.
    pub(crate) features: Vec<(&'static str, i16, i16)>,
}

impl Registration {
    /// Builds the registration request. A broker that registers again without a restart has lost no unflushed data. To
    /// tell the controller so, it reports its previous broker epoch as the epoch of a clean shutdown. `missing`
    /// contains the replicas that the metadata lists but the broker does not have.
    pub(super) fn request(
        &self,
        broker_status: &BrokerStatus,
        sender: Sender,
        missing: &MissingReplicas,
        generations: &Generations,
    ) -> RegisterBrokerRequest {
        let all = |replicas: &BTreeSet<TopicIdPartition>| replicas.iter().map(|at| (*at).into()).collect();
        let last_epoch = broker_status.epoch();
        let again = last_epoch != BrokerEpoch::NONE;
        let offline = &broker_status.offline_directories() - &*broker_status.resumed_directories.lock();
        let is_offline = |directory: &&DirectoryId| offline.contains(directory);
        let failed = self.offline_directories + self.directories.iter().filter(is_offline).count();
        let online = self.directories.iter().filter(|directory| !is_offline(directory));
        RegisterBrokerRequest {
            sender: Some(sender),
            incarnation: id_bytes(broker_status.incarnation.0),
            listeners: self.listeners.iter().map(pb::Listener::from).collect(),
            inter_broker_listener: self.inter_broker_listener.to_string(),
            rack: self.rack.as_deref().map(str::to_owned),
            directories: online.map(|directory| id_bytes(directory.0)).collect(),
            offline_directories: u32::try_from(failed).unwrap_or(u32::MAX),
            features: self
                .features
                .iter()
                .map(|(name, min, max)| pb::SupportedFeature {
                    name: (*name).to_owned(),
                    min_level: i32::from(*min),
                    max_level: i32::from(*max),
                })
                .collect(),
            boot_id: self.boot_id.clone(),
            clean_shutdown_epoch: if again { last_epoch.0 } else { self.clean_shutdown_epoch.0 },
            // Replicas found corrupt at startup are reported only in the first registration, because they may have been
            // repaired since.
            corrupt: if again { all(&missing.gone) } else { self.corrupt.iter().map(|at| (*at).into()).collect() },
            missing: all(&missing.unconfirmed),
            durability: pb::Durability::from(self.durability).into(),
            is_cordoned: self.is_cordoned,
            generations: generations_to_pb(generations),
        }
    }
}

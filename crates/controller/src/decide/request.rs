use std::sync::Arc;

use raftsman_metadata::{Durability, Listener};
use raftsman_types::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, TopicIdPartition,
};

use super::{Forwarded, ProposedMove, Reply, RequestError};

/// A request to the active controller, from a broker or from the controller itself.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// A broker registers after its start.
    RegisterBroker(RegisterBroker),
    /// A broker may lead and follow. Requested by the controller's sessions.
    UnfenceBroker(BrokerReference),
    /// A broker is dead. Requested by the controller's sessions.
    FenceBroker(BrokerReference),
    /// A broker asks to be fenced because its disk does not respond. Requested by the controller's
    /// sessions.
    StandAside(BrokerReference),
    /// A broker wants to stop, so its leaderships have to move. Requested by the controller's
    /// sessions.
    ControlledShutdown(BrokerReference),
    /// Log directories of a broker went offline. Its replicas in them leave ISR and ELR.
    DirectoriesOffline {
        broker: BrokerReference,
        directories: Vec<DirectoryId>,
    },
    /// A broker reports in which log directories its replicas are (KIP-858).
    AssignDirectories(AssignDirectories),
    /// A leader changes the ISR of its partitions (KIP-497, KIP-903, KIP-966).
    AlterPartition(AlterPartition),
    AllocateProducerIds(BrokerReference),
    /// Preferred replicas that can lead get their leaderships back. Requested by the controller
    /// itself.
    RebalanceLeaders,
    /// The balancer's next step, with moves that were planned. Requested by the controller itself.
    Balance(Vec<ProposedMove>),
    /// A client's Kafka request that a broker forwards.
    Forwarded(Box<Forwarded>),
}

impl Request {
    /// The reply that refuses this request as a whole.
    pub fn refused(&self, error: RequestError) -> Reply {
        match self {
            Request::RegisterBroker(_) => Reply::RegisterBroker(Err(error)),
            Request::AlterPartition(_) => Reply::AlterPartition(Err(error)),
            Request::AllocateProducerIds(_) => Reply::AllocateProducerIds(Err(error)),
            Request::Forwarded(_) => Reply::Forwarded(Err(error)),
            Request::UnfenceBroker(_)
            | Request::FenceBroker(_)
            | Request::StandAside(_)
            | Request::ControlledShutdown(_)
            | Request::DirectoriesOffline { .. }
            | Request::AssignDirectories(_)
            | Request::RebalanceLeaders
            | Request::Balance(_) => Reply::Done(Err(error)),
        }
    }
}

/// One registration of a broker. Messages of an older one are refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerReference {
    pub broker: BrokerId,
    pub broker_epoch: BrokerEpoch,
}

/// The data with which a broker registers.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterBroker {
    pub broker: BrokerId,
    /// Identifies this start of the process.
    pub incarnation: IncarnationId,
    pub listeners: Vec<Listener>,
    /// The name of the listener for other brokers.
    pub inter_broker_listener: Arc<str>,
    pub rack: Option<Arc<str>>,
    /// Its online log directories.
    pub directories: Vec<DirectoryId>,
    /// The number of log directories that cannot be used. If it is not zero, a known directory that
    /// is not online has failed and is not lost.
    pub offline_directories: usize,
    /// The supported features, each with its lowest and highest level.
    pub features: Vec<(Arc<str>, i16, i16)>,
    pub boot_id: Arc<str>,
    /// The broker epoch in its clean-shutdown marker. `BrokerEpoch::NONE` after an unclean stop.
    pub clean_shutdown_epoch: BrokerEpoch,
    /// `min.insync.replicas` of its file, if given. Only used while the cluster has no value.
    pub min_insync_replicas: Option<i32>,
    /// Replicas with damage below the recovery point, and replicas that existed and are gone.
    pub damaged: Vec<TopicIdPartition>,
    /// Replicas of which it found nothing. They may never have been created.
    pub missing: Vec<TopicIdPartition>,
    pub log_durability: Durability,
    /// Whether its file cordons all its log directories.
    pub is_cordoned: bool,
}

/// Reports in which log directories a broker has its replicas.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignDirectories {
    pub sender: BrokerReference,
    pub assignments: Vec<DirectoryAssignment>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct DirectoryAssignment {
    pub directory: DirectoryId,
    pub partitions: Vec<TopicIdPartition>,
    /// Whether the directory has failed since the broker registered.
    pub failed: bool,
}

/// A leader's request to change the ISR of its partitions.
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartition {
    /// The leader.
    pub sender: BrokerReference,
    pub partitions: Vec<PartitionIsr>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PartitionIsr {
    pub at: TopicIdPartition,
    /// The leader epoch that the sender knows.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the sender knows. The request is refused on any other.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR. Each member has the broker epoch that the leader knows (KIP-903).
    pub new_isr: Vec<BrokerReference>,
    /// Whether the leader has recovered from an unclean election.
    pub recovered: bool,
    /// The last epoch in the sender's log, if it asks for a higher one instead of another ISR.
    /// Followers may ask that, too.
    pub log_epoch: Option<LeaderEpoch>,
}

use raftsman_metadata::Demotion;
use raftsman_types::{BrokerId, DirectoryId, TopicIdPartition};

use super::admin::Forwarded;
use super::brokers::directories::AssignDirectories;
use super::brokers::registration_request::RegisterBroker;
use super::context::{BrokerReference, RequestError};
use super::partitions::alter_partition::AlterPartition;
use super::partitions::balance::ProposedMove;
use super::partitions::deleted::ReportRemovals;
use super::partitions::remote_logs::AlterRemoteLogs;
use super::reply::Reply;

/// A request to the active controller, from a broker or from the controller itself.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Registers a broker that has just started.
    RegisterBroker(RegisterBroker),
    /// Unfences a broker, so that it may lead and join ISRs. Requested by the controller's heartbeat tracking.
    UnfenceBroker(BrokerReference),
    /// Fences a broker that is considered dead. Requested by the controller's heartbeat tracking.
    FenceBroker(BrokerReference),
    /// A broker asks to be fenced because its disk does not respond. Requested by the controller's heartbeat tracking.
    FenceStalled(BrokerReference),
    /// A broker wants to stop, so other brokers must take over as leaders. Requested by the controller's heartbeat
    /// tracking.
    ControlledShutdown(BrokerReference),
    /// Demotes a broker that cannot serve well. Requested by the controller itself.
    DemoteBroker(BrokerReference, Demotion),
    /// Ends the demotion of a broker. Requested by the controller itself.
    RestoreBroker(BrokerId),
    /// Reapplies the current demotions and broken links to all partitions. Requested by the controller itself.
    EnforceDemotions,
    /// Log directories of a broker went offline. The replicas in those directories leave the ISR and the ELR.
    DirectoriesOffline {
        broker: BrokerReference,
        directories: Vec<DirectoryId>,
    },
    /// Retries leader election for these leaderless partitions. Requested by the controller itself.
    ElectLeaderless(Vec<TopicIdPartition>),
    /// Records the generations that brokers have reported for their log directories. A generation is a counter stored
    /// in the directory. If it goes backwards, the directory was restored from an older copy. Requested by the
    /// controller itself.
    RecordGenerations,
    /// Records the limits that nodes have reported. Requested by the controller itself.
    RecordLimits,
    /// A broker reports which log directory holds each of its replicas (KIP-858).
    AssignDirectories(AssignDirectories),
    /// A leader changes the ISR of its partitions (KIP-497, KIP-903, KIP-966).
    AlterPartition(AlterPartition),
    AlterRemoteLogs(AlterRemoteLogs),
    ReportRemovals(ReportRemovals),
    /// Permanently removes the deleted topics whose undelete period has expired. Requested by the controller itself.
    ExpireDeletedTopics,
    AllocateProducerIds(BrokerReference),
    /// Records the features that the controllers have reported. Requested by the controller itself.
    RegisterControllers,
    /// Removes the delegation tokens that have expired. Requested by the controller itself.
    RemoveExpiredTokens,
    /// Moves partition leadership back to the preferred replicas that can lead. Requested by the controller itself.
    RebalanceLeaders,
    /// Starts the balancer's planned moves, and cleans up after finished moves. Requested by the controller itself.
    Balance(Vec<ProposedMove>),
    /// A client's admin request, forwarded by a broker or sent directly to the controller.
    Forwarded(Box<Forwarded>),
}

impl Request {
    /// Builds the reply that rejects this whole request with `error`.
    pub fn rejected(&self, error: RequestError) -> Reply {
        match self {
            Request::RegisterBroker(_) => Reply::RegisterBroker(Err(error)),
            Request::AlterPartition(_) => Reply::AlterPartition(Err(error)),
            Request::AlterRemoteLogs(_) => Reply::AlterRemoteLogs(Err(error)),
            Request::AllocateProducerIds(_) => Reply::AllocateProducerIds(Err(error)),
            Request::Forwarded(_) => Reply::Forwarded(Err(error)),
            Request::UnfenceBroker(_)
            | Request::FenceBroker(_)
            | Request::FenceStalled(_)
            | Request::ControlledShutdown(_)
            | Request::DemoteBroker(..)
            | Request::RestoreBroker(_)
            | Request::EnforceDemotions
            | Request::DirectoriesOffline { .. }
            | Request::ElectLeaderless(_)
            | Request::RecordGenerations
            | Request::RecordLimits
            | Request::AssignDirectories(_)
            | Request::ReportRemovals(_)
            | Request::ExpireDeletedTopics
            | Request::RegisterControllers
            | Request::RemoveExpiredTokens
            | Request::RebalanceLeaders
            | Request::Balance(_) => Reply::Done(Err(error)),
        }
    }
}

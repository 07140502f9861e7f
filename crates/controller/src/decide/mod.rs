//! The active controller's decisions. A decision takes a metadata image and a request, and returns records and a reply.
//! Decisions do no I/O. The records are applied by `replay` in `raftsman-metadata`.
//!
//! The main modules, each of which depends only on the earlier ones, are `context` (what a decision reads and writes),
//! `partitions`, `brokers` and `admin` (Kafka admin requests).
//!
//! A large change is split into log entries of at most 256 KiB, such that the image is valid after each entry. The
//! exception is a client's change of one topic, which stays in one entry of up to 6 MiB so that it is atomic.

mod admin;
mod brokers;
mod context;
mod formation;
mod outcome;
mod partitions;
mod reply;
mod request;

use rand::Rng;

pub use admin::{Forwarded, KafkaRequest, KafkaResponse, NodeSurvey, maintained_nodes};
pub use brokers::demotion::{awaits_demoted_broker, is_demotion_enabled, why_not_demotable};
pub use brokers::directories::{AssignDirectories, DirectoryAssignment};
pub use brokers::generations::stale_directories;
pub use brokers::producer_ids::ProducerIdBlock;
pub use brokers::registration::Registered;
pub use brokers::registration_request::RegisterBroker;
pub use context::{
    BrokerReference, BrokerReports, ClusterSettings, Controllers, DecisionContext, Fitness, Liveness, MemoryReports,
    ReportedLog, RequestError, TokenSettings,
};
pub use formation::{activate, form_cluster};
pub use outcome::Outcome;
pub use partitions::alter_partition::{AlterPartition, PartitionIsr, PartitionIsrResult};
pub use partitions::balance::{MoveKind, ProposedMove, moves_under_way, settings_to_adopt};
pub use partitions::balance_plan::{LoadFigures, MAX_MOVES_PER_BROKER, PlanRequest, Proposals, propose_moves};
pub use partitions::deleted::ReportRemovals;
pub use partitions::limits::limits_record;
pub use partitions::lost_brokers::{Absences, RepairPhase, RepairReport};
pub use partitions::outage::ELECTION_TIMEOUTS;
pub use partitions::rebalance::{MAX_LEADER_MOVES_PER_STEP, why_not_rebalanced};
pub use partitions::remote_logs::AlterRemoteLogs;
pub use reply::Reply;
pub use request::Request;

use brokers::{demotion, directories, fencing, generations, producer_ids, registration};
use partitions::{alter_partition, balance, deleted, limits, rebalance, remote_logs};

/// Decides a request without changing any state. The outcome has the records to write and the reply.
pub fn decide(context: &DecisionContext<'_>, request: &Request, rng: &mut impl Rng) -> Outcome {
    let done = |decided| Outcome::of(decided, Reply::Done);
    match request {
        Request::RegisterBroker(request) => {
            Outcome::of(registration::register(context, request), Reply::RegisterBroker)
        }
        Request::UnfenceBroker(broker) => done(fencing::unfence(context, *broker)),
        Request::FenceBroker(broker) => done(fencing::fence(context, *broker)),
        Request::FenceStalled(broker) => done(fencing::fence_stalled(context, *broker)),
        Request::ControlledShutdown(broker) => done(fencing::controlled_shutdown(context, *broker)),
        Request::DemoteBroker(broker, wanted) => done(demotion::demote(context, *broker, *wanted)),
        Request::RestoreBroker(broker) => done(Ok(demotion::restore(context, *broker))),
        Request::EnforceDemotions => done(Ok(demotion::enforce(context))),
        Request::DirectoriesOffline { broker, directories } => {
            done(directories::offline(context, *broker, directories))
        }
        Request::ElectLeaderless(partitions) => done(Ok(fencing::elect_again(context, partitions))),
        Request::RecordGenerations => done(Ok(generations::record_all(context))),
        Request::RecordLimits => done(Ok(limits::record_all(context))),
        Request::AssignDirectories(request) => done(directories::assign(context, request)),
        Request::AlterPartition(request) => {
            Outcome::of(alter_partition::alter_partition(context, request), Reply::AlterPartition)
        }
        Request::AlterRemoteLogs(request) => Outcome::of(remote_logs::alter(context, request), Reply::AlterRemoteLogs),
        Request::ReportRemovals(report) => done(deleted::report_removals(context, report)),
        Request::ExpireDeletedTopics => done(Ok(deleted::expire_topics(context))),
        Request::AllocateProducerIds(sender) => {
            Outcome::of(producer_ids::allocate(context, *sender, rng), Reply::AllocateProducerIds)
        }
        Request::RegisterControllers => done(Ok(formation::register_controllers(context))),
        Request::RemoveExpiredTokens => done(Ok(admin::remove_expired_tokens(context))),
        Request::RebalanceLeaders => done(Ok(rebalance::rebalance(context))),
        Request::Balance(proposed) => done(Ok(balance::balance(context, proposed))),
        Request::Forwarded(request) => Outcome::of(admin::decide(context, request, rng), Reply::Forwarded),
    }
}

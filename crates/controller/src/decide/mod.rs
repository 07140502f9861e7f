//! The active controller's decisions: from an image and a request to records and a reply. This is
//! the first half of shape A, and pure. The second half, `replay`, is in `raftsman-metadata`.
//!
//! Each folder uses only those before it: `context` (what a decision reads and writes),
//! `partitions`, `brokers`, `admin` (requests of Kafka's clients).
//!
//! A large change is split into entries at points where the image is valid, so that an entry
//! has at most 256 KiB. What a client changes in one topic is not split.

mod admin;
mod brokers;
mod context;
mod formation;
mod outcome;
mod partitions;
mod reply;
mod request;

use rand::Rng;

pub use admin::{Forwarded, KafkaRequest, KafkaResponse};
pub use brokers::directories::{AssignDirectories, DirectoryAssignment};
pub use brokers::producer_ids::ProducerIdBlock;
pub use brokers::registration::{RegisterBroker, Registered};
pub use context::{BrokerReference, ClusterSettings, Controllers, Liveness, RequestError, Situation, TokenSettings};
pub use formation::{activate, form_cluster};
pub use outcome::Outcome;
pub use partitions::alter_partition::{AlterPartition, PartitionIsr, PartitionIsrResult};
pub use partitions::balance::{
    LoadFigures, MOVES_AT_ONCE, ProposedMove, moves_under_way, propose_moves, settings_to_adopt,
};
pub use partitions::deleted::ReportRemovals;
pub use partitions::rebalance::{LEADERS_MOVED_AT_ONCE, is_imbalanced};
pub use partitions::remote_logs::AlterRemoteLogs;
pub use reply::Reply;
pub use request::Request;

use brokers::{directories, fencing, producer_ids, registration};
use partitions::{alter_partition, balance, deleted, rebalance, remote_logs};

/// Decides a request. Nothing changes yet; the outcome says what to write.
pub fn decide(situation: &Situation<'_>, request: &Request, rng: &mut impl Rng) -> Outcome {
    let done = |decided| Outcome::of(decided, Reply::Done);
    match request {
        Request::RegisterBroker(request) => {
            Outcome::of(registration::register(situation, request), Reply::RegisterBroker)
        }
        Request::UnfenceBroker(broker) => done(fencing::unfence(situation, *broker)),
        Request::FenceBroker(broker) => done(fencing::fence(situation, *broker)),
        Request::FenceStalled(broker) => done(fencing::fence_stalled(situation, *broker)),
        Request::ControlledShutdown(broker) => done(fencing::controlled_shutdown(situation, *broker)),
        Request::DirectoriesOffline { broker, directories } => {
            done(directories::offline(situation, *broker, directories))
        }
        Request::AssignDirectories(request) => done(directories::assign(situation, request)),
        Request::AlterPartition(request) => {
            Outcome::of(alter_partition::alter_partition(situation, request), Reply::AlterPartition)
        }
        Request::AlterRemoteLogs(request) => {
            Outcome::of(remote_logs::alter(situation, request), Reply::AlterRemoteLogs)
        }
        Request::ReportRemovals(report) => done(deleted::report_removals(situation, report)),
        Request::ExpireDeletedTopics => done(Ok(deleted::expire_topics(situation))),
        Request::AllocateProducerIds(sender) => {
            Outcome::of(producer_ids::allocate(situation, *sender, rng), Reply::AllocateProducerIds)
        }
        Request::RegisterControllers => done(Ok(formation::register_controllers(situation))),
        Request::RemoveExpiredTokens => done(Ok(admin::remove_expired_tokens(situation))),
        Request::RebalanceLeaders => done(Ok(rebalance::rebalance(situation))),
        Request::Balance(proposed) => done(Ok(balance::balance(situation, proposed))),
        Request::Forwarded(request) => Outcome::of(admin::decide(situation, request, rng), Reply::Forwarded),
    }
}

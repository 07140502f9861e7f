//! The active controller's decisions: from an image and a request to records and a reply. This is
//! the first half of shape A, pure, with one file per subject. The second half, `replay`, is in
//! `raftsman-metadata`.
//!
//! Requests of Kafka's clients arrive as Kafka's own messages. `forwarded` has the table of them,
//! and each API has its own file.
//!
//! A large change is split into entries at points where the image is valid, so that an entry
//! has at most 256 KiB. What a client changes in one topic is not split.

mod alter_configs;
mod alter_partition;
mod alter_partition_reassignments;
mod assignment;
mod balance;
mod brokers;
mod configs;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod directories;
mod elect_leaders;
mod election;
#[cfg(test)]
mod election_tests;
mod formation;
mod forwarded;
mod incremental_alter_configs;
mod outcome;
mod placement;
mod producer_ids;
mod reassignment;
mod rebalance;
mod registration;
mod reply;
mod request;
mod settings;
mod thread_counts;
mod unregister_broker;
mod update_features;

use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerId, DirectoryId};
use rand::Rng;

pub use balance::{LoadFigures, MOVES_AT_ONCE, ProposedMove, moves_under_way, propose_moves, settings_to_adopt};
pub use formation::{activate, form_cluster};
pub use forwarded::{Client, Forwarded, KafkaRequest, KafkaResponse};
pub use outcome::Outcome;
pub use rebalance::{LEADERS_MOVED_AT_ONCE, is_imbalanced};
pub use reply::{PartitionIsrResult, ProducerIdBlock, Registered, Reply, RequestError};
pub use request::{
    AlterPartition, AssignDirectories, BrokerReference, DirectoryAssignment, PartitionIsr, RegisterBroker, Request,
};
pub use settings::ClusterSettings;

/// Everything that a decision may depend on.
#[derive(Clone, Copy)]
pub struct Situation<'a> {
    /// The cluster's settings in the controller's file.
    pub settings: &'a ClusterSettings,
    pub image: &'a MetadataImage,
    /// Whether the process of a registered broker is alive.
    pub liveness: &'a dyn Fn(BrokerId) -> Liveness,
    /// Whether a broker has returned so recently that clients may still avoid it.
    pub is_just_back: &'a dyn Fn(BrokerId) -> bool,
    /// Whether a broker has asked for a controlled shutdown.
    pub is_stopping: &'a dyn Fn(BrokerId) -> bool,
    /// Whether a broker has reported that one of its log directories went offline.
    pub is_offline: &'a dyn Fn(BrokerId, DirectoryId) -> bool,
}

/// What the controller knows about the process of a registered broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// Its session stream is open and has been heard, so no other process can be this broker.
    Lives,
    /// It has no stream, but its session has not expired. It may have restarted, or may not have
    /// found this controller yet.
    Unheard,
    /// It is dead or has never been heard.
    Gone,
}

/// Decides a request. Nothing changes yet; the outcome says what to write.
pub fn decide(situation: &Situation<'_>, request: &Request, rng: &mut impl Rng) -> Outcome {
    match request {
        Request::RegisterBroker(request) => registration::register(situation, request),
        Request::UnfenceBroker(broker) => brokers::unfence(situation, *broker),
        Request::FenceBroker(broker) => brokers::fence(situation, *broker),
        Request::StandAside(broker) => brokers::stand_aside(situation, *broker),
        Request::ControlledShutdown(broker) => brokers::controlled_shutdown(situation, *broker),
        Request::DirectoriesOffline { broker, directories } => directories::offline(situation, *broker, directories),
        Request::AssignDirectories(request) => directories::assign(situation, request),
        Request::AlterPartition(request) => alter_partition::alter_partition(situation, request),
        Request::AllocateProducerIds(sender) => producer_ids::allocate(situation, *sender, rng),
        Request::RebalanceLeaders => rebalance::rebalance(situation),
        Request::Balance(proposed) => balance::balance(situation, proposed),
        Request::Forwarded(request) => forwarded::decide(situation, request, rng),
    }
}

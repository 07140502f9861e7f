//! The replicas of a broker: their logs, their roles as leader or follower, and the streams between
//! brokers.
//!
//! This crate drives the state machines of `raftsman-replication`, which hold all rules. It has
//! three layers, and no layer imports from one above it. In reading order:
//!
//! - All replicas together: [`manager`] (what request handlers and followers call), `publish`
//!   (metadata becomes roles), `startup` (opening and closing), `moves` (between log directories),
//!   `background` (compaction and periodic work).
//! - One replica and what it uses: `partition` (a replica behind its lock), `leader_stream` and
//!   `follower_stream` (the two ends of replication), `disk` (log directories and their group
//!   commit), `isr_queue` (proposals to the controller), `incidents` (log lines for operators),
//!   `core` (what they share).
//! - Types and state without replicas: `requests` (requests, answers and waiting), `contact`
//!   (whether a controller answers), `throttle`, `settings`, `metrics`.
//!
//! All of that is synchronous. The threads, the tasks and the transport around it are in
//! `background::drivers`, `manager::service` and `follower_stream::dialer`. In a simulation
//! [`stepped`] replaces them.

#![allow(missing_docs, reason = "an item whose name says it all has no comment")]

mod activity;
mod background;
mod clock;
mod config;
mod contact;
mod core;
mod description;
mod disk;
mod follower_stream;
mod incidents;
mod isr_queue;
mod leader_stream;
mod log_interval;
mod manager;
mod metrics;
mod moves;
mod partition;
mod publish;
mod requests;
mod settings;
mod startup;
pub mod stepped;
#[cfg(test)]
mod tests;
mod throttle;
mod unread;

pub use clock::{Clock, SystemClock};
pub use config::{CleanerConfig, ReplicaConfig};
pub use contact::heartbeats::HeartbeatAnswer;
pub use contact::link::{BoxFuture, ControllerLink, IsrChange, IsrChangeFailure, IsrChangeResult};
pub use description::{DirectoryDescription, DirectoryState};
pub use manager::data_waiter::{DataWaiter, DataWaker};
pub use manager::leadership::ProofOfLeadership;
pub use manager::service::{LeaderStream, ReplicationService};
pub use manager::{OpenError, ReplicaManager};
pub use metrics::{AssignedPartitions, LedPartition, ReplicaMeasures, ReplicaMetrics, TopicTraffic};
pub use moves::request::MoveReplicaError;
pub use partition::ReplicaDescription;
pub use raftsman_log::TransactionMarker;
pub use requests::append::{Acks, AppendError, AppendOrigin, Appended};
pub use requests::deletion::{DeleteRecordsError, RecordsDeleted};
pub use requests::read::{
    FetchError, FetchRead, FetchSettings, Fetched, Isolation, ListedOffset, OffsetReader, PartitionState, ReplicaRole,
};
pub use requests::refused_batches::RefusedBatches;
pub use requests::transactions::{TransactionGuard, TransactionStatus, TransactionalBatch};
pub use startup::absent::MissingReplicas;
pub use unread::Unread;

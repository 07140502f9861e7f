//! The replicas of a broker: their logs, their roles as leader or follower, and the streams between
//! brokers.
//!
//! This crate drives the state machines of `raftsman-replication`, which hold all rules. Reading
//! order: [`manager`] (what request handlers call), `partition` (one replica behind its lock),
//! `requests` (the types of requests and answers, and waiting), `publish` (metadata becomes roles),
//! `leader_stream` and `follower_stream` (the two ends of replication), `contact` (whether leaders
//! may answer while no controller does), `disk` (log directories and their group commit), `moves`
//! (replicas that move between them), `startup` (opening and closing all replicas), `background`
//! (compaction, ISR changes and periodic work), `incidents` (what the log says).
//! All of that is synchronous. The threads, the tasks and the transport around it are in
//! `background::drivers`, `leader_stream::service` and `follower_stream::dialer`. In a simulation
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
mod leader_stream;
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
mod unread;

pub use clock::{Clock, SystemClock};
pub use config::{CleanerConfig, ReplicaConfig};
pub use contact::heartbeats::HeartbeatAnswer;
pub use contact::leadership::ProofOfLeadership;
pub use contact::link::{BoxFuture, ControllerLink, IsrChange, IsrChangeFailure, IsrChangeResult};
pub use description::{DirectoryDescription, DirectoryState, ReplicaDescription};
pub use leader_stream::service::{LeaderStream, ReplicationService};
pub use manager::{OpenError, ReplicaManager};
pub use metrics::{Assigned, LedPartition, ReplicaMeasures, ReplicaMetrics, TopicTraffic};
pub use moves::request::MoveReplicaError;
pub use raftsman_log::TransactionMarker;
pub use requests::append::{Acks, AppendError, AppendOrigin, Appended};
pub use requests::data_waiter::{DataWaiter, NewsSender};
pub use requests::deletion::{DeleteRecordsError, RecordsDeleted};
pub use requests::read::{
    FetchError, FetchRead, FetchTerms, Fetched, Isolation, ListedOffset, OffsetReader, PartitionState, ReplicaRole,
};
pub use requests::refused_batches::RefusedBatches;
pub use requests::transactions::{TransactionGuard, TransactionStatus, TransactionalBatch};
pub use startup::absent::MissingReplicas;
pub use unread::Unread;

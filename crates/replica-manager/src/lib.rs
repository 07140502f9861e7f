//! The replicas of a broker: their logs, their roles as leader or follower, and the streams between
//! brokers.
//!
//! This crate drives the state machines of `raftsman-replication`, which contain all replication rules. The modules
//! form layers, and no module imports from a higher layer. From the top:
//!
//! - [`manager`]: the public methods that request handlers and the broker call.
//! - Work on all replicas: `startup` (opening and closing), `publish` (metadata becomes roles),
//!   `streams` (the transport between brokers), `background` (flushes, compaction, periodic work),
//!   `integrity` (scrubbing, repair and quarantine), `conditions` (what `raftsman health` reports).
//! - `replicas`: the state of the manager. Its parts are in `bookkeeping`, and in `moves` for the moves
//!   between log directories.
//! - `partition`: a replica behind its lock, its records in object storage (`remote`), and `core`,
//!   which all replicas share.
//! - `subscriptions` (the state of both ends of a stream) and `disk::directory` (a log directory).
//!   They reach replicas only through traits, which `partition` implements.
//! - Types and state without replicas: `requests` (requests, responses and waiting), `contact`
//!   (whether a controller responds), `disk`, `incidents` (log lines for operators), `throttle`,
//!   the state of `integrity`, `settings`, `metrics`, `metered_bucket`, `wakes`.
//!
//! All modules are synchronous, except for `background::drivers`, `streams`, repairs and the object storage
//! operations.
//!
//! # Rules for changes
//!
//! The rules of `raftsman-replication` apply here too.
//!
//! - The cost of a metadata change is proportional to what it affects. A setting reaches only the
//!   replicas that it can change, and a change of another broker only the partitions shared with
//!   that broker. Deleting replicas rewrites their log directory's checkpoint files once per
//!   change.
//! - The lock order is: a partition, then a stream or queue, then the partition's settings. Never
//!   lock two partitions, except in a move between log directories, which locks the replica and
//!   then its copy.

#![allow(missing_docs, reason = "an item whose name says it all has no comment")]

mod activity;
mod background;
mod bookkeeping;
mod clock;
mod conditions;
mod config;
mod consumer_lag;
mod contact;
mod description;
mod disk;
mod incidents;
mod integrity;
mod manager;
mod metered_bucket;
mod metrics;
mod moves;
mod partition;
mod publish;
mod replicas;
mod requests;
mod settings;
mod startup;
mod streams;
mod subscriptions;
#[cfg(test)]
mod tests;
mod throttle;
mod wakes;

pub use bookkeeping::absent::MissingReplicas;
pub use clock::{Clock, SystemClock};
pub use conditions::disks::MIN_HUNG_TIME;
pub use config::{CleanerConfig, RemoteConfig, ReplicaConfig, StreamTimeouts};
pub use consumer_lag::{LagSurvey, ReplicationLags};
pub use contact::deletion_guard::DeletionGuard;
pub use contact::heartbeats::HeartbeatOutcome;
pub use contact::job_guard::JobGuard;
pub use contact::link::{BoxFuture, ControllerLink, IsrChange, IsrChangeFailure, IsrChangeResult};
pub use description::{DirectoryDescription, DirectoryState};
pub use integrity::findings::{Corruption, QuarantineEntry, RepairStatus};
pub use integrity::repair::SkipOutcome;
pub use integrity::scrub::keys::{HashedRecord, KeyScan};
pub use integrity::scrub::verifying::{DirectoryScrub, ScrubStatus, Verified, VerifyProblem, VerifyStep};
pub use manager::ReplicaManager;
pub use manager::data_waiter::{DataWaiter, DataWaker};
pub use manager::leadership::ProofOfLeadership;
pub use metered_bucket::BucketTraffic;
pub use metrics::{
    AssignedPartitions, BucketMeasures, CompactionBacklog, LedPartition, RemoteMeasures, ReplicaMeasures,
    ReplicaMetrics, TopicTraffic,
};
pub use partition::serving::Certainty;
pub use partition::{Appender, ConsumerView, LogExtent, ReplicaDescription, ValidBatch};
pub use publish::moving::MoveReplicaError;
pub use raftsman_log::{RetentionHold, TransactionMarker};
pub use raftsman_records::ConsumerLag;
pub use raftsman_replication::ISR_REQUEST_LIFETIME;
pub use requests::append::{Acks, AppendError, AppendOrigin, Appended};
pub use requests::deletion::{DeleteRecordsError, RecordsDeleted};
pub use requests::mirror::{MirrorChange, MirrorLog};
pub use requests::read::{
    FetchError, FetchRead, FetchSettings, Fetched, Isolation, ListedOffset, OffsetReader, PartitionState, ReplicaRole,
};
pub use requests::rejected_batches::RejectedBatches;
pub use requests::transactions::{TransactionGuard, TransactionStatus, TransactionalBatch};
pub use startup::replicas::OpenError;
pub use streams::service::{LeaderStream, ReplicationService};
pub use wakes::HeldWakes;

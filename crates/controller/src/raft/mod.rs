//! The Raft quorum, which replicates the metadata log between controllers. Only this module uses openraft and sled.
//!
//! Each submodule depends only on those listed before it: `types`, `kv` (the
//! key-value store), `storage` (log, snapshots and state machine), `network` (messages to other controllers), `node` (the
//! running Raft node), `verification` (outdated or copied logs), `election` (fast failover and handover), `membership`
//! (voters and learners), `quorum` (all parts together), `service` (messages from other controllers).
//! `simulation` runs them all under a seed.

mod election;
pub(crate) mod hostile;
mod kv;
mod membership;
mod network;
mod node;
mod quorum;
mod service;
#[cfg(test)]
mod simulation;
mod storage;
mod types;
mod verification;

pub use kv::MemoryStore;
pub use membership::reform::RunningController;
pub(crate) use network::connections::{Dial, dial};
pub(crate) use node::description::wait_for_leader;
pub use node::measures::RaftMeasures;
pub(crate) use node::{Proposal, QuorumState};
pub(crate) use quorum::Quorum;
pub(crate) use service::RaftService;
pub use storage::METADATA_DIRECTORIES;
pub(crate) use storage::feed::{FeedRead, MetadataFeed, SharedSnapshot};
pub(crate) use storage::identity::Binding;
pub use storage::inspection::Inspection;
pub use storage::restoration::{Reclaim, Restoration};
pub(crate) use storage::salvage::{salvage, set_aside};
pub(crate) use storage::snapshot_file::parts as snapshot_parts;
pub use storage::stopped::{LastState, StoppedController};
pub(crate) use storage::{OpenError, Storage};
pub use types::QuorumNode;

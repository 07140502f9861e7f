//! The Raft quorum, which replicates the metadata log between controllers. Only this module uses openraft and sled.
//!
//! Each submodule depends only on those listed before it: `types`, `kv` (the key-value store), `storage` (log,
//! snapshots and state machine), `network` (messages to other controllers), `quorum` (the running Raft node),
//! `membership` (voters and learners), `service` (messages from other controllers).

pub(crate) mod hostile;
mod kv;
mod membership;
mod network;
mod peer_checks;
mod quorum;
mod service;
mod storage;
mod types;

pub use membership::reform::RunningController;
pub(crate) use network::peers::{Dial, dial};
pub(crate) use quorum::description::wait_for_leader;
pub use quorum::measures::RaftMeasures;
pub(crate) use quorum::{Proposal, Quorum, QuorumState};
pub(crate) use service::RaftService;
pub use storage::METADATA_DIRECTORIES;
pub(crate) use storage::feed::{FeedRead, MetadataFeed};
pub(crate) use storage::identity::Binding;
pub(crate) use storage::salvage::{salvage, set_aside};
pub(crate) use storage::snapshot_file::parts as snapshot_parts;
pub use storage::stopped::{LastState, StoppedController};
pub(crate) use storage::{OpenError, Storage};
pub use types::QuorumNode;

//! The quorum: one log of metadata entries that the controllers agree on. No other module uses
//! openraft and sled.
//!
//! From the bottom up: `store/` keeps keys and values on the disk. `log_store` stores Raft's log
//! and vote there. `state_machine` replays entries into the image and passes it to the `feed`.
//! `network` and `service` carry Raft's messages. `formation` finds or forms the cluster,
//! `membership` manages the members, `voters` changes who votes by request, `election` replaces a
//! dead leader quickly, and `distance` and `pace` slow openraft down between controllers that are
//! far apart. `contacts` notes when members were heard. `quorum` connects all of them.

mod contacts;
mod convert;
mod described;
mod directory;
mod distance;
mod election;
mod feed;
mod formation;
#[cfg(test)]
mod formation_tests;
#[cfg(feature = "fuzzing")]
pub(crate) mod hostile;
mod identity;
mod log_store;
mod majority;
mod measuring;
mod membership;
mod network;
mod node_ids;
mod outlook;
mod pace;
mod peers;
#[cfg(test)]
mod power_cut_tests;
mod quorum;
mod service;
mod silence;
mod snapshot_file;
mod state_machine;
mod status_log;
mod storage;
#[cfg(test)]
mod storage_tests;
mod store;
mod store_upgrade;
mod types;
mod voters;

pub(crate) use feed::{FeedRead, MetadataFeed};
pub(crate) use identity::Binding;
pub use measuring::RaftMeasures;
pub(crate) use peers::{Dial, dial};
pub(crate) use quorum::{Proposal, Quorum, QuorumState};
pub(crate) use service::RaftService;
pub(crate) use snapshot_file::parts as snapshot_parts;
pub(crate) use storage::{OpenError, Storage};

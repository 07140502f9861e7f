//! Manages which controllers belong to the quorum.
//!
//! `formation` finds or forms the cluster, with the pure rules of `node_ids`. On the leader, `changes`
//! keeps the membership in line with the configuration, and `voters` handles requests
//! to add or remove a voter. `features` collects the feature levels that the members support. `wait_reason` and
//! `leaderless` tell the operator why there is no cluster or no leader, and `absent` finds configured controllers that
//! are not in the quorum. `rejoin` brings back a member that the quorum has dropped, and `reform` replaces a lost
//! quorum.

mod absent;
pub(super) mod changes;
mod features;
mod formation;
#[cfg(test)]
pub(super) mod formation_tests;
mod initial_users;
mod leaderless;
mod node_ids;
pub(super) mod reform;
mod rejoin;
mod voters;
mod wait_reason;

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_types::BrokerId;

use crate::raft::node::RaftNode;
use crate::raft::verification::Verification;

/// Makes this controller a member of the quorum, and changes the members while it leads.
pub(crate) struct Members {
    node: Arc<RaftNode>,
    verification: Arc<Verification>,
    /// Held while a request changes the voters.
    changing_voters: tokio::sync::Mutex<()>,
    /// Configured controllers that belong to another cluster, with their addresses.
    in_other_clusters: Mutex<BTreeMap<BrokerId, String>>,
}

impl Members {
    pub fn new(node: Arc<RaftNode>, verification: Arc<Verification>) -> Members {
        Members {
            node,
            verification,
            changing_voters: tokio::sync::Mutex::default(),
            in_other_clusters: Mutex::default(),
        }
    }
}

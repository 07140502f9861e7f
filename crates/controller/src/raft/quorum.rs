//! Assembles the parts of this controller's share of the quorum.

use std::sync::Arc;

use raftsman_env::runtime::{BoxFuture, boxed};
use raftsman_metadata::{Authorizer, ScramUsers};

use super::election::Election;
use super::membership::Members;
use super::node::RaftNode;
use super::storage::Storage;
use super::verification::Verification;
use crate::config::ControllerConfig;

/// Each part keeps its state private, and uses only parts that are listed before it.
pub(crate) struct Quorum {
    pub node: Arc<RaftNode>,
    pub verification: Arc<Verification>,
    pub election: Arc<Election>,
    pub members: Arc<Members>,
    pub authorizer: Authorizer,
    pub(super) initial_users: ScramUsers,
}

impl Quorum {
    /// Starts Raft on the caller's runtime.
    ///
    /// # Errors
    /// The timeouts are inconsistent, or the store cannot be read.
    pub async fn start(config: &ControllerConfig, storage: Storage) -> Result<Arc<Quorum>, String> {
        let node = RaftNode::start(config, storage).await?;
        let verification = Arc::new(Verification::new(node.clone()));
        Ok(Arc::new(Quorum {
            election: Arc::new(Election::new(node.clone(), verification.clone())),
            members: Arc::new(Members::new(node.clone(), verification.clone())),
            node,
            verification,
            authorizer: config.authorizer.clone(),
            initial_users: config.defaults.initial_users.clone(),
        }))
    }

    /// Returns the tasks that the caller has to run on Raft's thread.
    pub fn tasks(&self, config: &ControllerConfig) -> Vec<BoxFuture<'static, ()>> {
        let Quorum { node, election, members, .. } = self;
        let mut tasks = vec![
            boxed(node.clone().track_catch_up()),
            boxed(node.clone().keep_acknowledgements()),
            boxed(node.clone().keep_files()),
            boxed(node.clone().snapshot_by_size(config.raft.snapshot_after_bytes)),
            boxed(election.clone().watch_leaders()),
            boxed(election.clone().run_succession()),
            boxed(election.clone().measure_distances()),
            boxed(election.clone().measure_flush_times()),
            boxed(members.clone().stop_at_unsupported_level()),
            boxed(members.clone().maintain_membership()),
            boxed(members.clone().keep_verifying()),
            boxed(members.clone().log_while_leaderless()),
            boxed(members.clone().become_member(config.cluster_id.clone())),
        ];
        if config.joins_as_voter || config.initial_controllers.len() > 1 {
            tasks.push(boxed(members.clone().auto_join_as_voter()));
        }
        tasks
    }
}

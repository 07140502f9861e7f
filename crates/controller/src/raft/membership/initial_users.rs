//! Collects the initial SCRAM users of all controllers, so that a new cluster gets the same users whichever controller
//! forms it.

use futures::future::join_all;
use raftsman_env::time::timeout;
use raftsman_metadata::ScramUsers;
use raftsman_net::overload::extend;
use raftsman_rpc::{raft as pb, users_from_pb};

use super::Members;
use super::features::FORMATION_ATTEMPTS;
use crate::raft::node::description::ASK_TIMEOUT;
use crate::raft::types::{QuorumNode, RaftId};

impl Members {
    /// Collects the initial SCRAM users of the other members that respond.
    pub async fn survey_initial_users(&self) -> ScramUsers {
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        let others = membership.nodes().filter(|(id, _)| **id != self.node.identity.raft_id());
        let responses = join_all(others.map(|(id, node)| self.initial_users_of(*id, node))).await;
        responses.into_iter().flatten().flatten().collect()
    }

    async fn initial_users_of(&self, id: RaftId, node: &QuorumNode) -> Option<ScramUsers> {
        for _ in 0..FORMATION_ATTEMPTS {
            let mut client = self.node.peers.client(&self.node.address_book.address_of(node)).ok()?;
            if let Ok(Ok(reply)) =
                timeout(extend(ASK_TIMEOUT), client.describe_member(pb::DescribeMemberRequest::default())).await
            {
                let member = Some(reply.into_inner()).filter(|member| member.raft_id == id)?;
                let users = users_from_pb(&member.first_users);
                let left_out = |error: &_| {
                    tracing::error!("the initial users of controller {} are ignored: {error}", node.node_id)
                };
                return users.inspect_err(left_out).ok();
            }
        }
        None
    }
}

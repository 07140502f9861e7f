//! Queries that the leader sends to the other voters before it trusts its own clock or metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use raftsman_rpc::raft as pb;
use raftsman_types::{BrokerId, CollectMap, WallTime};
use tokio::time::timeout;

use super::Quorum;
use super::types::QuorumNode;

const TIMEOUT: Duration = Duration::from_secs(1);

impl Quorum {
    /// The clocks of the other voters, with `None` for a voter that does not respond. Voters of a
    /// release that does not report its clock are left out.
    pub async fn read_clocks(&self) -> BTreeMap<BrokerId, Option<WallTime>> {
        let membership = self.metrics().borrow().membership_config.membership().clone();
        let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id));
        let asked = voters.filter(|node| node.node_id != self.node_id()).map(|node| async {
            match self.describe_voter(node).await {
                Some(member) => member.wall_time_ms.map(|ms| (node.node_id, Some(WallTime(ms)))),
                None => Some((node.node_id, None)),
            }
        });
        join_all(asked).await.into_iter().flatten().collect_map()
    }

    async fn describe_voter(&self, node: &QuorumNode) -> Option<pb::Member> {
        let mut client = self.peers.client(&self.address_book.address_of(node)).ok()?;
        let reply = timeout(TIMEOUT, client.describe_member(pb::DescribeMemberRequest::default())).await.ok()?.ok()?;
        Some(reply.into_inner()).filter(|member| member.node.as_ref().is_some_and(|it| it.node_id == node.node_id.0))
    }

    /// Whether a majority confirms that this controller leads. If so, its image has everything that
    /// was committed before the call.
    pub async fn confirm_leadership(&self) -> bool {
        matches!(timeout(TIMEOUT, self.raft.ensure_linearizable()).await, Ok(Ok(_)))
    }
}

//! Queries that the leader sends to the other voters before it trusts its own clock or metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use openraft::ReadPolicy;
use raftsman_rpc::raft as pb;
use raftsman_types::{BrokerId, CollectMap, WallTime};
use tokio::time::timeout;

use super::Quorum;
use super::types::QuorumNode;

const TIMEOUT: Duration = Duration::from_secs(1);

impl Quorum {
    /// Reads the wall clocks of the other voters. The value is `None` for a voter that does not respond. Voters whose
    /// release does not report the clock are omitted.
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

    /// Asks a majority to confirm that this controller is still the leader. On success, this controller's metadata
    /// image contains everything that was committed before the call.
    pub async fn confirm_leadership(&self) -> bool {
        matches!(timeout(TIMEOUT, self.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await, Ok(Ok(_)))
    }
}

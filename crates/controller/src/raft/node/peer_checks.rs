//! Queries that the leader sends to the other voters before it trusts its own clock, metadata or reachability.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use openraft::ReadPolicy;
use raftsman_env::time::timeout;
use raftsman_net::overload::extend;
use raftsman_rpc::raft as pb;
use raftsman_types::{BrokerId, WallTime};

use super::RaftNode;
use crate::raft::types::QuorumNode;

const TIMEOUT: Duration = Duration::from_secs(1);

impl RaftNode {
    /// Reads the wall clocks of the other voters. The value is `None` for a voter that does not respond. Voters whose
    /// release does not report the clock are omitted.
    pub async fn read_clocks(&self) -> BTreeMap<BrokerId, Option<WallTime>> {
        let clock = |(id, member): (BrokerId, Option<pb::Member>)| match member {
            Some(member) => member.wall_time_ms.map(|ms| (id, Some(WallTime(ms)))),
            None => Some((id, None)),
        };
        self.describe_other_voters(false, extend(TIMEOUT)).await.into_iter().filter_map(clock).collect()
    }

    pub fn note_caller(&self, broker: BrokerId) {
        self.callers.note(broker);
    }

    pub fn note_session_request(&self) {
        self.callers.note_session_request();
    }

    pub fn has_session_request(&self) -> bool {
        self.callers.has_session_request()
    }

    /// Whether a voter that could lead has recently been contacted by a fenced or unregistered broker that has not
    /// contacted this controller. With `counts_sessions`, any broker's request for a session counts too.
    pub async fn has_stranded_brokers(&self, counts_sessions: bool) -> bool {
        let members = self.describe_other_voters(false, extend(TIMEOUT)).await;
        let own = self.callers.recent();
        let image = self.feed.image();
        let is_stranded = |id: &i32| !own.contains(&BrokerId(*id)) && !image.is_active(BrokerId(*id));
        let mut candidates =
            members.into_iter().filter_map(|(id, member)| member.filter(|_| !image.avoids_leading(id)));
        candidates.any(|it| (counts_sessions && it.has_session_request) || it.recent_brokers.iter().any(is_stranded))
    }

    /// Has the other voters contact each other. Returns, for each one that responds, the voters that it cannot reach.
    pub async fn probe_links(&self) -> BTreeMap<BrokerId, Vec<i32>> {
        let members = self.describe_other_voters(true, 2 * self.timeouts.extend(TIMEOUT)).await;
        members.into_iter().filter_map(|(id, member)| Some((id, member?.unreachable_voters))).collect()
    }

    pub(in crate::raft) async fn unreachable_voters(&self) -> Vec<i32> {
        let members = self.describe_other_voters(false, self.timeouts.extend(TIMEOUT)).await;
        members.into_iter().filter(|(_, member)| member.is_none()).map(|(id, _)| id.0).collect()
    }

    async fn describe_other_voters(&self, probes_voters: bool, limit: Duration) -> Vec<(BrokerId, Option<pb::Member>)> {
        let membership = self.metrics().borrow().membership_config.membership().clone();
        let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id));
        let asked = voters.filter(|node| node.node_id != self.node_id()).map(|node| async move {
            (node.node_id, timeout(limit, self.describe_voter(node, probes_voters)).await.ok().flatten())
        });
        join_all(asked).await
    }

    async fn describe_voter(&self, node: &QuorumNode, probes_voters: bool) -> Option<pb::Member> {
        let mut client = self.peers.client(&self.address_book.address_of(node)).ok()?;
        let reply = client.describe_member(pb::DescribeMemberRequest { committed: None, probes_voters }).await.ok()?;
        Some(reply.into_inner()).filter(|member| member.node.as_ref().is_some_and(|it| it.node_id == node.node_id.0))
    }

    /// Asks a majority to confirm that this controller is still the leader. On success, this controller's metadata
    /// image contains everything that was committed before the call.
    pub async fn confirm_leadership(&self) -> bool {
        matches!(timeout(extend(TIMEOUT), self.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await, Ok(Ok(_)))
    }
}

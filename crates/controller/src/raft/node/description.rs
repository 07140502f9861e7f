use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use raftsman_env::time::timeout;
use raftsman_metadata::NodeLimits;
use raftsman_metadata::features::FeatureRange;
use raftsman_net::overload::sleep;
use raftsman_rpc::{features_from_pb, raft as pb};
use raftsman_types::BrokerId;

use super::RaftNode;
use super::log_report::LogReport;
use crate::config::ControllerConfig;
use crate::raft::network::address_book::AddressBook;
use crate::raft::network::peers::Peers;
use crate::raft::types::convert::member_from_pb;
use crate::raft::types::{Metrics, QuorumNode, RaftId};

/// The timeout of a DescribeMember request to another controller.
pub(in crate::raft) const ASK_TIMEOUT: Duration = Duration::from_millis(500);

/// A controller's response to DescribeMember: its identity, its cluster and the state of its metadata log.
#[derive(Debug, Clone)]
pub(in crate::raft) struct Description {
    /// The address at which the controller responded.
    pub address: String,
    pub raft_id: RaftId,
    pub node: QuorumNode,
    /// Whether the controller's metadata log is empty.
    pub pristine: bool,
    /// Whether the controller's log is empty although it was in a cluster before.
    pub lost_log: bool,
    /// The cluster that the controller belongs to, or has promised to help form.
    pub cluster_id: Option<String>,
    /// The leader that the controller knows of.
    pub leader: Option<(RaftId, QuorumNode)>,
    /// The node ids in the controller's `controller.quorum.voters`. While its log is empty, these are instead the ids
    /// of the initial voters.
    pub listed: BTreeSet<BrokerId>,
    /// The supported features. Empty if the controller's release does not report them.
    pub features: Vec<FeatureRange>,
    pub limits: NodeLimits,
    /// The state of the controller's log. Empty if its release does not report it.
    pub log: LogReport,
}

impl Description {
    fn new(address: String, member: &pb::Member) -> Option<Description> {
        let identity = pb::MemberNode { raft_id: member.raft_id, node: member.node.clone() };
        let (raft_id, node) = member_from_pb(Some(&identity)).ok()?;
        Some(Description {
            address,
            raft_id,
            node,
            pristine: member.pristine,
            lost_log: member.lost_log,
            cluster_id: Some(member.cluster_id.clone()).filter(|id| !id.is_empty()),
            leader: member.leader.as_ref().and_then(|leader| member_from_pb(Some(leader)).ok()),
            listed: member.listed_voters.iter().copied().map(BrokerId).collect(),
            features: features_from_pb(&member.features).ok()?,
            limits: member.limits.unwrap_or_default().into(),
            log: member.log.as_ref().map(LogReport::from).unwrap_or_default(),
        })
    }

    /// Sends DescribeMember to each address, and returns the responses that arrive within `limit`. If `committed` is
    /// given, each controller also compares its log with that checkpoint.
    pub async fn collect(
        peers: &Peers,
        addresses: impl IntoIterator<Item = String>,
        committed: Option<pb::Checkpoint>,
        limit: Duration,
    ) -> Vec<Description> {
        let asked = addresses.into_iter().map(|address| async move {
            let mut client = peers.client(&address).ok()?;
            let request = pb::DescribeMemberRequest { committed, probes_voters: false };
            let reply = timeout(limit, client.describe_member(request)).await.ok()?.ok()?;
            Description::new(address, &reply.into_inner())
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Whether the controller belongs to a cluster that has been formed.
    pub fn is_member(&self) -> bool {
        !self.pristine && self.cluster_id.is_some()
    }
}

/// Waits until a configured controller of this cluster follows a leader on another node. Needs no metadata directory.
pub(crate) async fn wait_for_leader(config: &ControllerConfig) {
    let (peers, seeds) = (Peers::new(config.controller_security.clone()), AddressBook::new(config).seeds());
    let has_leader = |it: &Description| {
        it.leader.as_ref().is_some_and(|(_, leader)| leader.node_id != config.node_id)
            && config.cluster_id.as_deref().is_none_or(|own| it.cluster_id.as_deref() == Some(own))
    };
    while !Description::collect(&peers, seeds.clone(), None, 4 * ASK_TIMEOUT).await.iter().any(has_leader) {
        sleep(ASK_TIMEOUT).await;
    }
}

impl RaftNode {
    /// Asks the controllers at these addresses to describe themselves. Returns those that respond in time.
    pub(in crate::raft) async fn describe(&self, addresses: impl IntoIterator<Item = String>) -> Vec<Description> {
        Description::collect(&self.peers, addresses, None, self.timeouts.extend(ASK_TIMEOUT)).await
    }

    /// Asks all members, including this one, to describe themselves. Returns those that respond in time.
    pub(in crate::raft) async fn describe_members(&self, metrics: &Metrics) -> Vec<Description> {
        let nodes = metrics.membership_config.membership().nodes();
        let addresses: BTreeSet<String> = nodes.map(|(_, node)| self.address_book.address_of(node)).collect();
        self.describe(addresses).await
    }

    /// Returns the known address at which member `id` responds. If the member responds at none of its addresses,
    /// returns the address to try next.
    pub(in crate::raft) async fn locate(&self, id: RaftId, node: &QuorumNode) -> String {
        let addresses = self.all_addresses_of([node]);
        let responses = if addresses.len() > 1 { self.describe(addresses).await } else { Vec::new() };
        let found = responses.into_iter().find(|response| response.raft_id == id);
        found.map_or_else(|| self.address_book.address_of(node), |response| response.address)
    }

    /// Drops the connections on which another node than the expected one has responded, as after a change of addresses.
    pub(in crate::raft) fn disconnect_from_wrong_nodes(&self, responses: &[Description]) {
        let stored = self.metrics().borrow().membership_config.clone();
        let members = stored.nodes().map(|(_, node)| (node.node_id, self.address_book.address_of(node)));
        let expected: Vec<_> = members.chain(self.address_book.initial_voters().clone()).collect();
        let own_cluster = self.identity.binding().map(|binding| binding.cluster_id);
        for Description { address, node, cluster_id, .. } in responses {
            let is_foreign = own_cluster.as_deref().zip(cluster_id.as_deref()).is_some_and(|(own, other)| own != other);
            let ids: Vec<_> = expected.iter().filter(|(_, at)| at == address).map(|(id, _)| *id).collect();
            if is_foreign || !(ids.is_empty() || ids.contains(&node.node_id)) {
                self.peers.disconnect(address);
            }
        }
    }

    pub(in crate::raft) async fn describe_seeds(&self) -> Vec<Description> {
        self.describe(self.address_book.seeds()).await
    }
}

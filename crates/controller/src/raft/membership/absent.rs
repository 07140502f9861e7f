//! Finds configured controllers that have not joined this cluster, or that belong to another one.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_types::{BrokerId, WaitLog};

use super::Members;
use super::wait_reason::name;
use crate::raft::node::QuorumState;
use crate::raft::node::description::Description;

impl Members {
    /// Logs an error while a configured controller belongs to another cluster. Neither cluster is stopped, because only
    /// the operator knows which cluster has the data that matters.
    pub(super) fn detect_other_clusters(&self, responses: &[Description], log: &mut WaitLog, elapsed: Duration) {
        let Some(own) = self.node.feed.image().cluster_id else { return };
        let seeds = self.node.address_book.seeds();
        let is_foreign = |other: &&Description| other.is_member() && other.cluster_id.as_deref() != Some(&*own);
        let others = responses.iter().filter(|other| seeds.contains(&other.address)).filter(is_foreign);
        *self.in_other_clusters.lock() = others.clone().map(|it| (it.node.node_id, it.address.clone())).collect();
        let named: Vec<String> = others
            .map(|other| format!("{} to cluster {}", name(other), other.cluster_id.as_deref().unwrap_or_default()))
            .collect();
        if let Some(named) = log.due((!named.is_empty()).then(|| named.join(", ")), elapsed) {
            tracing::error!(
                "cluster IDs differ: this node belongs to cluster {own}, {named}. The clusters share no topics or \
                 records. Check the controller addresses, and see `raftsman docs scaling two-clusters`"
            );
        }
    }

    /// Returns the configured controllers that should be voters but are not, with their addresses. The result is empty
    /// unless this controller is both the leader and a voter, because only the configuration of such a controller
    /// decides who the voters are.
    pub fn absent_voters(&self, state: &QuorumState) -> BTreeMap<BrokerId, String> {
        let members = |id: BrokerId| state.members.iter().filter(move |member| member.node.node_id == id);
        let is_voter = |id| members(id).any(|member| member.is_voter);
        if state.leads_in_term.is_none() || !is_voter(self.node.node_id()) {
            return BTreeMap::new();
        }
        // An initial voter counts as absent only if it is not a member at all. If it is an observer, an operator may
        // have removed it from the voters on purpose.
        let mut absent = self.node.address_book.initial_voters().clone();
        absent.retain(|id, _| members(*id).next().is_none());
        absent.extend(self.in_other_clusters.lock().clone());
        absent.extend(self.node.address_book.listed());
        absent.retain(|id, _| !is_voter(*id));
        absent
    }
}

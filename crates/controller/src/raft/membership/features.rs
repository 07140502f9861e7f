//! Collects the feature levels that the controllers support, and rejects or stops a controller that does not support a
//! finalized level.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, NodeLimits, features};
use raftsman_types::BrokerId;

use super::Members;
use crate::decide::Controllers;
use crate::raft::node::description::Description;

/// How many times a controller is asked for its features. Retries are needed, because a cached connection may be stale
/// and a busy controller may respond late.
const ATTEMPTS: usize = 3;
/// How many times a controller is asked for its features and initial users during cluster formation. This is more than
/// `ATTEMPTS`, because the cluster is formed only once, from the answers that have arrived by then.
pub(super) const FORMATION_ATTEMPTS: usize = 20;

impl Members {
    /// Asks all members which feature levels they support. A voter that does not respond is reported as `None`. A
    /// learner that does not respond is omitted, because it may be a controller that was removed and stopped for good.
    pub async fn survey_controllers(&self) -> Controllers {
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id));
        let mut reports: BTreeMap<_, _> = voters.map(|node| (node.node_id, None)).collect();
        reports.insert(self.node.node_id(), Some(features::supported()));
        let attempts = if self.node.feed.image().cluster_id.is_some() { ATTEMPTS } else { FORMATION_ATTEMPTS };
        for _ in 0..attempts {
            let silent = membership.nodes().filter(|(_, node)| reports.get(&node.node_id).is_none_or(Option::is_none));
            let addresses: BTreeSet<String> = silent.map(|(_, node)| self.node.address_book.address_of(node)).collect();
            for response in self.node.describe(addresses).await {
                if membership.get_node(&response.raft_id).is_some() {
                    reports.insert(response.node.node_id, Some(response.features));
                }
            }
        }
        Controllers(reports)
    }

    /// Returns the limits of this controller, and of the other members that respond.
    pub async fn survey_limits(&self) -> Vec<(BrokerId, NodeLimits)> {
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        let others = membership.nodes().filter(|(_, node)| node.node_id != self.node.node_id());
        let addresses: BTreeSet<String> = others.map(|(_, node)| self.node.address_book.address_of(node)).collect();
        let responses = self.node.describe(addresses).await;
        let members = responses.iter().filter(|response| membership.get_node(&response.raft_id).is_some());
        members
            .map(|member| (member.node.node_id, member.limits))
            .chain([(self.node.node_id(), self.node.limits)])
            .collect()
    }

    /// Watches the metadata, and stops this controller if a feature is finalized at a level that it does not support.
    pub async fn stop_at_unsupported_level(self: Arc<Members>) {
        let mut versions = self.node.feed.watch_version();
        let supported = features::supported();
        loop {
            if let Err(reason) = features::check_supported(&self.node.feed.image(), "this controller", &supported) {
                return self.node.fail(reason);
            }
            if versions.changed().await.is_err() {
                return;
            }
        }
    }
}

/// Checks that a joining controller supports the finalized `raftsman.metadata.version`, which it needs to replay the
/// metadata log. The joiner checks all other features itself, once it has the metadata.
pub(super) fn check_joiner(image: &MetadataImage, joiner: &Description) -> Result<(), String> {
    let name = features::RAFTSMAN_METADATA_VERSION;
    let node_id = joiner.node.node_id;
    let level = image.feature_level(name);
    if features::levels(&joiner.features, name).contains(&level) {
        return Ok(());
    }
    Err(format!("controller {node_id} does not support {name}={level}, which the cluster has finalized: upgrade it"))
}

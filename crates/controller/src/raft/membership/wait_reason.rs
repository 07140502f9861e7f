//! Describes in one sentence what a controller without a cluster is waiting for. This module does no I/O.

use std::collections::BTreeMap;
use std::fmt::Write;

use raftsman_types::BrokerId;

use crate::raft::node::description::Description;
use crate::raft::types::RaftId;

/// The facts from which a controller that has no cluster yet builds its "waiting for" log message.
pub(super) struct WaitReason<'a> {
    pub own: BrokerId,
    /// The initial voters with their addresses.
    pub listed: BTreeMap<BrokerId, String>,
    /// The setting or flag that lists the initial voters.
    pub source: &'static str,
    pub bootstrap: Vec<String>,
    /// The other controllers that respond.
    pub others: &'a [Description],
    /// The id of the cluster that this controller has promised to help form, and the Raft id of the controller that is
    /// forming that cluster.
    pub promised: Option<(&'a str, RaftId)>,
    /// Evidence that this controller was in a cluster before, if its metadata log is empty now.
    pub lost_log: Option<&'a str>,
    /// Why the last attempt to join failed.
    pub not_joined: Option<&'a str>,
}

impl WaitReason<'_> {
    /// Describes what this controller is waiting for. `None` if it is about to join.
    pub fn sentence(&self) -> Option<String> {
        let source = self.source;
        if let Some(member) = self.others.iter().find(|other| other.is_member()) {
            return self.of_joiner(member);
        }
        if let Some(other) = self.others.iter().find(|other| self.lists_differ(other)) {
            let (ours, theirs) = (ids(self.listed.keys()), ids(&other.listed));
            return Some(format!(
                "{source} differs: this node {} lists {ours}, {} lists {theirs}; no cluster is formed before all \
                 controllers have the same list",
                self.own,
                name(other)
            ));
        }
        if let Some(evidence) = self.lost_log {
            return Some(format!(
                "the metadata log of this node {} is empty, but it was in a cluster before ({evidence}): it waits \
                 for the controllers that still have the log; {}. A new cluster is never formed over existing data. \
                 If only a minority still has the log, run `raftsman quorum reform` on one of those controllers",
                self.own,
                self.absent()
            ));
        }
        if self.listed.is_empty() {
            return Some(format!(
                "waiting for a cluster to join: none of controller.quorum.bootstrap.servers ({}) belongs to one. \
                 Start the controllers that do; to form a new cluster, run `kafka-storage format --standalone` \
                 for one node and restart it, or set controller.quorum.voters on all",
                self.bootstrap.join(", ")
            ));
        }
        if let Some((cluster_id, candidate)) = self.promised {
            let candidate = self.others.iter().find(|other| other.raft_id == candidate);
            if candidate.is_none() {
                return Some(format!(
                    "has promised to form cluster {cluster_id} with a controller that does not respond any more: \
                     start it again. If its disk is lost, stop this node {}, delete its metadata log, which is \
                     empty, and start it",
                    self.own
                ));
            }
        }
        if let Some(other) = self.others.iter().find(|other| other.lost_log) {
            return Some(format!(
                "{} was in a cluster before, but has lost its metadata log: see that node's log. A new cluster is \
                 never formed over existing data; {}",
                name(other),
                self.absent()
            ));
        }
        Some(format!(
            "waiting for all {} controllers in {source} to form a cluster; {}",
            self.listed.len(),
            self.absent()
        ))
    }

    fn of_joiner(&self, member: &Description) -> Option<String> {
        let cluster = member.cluster_id.as_deref().unwrap_or_default();
        if member.leader.is_some() {
            return self
                .not_joined
                .map(|reason| format!("cannot join the controllers of cluster {cluster} yet: {reason}"));
        }
        let mut sentence = format!(
            "waiting to join cluster {cluster}, which {} belongs to: it has no active controller, because most of \
             its controllers are down or have lost their metadata logs",
            name(member)
        );
        let empty: Vec<String> = self.others.iter().filter(|other| other.pristine).map(name).collect();
        if !empty.is_empty() {
            // Writing to a string cannot fail.
            let _ = write!(sentence, "; the log is empty on this node {} and on {}", self.own, empty.join(" and "));
        } else {
            let _ = write!(sentence, "; the log is empty on this node {}", self.own);
        }
        let _ = write!(
            sentence,
            "; {}. Start those that still have their logs. If most logs are lost and have no backup, stop node {} and \
             run `raftsman quorum reform` there, with its properties file",
            self.absent(),
            member.node.node_id
        );
        Some(sentence)
    }

    fn lists_differ(&self, other: &Description) -> bool {
        !self.listed.is_empty() && !other.listed.is_empty() && !self.listed.keys().eq(&other.listed)
    }

    /// Describes which of the initial voters do not respond.
    fn absent(&self) -> String {
        let responds = |address: &String| self.others.iter().any(|other| other.address == *address);
        let listed = self.listed.iter().filter(|(id, _)| **id != self.own);
        let absent: Vec<String> =
            listed.filter(|(_, at)| !responds(at)).map(|(id, at)| format!("node {id} at {at}")).collect();
        match absent.as_slice() {
            [] => "all of them respond".to_owned(),
            [one] => format!("{one} does not respond"),
            several => format!("{} do not respond", several.join(" and ")),
        }
    }
}

/// Formats a controller's node id and address for a message.
pub(super) fn name(controller: &Description) -> String {
    format!("node {} at {}", controller.node.node_id, controller.address)
}

pub(super) fn ids<'a>(ids: impl IntoIterator<Item = &'a BrokerId>) -> String {
    let ids: Vec<String> = ids.into_iter().map(ToString::to_string).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(",") }
}

#[cfg(test)]
mod tests {
    use raftsman_types::DirectoryId;

    use super::*;
    use crate::raft::node::log_report::LogReport;
    use crate::raft::types::QuorumNode;

    fn address(id: i32) -> String {
        format!("host{id}:9093")
    }

    fn other(id: i32) -> Description {
        let node = QuorumNode { node_id: BrokerId(id), directory_id: DirectoryId::ZERO, host: String::new(), port: 0 };
        Description {
            address: address(id),
            raft_id: id as u64,
            node,
            pristine: true,
            lost_log: false,
            cluster_id: None,
            leader: None,
            features: Vec::new(),
            limits: Default::default(),
            log: LogReport::default(),
            listed: [1, 2, 3].map(BrokerId).into(),
        }
    }

    fn member(id: i32) -> Description {
        Description { pristine: false, cluster_id: Some("theirs".to_owned()), ..other(id) }
    }

    fn wait_reason(others: &[Description]) -> WaitReason<'_> {
        WaitReason {
            own: BrokerId(1),
            listed: [1, 2, 3].map(|id| (BrokerId(id), address(id))).into(),
            source: "controller.quorum.voters",
            bootstrap: Vec::new(),
            others,
            promised: None,
            lost_log: None,
            not_joined: None,
        }
    }

    fn says(wait_reason: &WaitReason<'_>, words: &[&str]) {
        let sentence = wait_reason.sentence().unwrap_or_default();
        for word in words {
            assert!(sentence.contains(word), "{word:?} is not in {sentence:?}");
        }
        assert!(!sentence.contains('\n'), "{sentence}");
    }

    #[test]
    fn missing_controllers_are_named() {
        says(&wait_reason(&[]), &["all 3", "node 2 at host2:9093 and node 3 at host3:9093 do not respond"]);
        says(&wait_reason(&[other(2)]), &["node 3 at host3:9093 does not respond"]);
        let promised = WaitReason { promised: Some(("new", 2)), ..wait_reason(&[]) };
        says(&promised, &["promised", "cluster new", "start it again"]);
        let others = [other(2)];
        says(&WaitReason { promised: Some(("new", 2)), ..wait_reason(&others) }, &["all 3", "node 3"]);
    }

    #[test]
    fn bootstrap_servers_without_a_cluster_are_named() {
        let bootstrap = vec!["a:1".to_owned(), "b:2".to_owned()];
        let lost = WaitReason { listed: BTreeMap::new(), bootstrap, ..wait_reason(&[]) };
        says(&lost, &["controller.quorum.bootstrap.servers", "a:1, b:2", "controller.quorum.voters"]);
    }

    #[test]
    fn a_cluster_without_a_leader_is_waited_for_and_what_it_lacks_is_said() {
        let others = [other(2), member(3)];
        says(
            &wait_reason(&others),
            &["cluster theirs", "node 3 at host3:9093 belongs", "node 2 at host2:9093", "backup"],
        );
        let led = [Description { leader: Some((3, member(3).node)), ..member(3) }];
        assert_eq!(wait_reason(&led).sentence(), None, "it joins");
        let rejected = WaitReason { not_joined: Some("no room"), ..wait_reason(&led) };
        says(&rejected, &["cannot join", "theirs", "no room"]);
    }

    #[test]
    fn different_lists_are_shown_side_by_side() {
        let others = [Description { listed: [1, 2, 4].map(BrokerId).into(), ..other(2) }];
        says(&wait_reason(&others), &["controller.quorum.voters", "lists 1,2,3", "node 2 at host2:9093 lists 1,2,4"]);
    }

    #[test]
    fn a_lost_log_is_not_replaced_by_an_empty_one() {
        let others = [other(2)];
        let lost = WaitReason { lost_log: Some("data/orders-0 is there"), ..wait_reason(&others) };
        says(&lost, &["data/orders-0 is there", "node 3 at host3:9093", "A new cluster is never formed"]);
        let others = [Description { lost_log: true, ..other(2) }, other(3)];
        says(&wait_reason(&others), &["node 2 at host2:9093 was in a cluster before"]);
    }
}

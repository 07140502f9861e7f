//! Detects misconfigured `node.id`s by checking which node responds at each address in `controller.quorum.voters`. This
//! module does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_types::BrokerId;

use crate::raft::node::description::Description;
use crate::raft::types::RaftId;

/// Returns an error message if the responses prove that this controller's `node.id` is wrong.
///
/// A node with a wrong `node.id` must neither form nor join a cluster. It would vote under another node's id, from an
/// address at which the other controllers do not expect that id.
pub(super) fn find_node_id_conflict(
    own: (RaftId, BrokerId),
    listed: &BTreeMap<BrokerId, String>,
    responses: &[Description],
) -> Option<String> {
    let (raft_id, node_id) = own;
    let response_for = |id: &BrokerId| responses.iter().find(|response| listed.get(id) == Some(&response.address));
    let is_self = |id: &BrokerId| response_for(id).is_some_and(|response| response.raft_id == raft_id);
    if let Some((id, address)) = listed.iter().find(|(id, _)| **id != node_id && is_self(id)) {
        return Some(format!(
            "this node has node.id {node_id}, but controller.quorum.voters lists its address {address} as node {id}: set \
             node.id={id}, or correct the list"
        ));
    }
    let other = response_for(&node_id).filter(|other| other.raft_id != raft_id && other.node.node_id == node_id)?;
    Some(format!(
        "node.id {node_id} is in use by the controller at {}: give each node a unique node.id, or stop that one",
        other.address
    ))
}

/// Returns the stale voters: those that do not respond, and share their `node.id` with a voter that does. A node that
/// started with another node's `node.id` leaves a stale voter behind when its ID is corrected. A stale voter never
/// votes, but increases the size of a majority.
pub(super) fn stale_voters(voters: &BTreeMap<RaftId, BrokerId>, alive: &BTreeSet<RaftId>) -> BTreeSet<RaftId> {
    let has_live_duplicate = |id: &RaftId, node_id: &BrokerId| {
        voters.iter().any(|(other, n)| other != id && n == node_id && alive.contains(other))
    };
    let stale_voters = voters.iter().filter(|(id, node_id)| !alive.contains(id) && has_live_duplicate(id, node_id));
    stale_voters.map(|(id, _)| *id).collect()
}

/// Returns the voters to remove because they are not in `controller.quorum.voters`. Controllers may have different
/// values for that setting, so a list is used only if it names a majority of the voters. In addition, every controller
/// in the list must be a voter, must respond, and must have the same list. A list that was changed on only some nodes
/// therefore has no effect.
pub(super) fn unlisted(voters: &BTreeMap<RaftId, BrokerId>, responses: &[Description]) -> BTreeSet<RaftId> {
    let votes = |response: &&Description| voters.get(&response.raft_id) == Some(&response.node.node_id);
    let is_agreed = |list: &BTreeSet<BrokerId>| {
        let with_it: BTreeSet<BrokerId> = responses
            .iter()
            .filter(votes)
            .filter(|response| response.listed == *list)
            .map(|response| response.node.node_id)
            .collect();
        2 * list.len() > voters.len() && list.is_subset(&with_it)
    };
    let Some(list) = responses.iter().map(|response| &response.listed).find(|list| is_agreed(list)) else {
        return BTreeSet::new();
    };
    voters.iter().filter(|(_, node_id)| !list.contains(node_id)).map(|(id, _)| *id).collect()
}

/// Returns the nodes that every voter lists in its `controller.quorum.voters`, or an empty set if any voter does not
/// respond.
pub(super) fn listed_by_all(voters: &BTreeSet<RaftId>, responses: &[Description]) -> BTreeSet<BrokerId> {
    let list_of =
        |id: &RaftId| responses.iter().find(|response| response.raft_id == *id).map(|response| response.listed.clone());
    voters.iter().map(|id| list_of(id).unwrap_or_default()).reduce(|all, list| &all & &list).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use raftsman_types::DirectoryId;

    use super::*;
    use crate::raft::node::log_report::LogReport;
    use crate::raft::types::QuorumNode;

    fn listed(ids: &[i32]) -> BTreeMap<BrokerId, String> {
        ids.iter().map(|id| (BrokerId(*id), format!("host{id}:9093"))).collect()
    }

    fn respond(host: i32, raft_id: RaftId, node_id: i32) -> Description {
        let node =
            QuorumNode { node_id: BrokerId(node_id), directory_id: DirectoryId::ZERO, host: String::new(), port: 0 };
        Description {
            address: format!("host{host}:9093"),
            raft_id,
            node,
            pristine: true,
            lost_log: false,
            cluster_id: None,
            leader: None,
            features: Vec::new(),
            limits: Default::default(),
            log: LogReport::default(),
            listed: listed(&[1, 2, 3]).into_keys().collect(),
        }
    }

    #[test]
    fn a_copied_id_is_seen_by_the_node_that_has_it_and_by_no_other() {
        // The third node runs with `node.id` 2 by mistake.
        let responses = [respond(1, 10, 1), respond(2, 20, 2), respond(3, 30, 2)];
        let list = listed(&[1, 2, 3]);
        let wrong = find_node_id_conflict((30, BrokerId(2)), &list, &responses).unwrap();
        assert!(wrong.contains("host3:9093") && wrong.contains("node.id=3"), "{wrong}");
        assert_eq!(find_node_id_conflict((10, BrokerId(1)), &list, &responses), None);
        assert_eq!(find_node_id_conflict((20, BrokerId(2)), &list, &responses), None);
        // The third node may be unable to reach its own address, as with some port mappings. The response of the real
        // node 2 is enough to detect the conflict.
        let wrong = find_node_id_conflict((30, BrokerId(2)), &list, &responses[..2]).unwrap();
        assert!(wrong.contains("node.id 2 is in use") && wrong.contains("host2:9093"), "{wrong}");
        assert_eq!(find_node_id_conflict((30, BrokerId(3)), &list, &responses[..2]), None);
        assert_eq!(
            find_node_id_conflict((30, BrokerId(3)), &listed(&[]), &responses),
            None,
            "there is no list to contradict"
        );
    }

    #[test]
    fn of_two_voters_with_one_node_id_only_a_dead_one_is_stale() {
        let voters = [(10, 1), (20, 2), (25, 2), (30, 3)].map(|(id, node)| (id, BrokerId(node))).into();
        assert_eq!(stale_voters(&voters, &[10, 20, 30].into()), [25].into());
        assert_eq!(stale_voters(&voters, &[10, 30].into()), [].into(), "either may be the right one");
        assert_eq!(stale_voters(&voters, &[10, 20, 25, 30].into()), [].into());
        assert_eq!(stale_voters(&voters, &[20, 25].into()), [].into(), "who is merely away has no namesake");
    }

    #[test]
    fn a_removed_leader_follows_the_lists_of_the_voters() {
        let short: BTreeSet<BrokerId> = listed(&[1, 2]).into_keys().collect();
        let responses =
            [Description { listed: short.clone(), ..respond(1, 10, 1) }, respond(2, 20, 2), respond(3, 30, 3)];
        assert_eq!(listed_by_all(&[10, 20].into(), &responses), short);
        assert_eq!(listed_by_all(&[10, 20].into(), &responses[1..]), [].into());
        assert_eq!(listed_by_all(&[20].into(), &responses).len(), 3);
    }

    #[test]
    fn an_unlisted_voter_loses_its_vote_once_all_lists_agree() {
        let voters = [(10, 1), (20, 2), (30, 3), (40, 4)].map(|(id, node)| (id, BrokerId(node))).into();
        let lists =
            |response: Description, ids: &[i32]| Description { listed: listed(ids).into_keys().collect(), ..response };
        let old = lists(respond(4, 40, 4), &[1, 2, 3, 4]);
        let responses = [respond(1, 10, 1), respond(2, 20, 2), respond(3, 30, 3), old];
        assert_eq!(unlisted(&voters, &responses), [40].into());
        assert_eq!(unlisted(&voters, &responses[..3]), [40].into(), "it may be gone already");
        assert_eq!(unlisted(&voters, &responses[1..]), [].into(), "one may think otherwise");
        let new = [respond(1, 10, 1), respond(2, 20, 2), respond(3, 33, 3)];
        assert_eq!(unlisted(&voters, &new), [].into(), "the new one does not vote yet");
        let alone = lists(respond(1, 10, 1), &[1]);
        assert_eq!(unlisted(&voters, &[alone, respond(2, 20, 2)]), [].into(), "one node's list removes nobody");
        let without_lists = responses.map(|response| lists(response, &[]));
        assert_eq!(unlisted(&voters, &without_lists), [].into());
    }
}

//! Rules about voters and the learners that replace them. This module does no I/O.
//!
//! A node that loses its disk comes back with a new Raft id. While the new id replaces the old id, Raft uses joint
//! consensus: the membership has two voter sets, and the node appears under both ids.

use std::collections::BTreeSet;

use openraft::ChangeMembers;
use raftsman_types::BrokerId;

use crate::raft::types::{Membership, QuorumNode, RaftId};

/// Whether the members for which `counts` is true are a majority of each voter set. There are two sets during a
/// membership change.
pub(in crate::raft) fn is_majority(membership: &Membership, counts: impl Fn(RaftId) -> bool) -> bool {
    let sets = membership.get_joint_config();
    !sets.is_empty() && sets.iter().all(|set| 2 * set.iter().filter(|id| counts(**id)).count() > set.len())
}

fn voters_of(membership: &Membership, node_id: BrokerId) -> BTreeSet<RaftId> {
    membership.voter_ids().filter(|id| membership.get_node(id).is_some_and(|node| node.node_id == node_id)).collect()
}

/// Whether a member should be a voter but is not one yet. A member should be a voter if it is listed in
/// `controller.quorum.voters`, or if its node is a voter under any Raft id.
pub(in crate::raft) fn awaits_promotion(
    membership: &Membership,
    (raft_id, node_id): (RaftId, BrokerId),
    is_listed: bool,
) -> bool {
    let voters = voters_of(membership, node_id);
    let votes = voters.contains(&raft_id) && membership.get_joint_config().iter().all(|set| set.contains(&raft_id));
    (is_listed && !votes) || voters.iter().any(|id| *id != raft_id)
}

/// Decides whether to promote or remove a learner that awaits promotion, and returns the membership change, if any.
/// `alive` holds the members that respond.
pub(in crate::raft) fn change_for_learner(
    membership: &Membership,
    learner: RaftId,
    has_caught_up: bool,
    alive: &BTreeSet<RaftId>,
) -> Option<ChangeMembers<RaftId, QuorumNode>> {
    let replaced = voters_of(membership, membership.get_node(&learner)?.node_id);
    match (alive.contains(&learner), replaced.is_disjoint(alive)) {
        (false, false) => Some(ChangeMembers::RemoveNodes([learner].into())),
        // The learner is alive, and the voter that it replaces (same node, older Raft id) is not. Promote the learner
        // only if a majority is alive to commit the change now. A change left pending would need the learner's
        // acknowledgement later. If the node then restarted with its original disk and Raft id, the learner would be
        // gone and the change could never commit.
        (true, true) if has_caught_up && is_majority(membership, |id| alive.contains(&id)) => {
            let kept = membership.voter_ids().filter(|id| !replaced.contains(id));
            Some(ChangeMembers::ReplaceAllVoters(kept.chain([learner]).collect()))
        }
        _ => None,
    }
}

#[cfg(test)]
pub(in crate::raft) mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Builds a test node whose `node.id` is the last digit of its Raft id.
    pub fn node(id: RaftId) -> QuorumNode {
        QuorumNode { node_id: BrokerId(id as i32 % 10), host: format!("host{id}"), port: 9093, ..QuorumNode::default() }
    }

    pub fn membership(sets: &[&[RaftId]], learners: &[RaftId]) -> Membership {
        let nodes: BTreeMap<_, _> = sets.concat().iter().chain(learners).map(|id| (*id, node(*id))).collect();
        Membership::new(sets.iter().map(|set| set.iter().copied().collect()).collect(), nodes).unwrap()
    }

    #[test]
    fn a_joint_membership_needs_a_majority_of_each_set() {
        let joint = membership(&[&[1, 2, 3], &[1, 2, 13]], &[]);
        for (ids, expected) in [(&[1, 2][..], true), (&[1, 3, 13], true), (&[1, 3], false), (&[1, 13], false)] {
            assert_eq!(is_majority(&joint, |id| ids.contains(&id)), expected, "{ids:?}");
        }
        assert!(!is_majority(&membership(&[], &[]), |_| true));
    }

    #[test]
    fn only_a_running_learner_replaces_a_voter_and_only_a_stopped_one() {
        let members = membership(&[&[1, 2, 3]], &[13]);
        for (alive, has_caught_up, expected) in [
            (&[1, 2, 13][..], true, Some(ChangeMembers::ReplaceAllVoters([1, 2, 13].into()))),
            (&[1, 2, 13], false, None),
            (&[1, 13], true, None),
            (&[1, 2], true, None),
            (&[1, 2, 3, 13], true, None),
            (&[1, 3], true, Some(ChangeMembers::RemoveNodes([13].into()))),
        ] {
            let change = change_for_learner(&members, 13, has_caught_up, &alive.iter().copied().collect());
            assert_eq!(change, expected, "{alive:?}");
        }
    }

    #[test]
    fn a_listed_learner_awaits_promotion_without_a_predecessor() {
        for (sets, is_listed, expected) in [
            (&[&[1][..]][..], true, true),
            (&[&[1]], false, false),
            (&[&[1], &[1, 12]], true, true),
            (&[&[1, 12]], true, false),
            (&[&[1, 2]], false, true),
        ] {
            assert_eq!(awaits_promotion(&membership(sets, &[12]), (12, BrokerId(2)), is_listed), expected, "{sets:?}");
        }
    }
}

use std::collections::BTreeSet;

use raftsman_protocol::messages::consumer_group_heartbeat::TopicPartitions;
use raftsman_types::Uuid;

use crate::groups::consumer_protocol::Partitions;
use crate::groups::state::consumer::{Current, Held, MemberState};

/// The inputs for reconciling a member: its target assignment, and which partitions it and other members own.
#[derive(Debug, Clone, Copy)]
pub(super) struct Goal<'a> {
    /// The member's part of the target assignment.
    pub target: &'a Partitions,
    /// The target assignment's epoch.
    pub epoch: i32,
    /// Partitions that other members own or are still revoking.
    pub taken: &'a BTreeSet<(Uuid, i32)>,
    /// The partitions that the member reports as its own. `None` if the heartbeat omits the list.
    pub owned: Option<&'a [TopicPartitions]>,
}

/// Moves a member one step towards its target assignment, if possible. The member revokes partitions before it gets new
/// ones, and gets only partitions that no other member owns.
pub(super) fn next(member: &Current, goal: Goal<'_>) -> Current {
    match member.state {
        MemberState::Stable if member.epoch == goal.epoch => member.clone(),
        MemberState::Unrevoked if owns_any(goal.owned, &member.revoking) => member.clone(),
        // The member has released the partitions that it was told to revoke. Its epoch therefore advances, even if the
        // target assignment has changed meanwhile and requires it to revoke more.
        MemberState::Unrevoked => advance(member, member.epoch + 1, goal),
        MemberState::Stable | MemberState::Unreleased | MemberState::Unknown => advance(member, member.epoch, goal),
    }
}

fn advance(member: &Current, epoch: i32, goal: Goal<'_>) -> Current {
    let is_wanted = |topic: &Uuid, index: i32| goal.target.get(topic).is_some_and(|target| target.contains(&index));
    let mut assigned = Held::new();
    let mut revoking = Held::new();
    for (topic, partitions) in &member.assigned {
        for (index, since) in partitions {
            let part = if is_wanted(topic, *index) { &mut assigned } else { &mut revoking };
            part.entry(*topic).or_default().insert(*index, *since);
        }
    }
    if !revoking.is_empty() && owns_any(goal.owned, &revoking) {
        return with(member, epoch, MemberState::Unrevoked, assigned, revoking);
    }
    let mut waits = false;
    for (topic, partitions) in goal.target {
        for index in partitions {
            if assigned.get(topic).is_some_and(|held| held.contains_key(index)) {
                continue;
            }
            if goal.taken.contains(&(*topic, *index)) {
                waits = true;
            } else {
                assigned.entry(*topic).or_default().insert(*index, goal.epoch);
            }
        }
    }
    let state = if waits { MemberState::Unreleased } else { MemberState::Stable };
    with(member, goal.epoch, state, assigned, Held::new())
}

fn with(member: &Current, epoch: i32, state: MemberState, assigned: Held, revoking: Held) -> Current {
    let previous_epoch = if epoch == member.epoch { member.previous_epoch } else { member.epoch };
    Current { epoch, previous_epoch, state, assigned, revoking }
}

/// Whether the member still owns any partition in `held`. Assumed true if the heartbeat has no list of partitions.
fn owns_any(owned: Option<&[TopicPartitions]>, held: &Held) -> bool {
    let Some(owned) = owned else { return true };
    let is_held = |topic: &TopicPartitions| {
        held.get(&topic.topic_id).is_some_and(|held| topic.partitions.iter().any(|index| held.contains_key(index)))
    };
    owned.iter().any(is_held)
}

/// Whether the member reports its owned partitions, and all of them are in `held`.
pub(super) fn owns_only(owned: Option<&[TopicPartitions]>, held: &Held) -> bool {
    let is_held = |topic: &TopicPartitions| {
        let held = held.get(&topic.topic_id);
        topic.partitions.iter().all(|index| held.is_some_and(|held| held.contains_key(index)))
    };
    owned.is_some_and(|owned| owned.iter().all(is_held))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: Uuid = Uuid([1; 16]);

    fn held(partitions: &[(i32, i32)]) -> Held {
        if partitions.is_empty() { Held::new() } else { Held::from([(TOPIC, partitions.iter().copied().collect())]) }
    }

    /// Reconciles a member in epoch 5 that owns partitions 0 and 1 one step towards a target assignment of epoch 7.
    fn led(state: MemberState, revoking: &[i32], target: &[i32], taken: &[i32], owned: Option<&[i32]>) -> Current {
        let revoking: Vec<(i32, i32)> = revoking.iter().map(|index| (*index, 4)).collect();
        let member = Current {
            epoch: 5,
            previous_epoch: 4,
            state,
            assigned: held(&[(0, 3), (1, 5)]),
            revoking: held(&revoking),
        };
        let owned = owned.map(|owned| vec![TopicPartitions { topic_id: TOPIC, partitions: owned.to_vec() }]);
        let goal = Goal {
            target: &Partitions::from([(TOPIC, target.iter().copied().collect())]),
            epoch: 7,
            taken: &taken.iter().map(|index| (TOPIC, *index)).collect(),
            owned: owned.as_deref(),
        };
        next(&member, goal)
    }

    #[test]
    fn a_member_gives_up_partitions_before_it_gets_others() {
        use MemberState::{Stable, Unreleased, Unrevoked};
        type Case<'a> = (
            MemberState,
            &'a [i32],
            &'a [i32],
            &'a [i32],
            Option<&'a [i32]>,
            (i32, MemberState, &'a [(i32, i32)], &'a [(i32, i32)]),
        );
        let cases: &[Case<'_>] = &[
            // The member must revoke partition 1, and does not report what it owns.
            (Stable, &[], &[0, 2], &[], None, (5, Unrevoked, &[(0, 3)], &[(1, 5)])),
            // The member has already revoked partition 1.
            (Stable, &[], &[0, 2], &[], Some(&[0]), (7, Stable, &[(0, 3), (2, 7)], &[])),
            // Another member still owns partition 2.
            (Stable, &[], &[0, 1, 2], &[2], None, (7, Unreleased, &[(0, 3), (1, 5)], &[])),
            (Unreleased, &[], &[0, 1, 2], &[], None, (7, Stable, &[(0, 3), (1, 5), (2, 7)], &[])),
            // The member keeps waiting to revoke partition 8 until a heartbeat lists the owned partitions without it.
            (Unrevoked, &[8], &[0, 1], &[], Some(&[0, 1, 8]), (5, Unrevoked, &[(0, 3), (1, 5)], &[(8, 4)])),
            (Unrevoked, &[8], &[0, 1], &[], None, (5, Unrevoked, &[(0, 3), (1, 5)], &[(8, 4)])),
            (Unrevoked, &[8], &[0, 1], &[], Some(&[0, 1]), (7, Stable, &[(0, 3), (1, 5)], &[])),
            // The member has revoked partition 8, but the new target requires revoking partition 1.
            (Unrevoked, &[8], &[0], &[], Some(&[0, 1]), (6, Unrevoked, &[(0, 3)], &[(1, 5)])),
        ];
        for (state, revoking, target, taken, owned, (epoch, next, assigned, still_revoking)) in cases {
            let after = led(*state, revoking, target, taken, *owned);
            let expected = (*epoch, *next, held(assigned), held(still_revoking));
            assert_eq!((after.epoch, after.state, after.assigned, after.revoking), expected, "{state:?} to {target:?}");
        }
    }
}

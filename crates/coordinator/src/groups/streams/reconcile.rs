use crate::groups::state::consumer::MemberState;
use crate::groups::state::streams::{Current, Held, OUTDATED, Role, Task, Tasks};

/// The inputs for reconciling a member: its target assignment, and which tasks it and other members own.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    /// The member's part of the target assignment.
    pub target: &'a Tasks,
    /// The target assignment's epoch.
    pub epoch: i32,
    /// Whether another member owns a task or is still revoking it.
    pub is_taken: &'a dyn Fn(&Task) -> bool,
    /// The tasks that the member reports as owned. `None` if its heartbeat omits them.
    pub owned: Option<&'a Tasks>,
}

/// Moves a member one step towards its target assignment, if possible. The member revokes tasks before it gets new
/// ones. A standby or warm-up task changes its role in one step, because revoking it first would lose in-memory state.
pub(super) fn next(member: &Current, goal: Goal<'_>) -> Current {
    match member.state {
        MemberState::Stable if member.epoch == goal.epoch && member.is_stable() => member.clone(),
        MemberState::Unrevoked if owns_any(goal.owned, &member.revoking) => member.clone(),
        // The revocation is complete, so the member's epoch advances, even if the member has more to revoke.
        MemberState::Unrevoked => advance(member, member.epoch + 1, goal),
        MemberState::Stable | MemberState::Unreleased | MemberState::Unknown => advance(member, member.epoch, goal),
    }
}

fn advance(member: &Current, epoch: i32, goal: Goal<'_>) -> Current {
    let had = member.assigned.clone().into_iter();
    let (mut assigned, revoking): (Held, Held) = had
        .partition(|(task, since)| *since != OUTDATED && continuations(task).any(|next| goal.target.contains(&next)));
    if owns_any(goal.owned, &revoking) {
        return with(member, epoch, MemberState::Unrevoked, assigned, revoking);
    }
    let mut waits = false;
    for task in goal.target {
        if assigned.contains_key(task) {
            continue;
        }
        if (goal.is_taken)(task) {
            waits = true;
        } else {
            for role in [Role::Standby, Role::Warmup] {
                assigned.remove(&Task { role, ..task.clone() });
            }
            assigned.insert(task.clone(), goal.epoch);
        }
    }
    let state = if waits { MemberState::Unreleased } else { MemberState::Stable };
    with(member, goal.epoch, state, assigned, Held::new())
}

/// Returns `task` in each role that its owner can switch to without revoking it, including its current role. A standby
/// or warm-up task can take any role, but an active task can only stay active.
fn continuations(task: &Task) -> impl Iterator<Item = Task> {
    let roles: &[Role] = match task.role {
        Role::Active => &[Role::Active],
        Role::Standby | Role::Warmup => &[Role::Active, Role::Standby, Role::Warmup],
    };
    roles.iter().map(|role| Task { role: *role, ..task.clone() })
}

fn with(member: &Current, epoch: i32, state: MemberState, assigned: Held, revoking: Held) -> Current {
    let previous_epoch = if epoch == member.epoch { member.previous_epoch } else { member.epoch };
    Current { epoch, previous_epoch, state, assigned, revoking, has_kafkas_number: member.has_kafkas_number }
}

/// Whether any task in `held` is among the tasks that the member reports as `owned`. If its heartbeat omits that list
/// (`None`), the member is assumed to own all of `held`.
fn owns_any(owned: Option<&Tasks>, held: &Held) -> bool {
    held.keys().any(|task| owned.is_none_or(|owned| owned.contains(task)))
}

/// Whether the member has reported its tasks (`owned`), and all of them are in `held`. A reported standby or warm-up
/// task may have any role in `held`.
pub(super) fn owns_only(owned: Option<&Tasks>, held: &Held) -> bool {
    owned.is_some_and(|owned| owned.iter().all(|task| continuations(task).any(|next| held.contains_key(&next))))
}

#[cfg(test)]
mod tests {
    use super::Role::{Active, Standby};
    use super::*;

    fn task((role, partition): &(Role, i32)) -> Task {
        Task { role: *role, subtopology: "0".into(), partition: *partition }
    }

    #[test]
    fn a_member_gives_up_tasks_before_it_gets_others() {
        use MemberState::{Stable, Unreleased, Unrevoked};
        type List<'a> = &'a [(Role, i32)];
        type Case<'a> =
            (MemberState, List<'a>, List<'a>, List<'a>, Option<List<'a>>, (i32, MemberState, List<'a>, List<'a>));
        // Each case starts with a member in epoch 5 that owns the active tasks 0 and 1. The target epoch is 7.
        let cases: &[Case<'_>] = &[
            (Stable, &[], &[(Active, 0), (Active, 2)], &[], None, (5, Unrevoked, &[(Active, 0)], &[(Active, 1)])),
            (
                Stable,
                &[],
                &[(Active, 0), (Active, 2)],
                &[],
                Some(&[(Active, 0)]),
                (7, Stable, &[(Active, 0), (Active, 2)], &[]),
            ),
            // The member must revoke active task 1 before it gets task 1 as a standby.
            (Stable, &[], &[(Active, 0), (Standby, 1)], &[], None, (5, Unrevoked, &[(Active, 0)], &[(Active, 1)])),
            // Another member still owns task 2.
            (
                Stable,
                &[],
                &[(Active, 0), (Active, 1), (Active, 2)],
                &[(Active, 2)],
                None,
                (7, Unreleased, &[(Active, 0), (Active, 1)], &[]),
            ),
            // The heartbeat omits the owned tasks, so the revocation of task 8 is not confirmed yet.
            (
                Unrevoked,
                &[(Active, 8)],
                &[(Active, 0), (Active, 1)],
                &[],
                None,
                (5, Unrevoked, &[(Active, 0), (Active, 1)], &[(Active, 8)]),
            ),
            // The member has revoked task 8, but the new target requires revoking task 1.
            (
                Unrevoked,
                &[(Active, 8)],
                &[(Active, 0)],
                &[],
                Some(&[(Active, 0), (Active, 1)]),
                (6, Unrevoked, &[(Active, 0)], &[(Active, 1)]),
            ),
        ];
        let held = |tasks: List<'_>| tasks.iter().map(|at| (task(at), 3)).collect::<Held>();
        for (state, revoking, target, taken, owned, (epoch, next_state, assigned, still_revoking)) in cases {
            let member = Current {
                epoch: 5,
                previous_epoch: 4,
                state: *state,
                assigned: held(&[(Active, 0), (Active, 1)]),
                revoking: held(revoking),
                has_kafkas_number: true,
            };
            let (target, taken): (Tasks, Tasks) = (target.iter().map(task).collect(), taken.iter().map(task).collect());
            let owned: Option<Tasks> = owned.map(|owned| owned.iter().map(task).collect());
            let is_taken = |task: &Task| taken.contains(task);
            let after = next(&member, Goal { target: &target, epoch: 7, is_taken: &is_taken, owned: owned.as_ref() });
            let names = |held: &Held| held.keys().map(|task| (task.role, task.partition)).collect::<Vec<_>>();
            assert_eq!((after.epoch, after.state), (*epoch, *next_state), "{state:?} to {target:?}");
            assert_eq!((names(&after.assigned), names(&after.revoking)), (assigned.to_vec(), still_revoking.to_vec()));
        }
    }
}

//! Handles outdated tasks, which have read a topic that was since deleted. Their positions are meaningless in a new
//! topic of the same name, so the tasks are revoked and then reassigned to start from the beginning.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_protocol::Str;

use super::Draft;
use crate::groups::state::streams::{Current, OUTDATED, Role, StreamsGroup, inputs};
use crate::groups::{Record, State};
use crate::runtime::DeletedTopic;

/// Marks every active task that reads a deleted topic as outdated, and bumps the epoch of its group. Returns the
/// records to write. Only groups for which `is_meant` returns true are affected.
pub(in crate::groups) fn decide_outdated_tasks(
    state: &State,
    deleted: &[DeletedTopic],
    is_meant: &dyn Fn(&Str) -> bool,
) -> Vec<Record> {
    let names: BTreeSet<&Str> = deleted.iter().map(|topic| &topic.name).collect();
    let readers = deleted.iter().flat_map(|topic| state.readers_of(&topic.name)).filter(|(id, _)| is_meant(id));
    let groups: BTreeMap<&Str, &StreamsGroup> =
        readers.filter_map(|(id, stored)| Some((id, stored.streams.as_deref()?))).collect();
    let mut records = Vec::new();
    for (group_id, group) in groups {
        let subtopologies = group.subtopologies().iter().filter(|of| inputs(of).any(|input| names.contains(input)));
        let subtopologies: BTreeSet<&Str> = subtopologies.map(|of| &of.subtopology_id).collect();
        let mut draft = Draft::of(group_id, Some(group));
        for (id, member) in group.members() {
            let Some(before) = member.current.as_deref() else { continue };
            let mut after = Current::clone(before);
            for (task, since) in after.assigned.iter_mut().chain(&mut after.revoking) {
                if task.role == Role::Active && subtopologies.contains(&task.subtopology) {
                    *since = OUTDATED;
                }
            }
            if after != *before {
                draft.set_current(id, after);
            }
        }
        if !draft.records.is_empty() {
            draft.bump_epoch();
        }
        records.extend(draft.records);
    }
    records
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::groups::state::consumer::MemberState;
    use crate::groups::state::streams::{Change, Held, Task, Tasks};

    #[test]
    fn an_outdated_task_of_a_stable_member_is_revoked_and_reassigned() {
        let id = Str::from("a");
        let task = Task { role: Role::Active, subtopology: "0".into(), partition: 0 };
        let tasks = Tasks::from([task.clone()]);
        let mut draft = Draft::of(&"g".into(), None);
        draft.write(Change::Member(id.clone(), Some(Arc::default())));
        draft.write(Change::Target(id.clone(), Some(Arc::new(tasks.clone()))));
        let assigned = Held::from([(task.clone(), OUTDATED)]);
        draft.set_current(&id, Current { epoch: 1, state: MemberState::Stable, assigned, ..Current::default() });
        assert_eq!(draft.group.totals().settled.count(&1), 0);
        draft.reconcile(&id, Some(&tasks));
        assert!(draft.group.member(&id).unwrap().is_revoking());
        draft.reconcile(&id, Some(&Tasks::new()));
        let member = draft.group.member(&id).unwrap();
        assert!(member.is_reconciled_to(1));
        assert_eq!(member.current.as_ref().unwrap().assigned, Held::from([(task, 1)]));
    }
}

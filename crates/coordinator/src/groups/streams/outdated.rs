//! Tasks that have read a topic which was deleted. Their positions mean nothing in a new topic of
//! the same name, so their members give them up, and get them again to start from the beginning.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_protocol::Str;

use super::state::inputs;
use super::{Current, Draft, Member, Role, StreamsGroup};
use crate::groups::{Record, State};
use crate::runtime::DeletedTopic;

/// Marks an outdated task, in the place of the epoch in which its member got it.
pub(super) const OUTDATED: i32 = i32::MAX;

/// Marks the active tasks that read one of these topics, and starts an epoch in their groups.
pub(in crate::groups) fn decide_outdated_tasks(state: &State, deleted: &[DeletedTopic]) -> Vec<Record> {
    let names: BTreeSet<&Str> = deleted.iter().map(|topic| &topic.name).collect();
    let readers = deleted.iter().flat_map(|topic| state.readers_of(&topic.name));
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
            draft.raise_epoch();
        }
        records.extend(draft.records);
    }
    records
}

impl StreamsGroup {
    /// The partitions that a member's outdated tasks read.
    pub(in crate::groups) fn outdated_inputs(&self, member: &Member) -> BTreeSet<(Str, i32)> {
        let held = member.current.iter().flat_map(|current| current.assigned.iter().chain(&current.revoking));
        let mut partitions = BTreeSet::new();
        for (task, _) in held.filter(|(_, since)| **since == OUTDATED) {
            let subtopology = self.subtopologies().iter().filter(|of| of.subtopology_id == task.subtopology);
            partitions.extend(subtopology.flat_map(inputs).map(|topic| (topic.clone(), task.partition)));
        }
        partitions
    }
}

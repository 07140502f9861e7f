//! One generation of a group has one assignment, in which each partition has one owner at most.

use std::collections::BTreeSet;

use raftsman_coordinator::groups::{Change, Current, Record, State};
use raftsman_protocol::Str;
use raftsman_types::Offset;

use super::member_data::assigned;
use crate::simulation::invariants::violation::{Checked, Violation};

const RULE: &str = "no partition has two owners in one generation";

/// `state` is the replayed state before this record.
pub(crate) fn check(state: &State, place: Offset, record: &Record) -> Checked {
    if let Record::Consumer { group, change: Change::Current(member, Some(current)) } = record {
        return check_member(state, place, group, member, current);
    }
    let Record::Group { group, value: Some(value) } = record else { return Ok(()) };
    let mut owned = BTreeSet::new();
    for member in &value.members {
        if let Some(partition) = assigned(&member.assignment).into_iter().find(|partition| !owned.insert(*partition)) {
            let what = format!("{group}: at {place} partition {partition} in generation {}", value.generation);
            return Err(Violation::new(RULE, what));
        }
    }
    let before = state.group(group).and_then(|stored| stored.metadata.as_ref());
    let Some(before) = before.filter(|before| before.generation == value.generation) else { return Ok(()) };
    let given = |members: &[raftsman_protocol::messages::group_metadata_record::MemberMetadata]| {
        let given = members.iter().map(|member| (member.member_id.clone(), member.assignment.clone()));
        given.collect::<BTreeSet<_>>()
    };
    let (before, now) = (given(&before.members), given(&value.members));
    if !before.is_empty() && !now.is_empty() && before != now {
        let what = format!("{group}: at {place} generation {} is assigned anew: {before:?}, {now:?}", value.generation);
        return Err(Violation::new(RULE, what));
    }
    Ok(())
}

/// A member of the new protocol gets only partitions that no other member has (KIP-848).
fn check_member(state: &State, place: Offset, group: &Str, member: &Str, current: &Current) -> Checked {
    let stored = state.group(group).and_then(|stored| stored.consumer.as_ref());
    let others = stored.into_iter().flat_map(|group| group.members()).filter(|(id, _)| *id != member);
    let taken: BTreeSet<_> = others.flat_map(|(_, other)| other.held()).collect();
    match current.held().find(|partition| taken.contains(partition)) {
        Some(partition) => {
            let what = format!("{group}: at {place} {member} gets {partition:?}, which another member has");
            Err(Violation::new("no partition has two owners", what))
        }
        None => Ok(()),
    }
}

//! Generations never fall, and a member of an old generation commits nothing after a newer one is
//! complete. This is checked in the order of the log, which is the order of the coordinators'
//! decisions.

use raftsman_coordinator::groups::{Record, State};
use raftsman_types::Offset;

use super::member_data::generation_of;
use crate::simulation::invariants::violation::{Checked, Violation};

const RULE: &str = "an old generation commits nothing after a newer one was completed";

/// `state` is the replayed state before this record.
pub(crate) fn check(state: &State, place: Offset, record: &Record) -> Checked {
    let completed = |group: &str| state.group(group)?.metadata.as_ref().map(|metadata| metadata.generation);
    match record {
        Record::Offset { group, partition, value: Some(value), .. } => {
            let (generation, completed) = (generation_of(&value.metadata), completed(group));
            if generation.zip(completed).is_some_and(|(generation, completed)| generation < completed) {
                let what = format!(
                    "{group}: at {place} {} for partition {partition} by {}, after generation {completed:?}",
                    value.offset, value.metadata
                );
                return Err(Violation::new(RULE, what));
            }
        }
        Record::Group { group, value: Some(value) } => {
            let completed = completed(group);
            if completed.is_some_and(|completed| value.generation < completed) {
                let what = format!("{group}: at {place} generation {} after {completed:?}", value.generation);
                return Err(Violation::new("generations never fall", what));
            }
        }
        Record::Offset { value: None, .. }
        | Record::Group { value: None, .. }
        | Record::Consumer { .. }
        | Record::Share { .. }
        | Record::Streams { .. } => {}
    }
    Ok(())
}

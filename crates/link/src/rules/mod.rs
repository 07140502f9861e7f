//! The decisions of a link, without I/O or clocks.

pub mod account;
#[cfg(test)]
pub mod account_tests;
pub mod batches;
pub mod copy;
#[cfg(test)]
mod copy_tests;
pub mod group_progress;
pub mod groups;
pub mod pages;
pub mod positions;
pub mod progress;
pub mod promotion;
pub mod topics;

use raftsman_metadata::NoteKind;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_links::{DescribedLink, DescribedMirrorPartition, LinkNote};

/// A note for the link's account. Its kind decides whether it is a problem.
pub fn note(kind: NoteKind, subject: &str, message: &str) -> LinkNote {
    let is_problem = is_left_out(kind, subject)
        || matches!(
            kind,
            NoteKind::SourceGrew | NoteKind::FailedOver | NoteKind::GroupAhead | NoteKind::RewindingGroup
        );
    LinkNote {
        kind: kind.name().into(),
        subject: Str::copy_from(subject),
        message: Str::copy_from(message),
        is_problem,
        topics: Vec::new(),
    }
}

/// Whether the note says that a selected topic, all ACLs or all quotas could not be copied.
pub fn is_omission(note: &LinkNote) -> bool {
    note.is_problem && NoteKind::from_name(&note.kind).is_some_and(|kind| is_left_out(kind, &note.subject))
}

/// Whether all of the source's group coordinators have responded in the round with these notes.
pub fn has_all_groups(notes: &[LinkNote]) -> bool {
    notes.iter().all(|it| it.kind != NoteKind::Unreachable.name())
}

fn is_left_out(kind: NoteKind, subject: &str) -> bool {
    match kind {
        NoteKind::NameTaken | NoteKind::Topic | NoteKind::Permission => true,
        NoteKind::Acl | NoteKind::Quota => subject.is_empty(),
        _ => false,
    }
}

/// The reports for the partitions of a topic.
pub fn reports_of<'a>(link: &'a DescribedLink, topic: &str) -> Option<&'a [DescribedMirrorPartition]> {
    let position = link.topics.binary_search_by(|it| (*it.name).cmp(topic)).ok()?;
    Some(&link.topics[position].partitions)
}

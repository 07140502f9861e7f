//! The decisions of a link, without I/O or clocks.

pub mod batches;
pub mod copy;
#[cfg(test)]
mod copy_tests;
pub mod progress;
pub mod topics;

use raftsman_metadata::NoteKind;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_links::LinkNote;

pub fn note(kind: NoteKind, subject: &str, message: &str) -> LinkNote {
    LinkNote { kind: kind.name().into(), subject: Str::copy_from(subject), message: Str::copy_from(message) }
}

/// Whether the note says that a selected topic, all ACLs or all quotas could not be copied. A name
/// that is taken does not count, because two clusters can follow each other.
pub fn is_omission(note: &LinkNote) -> bool {
    match NoteKind::from_name(&note.kind) {
        Some(NoteKind::Topic | NoteKind::Permission) => true,
        Some(NoteKind::Acl | NoteKind::Quota) => note.subject.is_empty(),
        _ => false,
    }
}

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

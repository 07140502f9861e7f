use raftsman_types::Offset;

use super::{Kind, Limits, SharePartition, Status};

/// Consecutive records that will not be redelivered, and must be written to the group's dead-letter topic (KIP-1191).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeadLetters {
    pub first: Offset,
    pub last: Offset,
    pub deliveries: i16,
    /// Whether a member rejected the records. Otherwise they reached the delivery count limit.
    pub is_rejected: bool,
}

impl SharePartition {
    /// The first range of records that must be written to the dead-letter topic.
    pub fn dead_letters(&self) -> Option<DeadLetters> {
        self.spans.first_of(Kind::Archiving).and_then(|(first, span)| match span.status {
            Status::Archiving { is_rejected } => {
                Some(DeadLetters { first, last: span.last, deliveries: span.deliveries, is_rejected })
            }
            _ => None,
        })
    }

    /// Archives the records up to `last`, after they were written to the dead-letter topic.
    pub fn archive(&mut self, letters: &DeadLetters, last: Offset) {
        self.transition(letters.first, last, &|span| {
            matches!(span.status, Status::Archiving { .. }).then_some(Status::Archived)
        });
        self.advance();
    }
}

/// Returns the status for a record that will not be redelivered: `Archiving` if the group has a dead-letter topic,
/// otherwise `Archived`.
pub(super) fn given_up(limits: &Limits, is_rejected: bool) -> Status {
    if limits.keeps_dead_letters { Status::Archiving { is_rejected } } else { Status::Archived }
}

use std::ops::Range;

use raftsman_types::Offset;

use super::{Kind, Limits, SharePartition, Span, Status};

const MAX_FAILED_RANGES: usize = 32;

/// Consecutive records that will not be redelivered, and must be written to the group's dead-letter topic (KIP-1191).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeadLetters {
    pub first: Offset,
    pub last: Offset,
    pub deliveries: i16,
    /// Whether a member rejected the records. Otherwise they reached the delivery count limit.
    pub is_rejected: bool,
}

/// Records that were rejected or reached the delivery count limit, and were not written to a dead-letter topic. Their
/// offsets are within `first..=last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Abandoned {
    pub records: u64,
    pub first: Offset,
    pub last: Offset,
}

impl Abandoned {
    pub fn add_to(self, sum: &mut Option<Abandoned>) {
        *sum = Some(sum.map_or(self, |sum| Abandoned {
            records: sum.records + self.records,
            first: sum.first.min(self.first),
            last: sum.last.max(self.last),
        }));
    }
}

impl SharePartition {
    /// Returns the records that were abandoned since the last call.
    pub fn take_abandoned(&mut self) -> Option<Abandoned> {
        self.abandoned.take()
    }

    /// Returns the first ranges of records that were released, rejected or timed out since the last call.
    pub fn take_failed_attempts(&mut self) -> Vec<Range<Offset>> {
        std::mem::take(&mut self.failed_attempts)
    }

    /// Like `transition`, for records whose delivery has failed. Records that this call finishes are counted as
    /// abandoned.
    pub(super) fn fail(&mut self, first: Offset, last: Offset, next: &dyn Fn(&Span) -> Option<Status>) {
        let before = self.spans.count(Kind::Finished);
        let acquired = self.acquired_count();
        self.transition(first, last, next);
        if self.acquired_count() < acquired && self.failed_attempts.len() < MAX_FAILED_RANGES {
            self.failed_attempts.push(first.max(self.start)..last + 1);
        }
        let records = self.spans.count(Kind::Finished).abs_diff(before);
        if records > 0 {
            Abandoned { records, first, last }.add_to(&mut self.abandoned);
        }
    }

    /// The number of records that must be written to the dead-letter topic.
    pub fn dead_letter_count(&self) -> i64 {
        self.spans.count(Kind::Archiving)
    }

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
        self.transition(letters.first, last, &archived);
        self.advance();
    }

    /// Archives the records up to `last` without writing them to the dead-letter topic.
    pub fn abandon(&mut self, letters: &DeadLetters, last: Offset) {
        self.fail(letters.first, last, &archived);
        self.advance();
    }
}

fn archived(span: &Span) -> Option<Status> {
    matches!(span.status, Status::Archiving { .. }).then_some(Status::Archived)
}

/// Returns the status for a record that will not be redelivered: `Archiving` if the group has a dead-letter topic,
/// otherwise `Archived`.
pub(super) fn given_up(limits: &Limits, is_rejected: bool) -> Status {
    if limits.keeps_dead_letters { Status::Archiving { is_rejected } } else { Status::Archived }
}

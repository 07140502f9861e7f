//! The delivery state of one partition's records for a share group (KIP-932), kept by the partition leader.
//!
//! From [`start`](SharePartition::start) on, each record is available, acquired by a member, or
//! finished. Records that are in the same state form a *span*. Members acquire available records
//! for a limited time, and then acknowledge them. Nothing is rolled back: an acknowledgement takes
//! effect immediately, and is confirmed when the share coordinator has stored it. A leader that
//! cannot store it drops the whole machine and loads it again.
//!
//! A [`KeptPartition`] tracks which changes the share coordinator still has to store, and restores the state that the
//! previous leader stored.
//!
//! The caller passes the current time as `now`, and must call [`SharePartition::expire`] before any other
//! time-dependent method.

mod acknowledge;
mod acquire;
mod dead_letters;
mod kept;
mod spans;
#[cfg(test)]
mod tests;

use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime, Offset};

pub use acknowledge::{AcknowledgedBatch, Acknowledgement};
pub use acquire::{AcquireRequest, Acquired, BatchRange};
pub use dead_letters::DeadLetters;
use dead_letters::given_up;
pub use kept::KeptPartition;
use spans::{Span, Spans};

use crate::share_state::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, StateBatch};

/// The share group settings that govern record delivery from a share partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The duration of an acquisition lock, unless the member renews it.
    pub lock: Duration,
    /// The maximum number of delivery attempts for a record.
    pub deliveries: i16,
    /// The maximum number of in-flight records, counted from the start offset to the last acquired record.
    pub records: i64,
    /// Whether rejected and undeliverable records are written to a dead-letter topic before they are archived.
    pub keeps_dead_letters: bool,
}

/// One share group's delivery state for one partition: which records are available, acquired or finished.
#[derive(Debug, Clone, PartialEq)]
pub struct SharePartition {
    /// The delivery state of every offset from `start` to `end`.
    spans: Spans,
    start: Offset,
    /// The offset after the last record that was acquired or finished.
    end: Offset,
    /// Acknowledgements below this offset are ignored, because the records were deleted from the log. It is set to the
    /// log start offset whenever that moves past `start`, and is 0 until then.
    log_start: Offset,
    /// Counts the changes that have to be stored.
    changes: u64,
}

/// The delivery state of a record.
#[derive(Debug, Clone, PartialEq)]
enum Status {
    Available,
    Acquired {
        member: Str,
        until: MonotonicTime,
    },
    Acknowledged,
    /// The record will not be redelivered, but is not in the dead-letter topic yet.
    Archiving {
        is_rejected: bool,
    },
    Archived,
}

impl SharePartition {
    /// Restores a share partition from its persisted state. Offsets that no batch covers count as never delivered.
    ///
    /// # Errors
    /// UNKNOWN_SERVER_ERROR if the batches overlap or have an invalid state.
    pub fn load(start: Offset, batches: &[StateBatch], limits: &Limits) -> Result<SharePartition, ErrorCode> {
        let mut loaded = SharePartition { spans: Spans::default(), start, end: start, log_start: 0, changes: 0 };
        for batch in batches.iter().filter(|batch| batch.last >= start) {
            let first = batch.first.max(start);
            if first < loaded.end || batch.last < first {
                return Err(ErrorCode::UnknownServerError);
            }
            let status = match batch.state {
                AVAILABLE => Status::Available,
                ACKNOWLEDGED => Status::Acknowledged,
                ARCHIVING => Status::Archiving { is_rejected: batch.deliveries < limits.deliveries },
                ARCHIVED => Status::Archived,
                _ => return Err(ErrorCode::UnknownServerError),
            };
            if first > loaded.end {
                let together = first - loaded.end;
                let never = Span { last: first - 1, status: Status::Available, deliveries: 0, together };
                loaded.spans.push(loaded.end, never);
            }
            let together = batch.last - first + 1;
            loaded.spans.push(first, Span { last: batch.last, status, deliveries: batch.deliveries, together });
            loaded.end = batch.last + 1;
        }
        loaded.advance();
        Ok(loaded)
    }

    /// Returns the offset of the first record that is neither acknowledged nor archived.
    pub fn start(&self) -> Offset {
        self.start
    }

    /// The offset after the last record that was acquired or finished.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// A number that grows with each change that has to be stored.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The number of acknowledged or archived records from `start` on.
    pub fn finished_count(&self) -> i32 {
        let finished = self.spans.iter().filter(|(_, span)| span.status.is_finished());
        i32::try_from(finished.map(|(first, span)| span.last - first + 1).sum::<i64>()).unwrap_or(i32::MAX)
    }

    /// The state batches to persist. Acquired records are stored as available, without counting the current delivery.
    pub fn batches(&self) -> Vec<StateBatch> {
        let stored = |(first, span): (Offset, &Span)| {
            let (state, deliveries) = match span.status {
                Status::Available => (AVAILABLE, span.deliveries),
                Status::Acquired { .. } => (AVAILABLE, span.deliveries - 1),
                Status::Acknowledged => (ACKNOWLEDGED, span.deliveries),
                Status::Archiving { .. } => (ARCHIVING, span.deliveries),
                Status::Archived => (ARCHIVED, span.deliveries),
            };
            let batch = StateBatch { first, last: span.last, state, deliveries };
            (state != AVAILABLE || deliveries > 0).then_some(batch)
        };
        self.spans.iter().filter_map(stored).collect()
    }

    /// The next offset to acquire; `None` while the limit of in-flight records is reached.
    pub fn next_offset(&self, limits: &Limits) -> Option<Offset> {
        let available = self.spans.iter().find(|(_, span)| span.status == Status::Available).map(|(first, _)| first);
        available.or_else(|| (self.end - self.start < limits.records).then_some(self.end))
    }

    /// When the next lock on a record expires.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        let until = |span: &Span| match span.status {
            Status::Acquired { until, .. } => Some(until),
            _ => None,
        };
        self.spans.iter().filter_map(|(_, span)| until(span)).min()
    }

    /// Releases the records whose acquisition locks have expired.
    pub fn expire(&mut self, now: MonotonicTime, limits: &Limits) {
        if self.next_deadline().is_none_or(|first| first > now) {
            return;
        }
        self.spans.change_all(|span| {
            if matches!(span.status, Status::Acquired { until, .. } if until <= now) {
                span.status = released(span.deliveries, limits);
            }
        });
        self.advance();
        self.changes += 1;
    }

    /// Releases the records of a member that has left or was lost.
    pub fn release(&mut self, member: &str, limits: &Limits) {
        let mut has_changed = false;
        self.spans.change_all(|span| {
            if span.status.is_held_by(member) {
                span.status = released(span.deliveries, limits);
                has_changed = true;
            }
        });
        self.advance();
        self.changes += u64::from(has_changed);
    }

    /// Whether any record between the start and end offsets is available for acquisition.
    pub fn has_available(&self) -> bool {
        self.spans.iter().any(|(_, span)| span.status == Status::Available)
    }

    /// Whether any member holds records.
    pub fn is_held(&self) -> bool {
        self.next_deadline().is_some()
    }

    /// Drops the records before the log's new start.
    pub fn trim(&mut self, log_start: Offset) {
        if log_start > self.start {
            self.spans.remove_before(log_start);
            self.start = log_start;
            self.log_start = log_start;
            self.end = self.end.max(log_start);
            self.advance();
            self.changes += 1;
        }
    }

    /// Advances the start offset past acknowledged and archived records.
    fn advance(&mut self) {
        while let Some((_, last)) = self.spans.first().filter(|(span, _)| span.status.is_finished()) {
            self.spans.remove_before(last + 1);
            self.start = last + 1;
        }
    }
}

impl Status {
    fn is_finished(&self) -> bool {
        matches!(self, Status::Acknowledged | Status::Archived)
    }

    fn is_held_by(&self, by: &str) -> bool {
        matches!(self, Status::Acquired { member, .. } if *member == *by)
    }
}

/// The status of a record that a member has released.
fn released(deliveries: i16, limits: &Limits) -> Status {
    if deliveries >= limits.deliveries { given_up(limits, false) } else { Status::Available }
}

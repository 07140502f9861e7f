//! The delivery state of one partition's records for a share group (KIP-932), kept by the partition leader.
//!
//! From [`start`](SharePartition::start) on, each record is available, acquired by a member, waiting, or finished.
//! Records that are in the same state form a *span*. Members acquire available records for a limited time, and then
//! acknowledge them. Nothing is rolled back: an acknowledgement takes effect immediately, and is confirmed when the
//! share coordinator has stored it. If that write fails, the leader drops the share partition and reloads it from the
//! share coordinator.
//!
//! A record can wait for three things: its retry backoff (module `backoff`), its due time, or an earlier record with
//! the same key (both in module `inspect`). Neither waiting nor finished records count towards the in-flight limit, so
//! one unfinished record does not stall the partition. Waiting records have a separate limit.
//!
//! A [`KeptPartition`] tracks which changes the share coordinator still has to store, and restores the state that the
//! previous leader stored.
//!
//! The caller passes the current time as `now`, and must call [`SharePartition::expire`] before any other
//! time-dependent method. If the topic has a delivery delay, the caller must also call
//! [`SharePartition::set_wall_time`] first.

mod acknowledge;
mod acquire;
mod backlog;
mod backoff;
mod census;
mod dead_letters;
mod inspect;
mod kept;
mod keys;
mod release;
mod spans;
#[cfg(test)]
mod tests;
mod waiting;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime, Offset, WallTime};

pub use acknowledge::{AcknowledgedBatch, Acknowledgement};
pub use acquire::{AcquireRequest, Acquired, BatchRange};
pub use backlog::{DueRecord, OffsetRanges, OldestDueSearch};
use backoff::released;
pub use census::{Census, Counted};
use dead_letters::given_up;
pub use dead_letters::{Abandoned, DeadLetters};
pub use inspect::{DeliveryRules, InspectedRecords, Inspection};
pub use kept::{KeptPartition, LeaderLog, StoredPosition};
use keys::KeyQueues;
pub use release::SessionEnd;
use spans::{Kind, Span, Spans, Status};
pub use waiting::{Readiness, WaitingSummary};

use crate::share_state::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, StateBatch};

/// The leader stops reading ahead at this many records that are neither acknowledged nor archived. The limit keeps the
/// partition's stored state, one ShareSnapshot record, within 1 MiB. In the worst case, each such record adds 40 bytes:
/// one state batch for itself, and one for the finished range after it.
const MAX_UNFINISHED: i64 = 24_000;

/// The share group settings that govern record delivery from a share partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The duration of an acquisition lock, unless the member renews it.
    pub lock: Duration,
    /// The maximum number of delivery attempts for a record.
    pub deliveries: i16,
    /// The maximum number of in-flight records. A record is in flight if it was read and is neither waiting nor
    /// finished.
    pub records: i64,
    /// Whether rejected and undeliverable records are written to a dead-letter topic before they are archived.
    pub keeps_dead_letters: bool,
    /// The leader stops reading ahead when this many records are waiting. A record waits if it was read, but a delivery
    /// delay, a retry backoff or an earlier record with the same key holds it back.
    pub waiting: i64,
    /// The wait before a record's second delivery. It doubles with each attempt, up to `max_backoff`.
    pub backoff: Duration,
    pub max_backoff: Duration,
}

impl Limits {
    /// The defaults of the group settings.
    pub const DEFAULT: Limits = Limits {
        lock: Duration::from_secs(30),
        deliveries: 5,
        records: 2_000,
        keeps_dead_letters: false,
        waiting: 10_000,
        backoff: Duration::ZERO,
        max_backoff: Duration::from_secs(300),
    };
}

/// A share group's delivery state in one partition: which records are available, acquired, waiting or finished.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SharePartition {
    /// The delivery state of every offset from `start` to `end`.
    spans: Spans,
    start: Offset,
    /// The offset after the last record whose delivery state is tracked. See [`SharePartition::end`].
    end: Offset,
    /// Acknowledgements below this offset are ignored, because the records were deleted from the log. Initially 0, and
    /// set to the log start offset whenever the log start offset passes `start`.
    log_start: Offset,
    /// The number of changes since loading that the share coordinator must persist, including those already persisted.
    changes: u64,
    /// The changes that the share coordinator has not confirmed yet, oldest first.
    unstored: VecDeque<ChangedRange>,
    rules: DeliveryRules,
    /// The offset up to which the leader has read the unfinished records to check their due times and keys (`rules`).
    inspected: Offset,
    keys: KeyQueues,
    /// The maximum number of records that each member may acquire in its next fetch, if delivery is ordered by key.
    allowances: BTreeMap<Str, i64>,
    wall: WallTime,
    /// A delayed record must not be delivered before its due time. This is the latest due time among the records
    /// already treated as due. If the wall clock is set back before it, the records' due times are checked again.
    latest_due: Option<WallTime>,
    /// Whether the clock went back behind the due time of an acquired record.
    holds_early_records: bool,
    /// For each record, how often a member closed its session while this was the first record that the member held.
    returns: BTreeMap<Offset, u8>,
    /// See [`WaitingSummary::removed`].
    removed: u64,
    abandoned: Option<Abandoned>,
    failed_attempts: Vec<Range<Offset>>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct ChangedRange {
    first: Offset,
    last: Offset,
    is_finished: bool,
}

impl SharePartition {
    /// Restores a share partition from its persisted state. Offsets that no batch covers count as never delivered.
    ///
    /// # Errors
    /// UNKNOWN_SERVER_ERROR if the batches overlap or have an invalid state.
    pub fn load(start: Offset, batches: &[StateBatch], limits: &Limits) -> Result<SharePartition, ErrorCode> {
        let mut loaded = SharePartition { start, end: start, ..SharePartition::default() };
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
            loaded.extend_to(first - 1);
            let together = batch.last - first + 1;
            loaded.spans.set(first, Span { last: batch.last, status, deliveries: batch.deliveries, together });
            loaded.end = batch.last + 1;
        }
        loaded.advance();
        Ok(loaded)
    }

    /// Returns the offset of the first record that is neither acknowledged nor archived.
    pub fn start(&self) -> Offset {
        self.start
    }

    /// The offset after the last record whose delivery state is tracked. Tracking starts when a record is acquired,
    /// finished, or read ahead to learn its due time or key.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Returns a counter that is incremented for each change that the share coordinator must persist.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The number of acknowledged or archived records from `start` on.
    pub fn finished_count(&self) -> i32 {
        i32::try_from(self.spans.count(Kind::Finished)).unwrap_or(i32::MAX)
    }

    /// Returns the state batches that the share coordinator would have after persisting all changes.
    #[cfg(test)]
    pub(crate) fn batches(&self) -> Vec<StateBatch> {
        self.spans.overlapping(self.start..=self.end).filter_map(kept::state_batch).collect()
    }

    /// The next offset that a member may acquire. `None` while a limit is reached. With delayed or key-ordered
    /// delivery, also `None` until the leader has read the next records to learn their due times or keys.
    pub fn next_offset(&self, limits: &Limits) -> Option<Offset> {
        let available = self.spans.first_of(Kind::Available).map(|(first, _)| first);
        let next = available.or_else(|| (self.capacity(limits) > 0).then_some(self.end))?;
        (next < self.acquirable_end() && self.free_locks(limits) > 0).then_some(next)
    }

    /// Releases the records whose acquisition locks have expired. Makes records available whose backoff has ended.
    pub fn expire(&mut self, now: MonotonicTime, limits: &Limits) {
        for kind in [Kind::Acquired, Kind::Backoff] {
            while let Some((first, span)) = self.spans.first_of(kind)
                && let Some(deadline) = span.status.deadline().filter(|deadline| *deadline <= now)
            {
                let status = if kind == Kind::Acquired { released(deadline, span, limits) } else { Status::Available };
                self.fail(first, span.last, &|_| Some(status.clone()));
                self.advance();
            }
        }
    }

    /// The number of records that members hold.
    pub fn acquired_count(&self) -> i64 {
        self.spans.count(Kind::Acquired)
    }

    /// Whether any member holds records.
    pub fn is_held(&self) -> bool {
        self.spans.count(Kind::Acquired) > 0
    }

    /// Whether a delivery delay, ordering by key or a retry backoff is configured, so that records can be waiting.
    /// Such a share partition is a *queue*.
    pub fn may_wait(&self, limits: &Limits) -> bool {
        self.rules.needs_inspection() || !limits.backoff.is_zero()
    }

    /// Drops the delivery state of the records below the new log start offset.
    pub fn trim(&mut self, log_start: Offset, is_queue: bool) {
        if log_start > self.start {
            self.extend_to(log_start - 1);
            let waiting = self.waiting_count() + self.spans.count(Kind::Archiving);
            let available = self.spans.count(Kind::Available);
            self.spans.clear(self.start, log_start - 1);
            self.removed += waiting.abs_diff(self.waiting_count() + self.spans.count(Kind::Archiving));
            if is_queue {
                self.removed += available.abs_diff(self.spans.count(Kind::Available));
            }
            self.record_change(ChangedRange { first: self.start, last: log_start - 1, is_finished: true });
            self.start = log_start;
            self.log_start = log_start;
            self.advance();
        }
    }

    /// The last offset that fits within [`MAX_UNFINISHED`]. A large batch may exceed the other limits, but not this one.
    fn last_trackable_offset(&self) -> Offset {
        self.end + (MAX_UNFINISHED - self.unfinished_count()).max(0) - 1
    }

    /// How many more records the leader may read beyond `end` without exceeding the limits.
    fn capacity(&self, limits: &Limits) -> i64 {
        let waiting = self.waiting_count();
        if waiting >= limits.waiting {
            0
        } else {
            (limits.records + waiting).min(MAX_UNFINISHED) - self.unfinished_count()
        }
    }

    /// Returns how many more records members may acquire under the in-flight limit. Without a delivery delay, ordering
    /// by key or a retry backoff ([`may_wait`](Self::may_wait) is false), returns `i64::MAX`. In that case,
    /// [`capacity`](Self::capacity) already enforces the limit when records are read.
    fn free_locks(&self, limits: &Limits) -> i64 {
        if self.may_wait(limits) { limits.records - self.spans.count(Kind::Acquired) } else { i64::MAX }
    }

    fn unfinished_count(&self) -> i64 {
        self.end - self.start - self.spans.count(Kind::Finished)
    }

    /// Members may acquire only offsets below this one.
    fn acquirable_end(&self) -> Offset {
        if self.rules.needs_inspection() { self.inspected } else { Offset::MAX }
    }

    /// Adds the offsets from `end` to `last` as available.
    fn extend_to(&mut self, last: Offset) {
        if last >= self.end {
            self.spans.set(self.end, Span::undelivered(last));
            self.end = last + 1;
        }
    }

    /// Calls `next` for each span (a run of records in the same state) within `from..=to`. If `next` returns a status,
    /// the span gets that status.
    fn transition(&mut self, from: Offset, to: Offset, next: &dyn Fn(&Span) -> Option<Status>) {
        let mut first = from.max(self.start);
        while first <= to
            && let Some((_, span)) = self.spans.at(first)
        {
            let last = span.last.min(to);
            let span = Span { last, ..span.clone() };
            if let Some(status) = next(&span) {
                let is_acquired = |status: &Status| matches!(status, Status::Acquired { .. });
                if status.is_finished() || is_acquired(&span.status) && !is_acquired(&status) {
                    self.record_change(ChangedRange { first, last, is_finished: status.is_finished() });
                }
                let is_available = status == Status::Available;
                self.spans.set(first, Span { status, ..span });
                if is_available {
                    self.block_behind_keys(first, last);
                }
            }
            first = last + 1;
        }
    }

    fn record_change(&mut self, range: ChangedRange) {
        self.changes += 1;
        self.unstored.push_back(range);
    }

    /// Advances the start offset past acknowledged and archived records.
    fn advance(&mut self) {
        if let Some((first, &Span { last, .. })) =
            self.spans.at(self.start).filter(|(_, span)| span.status.is_finished())
        {
            self.spans.clear(first, last);
            self.start = last + 1;
        }
    }
}

use raftsman_protocol::Str;
use raftsman_types::{MonotonicTime, Offset};

use super::spans::Span;
use super::{Limits, SharePartition, Status};

/// Keeps a share fetch from reading mostly records that it cannot acquire. In one log read, the unavailable offsets may
/// outnumber the available ones by at most this many.
const MAX_SKIPPED_OFFSETS: i64 = 16;

/// A batch that was read from the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchRange {
    pub first: Offset,
    pub last: Offset,
    /// Whether members may see the batch. Aborted batches are hidden from `read_committed` groups.
    pub is_visible: bool,
}

/// What a member wants to acquire.
#[derive(Debug, Clone, Copy)]
pub struct AcquireRequest<'a> {
    pub member: &'a Str,
    pub max_records: i64,
    /// Whether `max_records` is a hard limit. If not, the last batch is acquired in full even if it exceeds the limit.
    pub is_strict: bool,
    /// The approximate number of records in each [`Acquired`] range.
    pub batch_size: i64,
}

/// A range of records that a member has acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acquired {
    pub first: Offset,
    pub last: Offset,
    pub deliveries: i16,
}

/// The records that a member has acquired so far in one fetch.
struct Acquisition {
    records: Vec<Acquired>,
    count: i64,
    /// How many more records the member may acquire. Set once the fetch includes a possible poison record.
    left: Option<i64>,
}

impl SharePartition {
    /// Returns how many offsets to read, starting at [`next_offset`](Self::next_offset), to acquire up to `max_records`
    /// records within the limits. The range ends before a long run of unavailable offsets, which would be wasteful to
    /// read. The next fetch gets the records after that run.
    pub fn offsets_to_read(&self, limits: &Limits, max_records: i64) -> i64 {
        let Some(from) = self.next_offset(limits) else { return 0 };
        let mut left = max_records;
        let mut available = 0;
        let mut end = from;
        let is_near = |next: Offset, available: i64| next - from - available <= available + MAX_SKIPPED_OFFSETS;
        for (first, span) in self.spans.iter().filter(|(_, span)| span.status == Status::Available) {
            if !is_near(first, available) {
                return end - from;
            }
            left = left.min(redelivery_batch_limit(limits.deliveries, span.deliveries, span.together).unwrap_or(left));
            let count = left.min(span.last - first + 1);
            left -= count;
            available += count;
            end = first + count;
            if left == 0 {
                break;
            }
        }
        let new = left.min(limits.records - (self.end - self.start));
        if new > 0 && is_near(self.end, available) { self.end + new - from } else { end - from }
    }

    /// Acquires the available records of the given batches for a member. The batches were read starting at offset
    /// `from`. Offsets between the batches no longer have records, so they are archived.
    pub fn acquire(
        &mut self,
        now: MonotonicTime,
        limits: &Limits,
        request: AcquireRequest<'_>,
        from: Offset,
        found: &[BatchRange],
    ) -> Vec<Acquired> {
        let mut taken = Acquisition { records: Vec::new(), count: 0, left: None };
        let status = Status::Acquired { member: request.member.clone(), until: now + limits.lock };
        let mut next = from.max(self.start);
        for batch in found.iter().filter(|batch| batch.last >= from) {
            if batch.last < next {
                continue;
            }
            self.finish_unseen(next, batch.first - 1);
            let first = batch.first.max(next);
            next = batch.last + 1;
            if !batch.is_visible {
                self.finish_unseen(first, batch.last);
                continue;
            }
            if taken.left == Some(0) || taken.count >= request.max_records {
                break;
            }
            self.take_again(first, batch.last, limits, request, &status, &mut taken);
            self.take_new(first, batch.last, limits, request, &status, &mut taken);
        }
        for new in taken.records.iter().filter(|acquired| acquired.deliveries == 1) {
            self.spans.change(new.first..=new.last, |span| span.together = new.last - new.first + 1);
        }
        self.advance();
        taken.records
    }

    /// Acquires records of one batch that were delivered before.
    fn take_again(
        &mut self,
        first: Offset,
        last: Offset,
        limits: &Limits,
        request: AcquireRequest<'_>,
        status: &Status,
        taken: &mut Acquisition,
    ) {
        let available: Vec<(Offset, Offset, i16, i64)> = self
            .spans
            .within(first..=last)
            .filter(|(_, _, span)| span.status == Status::Available)
            .map(|(first, last, span)| (first, last, span.deliveries, span.together))
            .collect();
        for (first, last, before, together) in available {
            let few = redelivery_batch_limit(limits.deliveries, before, together);
            if few == Some(1) && taken.count > 0 {
                taken.left = Some(0);
            }
            taken.left = taken.left.or(few);
            let remaining = if request.is_strict { request.max_records - taken.count } else { i64::MAX };
            let last = last.min(first.saturating_add(remaining.min(taken.left.unwrap_or(i64::MAX)) - 1));
            if last < first {
                return;
            }
            let deliveries = before.saturating_add(1);
            self.spans.change(first..=last, |span| {
                span.status = status.clone();
                span.deliveries = deliveries;
            });
            taken.add(Acquired { first, last, deliveries }, request.batch_size);
            taken.left = taken.left.map(|left| left - (last - first + 1));
        }
    }

    /// Acquires records of one batch that were never delivered.
    fn take_new(
        &mut self,
        first: Offset,
        last: Offset,
        limits: &Limits,
        request: AcquireRequest<'_>,
        status: &Status,
        taken: &mut Acquisition,
    ) {
        let first = first.max(self.end);
        let remaining = if request.is_strict { request.max_records - taken.count } else { i64::MAX };
        let last = last.min(first.saturating_add(remaining - 1));
        if taken.left.is_none() && first == self.end && first <= last && self.end - self.start < limits.records {
            self.spans.push(first, Span { last, status: status.clone(), deliveries: 1, together: last - first + 1 });
            self.end = last + 1;
            taken.add(Acquired { first, last, deliveries: 1 }, request.batch_size);
        }
    }

    /// Archives offsets that have no record, or whose records members may not see.
    fn finish_unseen(&mut self, first: Offset, last: Offset) {
        let first = first.max(self.start);
        if first > last {
            return;
        }
        let mut has_changed = false;
        self.spans.change(first..=last.min(self.end - 1), |span| {
            if span.status == Status::Available {
                span.status = Status::Archived;
                has_changed = true;
            }
        });
        if last >= self.end && first <= self.end {
            let together = last - self.end + 1;
            self.spans.push(self.end, Span { last, status: Status::Archived, deliveries: 0, together });
            self.end = last + 1;
            has_changed = true;
        }
        self.changes += u64::from(has_changed);
    }
}

/// Returns how many records may be redelivered together, or `None` if the delivery count is too low for a limit. The
/// limit shrinks with each attempt in order to isolate a poison record, down to one record in the last attempt.
fn redelivery_batch_limit(limit: i16, deliveries: i16, together: i64) -> Option<i64> {
    let suspicious = 2.max((limit + 1) / 2);
    if limit > 2 && deliveries == limit - 1 {
        Some(1)
    } else if deliveries >= suspicious {
        Some((together >> (deliveries - suspicious + 1).min(62)).max(1))
    } else {
        None
    }
}

impl Acquisition {
    /// Adds newly acquired records. They are merged into the last range if they are adjacent to it, have the same
    /// delivery count, and that range has not reached `batch_size`.
    fn add(&mut self, new: Acquired, batch_size: i64) {
        self.count += new.last - new.first + 1;
        match self.records.last_mut() {
            Some(last)
                if last.last + 1 == new.first
                    && last.deliveries == new.deliveries
                    && last.last - last.first + 1 < batch_size =>
            {
                last.last = new.last;
            }
            _ => self.records.push(new),
        }
    }
}

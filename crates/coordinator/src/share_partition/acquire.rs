use raftsman_protocol::Str;
use raftsman_types::{MonotonicTime, Offset};

use super::{Kind, Limits, SharePartition, Span, Status};

/// In one log read, the unavailable offsets may outnumber the available offsets by at most this many. The limit keeps a
/// share fetch from reading mostly records that it cannot acquire.
const MAX_SKIPPED_OFFSETS: i64 = 16;
/// The maximum number of records in a member's first fetch if `share.delivery.order` is `key`. The limit then grows by
/// one with each record that the member acquires. Starting low keeps the first member from locking all keys before the
/// others have joined.
const FIRST_ALLOWANCE: i64 = 8;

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
    /// How many more records this fetch may acquire. `None` until the fetch includes a suspected poison record (see
    /// `redelivery_batch_limit`).
    left: Option<i64>,
}

impl SharePartition {
    /// Returns `request` with `max_records` lowered to what the member may acquire. If `share.delivery.order` is `key`,
    /// a member gets at most an equal share of the available and acquired records. Otherwise one member could hold a
    /// record of every key and leave the others idle. In a queue, `max_records` is always a hard limit.
    pub fn limit_request<'a>(&mut self, limits: &Limits, request: AcquireRequest<'a>) -> AcquireRequest<'a> {
        let max_records = request.max_records.min(self.free_locks(limits));
        if !self.rules.is_ordered {
            return AcquireRequest { max_records, is_strict: request.is_strict || self.may_wait(limits), ..request };
        }
        let allowance = *self.allowances.entry(request.member.detached()).or_insert(FIRST_ALLOWANCE);
        let deliverable = self.spans.count(Kind::Available) + self.spans.count(Kind::Acquired);
        let share = (deliverable.min(limits.records) / self.allowances.len() as i64).max(1);
        AcquireRequest { max_records: max_records.min(allowance).min(share), is_strict: true, ..request }
    }

    /// Returns how many offsets a fetch should read, starting at [`next_offset`](Self::next_offset). The range covers
    /// up to `max_records` records that can be acquired within `limits`. It ends before a long run of unavailable
    /// offsets, which would be wasteful to read. The next fetch gets the records after that run.
    pub fn offsets_to_read(&self, limits: &Limits, max_records: i64) -> i64 {
        let Some(from) = self.next_offset(limits) else { return 0 };
        let mut left = max_records;
        let mut available = 0;
        let mut end = from;
        let is_near = |next: Offset, available: i64| next - from - available <= available + MAX_SKIPPED_OFFSETS;
        for (first, span) in self.spans.of_kind(Kind::Available) {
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
        let new = left.min(self.capacity(limits)).min(self.acquirable_end() - self.end);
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
        let request = self.limit_request(limits, request);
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
            let last = batch.last.min(self.acquirable_end() - 1);
            self.take_available(first, last, limits, request, &status, &mut taken);
            self.take_new(first, last, limits, request, &mut taken);
        }
        for &Acquired { first, last, deliveries } in taken.records.iter().filter(|acquired| acquired.deliveries == 1) {
            self.spans.set(first, Span { last, status: status.clone(), deliveries, together: last - first + 1 });
        }
        if let Some(allowance) = self.allowances.get_mut(request.member) {
            *allowance = allowance.saturating_add(taken.count);
        }
        self.advance();
        taken.records
    }

    /// Acquires the available records in `from..=to` whose delivery state is already tracked in `self.spans`, such as
    /// records that await redelivery. `take_new` acquires the untracked records.
    fn take_available(
        &mut self,
        mut from: Offset,
        to: Offset,
        limits: &Limits,
        request: AcquireRequest<'_>,
        status: &Status,
        taken: &mut Acquisition,
    ) {
        while let Some((first, &Span { last, deliveries: before, together, .. })) = self.spans.available_from(from)
            && first <= to
        {
            let few = redelivery_batch_limit(limits.deliveries, before, together);
            if few == Some(1) && taken.count > 0 {
                taken.left = Some(0);
            }
            taken.left = taken.left.or(few);
            let remaining = if request.is_strict { request.max_records - taken.count } else { i64::MAX };
            let last = last.min(to).min(first.saturating_add(remaining.min(taken.left.unwrap_or(i64::MAX)) - 1));
            if last < first {
                return;
            }
            let deliveries = before.saturating_add(1);
            self.spans.set(first, Span { last, status: status.clone(), deliveries, together });
            from = last + 1;
            taken.add(Acquired { first, last, deliveries }, request.batch_size);
            taken.left = taken.left.map(|left| left - (last - first + 1));
        }
    }

    /// Acquires the records in `first..=last` whose delivery state is not tracked yet: those at or after `self.end`.
    /// `acquire` adds them to `self.spans` once it has processed all batches.
    fn take_new(
        &mut self,
        first: Offset,
        last: Offset,
        limits: &Limits,
        request: AcquireRequest<'_>,
        taken: &mut Acquisition,
    ) {
        let first = first.max(self.end);
        let remaining = if request.is_strict { request.max_records - taken.count } else { i64::MAX };
        let last = last.min(first.saturating_add(remaining - 1)).min(self.last_trackable_offset());
        if taken.left.is_none() && first == self.end && first <= last && self.capacity(limits) > 0 {
            self.end = last + 1;
            taken.add(Acquired { first, last, deliveries: 1 }, request.batch_size);
        }
    }

    /// Archives offsets that have no record, or whose records members may not see.
    pub(super) fn finish_unseen(&mut self, first: Offset, last: Offset) {
        let first = first.max(self.start);
        if first > last {
            return;
        }
        if first <= self.end {
            self.extend_to(last);
        }
        self.transition(first, last, &|span| {
            (span.status == Status::Available || span.status.is_waiting()).then_some(Status::Archived)
        });
    }
}

/// Returns how many records may be redelivered together after `deliveries` attempts, or `None` if there is no limit
/// yet. To isolate a poison record, the number shrinks with each attempt, down to one record in the last attempt.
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

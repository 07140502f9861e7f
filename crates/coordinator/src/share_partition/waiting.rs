//! Reports a share partition's waiting records, and when members should fetch again.

use std::ops::Range;
use std::time::Duration;

use raftsman_protocol::messages::describe_share_group_offsets::HeldRecords;
use raftsman_types::{MonotonicTime, Offset, WallTime};

use super::{Kind, Limits, MAX_UNFINISHED, SharePartition, Status};

/// How often a waiting fetch polls for changes that do not wake it: a jump of the wall clock, a changed delivery delay,
/// or a raised limit.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Statistics about the records of a share partition that cannot be delivered yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WaitingSummary {
    /// The number of records that wait for their retry backoff to end.
    pub backoff: i64,
    /// The number of records that wait for their due time (`delivery.delay.ms`).
    pub delayed: i64,
    /// The number of records that wait for an earlier record with the same key.
    pub blocked: i64,
    /// When the next backoff or delay ends.
    pub next_due: Option<WallTime>,
    /// The offset of the record that blocks the most later records, which wait for it because they have the same key.
    /// If no record is blocked but `is_limit_reached` is set, this is the offset of the first waiting record.
    pub blocking_offset: Option<Offset>,
    /// Whether the limit on records that cannot be delivered yet is reached. The leader then stops reading further in
    /// the log for deliverable records.
    pub is_limit_reached: bool,
    /// The number of waiting records that were deleted from the log since the leader loaded the share partition.
    /// In a queue, all deleted offsets count unless they were acquired or finished.
    pub removed: u64,
}

/// A snapshot of what members could acquire, and how soon. Snapshots from before and after a change are compared to
/// decide whether to wake waiting fetches.
#[derive(Debug, Clone, Copy)]
pub struct Readiness {
    acquirable: Option<Offset>,
    can_read_ahead: bool,
    wait: Duration,
}

impl Readiness {
    /// Whether to wake the waiting ShareFetch requests after the share partition has changed from `before` to `self`.
    /// True if they may now get records, or if a retry backoff or delivery delay now ends sooner.
    pub fn improves_on(self, before: Readiness) -> bool {
        self.acquirable.is_some() && self.acquirable != before.acquirable
            || self.can_read_ahead && !before.can_read_ahead
            || self.wait < before.wait
    }
}

impl SharePartition {
    pub fn readiness(&self, now: MonotonicTime, limits: &Limits) -> Readiness {
        Readiness {
            acquirable: self.next_offset(limits).filter(|offset| *offset < self.end),
            can_read_ahead: match self.rules.needs_inspection() {
                true => self.next_to_inspect(limits).is_some(),
                false => self.capacity(limits) > 0,
            },
            wait: self.shortest_wait(now, self.wall).unwrap_or(Duration::MAX),
        }
    }

    /// How long a member that found no records may wait before it fetches again, unless it is woken.
    pub fn next_wake_up(&self, now: MonotonicTime, limits: &Limits) -> Option<Duration> {
        // With a delivery delay, count available records as well as delayed ones. If the wall clock jumps back, an
        // available record may no longer be due, but it stays `Available` until its due time is next checked.
        let timed = self.spans.count(Kind::Delayed) + self.spans.count(Kind::Available);
        let must_recheck = self.rules.delay_ms.is_some() && timed > 0 || self.is_limit_reached(limits);
        let recheck = must_recheck.then_some(RECHECK_INTERVAL);
        [self.until_deadline(Kind::Acquired, now), self.shortest_wait(now, self.wall), recheck]
            .into_iter()
            .flatten()
            .min()
    }

    pub fn waiting_count(&self) -> i64 {
        self.spans.count(Kind::Backoff) + self.spans.count(Kind::Delayed) + self.spans.count(Kind::Blocked)
    }

    /// The number of records that the share partition tracks beyond its limit on in-flight records. These are all
    /// waiting records, plus the available records in excess of that limit. The broker charges them to its memory
    /// budget.
    pub fn passed_over_count(&self, limits: &Limits) -> i64 {
        self.waiting_count() + (self.spans.count(Kind::Available) - limits.records).max(0)
    }

    /// Whether unloading the share partition could affect when records are delivered. True if any record is waiting. If
    /// records are available, it is also true in two more cases: a retry backoff is configured, which a reload might
    /// restart, or a closing member has returned a record that is still unfinished.
    pub fn has_waits(&self, limits: &Limits) -> bool {
        self.waiting_count() > 0
            || (!limits.backoff.is_zero() || self.returns.range(self.start..).next().is_some())
                && self.spans.count(Kind::Available) > 0
    }

    pub fn has_running_backoff(&self) -> bool {
        self.spans.count(Kind::Backoff) > 0
    }

    /// See [`WaitingSummary::removed`].
    pub fn removed_count(&self) -> u64 {
        self.removed
    }

    /// The records that wait for their due time.
    pub fn delayed(&self) -> impl Iterator<Item = (Range<Offset>, WallTime)> {
        self.spans.of_kind(Kind::Delayed).filter_map(|(first, span)| match span.status {
            Status::Delayed(due) => Some((first..span.last + 1, due)),
            _ => None,
        })
    }

    /// The records that wait for a retry, with the rest of their backoff.
    pub fn retrying(&self, now: MonotonicTime) -> impl Iterator<Item = (Range<Offset>, Duration)> {
        self.spans.of_kind(Kind::Backoff).filter_map(move |(first, span)| match span.status {
            Status::Backoff(until) if until > now => Some((first..span.last + 1, until.since(now))),
            _ => None,
        })
    }

    /// Returns the acquired records, followed by the records that wait for a retry. Each of the two lists is limited to
    /// the `limit` ranges with the earliest deadlines.
    pub fn held(&self, now: MonotonicTime, limit: usize) -> Vec<HeldRecords> {
        let spans = [Kind::Acquired, Kind::Backoff].map(|kind| self.spans.of_kind(kind).take(limit));
        let held = spans.into_iter().flatten().filter_map(|(first_offset, span)| {
            let (member_id, until) = match &span.status {
                Status::Acquired { member, until } => (Some(member.clone()), *until),
                Status::Backoff(until) if *until > now => (None, *until),
                _ => return None,
            };
            let remaining_ms = i64::try_from(until.since(now).as_millis()).unwrap_or(i64::MAX);
            Some(HeldRecords {
                first_offset,
                last_offset: span.last,
                member_id,
                deliveries: span.deliveries,
                remaining_ms,
            })
        });
        held.collect()
    }

    /// The first offset that the leader has not read for the group.
    pub fn first_unread(&self) -> Offset {
        self.end.min(self.acquirable_end()).max(self.start)
    }

    pub fn waiting(&self, now: MonotonicTime, wall: WallTime, limits: &Limits) -> WaitingSummary {
        let blocked = self.spans.count(Kind::Blocked);
        let is_limit_reached = self.is_limit_reached(limits);
        let blocking_offset = if blocked > 0 {
            self.keys.head_of_longest()
        } else if is_limit_reached {
            let mut spans = self.spans.overlapping(self.start..=self.end);
            spans.find(|(_, span)| span.status.is_waiting()).map(|(first, _)| first)
        } else {
            None
        };
        let wait_ms = self.shortest_wait(now, wall).map(|wait| wait.as_millis().try_into().unwrap_or(i64::MAX));
        WaitingSummary {
            backoff: self.spans.count(Kind::Backoff),
            delayed: self.spans.count(Kind::Delayed),
            blocked,
            next_due: wait_ms.map(|wait_ms| WallTime(wall.0.saturating_add(wait_ms))),
            blocking_offset,
            is_limit_reached,
            removed: self.removed,
        }
    }

    fn is_limit_reached(&self, limits: &Limits) -> bool {
        let waiting = self.waiting_count();
        waiting >= limits.waiting || waiting > 0 && self.unfinished_count() >= MAX_UNFINISHED
    }

    /// The time until the next backoff or delay ends.
    fn shortest_wait(&self, now: MonotonicTime, wall: WallTime) -> Option<Duration> {
        let delay = self.spans.first_of(Kind::Delayed).and_then(|(_, span)| match span.status {
            Status::Delayed(due) => Some(Duration::from_millis(due.max(wall).0.abs_diff(wall.0))),
            _ => None,
        });
        delay.into_iter().chain(self.until_deadline(Kind::Backoff, now)).min()
    }

    fn until_deadline(&self, kind: Kind, now: MonotonicTime) -> Option<Duration> {
        let (_, span) = self.spans.first_of(kind)?;
        Some(span.status.deadline()?.since(now))
    }
}

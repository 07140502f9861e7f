use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use raftsman_protocol::Str;
use raftsman_types::{MonotonicTime, Offset, WallTime};

/// The delivery state of a record.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Status {
    Available,
    Acquired {
        member: Str,
        until: MonotonicTime,
    },
    /// The record waits until its retry backoff ends.
    Backoff(MonotonicTime),
    /// The record waits until its due time: its timestamp plus `delivery.delay.ms`.
    Delayed(WallTime),
    /// The record waits for an earlier record with the same key.
    Blocked,
    Acknowledged,
    /// The record will not be redelivered, but is not in the dead-letter topic yet.
    Archiving {
        is_rejected: bool,
    },
    Archived,
}

/// The classes of [`Status`] by which spans are indexed and counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Available,
    Acquired,
    Backoff,
    Delayed,
    Blocked,
    Archiving,
    Finished,
}

/// Consecutive records that are in the same state.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Span {
    pub last: Offset,
    pub status: Status,
    pub deliveries: i16,
    /// How many records were delivered together in these records' first delivery. To isolate a poison record, each
    /// redelivery is limited to a smaller fraction of this number (see `redelivery_batch_limit`).
    pub together: i64,
}

/// A contiguous range of offsets, divided into [`Span`]s. Adjacent spans are merged if their states are equal or both
/// are finished (acknowledged or archived). There are therefore at most two spans for each unfinished record.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Spans {
    by_first: BTreeMap<Offset, Span>,
    /// The kind, deadline and first offset of each span.
    index: BTreeSet<(Kind, i64, Offset)>,
    /// The number of records of each kind.
    counts: [i64; Kind::Finished as usize + 1],
}

impl Spans {
    /// The number of records of a kind.
    pub fn count(&self, kind: Kind) -> i64 {
        self.counts[kind as usize]
    }

    /// The spans of a kind with their first offsets, ordered by deadline and then by offset.
    pub fn of_kind(&self, kind: Kind) -> impl Iterator<Item = (Offset, &Span)> {
        let entries = self.index.range((kind, i64::MIN, Offset::MIN)..=(kind, i64::MAX, Offset::MAX));
        entries.filter_map(|(_, _, first)| self.at(*first))
    }

    pub fn first_of(&self, kind: Kind) -> Option<(Offset, &Span)> {
        if self.count(kind) == 0 { None } else { self.of_kind(kind).next() }
    }

    /// The first available offset at or after `from`, and its span.
    pub fn available_from(&self, from: Offset) -> Option<(Offset, &Span)> {
        let (begin, _) = self.at(from)?;
        let (_, _, first) = self.index.range((Kind::Available, 0, begin)..=(Kind::Available, 0, Offset::MAX)).next()?;
        self.at(*first).map(|(first, span)| (first.max(from), span))
    }

    /// The span that contains an offset, with the span's first offset.
    pub fn at(&self, offset: Offset) -> Option<(Offset, &Span)> {
        let (first, span) = self.by_first.range(..=offset).next_back()?;
        (span.last >= offset).then_some((*first, span))
    }

    /// The spans that overlap `range`, with their first offsets.
    pub fn overlapping(&self, range: RangeInclusive<Offset>) -> impl Iterator<Item = (Offset, &Span)> {
        let (from, to) = range.into_inner();
        let begin = self.at(from).map_or(from, |(first, _)| first);
        let spans = self.by_first.range(begin..).map(|(first, span)| (*first, span));
        spans.take_while(move |(first, _)| from.max(*first) <= to)
    }

    /// Sets the state of the offsets from `first` to `span.last`.
    pub fn set(&mut self, mut first: Offset, mut span: Span) {
        self.clear(first, span.last);
        for adjacent in [first - 1, span.last + 1] {
            let Some((begin, other)) = self.at(adjacent).filter(|(_, other)| other.is_like(&span)) else { continue };
            first = first.min(begin);
            let last = span.last.max(other.last);
            if other.precedence() > span.precedence() {
                span = other.clone();
            }
            span.last = last;
            self.remove(begin);
        }
        self.insert(first, span);
    }

    /// Removes the offsets `from..=to`.
    pub fn clear(&mut self, mut from: Offset, to: Offset) {
        while from <= to
            && let Some((first, _)) = self.at(from)
            && let Some(span) = self.remove(first)
        {
            if first < from {
                self.insert(first, Span { last: from - 1, ..span.clone() });
            }
            from = span.last + 1;
            if span.last > to {
                self.insert(to + 1, span);
            }
        }
    }

    fn insert(&mut self, first: Offset, span: Span) {
        let (kind, deadline) = span.status.index_key();
        self.counts[kind as usize] += span.last - first + 1;
        self.index.insert((kind, deadline, first));
        self.by_first.insert(first, span);
    }

    fn remove(&mut self, first: Offset) -> Option<Span> {
        let span = self.by_first.remove(&first)?;
        let (kind, deadline) = span.status.index_key();
        self.counts[kind as usize] -= span.last - first + 1;
        self.index.remove(&(kind, deadline, first));
        Some(span)
    }
}

impl Span {
    /// Available records up to `last` that were never delivered.
    pub fn undelivered(last: Offset) -> Span {
        Span { last, status: Status::Available, deliveries: 0, together: 1 }
    }

    fn is_like(&self, other: &Span) -> bool {
        self.status.is_finished() && other.status.is_finished()
            || (&self.status, self.deliveries, self.together) == (&other.status, other.deliveries, other.together)
    }

    /// Returns the rank of an acknowledged or archived span. If ShareUpdate records store different states for an
    /// offset, replay keeps the state with the higher rank. A merge of two spans must therefore keep the higher rank,
    /// or a state stored earlier could override the merged one.
    fn precedence(&self) -> (i16, bool) {
        (self.deliveries, self.status == Status::Archived)
    }
}

impl Status {
    pub fn is_finished(&self) -> bool {
        matches!(self, Status::Acknowledged | Status::Archived)
    }

    pub fn is_waiting(&self) -> bool {
        matches!(self, Status::Backoff(_) | Status::Delayed(_) | Status::Blocked)
    }

    pub fn is_held_by(&self, by: &str) -> bool {
        matches!(self, Status::Acquired { member, .. } if *member == *by)
    }

    /// When the acquisition lock or the retry backoff ends. `None` for any other status.
    pub fn deadline(&self) -> Option<MonotonicTime> {
        match self {
            Status::Acquired { until, .. } | Status::Backoff(until) => Some(*until),
            _ => None,
        }
    }

    fn index_key(&self) -> (Kind, i64) {
        let nanos =
            |time: &MonotonicTime| time.since(MonotonicTime::default()).as_nanos().try_into().unwrap_or(i64::MAX);
        match self {
            Status::Available => (Kind::Available, 0),
            Status::Acquired { until, .. } => (Kind::Acquired, nanos(until)),
            Status::Backoff(until) => (Kind::Backoff, nanos(until)),
            Status::Delayed(due) => (Kind::Delayed, due.0),
            Status::Blocked => (Kind::Blocked, 0),
            Status::Archiving { .. } => (Kind::Archiving, 0),
            Status::Acknowledged | Status::Archived => (Kind::Finished, 0),
        }
    }
}

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use raftsman_types::Offset;

use super::Status;

/// Consecutive records that are in the same state.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Span {
    pub last: Offset,
    pub status: Status,
    pub deliveries: i16,
    /// The size of the range in which these records were first delivered. Repeated redeliveries use ever smaller
    /// fractions of this size, to isolate a poison record.
    pub together: i64,
}

/// Spans by their first offsets, without gaps. Adjacent spans with equal state are merged.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Spans(BTreeMap<Offset, Span>);

impl Spans {
    pub fn iter(&self) -> impl Iterator<Item = (Offset, &Span)> {
        self.0.iter().map(|(first, span)| (*first, span))
    }

    /// The first span and its last offset.
    pub fn first(&self) -> Option<(&Span, Offset)> {
        self.0.first_key_value().map(|(_, span)| (span, span.last))
    }

    /// Appends a span, or extends the last span if both have the same state.
    pub fn push(&mut self, first: Offset, span: Span) {
        match self.0.last_entry() {
            Some(mut last) if last.get().is_like(&span) => last.get_mut().last = span.last,
            _ => drop(self.0.insert(first, span)),
        }
    }

    pub fn remove_before(&mut self, offset: Offset) {
        self.split(offset);
        self.0 = self.0.split_off(&offset);
    }

    /// Returns the spans that overlap `range`, each with its first and last offset clamped to the range.
    pub fn within(&self, range: RangeInclusive<Offset>) -> impl Iterator<Item = (Offset, Offset, &Span)> {
        let (from, to) = range.into_inner();
        let begin = self.0.range(..=from).next_back().map_or(from, |(first, _)| *first);
        let spans = self.0.range(begin..=to.max(begin)).filter(move |(first, span)| span.last >= from && **first <= to);
        spans.map(move |(first, span)| ((*first).max(from), span.last.min(to), span))
    }

    /// Changes the spans within a range. Spans that cross the range's bounds are split.
    pub fn change(&mut self, range: RangeInclusive<Offset>, mut change: impl FnMut(&mut Span)) {
        let (from, to) = range.into_inner();
        if from > to {
            return;
        }
        self.split(from);
        self.split(to + 1);
        self.0.range_mut(from..=to).for_each(|(_, span)| change(span));
        self.join(from, to + 1);
    }

    pub fn change_all(&mut self, mut change: impl FnMut(&mut Span)) {
        self.0.values_mut().for_each(&mut change);
        self.join(Offset::MIN, Offset::MAX);
    }

    /// Splits the span that contains offset `at`, if any, so that a new span begins at `at`.
    fn split(&mut self, at: Offset) {
        let Some((_, span)) = self.0.range_mut(..at).next_back() else { return };
        if span.last >= at {
            let rest = span.clone();
            span.last = at - 1;
            self.0.insert(at, rest);
        }
    }

    /// Merges equal neighbours, from the span before `from` to the one at `to`.
    fn join(&mut self, from: Offset, to: Offset) {
        let begin = self.0.range(..from).next_back().map_or(from, |(first, _)| *first);
        let firsts: Vec<Offset> = self.0.range(begin..=to).map(|(first, _)| *first).collect();
        let mut firsts = firsts.into_iter();
        let Some(mut current) = firsts.next() else { return };
        for next in firsts {
            let are_alike = self.0[&current].is_like(&self.0[&next]);
            match self.0.remove(&next) {
                Some(joined) if are_alike => {
                    if let Some(span) = self.0.get_mut(&current) {
                        span.last = joined.last;
                    }
                }
                Some(other) => {
                    self.0.insert(next, other);
                    current = next;
                }
                None => {}
            }
        }
    }
}

impl Span {
    fn is_like(&self, other: &Span) -> bool {
        (&self.status, self.deliveries, self.together) == (&other.status, other.deliveries, other.together)
    }
}

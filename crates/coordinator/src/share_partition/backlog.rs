//! Measures a share group's backlog from its stored state, so that the backlog is known even if the group has no
//! members.

use std::ops::Range;

use raftsman_types::{Offset, WallTime};

use super::Inspection;

/// A set of offsets, as sorted and disjoint ranges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetRanges(Vec<Range<Offset>>);

impl OffsetRanges {
    /// The offsets of `all` that are in none of the `excluded` ranges.
    pub fn new(all: Range<Offset>, mut excluded: Vec<Range<Offset>>) -> OffsetRanges {
        excluded.sort_by_key(|range| range.start);
        let mut ranges = Vec::new();
        let mut next = all.start;
        for range in excluded.into_iter().filter(|range| !range.is_empty()) {
            ranges.push(next..range.start.min(all.end));
            next = next.max(range.end);
        }
        ranges.push(next..all.end);
        ranges.retain(|range| !range.is_empty());
        OffsetRanges(ranges)
    }

    pub fn count(&self) -> i64 {
        self.0.iter().map(|range| range.end - range.start).sum()
    }

    pub(super) fn count_within(&self, within: &Range<Offset>) -> i64 {
        let from = self.0[self.0.partition_point(|range| range.end <= within.start)..].iter();
        let overlapping = from.take_while(|range| range.start < within.end);
        overlapping.map(|range| range.end.min(within.end) - range.start.max(within.start)).sum()
    }

    pub fn first_from(&self, offset: Offset) -> Option<Offset> {
        self.0.get(self.0.partition_point(|range| range.end <= offset)).map(|range| range.start.max(offset))
    }

    fn contains(&self, offset: Offset) -> bool {
        self.first_from(offset) == Some(offset)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DueRecord {
    pub since: WallTime,
    pub offset: Offset,
}

/// Searches the log for the oldest unfinished record that is due. The search ends with the first read that has such a
/// record. Later searches read nothing until that record is finished, and skip the scheduled records until one is due.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OldestDueSearch {
    /// No unfinished record below this offset is due before `next_due`.
    next: Offset,
    next_due: Option<WallTime>,
    found: Option<DueRecord>,
    is_under_way: bool,
}

impl OldestDueSearch {
    /// Begins a search among the `candidates`, or resumes an interrupted one. The caller may omit unfinished records
    /// that it knows not to be due, and then passes the earliest of their due times.
    pub fn begin(&mut self, candidates: &OffsetRanges, omitted_due: Option<WallTime>, now: WallTime) {
        self.found = self.found.filter(|found| candidates.contains(found.offset));
        if !self.is_under_way && self.next_due.is_some_and(|due| due <= now) {
            self.next = 0;
            self.next_due = None;
        }
        self.next_due = self.next_due.into_iter().chain(omitted_due).min();
        self.is_under_way = true;
    }

    /// The offset from which to read for [`observe`](Self::observe), or `None` if the search can end.
    pub fn next_read(&self, candidates: &OffsetRanges) -> Option<Offset> {
        candidates.first_from(self.next).filter(|_| self.found.is_none())
    }

    /// `inspection` must list each record separately.
    pub fn observe(
        &mut self,
        candidates: &OffsetRanges,
        inspection: &Inspection,
        delay_ms: Option<i64>,
        now: WallTime,
    ) {
        self.next = inspection.end;
        for record in inspection.records.iter().filter(|record| candidates.contains(record.first)) {
            let since = match delay_ms {
                _ if record.timestamp < 0 => now,
                Some(delay_ms) => WallTime(record.timestamp.saturating_add(delay_ms)),
                None => WallTime(record.timestamp).min(now),
            };
            if since > now {
                self.next_due = self.next_due.into_iter().chain([since]).min();
            } else {
                self.next = self.next.min(record.first);
                self.found = self.found.into_iter().chain([DueRecord { since, offset: record.first }]).min();
            }
        }
    }

    /// Ends the search. Returns `None` if no record is due.
    pub fn end(&mut self) -> Option<DueRecord> {
        self.is_under_way = false;
        self.found
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::share_partition::InspectedRecords;

    proptest! {
        #[test]
        fn a_due_record_is_found_whenever_there_is_one(
            timestamps in prop::collection::vec(0..100_i64, 20),
            steps in prop::collection::vec((0..20_i64, 0..5_i64, 0..20_i64), 1..50),
        ) {
            let mut search = OldestDueSearch::default();
            let mut finished: Vec<Range<Offset>> = Vec::new();
            let mut now = WallTime(0);
            let due = |offset: Offset| WallTime(timestamps[offset as usize] + 5);
            for (offset, passed_ms, known) in steps {
                finished.push(offset..offset + 1);
                now.0 += passed_ms;
                let unfinished = Vec::from_iter((0..20).filter(|at| !finished.iter().any(|range| range.contains(at))));
                prop_assert_eq!(OffsetRanges::new(0..20, finished.clone()).count(), unfinished.len() as i64);
                let omitted = Some(known).filter(|known| due(*known) > now);
                let excluded = finished.iter().cloned().chain(omitted.map(|known| known..known + 1));
                let candidates = OffsetRanges::new(0..20, excluded.collect());
                search.begin(&candidates, omitted.map(due), now);
                while let Some(from) = search.next_read(&candidates) {
                    let end = (from + 3).min(20);
                    let record = |first| InspectedRecords { first, last: first, timestamp: due(first).0 - 5, key: None };
                    let inspection = Inspection { from, end, records: (from..end).map(record).collect() };
                    search.observe(&candidates, &inspection, Some(5), now);
                }
                let found = search.end();
                let first_due = unfinished.iter().map(|offset| due(*offset)).find(|due| *due <= now);
                prop_assert_eq!(found.is_some(), first_due.is_some());
                prop_assert!(found.is_none_or(|it| unfinished.contains(&it.offset) && Some(it.since) <= first_due));
                search.begin(&candidates, omitted.map(due), now);
                prop_assert_eq!((search.next_read(&candidates), search.end()), (None, found));
            }
        }
    }
}

//! Counts the offsets in a backlog that no member could acquire: records that are not due yet, and offsets without a
//! deliverable record. The stored offsets do not reveal these, so the log has to be read.

use std::ops::Range;

use raftsman_types::{Offset, WallTime};

use super::{DeliveryRules, Inspection, OffsetRanges};

/// A census reads no further than this many unfinished offsets.
const MAX_COUNTED: i64 = 1_000_000;
/// Neighboring records share an entry if they become due within this time.
const DUE_PRECISION_MS: u64 = 1_000;

/// Reads each unfinished record once, and remembers only the offsets that a member could not acquire.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Census {
    next: Offset,
    /// Transaction markers, aborted records and gaps.
    empty: Vec<Range<Offset>>,
    scheduled: Vec<(Range<Offset>, WallTime)>,
}

/// The numbers of unfinished offsets that have no deliverable record (`empty`), or are not due yet (`scheduled`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counted {
    pub empty: i64,
    pub scheduled: i64,
}

impl Census {
    /// The first unfinished offset that has not been read.
    pub fn next_read(&self, unfinished: &OffsetRanges) -> Option<Offset> {
        unfinished.first_from(self.next)
    }

    pub fn is_full(&self, unfinished: &OffsetRanges, max_entries: usize) -> bool {
        self.empty.len() + self.scheduled.len() >= max_entries
            || unfinished.count_within(&(0..self.next)) >= MAX_COUNTED
    }

    /// `inspection` must begin at [`next_read`](Self::next_read).
    pub fn observe(&mut self, inspection: &Inspection, rules: DeliveryRules, now: WallTime) {
        self.next = inspection.from;
        for records in &inspection.records {
            self.skip_to(records.first);
            let offsets = self.next..self.next.max(records.last + 1);
            self.next = offsets.end;
            let Some(due) = rules.due(records.timestamp).filter(|due| *due > now) else { continue };
            match self.scheduled.last_mut() {
                Some((last, time)) if last.end == offsets.start && time.0.abs_diff(due.0) < DUE_PRECISION_MS => {
                    last.end = offsets.end;
                }
                _ => self.scheduled.push((offsets, due)),
            }
        }
        self.skip_to(inspection.end);
    }

    fn skip_to(&mut self, offset: Offset) {
        if offset > self.next {
            self.empty.push(self.next..offset);
            self.next = offset;
        }
    }

    /// Returns the counts, and forgets the records that are finished or due. Ranges beyond `end` are kept, because the
    /// log may have grown while it was read.
    pub fn count(&mut self, unfinished: &OffsetRanges, end: Offset, now: WallTime) -> Counted {
        let is_needed = |offsets: &Range<Offset>| offsets.end > end || unfinished.count_within(offsets) > 0;
        self.empty.retain(is_needed);
        self.scheduled.retain(|(offsets, due)| *due > now && is_needed(offsets));
        Counted {
            empty: self.empty.iter().map(|offsets| unfinished.count_within(offsets)).sum(),
            scheduled: self.scheduled.iter().map(|(offsets, _)| unfinished.count_within(offsets)).sum(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::share_partition::InspectedRecords;

    proptest! {
        #[test]
        fn a_census_equals_a_full_count(
            log in prop::collection::vec(prop::option::of(0..8_i64), 30),
            steps in prop::collection::vec(0..30_i64, 30),
        ) {
            let rules = DeliveryRules { delay_ms: Some(0), ..DeliveryRules::default() };
            let due = |offset: Offset| log[offset as usize].map(|seconds| seconds * 1_000);
            let mut census = Census::default();
            let mut finished = Vec::new();
            for (end, offset) in (1..).zip(steps) {
                let now = WallTime(end * 200);
                finished.push(offset..offset + 1);
                let unfinished = OffsetRanges::new(0..end, finished.clone());
                while let Some(from) = census.next_read(&unfinished) {
                    let end = (from + 4).min(30);
                    let record = |first| Some(InspectedRecords { first, last: first, timestamp: due(first)?, key: None });
                    census.observe(&Inspection { from, end, records: (from..end).filter_map(record).collect() }, rules, now);
                }
                let left = (0..end).filter(|at| !finished.iter().any(|range| range.contains(at))).map(due);
                let empty = left.clone().filter(Option::is_none).count() as i64;
                let scheduled = left.filter(|due| *due > Some(now.0)).count() as i64;
                prop_assert_eq!(census.count(&unfinished, end, now), Counted { empty, scheduled });
            }
        }
    }
}

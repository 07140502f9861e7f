use std::ops::Range;

/// A set of offsets, as sorted ranges that neither overlap nor touch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OffsetSet(Vec<Range<i64>>);

impl OffsetSet {
    pub fn ranges(&self) -> &[Range<i64>] {
        &self.0
    }

    pub fn insert(&mut self, new: Range<i64>) {
        if new.is_empty() {
            return;
        }
        let first = self.0.partition_point(|range| range.end < new.start);
        let end = self.0.partition_point(|range| range.start <= new.end);
        let merged =
            self.0.drain(first..end).fold(new, |all, range| all.start.min(range.start)..all.end.max(range.end));
        self.0.insert(first, merged);
    }

    /// Removes the offsets from `end` on, and returns whether there were any.
    pub fn truncate(&mut self, end: i64) -> bool {
        let is_longer = self.0.last().is_some_and(|last| last.end > end);
        self.0.retain_mut(|range| {
            range.end = range.end.min(end);
            range.start < end
        });
        is_longer
    }

    /// The offsets of `within` that the set lacks.
    pub fn gaps(&self, within: Range<i64>) -> impl Iterator<Item = Range<i64>> {
        let starts = [i64::MIN].into_iter().chain(self.0.iter().map(|range| range.end));
        let ends = self.0.iter().map(|range| range.start).chain([i64::MAX]);
        starts
            .zip(ends)
            .map(move |(start, end)| start.max(within.start)..end.min(within.end))
            .filter(|gap| !gap.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_three_ranges_leave_the_right_gaps() {
        for code in 0..6_i64.pow(6) {
            let bound = |digit| code / 6_i64.pow(digit) % 6;
            let ranges = [0, 2, 4].map(|digit| bound(digit)..bound(digit + 1));
            let has = |offset: &i64| ranges.iter().any(|range| range.contains(offset));
            let mut set = OffsetSet::default();
            ranges.iter().for_each(|range| set.insert(range.clone()));
            assert!(set.0.windows(2).all(|pair| pair[0].end < pair[1].start), "{ranges:?}");
            assert!(set.gaps(1..6).flatten().eq((1..6).filter(|it| !has(it))), "{ranges:?}");
            assert_eq!(set.truncate(4), has(&4));
            assert!(set.0.into_iter().flatten().eq((0..4).filter(has)), "{ranges:?}");
        }
    }
}

use std::ops::Range;

use raftsman_protocol::messages::commit_link_offsets::LinkedOffset;
use raftsman_types::Offset;

/// The records of a partition that a group has processed: all below `offset`, and for a share group, later ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupProgress {
    pub offset: Offset,
    /// The start and exclusive end offset of each later range, in order. `None` if the ranges are unknown.
    pub finished_bounds: Option<Vec<Offset>>,
}

impl GroupProgress {
    pub fn at(offset: Offset) -> GroupProgress {
        GroupProgress { offset, finished_bounds: None }
    }

    pub fn of(linked: &LinkedOffset) -> GroupProgress {
        GroupProgress { offset: linked.offset, finished_bounds: linked.finished_bounds.clone() }
    }

    pub fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        self.finished_bounds.iter().flat_map(|bounds| bounds.as_chunks().0).map(|&[start, end]| start..end)
    }

    /// The offset that the group would have if it had finished its records in order. Links compare groups by this
    /// number, because a single unfinished record keeps a share group's start offset from advancing.
    pub fn position(&self) -> Offset {
        self.finished().fold(self.offset, |sum, range| sum.saturating_add(range.end.saturating_sub(range.start)))
    }

    /// Whether both values skip the same records. Unknown ranges are treated as unfinished.
    pub fn matches(&self, other: &GroupProgress) -> bool {
        self.offset == other.offset && self.finished().eq(other.finished())
    }

    /// The progress, clamped to the offset range `log`. Later offsets are dropped, because they will be assigned to
    /// other records.
    #[must_use]
    pub fn within(&self, log: Range<Offset>) -> GroupProgress {
        let mut offset = self.offset.max(log.start).min(log.end);
        let mut bounds = Vec::new();
        for range in self.finished().filter(|range| range.start < log.end) {
            let end = range.end.min(log.end);
            if range.start <= offset {
                offset = offset.max(end);
            } else {
                bounds.extend([range.start, end]);
            }
        }
        GroupProgress { offset, finished_bounds: self.finished_bounds.is_some().then_some(bounds) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_that_a_trial_has_finished_differ_from_unknown_ranges() {
        let local = |bounds: &[Offset]| GroupProgress { offset: 1, finished_bounds: Some(bounds.to_vec()) };
        assert!(local(&[]).matches(&GroupProgress::at(1)));
        assert!(!local(&[2, 3]).matches(&GroupProgress::at(1)));
    }

    #[test]
    fn every_log_keeps_exactly_the_finished_records_that_it_has() {
        for bits in (0..128).step_by(2) {
            let is_finished = |offset: Offset| (bits >> offset) & 1 == 1;
            let bounds = (1..9).filter(|offset| is_finished(*offset) != is_finished(offset - 1));
            let source = GroupProgress { offset: 0, finished_bounds: Some(bounds.collect()) };
            for (start, end) in (0..9).flat_map(|end| (0..=end).map(move |start| (start, end))) {
                let copy = source.within(start..end);
                let expected = Vec::from_iter((0..end).filter(|offset| *offset < start || is_finished(*offset)));
                assert_eq!(Vec::from_iter((0..copy.offset).chain(copy.finished().flatten())), expected);
                assert_eq!(copy.position(), expected.len() as Offset);
            }
        }
    }
}

use std::collections::BTreeMap;
use std::fmt::Display;

use raftsman_replica::sim::ReplicaInspection;
use raftsman_types::{Offset, TopicIdPartition};

use crate::simulation::invariants::violation::{Checked, Violation};
use crate::simulation::scenario::topics::Cleanup;

/// A leader's progress with a DeleteRecords request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeletionEvent {
    /// The leader's log start has reached `before`.
    Begun { at: TopicIdPartition, before: Offset },
    /// The leader has responded that nothing below `low_watermark` is left on the `live` brokers,
    /// which were live throughout.
    Done { at: TopicIdPartition, low_watermark: Offset, live: Vec<i32> },
}

/// Checks that records are deleted only on request or by retention, and that confirmed deletions
/// are permanent.
#[derive(Debug, Default)]
pub(crate) struct LogStarts {
    /// The highest offset of a DeleteRecords request that a leader has accepted.
    asked: BTreeMap<TopicIdPartition, Offset>,
    /// For each replica, the offset below which deletion was confirmed. It must hold across
    /// crashes.
    floors: BTreeMap<(i32, TopicIdPartition), Offset>,
    /// The highest log start that any replica has had.
    furthest: BTreeMap<TopicIdPartition, Offset>,
}

impl LogStarts {
    /// Records that a leader has accepted a request to delete everything below `before`.
    pub fn asked(&mut self, at: TopicIdPartition, before: Offset) {
        let asked = self.asked.entry(at).or_default();
        *asked = before.max(*asked);
    }

    /// Checks a leader's response that no live replica has records below `low_watermark`. `starts`
    /// has the log starts of the replicas that can be inspected.
    pub fn deleted(&mut self, at: TopicIdPartition, low_watermark: Offset, starts: &[(i32, Offset)]) -> Checked {
        for (node, start) in starts {
            if *start < low_watermark {
                let what = format!("{at}: the low watermark is {low_watermark}, broker {node} starts at {start}");
                return Err(Violation::new("DeletedEverywhere", what));
            }
            let floor = self.floors.entry((*node, at)).or_default();
            *floor = low_watermark.max(*floor);
        }
        Ok(())
    }

    /// Forgets the confirmed deletions of a node that has lost its disk.
    pub fn wiped(&mut self, node: i32) {
        self.floors.retain(|(of, _), _| *of != node);
    }

    /// The highest log start that any replica of a partition has had. Lower offsets may be out of
    /// range.
    pub fn furthest(&self, at: TopicIdPartition) -> Offset {
        self.furthest.get(&at).copied().unwrap_or_default()
    }

    /// Checks that only retention or a request has moved a start.
    pub fn check_reason(&self, of: impl Display, at: TopicIdPartition, cleanup: Cleanup, start: Offset) -> Checked {
        let asked = self.asked.get(&at).copied().unwrap_or_default();
        if cleanup != Cleanup::Newest && start > asked {
            let what = format!("{at}: {of} starts at {start}; records were deleted below {asked}");
            return Err(Violation::new("nothing goes that nobody deleted", what));
        }
        Ok(())
    }

    pub(crate) fn check(
        &mut self,
        node: i32,
        at: TopicIdPartition,
        cleanup: Cleanup,
        now: &ReplicaInspection,
    ) -> Checked {
        let start = now.log_start_offset;
        let furthest = self.furthest.entry(at).or_default();
        *furthest = start.max(*furthest);
        self.check_reason(format_args!("broker {node}"), at, cleanup, start)?;
        let floor = self.floors.get(&(node, at)).copied().unwrap_or_default();
        if start < floor && now.log_end_offset > start {
            let what = format!("{at}: broker {node} starts at {start}; records below {floor} were said to be deleted");
            return Err(Violation::new("DeletedStaysDeleted", what));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::{LeaderEpoch, TopicId, Uuid};

    use super::*;

    const AT: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };

    fn replica(log_start_offset: Offset) -> ReplicaInspection {
        ReplicaInspection {
            leader: None,
            follows: None,
            leader_epoch: LeaderEpoch(0),
            log_epoch: LeaderEpoch(0),
            high_watermark: 20,
            log_start_offset,
            flushed_offset: 20,
            log_end_offset: 20,
            cuts: 0,
            swaps: 0,
            is_offline: false,
        }
    }

    #[test]
    fn records_go_where_somebody_asked_or_retention_takes_them() {
        let mut starts = LogStarts::default();
        assert!(starts.check(1, AT, Cleanup::All, &replica(5)).is_err(), "nobody asked");
        assert!(starts.check(1, AT, Cleanup::Keys, &replica(5)).is_err(), "compaction moves no start");
        assert_eq!(starts.check(1, AT, Cleanup::Newest, &replica(5)), Ok(()));
        starts.asked(AT, 5);
        assert_eq!(starts.check(1, AT, Cleanup::All, &replica(5)), Ok(()));
        assert!(starts.check(1, AT, Cleanup::All, &replica(6)).is_err(), "more than was asked");
        assert_eq!(starts.furthest(AT), 6);
    }

    #[test]
    fn what_is_said_to_be_deleted_is_and_stays_so() {
        let mut starts = LogStarts::default();
        assert!(starts.deleted(AT, 5, &[(1, 5), (2, 4)]).is_err(), "broker 2 has it still");
        assert_eq!(starts.deleted(AT, 5, &[(1, 5), (2, 7)]), Ok(()));
        starts.asked(AT, 7);
        assert!(starts.check(1, AT, Cleanup::All, &replica(4)).is_err(), "back after a crash");
        assert_eq!(starts.check(2, AT, Cleanup::All, &replica(5)), Ok(()), "it was asked about 5 only");
        let empty = ReplicaInspection { log_end_offset: 0, ..replica(0) };
        assert_eq!(starts.check(1, AT, Cleanup::All, &empty), Ok(()), "it has no records to be back");
        starts.wiped(1);
        assert_eq!(starts.check(1, AT, Cleanup::All, &replica(4)), Ok(()));
    }
}

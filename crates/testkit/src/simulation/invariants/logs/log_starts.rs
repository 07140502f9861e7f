use std::collections::BTreeMap;
use std::fmt::Display;

use raftsman_replica::sim::ReplicaInspection;
use raftsman_types::{BrokerEpoch, Offset, TopicIdPartition};

use crate::simulation::invariants::violation::{Checked, Violation};
use crate::simulation::scenario::topics::Cleanup;

/// A leader's progress with a DeleteRecords request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeletionEvent {
    /// The leader's log start has reached `before`.
    Begun { at: TopicIdPartition, before: Offset },
    /// The leader has responded that nothing below `low_watermark` is left on the `live` brokers,
    /// which were live throughout.
    Done { at: TopicIdPartition, low_watermark: Offset, live: Vec<(i32, BrokerEpoch)> },
}

/// Checks that records are deleted only on request or by retention, and that confirmed deletions
/// are permanent.
#[derive(Debug, Default)]
pub struct LogStarts {
    /// The highest offset below which a leader has deleted for DeleteRecords, or for a compacted log's size limit.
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

    pub fn check(&mut self, node: i32, at: TopicIdPartition, cleanup: Cleanup, now: &ReplicaInspection) -> Checked {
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

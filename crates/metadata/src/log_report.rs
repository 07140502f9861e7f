//! Brokers' reports of their logs. The controller compares them to elect a leader when no replica is in sync.

use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

/// A broker's report of its local log for a leaderless partition. The log cannot grow during `leader_epoch`, so the
/// report stays valid until the epoch changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogReport {
    pub at: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    /// A summary of the broker's log, or `None` if the broker has no usable replica.
    pub log: Option<Arc<LogSummary>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogSummary {
    pub end: Offset,
    /// The replica knows that all records below this offset were committed.
    pub high_watermark: Offset,
    /// The most recent leader epochs that have records in the log, with their end offsets, newest first.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl LogSummary {
    pub const MAX_EPOCHS: usize = 8;

    /// The sort key by which an election finds the most up-to-date log: the leader epoch of the last record, and then
    /// the log end offset (KIP-966).
    ///
    /// The log with the greater position can still lack committed records. This happens if a leader commits records of
    /// an earlier epoch after a former leader has written different records at the same offsets.
    pub fn position(&self) -> (LeaderEpoch, Offset) {
        (self.epochs.first().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch), self.end)
    }

    /// Whether `other` is a strict prefix of this log. Logs that share a record (same offset and epoch) also share all
    /// earlier ones, so it is enough that this log is longer and contains the last record of `other`.
    pub fn extends(&self, other: &LogSummary) -> bool {
        let (last_epoch, other_end) = other.position();
        let has_last_record = self.epochs.iter().any(|(epoch, end)| *epoch == last_epoch && *end >= other_end);
        self.end > other_end && (has_last_record || other_end == 0)
    }

    /// Whether this log has committed records that `other` lacks.
    ///
    /// That is the case if this log's high watermark is above the end of `other`, and this log also has the greater
    /// [`position`](Self::position). If `other` has the greater position, an unclean election has discarded the records
    /// that only this log has. A log whose records were all deleted has no epochs, so only its high watermark is
    /// compared.
    pub fn proves_incomplete(&self, other: &LogSummary) -> bool {
        self.high_watermark > other.end && (self.epochs.is_empty() || self.position() > other.position())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(high_watermark: Offset, epochs: &[(i32, Offset)]) -> LogSummary {
        let end = epochs.first().map_or(0, |(_, end)| *end);
        LogSummary { end, high_watermark, epochs: epochs.iter().map(|(e, end)| (LeaderEpoch(*e), *end)).collect() }
    }

    #[test]
    fn a_log_replaces_another_only_with_proof() {
        let cases = [
            ("equal", log(5, &[(1, 5)]), log(5, &[(1, 5)]), false, false),
            ("an uncommitted tail", log(5, &[(1, 9)]), log(5, &[(1, 5)]), true, false),
            ("a committed tail", log(9, &[(1, 9)]), log(5, &[(1, 5)]), true, true),
            ("a later epoch", log(0, &[(3, 9), (1, 6)]), log(5, &[(1, 5)]), true, false),
            ("an empty log", log(0, &[(3, 9)]), log(0, &[]), true, false),
            ("a former leader's divergent tail", log(5, &[(2, 9), (1, 5)]), log(6, &[(1, 6)]), false, false),
            ("a committed tail after divergence", log(9, &[(2, 9), (1, 5)]), log(5, &[(1, 6)]), false, true),
            ("all records deleted", LogSummary { end: 9, ..log(9, &[]) }, log(5, &[(1, 5)]), false, true),
            ("before an unclean election", log(90, &[(1, 90)]), log(7, &[(4, 7), (1, 5)]), false, false),
        ];
        for (name, log, other, extends, proves_incomplete) in cases {
            assert_eq!((log.extends(&other), log.proves_incomplete(&other)), (extends, proves_incomplete), "{name}");
            assert!(!other.extends(&log) && !other.proves_incomplete(&log), "{name}, reversed");
        }
    }
}

//! Dates the batches that a log replays or copies some time after they were written. If they counted as new, one
//! log's history would displace the live producers of all others. All times are ms since 1970.

use std::ops::Range;

use raftsman_types::Offset;

/// The most that one later record adds to the estimated age of a batch.
const MAX_RECORD_INTERVAL_MS: i64 = 10_000;
/// The most that all later records add.
const MAX_BACKLOG_MS: i64 = 24 * 60 * 60 * 1000;
const MAX_CLOCK_SKEW_MS: i64 = 60_000;

/// The times of some offsets, which outlive the producer state when a log rebuilds it, as after a truncation.
#[derive(Debug)]
pub(crate) struct WriteTimes(Vec<(Offset, i64)>);

impl WriteTimes {
    pub(super) fn new(mut times: Vec<(Offset, i64)>) -> WriteTimes {
        times.sort_unstable();
        WriteTimes(times)
    }

    /// Returns the latest time at which `offset` can have been written, if a write at or after it is known.
    pub(crate) fn latest(&self, offset: Offset) -> Option<i64> {
        self.0.get(self.0.partition_point(|(known, _)| *known < offset)).map(|(_, time)| *time)
    }
}

/// Records of which the broker knows only that they were written by some time.
#[derive(Debug, Clone)]
pub(crate) struct Backlog {
    pub(crate) offsets: Range<Offset>,
    pub(crate) written_by: i64,
}

impl Backlog {
    /// Estimates when a batch was written. Clients can set any timestamp, so a batch counts as old only as far as the
    /// number of later records agrees, and a timestamp in the future is ignored. A batch after the backlog is new.
    pub(super) fn estimate(&self, last_offset: Offset, timestamp: i64) -> i64 {
        let later = self.offsets.end.saturating_sub(last_offset).saturating_sub(1);
        if later <= 0 {
            return self.written_by;
        }
        let records = self.offsets.end.saturating_sub(self.offsets.start).max(later);
        let span = records.saturating_mul(MAX_RECORD_INTERVAL_MS).min(MAX_BACKLOG_MS);
        let age = i128::from(span) * i128::from(later) / i128::from(records);
        let by_position = self.written_by.saturating_sub(age as i64);
        match timestamp > self.written_by.saturating_add(MAX_CLOCK_SKEW_MS) {
            true => by_position,
            false => timestamp.clamp(by_position, self.written_by),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_old_only_if_its_position_and_its_timestamp_agree() {
        const NOW: i64 = 10 * MAX_BACKLOG_MS;
        for (end, last_offset, timestamp, age) in [
            (100, 100, 0, 0),
            (100, 99, 0, 0),
            (100, 97, -1, 20_000),
            (100, 97, i64::MAX, 20_000),
            (100, 0, NOW - 5, 5),
            (100, 0, NOW + 5, 0),
            (1_000_000, 499_999, 0, MAX_BACKLOG_MS / 2),
            (Offset::MAX, 0, i64::MIN, MAX_BACKLOG_MS - 1),
        ] {
            let backlog = Backlog { offsets: 0..end, written_by: NOW };
            assert_eq!(NOW - backlog.estimate(last_offset, timestamp), age, "{end} {last_offset} {timestamp}");
        }
    }
}

//! How long a connection has been reading a topic without getting stuck.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_types::{MonotonicTime, Offset};

/// Where a fetch of one partition has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FetchPosition {
    pub partition: i32,
    pub offset: Offset,
    pub is_at_start: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct ReadProgress {
    /// Whether a partition's first record has been read. In a sum, by every connection.
    pub is_from_start: bool,
    /// From `since` to the last fetch.
    pub time: Duration,
    /// When records were first read, or when the reader was last seen stuck.
    since: Option<MonotonicTime>,
    /// Empty in a sum.
    partitions: BTreeMap<i32, LastRead>,
}

#[derive(Debug, Clone, Copy)]
struct LastRead {
    /// Where the last fetch that returned records began.
    offset: Offset,
    rewound_to: Option<Offset>,
}

impl ReadProgress {
    /// A reader that returns to the same offset again and again is stuck. A single rewind is normal, for example after
    /// a rebalance, and so is waiting at the end of the log.
    pub(super) fn on_fetch(&mut self, at: FetchPosition, has_records: bool, now: MonotonicTime) {
        if has_records {
            let FetchPosition { partition, offset, is_at_start } = at;
            let earlier = self.partitions.get(&partition);
            let is_rewind = earlier.is_some_and(|it| offset <= it.offset);
            let rewound_to = earlier.and_then(|it| it.rewound_to);
            let last = LastRead { offset, rewound_to: if is_rewind { Some(offset) } else { rewound_to } };
            self.partitions.insert(partition, last);
            self.is_from_start |= is_at_start;
            if self.since.is_none() || (is_rewind && rewound_to == Some(offset)) {
                self.since = Some(now);
            }
        }
        self.time = self.since.map_or(Duration::ZERO, |since| now.since(since));
    }

    /// What a sum keeps of this connection's progress.
    pub(super) fn summary(&self) -> ReadProgress {
        ReadProgress { is_from_start: self.is_from_start, time: self.time, ..ReadProgress::default() }
    }

    /// Adds the progress of another connection of the same client.
    pub(super) fn add(&mut self, other: &ReadProgress) {
        self.is_from_start &= other.is_from_start;
        self.time = self.time.max(other.time);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_rewinds_to_one_offset_end_the_reading() {
        // Each fetch is an offset, and whether it has returned records. They are 100 s apart.
        for (fetches, seconds) in [
            (&[(0, true), (15, false), (15, false), (15, false)][..], 300),
            (&[(15, false), (15, false)], 0),
            (&[(0, true), (15, true), (7, true), (20, true), (18, true)], 400),
            (&[(0, true), (7, true), (7, true), (15, true), (7, true), (16, false)], 100),
        ] {
            let mut progress = ReadProgress::default();
            for (n, (offset, has_records)) in (0..).zip(fetches) {
                let at = FetchPosition { partition: 5, offset: *offset, is_at_start: *offset == 0 };
                progress.on_fetch(at, *has_records, MonotonicTime::from_millis(n * 100_000));
            }
            assert_eq!(progress.time.as_secs(), seconds, "{fetches:?}");
        }
    }

    #[test]
    fn one_stuck_partition_is_seen_among_many_that_advance() {
        let mut progress = ReadProgress::default();
        for (second, partition) in (0..10).flat_map(|second| (0..500).map(move |partition| (second, partition))) {
            let at = FetchPosition { partition, offset: if partition == 7 { 3 } else { second }, is_at_start: false };
            progress.on_fetch(at, true, MonotonicTime::from_millis(second.unsigned_abs() * 1000));
        }
        assert_eq!(progress.time, Duration::ZERO);
    }
}

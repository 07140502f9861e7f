use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_types::{MonotonicTime, Offset, TopicIdPartition};

/// A partition, and the offset that a consumer reads next in it.
pub(crate) type Position = (TopicIdPartition, Offset);

/// How long an unused record timestamp stays cached. This is longer than a typical metrics scrape interval.
const KEPT: Duration = Duration::from_secs(300);

/// A cache of record timestamps that were read from log files. While a consumer is stalled, repeated reports of its lag
/// need only one lookup.
#[derive(Debug, Default)]
pub(crate) struct RecordTimes(Mutex<BTreeMap<Position, KnownTime>>);

#[derive(Debug)]
struct KnownTime {
    time_ms: i64,
    asked: MonotonicTime,
}

impl RecordTimes {
    pub fn get(&self, position: Position, now: MonotonicTime) -> Option<i64> {
        let mut known = self.0.lock();
        let found = known.get_mut(&position)?;
        found.asked = now;
        Some(found.time_ms)
    }

    /// Estimates the timestamp of the record at a consumer's position, using the nearest earlier record whose timestamp
    /// is cached. `unread` is the consumer's lag in records. A record more than `unread / 10` offsets earlier is not
    /// used, because its old timestamp would make a consumer that has caught up appear to lag.
    pub fn estimate(&self, (at, offset): Position, unread: i64) -> Option<i64> {
        let earliest = offset.saturating_sub(unread.max(0) / 10);
        self.0.lock().range((at, earliest)..=(at, offset)).next_back().map(|(_, known)| known.time_ms)
    }

    pub fn put(&self, position: Position, time_ms: i64, now: MonotonicTime) {
        self.0.lock().insert(position, KnownTime { time_ms, asked: now });
    }

    pub fn forget_old(&self, now: MonotonicTime) {
        self.0.lock().retain(|_, known| now.since(known.asked) < KEPT);
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::TopicId;

    use super::*;

    #[test]
    fn an_estimate_comes_from_a_close_earlier_record_of_the_same_partition() {
        let times = RecordTimes::default();
        let at = |partition| TopicIdPartition { topic_id: TopicId::ZERO, partition };
        times.put((at(0), 100), 10, MonotonicTime::default());
        times.put((at(0), 110), 20, MonotonicTime::default());
        for (offset, unread, expected) in
            [(99, 1000, None), (105, 1000, Some(10)), (120, 1000, Some(20)), (120, 99, None)]
        {
            assert_eq!(times.estimate((at(0), offset), unread), expected, "{offset} with {unread} unread");
        }
        assert_eq!(times.estimate((at(1), 120), i64::MAX), None);
    }

    #[test]
    fn cached_timestamps_expire_when_unused() {
        let times = RecordTimes::default();
        let at = TopicIdPartition { topic_id: TopicId::ZERO, partition: 0 };
        let minute = |minute: u64| MonotonicTime::from_millis(minute * 60_000);
        times.put((at, 1), 10, minute(0));
        times.put((at, 2), 20, minute(0));
        assert_eq!(times.get((at, 1), minute(3)), Some(10));
        times.forget_old(minute(6));
        assert_eq!((times.get((at, 1), minute(6)), times.get((at, 2), minute(6))), (Some(10), None));
    }
}

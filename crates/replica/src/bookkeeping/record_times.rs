use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_types::{MonotonicTime, Offset, TopicIdPartition};

/// The offset that a consumer reads next.
pub(crate) type Position = (TopicIdPartition, Offset);

/// How long an unused record timestamp stays cached. Longer than the usual interval between two requests for metrics.
const KEPT: Duration = Duration::from_secs(300);

/// A cache of record timestamps that were read from log files, so that a stalled consumer's lag costs only one lookup.
#[derive(Debug, Default)]
pub(crate) struct RecordTimes(Mutex<HashMap<Position, KnownTime>>);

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

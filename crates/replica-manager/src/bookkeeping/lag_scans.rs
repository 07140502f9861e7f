use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_records::ScannedLag;
use raftsman_types::{MonotonicTime, Offset, TopicIdPartition};

/// A partition, and the offset that a consumer reads next in it.
pub(crate) type Position = (TopicIdPartition, Offset);

/// How long an unused scan stays cached. This is longer than a typical metrics scrape interval.
const KEPT: Duration = Duration::from_secs(300);
const MAX_SCANS: usize = 100_000;

/// A cache of lag scans that have read log files. While a consumer is stalled, repeated reports of its lag need only
/// one scan.
#[derive(Debug, Default)]
pub(crate) struct LagScans(Mutex<BTreeMap<Position, KnownScan>>);

#[derive(Debug)]
struct KnownScan {
    scanned: ScannedLag,
    end: Offset,
    asked: MonotonicTime,
}

impl LagScans {
    /// Returns the scan from `position` to `end`.
    pub fn get(&self, position: Position, end: Offset, now: MonotonicTime) -> Option<ScannedLag> {
        let mut known = self.0.lock();
        let found = known.get_mut(&position)?;
        found.asked = now;
        (found.scanned.is_final || found.end == end).then_some(found.scanned)
    }

    /// Estimates a scan from the cache. Returns an outdated scan of this position if there is one, or else the
    /// timestamp from the scan of the nearest earlier position. A scan is not used if its distance from this position
    /// exceeds a tenth of the unread offsets, because its old timestamp would make a consumer that has caught up appear
    /// to lag.
    pub fn estimate(&self, (at, offset): Position, end: Offset) -> Option<ScannedLag> {
        let earliest = offset.saturating_sub((end - offset).max(0) / 10);
        let known = self.0.lock();
        let ((_, from), nearest) = known.range((at, earliest)..=(at, offset)).next_back()?;
        Some(ScannedLag { skipped: if *from == offset { nearest.scanned.skipped } else { 0 }, ..nearest.scanned })
    }

    pub fn put(&self, position: Position, end: Offset, scanned: ScannedLag, now: MonotonicTime) {
        let mut known = self.0.lock();
        if known.len() >= MAX_SCANS {
            // Clear the whole cache when it is full. Most entries are for offsets that their consumers have already
            // passed.
            known.clear();
        }
        known.insert(position, KnownScan { scanned, end, asked: now });
    }

    pub fn forget_old(&self, now: MonotonicTime) {
        self.0.lock().retain(|_, known| now.since(known.asked) < KEPT);
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::TopicId;

    use super::*;

    fn at(partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic_id: TopicId::ZERO, partition }
    }

    fn scanned(time_ms: i64, is_final: bool) -> ScannedLag {
        ScannedLag { skipped: 1, time_ms: Some(time_ms), is_final }
    }

    #[test]
    fn an_estimate_comes_from_a_close_earlier_scan_of_the_same_partition() {
        let scans = LagScans::default();
        scans.put((at(0), 100), 200, scanned(10, true), MonotonicTime::default());
        scans.put((at(0), 110), 200, scanned(20, true), MonotonicTime::default());
        for (offset, unread, expected) in [
            (99, 1000, None),
            (105, 1000, Some((0, Some(10)))),
            (110, 1000, Some((1, Some(20)))),
            (120, 1000, Some((0, Some(20)))),
            (120, 99, None),
        ] {
            let estimate = scans.estimate((at(0), offset), offset + unread).map(|it| (it.skipped, it.time_ms));
            assert_eq!(estimate, expected, "{offset} with {unread} unread");
        }
        assert_eq!(scans.estimate((at(1), 120), i64::MAX), None);
    }

    #[test]
    fn scans_expire_when_unused_or_when_a_transactional_log_grows() {
        let scans = LagScans::default();
        let minute = |minute: u64| MonotonicTime::from_millis(minute * 60_000);
        for (offset, is_final) in [(1, true), (2, true), (3, false)] {
            scans.put((at(0), offset), 9, scanned(10, is_final), minute(0));
        }
        let is_known = |offset, end, now| scans.get((at(0), offset), end, minute(now)).is_some();
        assert_eq!([is_known(1, 10, 3), is_known(3, 9, 3), is_known(3, 10, 3)], [true, true, false]);
        scans.forget_old(minute(6));
        assert_eq!([is_known(1, 9, 6), is_known(2, 9, 6)], [true, false]);
    }
}

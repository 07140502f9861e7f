use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::MonotonicTime;

use super::Deadlines;

/// The pause within a long scan, during which other requests are served.
const PAUSE: Duration = Duration::from_millis(50);
const MIN_DYNAMIC_INTERVAL_MS: i64 = 1_000;

/// Schedules a shard's scans for expired state. The schedule has one timer, whose key is the group id or transactional
/// id at which the scan continues.
#[derive(Debug, Default)]
pub(crate) struct ExpirySchedule {
    next: Option<(MonotonicTime, Str)>,
    dynamic_retention_ms: Option<i64>,
}

impl ExpirySchedule {
    pub fn retention_ms(&self, static_ms: i64) -> i64 {
        self.dynamic_retention_ms.unwrap_or(static_ms)
    }

    /// A changed retention restarts the expiry scan, because an operator may have lowered it to free memory.
    pub fn set_dynamic_retention<T: Ord + Clone>(
        &mut self,
        deadlines: &mut Deadlines<T>,
        timer: T,
        now: MonotonicTime,
        retention_ms: Option<i64>,
    ) {
        if std::mem::replace(&mut self.dynamic_retention_ms, retention_ms) != retention_ms {
            self.set(deadlines, timer, now + PAUSE, Str::default());
        }
    }

    /// Continues the scan at `unfinished` after a short pause, or else starts a new scan after `interval`. If the
    /// dynamic retention is shorter than `interval`, it is used as the interval, because the interval itself cannot be
    /// changed dynamically.
    pub fn schedule<T: Ord + Clone>(
        &mut self,
        deadlines: &mut Deadlines<T>,
        timer: T,
        now: MonotonicTime,
        interval: Duration,
        unfinished: Option<Str>,
    ) {
        let longest = Duration::from_millis(self.retention_ms(i64::MAX).max(MIN_DYNAMIC_INTERVAL_MS).unsigned_abs());
        let after = if unfinished.is_some() { PAUSE } else { interval.clamp(PAUSE, longest) };
        self.set(deadlines, timer, now + after, unfinished.unwrap_or_default());
    }

    fn set<T: Ord + Clone>(&mut self, deadlines: &mut Deadlines<T>, timer: T, at: MonotonicTime, first: Str) {
        if let Some((at, first)) = self.next.replace((at, first.clone())) {
            deadlines.cancel(at, &first, timer.clone());
        }
        deadlines.set(at, &first, timer);
    }
}

use std::collections::BTreeMap;
use std::time::Duration;

use crate::MonotonicTime;

/// A rate limiter for log lines. It admits a number of lines per period and counts the rest.
/// A period starts with its first line.
#[derive(Debug)]
pub struct LogLimiter {
    period: Duration,
    max_lines: u32,
    period_end: MonotonicTime,
    lines: u32,
    /// Only admitted lines add keys, so `max_lines` also bounds the memory.
    lines_by_key: BTreeMap<u64, u32>,
    skipped: u64,
}

/// An additional limit for the lines about one subject, so that it cannot hide other subjects.
#[derive(Debug, Clone, Copy)]
pub struct LogKey {
    pub hash: u64,
    pub max_lines: u32,
}

impl LogLimiter {
    pub const fn new(max_lines: u32, period: Duration) -> LogLimiter {
        let period_end = MonotonicTime::from_millis(0);
        LogLimiter { period, max_lines, period_end, lines: 0, lines_by_key: BTreeMap::new(), skipped: 0 }
    }

    /// If a line may be logged, returns how many lines were skipped since the previous one.
    pub fn admit(&mut self, now: MonotonicTime) -> Option<u64> {
        self.admit_keyed(now, &[])
    }

    /// Like [`admit`](Self::admit), for a line that must also be within the limit of each key.
    pub fn admit_keyed(&mut self, now: MonotonicTime, keys: &[LogKey]) -> Option<u64> {
        if now >= self.period_end {
            (self.period_end, self.lines) = (now + self.period, 0);
            self.lines_by_key.clear();
        }
        let is_exhausted = |key: &LogKey| self.lines_by_key.get(&key.hash).is_some_and(|lines| *lines >= key.max_lines);
        if self.lines >= self.max_lines || keys.iter().any(is_exhausted) {
            self.skipped += 1;
            return None;
        }
        self.lines += 1;
        for key in keys {
            *self.lines_by_key.entry(key.hash).or_default() += 1;
        }
        Some(std::mem::take(&mut self.skipped))
    }

    pub fn period_end(&self) -> MonotonicTime {
        self.period_end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_secs(5);

    #[test]
    fn lines_beyond_the_limit_are_counted_until_the_next_period() {
        let (mut limiter, now) = (LogLimiter::new(2, PERIOD), MonotonicTime::default());
        assert_eq!([(); 5].map(|()| limiter.admit(now)), [Some(0), Some(0), None, None, None]);
        assert_eq!([(); 3].map(|()| limiter.admit(now + PERIOD)), [Some(3), Some(0), None]);
    }

    #[test]
    fn idle_periods_do_not_accumulate() {
        let mut limiter = LogLimiter::new(1, PERIOD);
        let times = [1_000, 5_999, 6_000, 60_000, 60_001, 64_999, 65_000].map(MonotonicTime::from_millis);
        assert_eq!(times.map(|now| limiter.admit(now).is_some()), [true, false, true, true, false, false, true]);
    }

    #[test]
    fn a_flood_with_one_key_hides_no_other_key() {
        let (mut limiter, start) = (LogLimiter::new(1000, PERIOD), MonotonicTime::default());
        let mut admit = |now, user: u64, subject: u64| {
            limiter.admit_keyed(now, &[LogKey { hash: !user, max_lines: 100 }, LogKey { hash: subject, max_lines: 1 }])
        };
        assert_eq!([admit(start, 1, 0), admit(start, 1, 0)], [Some(0), None]);
        assert_eq!((1..500).filter_map(|subject| admit(start, 1, subject)).count(), 99);
        assert_eq!(admit(start, 2, 500), Some(400));
        assert_eq!((1000..3000).filter_map(|number| admit(start, number, number)).count(), 899);
        assert_eq!(admit(start + PERIOD, 1, 0), Some(1101));
    }
}

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// Limits how often something is logged. Skipped lines are not logged later.
#[derive(Debug)]
pub(crate) struct LogInterval {
    every: Duration,
    due: MonotonicTime,
}

impl LogInterval {
    pub fn begin(now: MonotonicTime, every: Duration) -> LogInterval {
        LogInterval { every, due: now + every }
    }

    /// An interval that allows the first line at once.
    pub fn starting_now(every: Duration) -> LogInterval {
        LogInterval { every, due: MonotonicTime::from_start(Duration::ZERO) }
    }

    /// Whether to log now. If so, the next interval begins.
    pub fn is_due(&mut self, now: MonotonicTime) -> bool {
        let due = now >= self.due;
        if due {
            self.due = now + self.every;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> MonotonicTime {
        MonotonicTime::from_millis(millis)
    }

    #[test]
    fn lines_are_logged_once_per_interval_and_missed_ones_are_skipped() {
        let mut log_interval = LogInterval::begin(at(1_000), Duration::from_secs(5));
        assert!(!log_interval.is_due(at(1_000)) && !log_interval.is_due(at(5_999)));
        assert!(log_interval.is_due(at(6_000)));
        assert!(!log_interval.is_due(at(6_000)) && !log_interval.is_due(at(10_999)));
        // One large replica took a long time, so nothing was checked meanwhile.
        assert!(log_interval.is_due(at(60_000)));
        assert!(!log_interval.is_due(at(60_001)) && !log_interval.is_due(at(64_999)));
        assert!(log_interval.is_due(at(65_000)));
    }
}

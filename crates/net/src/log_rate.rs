//! Bounds the number of log lines that peers can cause.

use std::fmt::Display;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

const PERIOD: Duration = Duration::from_secs(10);

/// Allows a number of lines in each [`PERIOD`].
pub(crate) struct LogRate {
    lines_max: u32,
    period: Mutex<Period>,
}

struct Period {
    began: Option<Instant>,
    lines: u32,
    skipped: u64,
}

impl LogRate {
    pub(crate) const fn new(lines_max: u32) -> LogRate {
        LogRate { lines_max, period: Mutex::new(Period { began: None, lines: 0, skipped: 0 }) }
    }

    /// If a line may be written, returns how many were skipped since the last one.
    pub(crate) fn permit(&self, now: Instant) -> Option<u64> {
        let mut period = self.period.lock();
        if period.began.is_none_or(|began| now >= began + PERIOD) {
            (period.began, period.lines) = (Some(now), 0);
        }
        if period.lines == self.lines_max {
            period.skipped += 1;
            return None;
        }
        period.lines += 1;
        Some(std::mem::take(&mut period.skipped))
    }
}

/// Logs a handshake or a login that has failed at a node that is alive. Nodes repeat both many
/// times a second.
pub(crate) fn log_failed_dial(address: &str, why: &dyn Display) {
    static RATE: LogRate = LogRate::new(3);
    if let Some(skipped) = RATE.permit(Instant::now()) {
        tracing::warn!(skipped = (skipped > 0).then_some(skipped), "no secure connection to {address}: {why}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_the_limit_are_counted_until_the_next_period() {
        let (rate, now) = (LogRate::new(2), Instant::now());
        assert_eq!([(); 5].map(|()| rate.permit(now)), [Some(0), Some(0), None, None, None]);
        assert_eq!([(); 3].map(|()| rate.permit(now + PERIOD)), [Some(3), Some(0), None]);
    }
}

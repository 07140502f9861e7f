use std::ops::{Add, Sub};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

/// A reading of a monotonic clock, for sessions, timeouts and lag. Its zero has no meaning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MonotonicTime {
    since_start: Duration,
}

impl MonotonicTime {
    /// The reading `since_start` after the clock's zero.
    pub const fn from_start(since_start: Duration) -> MonotonicTime {
        MonotonicTime { since_start }
    }

    /// The reading `ms` milliseconds after the clock's zero.
    pub const fn from_millis(ms: u64) -> MonotonicTime {
        MonotonicTime { since_start: Duration::from_millis(ms) }
    }

    pub fn as_millis(self) -> u64 {
        self.since_start.as_millis() as u64
    }

    /// The time since `earlier`; zero if that is in the future.
    pub fn since(self, earlier: MonotonicTime) -> Duration {
        self.since_start.saturating_sub(earlier.since_start)
    }
}

impl Add<Duration> for MonotonicTime {
    type Output = MonotonicTime;

    fn add(self, more: Duration) -> MonotonicTime {
        MonotonicTime { since_start: self.since_start.saturating_add(more) }
    }
}

impl Sub<Duration> for MonotonicTime {
    type Output = MonotonicTime;

    /// Saturates at the clock's zero.
    fn sub(self, less: Duration) -> MonotonicTime {
        MonotonicTime { since_start: self.since_start.saturating_sub(less) }
    }
}

/// Milliseconds since 1970, as in record timestamps. Can jump in both directions, so do not use it
/// for sessions or timeouts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WallTime(pub i64);

/// Times before 1970 become 0.
impl From<SystemTime> for WallTime {
    fn from(time: SystemTime) -> WallTime {
        let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        WallTime(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
    }
}

use std::time::Duration;

use raftsman_env::time::{system_time, uptime};
use raftsman_types::{MonotonicTime, WallTime};

pub fn monotonic_time() -> MonotonicTime {
    MonotonicTime::from_start(uptime())
}

pub(crate) fn wall_time() -> WallTime {
    system_time().into()
}

/// Returns the duration until `time`, or zero if `time` is in the past.
pub(crate) fn time_until(time: WallTime) -> Duration {
    Duration::from_millis(time.0.saturating_sub(wall_time().0).try_into().unwrap_or(0))
}

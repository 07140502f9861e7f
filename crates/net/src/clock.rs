use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftsman_types::WallTime;

pub(crate) fn wall_time() -> WallTime {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    WallTime(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

/// Zero for a time that has passed.
pub(crate) fn time_until(time: WallTime) -> Duration {
    Duration::from_millis(time.0.saturating_sub(wall_time().0).try_into().unwrap_or(0))
}

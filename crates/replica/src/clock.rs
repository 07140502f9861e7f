use std::time::{Instant, SystemTime};

use raftsman_types::{MonotonicTime, WallTime};

/// The clocks that replicas use: the system's, or a simulation's.
pub trait Clock: Send + Sync + 'static {
    /// A clock that never goes back, for lag, sessions and timeouts.
    fn monotonic(&self) -> MonotonicTime;

    /// The time of day, for record timestamps and retention. It may jump in either direction.
    fn wall(&self) -> WallTime;
}

#[derive(Debug, Clone, Copy)]
pub struct SystemClock {
    started: Instant,
}

impl SystemClock {
    /// Creates a clock whose monotonic time starts at zero now.
    pub fn start() -> SystemClock {
        SystemClock { started: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn monotonic(&self) -> MonotonicTime {
        MonotonicTime::from_start(self.started.elapsed())
    }

    fn wall(&self) -> WallTime {
        SystemTime::now().into()
    }
}

//! The clock that keeps running while the machine sleeps.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

#[cfg(target_os = "linux")]
const BOOT_CLOCK: ClockId = ClockId::Boottime;
/// On macOS, this clock includes sleep, unlike the one that `std::time::Instant` reads.
#[cfg(not(target_os = "linux"))]
const BOOT_CLOCK: ClockId = ClockId::Monotonic;

pub(crate) fn time_since_boot() -> Duration {
    let time = clock_gettime(BOOT_CLOCK);
    Duration::from_secs(time.tv_sec.unsigned_abs()) + Duration::from_nanos(time.tv_nsec.unsigned_abs())
}

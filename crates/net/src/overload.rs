//! Extends the timeouts of a process that is short of CPU.
//!
//! Such a process cannot tell a late peer from its own lateness. If it gave up on the peer, the reconnects and elections
//! would cost more CPU, and cause further timeouts. The shortage is measured by how late each [`sleep_until`]
//! ends, which includes the heartbeats' sleeps but not the connections' own timers.
//! The idea is the "local health" of Lifeguard (Dadgar, Phillips and Currey, 2018).

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use raftsman_env::process::PerProcess;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_types::MonotonicTime;

use crate::clock::monotonic_time;

/// Timeouts are multiplied by the mean square of the lateness in these units. A request waits for the CPU many times, so
/// under a CPU quota it can take seconds although no timer is later than the quota's period of 100 ms.
const UNIT: Duration = Duration::from_millis(24);
const MAX_SLOWDOWN: u32 = 10;
/// Limits the effect of one blocked thread on the mean.
const MAX_SAMPLE: Duration = Duration::from_millis(120);
const WINDOW: Duration = Duration::from_millis(400);
const LOG_INTERVAL: Duration = Duration::from_secs(300);

static SLOWDOWN: PerProcess<AtomicU32> = PerProcess::new(|| AtomicU32::new(1));
static LATENESS: PerProcess<Mutex<Lateness>> = PerProcess::new(Mutex::default);

/// The factor by which this process extends its timeouts. It is 1 unless the process is short of CPU.
pub fn slowdown() -> u32 {
    SLOWDOWN.load(Ordering::Relaxed)
}

/// Extends a timeout or a retry interval. Never use it for a lease, which must not outlast what its grantor assumes.
pub fn extend(duration: Duration) -> Duration {
    duration.saturating_mul(slowdown())
}

/// Sleeps, and records how late the task wakes up. Await it without interruption: the time for
/// which its task awaits something else would count as lateness.
pub async fn sleep_until(deadline: Instant) {
    // A deadline that has already passed is not the timer's lateness.
    let expected = deadline.max(Instant::now());
    raftsman_env::time::sleep_until(deadline).await;
    record_lateness(expected.elapsed());
}

/// Like [`sleep_until`], for a duration from now.
pub fn sleep(duration: Duration) -> impl Future<Output = ()> {
    sleep_until(Instant::now() + duration)
}

fn record_lateness(sample: Duration) {
    let now = monotonic_time();
    let mut lateness = LATENESS.lock();
    let slowdown = lateness.record(now, sample);
    SLOWDOWN.store(slowdown, Ordering::Relaxed);
    if slowdown > 1 && now >= lateness.next_log {
        lateness.next_log = now + LOG_INTERVAL;
        drop(lateness);
        tracing::info!("this process is short of CPU, and its timers fire late: extending its timeouts");
    }
}

#[derive(Default)]
struct Lateness {
    window_ends: MonotonicTime,
    sum: f64,
    count: u32,
    previous_mean: f64,
    sustained: f64,
    next_log: MonotonicTime,
}

impl Lateness {
    /// Returns the slowdown. It rises only after two late windows in a row, so that a single pause has no effect. It
    /// falls gradually, because load comes in bursts.
    fn record(&mut self, now: MonotonicTime, sample: Duration) -> u32 {
        if now >= self.window_ends {
            let mean = std::mem::take(&mut self.sum) / f64::from(std::mem::take(&mut self.count).max(1));
            self.sustained = mean.min(self.previous_mean).clamp(self.sustained * 0.95, MAX_SLOWDOWN.into());
            self.previous_mean = mean;
            self.window_ends = now + WINDOW;
        }
        self.sum += sample.min(MAX_SAMPLE).div_duration_f64(UNIT).powi(2);
        self.count += 1;
        (self.sustained as u32).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_lateness_extends_timeouts_and_only_for_a_while() {
        let mut lateness = Lateness::default();
        let mut now = MonotonicTime::default();
        let mut after = |timers: usize, late_ms| {
            let late = Duration::from_millis(late_ms);
            let slowdowns = (0..timers).map(|_| {
                now = now + Duration::from_millis(100) + late;
                lateness.record(now, late)
            });
            Vec::from_iter(slowdowns)
        };
        assert_eq!(after(50, 30), [1; 50]);
        assert_eq!(after(1, 60_000), [1]);
        assert_eq!(after(50, 1), [1; 50], "a single pause");
        assert_eq!(after(12, 56)[11], 5);
        assert_eq!(after(4, 5000)[3], MAX_SLOWDOWN);
        let recovery = after(140, 0);
        assert_eq!([recovery[8], recovery[139]], [9, 1]);
    }
}

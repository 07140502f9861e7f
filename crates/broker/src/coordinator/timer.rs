use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftsman_coordinator::runtime::Machine;
use raftsman_env::time::sleep;
use raftsman_types::MonotonicTime;
use tokio::sync::Notify;

use super::runtime::Runtime;

/// Schedules the timer task that a coordinator's shards share, so that it wakes at their earliest deadline.
pub(super) struct Timer {
    /// When the task wakes next, in milliseconds of the runtime's clock.
    wakes_at_ms: AtomicU64,
    earlier: Notify,
}

/// The maximum sleep of the timer task, so that the task notices when the [`Runtime`] has been dropped.
const IDLE: Duration = Duration::from_secs(60);

impl Timer {
    pub fn new() -> Timer {
        Timer { wakes_at_ms: AtomicU64::new(u64::MAX), earlier: Notify::new() }
    }

    /// Ensures that the timer task wakes no later than `at`.
    pub fn expect(&self, at: Option<MonotonicTime>) {
        if self.lower_to(at) {
            self.earlier.notify_one();
        }
    }

    /// Moves the next wake-up to `at` if that is earlier than planned. Returns whether the wake-up was moved.
    fn lower_to(&self, at: Option<MonotonicTime>) -> bool {
        // Rounded up, so that the task never wakes before the deadline.
        let Some(at_ms) = at.map(|at| at.as_millis().saturating_add(1)) else { return false };
        self.wakes_at_ms.fetch_min(at_ms, Ordering::AcqRel) > at_ms
    }
}

/// Runs the timer task, which fires the due timers of all shards until the [`Runtime`] is stopped or dropped.
pub(super) async fn run<M: Machine>(runtime: Weak<Runtime<M>>) {
    loop {
        let Some(live) = runtime.upgrade() else { return };
        let timer = &live.timer;
        // Setting a deadline earlier than `wakes_at_ms` notifies this task. That is needless while the task is awake,
        // so store 0: no deadline that the ticks below set can be earlier.
        timer.wakes_at_ms.store(0, Ordering::Release);
        let now = live.now().monotonic;
        let drivers = live.drivers();
        drivers.iter().for_each(|driver| driver.tick(now));
        // Let new deadlines notify this task again. The loop below picks up those that were set during the ticks.
        timer.wakes_at_ms.store(u64::MAX, Ordering::Release);
        for driver in drivers {
            timer.lower_to(driver.next_deadline());
        }
        timer.lower_to(live.log_summaries());
        let next = MonotonicTime::from_millis(timer.wakes_at_ms.load(Ordering::Acquire));
        let wait = next.since(live.now().monotonic).clamp(Duration::from_millis(1), IDLE);
        tokio::select! {
            () = sleep(wait) => {}
            () = timer.earlier.notified() => {}
            () = live.stopped.notified() => return,
        }
    }
}

//! Limits how many jobs a worker of a queue gets at a time.
//!
//! Clients ask for 500 records by default, and acknowledge them together. If the locks expire before that, all these
//! jobs run again. So a worker starts with one job, and gets more as long as it finishes them well within the lock.
//!
//! Java's share consumer fetches from all partition leaders at a time, unless `share.acquire.mode` is `record_limit`.
//! It buffers the responses, and runs a buffered job even if its lock has expired. A leader cannot tell whether its
//! jobs are the first or the last in that buffer, so their locks last one job timeout for each leader.

use std::time::Duration;

use raftsman_env::time::Instant;

/// The jobs of one fetch should take the lock duration divided by this.
const LOCK_DIVISOR: u32 = 3;
/// A worker that has waited this long starts with one job again, so that all idle workers share the next burst.
const MAX_IDLE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// When the worker got its current jobs, and their number.
    running: Option<(Instant, i64)>,
    idle_since: Option<Instant>,
    limit: i64,
}

impl Pace {
    /// Returns the maximum number of jobs for a fetch. A worker that fetches has finished its previous jobs.
    pub fn limit(&mut self, now: Instant, lock: Duration) -> i64 {
        if let Some((since, jobs)) = self.running.take() {
            let fitting = (lock / LOCK_DIVISOR).div_duration_f64(now - since) * jobs as f64;
            self.limit = self.limit.max(2 * jobs).min(fitting.ceil() as i64);
            self.idle_since = Some(now);
        }
        if self.idle_since.is_none_or(|since| now - since >= MAX_IDLE) {
            self.limit = 1;
        }
        self.limit
    }

    /// Whether the worker has had its current jobs for longer than `lock`.
    pub fn is_overdue(&self, now: Instant, lock: Duration) -> bool {
        self.running.is_some_and(|(since, _)| now - since > lock)
    }

    pub fn record_delivery(&mut self, now: Instant, jobs: i64) {
        self.running = (jobs > 0).then_some((now, jobs));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCK: Duration = Duration::from_secs(30);

    #[test]
    fn the_limit_doubles_while_the_jobs_fit_into_the_lock_and_restarts_after_a_pause() {
        for (job_ms, expected) in [
            ([0; 6], [1, 2, 4, 8, 16, 32]),
            ([2_000; 6], [1, 2, 4, 5, 5, 5]),
            ([25_000; 6], [1; 6]),
            ([10, 10, 10, 5_000, 10, 10], [1, 2, 4, 8, 2, 4]),
        ] {
            let mut pace = Pace::default();
            let mut now = Instant::now();
            let limits = job_ms.map(|job_ms| {
                let jobs = pace.limit(now, LOCK);
                pace.record_delivery(now, jobs);
                now += Duration::from_millis(job_ms * jobs.unsigned_abs());
                assert_eq!(pace.is_overdue(now, LOCK), job_ms == 5_000);
                jobs
            });
            assert_eq!(limits, expected);
            pace.limit(now, LOCK);
            assert_eq!(pace.limit(now + MAX_IDLE, LOCK), 1);
        }
    }
}

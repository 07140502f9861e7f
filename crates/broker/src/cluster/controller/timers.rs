//! The timeouts and backoffs of a broker's connections to the controllers. They scale with `broker.session.timeout.ms`,
//! so that raising that setting reduces reconnects and retries in a large or overloaded cluster.

use std::time::Duration;

use raftsman_env::random::random;
use raftsman_net::overload::extend;
use raftsman_types::Backoff;

pub(super) const MIN_BACKOFF: Duration = Duration::from_millis(30);
const MAX_BACKOFF: Duration = Duration::from_millis(300);
const BACKOFF_PER_BROKER: Duration = Duration::from_millis(5);
const OVERDUE_FAILOVER: Duration = Duration::from_secs(3);
pub(super) const MIN_SILENCE_LIMIT: Duration = Duration::from_secs(1);
const MAX_SILENCE_LIMIT: Duration = Duration::from_secs(10);

/// The minimum backoff after no controller has been active for `outage`. The backoff grows with the number of brokers,
/// because their retries can keep the controllers from completing an election. It stays below the default session
/// timeout.
pub(super) fn outage_backoff(outage: Duration, brokers: u32) -> Duration {
    let initial = (BACKOFF_PER_BROKER * brokers).min(MAX_BACKOFF);
    let backoff = if outage < OVERDUE_FAILOVER { initial } else { MAX_BACKOFF.max(2 * initial) };
    backoff.mul_f64(1.0 - random::<f64>() / 3.0)
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timers {
    pub(super) session_timeout: Duration,
}

impl Timers {
    /// How long a connection to a controller may be unresponsive before it counts as dead. This is only part of the
    /// session timeout, so that the broker has time to find another controller before it is fenced.
    pub(super) fn silence_limit(self) -> Duration {
        (self.session_timeout / 3).clamp(MIN_SILENCE_LIMIT, MAX_SILENCE_LIMIT)
    }

    /// How long a search waits for a new connection before it also tries the other controllers.
    pub(super) fn connect_wait(self) -> Duration {
        extend(self.silence_limit() / 4)
    }

    /// How long an idempotent request waits for one controller's response before it is retried on the next controller.
    pub(crate) fn attempt_timeout(self) -> Duration {
        extend(2 * self.silence_limit())
    }

    /// Returns the next backoff, given the `previous` one (zero for the first retry). Random jitter shortens the
    /// backoff by up to a third, so that brokers that lost their controller at the same time do not retry at the same
    /// time.
    pub(super) fn backoff_after(self, previous: Duration) -> Duration {
        let max = (self.session_timeout / 40).clamp(MIN_BACKOFF, MAX_BACKOFF);
        let backoff = Backoff { initial: MIN_BACKOFF, max }.after(previous);
        backoff - backoff.mul_f64(random::<f64>() / 3.0)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn many_brokers_retry_less_often() {
        for (seconds, brokers, ms) in [(0, 3, 15), (0, 60, 300), (5, 3, 300), (5, 60, 600), (5, 1000, 600)] {
            let backoff = outage_backoff(Duration::from_secs(seconds), brokers).as_millis();
            assert!((ms / 2..=ms).contains(&backoff), "{brokers} brokers after {seconds} s: {backoff} ms");
        }
    }

    #[test]
    fn timers_follow_the_session_timeout_within_limits() {
        for (session_ms, silence_ms, backoff_ms) in
            [(2, 1000, 30), (1000, 1000, 30), (9000, 3000, 225), (600_000, 10_000, 300)]
        {
            let timers = Timers { session_timeout: Duration::from_millis(session_ms) };
            assert_eq!(timers.silence_limit().as_millis(), silence_ms);
            assert!(timers.backoff_after(Duration::ZERO) <= MIN_BACKOFF);
            let backoffs = std::iter::successors(Some(Duration::ZERO), |last| Some(timers.backoff_after(*last)));
            let settled = BTreeSet::from_iter(backoffs.skip(20).take(100).map(|backoff| backoff.as_millis()));
            assert!(settled.len() > 1, "no jitter");
            assert!(settled.iter().all(|ms| (backoff_ms * 2 / 3..=backoff_ms).contains(ms)), "{settled:?}");
        }
    }
}

use std::time::Duration;

use raftsman_env::time::{Instant, sleep_until};
use raftsman_types::Backoff;

use crate::{ClientError, ClientOptions};

/// How long a call waits before [`ClientOptions::on_long_wait`] is called.
pub(crate) const LONG_WAIT: Duration = Duration::from_secs(5);

/// The exponential backoff and the deadline of one call.
#[derive(Debug, Clone)]
pub(crate) struct Retry {
    started: Instant,
    deadline: Instant,
    next: Duration,
    backoff: Backoff,
    on_long_wait: Option<fn(&str)>,
}

impl Retry {
    /// Starts a call that is retried for up to `timeout`.
    pub fn new(options: &ClientOptions, timeout: Duration) -> Retry {
        let started = Instant::now();
        let backoff = Backoff { initial: options.retry_backoff, max: options.max_retry_backoff };
        Retry {
            started,
            deadline: options.retry_deadline.map_or(started + timeout, |last| last.min(started + timeout)),
            next: backoff.initial,
            backoff,
            on_long_wait: options.on_long_wait,
        }
    }

    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Whether the deadline has passed.
    pub fn is_over(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Waits before the next attempt, twice as long each time.
    ///
    /// # Errors
    /// [`ClientError::TimedOut`] with `why` once the deadline has passed.
    pub async fn pause(&mut self, why: impl FnOnce() -> String) -> Result<(), ClientError> {
        if self.is_over() {
            let ms = self.started.elapsed().as_millis();
            return Err(ClientError::TimedOut { ms, what: why() });
        }
        if let Some(report) = self.on_long_wait.filter(|_| self.started.elapsed() >= LONG_WAIT) {
            report(&why());
        }
        sleep_until((Instant::now() + self.next).min(self.deadline)).await;
        self.next = self.backoff.after(self.next);
        Ok(())
    }
}

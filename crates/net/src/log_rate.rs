//! Bounds the number of log lines that peers can cause.

use std::fmt::Display;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::LogLimiter;

use crate::clock::monotonic_time;

const PERIOD: Duration = Duration::from_secs(10);

/// A [`LogLimiter`] on the system's clock that threads can share.
pub(crate) struct SharedLogLimiter(Mutex<LogLimiter>);

impl SharedLogLimiter {
    /// Admits `max_lines` lines in each [`PERIOD`].
    pub(crate) const fn new(max_lines: u32) -> SharedLogLimiter {
        SharedLogLimiter(Mutex::new(LogLimiter::new(max_lines, PERIOD)))
    }

    pub(crate) fn admit(&self) -> Option<u64> {
        self.0.lock().admit(monotonic_time())
    }
}

/// Logs that the TLS handshake or authentication failed on an outgoing connection. Rate limited, because nodes retry
/// many times a second.
pub(crate) fn log_failed_dial(address: &str, why: &dyn Display) {
    static RATE: SharedLogLimiter = SharedLogLimiter::new(3);
    if let Some(skipped) = RATE.admit() {
        tracing::warn!(skipped = (skipped > 0).then_some(skipped), "no secure connection to {address}: {why}");
    }
}

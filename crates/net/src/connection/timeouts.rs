//! The timeouts and periodic checks of a connection.

use std::task::{Context, Poll};
use std::time::Duration;

use raftsman_env::time::Instant;

use super::{Connection, End, LAST_REQUESTS_TIMEOUT};
use crate::response_budget::STALL_TIMEOUT;

/// No event reports that a send buffer has drained. A connection checks this long after its last progress,
/// and then at doubling intervals of up to [`SPENT_CHECK`].
const FIRST_BUFFER_CHECK: Duration = Duration::from_millis(10);
/// How often a connection with buffered data checks whether the request or response memory budget is exhausted. The
/// connection's timeouts are shorter in that case.
const SPENT_CHECK: Duration = Duration::from_secs(1);
/// How long a connection in a reserved slot may take to start HTTP/2 or to send its first request.
const RESERVED_FIRST_BYTES: Duration = Duration::from_secs(5);

impl Connection {
    pub(super) fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        if self.receive_buffer.holds_budget() {
            self.check_receive_buffer();
        }
        loop {
            if self.pipeline.unmute() {
                self.last_progress = Instant::now();
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            let (deadline, end) = self.deadline();
            let now = Instant::now();
            if now >= deadline {
                return Poll::Ready(end);
            }
            let wake = if self.output.holds_memory() {
                deadline.min(now + (now - self.last_progress).clamp(FIRST_BUFFER_CHECK, SPENT_CHECK))
            } else if self.reader.holds_budget() || self.receive_buffer.holds_budget() {
                deadline.min(now + SPENT_CHECK)
            } else if self.reader.is_silent() {
                deadline.min(now + self.shared.config.first_request_timeout)
            } else {
                deadline
            };
            let wake = self.pipeline.muted_until().map_or(wake, |unmuted| wake.min(unmuted));
            // Reset a running timer only if `wake` is earlier. A timer that fires too early is simply set again.
            if wake < self.timer.deadline() || self.timer.is_elapsed() {
                self.timer.as_mut().reset(wake);
            }
            if self.timer.as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }

    /// Returns the connection's earliest timeout, and the reason to report if it expires.
    fn deadline(&self) -> (Instant, End) {
        let config = &self.shared.config;
        if let Some(ending) = &self.ending {
            let since = self.pipeline.muted_until().map_or(ending.since, |unmuted| unmuted.max(ending.since));
            return (since.max(self.last_progress) + LAST_REQUESTS_TIMEOUT, End::Client);
        }
        // A client that waits for a response, or is throttled, is not idle.
        let waits = !self.pipeline.is_empty() || self.pipeline.muted_until().is_some();
        let idle_since = if waits && self.output.is_empty() { Instant::now() } else { self.last_progress };
        let max_idle = config.connections_max_idle.max(self.dispatcher.min_idle_timeout());
        let mut earliest = (idle_since + max_idle, End::Idle(max_idle));
        let mut at_latest = |deadline: Instant, end: End| {
            if deadline < earliest.0 {
                earliest = (deadline, end);
            }
        };
        let spent = self.shared.budget.is_spent();
        let stall_timeout =
            if spent && !self.output.is_empty() { Some(STALL_TIMEOUT) } else { self.output.stall_timeout() };
        if let Some(timeout) = stall_timeout {
            at_latest(self.last_progress + timeout, End::Stalled(timeout));
        }
        // The remaining timeouts limit how long the client takes to send. They do not apply while the server has paused
        // reading.
        if self.paused.is_some() {
            return earliest;
        }
        if self.reader.is_first() {
            let allowed = config.first_request_timeout;
            match self.reader.first_began() {
                _ if self.admission.is_reserved => {
                    at_latest(self.opened + RESERVED_FIRST_BYTES, End::FirstRequest(RESERVED_FIRST_BYTES));
                }
                Some(began) => {
                    at_latest(began + allowed + self.reader.first_request_extension(), End::FirstRequest(allowed))
                }
                // The client has sent nothing yet. Close the connection only if over half of `max.connections` are in
                // use, because clients often connect to every broker long before they send a request.
                None if self.shared.limits.is_crowded() => at_latest(self.opened + allowed, End::Silent(allowed)),
                None => {}
            }
        }
        if let Some(half_sent) = self.reader.deadline(config.frame_timeout, spent) {
            at_latest(half_sent, End::HalfSent);
        }
        earliest
    }
}

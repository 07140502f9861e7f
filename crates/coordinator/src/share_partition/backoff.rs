use std::time::Duration;

use raftsman_types::{MonotonicTime, Offset};

use super::{Kind, Limits, SharePartition, Span, Status, given_up};

const JITTER_DIVISOR: u32 = 5;

impl SharePartition {
    /// Restarts the backoff of records that await redelivery. Call this after loading the state, because backoff
    /// deadlines are not stored. If this broker still has the share partition from before the reload, pass it as
    /// `previous`, so that the records keep their deadlines.
    pub fn restart_backoffs(&mut self, now: MonotonicTime, limits: &Limits, previous: Option<&SharePartition>) {
        self.transition(self.start, self.end - 1, &|span| {
            (span.status == Status::Available && span.deliveries > 0).then(|| retry(now, span, limits))
        });
        let Some(previous) = previous else { return };
        self.returns.clone_from(&previous.returns);
        for (first, known) in previous.spans.of_kind(Kind::Backoff).chain(previous.spans.of_kind(Kind::Available)) {
            self.transition(first, known.last, &|span| {
                (span.status.is_waiting() && span.deliveries == known.deliveries).then(|| known.status.clone())
            });
        }
    }

    /// Restarts each backoff that has more time left than `limits` allow, so that a lowered setting takes effect.
    pub fn shorten_backoffs(&mut self, now: MonotonicTime, limits: &Limits) {
        if !self.has_running_backoff() {
            return;
        }
        self.transition(self.start, self.end - 1, &|span| {
            let Status::Backoff(until) = span.status else { return None };
            let wait = base_wait(span, limits);
            (until > now + wait + wait / JITTER_DIVISOR).then(|| retry(now, span, limits))
        });
    }
}

/// The status of records whose delivery attempt has failed.
pub(super) fn released(now: MonotonicTime, span: &Span, limits: &Limits) -> Status {
    if span.deliveries >= limits.deliveries { given_up(limits, false) } else { retry(now, span, limits) }
}

fn retry(now: MonotonicTime, span: &Span, limits: &Limits) -> Status {
    if limits.backoff.is_zero() {
        return Status::Available;
    }
    let wait = base_wait(span, limits);
    Status::Backoff(now + wait + jitter(wait, now, span.last))
}

/// The backoff without jitter.
fn base_wait(span: &Span, limits: &Limits) -> Duration {
    let exponential = limits.backoff.saturating_mul(1 << (span.deliveries - 1).clamp(0, 31));
    exponential.min(limits.max_backoff).max(limits.backoff)
}

/// Returns a jitter of up to 20% of `wait`. It is derived from a hash instead of a random number, so that the state
/// machine stays deterministic.
fn jitter(wait: Duration, now: MonotonicTime, offset: Offset) -> Duration {
    let hash = now.as_millis().wrapping_add_signed(offset).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    wait / JITTER_DIVISOR * u32::from(hash.to_be_bytes()[0]) / 255
}

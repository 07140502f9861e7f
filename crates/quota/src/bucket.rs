//! A token bucket that may go into debt (KIP-599). A large change passes immediately, and later
//! ones wait until it is paid for.

use std::time::Duration;

use raftsman_types::MonotonicTime;

use crate::rate::{Window, pause_for};

/// The tokens of a bucket at one moment.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Balance {
    /// Negative in debt.
    pub tokens: f64,
    /// Tokens that are added per second.
    pub rate: f64,
}

impl Balance {
    /// The time until the debt is paid. Zero without debt.
    pub fn pause(self) -> Duration {
        pause_for(-self.tokens, self.rate)
    }
}

/// Counts the tokens that are missing, so a new bucket is full.
#[derive(Debug, Default)]
pub(crate) struct TokenBucket {
    spent: f64,
    updated: MonotonicTime,
}

impl TokenBucket {
    pub fn balance(&mut self, window: Window, now: MonotonicTime, rate: f64) -> Balance {
        self.spent = (self.spent - rate * now.since(self.updated).as_secs_f64()).max(0.0);
        self.updated = self.updated.max(now);
        Balance { tokens: rate * window.span().as_secs_f64() - self.spent, rate }
    }

    pub fn scale(&mut self, factor: f64) {
        self.spent *= factor;
    }

    /// Forgives the debt that would take longer than `longest` to pay.
    pub fn forgive_beyond(&mut self, window: Window, now: MonotonicTime, rate: f64, longest: Duration) {
        let tokens = self.balance(window, now, rate).tokens;
        self.spent += (tokens + rate * longest.as_secs_f64()).min(0.0);
    }

    pub fn spend(&mut self, window: Window, now: MonotonicTime, rate: f64, tokens: f64) -> Balance {
        let before = self.balance(window, now, rate);
        self.spent += tokens;
        Balance { tokens: before.tokens - tokens, rate }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debt_is_paid_at_the_rate_and_savings_end_with_the_window() {
        let (window, at) = (Window::default(), MonotonicTime::from_millis);
        let mut bucket = TokenBucket::default();
        assert_eq!(bucket.balance(window, at(0), 2.0).tokens, 22.0);
        assert_eq!(bucket.spend(window, at(0), 2.0, 30.0).pause(), Duration::from_secs(4));
        let tokens = [1000, 4000, 5000, 600_000].map(|now| bucket.balance(window, at(now), 2.0).tokens);
        assert_eq!(tokens, [-6.0, 0.0, 2.0, 22.0]);
    }
}

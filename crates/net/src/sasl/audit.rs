//! The audit log's lines about logins.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raftsman_sasl::Identity;

const TARGET: &str = "raftsman_audit::login";
/// Strangers cause failures at will, so only this many are logged in each [`WINDOW`].
const FAILURES_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(1);
/// Limit for a text that a client has chosen.
const SHOWN_CHARACTERS_MAX: usize = 300;

/// Where and how a login is tried.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub listener: &'a str,
    pub address: Option<IpAddr>,
    pub mechanism: &'a str,
}

/// Logs the logins of one listener.
#[derive(Default)]
pub(super) struct LoginLog(Mutex<Failures>);

#[derive(Default)]
struct Failures {
    window_began: Option<Instant>,
    logged: u32,
    unlogged: u64,
}

impl Failures {
    /// `None` if this failure is not logged. Else how many were left out since the last line.
    fn count(&mut self, now: Instant) -> Option<u64> {
        if self.window_began.is_none_or(|began| now.duration_since(began) >= WINDOW) {
            (self.window_began, self.logged) = (Some(now), 0);
        }
        if self.logged == FAILURES_MAX {
            self.unlogged += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.unlogged))
    }
}

impl LoginLog {
    pub fn accepted(&self, attempt: Attempt<'_>, identity: &Identity) {
        tracing::info!(
            target: TARGET,
            principal = format!("User:{}", identity.name),
            address = attempt.address.map(|address| address.to_string()),
            listener = attempt.listener,
            mechanism = attempt.mechanism,
            delegation_token = identity.is_by_token.then_some(true),
            "audit: login accepted"
        );
    }

    pub fn failed(&self, attempt: Attempt<'_>, name: Option<&str>, reason: &str) {
        let Some(unlogged) = self.0.lock().count(Instant::now()) else { return };
        tracing::info!(
            target: TARGET,
            principal = name.map(|name| format!("User:{}", shortened(name))),
            address = attempt.address.map(|address| address.to_string()),
            listener = attempt.listener,
            mechanism = shortened(attempt.mechanism),
            reason = shortened(reason),
            failures_not_logged = (unlogged > 0).then_some(unlogged),
            "audit: login failed"
        );
    }
}

fn shortened(text: &str) -> &str {
    text.char_indices().nth(SHOWN_CHARACTERS_MAX).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_failures_is_counted_instead_of_logged() {
        let (mut failures, now) = (Failures::default(), Instant::now());
        assert_eq!((0..1000).filter_map(|_| failures.count(now)).count(), 10);
        assert_eq!([failures.count(now + WINDOW), failures.count(now + WINDOW)], [Some(990), Some(0)]);
    }
}

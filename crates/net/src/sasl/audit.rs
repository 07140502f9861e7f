//! Audit log entries for authentication.

use std::net::IpAddr;

use raftsman_sasl::Identity;

use crate::log_rate::SharedLogLimiter;

const TARGET: &str = "raftsman_audit::login";
/// The maximum number of failed authentications that are logged in ten seconds. Without a limit, any client could flood
/// the log.
const MAX_FAILURES: u32 = 100;
/// Text that a client supplies is truncated to this length in the log.
const MAX_SHOWN_CHARACTERS: usize = 300;

/// The origin and mechanism of an authentication attempt.
#[derive(Clone, Copy)]
pub struct Attempt<'a> {
    pub listener: &'a str,
    pub address: Option<IpAddr>,
    pub mechanism: &'a str,
}

/// Logs the authentications on one listener.
pub struct AuthenticationLog {
    failures: SharedLogLimiter,
}

impl Default for AuthenticationLog {
    fn default() -> AuthenticationLog {
        AuthenticationLog { failures: SharedLogLimiter::new(MAX_FAILURES) }
    }
}

impl AuthenticationLog {
    pub fn log_success(&self, attempt: Attempt<'_>, identity: &Identity) {
        tracing::info!(
            target: TARGET,
            principal = format!("User:{}", identity.name),
            address = attempt.address.map(|address| address.to_string()),
            listener = attempt.listener,
            mechanism = attempt.mechanism,
            groups = match identity.groups.names() {
                [] => identity.groups.summary(),
                names => Some(names.join(", ")),
            },
            delegation_token = identity.is_by_token.then_some(true),
            "audit: login accepted"
        );
    }

    pub fn log_failure(&self, attempt: Attempt<'_>, name: Option<&str>, reason: &str) {
        let Some(unlogged) = self.failures.admit() else { return };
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
    text.char_indices().nth(MAX_SHOWN_CHARACTERS).map_or(text, |(end, _)| &text[..end])
}

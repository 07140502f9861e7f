//! Writes authorization denials to the audit log, at a bounded rate.

use std::hash::{BuildHasher, RandomState};
use std::mem::discriminant;
use std::time::Duration;

use raftsman_broker::peers::without_incarnation;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_metadata::{Authorizer, AuthorizerSettings, Denial};
use raftsman_types::{LogKey, LogLimiter, MonotonicTime, truncated};

/// A repeated denial is logged once per period.
const PERIOD: Duration = Duration::from_secs(60);
const LINES_PER_PERIOD: u32 = 1000;
/// Keeps one principal from hiding the denials of the others.
const LINES_PER_PRINCIPAL: u32 = 100;
const MAX_CLIENT_ID_BYTES: usize = 255;

/// Creates an authorizer that logs its denials.
pub(crate) fn authorizer(settings: Option<AuthorizerSettings>) -> Authorizer {
    let Some(settings) = settings else { return Authorizer::NONE };
    let limiter = Mutex::new(LogLimiter::new(LINES_PER_PERIOD, PERIOD));
    let (started, hasher) = (Instant::now(), RandomState::new());
    Authorizer::reporting(settings, move |denial| {
        let Denial { caller, operation, resource_type, name, cause, .. } = *denial;
        let principal = hasher.hash_one(&caller.principal);
        let subject =
            hasher.hash_one((principal, caller.address, operation, resource_type, name, discriminant(&cause)));
        let keys = [LogKey { hash: principal, max_lines: LINES_PER_PRINCIPAL }, LogKey { hash: subject, max_lines: 1 }];
        let now = MonotonicTime::from_start(started.elapsed());
        let Some(left_out) = limiter.lock().admit_keyed(now, &keys) else { return };
        tracing::info!(
            target: "raftsman_audit::refusal",
            principal = caller.principal.to_string().as_str(),
            address = caller.host().as_str(),
            client_id = &*truncated(without_incarnation(caller.client_id.as_deref().unwrap_or_default()), MAX_CLIENT_ID_BYTES),
            listener = caller.listener.as_deref().unwrap_or_default(),
            groups = caller.groups.summary(),
            left_out,
            "audit: {denial}"
        );
    })
}

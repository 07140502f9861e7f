//! Logs rejected writes, at a bounded rate.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::{Caller, ErrorCode, LogKey, LogLimiter, MonotonicTime, truncated};

use super::activity::MAX_NAME_BYTES;
use crate::peers::without_incarnation;

/// A repeated rejection is logged once per period.
const PERIOD: Duration = Duration::from_secs(60);
const LINES_PER_PERIOD: u32 = 200;
/// Keeps one host from hiding the rejections of the others.
const LINES_PER_HOST: u32 = 20;

pub(crate) struct RejectionLog(Mutex<LogLimiter>);

impl Default for RejectionLog {
    fn default() -> RejectionLog {
        RejectionLog(Mutex::new(LogLimiter::new(LINES_PER_PERIOD, PERIOD)))
    }
}

impl RejectionLog {
    /// Texts that a client can influence are fields, because fields are quoted and the message is not.
    pub fn write(&self, caller: &Caller, topic: &str, code: ErrorCode, reason: &str, now: MonotonicTime) {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let subject = hasher.hash_one((caller.address, &caller.principal, &caller.client_id, topic, code.code()));
        let keys = [
            LogKey { hash: hasher.hash_one(caller.address), max_lines: LINES_PER_HOST },
            LogKey { hash: subject, max_lines: 1 },
        ];
        let Some(left_out) = self.0.lock().admit_keyed(now, &keys) else { return };
        let client_id = without_incarnation(caller.client_id.as_deref().unwrap_or_default());
        tracing::warn!(
            client_id = &*truncated(client_id, MAX_NAME_BYTES),
            address = caller.host().as_str(),
            principal = caller.principal.to_string().as_str(),
            topic = &*truncated(topic, MAX_NAME_BYTES),
            reason,
            left_out,
            "rejected a write with {code}"
        );
    }
}

//! Waiting for conditions.

use std::time::{Duration, Instant};

/// Longer than any step of a test takes on a busy machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The message of a wait that ran out.
pub fn timed_out(what: &str, at_most: Duration) -> String {
    format!("waited {at_most:?} in vain for {what}")
}

/// Waits until `condition`, which `what` describes, is true.
///
/// # Panics
/// The condition is not true within `at_most`.
#[track_caller]
pub fn wait_until(what: &str, at_most: Duration, mut condition: impl FnMut() -> bool) {
    wait_until_some(what, at_most, || condition().then_some(()));
}

/// Waits until `look` returns a value, which `what` describes, and returns that.
///
/// # Panics
/// `look` returns nothing within `at_most`.
#[track_caller]
pub fn wait_until_some<T>(what: &str, at_most: Duration, look: impl FnMut() -> Option<T>) -> T {
    match try_wait_until_some(what, at_most, look) {
        Ok(found) => found,
        Err(message) => panic!("{message}"),
    }
}

/// Like [`wait_until`], for callers that go on after a failure.
///
/// # Errors
/// The condition is not true within `at_most`.
pub fn try_wait_until(what: &str, at_most: Duration, mut condition: impl FnMut() -> bool) -> Result<(), String> {
    try_wait_until_some(what, at_most, || condition().then_some(()))
}

/// Like [`wait_until_some`], for callers that go on after a failure.
///
/// # Errors
/// `look` returns nothing within `at_most`.
pub fn try_wait_until_some<T>(what: &str, at_most: Duration, mut look: impl FnMut() -> Option<T>) -> Result<T, String> {
    let start = Instant::now();
    loop {
        if let Some(found) = look() {
            return Ok(found);
        }
        if start.elapsed() > at_most {
            return Err(timed_out(what, at_most));
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
}

//! Checks `raftsman health` against the workload: it fails during a long outage, and its findings clear afterwards.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use raftsman_testkit::{Access, WAIT_TIMEOUT, try_wait_until};

use crate::chaos::workload::Waits;
use crate::health::check::Check;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Runs `health` whenever a client has been failing for `limit`.
pub struct HealthWatch<'a> {
    pub waits: &'a Waits,
    pub limit: Duration,
    pub check: &'a (dyn Fn() -> Check + Sync),
}

impl HealthWatch<'_> {
    /// Returns the result of `step`, and how many checks have rightly failed meanwhile. Only failures since the start
    /// of `step` count, because clients may need a timeout to notice that an earlier fault has ended.
    ///
    /// # Errors
    /// `step` fails, or a check passed although a client was failing.
    pub fn during<T>(&self, step: impl FnOnce() -> Result<T, String>) -> Result<(T, usize), String> {
        let (began, (running, ended)) = (Instant::now(), channel::<()>());
        let is_running = move |wait| ended.recv_timeout(wait) == Err(RecvTimeoutError::Timeout);
        let watch = move || {
            let (mut failed_checks, mut missed) = (0, None);
            while is_running(CHECK_INTERVAL) {
                let since = Instant::now().checked_sub(self.limit).filter(|since| *since > began);
                let Some(since) = since.filter(|since| !self.waits.behind(*since).is_empty()) else { continue };
                let check = (self.check)();
                let lanes = self.waits.behind(since);
                if !check.passed {
                    failed_checks += 1;
                } else if !lanes.is_empty() && is_running(Duration::ZERO) {
                    missed = Some(format!("clients {lanes:?} have been failing for {:?}, but {check}", self.limit));
                }
            }
            missed.map_or(Ok(failed_checks), Err)
        };
        scope(|scope| {
            let watcher = scope.spawn(watch);
            let result = step();
            drop(running);
            match (result, watcher.join().expect("the check does not panic")) {
                (Ok(value), Ok(failed_checks)) => Ok((value, failed_checks)),
                (Err(error), Err(missed)) => Err(format!("{error}; {missed}")),
                (Err(error), Ok(_)) | (Ok(_), Err(error)) => Err(error),
            }
        })
    }
}

/// Waits until `health` passes without a finding.
///
/// # Errors
/// A finding remains.
pub fn wait_until_findings_clear(access: &Access) -> Result<(), String> {
    let mut last = String::new();
    let cleared = try_wait_until("all findings to clear", WAIT_TIMEOUT, || {
        sleep(if last.is_empty() { Duration::ZERO } else { CHECK_INTERVAL });
        let check = Check::run(access, &[]);
        last = check.to_string();
        check.passed && check.findings.is_empty()
    });
    cleared.map_err(|error| format!("{error}: {last}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Watches a client during two checks. The client makes no progress, unless `during_check` adds some.
    fn watch(passes: bool, during_check: impl Fn(&Waits) + Sync) -> Result<usize, String> {
        let (waits, (checked, checks)) = (Waits::of(1), channel());
        let check = || {
            during_check(&waits);
            checked.send(()).expect("the receiver outlives the watch");
            Check::from_json(&json!({ "ok": passes }))
        };
        let watch = HealthWatch { waits: &waits, limit: Duration::ZERO, check: &check };
        watch.during(|| Ok(checks.iter().take(2).count())).map(|(_, failed_checks)| failed_checks)
    }

    #[test]
    fn a_check_must_not_pass_while_a_client_is_failing() {
        assert!(watch(true, |_| ()).unwrap_err().contains("clients [0] have been failing"));
        assert!(watch(false, |_| ()).unwrap() >= 2);
    }

    #[test]
    fn a_check_may_pass_if_the_client_recovers_meanwhile() {
        assert_eq!(watch(true, |waits| waits.done(0, Instant::now())), Ok(0));
    }
}

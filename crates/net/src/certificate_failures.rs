//! Remembers the addresses whose TLS handshakes keep failing because of a certificate, for health checks.

use std::net::IpAddr;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::{MonotonicTime, Recurrence, Streaks};

/// Further addresses are not tracked.
const MAX_ADDRESSES: usize = 64;
/// A reason can quote the names in a peer's certificate.
const MAX_REASON_CHARS: usize = 300;

/// The error of a handshake in which one side has rejected the other's certificate.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct CertificateRejected(pub String);

/// An address whose handshakes keep failing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFailure {
    pub address: IpAddr,
    /// The reason of the latest failure.
    pub reason: String,
    pub age: Duration,
}

/// The recent failures of one listener.
#[derive(Debug)]
pub struct CertificateFailures(Mutex<Streaks<IpAddr, String>>);

impl Default for CertificateFailures {
    fn default() -> CertificateFailures {
        CertificateFailures(Mutex::new(Streaks::new(MAX_ADDRESSES)))
    }
}

impl CertificateFailures {
    pub(crate) fn record(&self, now: MonotonicTime, address: IpAddr, reason: &str) {
        let reason = reason.chars().filter(|c| !c.is_control()).take(MAX_REASON_CHARS).collect();
        self.0.lock().record(now, Recurrence::RETRIES, address.to_canonical(), reason);
    }

    /// Sorted by address.
    pub fn lasting(&self, now: MonotonicTime) -> Vec<CertificateFailure> {
        let failures = self.0.lock();
        let lasting = failures.lasting(now).map(|(address, streak)| CertificateFailure {
            address: *address,
            age: now.since(streak.since),
            reason: streak.latest.clone(),
        });
        lasting.collect()
    }

    #[cfg(test)]
    pub(crate) fn latest_reason(&self) -> Option<String> {
        self.0.lock().current(MonotonicTime::default()).next().map(|(_, streak)| streak.latest.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recurring_failures_last_and_their_memory_is_bounded() {
        let failures = CertificateFailures::default();
        let at = |seconds: u64| MonotonicTime::from_millis(1000 * seconds);
        for (now, expected) in [(0, 0), (10, 0), (20, MAX_ADDRESSES), (60, 0)] {
            (0..=255).for_each(|last| failures.record(at(now), [192, 0, 2, last].into(), &"x\n".repeat(999)));
            assert_eq!(failures.lasting(at(now)).len(), expected, "{now}");
        }
        assert_eq!(failures.latest_reason(), Some("x".repeat(MAX_REASON_CHARS)));
    }
}

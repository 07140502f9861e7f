//! Remembers the addresses whose TLS handshakes keep failing because of a certificate, for health checks.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;

use crate::streak::Streak;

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
#[derive(Debug, Default)]
pub struct CertificateFailures(Mutex<BTreeMap<IpAddr, (Streak, String)>>);

impl CertificateFailures {
    pub(crate) fn record(&self, now: Instant, address: IpAddr, reason: &str) {
        let (mut failures, address) = (self.0.lock(), address.to_canonical());
        failures.retain(|_, (streak, _)| !streak.has_ended(now));
        if failures.len() < MAX_ADDRESSES || failures.contains_key(&address) {
            let (streak, latest) = failures.entry(address).or_insert((Streak::new(now), String::new()));
            streak.record(now);
            *latest = reason.chars().filter(|c| !c.is_control()).take(MAX_REASON_CHARS).collect();
        }
    }

    /// Sorted by address.
    pub fn lasting(&self, now: Instant) -> Vec<CertificateFailure> {
        let failures = self.0.lock();
        let lasting = failures.iter().filter_map(|(address, (streak, reason))| {
            Some(CertificateFailure { address: *address, age: streak.lasting(now)?, reason: reason.clone() })
        });
        lasting.collect()
    }

    #[cfg(test)]
    pub(crate) fn latest_reason(&self) -> Option<String> {
        self.0.lock().values().next().map(|(_, reason)| reason.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recurring_failures_last_and_their_memory_is_bounded() {
        let (failures, start) = (CertificateFailures::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        for (now, expected) in [(0, 0), (10, 0), (20, MAX_ADDRESSES), (60, 0)] {
            (0..=255).for_each(|last| failures.record(at(now), [192, 0, 2, last].into(), &"x\n".repeat(999)));
            assert_eq!(failures.lasting(at(now)).len(), expected, "{now}");
        }
        assert_eq!(failures.latest_reason(), Some("x".repeat(MAX_REASON_CHARS)));
    }
}

//! Limits how fast replicas that are not in sync catch up.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// The quota is counted in billionths of a byte, so that the amount accrued per nanosecond is an integer at any rate.
const BYTE: i128 = 1_000_000_000;
/// Unused quota accumulates for at most this long.
const MAX_SAVED: Duration = Duration::from_secs(1);
/// Limits the quota's debt to the bytes that accrue in this time. Without the limit, one large batch could stall
/// replication for an hour at a low rate. Kafka also forgets any excess after ten seconds.
const MAX_OWED: Duration = Duration::from_secs(10);
/// Once the quota is used up, transfers pause until it holds the bytes that accrue in this time.
const RESUME_AFTER: Duration = Duration::from_millis(100);
// Otherwise the quota could never hold enough to resume.
const _: () = assert!(RESUME_AFTER.as_millis() < MAX_SAVED.as_millis());

/// The replication throttle (KIP-73): a token bucket for the bytes that a broker sends, or receives, for throttled
/// replicas that are out of sync.
///
/// Traffic of in-sync replicas is never throttled, because acks depend on it. Unlike in Kafka, that traffic is not
/// charged to the quota either. Otherwise it could use up the quota, and out-of-sync replicas might never catch up.
#[derive(Debug, Clone)]
pub struct CatchUpQuota {
    bytes_per_second: i64,
    /// The available quota, in units of 1/[`BYTE`] bytes. It is negative if the quota was exceeded.
    units: i128,
    filled_at: MonotonicTime,
    waits: bool,
}

impl Default for CatchUpQuota {
    fn default() -> CatchUpQuota {
        CatchUpQuota { bytes_per_second: i64::MAX, units: 0, filled_at: MonotonicTime::default(), waits: false }
    }
}

impl CatchUpQuota {
    /// Sets the rate in bytes per second. [`i64::MAX`] means no limit. Changing the rate resets the available quota to
    /// zero, which also clears any debt. Returns whether the rate changed.
    pub fn set_rate(&mut self, bytes_per_second: i64, now: MonotonicTime) -> bool {
        let changes = bytes_per_second != self.bytes_per_second;
        if changes {
            *self = CatchUpQuota { bytes_per_second, units: 0, filled_at: now, waits: false };
        }
        changes
    }

    /// Returns how many bytes may be sent now. If that is 0, the caller should retry later. A single batch
    /// may exceed the allowance, and is charged once it is sent.
    pub fn allowance(&mut self, now: MonotonicTime) -> usize {
        if self.bytes_per_second == i64::MAX {
            return usize::MAX;
        }
        self.fill(now);
        let enough = if self.waits { self.worth(RESUME_AFTER) } else { 0 };
        self.waits = self.units < enough.max(BYTE);
        if self.waits { 0 } else { usize::try_from(self.units / BYTE).unwrap_or(usize::MAX) }
    }

    pub fn spend(&mut self, bytes: usize, now: MonotonicTime) {
        if self.bytes_per_second != i64::MAX {
            self.fill(now);
            self.units = (self.units - bytes as i128 * BYTE).max(-self.worth(MAX_OWED));
        }
    }

    /// Credits the quota with bytes that were charged but not sent.
    pub fn refund(&mut self, bytes: usize, now: MonotonicTime) {
        if self.bytes_per_second != i64::MAX {
            self.units += bytes as i128 * BYTE;
            self.fill(now);
        }
    }

    fn fill(&mut self, now: MonotonicTime) {
        let accrued = self.worth(now.since(self.filled_at));
        self.filled_at = self.filled_at.max(now);
        self.units = (self.units + accrued).min(self.worth(MAX_SAVED).max(BYTE));
    }

    fn worth(&self, time: Duration) -> i128 {
        i128::from(self.bytes_per_second) * time.as_nanos() as i128
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> MonotonicTime {
        MonotonicTime::from_millis(ms)
    }

    fn quota(bytes_per_second: i64) -> CatchUpQuota {
        let mut quota = CatchUpQuota::default();
        quota.set_rate(bytes_per_second, at(0));
        quota
    }

    #[test]
    fn without_a_rate_nothing_is_limited() {
        let mut quota = CatchUpQuota::default();
        quota.spend(usize::MAX, at(0));
        assert_eq!(quota.allowance(at(0)), usize::MAX);
        quota.set_rate(i64::MAX, at(1));
        assert_eq!(quota.allowance(at(1)), usize::MAX);
    }

    #[test]
    fn no_more_is_sent_than_the_rate_allows() {
        for (rate, batch) in
            [(1_000, 100), (1_000, 1_000_000), (50_000_000, 131_072), (7, 5), (999_999_999_999, 1 << 20)]
        {
            let mut quota = quota(rate);
            let mut passed = 0u64;
            let last_ms = 60_000;
            for ms in (0..=last_ms).step_by(20) {
                for _ in 0..3 {
                    let allowance = quota.allowance(at(ms));
                    if allowance > 0 {
                        // Send as many whole batches as the allowance covers, but at least one.
                        let bytes = (allowance / batch).max(1) * batch;
                        quota.spend(bytes, at(ms));
                        passed += bytes as u64;
                    }
                }
            }
            let allowed = rate as u64 * last_ms / 1000;
            // The total may exceed the rate by one batch. In addition, the part of a batch beyond ten seconds' worth of
            // quota (`MAX_OWED`) is never charged.
            let forgotten = (batch as u64).saturating_sub(10 * rate as u64) * (last_ms / 10_000);
            assert!(passed <= allowed + batch as u64 + forgotten, "{rate}: {passed} of {allowed}");
            assert!(passed + rate as u64 / 5 + batch as u64 >= allowed, "{rate}: {passed} of {allowed}");
        }
    }

    #[test]
    fn an_unused_quota_is_kept_for_a_second() {
        let mut quota = quota(1000);
        assert_eq!(quota.allowance(at(500)), 500);
        assert_eq!(quota.allowance(at(60_000)), 1000);
        quota.spend(1000, at(60_000));
        assert_eq!(quota.allowance(at(60_000)), 0);
    }

    #[test]
    fn a_used_up_quota_resumes_with_a_useful_amount() {
        let mut quota = quota(1000);
        quota.spend(1000, at(1000));
        assert_eq!(quota.allowance(at(1000)), 0);
        assert_eq!(quota.allowance(at(1099)), 0, "99 bytes are not worth a frame");
        assert_eq!(quota.allowance(at(1100)), 100);
        quota.spend(50, at(1100));
        assert_eq!(quota.allowance(at(1100)), 50, "it does not have to wait again");
    }

    #[test]
    fn refunded_bytes_may_be_sent_later() {
        let mut quota = quota(1000);
        quota.spend(600, at(1000));
        assert_eq!(quota.allowance(at(1000)), 400);
        quota.refund(100, at(1000));
        assert_eq!(quota.allowance(at(1000)), 500);
        quota.refund(usize::MAX, at(1000));
        assert_eq!(quota.allowance(at(1000)), 1000, "never more than can be saved");
    }

    #[test]
    fn a_changed_rate_resets_the_quota_and_the_same_rate_does_not() {
        let mut quota = quota(1000);
        quota.spend(9_000, at(0));
        quota.set_rate(1000, at(100));
        assert_eq!(quota.allowance(at(1000)), 0, "it still owes 8,000 bytes");
        quota.set_rate(2000, at(1000));
        assert_eq!(quota.allowance(at(1500)), 1000);
        quota.set_rate(i64::MAX, at(1500));
        assert_eq!(quota.allowance(at(1500)), usize::MAX);
    }

    #[test]
    fn a_rate_of_zero_allows_nothing_and_a_low_one_a_batch_every_ten_seconds() {
        let mut none = quota(0);
        assert_eq!(none.allowance(at(1_000_000)), 0);
        let mut low = quota(1);
        assert_eq!(low.allowance(at(999)), 0);
        assert_eq!(low.allowance(at(1100)), 1);
        low.spend(1 << 20, at(1100));
        assert_eq!(low.allowance(at(11_000)), 0);
        assert_eq!(low.allowance(at(12_200)), 1);
    }
}

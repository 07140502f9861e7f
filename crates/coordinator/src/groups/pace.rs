//! How often members of consumer, share and streams groups send heartbeats.
//!
//! Members learn of changes only from heartbeat responses, so the interval is short during a rebalance and grows
//! afterwards. The interval must stay longer than a heartbeat's round trip, because clients handle an overdue response
//! badly. Kafka's clients busy-wait, which delays other members in the same process, and librdkafka closes its
//! connection. A member whose heartbeat is late therefore gets a longer interval.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// The heartbeat interval while a group of up to 100 members rebalances.
const SETTLING_INTERVAL: Duration = Duration::from_millis(100);
/// During a rebalance, the heartbeat interval is at least this duration times the number of members. This bounds the
/// load from large groups.
const BETWEEN_MEMBERS: Duration = Duration::from_millis(1);
/// After a rebalance, the heartbeat interval is roughly the time since the last assignment divided by this value. The
/// interval grows only gradually, because one rebalance is often followed by another.
const CALMING: u32 = 10;
/// A late heartbeat raises a member's minimum heartbeat interval (`Pace::least`). That minimum is halved again each
/// time the member's heartbeats have been on time for this long.
const RECOVERY: Duration = Duration::from_secs(5);

/// The time between two heartbeats of a member while its group rebalances.
pub(super) fn settling_interval(members: usize) -> Duration {
    let members = u32::try_from(members).unwrap_or(u32::MAX);
    SETTLING_INTERVAL.max(BETWEEN_MEMBERS.saturating_mul(members))
}

/// The heartbeat interval after a rebalance. The interval doubles in steps instead of growing continuously, because
/// Kafka's clients log every change of the interval.
pub(super) fn calming_interval(members: usize, since_assignment: Duration) -> Duration {
    let least = settling_interval(members);
    let times = u32::try_from((since_assignment / CALMING).as_millis() / least.as_millis()).unwrap_or(u32::MAX);
    least.saturating_mul(1 << times.max(1).ilog2())
}

/// One member's adaptive heartbeat schedule: the interval that it was last sent, and when its next heartbeat is due.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    interval: Duration,
    pub next_heartbeat: MonotonicTime,
    /// The member's minimum heartbeat interval. It grows when a heartbeat is late, and shrinks after `RECOVERY`.
    least: Duration,
    least_since: MonotonicTime,
}

impl Pace {
    /// Computes a member's next heartbeat interval after a heartbeat at `now`. The interval is `wanted`, or longer if
    /// the member has been late, but never exceeds `configured`.
    pub fn after(before: Option<Pace>, now: MonotonicTime, wanted: Duration, configured: Duration) -> Pace {
        let (least, least_since) = match before {
            None => (Duration::ZERO, now),
            Some(before) if now > before.next_heartbeat + before.interval / 2 => (before.interval * 2, now),
            Some(before) if now >= before.least_since + RECOVERY => (before.least / 2, now),
            Some(before) => (before.least, before.least_since),
        };
        let interval = wanted.max(least).min(configured);
        Pace { interval, next_heartbeat: now + interval, least, least_since }
    }

    pub fn interval_ms(self) -> i32 {
        i32::try_from(self.interval.as_millis()).unwrap_or(i32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The heartbeat intervals that a member gets during a rebalance, if each heartbeat is late by the corresponding
    /// entry of `late_ms`.
    fn intervals(late_ms: &[u64]) -> Vec<i32> {
        let after = |before, now| Pace::after(before, now, SETTLING_INTERVAL, Duration::from_secs(5));
        let mut pace = after(None, MonotonicTime::default());
        let next = |late: &u64| {
            pace = after(Some(pace), pace.next_heartbeat + Duration::from_millis(*late));
            pace.interval_ms()
        };
        late_ms.iter().map(next).collect()
    }

    #[test]
    fn a_member_gets_the_time_that_its_heartbeats_take() {
        assert_eq!(intervals(&[50; 3]), [100; 3]);
        assert_eq!(intervals(&[300; 5]), [200, 400, 800, 800, 800]);
        assert_eq!(intervals(&[9_000; 7]), [200, 400, 800, 1600, 3200, 5000, 5000]);
    }

    #[test]
    fn one_pause_slows_a_member_a_little_and_for_a_while() {
        let mut late_ms = [0; 26];
        late_ms[0] = 4_000;
        let given = intervals(&late_ms);
        assert_eq!((&given[..25], given[25]), (&[200; 25][..], 100));
    }
}

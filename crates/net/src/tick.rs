//! Aligns the periodic work of a process to common ticks, so that a thread wakes once for all of it.
//!
//! The ticks of a period are its multiples, counted from an instant at which the process starts. Nodes are therefore not
//! aligned with each other.

use std::time::Duration;

use raftsman_env::process::PerProcess;
use raftsman_env::time::Instant;

use crate::overload::sleep_until;

static ORIGIN: PerProcess<Instant> = PerProcess::new(Instant::now);

/// Returns the first tick of `period` that is later than `after`. It is at most one period later.
pub fn next_tick(after: Instant, period: Duration) -> Instant {
    let phase = after.saturating_duration_since(*ORIGIN).as_nanos() % period.as_nanos().max(1);
    after + (period - Duration::from_nanos(phase as u64))
}

/// Sleeps until the next tick of `period`.
pub fn sleep_until_tick(period: Duration) -> impl Future<Output = ()> {
    sleep_until(next_tick(Instant::now(), period))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_share_their_common_multiples() {
        let ms = Duration::from_millis;
        let second = next_tick(*ORIGIN, ms(1000));
        for (after, period, expected) in [(0, 200, 200), (1, 200, 200), (199, 200, 200), (801, 200, 1000), (7, 0, 7)] {
            assert_eq!(next_tick(second + ms(after), ms(period)), second + ms(expected), "{after} {period}");
        }
    }
}

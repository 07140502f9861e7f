//! Tells a lasting problem from single events.

use std::time::Duration;

use raftsman_env::time::Instant;

/// Events that recur without a long gap, such as the rejections of a client that keeps retrying.
#[derive(Debug, Clone, Copy)]
pub struct Streak {
    first: Instant,
    last: Instant,
}

impl Streak {
    /// A longer gap ends a streak. librdkafka reconnects at least every 10 s.
    pub const MAX_GAP: Duration = Duration::from_secs(12);
    /// Longer than [`Self::MAX_GAP`], so that two events are not enough.
    pub const MIN_LENGTH: Duration = Duration::from_secs(15);

    pub fn new(now: Instant) -> Streak {
        Streak { first: now, last: now }
    }

    pub fn record(&mut self, now: Instant) {
        *self = Streak { first: if self.has_ended(now) { now } else { self.first }, last: now };
    }

    pub fn has_ended(&self, now: Instant) -> bool {
        now.duration_since(self.last) > Streak::MAX_GAP
    }

    /// The time since the first event, if the streak is long enough and has not ended.
    pub fn lasting(&self, now: Instant) -> Option<Duration> {
        let is_long = self.last.duration_since(self.first) >= Streak::MIN_LENGTH;
        (is_long && !self.has_ended(now)).then(|| now.duration_since(self.first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recurring_events_last_and_a_gap_ends_them() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (events, now, expected) in [
            (&[][..], 5, None),
            (&[10], 20, None),
            (&[10, 20], 25, Some(25)),
            (&[10, 20], 33, None),
            (&[10, 20, 40], 40, None),
        ] {
            let mut streak = Streak::new(start);
            events.iter().for_each(|event| streak.record(at(*event)));
            assert_eq!(streak.lasting(at(now)).map(|age| age.as_secs()), expected, "{events:?} at {now}");
        }
    }
}

//! Sizes the flow control credit of a replication stream from its throughput and round-trip time.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// If a stream takes longer than this to use up its credit, the credit is not the bottleneck, and the window shrinks to
/// its minimum.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(2);

/// The bytes of records that a leader may send before the follower has processed them.
///
/// The follower sizes the window by timing *rounds*, without help from the leader. A round begins when the follower
/// returns credit, and ends with the first frame that the leader could not have sent without that credit. A round takes
/// one round trip if the credit limits the stream, and longer otherwise. The target size is twice the bytes that arrive
/// during the shortest round's duration. So the window keeps doubling until a larger window no longer raises the
/// throughput.
#[derive(Debug)]
pub struct CreditWindow {
    min_size: usize,
    size: usize,
    target: usize,
    shortest_round: Duration,
    round: Option<Round>,
}

#[derive(Debug)]
struct Round {
    began: MonotonicTime,
    /// The size of the window before the round began.
    size: usize,
    /// The bytes received in this round. They include the frame for which credit was returned at the round's start.
    bytes: usize,
}

impl CreditWindow {
    pub fn new(min_size: usize) -> CreditWindow {
        CreditWindow { min_size, size: min_size, target: min_size, shortest_round: MAX_ROUND_TRIP, round: None }
    }

    /// The bytes by which the window exceeds its minimum size.
    pub fn extra_bytes(&self) -> usize {
        self.size - self.min_size
    }

    /// Returns the credit to send for a processed frame with `bytes` of records. The window may exceed its minimum size
    /// by at most `max_extra_bytes`.
    pub fn on_processed(&mut self, bytes: usize, max_extra_bytes: usize, now: MonotonicTime) -> usize {
        if let Some(round) = self.round.take_if(|round| round.bytes >= round.size) {
            self.end_round(&round, now);
        }
        self.round.get_or_insert(Round { began: now, size: self.size, bytes: 0 }).bytes += bytes;
        let before = self.size;
        let wanted = self.target.clamp(self.min_size, self.min_size + max_extra_bytes);
        // Granted credit cannot be revoked, so the window shrinks by returning less credit than the frame used. Return
        // at least half of `bytes`, so that the stream does not stall.
        self.size = wanted.max(before.saturating_sub(bytes / 2));
        self.size + bytes - before
    }

    fn end_round(&mut self, round: &Round, now: MonotonicTime) {
        let took = now.since(round.began).max(Duration::from_micros(1));
        if took > MAX_ROUND_TRIP {
            self.target = self.min_size;
            return;
        }
        // `shortest_round` estimates the round-trip time. If network latency rises, the old estimate is too short, and
        // the window shrinks to its minimum size. So restart the estimate at that size, which lets the window grow
        // again.
        self.shortest_round = if round.size == self.min_size { took } else { self.shortest_round.min(took) };
        self.target = (2.0 * round.bytes as f64 * self.shortest_round.div_duration_f64(took)) as usize;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const MIB: usize = 1 << 20;
    const FRAME_BYTES: usize = 100_000;

    /// Simulates a network link between a leader with an endless backlog and its follower.
    struct Link {
        window: CreditWindow,
        max_extra_bytes: usize,
        credit: i64,
        /// The credit that is on its way to the leader, by its time of arrival.
        returning: BTreeMap<u64, usize>,
        now_ms: u64,
    }

    impl Link {
        fn new(max_extra_bytes: usize) -> Link {
            let returning = [(0, 4 * MIB)].into();
            Link { window: CreditWindow::new(4 * MIB), max_extra_bytes, credit: 0, returning, now_ms: 0 }
        }

        /// Runs for 20 s with this bandwidth in MB/s. Returns the throughput of the last 10 s.
        fn run(&mut self, bandwidth: u64, round_trip_ms: u64) -> u64 {
            let mut frames = 0;
            for ms in 0..20_000 {
                self.credit += self.returning.remove(&self.now_ms).unwrap_or(0) as i64;
                for _ in ms * bandwidth / 100..(ms + 1) * bandwidth / 100 {
                    if self.credit > 0 {
                        self.credit -= FRAME_BYTES as i64;
                        let now = MonotonicTime::from_millis(self.now_ms);
                        let credit = self.window.on_processed(FRAME_BYTES, self.max_extra_bytes, now);
                        *self.returning.entry(self.now_ms + round_trip_ms).or_default() += credit;
                        frames += u64::from(ms >= 10_000);
                    }
                }
                self.now_ms += 1;
            }
            assert_eq!(self.credit + self.returning.values().sum::<usize>() as i64, self.window.size as i64);
            frames / 100
        }
    }

    #[test]
    fn the_window_fills_a_link_and_stops_at_twice_its_capacity() {
        for (bandwidth, round_trip_ms, max_mib) in [(1000, 1, 9), (500, 100, 100), (100, 440, 90), (1, 100, 4)] {
            let mut link = Link::new(1000 * MIB);
            assert_eq!(link.run(bandwidth, round_trip_ms), bandwidth);
            assert!(link.window.size <= max_mib * MIB, "{:?}", link.window);
        }
    }

    #[test]
    fn the_window_follows_changes_of_the_delay_and_the_load() {
        let mut link = Link::new(1000 * MIB);
        assert_eq!([link.run(500, 1), link.run(500, 100), link.run(500, 300)], [500; 3]);
        link.run(50, 300);
        assert!(link.window.size < 32 * MIB, "{:?}", link.window);
    }

    #[test]
    fn the_window_stays_within_its_limit() {
        let mut link = Link::new(16 * MIB);
        assert_eq!((link.run(500, 100), link.window.extra_bytes()), (210, 16 * MIB));
        link.max_extra_bytes = 0;
        assert_eq!((link.run(500, 100), link.window.extra_bytes()), (42, 0));
    }
}

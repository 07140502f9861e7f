//! Sizes the window for catch-up traffic by how long the follower takes to acknowledge it.
//!
//! A small window wastes most of each round trip on fixed costs, such as the follower's sync. A large one makes new
//! records wait. The window therefore grows until acknowledgements take twice as long as at its minimum size.

use std::time::Duration;

/// However slow the follower is, a larger window may add only this much to the delay.
const MAX_ADDED_DELAY: Duration = Duration::from_millis(20);
const MAX_BYTES: usize = 64 << 20;
/// The window stays at its minimum size for this many times that size, to measure the base delay.
const MEASURED_WINDOWS: usize = 8;
/// The measurement is repeated after this many, because the follower's disk may have become faster or slower.
const CYCLE_WINDOWS: usize = 1024;

#[derive(Debug)]
pub(crate) struct CatchUpSize {
    min_bytes: usize,
    bytes: usize,
    /// The bytes acknowledged since the current measurement began.
    acked_bytes: usize,
    /// The mean delay of an acknowledgement at the minimum size.
    base_delay: Duration,
}

impl CatchUpSize {
    pub fn new(min_bytes: usize) -> CatchUpSize {
        CatchUpSize { min_bytes, bytes: min_bytes, acked_bytes: 0, base_delay: Duration::ZERO }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Records that `bytes`, which were sent within the window, were acknowledged or given up after `delay`.
    pub fn on_ack(&mut self, bytes: usize, delay: Duration) {
        if self.acked_bytes / self.min_bytes >= CYCLE_WINDOWS {
            *self = CatchUpSize::new(self.min_bytes);
        }
        let is_measuring = self.acked_bytes / self.min_bytes < MEASURED_WINDOWS;
        self.acked_bytes += bytes;
        if is_measuring {
            let weight = bytes as f64 / self.acked_bytes.max(1) as f64;
            self.base_delay = self.base_delay.mul_f64(1.0 - weight) + delay.mul_f64(weight);
            return;
        }
        let target = self.base_delay + self.base_delay.min(MAX_ADDED_DELAY);
        // In one round trip, the window changes by at most a half.
        let spare_time = (1.0 - delay.div_duration_f64(target)).max(-1.0);
        let changed = self.bytes.saturating_add_signed((bytes as f64 * spare_time / 2.0) as isize);
        self.bytes = changed.min(MAX_BYTES).max(self.min_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// Returns the delay after some round trips with a follower whose flush takes `sync_ms`, and `ms_per_mib` more.
    fn settle(size: &mut CatchUpSize, rounds: usize, sync_ms: f64, ms_per_mib: f64) -> f64 {
        let delay_ms = |size: &CatchUpSize| sync_ms + ms_per_mib * size.bytes() as f64 / MIB as f64;
        for _ in 0..rounds {
            size.on_ack(size.bytes(), Duration::from_secs_f64(delay_ms(size) / 1e3));
        }
        delay_ms(size)
    }

    #[test]
    fn the_delay_at_most_doubles_and_grows_by_at_most_20_ms() {
        for (sync_ms, ms_per_mib, expected_ms) in [(1.0, 1.0, 4.0), (14.0, 2.0, 32.0), (60.0, 10.0, 90.0)] {
            let delay_ms = settle(&mut CatchUpSize::new(MIB), 50, sync_ms, ms_per_mib);
            assert!((0.95 * expected_ms..=1.01 * expected_ms).contains(&delay_ms), "{delay_ms} for {expected_ms}");
        }
    }

    #[test]
    fn the_window_shrinks_when_the_follower_slows_down_and_then_adapts_to_it() {
        let mut size = CatchUpSize::new(MIB);
        settle(&mut size, 40, 1.0, 0.2);
        assert!(size.bytes() > 6 * MIB);
        settle(&mut size, 5, 15.0, 2.0);
        assert_eq!(size.bytes(), MIB);
        settle(&mut size, CYCLE_WINDOWS - 100, 15.0, 2.0);
        assert!(size.bytes() > 6 * MIB, "{size:?}");
    }
}

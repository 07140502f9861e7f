//! Sizes the window for catch-up traffic by how long the follower takes to acknowledge it.
//!
//! A small window wastes most of each round trip on fixed costs, such as the follower's sync. A large one makes new
//! records wait. The window therefore grows until acknowledgements take twice as long as at its minimum size.

use std::ops::RangeInclusive;
use std::time::Duration;

/// However slow the follower is, a larger window may add only this much to the delay.
const MAX_ADDED_DELAY: Duration = Duration::from_millis(20);
const MAX_BYTES: usize = 64 << 20;
/// The window stays at its minimum size for this many times that size, to measure the base delay.
const MEASURED_WINDOWS: usize = 8;
/// The measurement is repeated after this many, because the follower may have become faster or slower. It is slowest
/// while it creates its logs, so the first cycle is short, and each later one twice as long.
const CYCLE_WINDOWS: RangeInclusive<usize> = 32..=512;

#[derive(Debug)]
pub(crate) struct CatchUpSize {
    min_bytes: usize,
    bytes: usize,
    /// The bytes acknowledged since the current measurement began.
    acked_bytes: usize,
    cycle_windows: usize,
    /// The longest delay in each measured window. Sorted once the measurement is complete.
    delays: [Duration; MEASURED_WINDOWS],
}

impl CatchUpSize {
    pub fn new(min_bytes: usize) -> CatchUpSize {
        let (cycle_windows, delays) = (*CYCLE_WINDOWS.start(), Default::default());
        CatchUpSize { min_bytes, bytes: min_bytes, acked_bytes: 0, cycle_windows, delays }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Records that `bytes`, which were sent within the window, were acknowledged or given up after `delay`.
    pub fn on_ack(&mut self, bytes: usize, delay: Duration) {
        if self.acked_bytes / self.min_bytes >= self.cycle_windows {
            let cycle_windows = (2 * self.cycle_windows).min(*CYCLE_WINDOWS.end());
            *self = CatchUpSize { cycle_windows, ..CatchUpSize::new(self.min_bytes) };
        }
        let window = self.acked_bytes / self.min_bytes;
        // A chunk that is larger than the window is still only one sample.
        self.acked_bytes += bytes.min(self.bytes);
        if let Some(longest) = self.delays.get_mut(window) {
            *longest = delay.max(*longest);
            if self.acked_bytes / self.min_bytes >= MEASURED_WINDOWS {
                self.delays.sort_unstable();
            }
            return;
        }
        // The lower quartile, because an overestimate would delay producers.
        let base_delay = self.delays[MEASURED_WINDOWS / 4 - 1];
        let target = base_delay + base_delay.min(MAX_ADDED_DELAY);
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

    /// Returns the delays of some round trips with a follower whose flush takes `sync_ms`, and `ms_per_mib` more.
    fn run(size: &mut CatchUpSize, rounds: usize, sync_ms: f64, ms_per_mib: f64) -> Vec<f64> {
        let round = |_| {
            let delay_ms = sync_ms + ms_per_mib * size.bytes() as f64 / MIB as f64;
            size.on_ack(size.bytes(), Duration::from_secs_f64(delay_ms / 1e3));
            delay_ms
        };
        (0..rounds).map(round).collect()
    }

    fn longest(delays: &[f64]) -> f64 {
        delays.iter().copied().fold(0.0, f64::max)
    }

    #[test]
    fn the_delay_at_most_doubles_and_grows_by_at_most_20_ms() {
        for (sync_ms, ms_per_mib, expected_ms) in [(1.0, 1.0, 4.0), (14.0, 2.0, 32.0), (60.0, 10.0, 90.0)] {
            let delay_ms = longest(&run(&mut CatchUpSize::new(MIB), 500, sync_ms, ms_per_mib));
            assert!((0.95 * expected_ms..=1.01 * expected_ms).contains(&delay_ms), "{delay_ms} for {expected_ms}");
        }
    }

    #[test]
    fn a_slow_beginning_is_soon_forgotten() {
        let mut size = CatchUpSize::new(MIB);
        run(&mut size, 12, 15.0, 1.0);
        run(&mut size, 10, 1.0, 1.0);
        assert!(longest(&run(&mut size, 500, 1.0, 1.0)) <= 4.0);
    }

    #[test]
    fn the_window_shrinks_when_the_follower_slows_down_and_then_adapts_to_it() {
        let mut size = CatchUpSize::new(MIB);
        run(&mut size, 100, 1.0, 0.2);
        assert_eq!(run(&mut size, 10, 15.0, 2.0).last(), Some(&17.0));
        assert!(longest(&run(&mut size, 600, 15.0, 2.0)) > 30.0, "{size:?}");
    }
}

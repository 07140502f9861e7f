use std::array::from_fn;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A number for metrics that only rises, such as received bytes. Threads add to it without waiting
/// for each other.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Counts durations by their length, for metrics.
#[derive(Debug, Default)]
pub struct Histogram {
    counts: [Counter; Histogram::RANGES],
    total_ns: Counter,
}

impl Histogram {
    /// The upper limits of all ranges but the last, which has none. Each limit is inclusive.
    pub const LIMITS: [Duration; 16] = [
        Duration::from_micros(100),
        Duration::from_micros(250),
        Duration::from_micros(500),
        Duration::from_millis(1),
        Duration::from_micros(2_500),
        Duration::from_millis(5),
        Duration::from_millis(10),
        Duration::from_millis(25),
        Duration::from_millis(50),
        Duration::from_millis(100),
        Duration::from_millis(250),
        Duration::from_millis(500),
        Duration::from_secs(1),
        Duration::from_millis(2_500),
        Duration::from_secs(5),
        Duration::from_secs(10),
    ];
    pub const RANGES: usize = Self::LIMITS.len() + 1;

    pub fn record(&self, duration: Duration) {
        let range = Self::LIMITS.partition_point(|limit| *limit < duration);
        self.counts[range].add(1);
        self.total_ns.add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX));
    }

    /// How many durations were in each range.
    pub fn counts(&self) -> [u64; Histogram::RANGES] {
        from_fn(|range| self.counts[range].get())
    }

    /// The sum of all durations.
    pub fn total(&self) -> Duration {
        Duration::from_nanos(self.total_ns.get())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_counted_in_their_range() {
        let histogram = Histogram::default();
        for ms in [0, 1, 2, 60_000] {
            histogram.record(Duration::from_millis(ms));
        }
        let mut expected = [0; Histogram::RANGES];
        (expected[0], expected[3], expected[4], expected[16]) = (1, 1, 1, 1);
        assert_eq!(histogram.counts(), expected);
        assert_eq!(histogram.total(), Duration::from_millis(60_003));
    }
}

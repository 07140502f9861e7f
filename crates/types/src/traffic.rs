//! What clients write to a partition and read from it, now and in the last minutes.

use crate::WallTime;

/// Periods follow the wall clock, so that the figures of all brokers cover the same times, and can be added up. A load
/// that lasts a minute fills at least one period.
const PERIOD_MS: i64 = 30_000;
/// The number of past periods that a meter keeps.
pub const TRAFFIC_PERIODS: usize = 20;

/// In bytes per second.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rates {
    /// The average since the last complete period began.
    pub written: u64,
    pub read: u64,
    /// The sum of both in each complete period, the newest first.
    pub history: Vec<u32>,
}

impl Rates {
    /// From the signed numbers of a response.
    pub fn from_wire(written: i64, read: i64, history: &[i32]) -> Rates {
        let history = history.iter().take(TRAFFIC_PERIODS).map(|rate| u32::try_from(*rate).unwrap_or(0)).collect();
        Rates { written: u64::try_from(written).unwrap_or(0), read: u64::try_from(read).unwrap_or(0), history }
    }

    pub fn add(&mut self, other: &Rates) {
        self.written = self.written.saturating_add(other.written);
        self.read = self.read.saturating_add(other.read);
        self.history.resize(self.history.len().max(other.history.len()), 0);
        self.history.iter_mut().zip(&other.history).for_each(|(sum, rate)| *sum = sum.saturating_add(*rate));
    }

    pub fn current(&self) -> u64 {
        self.written.saturating_add(self.read)
    }

    pub fn is_idle(&self) -> bool {
        self.current() == 0 && self.history.iter().all(|rate| *rate == 0)
    }
}

impl<'a> std::iter::Sum<&'a Rates> for Rates {
    fn sum<I: Iterator<Item = &'a Rates>>(all: I) -> Rates {
        let mut sum = Rates::default();
        all.for_each(|rates| sum.add(rates));
        sum
    }
}

/// Counts one partition's traffic on one broker.
#[derive(Debug, Clone, Default)]
pub struct TrafficMeter {
    period: i64,
    /// The bytes written and read in the running period, and in the one before.
    running: [u64; 2],
    previous: [u64; 2],
    history: [u32; TRAFFIC_PERIODS],
}

impl TrafficMeter {
    /// The number of periods that a broker has observed completely, if it has run for this long.
    pub fn complete_periods(uptime: std::time::Duration) -> usize {
        usize::try_from(uptime.as_millis() / PERIOD_MS as u128).unwrap_or(usize::MAX).saturating_sub(1)
    }

    pub fn add(&mut self, now: WallTime, written: u64, read: u64) {
        self.advance(now);
        self.running = [self.running[0].saturating_add(written), self.running[1].saturating_add(read)];
    }

    /// The current rates, and those of at most `periods` past periods.
    pub fn rates(&mut self, now: WallTime, periods: usize) -> Rates {
        self.advance(now);
        let elapsed_ms = (PERIOD_MS + now.0.rem_euclid(PERIOD_MS)).unsigned_abs();
        let [written, read] =
            [0, 1].map(|at| per_second(self.running[at].saturating_add(self.previous[at]), elapsed_ms));
        Rates { written, read, history: self.history.iter().copied().take(periods).collect() }
    }

    /// A clock that is set back ends periods like one that leaps ahead. Threads may report slightly out of order.
    fn advance(&mut self, now: WallTime) {
        let period = now.0.div_euclid(PERIOD_MS);
        if period == self.period || period + 1 == self.period {
            return;
        }
        for _ in 0..period.abs_diff(self.period).min(TRAFFIC_PERIODS as u64 + 1) {
            self.previous = std::mem::take(&mut self.running);
            let rate = per_second(self.previous[0].saturating_add(self.previous[1]), PERIOD_MS.unsigned_abs());
            self.history.rotate_right(1);
            self.history[0] = u32::try_from(rate).unwrap_or(u32::MAX);
        }
        self.period = period;
    }
}

/// Rounds up, so that only an idle partition has the rate 0.
fn per_second(bytes: u64, ms: u64) -> u64 {
    bytes.saturating_mul(1000).div_ceil(ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_meters_of_successive_leaders_add_up_to_the_load() {
        let mut meters = [TrafficMeter::default(), TrafficMeter::default()];
        for second in 0..700 {
            meters[usize::from(second >= 675)].add(WallTime(second * 1000), 100, 300);
        }
        let rates = meters.each_mut().map(|meter| meter.rates(WallTime(700_000), TRAFFIC_PERIODS));
        assert_eq!(rates.iter().sum::<Rates>(), Rates { written: 101, read: 301, history: vec![400; TRAFFIC_PERIODS] });
        assert_eq!(meters[1].rates(WallTime(780_000), 4), Rates { written: 0, read: 0, history: vec![0, 0, 134, 200] });
        assert!(meters[0].rates(WallTime(0), TRAFFIC_PERIODS).is_idle(), "the clock was set back");
    }
}

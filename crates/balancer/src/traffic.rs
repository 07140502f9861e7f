//! The traffic of partitions and brokers, relative to that of the average broker.
//!
//! A *sample* is one value for the current rates, or for one past period. The current one comes first.

use crate::Traffic;
use crate::placement::MIN_GAIN;

/// The lower limit for the average, in bytes per second. No broker of a nearly idle cluster is hot.
pub(crate) const MIN_AVERAGE: f64 = 50_000.0;
/// The least traffic for which a partition gets another leader.
pub(crate) const MIN_FOR_HANDOVER: f64 = 0.001;
/// A broker with more traffic is relieved.
pub(crate) const HOT: f64 = 1.15;
/// A broker with no more traffic has its share. Noise between this and [`HOT`] changes nothing.
const FAIR: f64 = 1.05;
/// A broker takes traffic only if it then has this much less than the other one had.
const MARGIN: f64 = 0.05;

/// The samples of each partition. An idle partition has none.
pub(crate) fn relative_rates(traffic: &Traffic, partitions: usize, brokers: usize) -> Vec<Vec<f64>> {
    let periods = traffic.rates.values().map(|rates| rates.history.len()).max().unwrap_or(0).max(traffic.periods);
    let mut all = vec![Vec::new(); partitions];
    let mut averages = vec![0.0; 1 + periods];
    for (at, rates) in traffic.rates.range(..partitions) {
        all[*at].push(rates.current() as f64);
        all[*at].extend(rates.history.iter().copied().map(f64::from));
        all[*at].resize(averages.len(), 0.0);
        averages.iter_mut().zip(&all[*at]).for_each(|(average, rate)| *average += rate / brokers as f64);
    }
    for rates in &mut all {
        rates.iter_mut().zip(&averages).for_each(|(rate, average)| *rate /= average.max(MIN_AVERAGE));
    }
    all
}

/// The samples of each broker. The methods that take `samples` judge only that many, and require all to agree.
#[derive(Clone)]
pub(crate) struct BrokerTraffic(Vec<Vec<f64>>);

impl BrokerTraffic {
    pub fn new(brokers: usize, rates: &[Vec<f64>], leaders: impl Iterator<Item = Option<usize>>) -> BrokerTraffic {
        let mut sums = vec![vec![0.0; rates.iter().map(Vec::len).max().unwrap_or(0)]; brokers];
        for (rates, leader) in rates.iter().zip(leaders).filter_map(|(rates, leader)| Some((rates, leader?))) {
            sums[leader].iter_mut().zip(rates).for_each(|(sum, rate)| *sum += rate);
        }
        BrokerTraffic(sums)
    }

    pub fn current(&self, broker: usize) -> f64 {
        self.0[broker].first().copied().unwrap_or(0.0)
    }

    pub fn transfer(&mut self, rates: &[f64], from: usize, to: usize) {
        for (sample, rate) in rates.iter().enumerate() {
            self.0[from][sample] -= rate;
            self.0[to][sample] += rate;
        }
    }

    pub fn is_hot(&self, broker: usize, samples: usize) -> bool {
        self.exceeds(broker, samples, HOT)
    }

    pub fn has_excess(&self, broker: usize, samples: usize) -> bool {
        self.exceeds(broker, samples, FAIR)
    }

    fn exceeds(&self, broker: usize, samples: usize, limit: f64) -> bool {
        self.0[broker].get(..samples).is_some_and(|sums| sums.iter().all(|sum| *sum > limit))
    }

    /// Whether `to` would have clearly less traffic with these rates than `from` has now.
    pub fn relieves(&self, rates: &[f64], (from, to): (usize, usize), samples: usize) -> bool {
        (0..samples).all(|at| self.0[to][at] + rates[at] + MARGIN < self.0[from][at])
    }

    /// Whether the traffic is more even than `before`, and each broker that has got more has clearly less than `from` had.
    pub fn improves_on(&self, before: &BrokerTraffic, from: usize, samples: usize) -> bool {
        (0..samples).all(|at| {
            let unevenness = |all: &BrokerTraffic| all.0.iter().map(|sums| excess(sums[at])).sum::<f64>();
            let is_fine =
                |(now, old): (&Vec<f64>, &Vec<f64>)| now[at] <= old[at] || now[at] + MARGIN < before.0[from][at];
            unevenness(self) + MARGIN * MARGIN < unevenness(before) && self.0.iter().zip(&before.0).all(is_fine)
        })
    }

    /// Whether a transfer would make the traffic less even, either now or over all samples.
    pub fn is_harmed_by(&self, rates: &[f64], from: usize, to: usize) -> bool {
        let change = |at: usize| {
            let (less, more) = (self.0[from][at], self.0[to][at]);
            excess(less - rates[at]) + excess(more + rates[at]) - excess(less) - excess(more)
        };
        !rates.is_empty() && (change(0) > MIN_GAIN || (0..rates.len()).map(change).sum::<f64>() > MIN_GAIN)
    }
}

/// A broker's part of the unevenness. Relief lowers the sum, and no move for evenness raises it, so plans cannot cycle.
fn excess(traffic: f64) -> f64 {
    (traffic - FAIR).max(0.0).powi(2)
}

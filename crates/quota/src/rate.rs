//! A rate over the last few seconds, measured in samples as Kafka does (KIP-13).

use std::collections::VecDeque;
use std::time::Duration;

use raftsman_settings::{NodeSettings, Setting, default_from_settings, node};
use raftsman_types::MonotonicTime;

/// The time over which usage is averaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// `quota.window.num`.
    pub samples: u32,
    /// `quota.window.size.seconds`.
    pub sample: Duration,
}

default_from_settings!(Window, [node::QUOTA_WINDOW_NUM, node::QUOTA_WINDOW_SIZE_SECONDS]);

impl Window {
    /// # Errors
    /// A value is negative.
    pub fn from_settings<S: NodeSettings>(
        settings: &S,
        [samples, seconds]: [Setting<i32>; 2],
    ) -> Result<Window, S::Error> {
        Ok(Window { samples: settings.number(samples)?, sample: Duration::from_secs(settings.number(seconds)?) })
    }

    pub(crate) fn span(self) -> Duration {
        self.sample.saturating_mul(self.samples)
    }

    /// The span without the sample that is still being filled.
    pub(crate) fn complete_span(self) -> Duration {
        self.span().saturating_sub(self.sample)
    }
}

/// The time in which `limit` per second pays for `excess`. It is rounded up to whole milliseconds,
/// and fits into `throttle_time_ms`.
pub(crate) fn pause_for(excess: f64, limit: f64) -> Duration {
    Duration::from_millis((excess * 1000.0 / limit).ceil().clamp(0.0, i32::MAX.into()) as u64)
}

#[derive(Debug, Default)]
pub(crate) struct SampledRate {
    samples: VecDeque<Sample>,
}

#[derive(Debug)]
struct Sample {
    first: MonotonicTime,
    last: MonotonicTime,
    sum: f64,
}

impl SampledRate {
    pub fn record(&mut self, window: Window, now: MonotonicTime, amount: f64) {
        self.expire(window, now);
        match self.samples.back_mut().filter(|newest| now.since(newest.first) < window.sample) {
            Some(newest) => (newest.last, newest.sum) = (newest.last.max(now), newest.sum + amount),
            None => self.samples.push_back(Sample { first: now, last: now, sum: amount }),
        }
    }

    /// The amount that can be added before the rate exceeds `limit`. Negative if it does already.
    pub fn space(&mut self, window: Window, now: MonotonicTime, limit: f64) -> f64 {
        self.expire(window, now);
        let age = self.samples.front().map_or(Duration::ZERO, |oldest| now.since(oldest.first));
        // A short history is padded with whole samples, so that a first burst is no endless rate.
        let part = age.as_secs_f64() % window.sample.as_secs_f64();
        let seconds = age.as_secs_f64().max(window.complete_span().as_secs_f64() + part);
        limit * seconds - self.samples.iter().map(|sample| sample.sum).sum::<f64>()
    }

    pub fn scale(&mut self, factor: f64) {
        self.samples.iter_mut().for_each(|sample| sample.sum *= factor);
    }

    fn expire(&mut self, window: Window, now: MonotonicTime) {
        while self.samples.front().is_some_and(|oldest| now.since(oldest.last) >= window.span()) {
            self.samples.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_is_the_age_of_the_oldest_sample_padded_to_ten_seconds() {
        let (window, at) = (Window::default(), MonotonicTime::from_millis);
        let mut rate = SampledRate::default();
        assert_eq!(rate.space(window, at(0), 100.0), 1000.0);
        rate.record(window, at(0), 700.0);
        rate.record(window, at(500), 500.0);
        rate.record(window, at(3000), 100.0);
        let spaces = [3000, 3250, 10_500, 11_250, 11_500, 14_000].map(|now| rate.space(window, at(now), 100.0));
        assert_eq!(spaces, [-300.0, -275.0, -250.0, -175.0, 950.0, 1000.0]);
    }

    #[test]
    fn pauses_are_whole_milliseconds_and_fit_into_a_response() {
        let ms = |excess, limit| pause_for(excess, limit).as_millis();
        assert_eq!([ms(300.0, 100.0), ms(0.001, 100.0), ms(-5.0, 1.0)], [3000, 1, 0]);
        assert_eq!(ms(1e9, f64::MIN_POSITIVE), i32::MAX as u128);
    }
}

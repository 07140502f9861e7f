//! The usage of the clients that share a quota.
//!
//! Bytes and connections have to fit into both a sampled rate and a token bucket. The rate gives
//! Kafka's throttle times, but forgets an excess when its sample expires: four producers with large
//! requests would get a quarter more than their quota. The bucket keeps the excess as debt.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_metadata::QuotaKind;
use raftsman_types::MonotonicTime;

use crate::bucket::{Balance, TokenBucket};
use crate::precedence::Subject;
use crate::rate::{SampledRate, Window, pause_for};

/// After this long without a pause, the next one counts as a new beginning.
const CALM: Duration = Duration::from_secs(60);
/// A shorter time without a pause does not interrupt the throttling.
const MAX_GAP: Duration = Duration::from_secs(10);
/// The most debt of earlier requests that is kept, as the time to pay for it. Clients that connect
/// again for each request never pause, and their debt would silence the quota's clients for days.
const MAX_DEBT: Duration = Duration::from_secs(300);

/// How often and how long the clients of one meter were told to pause.
#[derive(Debug, Clone, PartialEq)]
pub struct Throttled {
    pub kind: QuotaKind,
    pub subject: Subject,
    pub count: u64,
    pub time: Duration,
    /// The beginning of the last series of pauses.
    pub since: MonotonicTime,
    /// The end of the last pause.
    pub until: MonotonicTime,
}

impl Throttled {
    /// For how long the clients have been throttled without interruption, unless that has ended.
    pub fn ongoing_for(&self, now: MonotonicTime) -> Option<Duration> {
        (self.count > 0 && now.since(self.until) < MAX_GAP).then(|| now.min(self.until).since(self.since))
    }
}

#[derive(Debug)]
pub(crate) struct Meter {
    /// The limit of the last lookup.
    limit: f64,
    rate: SampledRate,
    bucket: TokenBucket,
    /// From this time on a new meter would give the same results.
    pub matters_until: MonotonicTime,
    pub throttled: Throttled,
}

impl Meter {
    pub fn new(kind: QuotaKind, subject: Subject, now: MonotonicTime) -> Meter {
        let throttled = Throttled { kind, subject, count: 0, time: Duration::ZERO, since: now, until: now };
        Meter {
            limit: 0.0,
            rate: SampledRate::default(),
            bucket: TokenBucket::default(),
            matters_until: now,
            throttled,
        }
    }

    /// A lower limit shrinks the past usage in proportion. Otherwise a client would pause for hours
    /// for what it was allowed a moment ago.
    pub fn set_limit(&mut self, limit: f64) {
        if limit < self.limit {
            self.rate.scale(limit / self.limit);
            self.bucket.scale(limit / self.limit);
        }
        self.limit = limit;
    }
}

/// A client's limit, with the meter that it shares with others.
#[derive(Debug, Clone)]
pub struct Quota {
    pub(crate) limit: f64,
    pub(crate) window: Window,
    pub(crate) meter: Arc<Mutex<Meter>>,
}

impl Quota {
    pub fn limit(&self) -> f64 {
        self.limit
    }

    /// Counts usage that has happened, and returns the pause that follows from it.
    pub fn charge(&self, now: MonotonicTime, amount: f64) -> Duration {
        let mut meter = self.meter.lock();
        meter.bucket.forgive_beyond(self.window, now, self.limit, MAX_DEBT);
        self.record(&mut meter, now, amount);
        self.check_remaining(&mut meter, now).err().unwrap_or_default()
    }

    /// Counts the time that a request kept a thread busy. The pause is at most one sample and
    /// leaves no debt, so that a stall of the node does not silence a client for long.
    pub fn charge_time(&self, now: MonotonicTime, busy: Duration) -> Duration {
        let mut meter = self.meter.lock();
        meter.rate.record(self.window, now, busy.as_secs_f64() * 100.0);
        meter.matters_until = now + self.window.span();
        pause_for(-meter.rate.space(self.window, now, self.limit), self.limit).min(self.window.sample)
    }

    /// The amount that may be used now without a pause.
    ///
    /// # Errors
    /// The quota is exceeded, and the client has to pause for this long.
    pub fn space(&self, now: MonotonicTime) -> Result<f64, Duration> {
        let space = self.check_remaining(&mut self.meter.lock(), now)?;
        Ok(space.min(self.limit * self.window.complete_span().as_secs_f64()))
    }

    /// Counts usage unless the quota is exceeded already. So an amount that is larger than the
    /// whole window passes, and the next one waits.
    ///
    /// # Errors
    /// Nothing was counted, and the client has to pause for this long.
    pub fn admit(&self, now: MonotonicTime, amount: f64) -> Result<(), Duration> {
        let mut meter = self.meter.lock();
        self.check_remaining(&mut meter, now)?;
        self.record(&mut meter, now, amount);
        Ok(())
    }

    /// The tokens of a quota on mutations.
    pub fn balance(&self, now: MonotonicTime) -> Balance {
        self.meter.lock().bucket.balance(self.window, now, self.limit)
    }

    /// Takes tokens of a quota on mutations.
    pub fn spend(&self, now: MonotonicTime, tokens: f64) {
        self.record(&mut self.meter.lock(), now, tokens);
    }

    /// Counts a pause for the metrics. Returns the figures if it is the first after a calm time.
    pub(crate) fn count_pause(&self, now: MonotonicTime, pause: Duration) -> Option<Throttled> {
        let mut meter = self.meter.lock();
        meter.matters_until = meter.matters_until.max(now);
        let throttled = &mut meter.throttled;
        let begins = throttled.count == 0 || now.since(throttled.until) >= CALM;
        if throttled.ongoing_for(now).is_none() {
            throttled.since = now;
        }
        throttled.count += 1;
        throttled.time = throttled.time.saturating_add(pause);
        throttled.until = throttled.until.max(now + pause);
        begins.then(|| throttled.clone())
    }

    fn check_remaining(&self, meter: &mut Meter, now: MonotonicTime) -> Result<f64, Duration> {
        let tokens = meter.bucket.balance(self.window, now, self.limit).tokens;
        let space = meter.rate.space(self.window, now, self.limit).min(tokens);
        if space < 0.0 { Err(pause_for(-space, self.limit)) } else { Ok(space) }
    }

    fn record(&self, meter: &mut Meter, now: MonotonicTime, amount: f64) {
        meter.rate.record(self.window, now, amount);
        let left = meter.bucket.spend(self.window, now, self.limit, amount);
        meter.matters_until = now + left.pause() + self.window.span();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: f64 = 1e6;
    const ROUND_TRIP: Duration = Duration::from_millis(2);

    fn quota(limit: f64) -> Quota {
        let meter = Meter::new(QuotaKind::Produce, Subject::default(), MonotonicTime::default());
        Quota { limit, window: Window::default(), meter: Arc::new(Mutex::new(meter)) }
    }

    /// Runs connections that share 1 MB/s for ten minutes, and checks their rate. `request` returns
    /// the bytes that passed and the pause.
    fn assert_near_the_quota(connections: usize, request: impl Fn(&Quota, MonotonicTime) -> (f64, Duration)) {
        let (quota, mut total) = (quota(MB), 0.0);
        let mut next = vec![MonotonicTime::default(); connections];
        while let Some(now) = next.iter_mut().min().filter(|now| now.as_millis() < 600_000) {
            let (bytes, pause) = request(&quota, *now);
            (*now, total) = (*now + pause + ROUND_TRIP, total + bytes);
        }
        let share = total / (600.0 * MB);
        assert!((0.9..=1.1).contains(&share), "{connections} connections got {share} of the quota");
    }

    #[test]
    fn producers_get_their_quota() {
        for (connections, bytes) in [(1, 16_384.0), (1, MB), (4, 16_384.0), (4, MB), (16, MB)] {
            assert_near_the_quota(connections, |quota, now| (bytes, quota.charge(now, bytes)));
        }
    }

    #[test]
    fn consumers_get_their_quota_whatever_size_they_ask_for() {
        for (connections, batch, asked) in
            [(1, 16_384.0, MB), (1, 16_384.0, 50.0 * MB), (1, MB, MB), (4, MB, 50.0 * MB)]
        {
            assert_near_the_quota(connections, |quota, now| {
                let bytes = quota.space(now).map(|space| (space.min(asked) / batch).floor().max(1.0) * batch);
                match bytes.and_then(|bytes| quota.admit(now, bytes).map(|()| bytes)) {
                    Ok(bytes) => (bytes, Duration::ZERO),
                    Err(pause) => (0.0, pause),
                }
            });
        }
    }

    #[test]
    fn the_debt_of_clients_that_never_pause_does_not_pile_up() {
        let (quota, at) = (quota(100.0), |seconds: u64| MonotonicTime::from_millis(seconds * 1000));
        let pauses = (0..=3600).map(|second| quota.charge(at(second), 200.0));
        assert_eq!(pauses.max(), Some(MAX_DEBT + Duration::from_secs(2)));
        assert!(quota.space(at(3901)).is_err() && quota.space(at(3902)).is_ok());
    }

    #[test]
    fn an_amount_larger_than_the_window_passes_once_and_a_rejected_one_is_not_counted() {
        let (quota, now) = (quota(100.0), MonotonicTime::default());
        assert_eq!(quota.space(now), Ok(1000.0));
        assert_eq!(quota.admit(now, 1500.0), Ok(()));
        assert_eq!(quota.admit(now, 1500.0), Err(Duration::from_secs(5)));
        assert_eq!(quota.space(now), Err(Duration::from_secs(5)));
    }

    #[test]
    fn request_time_is_percent_of_a_thread_and_pauses_for_at_most_a_second() {
        let (quota, now) = (quota(10.0), MonotonicTime::default());
        let pauses = [1000.0, 62.5, 5000.0].map(|ms| quota.charge_time(now, Duration::from_secs_f64(ms / 1000.0)));
        assert_eq!(pauses.map(|pause| pause.as_millis()), [0, 625, 1000]);
    }
}

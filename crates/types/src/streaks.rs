//! Tells lasting problems from single events.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use crate::MonotonicTime;

/// How often ended streaks are removed. A full table is searched more often, so that they displace no new ones.
const PRUNE_INTERVAL: Duration = Duration::from_secs(60);
const PRUNE_INTERVAL_IF_FULL: Duration = Duration::from_secs(1);

/// When recurring events count as one lasting problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recurrence {
    /// A streak ends after this long without an event.
    pub max_gap: Duration,
    /// A streak is lasting once its first and last events are this far apart.
    pub min_length: Duration,
}

impl Recurrence {
    /// For whatever is retried quickly. librdkafka reconnects at least every 10 s, and two events are not enough.
    pub const RETRIES: Recurrence = Recurrence::of_seconds(12, 15);

    pub const fn of_seconds(max_gap: u64, min_length: u64) -> Recurrence {
        Recurrence { max_gap: Duration::from_secs(max_gap), min_length: Duration::from_secs(min_length) }
    }
}

/// Events that have recurred without a long gap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Streak<V> {
    pub since: MonotonicTime,
    pub last: MonotonicTime,
    pub count: u64,
    pub is_lasting: bool,
    /// What the last event has recorded.
    pub latest: V,
    until: MonotonicTime,
}

/// The streaks of up to a number of subjects. Further subjects are not tracked.
#[derive(Debug)]
pub struct Streaks<K, V = ()> {
    by_key: BTreeMap<K, Streak<V>>,
    capacity: usize,
    pruned_at: MonotonicTime,
}

impl<K: Ord, V> Streaks<K, V> {
    pub const fn new(capacity: usize) -> Streaks<K, V> {
        Streaks { by_key: BTreeMap::new(), capacity, pruned_at: MonotonicTime::from_millis(0) }
    }

    pub fn record(&mut self, now: MonotonicTime, recurrence: Recurrence, key: K, latest: V) -> Option<&Streak<V>> {
        self.record_attempt(now..now, recurrence, key, latest)
    }

    /// Records a failed attempt. Its duration extends the gap, because the next one will probably take as long to fail.
    pub fn record_attempt(
        &mut self,
        Range { start, end: now }: Range<MonotonicTime>,
        recurrence: Recurrence,
        key: K,
        latest: V,
    ) -> Option<&Streak<V>> {
        let earlier = self.by_key.remove(&key).filter(|earlier| start < earlier.until);
        let interval = if self.by_key.len() < self.capacity { PRUNE_INTERVAL } else { PRUNE_INTERVAL_IF_FULL };
        if now.since(self.pruned_at) >= interval {
            self.pruned_at = now;
            self.by_key.retain(|_, streak| now < streak.until);
        }
        let (since, count) = earlier.map_or((start, 1), |earlier| (earlier.since, earlier.count + 1));
        let is_lasting = now.since(since) >= recurrence.min_length;
        let until = now + recurrence.max_gap + now.since(start);
        let streak = Streak { since, last: now, count, is_lasting, latest, until };
        (self.by_key.len() < self.capacity).then(|| &*self.by_key.entry(key).or_insert(streak))
    }

    /// Ends a streak early, for example after a success.
    pub fn end(&mut self, key: &K) -> Option<Streak<V>> {
        self.by_key.remove(key)
    }

    pub fn get(&self, now: MonotonicTime, key: &K) -> Option<&Streak<V>> {
        self.by_key.get(key).filter(|streak| now < streak.until)
    }

    /// The streaks that have not ended, in the order of their keys.
    pub fn current(&self, now: MonotonicTime) -> impl Iterator<Item = (&K, &Streak<V>)> {
        self.by_key.iter().filter(move |(_, streak)| now < streak.until)
    }

    /// Like [`current`](Self::current), without the streaks that are still too short.
    pub fn lasting(&self, now: MonotonicTime) -> impl Iterator<Item = (&K, &Streak<V>)> {
        self.current(now).filter(|(_, streak)| streak.is_lasting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> MonotonicTime {
        MonotonicTime::from_millis(1000 * seconds)
    }

    #[test]
    fn only_recurring_events_last_and_a_gap_ends_them() {
        for (events, now, expected) in [
            (&[0][..], 5, None),
            (&[0, 10], 20, None),
            (&[0, 10, 20], 25, Some(3)),
            (&[0, 10, 20], 33, None),
            (&[0, 10, 20, 40], 40, None),
        ] {
            let mut streaks = Streaks::new(1);
            for event in events {
                streaks.record(at(*event), Recurrence::RETRIES, (), ());
            }
            assert_eq!(streaks.lasting(at(now)).next().map(|(_, it)| it.count), expected, "{events:?} at {now}");
        }
    }

    #[test]
    fn a_streak_survives_slow_attempts() {
        let mut streaks = Streaks::new(1);
        for (attempt, end, since) in [(1..21, 51, 1), (22..42, 72, 1), (80..80, 90, 80)] {
            streaks.record_attempt(at(attempt.start)..at(attempt.end), Recurrence::of_seconds(10, 0), (), ());
            let found = [end - 1, end].map(|now| streaks.get(at(now), &()).map(|streak| streak.since));
            assert_eq!(found, [Some(at(since)), None]);
        }
    }

    #[test]
    fn a_full_table_takes_new_subjects_once_others_have_ended() {
        let mut streaks = Streaks::new(2);
        let mut record = |now, key| streaks.record(at(now), Recurrence::RETRIES, key, ()).is_some();
        assert_eq!([record(0, 'a'), record(0, 'b'), record(5, 'c'), record(5, 'a')], [true, true, false, true]);
        assert_eq!([record(13, 'c'), record(13, 'd')], [true, false]);
    }
}

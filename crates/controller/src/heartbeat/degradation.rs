//! Finds brokers that are much slower than the others, and decides when their demotions end. A pure state machine.
//!
//! Heartbeats carry each broker's own flush time and scheduling delay. Network latency is not measured, so a distant
//! broker does not count as slow. In each one-second round, a broker's median delay is compared with those of the other
//! brokers, so a slowdown that affects all brokers demotes none.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_metadata::{Demotion, MetadataImage, SlowResource, Slowness, StaticSettings};
use raftsman_settings::node::{BROKER_DEMOTION_ENABLE, BROKER_DEMOTION_THRESHOLD_MS};
use raftsman_types::{BrokerId, MonotonicTime, StableSort};

use crate::decide::{BrokerReference, why_not_demotable};

const ROUND: Duration = Duration::from_secs(1);
/// A broker is demoted after it has been slow for this many consecutive rounds.
const SLOW_ROUNDS: u32 = 3;
/// To count as slow, a broker's delay must be at least this multiple of the other brokers' median delay.
const SLOW_FACTOR: u32 = 5;
/// Replaces `SLOW_FACTOR` for a demoted broker, and is lower to prevent flapping. A demoted broker is still slow if its
/// delay is high for `UNRECOVERED_ROUNDS` consecutive rounds. High means at least this multiple of its peers' delay,
/// and at least half of `broker.demotion.threshold.ms`.
const UNRECOVERED_FACTOR: u32 = 2;
const UNRECOVERED_ROUNDS: u32 = 2;
/// The minimum number of peers that a broker is compared with. A single peer is not enough to establish a normal delay.
const MIN_PEERS: usize = 2;
/// How long a broker's median delay is used as a baseline for judging other brokers. This is longer than one round,
/// because a slow flush is reported later than the fast flushes that it is compared with.
const PEER_VALUE_LIFETIME: Duration = Duration::from_secs(3);
/// A broker's count of consecutive slow rounds is reset after this long without measurements. Shorter gaps, such as a
/// few rounds without a flush, do not reset it.
const MAX_STREAK_GAP: Duration = Duration::from_secs(30);
const MAX_SAMPLES: usize = 64;
/// A shorter scheduling delay is not the reason why a broker was fenced.
const MIN_PAUSE_MS: u32 = 500;

const FIRST_QUIET_PERIOD_MS: u32 = 10_000;
const MAX_QUIET_PERIOD_MS: u32 = 640_000;
/// If a broker is demoted again within this time after its last demotion ended, its quiet period doubles, up to
/// `MAX_QUIET_PERIOD_MS`. The quiet period is how long a broker must work normally for its demotion to end.
const RELAPSE_WINDOW: Duration = Duration::from_secs(3600);

/// The resources that are checked for slowness. The CPU is checked first, because a broker that is short of CPU also
/// measures slow flushes, and its disk should not be blamed for that.
const RESOURCES: [SlowResource; 2] = [SlowResource::Cpu, SlowResource::Disk];

/// The delays that a broker has measured since its previous heartbeat.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Delays {
    /// The duration of the longest disk flush that could have delayed an acknowledgement.
    pub flush_ms: Option<u32>,
    /// The CPU scheduling delay: how late the broker's timer for this heartbeat fired.
    pub scheduling_ms: Option<u32>,
}

/// An action that slow-broker detection requests. `Demote` and `Restore` are repeated in each round until the metadata
/// reflects them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DegradationEffect {
    Demote(BrokerReference, Demotion),
    Restore(BrokerId),
    /// The broker has become slow but cannot be demoted. The string gives the reason.
    Tolerate(BrokerId, Slowness, &'static str),
}

#[derive(Debug, Default)]
pub struct Degradation {
    round_ends: Option<MonotonicTime>,
    brokers: BTreeMap<BrokerReference, Measurements>,
    /// For each broker, when its last demotion ended, and how long the broker had to work normally to end it (ms).
    ended: BTreeMap<BrokerId, (MonotonicTime, u32)>,
}

#[derive(Debug, Default)]
struct Measurements {
    /// One series for each resource, in the order of `RESOURCES`.
    series: [Series; 2],
    /// When the demoted broker's current period of normal operation began.
    quiet_since: Option<MonotonicTime>,
    is_tolerated: bool,
    /// The time and length (ms) of the last pauses that the broker reported while fenced, latest first. They count
    /// separately, because a broker sends no heartbeats during a pause, so medians hide even the longest pauses.
    pauses: [Option<(MonotonicTime, u32)>; SLOW_ROUNDS as usize],
}

impl Measurements {
    fn record_pause(&mut self, now: MonotonicTime, delay_ms: u32) {
        if delay_ms >= MIN_PAUSE_MS {
            self.pauses.rotate_right(1);
            self.pauses[0] = Some((now, delay_ms));
        }
    }

    fn is_normal(&self, now: MonotonicTime) -> bool {
        self.series.iter().all(|series| series.slow_rounds == 0)
            && self.pause_ms(self.pauses.len() - 1, now, MAX_STREAK_GAP).is_none()
    }

    /// Returns the length of the pause at `index`, if it ended at most `max_age` ago.
    fn pause_ms(&self, index: usize, now: MonotonicTime, max_age: Duration) -> Option<u32> {
        self.pauses[index].filter(|(at, _)| now.since(*at) <= max_age).map(|(_, delay_ms)| delay_ms)
    }
}

#[derive(Debug, Default)]
struct Series {
    samples: Vec<u32>,
    /// The time and the median delay of each of the last two rounds that had samples, latest first.
    medians: [Option<(MonotonicTime, u32)>; 2],
    slow_rounds: u32,
}

impl Series {
    fn close_round(&mut self, now: MonotonicTime) {
        let Some(median) = upper_median(std::mem::take(&mut self.samples)) else { return };
        if self.medians[0].is_some_and(|(at, _)| now.since(at) > MAX_STREAK_GAP) {
            self.slow_rounds = 0;
        }
        self.medians = [Some((now, median)), self.medians[0]];
    }

    fn current(&self, now: MonotonicTime) -> Option<u32> {
        self.medians[0].filter(|(at, _)| *at == now).map(|(_, median)| median)
    }

    /// Returns this broker's delay as a baseline for judging other brokers: the higher of its last two medians,
    /// ignoring expired ones. Two rounds are used because brokers may report the same latency spike in different
    /// rounds.
    fn as_peer(&self, now: MonotonicTime) -> Option<u32> {
        let recent = self.medians.iter().flatten().filter(|(at, _)| now.since(*at) <= PEER_VALUE_LIFETIME);
        recent.map(|(_, median)| *median).max()
    }
}

impl Degradation {
    /// Records the demotions that ended between the images `before` and `after`. Every controller calls this, so that a
    /// new active controller also recognizes a broker that is demoted repeatedly.
    pub fn observe(&mut self, now: MonotonicTime, before: &MetadataImage, after: &MetadataImage) {
        for (id, demotion) in before.demotions.iter().filter(|(id, _)| !after.is_demoted(**id)) {
            self.ended.insert(*id, (now, demotion.quiet_period_ms));
        }
        self.ended.retain(|_, (at, _)| now.since(*at) < RELAPSE_WINDOW);
    }

    /// Discards all measurements. Call this when the controller becomes inactive and stops receiving heartbeats.
    pub fn forget_measurements(&mut self) {
        self.round_ends = None;
        self.brokers.clear();
    }

    /// Records the delays in a heartbeat. If the heartbeat ends the current round, returns that round's effects. `file`
    /// holds the settings from this controller's server.properties.
    pub fn heartbeat(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        file: &StaticSettings,
        sender: BrokerReference,
        delays: Delays,
    ) -> Option<Vec<DegradationEffect>> {
        if is_registered(image, sender) {
            let flush_ms = delays.flush_ms.filter(|_| image.is_active(sender.broker));
            let measurements = self.brokers.entry(sender).or_default();
            if let Some(delay_ms) = delays.scheduling_ms.filter(|_| !image.is_active(sender.broker)) {
                measurements.record_pause(now, delay_ms);
            }
            for (series, sample) in measurements.series.iter_mut().zip([delays.scheduling_ms, flush_ms]) {
                series.samples.extend(sample.filter(|_| series.samples.len() < MAX_SAMPLES));
            }
        }
        if now < *self.round_ends.get_or_insert(now + ROUND) {
            return None;
        }
        self.round_ends = Some(now + ROUND);
        Some(self.close_round(now, image, file))
    }

    fn close_round(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        file: &StaticSettings,
    ) -> Vec<DegradationEffect> {
        let is_enabled =
            image.cluster_setting(BROKER_DEMOTION_ENABLE).or_else(|| BROKER_DEMOTION_ENABLE.value_in(file));
        let threshold_ms =
            image.cluster_setting(BROKER_DEMOTION_THRESHOLD_MS).or_else(|| BROKER_DEMOTION_THRESHOLD_MS.value_in(file));
        let threshold_ms = threshold_ms.map_or(u32::MAX, i32::unsigned_abs);
        self.brokers.retain(|broker, _| is_registered(image, *broker));
        self.brokers.values_mut().flat_map(|it| &mut it.series).for_each(|series| series.close_round(now));
        let mut slow: Vec<(BrokerReference, Slowness)> = Vec::new();
        for broker in Vec::from_iter(self.brokers.keys().copied()) {
            let [cpu, disk] = [0, 1].map(|resource| self.compare(now, image, broker, resource, threshold_ms));
            slow.extend(
                cpu.or_else(|| self.compare_pauses(now, image, broker, threshold_ms))
                    .or(disk)
                    .map(|slowness| (broker, slowness)),
            );
        }
        slow.retain(|(broker, _)| image.is_active(broker.broker));
        let mut effects = self.restorations(now, image, &slow, is_enabled == Some(true));
        slow.retain(|(broker, _)| !image.is_demoted(broker.broker));
        slow.stable_sort_by_key(|(_, slowness)| Reverse(slowness.delay_ms));
        for (broker, slowness) in slow {
            let disabled = (is_enabled != Some(true)).then_some("broker.demotion.enable is false");
            let Some(reason) = disabled.or_else(|| why_not_demotable(image, broker.broker)) else {
                let quiet_period_ms = self.next_quiet_period_ms(now, broker.broker);
                effects.push(DegradationEffect::Demote(
                    broker,
                    Demotion { slowness, quiet_period_ms, stays_in_sync: false },
                ));
                break;
            };
            if self.brokers.get_mut(&broker).is_some_and(|it| !std::mem::replace(&mut it.is_tolerated, true)) {
                effects.push(DegradationEffect::Tolerate(broker.broker, slowness, reason));
            }
        }
        for measurements in self.brokers.values_mut() {
            measurements.is_tolerated &= !measurements.is_normal(now);
        }
        effects
    }

    /// Compares a broker's delay for one resource with its peers' delays in this round. Returns the measurements if the
    /// broker has been slow for enough consecutive rounds.
    fn compare(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        broker: BrokerReference,
        resource: usize,
        threshold_ms: u32,
    ) -> Option<Slowness> {
        let delay_ms = self.brokers.get(&broker)?.series[resource].current(now)?;
        let peers = Vec::from_iter(self.peers_of(image, broker).filter_map(|peer| peer.series[resource].as_peer(now)));
        let has_peers = peers.len() >= MIN_PEERS;
        let peer_delay_ms = upper_median(peers).unwrap_or(0);
        let exceeds = |least_ms: u32, factor: u32| delay_ms >= least_ms.max(peer_delay_ms.saturating_mul(factor));
        let (is_slow, rounds) = match image.is_demoted(broker.broker) {
            true => (exceeds(threshold_ms.div_ceil(2), UNRECOVERED_FACTOR), UNRECOVERED_ROUNDS),
            false => (has_peers && exceeds(threshold_ms, SLOW_FACTOR), SLOW_ROUNDS),
        };
        let series = &mut self.brokers.get_mut(&broker)?.series[resource];
        series.slow_rounds = if is_slow { series.slow_rounds.saturating_add(1) } else { 0 };
        (series.slow_rounds >= rounds).then_some(Slowness { resource: RESOURCES[resource], delay_ms, peer_delay_ms })
    }

    /// Returns the measurements if the broker has just had another of several pauses, unlike its peers.
    fn compare_pauses(
        &self,
        now: MonotonicTime,
        image: &MetadataImage,
        broker: BrokerReference,
        threshold_ms: u32,
    ) -> Option<Slowness> {
        let own = self.brokers.get(&broker)?;
        own.pause_ms(own.pauses.len() - 1, now, MAX_STREAK_GAP)?;
        let delay_ms = own.pause_ms(0, now, PEER_VALUE_LIFETIME)?;
        // One pause of a peer does not count.
        let delay_of = |peer: &Measurements| peer.pause_ms(1, now, MAX_STREAK_GAP).max(peer.series[0].as_peer(now));
        let peers = Vec::from_iter(self.peers_of(image, broker).filter_map(delay_of));
        let has_peers = peers.len() >= MIN_PEERS;
        let peer_delay_ms = upper_median(peers)?;
        let is_slow = has_peers && delay_ms >= threshold_ms.max(peer_delay_ms.saturating_mul(SLOW_FACTOR));
        is_slow.then_some(Slowness { resource: SlowResource::Cpu, delay_ms, peer_delay_ms })
    }

    fn peers_of(&self, image: &MetadataImage, broker: BrokerReference) -> impl Iterator<Item = &Measurements> {
        self.brokers.iter().filter(move |(peer, _)| **peer != broker && image.is_active(peer.broker)).map(|(_, it)| it)
    }

    fn restorations(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        slow: &[(BrokerReference, Slowness)],
        is_enabled: bool,
    ) -> Vec<DegradationEffect> {
        if !is_enabled {
            return image.demotions.keys().copied().map(DegradationEffect::Restore).collect();
        }
        // Only one broker or rack can be demoted at a time, so a current demotion may prevent the demotion of another
        // slow broker. In that case, end the demotion of each broker that works normally again. Do not wait for its
        // quiet period, the time for which it would usually have to stay normal first.
        let is_in_the_way = slow
            .iter()
            .any(|(other, _)| !image.is_demoted(other.broker) && why_not_demotable(image, other.broker).is_some());
        let mut effects = Vec::new();
        for (broker, measurements) in &mut self.brokers {
            let Some(demotion) = image.demotions.get(&broker.broker).filter(|_| image.is_active(broker.broker)) else {
                measurements.quiet_since = None;
                continue;
            };
            let is_slow = slow.iter().any(|(other, _)| other == broker);
            let quiet_since = measurements.quiet_since.filter(|_| !is_slow).unwrap_or(now);
            measurements.quiet_since = Some(quiet_since);
            if now.since(quiet_since) >= Duration::from_millis(demotion.quiet_period_ms.into())
                || (is_in_the_way && measurements.is_normal(now))
            {
                effects.push(DegradationEffect::Restore(broker.broker));
            }
        }
        effects
    }

    fn next_quiet_period_ms(&self, now: MonotonicTime, broker: BrokerId) -> u32 {
        let relapse = self.ended.get(&broker).filter(|(at, _)| now.since(*at) < RELAPSE_WINDOW);
        relapse.map_or(FIRST_QUIET_PERIOD_MS, |(_, last_ms)| last_ms.saturating_mul(2).min(MAX_QUIET_PERIOD_MS))
    }
}

fn is_registered(image: &MetadataImage, broker: BrokerReference) -> bool {
    image.broker_epoch(broker.broker) == Some(broker.broker_epoch)
}

fn upper_median(mut values: Vec<u32>) -> Option<u32> {
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

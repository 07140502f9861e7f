//! Chooses the brokers to demote, and decides when their demotions end. A pure state machine. A broker is demoted if it
//! has the most broken links or a full disk, is fenced repeatedly, or is much slower than the others.
//!
//! Heartbeats carry each broker's own flush time and scheduling delay. Network latency is not measured, so a distant
//! broker does not count as slow. In each one-second round, a broker's median delay is compared with those of the other
//! brokers, so a slowdown that affects all brokers demotes none.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_metadata::{BrokerState, Demotion, DemotionCause, MetadataImage, SlowResource, Slowness, StaticSettings};
use raftsman_settings::node::BROKER_DEMOTION_THRESHOLD_MS;
use raftsman_types::{BrokerId, MonotonicTime};

use crate::decide::{BrokerReference, Fitness, is_demotion_enabled, why_not_demotable};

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
// A value outlasts its round, and a streak outlasts its values.
const _: () = assert!(
    ROUND.as_millis() < PEER_VALUE_LIFETIME.as_millis() && PEER_VALUE_LIFETIME.as_millis() < MAX_STREAK_GAP.as_millis()
);
const MAX_SAMPLES: usize = 64;
/// A broker that is fenced this often within `MAX_STREAK_GAP` is flapping.
const FLAPS: usize = 3;
/// A shorter scheduling delay is not the reason why a broker was fenced.
const MIN_PAUSE_MS: u32 = 500;

const FIRST_QUIET_PERIOD_MS: u32 = 10_000;
const MAX_QUIET_PERIOD_MS: u32 = 640_000;
/// The limit for other causes than slowness. A demotion takes load off a slow broker and so may hide its slowness, but
/// the other faults usually remain visible.
const MAX_FAULT_QUIET_PERIOD_MS: u32 = 30_000;
/// If a broker is demoted again within this time after its last demotion ended, its quiet period doubles, up to
/// `MAX_QUIET_PERIOD_MS`. The quiet period is how long a broker must work normally for its demotion to end.
const RELAPSE_WINDOW: Duration = Duration::from_secs(3600);
/// A relapse is prompt if a broker is unreachable again within this time, which covers the return of its leaderships.
const PROMPT_RELAPSE_WINDOW: Duration = Duration::from_secs(20);
// A prompt relapse is also a relapse.
const _: () = assert!(PROMPT_RELAPSE_WINDOW.as_millis() < RELAPSE_WINDOW.as_millis());
/// This many prompt relapses in a row lift `MAX_FAULT_QUIET_PERIOD_MS`. They indicate a fault that shows only under
/// load, such as a link that drops large packets.
const HIDDEN_FAULT_RELAPSES: u32 = 3;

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

/// An action that [`Degradation`] requests. `Demote` and `Restore` are repeated in each round until the metadata
/// reflects them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DegradationEffect {
    Demote(BrokerReference, Demotion),
    Restore(BrokerId),
    /// The broker should be demoted, but cannot be. The string gives the reason.
    Tolerate(BrokerId, DemotionCause, &'static str),
}

#[derive(Debug, Default)]
pub struct Degradation {
    round_ends: Option<MonotonicTime>,
    brokers: BTreeMap<BrokerReference, Measurements>,
    /// The brokers that were slow in the last round, slowest first.
    slow: Vec<(BrokerReference, Slowness)>,
    /// Each broker's last demotion, and when it ended.
    ended: BTreeMap<BrokerId, (MonotonicTime, Demotion)>,
    /// The broker that was demoted last, and its number of consecutive prompt relapses. Any other fault resets it.
    relapse_streak: Option<(BrokerId, u32)>,
    /// When each broker was last fenced, latest first. A restart begins a new list.
    fencings: BTreeMap<BrokerReference, [Option<MonotonicTime>; FLAPS]>,
}

#[derive(Debug, Default)]
struct Measurements {
    /// One series for each resource, in the order of `RESOURCES`.
    series: [Series; 2],
    /// When the demoted broker's current period of normal operation began.
    quiet_since: Option<MonotonicTime>,
    is_tolerated: bool,
    /// The length of the pause that explains the broker's last fencing, if it reported one.
    pause_ms: Option<u32>,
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
    /// Records the fencings and ended demotions between `before` and `after`. Every controller calls this, so that a
    /// new active controller also recognizes a broker that is demoted repeatedly.
    pub fn observe(&mut self, now: MonotonicTime, before: &MetadataImage, after: &MetadataImage) {
        for (id, demotion) in before.demotions.iter().filter(|(id, _)| !after.is_demoted(**id)) {
            self.ended.insert(*id, (now, *demotion));
        }
        for (id, demotion) in after.demotions.iter().filter(|(id, _)| !before.is_demoted(**id)) {
            self.relapse_streak = Some((*id, self.prompt_relapses(now, *id, demotion.cause)));
        }
        for fenced in after.brokers.values().filter(|it| it.state == BrokerState::Fenced && before.is_active(it.id)) {
            self.relapse_streak = None;
            let broker = BrokerReference { broker: fenced.id, broker_epoch: fenced.broker_epoch };
            if is_registered(before, broker) {
                let times = self.fencings.entry(broker).or_default();
                times.rotate_right(1);
                times[0] = Some(now);
                self.brokers.entry(broker).and_modify(|it| (it.pause_ms, it.quiet_since) = (None, None));
            }
        }
        self.fencings.retain(|broker, _| is_registered(after, *broker));
        self.ended.retain(|_, (at, _)| now.since(*at) < RELAPSE_WINDOW);
    }

    /// Discards all measurements. Call this when the controller becomes inactive and stops receiving heartbeats.
    pub fn forget_measurements(&mut self) {
        self.round_ends = None;
        self.brokers.clear();
        self.slow.clear();
    }

    /// Records the delays in a heartbeat. Returns whether it ends a round, so that `judge` is due. `file`
    /// holds the settings from this controller's server.properties.
    pub fn heartbeat(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        file: &StaticSettings,
        sender: BrokerReference,
        delays: Delays,
    ) -> bool {
        if is_registered(image, sender) {
            let flush_ms = delays.flush_ms.filter(|_| image.is_active(sender.broker));
            let measurements = self.brokers.entry(sender).or_default();
            if !image.is_active(sender.broker) {
                measurements.pause_ms =
                    measurements.pause_ms.max(delays.scheduling_ms.filter(|ms| *ms >= MIN_PAUSE_MS));
            }
            for (series, sample) in measurements.series.iter_mut().zip([delays.scheduling_ms, flush_ms]) {
                series.samples.extend(sample.filter(|_| series.samples.len() < MAX_SAMPLES));
            }
        }
        if now < *self.round_ends.get_or_insert(now + ROUND) {
            return false;
        }
        self.round_ends = Some(now + ROUND);
        self.close_round(now, image, file);
        true
    }

    fn close_round(&mut self, now: MonotonicTime, image: &MetadataImage, file: &StaticSettings) {
        let threshold_ms =
            image.cluster_setting(BROKER_DEMOTION_THRESHOLD_MS).or_else(|| BROKER_DEMOTION_THRESHOLD_MS.value_in(file));
        let threshold_ms = threshold_ms.map_or(u32::MAX, i32::unsigned_abs);
        self.brokers.retain(|broker, _| is_registered(image, *broker));
        self.brokers.values_mut().flat_map(|it| &mut it.series).for_each(|series| series.close_round(now));
        self.slow.clear();
        for broker in Vec::from_iter(self.brokers.keys().copied()) {
            let [cpu, disk] = [0, 1].map(|resource| self.compare(now, image, broker, resource, threshold_ms));
            self.slow.extend(cpu.or(disk).map(|slowness| (broker, slowness)));
        }
        self.slow.sort_by_key(|(_, slowness)| Reverse(slowness.delay_ms));
    }

    /// Returns the demotions to begin and to end. Call it after each round, and when `fitness` has changed.
    pub fn judge(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        file: &StaticSettings,
        fitness: &Fitness,
    ) -> Vec<DegradationEffect> {
        let is_enabled = is_demotion_enabled(image, file);
        let unfit = self.unfit(now, image, fitness);
        let is_normal = |broker: &BrokerReference| {
            unfit.iter().all(|(other, _)| other != broker)
                && self.brokers[broker].series.iter().all(|series| series.slow_rounds == 0)
                && self.recent_fencings(now, *broker) < FLAPS
        };
        let normal = Vec::from_iter(self.brokers.keys().copied().filter(is_normal));
        let mut effects = match is_enabled {
            true => self.restorations(now, image, &unfit, &normal),
            false => image.demotions.keys().copied().map(DegradationEffect::Restore).collect(),
        };
        for (broker, cause) in unfit.into_iter().filter(|(broker, _)| !image.is_demoted(broker.broker)) {
            let disabled = (!is_enabled).then_some("broker.demotion.enable is false");
            let Some(reason) = disabled.or_else(|| why_not_demotable(image, broker.broker, cause)) else {
                let quiet_period_ms = self.next_quiet_period_ms(now, broker.broker, cause);
                effects
                    .push(DegradationEffect::Demote(broker, Demotion { cause, quiet_period_ms, stays_in_sync: false }));
                break;
            };
            if self.brokers.get_mut(&broker).is_some_and(|it| !std::mem::replace(&mut it.is_tolerated, true)) {
                effects.push(DegradationEffect::Tolerate(broker.broker, cause, reason));
            }
        }
        for (broker, measurements) in &mut self.brokers {
            measurements.is_tolerated &= !normal.contains(broker);
        }
        effects
    }

    /// Returns the unfenced brokers that should be demoted, the most urgent first.
    fn unfit(
        &self,
        now: MonotonicTime,
        image: &MetadataImage,
        fitness: &Fitness,
    ) -> Vec<(BrokerReference, DemotionCause)> {
        let active = || self.brokers.keys().copied().filter(|it| image.is_active(it.broker));
        let culprit = most_broken(image, fitness);
        let unreachable = active().filter(|it| Some(it.broker) == culprit).map(|it| (it, DemotionCause::Unreachable));
        let others_have_space = 2 * fitness.full.len() <= active().count();
        let full = active().filter(|it| others_have_space && fitness.is_full(it.broker));
        let flapping = active().filter_map(|it| Some((it, self.compare_fencings(now, image, it)?)));
        let slow = self.slow.iter().filter(|(it, _)| image.is_active(it.broker));
        let slow = slow.map(|(it, slowness)| (*it, DemotionCause::Slow(*slowness)));
        unreachable.chain(full.map(|it| (it, DemotionCause::DiskFull))).chain(flapping).chain(slow).collect()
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

    fn recent_fencings(&self, now: MonotonicTime, broker: BrokerReference) -> usize {
        let times = self.fencings.get(&broker).into_iter().flatten().flatten();
        times.filter(|at| now.since(**at) <= MAX_STREAK_GAP).count()
    }

    /// Returns a cause if the broker was fenced repeatedly since its last demotion, unlike most of its peers. While it
    /// is demoted, each fencing restarts its quiet period instead.
    fn compare_fencings(
        &self,
        now: MonotonicTime,
        image: &MetadataImage,
        broker: BrokerReference,
    ) -> Option<DemotionCause> {
        let is_new = self.fencings.get(&broker)?[0] > self.ended.get(&broker.broker).map(|(at, _)| *at);
        if !is_new || image.is_demoted(broker.broker) || self.recent_fencings(now, broker) < FLAPS {
            return None;
        }
        let peers = || self.brokers.keys().filter(|peer| **peer != broker);
        // One fencing of a peer does not count.
        let steady = peers().filter(|peer| self.recent_fencings(now, **peer) <= 1).count();
        if steady < MIN_PEERS || 2 * steady <= peers().count() {
            return None;
        }
        let Some(delay_ms) = self.brokers.get(&broker)?.pause_ms else { return Some(DemotionCause::Flapping) };
        let delays = self.peers_of(image, broker).filter_map(|peer| peer.series[0].as_peer(now));
        let peer_delay_ms = upper_median(delays.collect())?;
        Some(DemotionCause::Slow(Slowness { resource: SlowResource::Cpu, delay_ms, peer_delay_ms }))
    }

    fn peers_of(&self, image: &MetadataImage, broker: BrokerReference) -> impl Iterator<Item = &Measurements> {
        self.brokers.iter().filter(move |(peer, _)| **peer != broker && image.is_active(peer.broker)).map(|(_, it)| it)
    }

    fn restorations(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        unfit: &[(BrokerReference, DemotionCause)],
        normal: &[BrokerReference],
    ) -> Vec<DegradationEffect> {
        // Only one broker or rack can be demoted at a time, so a current demotion may prevent the demotion of another
        // broker. In that case, end the demotion of each broker that works normally again. Do not wait for its
        // quiet period, the time for which it would usually have to stay normal first.
        let is_in_the_way = unfit.iter().any(|(other, cause)| {
            !image.is_demoted(other.broker) && why_not_demotable(image, other.broker, *cause).is_some()
        });
        let mut effects = Vec::new();
        for (broker, measurements) in &mut self.brokers {
            let Some(demotion) = image.demotions.get(&broker.broker).filter(|_| image.is_active(broker.broker)) else {
                measurements.quiet_since = None;
                continue;
            };
            let is_unfit = unfit.iter().any(|(other, _)| other == broker);
            let quiet_since = measurements.quiet_since.filter(|_| !is_unfit).unwrap_or(now);
            measurements.quiet_since = Some(quiet_since);
            if now.since(quiet_since) >= Duration::from_millis(demotion.quiet_period_ms.into())
                || (is_in_the_way && normal.contains(broker))
            {
                effects.push(DegradationEffect::Restore(broker.broker));
            }
        }
        effects
    }

    /// Returns the broker's number of consecutive prompt relapses if it is demoted now.
    fn prompt_relapses(&self, now: MonotonicTime, broker: BrokerId, cause: DemotionCause) -> u32 {
        let is_prompt = self.ended.get(&broker).is_some_and(|(at, last)| {
            cause == DemotionCause::Unreachable && last.cause == cause && now.since(*at) <= PROMPT_RELAPSE_WINDOW
        });
        self.relapse_streak.filter(|(id, _)| *id == broker && is_prompt).map_or(0, |(_, count)| count.saturating_add(1))
    }

    fn next_quiet_period_ms(&self, now: MonotonicTime, broker: BrokerId, cause: DemotionCause) -> u32 {
        let is_slow = cause.slowness().is_some();
        let relapse = self
            .ended
            .get(&broker)
            .filter(|(at, last)| now.since(*at) < RELAPSE_WINDOW && last.cause.slowness().is_some() == is_slow);
        let may_be_hidden = is_slow || self.prompt_relapses(now, broker, cause) >= HIDDEN_FAULT_RELAPSES;
        let max_ms = if may_be_hidden { MAX_QUIET_PERIOD_MS } else { MAX_FAULT_QUIET_PERIOD_MS };
        relapse.map_or(0, |(_, last)| last.quiet_period_ms.saturating_mul(2)).clamp(FIRST_QUIET_PERIOD_MS, max_ms)
    }
}

/// Returns the broker with the most broken links. A tie goes to a broker that is already demoted, then to the one that
/// the most brokers cannot reach, and then to one whose demotion does not move the active controller.
fn most_broken(image: &MetadataImage, fitness: &Fitness) -> Option<BrokerId> {
    let mut counts = BTreeMap::<BrokerId, (usize, usize)>::new();
    for link in &fitness.broken {
        counts.entry(link.from).or_default().0 += 1;
        counts.entry(link.to).or_default().1 += 1;
    }
    let controller = image.controller.map(|(id, _)| id);
    let worst = counts.into_iter().max_by_key(|&(id, (outgoing, incoming))| {
        (outgoing + incoming, image.is_demoted(id), image.is_in_maintenance(id), incoming, Some(id) != controller)
    });
    worst.map(|(id, _)| id)
}

fn is_registered(image: &MetadataImage, broker: BrokerReference) -> bool {
    image.broker_epoch(broker.broker) == Some(broker.broker_epoch)
}

fn upper_median(mut values: Vec<u32>) -> Option<u32> {
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

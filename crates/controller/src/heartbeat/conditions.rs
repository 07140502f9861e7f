//! Combines the brokers' reports of full disks and unreachable peers. A pure state machine.
//!
//! A link counts as broken only if both of its brokers keep sending heartbeats, so a dead broker gets no other blamed.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_metadata::{BrokenLink, BrokerCondition, MetadataImage};
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime};

use super::HEARTBEAT_INTERVAL;
use crate::decide::{BrokerReference, Fitness};

/// How long the first report of a broken link waits for others. Brokers notice one fault at slightly different times,
/// and only their reports together show which broker has the fault.
const GATHERING_TIME: Duration = Duration::from_millis(200);
/// Replaces `GATHERING_TIME` while other links are down, but not reported as broken yet.
const MAX_GATHERING_TIME: Duration = Duration::from_secs(1);
// The controller has to look at the reports at least once while it gathers them.
const _: () = assert!(
    super::HEARTBEAT_INTERVAL.as_millis() < GATHERING_TIME.as_millis()
        && GATHERING_TIME.as_millis() < MAX_GATHERING_TIME.as_millis()
);

#[derive(Debug, Default)]
pub struct Conditions {
    reports: BTreeMap<BrokerId, Report>,
    /// The links that are currently reported as broken, each with the time of its first report plus `extra_wait`.
    suspected: BTreeMap<BrokenLink, MonotonicTime>,
    evaluate_at: MonotonicTime,
    extra_wait: Duration,
}

#[derive(Debug)]
struct Report {
    epoch: BrokerEpoch,
    at: MonotonicTime,
    condition: BrokerCondition,
}

impl Conditions {
    /// Gives a reported link more time to connect, because the nodes are short of CPU.
    pub fn set_extra_wait(&mut self, extra_wait: Duration) {
        self.extra_wait = extra_wait;
    }

    /// Stores a heartbeat's report. Returns the fitness of all brokers, unless it was computed a moment ago.
    pub fn heartbeat(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        sender: BrokerReference,
        condition: BrokerCondition,
    ) -> Option<Fitness> {
        if is_serving(image, sender.broker, sender.broker_epoch) {
            self.reports.insert(sender.broker, Report { epoch: sender.broker_epoch, at: now, condition });
        }
        if now < self.evaluate_at {
            return None;
        }
        self.evaluate_at = now + HEARTBEAT_INTERVAL / 2;
        self.reports.retain(|id, report| is_serving(image, *id, report.epoch));
        self.update_suspicions(now, image);
        Some(self.fitness(now, image))
    }

    /// Whether the last heartbeat of broker `from` reported a working connection to broker `to`.
    pub fn reaches(&self, from: BrokerId, to: BrokerId) -> bool {
        self.reports.get(&from).and_then(|it| it.condition.reached.as_ref()).is_some_and(|it| it.contains_key(&to))
    }

    /// Whether broker `from` has reported that it needs no connection to broker `to`.
    pub fn ignores(&self, from: BrokerId, to: BrokerId) -> bool {
        self.reports.get(&from).is_some_and(|it| it.condition.unwatched.contains(&to))
    }

    fn update_suspicions(&mut self, now: MonotonicTime, image: &MetadataImage) {
        let reported = self.reports.iter().flat_map(|(from, report)| {
            let peers = report.condition.unreachable.iter();
            let peers = peers.filter(move |(to, epoch)| *to != from && is_serving(image, **to, **epoch));
            peers.map(|(to, _)| BrokenLink { from: *from, to: *to })
        });
        self.suspected =
            reported.map(|link| (link, self.suspected.get(&link).copied().unwrap_or(now + self.extra_wait))).collect();
    }

    fn fitness(&self, now: MonotonicTime, image: &MetadataImage) -> Fitness {
        let mut fitness = Fitness::default();
        let active = Vec::from_iter(image.brokers.values().filter(|broker| image.is_active(broker.id)));
        for (id, Report { condition, .. }) in &self.reports {
            fitness.full.extend(condition.has_full_disk.then_some(*id));
            let Some(reached) = &condition.reached else { continue };
            let missing = active.iter().filter(|it| it.id != *id && reached.get(&it.id) != Some(&it.broker_epoch));
            let missing = missing.filter(|peer| !condition.unwatched.contains(&peer.id));
            fitness.unconfirmed.extend(missing.map(|peer| (*id, peer.id)));
        }
        let wait = if fitness.unconfirmed.len() > self.suspected.len() { MAX_GATHERING_TIME } else { GATHERING_TIME };
        let gathered_at = self.suspected.values().min().map(|first| *first + wait);
        for (link, since) in &self.suspected {
            let is_alive = |id| self.reports.get(&id).is_some_and(|it| it.at > *since && Some(it.at) >= gathered_at);
            fitness.broken.extend((is_alive(link.from) && is_alive(link.to)).then_some(*link));
        }
        // The links of one fault take effect together, because a part of them may suggest the wrong leader.
        let is_gathering = self.suspected.values().all(|since| now < *since + MAX_GATHERING_TIME);
        if is_gathering && fitness.broken.len() < self.suspected.len() {
            fitness.broken.clear();
        }
        // A recorded link stays broken until it is known to work, also after a controller failover.
        let is_open =
            |it: &BrokenLink| !self.reports.contains_key(&it.from) || fitness.unconfirmed.contains(&(it.from, it.to));
        fitness.broken.extend(image.broken_links().filter(is_open));
        fitness
    }
}

fn is_serving(image: &MetadataImage, id: BrokerId, epoch: BrokerEpoch) -> bool {
    image.is_active(id) && image.broker_epoch(id) == Some(epoch)
}

//! Decides which brokers are lost, so that the balancer rebuilds their replicas, and describes that repair.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerId, plural, span};

/// A shorter absence is probably a restart, and is not reported.
const REPORTED_AFTER: Duration = Duration::from_secs(30);
/// The balancer gives up a move whose target has been down for this long. That costs only the partial copy.
const DEAD_AFTER: Duration = Duration::from_secs(300);

/// The registered brokers that are not active.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Absences {
    /// The time since each was last active.
    pub durations: BTreeMap<BrokerId, Duration>,
    /// `balancer.lost.broker.timeout.ms`, or `None` if no broker is ever lost.
    pub timeout: Option<Duration>,
}

/// Why a replica of a lost broker is not rebuilt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    NoLeader,
    UnknownSize,
    Racks,
    NoCapacity,
}

impl Obstacle {
    fn describe(self) -> &'static str {
        match self {
            Obstacle::NoLeader => "their partitions have no leader: start a broker that has the records",
            Obstacle::UnknownSize => "the controller does not know their sizes yet",
            Obstacle::Racks => "their partitions would span fewer racks: start or add a broker in this broker's rack",
            Obstacle::NoCapacity => "no other healthy broker has capacity for them: add a broker, disk space or memory",
        }
    }
}

/// The state of the repair for one broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairReport {
    pub broker: BrokerId,
    /// Whether the broker is lost, and has no replicas left.
    pub is_complete: bool,
    pub message: String,
    /// The command that completes `message`, without connection flags.
    pub command: Option<String>,
}

impl Absences {
    /// The time that a broker may be absent before a plan is needed.
    pub fn grace(timeout: Option<Duration>) -> Duration {
        timeout.map_or(REPORTED_AFTER, |timeout| timeout.min(REPORTED_AFTER))
    }

    /// Whether a move to the broker should be given up.
    pub(super) fn is_dead(&self, image: &MetadataImage, id: BrokerId) -> bool {
        let limit = self.timeout.map_or(DEAD_AFTER, |timeout| timeout.min(DEAD_AFTER));
        image.broker(id).is_none() || self.durations.get(&id).is_some_and(|absent| *absent >= limit)
    }

    /// The brokers whose replicas are to be rebuilt now.
    pub(super) fn lost(&self, image: &MetadataImage) -> Vec<BrokerId> {
        let overdue = self.time_left(image).filter(|(_, left)| left.is_zero()).map(|(id, _)| id);
        let mut overdue = Vec::from_iter(overdue);
        if !overdue.is_empty() {
            let held = self.count_replicas(image);
            overdue.retain(|id| held.contains_key(id) && !self.is_outage(image, &held));
        }
        overdue
    }

    /// The time until each absent broker is lost.
    fn time_left(&self, image: &MetadataImage) -> impl Iterator<Item = (BrokerId, Duration)> {
        let unplanned = self.durations.iter().filter(|(id, _)| !image.is_in_maintenance(**id));
        unplanned.filter_map(|(id, absent)| Some((*id, self.timeout?.saturating_sub(*absent))))
    }

    /// For each absent broker that has replicas: their number, and how many of them are being moved away.
    fn count_replicas(&self, image: &MetadataImage) -> BTreeMap<BrokerId, (usize, usize)> {
        let mut counts = BTreeMap::<BrokerId, (usize, usize)>::new();
        for state in image.topics.values().flat_map(|topic| topic.partitions.values()) {
            for id in state.replicas.iter().filter(|id| self.durations.contains_key(id)) {
                let (held, moving) = counts.entry(*id).or_default();
                *held += 1;
                *moving += usize::from(state.removing_replicas.contains(id));
            }
        }
        counts
    }

    /// Whether over a third of the brokers are down, apart from empty ones. Their replicas would overload the others.
    fn is_outage(&self, image: &MetadataImage, held: &BTreeMap<BrokerId, (usize, usize)>) -> bool {
        2 * held.len() > image.brokers.len().saturating_sub(self.durations.len())
    }

    /// `obstacles` has an entry for each replica that cannot be rebuilt.
    pub(super) fn reports(&self, image: &MetadataImage, obstacles: &[(BrokerId, Obstacle)]) -> Vec<RepairReport> {
        let grace = Absences::grace(self.timeout);
        let reported = Vec::from_iter(self.time_left(image).filter(|(id, _)| self.durations[id] >= grace));
        let counts = if reported.is_empty() { BTreeMap::new() } else { self.count_replicas(image) };
        let report = |(broker, left): (BrokerId, Duration)| {
            let (held, moving) = counts.get(&broker).copied().unwrap_or_default();
            let replicas = format!("{held} replica{}", plural(held));
            let (message, command) = if held == 0 {
                let message = format!("broker {broker} is lost, and has no replicas left. If it will not return, run:");
                (left.is_zero().then_some(message)?, Some(format!("raftsman kafka-cluster unregister --id {broker}")))
            } else if self.is_outage(image, &counts) {
                let why = "over a third of the brokers are down";
                (format!("the {replicas} of broker {broker} will not be rebuilt while {why}"), None)
            } else if !left.is_zero() {
                let time = span(i64::try_from(left.as_millis()).unwrap_or(i64::MAX));
                let message =
                    format!("the {replicas} of broker {broker} will be rebuilt in {time}. To begin now, run:");
                (message, Some(format!("raftsman balance --drain {broker} --execute")))
            } else {
                let own = || obstacles.iter().filter(|(id, _)| *id == broker).map(|(_, obstacle)| *obstacle);
                let waits = String::from_iter(BTreeSet::from_iter(own()).into_iter().map(|obstacle| {
                    format!("; {} waiting because {}", own().filter(|it| *it == obstacle).count(), obstacle.describe())
                }));
                (format!("broker {broker} is lost: {replicas} left to rebuild, {moving} being copied{waits}"), None)
            };
            Some(RepairReport { broker, is_complete: held == 0, message, command })
        };
        reported.into_iter().filter_map(report).collect()
    }
}

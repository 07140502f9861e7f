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
    Reassignment,
    UnknownSize,
    Racks,
    NoCapacity,
}

impl Obstacle {
    fn describe(self) -> &'static str {
        match self {
            Obstacle::NoLeader => "their partitions have no leader: start a broker that has the records",
            Obstacle::Reassignment => "their partitions are being reassigned: `raftsman balance --cancel` ends that",
            Obstacle::UnknownSize => "the controller does not know their sizes yet",
            Obstacle::Racks => {
                "their partitions would lose a rack, which needs a broker that is up, uncordoned and not full"
            }
            Obstacle::NoCapacity => "every other broker has a copy already, or is down, cordoned or full",
        }
    }
}

/// The state of the repair for one broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairReport {
    pub broker: BrokerId,
    pub phase: RepairPhase,
    pub message: String,
    /// The command that completes `message`, without connection flags.
    pub command: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairPhase {
    Waiting,
    Lost,
    /// The broker is lost, and has no replicas left.
    Complete,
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

    /// The brokers that are reported, but not lost yet.
    pub(super) fn pending(&self, image: &MetadataImage) -> Vec<BrokerId> {
        self.reported(image).filter(|(_, left)| !left.is_zero()).map(|(id, _)| id).collect()
    }

    fn reported(&self, image: &MetadataImage) -> impl Iterator<Item = (BrokerId, Duration)> {
        self.time_left(image).filter(|(id, _)| self.durations[id] >= Absences::grace(self.timeout))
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
        let reported = Vec::from_iter(self.reported(image));
        let counts = if reported.is_empty() { BTreeMap::new() } else { self.count_replicas(image) };
        let report = |(broker, left): (BrokerId, Duration)| {
            let (held, moving) = counts.get(&broker).copied().unwrap_or_default();
            let replicas = format!("{held} replica{}", plural(held));
            let own = || obstacles.iter().filter(|(id, _)| *id == broker).map(|(_, obstacle)| *obstacle);
            let reasons = String::from_iter(BTreeSet::from_iter(own()).into_iter().map(|obstacle| {
                let count = own().filter(|it| *it == obstacle).count();
                format!("; {count} cannot be rebuilt, because {}", obstacle.describe())
            }));
            let time = span(i64::try_from(left.as_millis()).unwrap_or(i64::MAX));
            let (phase, message, command) = if held == 0 {
                let message = format!("broker {broker} is lost, and has no replicas left. If it will not return, run:");
                let command = format!("raftsman kafka-cluster unregister --id {broker}");
                (RepairPhase::Complete, left.is_zero().then_some(message)?, Some(command))
            } else if self.is_outage(image, &counts) {
                let why = "over a third of the brokers are down";
                (
                    RepairPhase::Waiting,
                    format!("the {replicas} of broker {broker} will not be rebuilt while {why}"),
                    None,
                )
            } else if left.is_zero() {
                let message = format!("broker {broker} is lost: {replicas} left to rebuild, {moving} being copied");
                (RepairPhase::Lost, message + &reasons, None)
            } else if reasons.is_empty() {
                let message =
                    format!("the {replicas} of broker {broker} will be rebuilt in {time}. To begin now, run:");
                (RepairPhase::Waiting, message, Some(format!("raftsman balance --drain {broker} --execute")))
            } else {
                let rest = match held.saturating_sub(own().count()) {
                    0 => String::new(),
                    rest => format!("; {rest} will be rebuilt in {time}"),
                };
                (RepairPhase::Waiting, format!("broker {broker} has {replicas}{rest}{reasons}"), None)
            };
            Some(RepairReport { broker, phase, message, command })
        };
        reported.into_iter().filter_map(report).collect()
    }
}

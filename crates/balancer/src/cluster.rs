use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_types::{BrokerId, PreferredRacks, Rates};

use crate::traffic::MIN_AVERAGE;

/// The input of a plan.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Cluster {
    /// Brokers that hold replicas but are not listed count as away.
    pub brokers: Vec<Broker>,
    pub partitions: Vec<Partition>,
    /// `leader.preferred.racks`, by the number of the topic.
    pub preferred_racks: BTreeMap<usize, PreferredRacks>,
    pub traffic: Traffic,
}

/// What clients write and read. It counts for each partition's preferred leader.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Traffic {
    /// By the index of the partition. Idle ones may be missing.
    pub rates: BTreeMap<usize, Rates>,
    /// The number of past periods that all brokers have observed. With 0, even the current rates may be too low,
    /// and busy partitions keep their leaders.
    pub periods: usize,
    /// Whether the current rates suffice to change leaders. Otherwise that needs lasting traffic, as a copy does.
    pub follows_current: bool,
}

impl Cluster {
    /// Whether there is enough traffic to matter, but it is unknown how much.
    pub fn has_uncertain_traffic(&self) -> bool {
        let total = || self.traffic.rates.values().map(|rates| rates.current() as f64).sum::<f64>();
        self.traffic.periods == 0 && total() > MIN_AVERAGE
    }

    /// The number of racks that these replicas are known to span.
    pub fn count_racks(&self, replicas: &[BrokerId]) -> usize {
        let holders = self.brokers.iter().filter(|broker| replicas.contains(&broker.id));
        BTreeSet::from_iter(holders.filter_map(|broker| broker.rack.as_ref())).len()
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Broker {
    pub id: BrokerId,
    /// A broker without a rack may stand in any, so it adds none to a partition.
    pub rack: Option<Arc<str>>,
    pub availability: BrokerAvailability,
    /// The most bytes of replicas that the broker's disks may hold, if that is known.
    pub capacity: Option<u64>,
}

/// What may happen to a broker's replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerAvailability {
    /// The broker can take replicas and give some away.
    Present,
    /// The broker gives replicas away, but an operator has excluded it from new ones.
    Cordoned,
    /// The broker gives replicas away, but gets none until it has recovered.
    Impaired,
    /// The broker is fenced or stopping. Its replicas stay where they are, because it may come
    /// back.
    Away,
    /// The broker has to be emptied, whether it is alive or not.
    Leaving,
    /// The broker has been away for too long. Nobody has asked to empty it, so no partition gives up a rack for that.
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    /// The number of the topic. Topics are counted from 0.
    pub topic: usize,
    /// The preferred leader comes first.
    pub replicas: Vec<BrokerId>,
    /// The size of one replica, or 0 if it is not known.
    pub bytes: u64,
    /// Whether the replicas have to stay, for example because they are being moved.
    pub is_pinned: bool,
}

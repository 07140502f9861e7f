//! Brokers that are demoted because they cannot serve well, and broken links between brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftsman_types::{BrokerEpoch, BrokerId};

use crate::{MetadataImage, PartitionImage, TopicImage};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SlowResource {
    Disk,
    Cpu,
}

/// The measurement for which a broker is demoted: its disk or CPU latency, compared with that of the other brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Slowness {
    pub resource: SlowResource,
    /// The broker's disk flush time or CPU scheduling delay, depending on `resource`.
    pub delay_ms: u32,
    /// The median delay of the other brokers.
    pub peer_delay_ms: u32,
}

impl fmt::Display for Slowness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Slowness { resource, delay_ms, peer_delay_ms } = self;
        let what = match resource {
            SlowResource::Disk => "its disk took",
            SlowResource::Cpu => "its process waited",
        };
        let why = match resource {
            SlowResource::Disk => "to flush",
            SlowResource::Cpu => "for the CPU",
        };
        write!(f, "{what} {delay_ms} ms {why}, compared with {peer_delay_ms} ms on the other brokers")
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DemotionCause {
    Slow(Slowness),
    /// The broker has the most broken links.
    Unreachable,
    DiskFull,
    /// The broker was fenced repeatedly without a restart.
    Flapping,
}

impl DemotionCause {
    /// All values of [`name`](Self::name).
    pub const NAMES: [&str; 5] = ["disk", "cpu", "unreachable", "full", "flapping"];

    pub fn name(self) -> &'static str {
        match self {
            Self::Slow(Slowness { resource: SlowResource::Disk, .. }) => "disk",
            Self::Slow(Slowness { resource: SlowResource::Cpu, .. }) => "cpu",
            Self::Unreachable => "unreachable",
            Self::DiskFull => "full",
            Self::Flapping => "flapping",
        }
    }

    pub fn slowness(self) -> Option<Slowness> {
        if let Self::Slow(slowness) = self { Some(slowness) } else { None }
    }
}

impl fmt::Display for DemotionCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slow(slowness) => slowness.fmt(f),
            Self::Unreachable => f.write_str("connections between it and other brokers failed"),
            Self::DiskFull => f.write_str("its disk ran out of space"),
            Self::Flapping => f.write_str("it was fenced repeatedly"),
        }
    }
}

/// Broker `from` cannot keep a connection to broker `to`, and so cannot replicate the partitions that `to` leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokenLink {
    pub from: BrokerId,
    pub to: BrokerId,
}

impl fmt::Display for BrokenLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broker {} cannot reach broker {}", self.from, self.to)
    }
}

/// What a broker's heartbeat says about its ability to serve. A peer is in neither map while a connection to it is
/// being established.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerCondition {
    pub has_full_disk: bool,
    /// The peers to which the broker is connected, or `None` if its release does not report them.
    pub reached: Option<BTreeMap<BrokerId, BrokerEpoch>>,
    pub unreachable: BTreeMap<BrokerId, BrokerEpoch>,
    /// The peers to which the broker needs no connection.
    pub unwatched: BTreeSet<BrokerId>,
    pub limits: crate::NodeLimits,
    /// Only some heartbeats have it.
    pub memory: Option<std::sync::Arc<crate::CoordinatorMemory>>,
}

/// A demoted broker keeps replicating, but leads only partitions that no other broker can lead. The demotion ends
/// at the latest when the broker's registration ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demotion {
    pub cause: DemotionCause,
    /// How long the broker has to work normally before the demotion ends.
    pub quiet_period_ms: u32,
    /// Whether the demoted broker may temporarily stay in its partitions' ISRs. Set while another broker is about to
    /// stop, because the ISRs could become too small without both brokers.
    pub stays_in_sync: bool,
}

impl MetadataImage {
    pub fn is_in_maintenance(&self, id: BrokerId) -> bool {
        self.maintenance.contains(&id)
    }

    /// Whether the node should lead a partition or the quorum only if no other node can.
    pub fn avoids_leading(&self, id: BrokerId) -> bool {
        self.is_demoted(id) || self.is_in_maintenance(id)
    }

    /// The broken links between unfenced brokers.
    pub fn broken_links(&self) -> impl Iterator<Item = BrokenLink> + '_ {
        self.recorded_broken_links.iter().copied().filter(|link| self.is_active(link.from) && self.is_active(link.to))
    }

    pub fn is_demoted(&self, id: BrokerId) -> bool {
        self.demotions.contains_key(&id)
    }

    /// Returns how many in-sync replicas must remain when a demoted broker is removed from the ISR:
    /// `min.insync.replicas`, but at least two.
    pub fn min_isr_without_demoted(&self, topic: &TopicImage, partition: &PartitionImage) -> usize {
        self.min_insync_replicas(topic, partition).max(2)
    }

    /// Whether the replica on broker `id` should be kept out of the ISR, because the broker is demoted and enough other
    /// replicas are in sync. The controller removes such a replica, and the leader does not add it back.
    pub fn is_spare(&self, topic: &TopicImage, partition: &PartitionImage, id: BrokerId) -> bool {
        if self.demotions.get(&id).is_none_or(|demotion| demotion.stays_in_sync) {
            return false;
        }
        let leader = partition.leader.filter(|leader| *leader != id);
        let is_cut_off = |from| leader.is_some_and(|to| self.recorded_broken_links.contains(&BrokenLink { from, to }));
        let others = || {
            partition.isr.iter().copied().filter(|other| *other != id && self.is_active(*other) && !is_cut_off(*other))
        };
        let holds_up_reassignment = partition.is_moving()
            && partition.adding_replicas.iter().all(|other| *other == id || partition.isr.contains(other));
        let rack = |id: BrokerId| self.broker(id).and_then(|broker| broker.rack.as_deref());
        let first_rack = others().next().and_then(rack);
        let is_only_other_rack = rack(id) != first_rack && others().all(|other| rack(other) == first_rack);
        others().count() >= self.min_isr_without_demoted(topic, partition)
            && !holds_up_reassignment
            && !is_only_other_rack
    }
}

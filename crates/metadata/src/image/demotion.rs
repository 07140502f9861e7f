//! Brokers that are demoted because they are much slower than the others.

use std::fmt;

use raftsman_types::BrokerId;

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

/// The demotion of a slow broker. A demoted broker keeps replicating, but leads only partitions that no other broker
/// can lead. The demotion ends at the latest when the broker's registration ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demotion {
    pub slowness: Slowness,
    /// How long the broker has to work normally before the demotion ends.
    pub quiet_period_ms: u32,
    /// Whether the demoted broker may temporarily stay in its partitions' ISRs. Set while another broker is about to
    /// stop, because the ISRs could become too small without both brokers.
    pub stays_in_sync: bool,
}

impl MetadataImage {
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
        let others = || partition.isr.iter().copied().filter(|other| *other != id && self.is_active(*other));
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

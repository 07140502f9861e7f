use std::collections::BTreeSet;

use raftsman_metadata::{BrokenLink, MetadataImage, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, is_internal_topic};

/// What keeps unfenced brokers from serving, according to their heartbeats. Elections use it at every metadata level.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fitness {
    pub full: BTreeSet<BrokerId>,
    pub broken: BTreeSet<BrokenLink>,
    /// The links, as `(from, to)`, that are not known to work.
    pub unconfirmed: BTreeSet<(BrokerId, BrokerId)>,
}

/// What the heartbeats say against a replica as its partition's leader. Less is better, and the default is nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Obstacles {
    pub is_full: bool,
    pub cut_off_followers: usize,
    /// Counted only for internal topics, whose leaders are coordinators and exchange requests with all other leaders.
    pub broken_links_to_leaders: usize,
    pub unconfirmed_followers: usize,
}

impl Obstacles {
    /// Omits the links that may only be reconnecting.
    pub fn confirmed(self) -> Obstacles {
        Obstacles { unconfirmed_followers: 0, ..self }
    }

    /// Counts those links as broken instead. Reports of broken links do not all arrive at the same time.
    pub fn at_worst(self) -> Obstacles {
        Obstacles { cut_off_followers: self.cut_off_followers.max(self.unconfirmed_followers), ..self.confirmed() }
    }
}

impl Fitness {
    pub fn is_broken(&self, from: BrokerId, to: BrokerId) -> bool {
        self.broken.contains(&BrokenLink { from, to })
    }

    pub fn is_full(&self, id: BrokerId) -> bool {
        self.full.contains(&id)
    }

    pub fn has_faults(&self) -> bool {
        !self.full.is_empty() || !self.broken.is_empty()
    }

    /// Returns the brokers that are full or at either end of a broken link. No other has confirmed obstacles.
    pub(in crate::decide) fn affected_brokers(&self) -> BTreeSet<BrokerId> {
        self.broken.iter().flat_map(|link| [link.from, link.to]).chain(self.full.iter().copied()).collect()
    }

    /// Counts a broker's broken links in both directions, except those to brokers that give up their leaderships.
    fn broken_links_to_leaders(&self, image: &MetadataImage, id: BrokerId) -> usize {
        let ends = self.broken.iter().flat_map(|link| [(link.from, link.to), (link.to, link.from)]);
        ends.filter(|(end, peer)| *end == id && image.is_active(*peer) && !image.avoids_leading(*peer)).count()
    }

    pub(super) fn obstacles(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        partition: &PartitionImage,
        leader: BrokerId,
    ) -> Obstacles {
        let elected = || PartitionImage { leader: Some(leader), ..partition.clone() };
        let is_needed = |id: BrokerId| image.is_active(id) && !image.is_spare(topic, &elected(), id);
        let followers = |matches: &dyn Fn(BrokerId) -> bool| {
            partition.replicas.iter().filter(|id| matches(**id) && is_needed(**id)).count()
        };
        let is_coordinator = is_internal_topic(&topic.name);
        Obstacles {
            is_full: self.is_full(leader),
            cut_off_followers: followers(&|id| self.is_broken(id, leader)),
            broken_links_to_leaders: if is_coordinator { self.broken_links_to_leaders(image, leader) } else { 0 },
            unconfirmed_followers: followers(&|id| self.unconfirmed.contains(&(id, leader))),
        }
    }
}

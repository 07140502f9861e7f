//! Which features have taken effect in each partition.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_log::sim::{Feature, PairCoverage};
use raftsman_types::TopicPartition;

#[derive(Debug, Default)]
pub struct Coverage {
    partitions: BTreeMap<TopicPartition, BTreeSet<Feature>>,
    /// Covers the topics that have ended.
    pub pairs: PairCoverage,
}

impl Coverage {
    pub fn note(&mut self, at: &TopicPartition, features: impl IntoIterator<Item = Feature>) {
        self.partitions.entry(at.clone()).or_default().extend(features);
    }

    /// Counts a topic's partitions. A later topic of the same name starts without features.
    pub fn end_topic(&mut self, topic: &str) {
        for (_, features) in self.partitions.iter_mut().filter(|(at, _)| *at.topic == *topic) {
            self.pairs.add_partition(&std::mem::take(features));
        }
    }
}

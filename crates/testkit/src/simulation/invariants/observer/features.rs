//! Records which features have taken effect in each partition.

use raftsman_log::sim::{Feature, PairCoverage};
use raftsman_metadata::MetadataImage;
use raftsman_types::{Offset, TopicIdPartition};

use super::Observer;

impl Observer {
    /// A feature does not count while the partition has no records.
    pub fn count_feature(&mut self, at: TopicIdPartition, feature: Feature) {
        if self.truth.partition(at).end() > 0 {
            self.features.entry(at).or_default().insert(feature);
        }
    }

    /// Call it before the node's process ends.
    pub fn disk_replaced(&mut self, node: i32) {
        for at in Vec::from_iter(self.replicas.keys().filter(|(of, _)| *of == node).map(|(_, at)| *at)) {
            self.count_feature(at, Feature::ReplacedDisk);
        }
    }

    pub(super) fn count_reassignment(&mut self, at: TopicIdPartition, before: &MetadataImage, now: &MetadataImage) {
        let Some((before, now)) = before.partition(at).zip(now.partition(at)) else { return };
        if before.adding_replicas.iter().any(|id| now.isr.contains(id)) {
            self.count_feature(at, Feature::Reassignment);
        }
    }

    /// `removed` has the offsets of the records and markers that a compaction has removed.
    pub(super) fn count_compaction(&mut self, at: TopicIdPartition, removed: &[Offset]) {
        let (truth, features) = (self.truth.partition(at), self.features.entry(at).or_default());
        features.extend(removed.iter().map(|offset| match truth.values.contains_key(offset) {
            true if truth.is_newest(*offset) => Feature::ExpiredTombstones,
            true => Feature::Compaction,
            false => Feature::ExpiredMarkers,
        }));
    }

    pub fn coverage(&self) -> PairCoverage {
        let mut coverage = PairCoverage::default();
        for (at, truth) in self.truth.partitions() {
            let mut features = self.features.get(at).cloned().unwrap_or_default();
            features.extend(truth.has_markers.then_some(Feature::Transactions));
            features.extend(truth.has_tombstones.then_some(Feature::Tombstones));
            coverage.add_partition(&features);
        }
        coverage
    }
}

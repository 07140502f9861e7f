//! Counts which features of a random test took effect in the same partition. Features that work alone can still fail
//! together, so a long run has to show that it generated every pair.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Something that changes what a partition's replicas store. A test counts a feature when it took effect, and not when
/// it was merely configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    Transactions,
    Tombstones,
    Compaction,
    /// Compaction removed a key's last tombstone after `delete.retention.ms`.
    ExpiredTombstones,
    /// Compaction removed a transaction marker after `delete.retention.ms`.
    ExpiredMarkers,
    DeleteRecords,
    Tiering,
    ReplacedDisk,
    Reassignment,
    /// A replica had a flipped bit or a missing file.
    Corruption,
}

impl Feature {
    pub const ALL: [Feature; 10] = [
        Feature::Transactions,
        Feature::Tombstones,
        Feature::Compaction,
        Feature::ExpiredTombstones,
        Feature::ExpiredMarkers,
        Feature::DeleteRecords,
        Feature::Tiering,
        Feature::ReplacedDisk,
        Feature::Reassignment,
        Feature::Corruption,
    ];

    /// A topic cannot be both compacted and tiered. All other pairs are supported.
    fn is_supported_with(self, other: Feature) -> bool {
        use Feature::{Compaction, ExpiredMarkers, ExpiredTombstones, Tiering};
        !matches!((self.min(other), self.max(other)), (Compaction | ExpiredTombstones | ExpiredMarkers, Tiering))
    }
}

/// The number of partitions in which each pair of features met.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PairCoverage {
    partitions: BTreeMap<(Feature, Feature), u64>,
}

impl PairCoverage {
    /// Counts a partition in which all of `features` took effect.
    pub fn add_partition(&mut self, features: &BTreeSet<Feature>) {
        for pair in pairs(&Vec::from_iter(features.iter().copied())) {
            *self.partitions.entry(pair).or_default() += 1;
        }
    }

    pub fn merge(&mut self, other: &PairCoverage) {
        for (pair, count) in &other.partitions {
            *self.partitions.entry(*pair).or_default() += count;
        }
    }

    /// Returns the supported pairs of `features` that never met.
    pub fn missing(&self, features: &[Feature]) -> Vec<(Feature, Feature)> {
        pairs(features).filter(|(a, b)| a.is_supported_with(*b) && !self.partitions.contains_key(&(*a, *b))).collect()
    }
}

impl fmt::Display for PairCoverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Partitions in which two features met:")?;
        let mut row = None;
        for ((a, b), count) in &self.partitions {
            match row.replace(*a) == Some(*a) {
                true => write!(f, ", {b:?} {count}")?,
                false => write!(f, "\n  {a:?} with {b:?} {count}")?,
            }
        }
        Ok(())
    }
}

/// Returns each pair once, with the lower feature first.
fn pairs(features: &[Feature]) -> impl Iterator<Item = (Feature, Feature)> {
    features.iter().flat_map(move |a| features.iter().filter(move |b| a < *b).map(move |b| (*a, *b)))
}

#[cfg(test)]
mod tests {
    use super::Feature::{Compaction, Tiering, Tombstones};
    use super::*;

    #[test]
    fn only_features_of_the_same_partition_meet() {
        let features = [Tiering, Tombstones, Compaction];
        let mut coverage = PairCoverage::default();
        coverage.add_partition(&[Tombstones, Compaction].into());
        coverage.add_partition(&[Tiering].into());
        assert_eq!(coverage.missing(&features), [(Tombstones, Tiering)]);
        let mut other = PairCoverage::default();
        other.add_partition(&[Tombstones, Tiering].into());
        coverage.merge(&other);
        assert_eq!(coverage.missing(&features), []);
    }
}

//! Scenarios in which independently chosen features meet in the single partition of the changelog topic.

use std::time::Duration;

use raftsman_log::sim::Feature;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::{Fault, Scenario};

/// The features of the topic and its clients, with their probabilities.
const FEATURES: [(Feature, f64); 5] = [
    (Feature::Transactions, 0.75),
    (Feature::Tombstones, 0.85),
    (Feature::Compaction, 0.65),
    (Feature::DeleteRecords, 0.35),
    (Feature::Tiering, 0.5),
];

impl Scenario {
    /// The changelog topic with few other clients. Faults are far enough apart for compactions and repairs to complete.
    pub fn only_changelog(seed: u64) -> Scenario {
        let basic = Scenario::basic(seed);
        let others = basic.faults.iter().copied().cycle().skip(seed as usize % 32).take(2);
        let quiet = Scenario {
            brokers: 3,
            topics: 1,
            partitions: 1,
            producers: 0,
            consumers: 0,
            groups: 0,
            transactional: 0,
            copiers: 0,
            share_groups: 0,
            reshapes: false,
            administers: false,
            moves: false,
            tiered: false,
            unclean: false,
            outlives_controllers: false,
            written: false,
            stormy: Duration::from_secs(16),
            fault_interval: Duration::from_millis(900),
            faults: others.chain([Fault::CleanRestart]).collect(),
            ..basic
        };
        quiet.with_changelog()
    }

    pub(super) fn with_changelog(mut self) -> Scenario {
        let mut rng = StdRng::seed_from_u64(self.seed ^ 0x5eed_0000_0000_000b);
        self.changelog =
            FEATURES.iter().filter(|(_, share)| rng.random_bool(*share)).map(|(feature, _)| *feature).collect();
        // A compacted topic cannot be tiered.
        if self.has(Feature::Compaction) {
            self.changelog.retain(|feature| *feature != Feature::Tiering);
        }
        self.tiered |= self.has(Feature::Tiering);
        self.living = true;
        if rng.random_bool(0.35) {
            (self.moves, self.brokers) = (true, self.brokers.max(4));
        }
        let faults = [Fault::Wipe, Fault::LongAbsence].iter().chain(Fault::CORRUPTION);
        self.faults.extend(faults.filter(|_| rng.random_bool(0.5)));
        self
    }

    /// Whether the changelog topic has a feature.
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.changelog.contains(&feature)
    }
}

pub(super) fn parse_features(text: &str) -> Result<Vec<Feature>, String> {
    let all = FEATURES.map(|(feature, _)| feature);
    let parse = |name: &str| {
        let found = all.into_iter().find(|feature| format!("{feature:?}") == name);
        found.ok_or_else(|| format!("{name} is not one of {all:?}"))
    };
    text.split(',').filter(|name| !name.is_empty()).map(parse).collect()
}

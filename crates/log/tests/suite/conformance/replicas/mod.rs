//! A random model of one partition with three replicas, each of which compacts at its own pace. Every history draws its
//! features independently. What `read_committed` consumers get from each replica is compared with a list of the writes.
//!
//! `RAFTSMAN_MODEL_SEED` sets the first seed, and `RAFTSMAN_MODEL_MINUTES` the duration of the long run.

mod partition;
mod replica;
mod truth;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{RngSeed, TestRunner};
use raftsman_env::time::Instant;
use raftsman_log::sim::{Feature, PairCoverage};

use self::partition::Partition;

/// Something that happens to the partition, or to the replica that is drawn with the step.
#[derive(Debug, Clone)]
enum Step {
    /// Writes a batch with these keys, each with a flag for a tombstone.
    Write {
        producer: usize,
        records: Vec<(u8, bool)>,
    },
    End {
        producer: usize,
        commits: bool,
    },
    /// A producer sends new records with the sequence numbers of its last batch.
    ReuseSequence {
        producer: usize,
    },
    /// A pass that has memory for this many keys, and is interrupted after this many swaps.
    Compact {
        keys: usize,
        swaps: usize,
    },
    /// Several passes, between which `delete.retention.ms` elapses.
    Expire,
    DeleteRecords {
        percent: i64,
    },
    Tier,
    /// The replica becomes the leader. Its predecessor may stop with a batch that nobody else has.
    Elect {
        diverges: bool,
    },
    Stop,
    Unassign,
    ReplaceDisk,
    /// The leader compacts repeatedly, and then a new copy of its log takes over.
    MoveLeader,
    CatchUp {
        reads: usize,
    },
    Restart {
        is_clean: bool,
    },
    /// Removes the files other than segments whose bits are set.
    LoseDerivedFiles {
        mask: u64,
    },
    LoseOldestSegments {
        count: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let records = vec((any::<u8>(), proptest::bool::weighted(0.3)), 1..4);
    prop_oneof![
        30 => (0usize..4, records).prop_map(|(producer, records)| Step::Write { producer, records }),
        20 => (0usize..3, any::<bool>()).prop_map(|(producer, commits)| Step::End { producer, commits }),
        2 => (0usize..3).prop_map(|producer| Step::ReuseSequence { producer }),
        8 => (2usize..30, 1usize..8).prop_map(|(keys, swaps)| Step::Compact { keys, swaps }),
        5 => Just(Step::Expire),
        1 => (0i64..=100).prop_map(|percent| Step::DeleteRecords { percent }),
        3 => Just(Step::Tier),
        5 => any::<bool>().prop_map(|diverges| Step::Elect { diverges }),
        2 => Just(Step::Stop),
        2 => Just(Step::Unassign),
        2 => Just(Step::ReplaceDisk),
        3 => Just(Step::MoveLeader),
        6 => prop_oneof![1usize..6, Just(usize::MAX)].prop_map(|reads| Step::CatchUp { reads }),
        3 => any::<bool>().prop_map(|is_clean| Step::Restart { is_clean }),
        2 => any::<u64>().prop_map(|mask| Step::LoseDerivedFiles { mask }),
        1 => (1usize..4).prop_map(|count| Step::LoseOldestSegments { count }),
    ]
}

fn run_history(seed: u64, coverage: &mut PairCoverage) {
    let mut runner = TestRunner::new(ProptestConfig { rng_seed: RngSeed::Fixed(seed), ..ProptestConfig::default() });
    let flags = vec(proptest::bool::weighted(0.7), Feature::ALL.len());
    let history = (flags, 3u8..30, 400u64..2_000, vec((0usize..3, step()), 40..200));
    let (flags, keys, segment_bytes, steps) = history.new_tree(&mut runner).unwrap().current();
    let enabled = Feature::ALL.into_iter().zip(flags).filter_map(|(feature, is_on)| is_on.then_some(feature));
    let mut partition = Partition::new(enabled.collect(), keys, segment_bytes);
    let mut trace = Vec::new();
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        for (replica, step) in &steps {
            trace.push(format!("{partition} {replica}: {step:?}"));
            partition.apply(*replica, step);
        }
        trace.push(format!("{partition} the end"));
        coverage.add_partition(&partition.met);
        partition.settle();
    }));
    assert!(outcome.is_ok(), "{}\nfailed at seed {seed} with {:?}", trace.join("\n"), partition.enabled);
}

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect("a number"))
}

fn run_histories(mut goes_on: impl FnMut(u64) -> bool) {
    let first = variable("RAFTSMAN_MODEL_SEED", 0);
    let mut coverage = PairCoverage::default();
    let mut count = 0;
    while goes_on(count) {
        run_history(first + count, &mut coverage);
        count += 1;
    }
    println!("{count} histories. {coverage}");
    assert_eq!(coverage.missing(&Feature::ALL), [], "these features never met");
}

#[test]
fn consumers_get_the_same_from_every_replica() {
    run_histories(|count| count < 150);
}

#[test]
#[ignore = "long: more seeds"]
fn many_histories() {
    let deadline = Instant::now() + Duration::from_secs(60 * variable("RAFTSMAN_MODEL_MINUTES", 1));
    run_histories(|_| Instant::now() < deadline);
}

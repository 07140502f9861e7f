//! Random floods of short-lived producers on two brokers that share no budget. The model is what long-lived producers
//! may expect: a retry gets its original offset, and the next batch is accepted, on either broker and after restarts.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use raftsman_log::{ESTABLISHED_PRODUCER_BYTES, LogConfig, PRODUCER_BYTES, ProducerBudget};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::rig::{NOW, Rig, producer_batch};

const PARTITIONS: usize = 3;
const CAPACITY: usize = 96;
/// Writes one batch to each partition before all other producers, and then stays quiet.
const QUIET: i64 = 0;
/// The ids of busy producers are above those of the floods, so that only their second batch protects them.
const BUSY: i64 = 1_000_000;
/// The number of busy producers that fit into the budget, and a number that fits only with borrowed memory.
const FEW: usize = 12;
const MANY: usize = 50;

#[derive(Debug, Clone)]
enum Step {
    Write { partition: usize, producer: i64 },
    Flood { partition: usize, producers: usize },
    Housekeeping { broker: usize },
    Restart { broker: usize, is_clean: bool },
    Failover,
}

fn step(busy: usize) -> impl Strategy<Value = Step> {
    let producers = BUSY..BUSY + busy as i64;
    prop_oneof![
        6 => (0..PARTITIONS, producers).prop_map(|(partition, producer)| Step::Write { partition, producer }),
        3 => (0..PARTITIONS, 1..120usize).prop_map(|(partition, producers)| Step::Flood { partition, producers }),
        1 => (0..2usize).prop_map(|broker| Step::Housekeeping { broker }),
        1 => (0..2usize, any::<bool>()).prop_map(|(broker, is_clean)| Step::Restart { broker, is_clean }),
        1 => Just(Step::Failover),
    ]
}

struct Broker {
    budget: Arc<ProducerBudget>,
    logs: [Rig; PARTITIONS],
}

impl Broker {
    fn new() -> Broker {
        let logs = [(); PARTITIONS].map(|()| Rig::new(LogConfig { max_producer_ids: 80, ..LogConfig::default() }));
        let mut broker = Broker { budget: Arc::default(), logs };
        broker.budget.memory.set_limit(CAPACITY * PRODUCER_BYTES);
        broker.restart(true);
        broker
    }

    fn restart(&mut self, is_clean: bool) {
        for rig in &mut self.logs {
            if is_clean {
                rig.restart();
            } else {
                rig.fs.kill();
                rig.open_again(false, 0);
            }
        }
        assert_eq!(self.budget.memory.used(), 0, "closed logs release their memory");
        let grant = |rig: &mut Rig| rig.log.set_producer_budget(Arc::clone(&self.budget));
        self.budget.while_opening(PARTITIONS, 0, || self.logs.iter_mut().for_each(grant));
    }

    fn housekeeping(&mut self) {
        let limits = self.budget.fair_limits(&self.logs.each_ref().map(|rig| rig.log.evictable_producers()));
        self.logs.iter_mut().for_each(|rig| rig.log.evict_producers(limits));
        assert!(!self.budget.is_nearly_full());
    }

    fn check_memory(&self) {
        let producers: usize = self.logs.iter().map(|rig| rig.log.producer_count()).sum();
        assert_eq!(self.budget.memory.used(), producers * PRODUCER_BYTES);
        let borrowers = self.budget.borrowed_bytes() / ESTABLISHED_PRODUCER_BYTES;
        assert!(producers <= 2 * CAPACITY + borrowers, "{producers} producers");
    }
}

fn write([leader, follower]: &mut [Broker; 2], partition: usize, producer: i64, sequence: i32) -> (i32, Offset) {
    let appended = leader.logs[partition].append(producer_batch(producer, 0, sequence, 1), 0);
    assert_eq!(appended.duplicate_of, None);
    follower.logs[partition].log.append_as_follower(appended.bytes, NOW).expect("replicated");
    (sequence, appended.first_offset)
}

fn run(borrowable_producers: usize, steps: Vec<Step>) {
    let mut brokers = [Broker::new(), Broker::new()];
    for broker in &brokers {
        broker.budget.set_borrowable(borrowable_producers * ESTABLISHED_PRODUCER_BYTES);
    }
    let mut last_batches: BTreeMap<(usize, i64), (i32, Offset)> = BTreeMap::new();
    let mut short_lived = QUIET + 1..;
    for partition in 0..PARTITIONS {
        last_batches.insert((partition, QUIET), write(&mut brokers, partition, QUIET, 0));
    }
    for step in steps {
        match step {
            Step::Write { partition, producer } => {
                let last = last_batches.entry((partition, producer));
                let last = last.or_insert_with(|| write(&mut brokers, partition, producer, 0));
                *last = write(&mut brokers, partition, producer, last.0 + 1);
            }
            Step::Flood { partition, producers } => {
                for producer in short_lived.by_ref().take(producers) {
                    write(&mut brokers, partition, producer, 0);
                    let retry = brokers[0].logs[partition].append(producer_batch(producer, 0, 0, 1), 0);
                    assert!(retry.duplicate_of.is_some(), "the newest producer is kept");
                }
            }
            Step::Housekeeping { broker } => brokers[broker].housekeeping(),
            Step::Restart { broker, is_clean } => brokers[broker].restart(is_clean),
            Step::Failover => brokers.swap(0, 1),
        }
        brokers.iter().for_each(Broker::check_memory);
        for (&(partition, producer), &(sequence, offset)) in &last_batches {
            let retry = brokers[0].logs[partition].append(producer_batch(producer, 0, sequence, 1), 0);
            assert_eq!(retry.duplicate_of, Some((offset, offset)), "producer {producer} in partition {partition}");
        }
    }
}

#[test]
fn evictions_of_established_producers_are_reported_separately() {
    for batches in [1, 2] {
        let mut broker = Broker::new();
        for producer in 0..40 {
            for sequence in 0..batches {
                broker.logs[0].append(producer_batch(producer, 0, sequence, 1), 0);
            }
        }
        broker.budget.memory.set_limit(16 * PRODUCER_BYTES);
        broker.housekeeping();
        assert!(broker.budget.evicted.get() > 0);
        assert_eq!(broker.budget.evicted_established.get() > 0, batches == 2);
        assert_eq!(broker.budget.established_evicted_at().is_some(), batches == 2);
    }
}

#[test]
fn established_producers_return_borrowed_memory_when_it_is_needed() {
    let mut broker = Broker::new();
    broker.budget.set_borrowable(1_000 * ESTABLISHED_PRODUCER_BYTES);
    for rig in &mut broker.logs {
        for (producer, sequence) in (0..MANY as i64).flat_map(|producer| [(producer, 0), (producer, 1)]) {
            rig.append(producer_batch(producer, 0, sequence, 1), 0);
        }
    }
    assert_eq!(broker.budget.used_bytes(), CAPACITY / 2 * PRODUCER_BYTES);
    assert_eq!(broker.budget.evicted.get(), 0);
    broker.budget.set_borrowable(10 * ESTABLISHED_PRODUCER_BYTES);
    assert!(broker.budget.is_nearly_full());
    broker.logs[0].append(producer_batch(BUSY, 0, 0, 1), 0);
    assert_eq!(broker.budget.evicted.get(), 0, "one log does not return the memory for all");
    broker.housekeeping();
    let kept = broker.logs.each_ref().map(|rig| rig.log.evictable_producers().established);
    assert_eq!(kept, [(CAPACITY / 8 * 7 - 1 + 10) / PARTITIONS; PARTITIONS]);
}

#[test]
fn a_log_that_exceeds_the_budget_loses_little_more_than_the_excess() {
    let mut broker = Broker::new();
    for (partition, producers) in [(1, 30), (2, 1), (0, 66)] {
        for producer in 0..producers {
            broker.logs[partition].append(producer_batch(producer, 0, 1, 1), 0);
        }
    }
    assert_eq!(broker.budget.evicted.get(), 1 + 66 / 16);
}

#[test]
fn opening_logs_take_their_memory_from_the_borrowable_memory() {
    let budget = ProducerBudget::default();
    budget.set_borrowable(3 << 20);
    assert_eq!(budget.while_opening(1, 1 << 20, || budget.borrowable_bytes()), 2 << 20);
}

/// A flood adds a producer with three batches every 10 s. Long-lived producers start before it and during it. Each
/// writes every 10 minutes, and a retry of its last batch must be recognized at any time.
#[test]
fn a_flood_of_producers_with_several_batches_displaces_no_producer_that_keeps_writing() {
    const BEFORE: i64 = 40;
    const DURING: i64 = 300;
    let mut rig = Rig::new(LogConfig { max_producer_ids: 96, ..LogConfig::default() });
    let mut write = |step: i64, producer: i64, sequence: i32| {
        let (batch, now) = (producer_batch(producer, 0, sequence, 1), WallTime(NOW.0 + step * 10_000));
        rig.log.append_as_leader(batch, LeaderEpoch(0), now).expect("appended").duplicate_of.is_some()
    };
    let mut sequences: BTreeMap<i64, i32> = BTreeMap::new();
    for step in 0..600 {
        (0..3).for_each(|sequence| assert!(!write(step, step, sequence)));
        if step < BEFORE || step == DURING {
            sequences.insert(step, 2);
        }
        for (&producer, sequence) in &mut sequences {
            if step % 60 == 0 {
                *sequence += 1;
                assert!(!write(step, producer, *sequence));
            }
            // A producer that starts during the flood looks like the others until these are idle.
            if step % 20 == 19 && (producer < BEFORE || step >= DURING + 120) {
                assert!(write(step, producer, *sequence), "producer {producer} is forgotten in step {step}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn long_lived_producers_survive_floods(steps in prop::collection::vec(step(FEW), 1..60)) {
        run(0, steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 4, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow"]
    fn more_long_lived_producers_than_the_budget_holds_survive_floods(
        steps in prop::collection::vec(step(MANY), 200..250),
    ) {
        run(PARTITIONS * MANY, steps);
    }
}

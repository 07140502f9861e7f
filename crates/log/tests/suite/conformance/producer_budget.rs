//! Eviction from logs that share a budget. The model is a list of all producers in the order of their last writes, of
//! which a broker has to know as many of the last as fit into its memory.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::sim::MemoryFs;
use raftsman_log::{AppendInfo, Log, LogConfig, PRODUCER_BYTES, ProducerBudget, RETRY_WINDOW_MS};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::producers::transactional_batch;
use super::rig::{DIRECTORY, Rig, TOPIC_ID, batch, marker};

const PARTITIONS: usize = 4;
/// The producers that fit without borrowed memory.
const BUDGET: usize = 24;
const SNAPSHOT_ENTRY_BYTES: usize = 46;
const HOUR: i64 = 3_600_000;
const START: i64 = 1_000 * HOUR;

fn stamped(producer: i64, sequence: i32, timestamp: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None).producer(ProducerId(producer), ProducerEpoch(0), sequence);
    builder.append(timestamp, None, Some(b"x"), &[]).build(0, LeaderEpoch::NONE)
}

struct Broker {
    budget: Arc<ProducerBudget>,
    config: LogConfig,
    disks: Vec<MemoryFs>,
    logs: Vec<Log>,
}

impl Broker {
    fn new(producers: usize, segment_bytes: u64) -> Broker {
        let budget = Arc::<ProducerBudget>::default();
        budget.memory.set_limit(producers * PRODUCER_BYTES);
        let producer_budget = Some(Arc::clone(&budget));
        let config = LogConfig { producer_budget, segment_bytes, segment_ms: i64::MAX, ..LogConfig::default() };
        let (disks, logs) = (0..PARTITIONS).map(|_| Rig::new(config.clone())).map(|rig| (rig.fs, rig.log)).unzip();
        Broker { budget, config, disks, logs }
    }

    fn append(&mut self, partition: usize, batch: Bytes, now: i64) -> AppendInfo {
        self.disks[partition].set_now(WallTime(now));
        self.logs[partition].append_as_leader(batch, LeaderEpoch(0), WallTime(now)).expect("appended")
    }

    fn restart(&mut self, is_clean: bool, now: i64) {
        if is_clean {
            self.logs.iter_mut().for_each(|log| log.close(WallTime(now)).expect("closed"));
        }
        let recovery_points: Vec<Offset> = self.logs.drain(..).map(|log| log.recovery_point()).collect();
        assert_eq!(self.budget.memory.used(), 0, "closed logs release their memory");
        for (disk, recovery_point) in self.disks.iter().zip(recovery_points) {
            let (fs, config) = (Arc::new(disk.clone()), self.config.clone());
            let opened = Log::open(fs, DIRECTORY.into(), TOPIC_ID, config, is_clean, recovery_point, WallTime(now));
            self.logs.push(opened.expect("opened").0);
            self.check_memory();
        }
    }

    fn check_memory(&self) {
        let producers: usize = self.logs.iter().map(|log| log.producer_count().saturating_sub(1)).sum();
        assert_eq!(self.budget.memory.used(), producers * PRODUCER_BYTES);
        assert!(self.budget.memory.used() <= self.budget.capacity_bytes(), "{producers} producers");
    }

    fn known(&self, partition: usize) -> Vec<i64> {
        self.logs[partition].active_producers().iter().map(|producer| producer.id.0).collect()
    }
}

#[derive(Debug, Clone, Copy)]
struct Write {
    partition: usize,
    producer: i64,
    sequence: i32,
    offset: Offset,
}

struct Model {
    random: StdRng,
    /// The leader and its follower.
    brokers: [Broker; 2],
    /// The last write of each producer that the brokers have to know, oldest first.
    expected: Vec<Write>,
    borrowable: usize,
    now: i64,
}

impl Model {
    fn write(&mut self, partition: usize, producer: i64, sequence: i32) {
        self.now += self.random.random_range(1..2_000);
        let timestamp = [self.now, 0, self.now + 100 * HOUR][self.random.random_range(0..3)];
        let [leader, follower] = &mut self.brokers;
        let appended = leader.append(partition, stamped(producer, sequence, timestamp), self.now);
        let offset = appended.first_offset;
        follower.logs[partition].append_catching_up(appended.bytes, offset, WallTime(self.now)).expect("replicated");
        self.expected.push(Write { partition, producer, sequence, offset });
    }

    fn step(&mut self) {
        let partition = self.random.random_range(0..PARTITIONS);
        let broker = &mut self.brokers[self.random.random_range(0..2)];
        match self.random.random_range(0..10) {
            0..3 => {
                for _ in 0..self.random.random_range(1..30) {
                    let producer = self.random.random_range(0..i64::MAX);
                    self.write(partition, producer, 0);
                }
            }
            3..6 if !self.expected.is_empty() => {
                let last = self.expected.remove(self.random.random_range(0..self.expected.len()));
                self.write(last.partition, last.producer, last.sequence + 1);
            }
            6 => broker.restart(true, self.now),
            7 => {
                let diverged = broker.append(partition, batch(1, 0), self.now).first_offset;
                broker.logs[partition].truncate_to(diverged).expect("truncated");
            }
            8 => self.brokers.swap(0, 1),
            _ => {
                self.now += self.random.random_range(0..HOUR);
                self.borrowable = self.random.random_range(0..3) * 2 * BUDGET * PRODUCER_BYTES;
                for broker in &self.brokers {
                    broker.budget.set_borrowable(self.borrowable);
                    broker.budget.enforce(WallTime(self.now));
                }
            }
        }
    }

    fn check(&mut self, seed: u64) {
        // At worst, one log has all producers, and its snapshot takes six entries for each from the free memory.
        let with_borrowed = (BUDGET * PRODUCER_BYTES + self.borrowable) / (PRODUCER_BYTES + 6 * SNAPSHOT_ENTRY_BYTES);
        self.expected.drain(..self.expected.len().saturating_sub(with_borrowed.max(BUDGET)));
        self.brokers.iter().for_each(Broker::check_memory);
        for write in &self.expected {
            let retry = self.brokers[0].append(write.partition, stamped(write.producer, write.sequence, 0), self.now);
            assert_eq!(retry.duplicate_of, Some((write.offset, write.offset)), "seed {seed}: {write:?}");
        }
    }
}

#[test]
fn the_most_recent_producers_that_fit_survive_random_floods() {
    for seed in 0..24 {
        let brokers = [2_000, 1 << 20].map(|segment_bytes| Broker::new(BUDGET, segment_bytes));
        let random = StdRng::seed_from_u64(seed);
        let mut model = Model { random, brokers, expected: Vec::new(), borrowable: 0, now: START };
        for _ in 0..60 {
            model.step();
            model.check(seed);
        }
        assert!(model.brokers[0].budget.evicted.get() > 0, "seed {seed} never fills the memory");
    }
}

/// A busy log has had a new producer every minute, and a quiet one had ten of them just now.
#[test]
fn a_history_that_is_replayed_or_copied_displaces_no_recent_producer() {
    const HISTORY: i64 = 600;
    let now = START + HISTORY * 60_000;
    for skew in [0, -100 * HOUR, 100 * HOUR] {
        let [mut crashed, mut lagging] = [(); 2].map(|()| Broker::new(120, 1 << 20));
        let history = (0..HISTORY).map(|id| (id, START + (id + 1) * 60_000));
        let history: Vec<_> = history.map(|(id, at)| crashed.append(1, stamped(id, 0, at + skew), at).bytes).collect();
        for (broker, id) in (0..10).flat_map(|id| [(0, id), (1, id)]) {
            [&mut crashed, &mut lagging][broker].append(0, stamped(id, 0, now + skew), now - 1_000);
        }
        crashed.restart(false, now);
        for batch in history {
            lagging.logs[1].append_catching_up(batch, HISTORY, WallTime(now)).expect("replicated");
        }
        for broker in [crashed, lagging] {
            assert_eq!(broker.known(0), Vec::from_iter(0..10), "{skew}");
            assert_eq!(broker.known(1), Vec::from_iter(HISTORY - 112..HISTORY), "{skew}");
            assert!(!broker.budget.may_miss_retries(), "{skew}");
        }
    }
}

#[test]
fn an_eviction_is_reported_only_while_its_producer_could_retry() {
    let mut broker = Broker::new(0, 1 << 20);
    let budget = Arc::clone(&broker.budget);
    let report = || (budget.evicted.get(), budget.evicted_early.get(), budget.may_miss_retries());
    broker.append(0, transactional_batch(1, 0), START);
    broker.append(0, marker(1, 0, true), START);
    broker.append(0, stamped(2, 0, START + HOUR), START);
    assert_eq!(report(), (1, 0, false), "the transaction has ended");
    let later = START + RETRY_WINDOW_MS;
    broker.append(0, stamped(3, 0, 0), later);
    assert_eq!(report(), (2, 0, false), "the producer was idle");
    broker.append(0, stamped(4, 0, 0), later + RETRY_WINDOW_MS - 1);
    assert_eq!(report(), (3, 1, true));
    budget.enforce(WallTime(later + RETRY_WINDOW_MS));
    assert_eq!(report(), (3, 1, false));
}

#[test]
fn one_log_can_borrow_all_free_memory_except_that_for_its_snapshot() {
    const FITTING: usize = 12_000;
    let mut broker = Broker::new(0, 1 << 20);
    broker.budget.set_borrowable(FITTING * (PRODUCER_BYTES + 2 * SNAPSHOT_ENTRY_BYTES));
    for id in 0..FITTING as i64 + 10 {
        broker.append(0, stamped(id, 0, START), START);
    }
    assert_eq!(broker.known(0), Vec::from_iter(10..FITTING as i64 + 10));
    broker.budget.reduce_borrowable(usize::MAX);
    broker.append(1, stamped(0, 0, START), START);
    assert_eq!(broker.budget.evicted.get(), 12, "one append does not return the memory for all");
    broker.budget.enforce(WallTime(START));
    broker.check_memory();
}

#[test]
fn logs_evict_from_each_other_concurrently() {
    let mut broker = Broker::new(BUDGET, 20_000);
    std::thread::scope(|scope| {
        for log in &mut broker.logs {
            scope.spawn(|| {
                for id in 0..1_000 {
                    let mut append = || log.append_as_leader(stamped(id, 0, 0), LeaderEpoch(0), WallTime(START + id));
                    assert_eq!([(); 2].map(|()| append().expect("appended").duplicate_of), [None, Some((id, id))]);
                }
            });
        }
    });
    broker.check_memory();
}

#[test]
fn after_a_crash_a_batch_above_the_recovery_point_is_recent_whatever_its_timestamp() {
    let mut broker = Broker::new(BUDGET, 1 << 20);
    for producer in 0..BUDGET as i64 {
        broker.append(0, stamped(producer, 0, START), START);
    }
    let now = START + 3000;
    broker.append(1, batch(1, 0), now);
    let recovery_point = broker.logs[1].flush(WallTime(now)).expect("flushed");
    broker.logs[1].on_recovery_point_checkpointed(recovery_point).expect("noted");
    for records in [stamped(100, 0, now - HOUR), batch(200, 0), stamped(101, 0, now)] {
        broker.append(1, records, now);
    }
    broker.restart(false, now);
    for producer in 200..205 {
        broker.append(0, stamped(producer, 0, now), now);
    }
    assert_eq!(broker.known(1), [100, 101]);
}

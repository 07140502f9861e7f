use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use raftsman_log::fs::FileSystem;
use raftsman_log::{PRODUCER_BYTES, ProducerBudget, RETRY_WINDOW_MS};
use raftsman_metadata::{ConfigResource, MetadataImage, MetadataRecord};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::cluster::{AT, Cluster, WAIT_TIMEOUT, await_condition, idempotent_batch, now_ms};
use super::moving_directories::broker::Broker;
use crate::{Acks, AppendError, AppendOrigin, Appended, ReplicaConfig};

/// Tests `producer.id.expiration.ms`.
#[test]
fn producers_that_are_idle_for_long_are_forgotten() {
    fn configure(config: &mut ReplicaConfig) {
        config.producer_id_check_interval = Duration::from_millis(20);
        config.producer_id_expiration_ms = 300;
    }
    let cluster = Cluster::configured(1, 1, configure);
    let append = |producer, sequence| {
        let batch = idempotent_batch(producer, sequence, "value");
        cluster.manager(1).append(AT, batch, Acks::Leader, AppendOrigin::Client)
    };
    // Try several producer ids, because on a busy machine a producer may expire between its first and second batch.
    let is_known = |producer: &i64| {
        append(*producer, 0).unwrap();
        matches!(append(*producer, 7), Err(AppendError::OutOfOrderSequence(_)))
    };
    let producer = (9..50).find(is_known).expect("a producer is known for a while");
    await_condition("any sequence may follow", || append(producer, 7).is_ok());
}

/// Tests `producer.ids.max.bytes`.
#[test]
fn an_idle_log_gives_up_its_oldest_producers_when_the_budget_shrinks() {
    static BUDGET: LazyLock<Arc<ProducerBudget>> = LazyLock::new(Arc::default);
    let cluster = Cluster::configured(1, 1, |config| config.producer_budget = Arc::clone(&BUDGET));
    let append = |producer, sequence| {
        let batch = idempotent_batch(producer, sequence, "value");
        cluster.manager(1).append(AT, batch, Acks::Leader, AppendOrigin::Client).unwrap()
    };
    for producer in 0..=100 {
        append(producer, 0);
    }
    assert_eq!(BUDGET.memory.used(), 100 * PRODUCER_BYTES);
    BUDGET.memory.set_limit(40 * PRODUCER_BYTES);
    await_condition("producers are evicted", || BUDGET.evicted.get() == 60);
    assert!(BUDGET.may_miss_retries());
    assert!(append(60, 0).duplicate);
    assert!(!append(59, 0).duplicate);
}

const FIRST_NEW_PRODUCER: i64 = 1000;

/// Limits segments to four batches, and allocates producer IDs.
fn prepare(image: &mut MetadataImage) {
    image.next_producer_id = FIRST_NEW_PRODUCER;
    let (key, value) = ("internal.segment.bytes".into(), Some("1100".into()));
    image.replay_record(&MetadataRecord::SetConfig { resource: ConfigResource::topic("orders"), key, value });
}

fn append_large(cluster: &Cluster, leader: i32, sequence: i32) -> Result<Appended, AppendError> {
    let batch = idempotent_batch(9, sequence, &"x".repeat(200));
    cluster.manager(leader).append(AT, batch, Acks::All, AppendOrigin::Client)
}

/// Stops two brokers, and restarts broker 2 without any trace of producer 9's last two batches (sequences 2 and 3).
fn restarted_with_missing_batches() -> Cluster {
    let mut cluster = Cluster::start(2, 1);
    cluster.controller.change(prepare);
    for sequence in 0..4 {
        cluster.committed(1, append_large(&cluster, 1, sequence).unwrap(), WAIT_TIMEOUT).unwrap();
    }
    cluster.produce(1, Acks::All, &[&"x".repeat(200)]).unwrap();
    [2, 1].into_iter().for_each(|broker| cluster.stop(broker));
    let directory = cluster.path(2).join("orders-0");
    let segment = fs::File::options().write(true).open(directory.join(format!("{:020}.log", 0))).unwrap();
    segment.set_len(segment.metadata().unwrap().len() / 2 + 10).unwrap();
    for offset in [4, 5] {
        fs::remove_file(directory.join(format!("{offset:020}.snapshot"))).unwrap();
    }
    cluster.boot(2);
    cluster
}

#[test]
fn a_leader_with_missing_batches_stores_no_retry_twice() {
    let mut cluster = restarted_with_missing_batches();
    cluster.controller.elect(2, &[1, 2]);
    cluster.produce(2, Acks::Leader, &["without a producer id"]).unwrap();
    for sequence in [2, 4] {
        assert_eq!(append_large(&cluster, 2, sequence), Err(AppendError::NotLeaderOrFollower));
    }
    cluster.boot(1);
    await_condition("the segment is repaired", || cluster.manager(2).repair_status().repaired == 1);
    cluster.controller.elect(2, &[2]);
    assert!(append_large(&cluster, 2, 2).unwrap().duplicate);
    assert!(!append_large(&cluster, 2, 4).unwrap().duplicate);
}

/// Deletes producer 9's batches, stops all brokers, and restarts broker 1 as the leader with corrupt snapshots.
fn restarted_with_lost_snapshot(brokers: i32) -> Cluster {
    let mut cluster = Cluster::start(brokers, 1);
    cluster.controller.change(prepare);
    for sequence in 0..4 {
        cluster.committed(1, append_large(&cluster, 1, sequence).unwrap(), WAIT_TIMEOUT).unwrap();
    }
    cluster.produce(1, Acks::All, &[&"x".repeat(200)]).unwrap();
    cluster.manager(1).delete_records(AT, 4).unwrap();
    let directory = cluster.path(1).join("orders-0");
    await_condition("the segment is deleted", || !directory.join(format!("{:020}.log", 0)).exists());
    (1..=brokers).for_each(|broker| cluster.stop(broker));
    for offset in [4, 5] {
        fs::write(directory.join(format!("{offset:020}.snapshot")), "corrupt").unwrap();
    }
    cluster.boot(1);
    cluster.controller.elect(1, &Vec::from_iter(1..=brokers));
    cluster.produce(1, Acks::Leader, &["without a producer id"]).unwrap();
    cluster
}

fn await_repair(cluster: &Cluster) {
    await_condition("the snapshot is replaced", || cluster.manager(1).repair_status().findings.is_empty());
    cluster.controller.elect(1, &[1]);
}

#[test]
fn a_lost_snapshot_of_deleted_batches_is_fetched_from_another_replica() {
    let mut cluster = restarted_with_lost_snapshot(2);
    assert_eq!(append_large(&cluster, 1, 3), Err(AppendError::NotLeaderOrFollower));
    assert!(cluster.manager(1).repair_status().findings[0].message.contains("4.snapshot is corrupt"));
    cluster.boot(2);
    await_repair(&cluster);
    assert!(append_large(&cluster, 1, 3).unwrap().duplicate);
    assert!(!append_large(&cluster, 1, 4).unwrap().duplicate);
}

#[test]
fn nobody_waits_for_a_lost_snapshot_of_the_only_replica() {
    let cluster = restarted_with_lost_snapshot(1);
    await_repair(&cluster);
    assert!(!append_large(&cluster, 1, 4).unwrap().duplicate);
}

/// Restarts a broker without the second of three segments and without `more_files`. Nothing repairs the segment.
fn restarted_without_segment(more_files: &[&str]) -> Broker {
    let mut broker = Broker::start();
    broker.change(prepare);
    for _ in 0..9 {
        broker.produce(&"x".repeat(200));
    }
    // Let the recovery point reach its checkpoint.
    (0..100).for_each(|_| broker.settle());
    for name in ["00000000000000000004.log"].iter().chain(more_files) {
        broker.fs.remove_file(&Path::new("/a/orders-0").join(name)).unwrap();
    }
    broker.restart(false);
    assert_eq!(broker.replicas.manager().repair_status().findings.len(), 1);
    broker
}

fn append_first_batch(broker: &Broker, producer: i64, timestamp: i64) -> Result<Offset, AppendError> {
    let mut builder = BatchBuilder::new(Compression::None).producer(ProducerId(producer), ProducerEpoch(0), 0);
    let batch = builder.append(timestamp, None, None, &[]).build(0, LeaderEpoch::NONE);
    broker.replicas.manager().append(AT, batch, Acks::All, AppendOrigin::Client).map(|appended| appended.base_offset)
}

#[test]
fn only_possible_retries_wait_for_a_delayed_repair() {
    let earlier = now_ms();
    let broker = restarted_without_segment(&["00000000000000000008.snapshot"]);
    let later = now_ms() + 1;
    assert!(super::conditions::reported(broker.replicas.manager()).starts_with("producers-wait: node 1 rejects"));
    assert_eq!(append_first_batch(&broker, FIRST_NEW_PRODUCER, earlier), Ok(9));
    broker.clock.0.fetch_add(RETRY_WINDOW_MS.unsigned_abs() - 60_000, Ordering::Relaxed);
    assert_eq!(append_first_batch(&broker, 9, later), Err(AppendError::NotLeaderOrFollower));
    broker.clock.0.fetch_add(60_000, Ordering::Relaxed);
    assert_eq!(append_first_batch(&broker, 9, earlier), Err(AppendError::NotLeaderOrFollower));
    assert_eq!(append_first_batch(&broker, 9, later), Ok(10));
}

#[test]
fn producers_do_not_wait_if_a_snapshot_covers_the_missing_batches() {
    assert_eq!(append_first_batch(&restarted_without_segment(&[]), 9, now_ms()), Ok(9));
}

/// Random producers write to the only replica. One header is then corrupt, which hides the later batches of its segment.
#[test]
fn no_retry_is_stored_twice_if_no_copy_is_intact() {
    for seed in 0..4 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut cluster = Cluster::start(1, 1);
        cluster.controller.change(|image| image.next_producer_id = FIRST_NEW_PRODUCER);
        let values = Vec::from_iter((0..random.random_range(3..9)).map(|producer| format!("value {producer}")));
        let batches = Vec::from_iter((0..).zip(&values).map(|(producer, value)| idempotent_batch(producer, 0, value)));
        let append = |cluster: &Cluster, i: usize| {
            let appended = cluster.manager(1).append(AT, batches[i].clone(), Acks::All, AppendOrigin::Client)?;
            cluster.committed(1, appended, WAIT_TIMEOUT)
        };
        (0..batches.len()).for_each(|i| append(&cluster, i).unwrap());
        cluster.stop(1);
        let (directory, lost) = (cluster.path(1).join("orders-0"), random.random_range(0..batches.len() - 1));
        let segment = directory.join(format!("{:020}.log", 0));
        let magic_position = (lost * batches[0].len() + 16) as u64;
        fs::File::options().write(true).open(segment).unwrap().write_all_at(&[9], magic_position).unwrap();
        fs::remove_file(directory.join(format!("{:020}.snapshot", batches.len()))).unwrap();
        cluster.boot(1);
        cluster.controller.elect(1, &[1]);
        let is_unrecoverable = || cluster.manager(1).repair_status().findings.iter().any(|it| it.is_unrecoverable);
        await_condition("no copy is intact", is_unrecoverable);
        (0..batches.len()).for_each(|i| _ = append(&cluster, i));
        cluster.block_on(1, cluster.manager(1).skip_corrupt(AT, 0..Offset::MAX));
        (0..batches.len()).for_each(|i| append(&cluster, i).unwrap());
        let mut stored = cluster.values(1);
        stored.sort();
        assert_eq!(stored, values, "seed {seed}");
    }
}

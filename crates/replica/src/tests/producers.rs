use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use raftsman_log::fs::FileSystem;
use raftsman_log::{PRODUCER_BYTES, ProducerBudget};
use raftsman_metadata::{ConfigResource, MetadataImage, MetadataRecord};
use raftsman_types::Offset;

use super::cluster::{AT, Cluster, WAIT_TIMEOUT, await_condition, idempotent_batch};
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

fn limit_segments_to_four_batches(image: &mut MetadataImage) {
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
    cluster.controller.change(limit_segments_to_four_batches);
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

/// Restarts a broker without the second of three segments and without `more_files`. Nothing repairs the segment.
fn restarted_without_segment(more_files: &[&str]) -> Broker {
    let mut broker = Broker::start();
    broker.change(limit_segments_to_four_batches);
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

fn append_as_new_producer(broker: &Broker) -> Result<Offset, AppendError> {
    let appended = broker.replicas.manager().append(AT, idempotent_batch(9, 0, "new"), Acks::All, AppendOrigin::Client);
    appended.map(|appended| appended.base_offset)
}

#[test]
fn producers_wait_30_seconds_at_most_for_a_delayed_repair() {
    let broker = restarted_without_segment(&["00000000000000000008.snapshot"]);
    broker.clock.0.fetch_add(29_000, Ordering::Relaxed);
    assert_eq!(append_as_new_producer(&broker), Err(AppendError::NotLeaderOrFollower));
    broker.clock.0.fetch_add(1000, Ordering::Relaxed);
    assert_eq!(append_as_new_producer(&broker), Ok(9));
}

#[test]
fn producers_do_not_wait_if_a_snapshot_covers_the_missing_batches() {
    assert_eq!(append_as_new_producer(&restarted_without_segment(&[])), Ok(9));
}

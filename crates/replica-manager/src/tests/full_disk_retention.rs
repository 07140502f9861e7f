//! Tests that retention frees a full disk quickly, and that neither it nor DeleteRecords does harm there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::{Instant, timeout_at};
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_metadata::ConfigResource;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::LeaderEpoch;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::cluster::{AT, Cluster, await_condition};
use crate::{Acks, AppendOrigin, ReplicaConfig};

/// Large enough for the whole `log.dirs.reserved.bytes` to apply.
const CAPACITY: u64 = 1 << 40;

/// Starts a cluster whose last broker has the returned disk.
fn start(brokers: i32, configure: fn(&mut ReplicaConfig)) -> (Cluster, MemoryFs) {
    let disk = MemoryFs::new();
    disk.set_capacity(Some(CAPACITY));
    (Cluster::on(brokers, 1, BTreeMap::from([(brokers, Arc::new(disk.clone()) as _)]), configure), disk)
}

/// Leaves less than the reserve free on a broker's disk.
fn fill_disk(cluster: &Cluster, broker: i32, disk: &MemoryFs) {
    let space = disk.space(&cluster.path(broker)).unwrap();
    disk.set_capacity(Some((space.total - space.free) * 33 / 32));
    let replica = cluster.manager(broker).partition(AT).unwrap();
    replica.directory().check_space();
    assert!(replica.directory().is_full());
}

fn configure_topic(cluster: &Cluster, settings: &[(&str, &str)]) {
    cluster.controller.change(|image| {
        let settings = settings.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        image.configs.insert(ConfigResource::topic("orders"), Arc::new(settings));
    });
}

/// Starts a broker whose disk has just filled up with ten records, and then lowers the topic's retention.
fn full_of_expired_records(delete_delay_ms: &str, configure: fn(&mut ReplicaConfig)) -> (Cluster, MemoryFs) {
    let (cluster, disk) = start(1, configure);
    let value = "x".repeat(300_000);
    for _ in 0..10 {
        cluster.produce(1, Acks::All, &[&value]).unwrap();
    }
    fill_disk(&cluster, 1, &disk);
    configure_topic(&cluster, &[("retention.ms", "1"), ("file.delete.delay.ms", delete_delay_ms)]);
    (cluster, disk)
}

/// Waits for a whole periodic checkpoint that begins after this call. Each one first measures the free space.
fn await_checkpoint(cluster: &Cluster, disk: &MemoryFs) {
    let replica = cluster.manager(1).partition(AT).unwrap();
    for _ in 0..3 {
        let before = replica.directory().free_bytes();
        disk.set_capacity(Some(disk.space(&cluster.path(1)).unwrap().total + 1));
        await_condition("the free space is measured", || replica.directory().free_bytes() != before);
    }
}

fn count_files(cluster: &Cluster, disk: &MemoryFs, suffix: &str) -> usize {
    let files = disk.list(&cluster.path(1).join("orders-0")).unwrap();
    files.iter().filter(|file| file.name.ends_with(suffix)).count()
}

#[test]
fn a_full_disk_waits_neither_for_the_retention_check_nor_for_the_deletion_delay() {
    let (cluster, disk) = full_of_expired_records("60000", |config| {
        config.checkpoint_interval = Duration::from_millis(20);
        config.retention_check_interval = Duration::from_secs(300);
    });
    await_condition("retention has run", || cluster.state(1).log_start_offset > 0);
    await_checkpoint(&cluster, &disk);
    assert_eq!(count_files(&cluster, &disk, ".log.deleted"), 0);
    await_condition("records are accepted again", || cluster.produce(1, Acks::Leader, &["y"]).is_ok());
    assert!(cluster.state(1).log_start_offset >= 10, "{:?}", cluster.state(1));
}

#[test]
fn a_full_disk_keeps_expired_records_if_retention_checks_are_postponed() {
    let (cluster, disk) = full_of_expired_records("60000", |config| {
        config.checkpoint_interval = Duration::from_millis(20);
        config.retention_check_interval = Duration::from_secs(301);
    });
    await_checkpoint(&cluster, &disk);
    assert_eq!(cluster.values(1).len(), 10);
}

#[test]
fn a_full_disk_keeps_deleted_files_if_their_delay_is_raised() {
    let (cluster, disk) =
        full_of_expired_records("3600000", |config| config.checkpoint_interval = Duration::from_millis(20));
    await_condition("retention has run", || cluster.state(1).log_start_offset > 0);
    await_checkpoint(&cluster, &disk);
    assert_eq!(count_files(&cluster, &disk, ".log.deleted"), 1);
}

#[test]
fn only_a_large_log_rolls_a_segment_on_a_full_disk() {
    for (bytes, expected) in [(100_000, 1), (600_000, 2)] {
        let (cluster, disk) = start(1, |_| {});
        for _ in 0..2 {
            cluster.produce(1, Acks::All, &[&"x".repeat(bytes)]).unwrap();
        }
        fill_disk(&cluster, 1, &disk);
        configure_topic(&cluster, &[("segment.ms", "1")]);
        // Let `segment.ms` pass.
        std::thread::sleep(Duration::from_millis(5));
        cluster.manager(1).partition(AT).unwrap().apply_retention();
        assert_eq!(count_files(&cluster, &disk, ".log"), expected, "{bytes}");
    }
}

/// Random histories of writes, a full disk on the follower, and retention checks on either replica.
#[test]
fn a_full_follower_deletes_no_key_of_a_compacted_topic_that_its_leader_keeps() {
    for seed in 0..4 {
        let mut random = StdRng::seed_from_u64(seed);
        let (cluster, disk) = start(2, |config| config.cleaner.backoff = Duration::from_millis(20));
        let size = [("internal.segment.bytes", "30000"), ("retention.bytes", "60000")];
        configure_topic(&cluster, &[size[0], size[1], ("cleanup.policy", "compact,delete")]);
        let apply_retention = |id| cluster.manager(id).partition(AT).unwrap().apply_retention();
        for _ in 0..8 {
            for _ in 0..random.random_range(1..12) {
                let mut builder = BatchBuilder::new(Compression::None);
                builder.append(-1, Some(&[random.random_range(0..40)]), Some(&[0; 10_000]), &[]);
                let batch = builder.build(0, LeaderEpoch::NONE);
                cluster.manager(1).append(AT, batch, Acks::Leader, AppendOrigin::Client).unwrap();
            }
            await_condition("the follower has it", || {
                cluster.state(2).high_watermark == cluster.state(1).log_end_offset
            });
            fill_disk(&cluster, 2, &disk);
            apply_retention(random.random_range(1..=2));
            assert!(cluster.state(2).log_start_offset <= cluster.state(1).log_start_offset, "seed {seed}");
            disk.set_capacity(Some(CAPACITY));
            cluster.manager(2).partition(AT).unwrap().directory().check_space();
        }
    }
}

/// Random histories in which the leader's or the follower's disk is nearly or completely full during DeleteRecords.
#[test]
fn an_acknowledged_deletion_survives_a_crash_of_a_full_replica() {
    let mut outcomes = [0; 2];
    for seed in 0..24 {
        let mut random = StdRng::seed_from_u64(seed);
        let (mut cluster, disk) = start(2, |_| {});
        configure_topic(&cluster, &[("internal.segment.bytes", ["2000", "100000"][random.random_range(..2usize)])]);
        let leader = random.random_range(1..=2);
        cluster.controller.elect(leader, &[1, 2]);
        for _ in 0..10 {
            cluster.produce(leader, Acks::All, &[&"x".repeat(500)]).unwrap();
        }
        let space = disk.space(&cluster.path(2)).unwrap();
        disk.set_capacity(Some(space.total - space.free + [0, 30, 100, 4_000][random.random_range(..4usize)]));
        cluster.manager(2).partition(AT).unwrap().directory().check_space();
        if leader == 1 && random.random() {
            // A full follower stops replicating when it gets a record.
            cluster.produce(1, Acks::Leader, &["y"]).unwrap();
        }
        let before = random.random_range(1..=10);
        let deleted = cluster.manager(leader).delete_records(AT, before).unwrap();
        let deadline = Instant::now() + Duration::from_millis(700);
        let response = cluster.manager(leader).await_deletion(AT, deleted, deadline);
        let is_acknowledged =
            cluster.block_on(leader, async { matches!(timeout_at(deadline, response).await, Ok(Ok(_))) });
        outcomes[usize::from(is_acknowledged)] += 1;
        cluster.kill(2);
        cluster.kill(1);
        if random.random() {
            disk.crash();
        }
        disk.set_capacity(Some(CAPACITY));
        cluster.boot(2);
        let start = cluster.state(2).log_start_offset;
        assert!(!is_acknowledged || start >= before, "seed {seed}: the log starts at {start}, before {before}");
    }
    assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?} deletions failed and succeeded");
}

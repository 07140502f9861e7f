//! A broker has two log directories, and one of their disks stalls, fails or is not mounted.

use std::path::Path;
use std::time::Duration;

use raftsman_client::{Acks, ClientError};
use raftsman_env::time::sleep;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_sim_env::{choose, for_each_seed, millis, one_in, uptime};
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, LOG_DIRECTORY, Layout, Mount, NodeId, RECOVERY_LIMIT};
use crate::faults::Fault;
use crate::workloads::{Progress, Records, Writer};

/// The broker with two disks. It is no controller.
const BROKER: NodeId = 2;
const WRITTEN: &[(&str, &str)] = &[("durability", "written")];
/// The interval of the periodic flush, and time for the flush.
const MAX_UNFLUSHED_TIME: Duration = Duration::from_millis(150);

async fn start(nodes: i32, settings: &[(&str, &str)]) -> (Cluster, Mount) {
    let mut cluster = Cluster::start(Layout::Combined { nodes, controllers: 1 }, settings).await;
    let second = cluster.add_log_directory(BROKER).await;
    (cluster, second)
}

/// Fails if the broker is unreachable.
async fn request_moves(cluster: &Cluster, id: NodeId, moves: &[(TopicPartition, String)]) -> Result<(), ClientError> {
    let admin = cluster.admin();
    admin.refresh(0, &[]).await?;
    let results = admin.alter_replica_log_dirs(id, moves).await?;
    tracing::info!("broker {id} moves {moves:?}: {results:?}");
    Ok(())
}

/// Moves the broker's replica while it is written, and returns as soon as the copy has been renamed.
async fn move_replica(cluster: &Cluster, writer: &mut Writer, files: &MemoryFs, directory: &Path) {
    writer.write(10).await;
    let path = directory.join(format!("{}-0", writer.at.topic));
    let moves = [(writer.at.clone(), directory.display().to_string())];
    let moved = async {
        let started = uptime();
        request_moves(cluster, BROKER, &moves).await.unwrap();
        while !files.exists(&path).unwrap() {
            assert!(uptime() - started < Duration::from_secs(10), "the replica has not moved");
            sleep(millis(0..2)).await;
        }
    };
    writer.write_while(moved).await;
}

/// Checks that a power cut removes only the last records of a single replica with `durability=written`.
async fn expect_periodic_flushes(mut cluster: Cluster, mut writer: Writer) {
    writer.write_while(sleep(millis(1000..1500))).await;
    cluster.node(BROKER).lose_page_cache();
    writer.forget_last(MAX_UNFLUSHED_TIME);
    cluster.node(BROKER).disk.mounts[0].files.disarm();
    cluster.repair().await;
    cluster.expect_recovery().await;
    writer.finish().await;
}

#[test]
#[ignore = "slow"]
fn a_stalled_disk_does_not_delay_the_flushes_of_another() {
    for_each_seed(0..2, || async {
        let (mut cluster, second) = start(2, &[("replica.high.watermark.checkpoint.interval.ms", "500")]).await;
        let first = cluster.node(BROKER).disk.files.clone();
        let mut healthy = Writer::new(&cluster, "healthy", &[BROKER], Acks::Leader, WRITTEN).await;
        move_replica(&cluster, &mut healthy, &first, Path::new(LOG_DIRECTORY)).await;
        let mut stalled = Writer::new(&cluster, "stalled", &[BROKER], Acks::All, &[]).await;
        move_replica(&cluster, &mut stalled, &second.files, &second.path).await;
        // The next checkpoint blocks on the offset of this record.
        stalled.write(1).await;
        second.speed.set_stalled(true);
        expect_periodic_flushes(cluster, healthy).await;
    });
}

#[test]
#[ignore = "slow"]
fn records_that_are_written_while_a_disk_is_not_mounted_survive_its_return() {
    for_each_seed(0..2, || async {
        let (mut cluster, second) = start(2, &[]).await;
        let node = cluster.node(BROKER);
        if one_in(2) {
            node.stop().await;
        }
        node.kill();
        node.disk.mounts.clear();
        node.disk.unmounted.push(second.path.clone());
        cluster.expect_recovery().await;
        let mut writers = Vec::new();
        for index in 0..choose(&[2, 3, 4]) {
            let mut writer = Writer::new(&cluster, &format!("topic-{index}"), &[BROKER], Acks::All, &[]).await;
            writer.write(10).await;
            writers.push(writer);
        }
        let node = cluster.node(BROKER);
        node.kill();
        node.disk.unmounted.clear();
        node.disk.mounts.push(second);
        cluster.expect_recovery().await;
        for writer in writers {
            writer.finish().await;
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_replica_that_has_left_a_failing_disk_is_still_flushed() {
    for_each_seed(0..2, || async {
        let (mut cluster, second) = start(2, &[]).await;
        let first = cluster.node(BROKER).disk.files.clone();
        let mut writer = Writer::new(&cluster, "orders", &[BROKER], Acks::Leader, WRITTEN).await;
        move_replica(&cluster, &mut writer, &second.files, &second.path).await;
        writer.write_while(sleep(millis(200..400))).await;
        move_replica(&cluster, &mut writer, &first, Path::new(LOG_DIRECTORY)).await;
        second.fail();
        expect_periodic_flushes(cluster, writer).await;
    });
}

#[test]
#[ignore = "slow"]
fn a_replica_moves_back_before_a_slow_disk_has_completed_its_move() {
    for_each_seed(0..2, || async {
        let (mut cluster, second) = start(2, &[]).await;
        let first = cluster.node(BROKER).disk.files.clone();
        let mut writer = Writer::new(&cluster, "orders", &[BROKER], Acks::Leader, WRITTEN).await;
        move_replica(&cluster, &mut writer, &first, Path::new(LOG_DIRECTORY)).await;
        second.speed.set_sync_time(Duration::from_millis(150)..Duration::from_millis(200));
        move_replica(&cluster, &mut writer, &second.files, &second.path).await;
        // An append waits until the copy has replaced the log. The old log is deleted after one more sync.
        writer.write(1).await;
        request_moves(&cluster, BROKER, &[(writer.at.clone(), LOG_DIRECTORY.to_owned())]).await.unwrap();
        writer.write_while(sleep(Duration::from_secs(1))).await;
        expect_periodic_flushes(cluster, writer).await;
    });
}

/// Starts a cluster in which the leader of the writer's partition is on the second disk.
async fn start_with_leader_on_second_disk() -> (Cluster, Mount, Writer) {
    let (cluster, second) = start(3, &[]).await;
    let mut writer = Writer::new(&cluster, "orders", &[BROKER, 1, 3], Acks::All, &[]).await;
    move_replica(&cluster, &mut writer, &second.files, &second.path).await;
    writer.write_while(sleep(millis(0..300))).await;
    (cluster, second, writer)
}

#[test]
#[ignore = "slow"]
fn the_leaders_on_a_failed_disk_are_replaced() {
    for_each_seed(0..2, || async {
        let (mut cluster, second, mut writer) = start_with_leader_on_second_disk().await;
        second.fail();
        writer.expect_writes_within(Duration::from_secs(2)).await;
        cluster.node(BROKER).stop().await;
        second.files.disarm();
        cluster.expect_recovery().await;
        writer.finish().await;
    });
}

#[test]
#[ignore = "slow"]
fn a_hung_disk_goes_offline_and_returns_without_a_restart() {
    for_each_seed(0..1, || async {
        let (mut cluster, second, mut writer) = start_with_leader_on_second_disk().await;
        let first = cluster.node(BROKER).disk.files.clone();
        let mut healthy = Writer::new(&cluster, "healthy", &[BROKER], Acks::All, &[]).await;
        move_replica(&cluster, &mut healthy, &first, Path::new(LOG_DIRECTORY)).await;
        second.speed.set_stalled(true);
        writer.expect_writes_within(Duration::from_secs(4)).await;
        // The broker is fenced until it gives the disk up, ten seconds after the stall began.
        healthy.expect_writes_within(Duration::from_secs(12)).await;
        second.speed.set_stalled(false);
        writer.expect_state(Duration::from_secs(10), |state| state.isr.contains(&BROKER)).await;
        writer.finish().await;
        healthy.finish().await;
    });
}

#[test]
#[ignore = "slow"]
fn moves_between_failing_disks_lose_no_record() {
    for_each_seed(0..1, || async {
        let (mut cluster, progress) = (Cluster::start(Layout::THREE, &[]).await, Progress::default());
        let mut disks = Vec::new();
        for id in cluster.brokers() {
            disks.push((id, cluster.add_log_directory(id).await));
        }
        let records = Records::start(&mut cluster, &progress, "orders", &[], millis(500..3000)).await;
        for _ in 0..5 {
            let (id, second) = choose(&disks);
            let directories = [LOG_DIRECTORY.to_owned(), second.path.display().to_string()];
            let moved = |partition| (TopicPartition { topic: "orders".into(), partition }, choose(&directories));
            if let Err(error) = request_moves(&cluster, id, &[0, 1, 2].map(moved)).await {
                tracing::info!("no replica moves: {error}");
            }
            sleep(millis(0..choose(&[30, 300]))).await;
            let has_failed = one_in(2);
            if has_failed {
                second.fail()
            } else {
                second.speed.set_stalled(true)
            }
            sleep(millis(0..choose(&[30, 3000, 13_000]))).await;
            cluster.inject(choose(&Fault::ALL), choose(&[id, id, 1, 2, 3]));
            sleep(millis(0..2000)).await;
            cluster.repair().await;
            if has_failed {
                sleep(millis(0..1000)).await;
                cluster.node(id).kill();
                second.files.disarm();
            }
            cluster.expect_recovery().await;
        }
        progress.expect_within(RECOVERY_LIMIT).await;
        records.finish(&cluster).await;
    });
}

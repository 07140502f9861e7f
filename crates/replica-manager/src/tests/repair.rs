//! Corrupt segments, their repair from other replicas, and the quarantine.

use std::fs;
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::QuarantineKind;
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::MemoryFs;
use raftsman_metadata::{ConfigResource, MetadataRecord};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset};

use super::cluster::{AT, Cluster, await_condition};
use crate::integrity::quarantine::expiry::review_quarantine;
use crate::integrity::repair::replacing::end_withdrawal;
use crate::{Acks, AppendOrigin, FetchError, FetchRead, Isolation, RepairStatus, SkipOutcome};

const RECORDS: usize = 12;
const BATCH_BYTES: u64 = 270;

fn value(offset: usize) -> String {
    format!("{:.<200}", format!("value {offset} "))
}

fn values(offsets: impl Iterator<Item = usize>) -> Vec<String> {
    offsets.map(value).collect()
}

fn set(cluster: &Cluster, key: &str, value: &str) {
    let (resource, key, value) = (ConfigResource::topic("orders"), key.into(), Some(value.into()));
    cluster.controller.change(|image| image.replay_record(&MetadataRecord::SetConfig { resource, key, value }));
}

/// Starts a cluster in which each replica has three closed segments of four batches each, and an active segment.
fn filled(brokers: i32, settings: &'static [(&str, &str)]) -> Cluster {
    let cluster = Cluster::configured(brokers, 1, |config| {
        config.file = Arc::new(settings.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect());
        (config.checkpoint_interval, config.cleaner.backoff) = (Duration::from_millis(20), Duration::from_millis(20));
    });
    set(&cluster, "internal.segment.bytes", "1100");
    for offset in 0..=RECORDS {
        cluster.produce(1, Acks::All, &[&value(offset)]).unwrap();
    }
    cluster
}

fn segment(cluster: &Cluster, broker: i32, offset: usize) -> PathBuf {
    cluster.path(broker).join(format!("orders-0/{:020}.log", offset / 4 * 4))
}

/// Overwrites the first byte of `text` in the file at `path`.
pub(super) fn corrupt_text(path: &Path, text: &str) {
    let position = fs::read(path).unwrap().windows(text.len()).position(|it| it == text.as_bytes()).unwrap();
    fs::File::options().write(true).open(path).unwrap().write_all_at(b"!", position as u64).unwrap();
}

fn corrupt(cluster: &Cluster, broker: i32, offset: usize) {
    corrupt_text(&segment(cluster, broker, offset), &value(offset));
}

fn report(cluster: &Cluster, broker: i32, offset: Offset) {
    cluster.manager(broker).partition(AT).unwrap().report_corruption(offset, "the test says so");
}

fn fetch_error(cluster: &Cluster, broker: i32, fetch_offset: Offset) -> FetchError {
    let read = FetchRead {
        fetch_offset,
        current_leader_epoch: None,
        last_fetched_epoch: None,
        max_bytes: 1,
        at_least_one: true,
        isolation: Isolation::ReadUncommitted,
        allows_follower: false,
    };
    cluster.manager(broker).fetch(AT, read).unwrap_err()
}

fn await_status(cluster: &Cluster, broker: i32, condition: impl Fn(&RepairStatus) -> bool) -> RepairStatus {
    await_condition("the status of the repairs", || condition(&cluster.manager(broker).repair_status()));
    cluster.manager(broker).repair_status()
}

fn await_repairs(cluster: &Cluster, broker: i32, count: u64) -> RepairStatus {
    await_status(cluster, broker, |status| status.repaired == count && status.findings.is_empty())
}

fn await_in_sync(cluster: &Cluster, broker: i32) {
    await_condition("the broker is in sync", || cluster.controller.partition().isr.contains(&BrokerId(broker)));
}

/// Makes `broker` the leader, and returns what a consumer reads from it.
fn read_from(cluster: &Cluster, broker: i32) -> Vec<String> {
    cluster.controller.elect(broker, &[broker]);
    await_condition("all records are committed", || {
        cluster.state(broker).high_watermark == cluster.state(broker).log_end_offset
    });
    cluster.values(broker)
}

fn skip(cluster: &Cluster, broker: i32, offsets: Range<Offset>) -> SkipOutcome {
    cluster.block_on(broker, cluster.manager(broker).skip_corrupt(AT, offsets))
}

#[test]
fn a_corrupt_leader_hands_over_and_fetches_one_batch() {
    let cluster = filled(2, &[]);
    corrupt(&cluster, 1, 5);
    assert_eq!(fetch_error(&cluster, 1, 5).error_code(), ErrorCode::KafkaStorageError);
    let status = await_repairs(&cluster, 1, 1);
    assert_eq!((status.found, status.fetched_bytes, status.quarantine.len()), (1, BATCH_BYTES, 0));
    let partition = cluster.controller.partition();
    assert_eq!((partition.leader, partition.isr.len()), (Some(BrokerId(2)), 2));
    assert_eq!(read_from(&cluster, 1), values(0..=RECORDS));
}

#[test]
fn two_replicas_that_are_corrupt_in_different_places_repair_each_other() {
    let cluster = filled(2, &[]);
    [(1, 5), (2, 6), (2, 9)].into_iter().for_each(|(broker, offset)| corrupt(&cluster, broker, offset));
    [(1, 5), (2, 6), (2, 9)].into_iter().for_each(|(broker, offset)| report(&cluster, broker, offset));
    await_repairs(&cluster, 1, 1);
    await_repairs(&cluster, 2, 2);
    [1, 2].into_iter().for_each(|broker| assert_eq!(read_from(&cluster, broker), values(0..=RECORDS)));
}

#[test]
fn removed_and_truncated_files_of_a_running_replica_are_fetched_again() {
    let cluster = filled(2, &[]);
    cluster.manager(2).partition(AT).unwrap().sync_files();
    [0, RECORDS].into_iter().for_each(|offset| fs::remove_file(segment(&cluster, 2, offset)).unwrap());
    fs::File::options().write(true).open(segment(&cluster, 2, 4)).unwrap().set_len(2 * BATCH_BYTES).unwrap();
    [0, 4, 12].into_iter().for_each(|offset| report(&cluster, 2, offset));
    assert_eq!(await_repairs(&cluster, 2, 3).fetched_bytes, 7 * BATCH_BYTES);
    assert_eq!(read_from(&cluster, 2), values(0..=RECORDS));
}

#[test]
fn a_false_alarm_changes_neither_batches_nor_the_leader() {
    let cluster = filled(2, &[]);
    let modified = || fs::metadata(segment(&cluster, 1, 5)).unwrap().modified().unwrap();
    let before = modified();
    [5, 99].into_iter().for_each(|offset| report(&cluster, 1, offset));
    assert_eq!(await_repairs(&cluster, 1, 0), RepairStatus::default());
    assert_eq!((modified(), cluster.controller.partition().leader), (before, Some(BrokerId(1))));
}

#[test]
fn a_replaced_follower_catches_up_past_the_leaders_corrupt_batch() {
    let mut cluster = filled(3, &[]);
    cluster.stop(3);
    cluster.controller.fence(&[3]);
    fs::remove_dir_all(cluster.path(3)).unwrap();
    corrupt(&cluster, 1, 5);
    cluster.boot(3);
    await_in_sync(&cluster, 3);
    await_repairs(&cluster, 1, 1);
    assert_eq!(read_from(&cluster, 3), values(0..=RECORDS));
}

/// Makes a replica impossible to open: stops its broker, removes the clean shutdown marker, and truncates the last
/// segment to below the recovery point.
fn truncate_after_kill(cluster: &mut Cluster, broker: i32) {
    let checkpoint = cluster.path(broker).join("recovery-point-offset-checkpoint");
    cluster.manager(broker).partition(AT).unwrap().sync_files();
    await_condition("a checkpoint", || fs::read_to_string(&checkpoint).is_ok_and(|text| text.contains("orders 0 13")));
    cluster.stop(broker);
    cluster.controller.fence(&[broker]);
    fs::remove_file(cluster.path(broker).join(".kafka_cleanshutdown")).unwrap();
    fs::File::options().write(true).open(segment(cluster, broker, RECORDS)).unwrap().set_len(100).unwrap();
}

#[test]
fn the_leader_is_repaired_from_a_replica_in_quarantine() {
    let mut cluster = filled(2, &[]);
    truncate_after_kill(&mut cluster, 2);
    corrupt(&cluster, 1, 5);
    cluster.boot(2);
    await_in_sync(&cluster, 2);
    await_repairs(&cluster, 1, 1);
    assert_eq!(cluster.manager(2).repair_status().quarantine.len(), 1);
    assert_eq!(read_from(&cluster, 2), values(0..=RECORDS));
}

#[test]
#[ignore = "slow"]
fn a_quarantined_replica_outlives_its_retention_until_its_copy_is_in_sync() {
    let mut cluster = filled(2, &[("log.quarantine.retention.ms", "0")]);
    truncate_after_kill(&mut cluster, 2);
    cluster.stop(1);
    cluster.boot(2);
    let path = await_status(&cluster, 2, |status| status.quarantine.len() == 1).quarantine.remove(0).path;
    review_quarantine(&cluster.manager(2).inner);
    assert_eq!(cluster.manager(2).repair_status().quarantine.len(), 1);
    cluster.boot(1);
    await_condition("the files are removed", || !path.exists());
    assert_eq!(read_from(&cluster, 2), values(0..=RECORDS));
}

#[test]
fn truncated_committed_records_stay_in_quarantine_across_a_restart() {
    let mut cluster = filled(2, &[]);
    cluster.stop(2);
    cluster.controller.fence(&[2]);
    for offset in 13..20 {
        cluster.produce(1, Acks::All, &[&value(offset)]).unwrap();
    }
    cluster.stop(1);
    cluster.controller.fence(&[1]);
    cluster.controller.elect(2, &[2]);
    [2, 1].into_iter().for_each(|broker| cluster.boot(broker));
    await_in_sync(&cluster, 1);
    let reported = super::conditions::reported(cluster.manager(1));
    assert!(reported.starts_with("records-lost: node 1 dropped committed records of 1 partition (orders-0)"));
    cluster.stop(1);
    cluster.boot(1);
    let [entry] = &cluster.manager(1).repair_status().quarantine[..] else { panic!("one entry is expected") };
    let kept: Vec<u8> =
        fs::read_dir(&entry.path).unwrap().flat_map(|file| fs::read(file.unwrap().path()).unwrap()).collect();
    assert!((13..20).all(|offset| String::from_utf8_lossy(&kept).contains(&value(offset))));
    assert_eq!(cluster.state(1).log_end_offset, 13);
}

#[test]
fn only_quarantined_files_with_a_verified_copy_give_way_on_a_full_disk() {
    let memory = MemoryFs::new();
    let mut cluster = Cluster::on(2, 1, [(2, Arc::new(memory.clone()) as _)].into(), |_| {});
    cluster.produce(1, Acks::All, &[&value(0)]).unwrap();
    let replace = |cluster: &Cluster| {
        let replica = cluster.manager(2).partition(AT).unwrap();
        assert!(replica.repair().withdraw());
        cluster.controller.elect(1, &[1]);
        assert!(end_withdrawal(&cluster.manager(2).inner, &replica, true));
    };
    let fill_disk = |cluster: &Cluster| {
        review_quarantine(&cluster.manager(2).inner);
        memory.set_capacity(Some(100));
        cluster.manager(2).inner.directories[0].check_space();
        memory.set_capacity(None);
        cluster.manager(2).inner.directories[0].check_space();
        cluster.manager(2).repair_status().quarantine
    };
    cluster.stop(1);
    replace(&cluster);
    let path = fill_disk(&cluster).remove(0).path;
    cluster.boot(1);
    await_in_sync(&cluster, 2);
    await_condition("the files give way", || fill_disk(&cluster).is_empty());
    assert!(!memory.exists(&path).unwrap());
}

#[test]
fn records_are_skipped_only_on_request_and_only_without_any_intact_copy() {
    let mut cluster = filled(2, &[]);
    [1, 2].into_iter().for_each(|broker| corrupt(&cluster, broker, 5));
    cluster.stop(2);
    cluster.controller.fence(&[2]);
    assert_eq!(fetch_error(&cluster, 1, 5), FetchError::Repairing);
    let outcome = skip(&cluster, 1, 0..99);
    assert!(outcome.skipped.is_empty() && outcome.obstacle.unwrap().contains("broker 2 may have the records"));

    cluster.boot(2);
    for broker in [1, 2] {
        let status = await_status(&cluster, broker, |it| it.findings.iter().any(|finding| finding.is_unrecoverable));
        assert_eq!(status.findings[0].offsets, Some(5..6));
        assert!(status.findings[0].message.ends_with("skip-corrupt --topic orders --partition 0 --offsets 5-5"));
    }
    assert_eq!(fetch_error(&cluster, 1, 5).error_code(), ErrorCode::CorruptMessage);
    assert_eq!(skip(&cluster, 1, 6..99), SkipOutcome::default());
    assert_eq!(skip(&cluster, 1, 0..99), SkipOutcome { skipped: Vec::from_iter(Some(5..6)), obstacle: None });
    assert_eq!(skip(&cluster, 2, 0..99), SkipOutcome::default(), "the follower copies the gap");
    let status = cluster.manager(1).repair_status();
    assert_eq!((status.skipped_offsets, status.quarantine[0].bytes), (1, BATCH_BYTES));
    await_in_sync(&cluster, 2);
    [1, 2].into_iter().for_each(|broker| assert_eq!(read_from(&cluster, broker), values((0..5).chain(6..=RECORDS))));
}

#[test]
fn a_disk_that_keeps_corrupting_segments_goes_offline() {
    let cluster = filled(2, &[("log.repair.max.segments.per.day", "1")]);
    [1, 5].into_iter().for_each(|offset| corrupt(&cluster, 2, offset));
    report(&cluster, 2, 1);
    await_repairs(&cluster, 2, 1);
    assert_eq!(cluster.manager(2).offline_directories(), 0);
    report(&cluster, 2, 5);
    await_condition("the directory is offline", || cluster.manager(2).offline_directories() == 1);
}

/// Like [`filled`], but all records have the same key.
fn filled_with_one_key(brokers: i32) -> Cluster {
    let cluster = Cluster::configured(brokers, 1, |config| {
        (config.checkpoint_interval, config.cleaner.backoff) = (Duration::from_millis(20), Duration::from_millis(20));
    });
    set(&cluster, "internal.segment.bytes", "1100");
    for offset in 0..=RECORDS {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(-1, Some(b"key"), Some(value(offset).as_bytes()), &[]);
        let appended =
            cluster.manager(1).append(AT, batch.build(0, LeaderEpoch::NONE), Acks::All, AppendOrigin::Client);
        cluster.committed(1, appended.unwrap(), Duration::from_secs(20)).unwrap();
    }
    cluster
}

#[test]
fn compaction_reports_a_missing_segment() {
    let cluster = filled_with_one_key(2);
    cluster.manager(2).partition(AT).unwrap().sync_files();
    fs::remove_file(segment(&cluster, 2, 5)).unwrap();
    set(&cluster, "cleanup.policy", "compact");
    await_repairs(&cluster, 2, 1);
}

#[test]
fn a_differently_compacted_range_is_not_used_while_the_leader_is_away() {
    let mut cluster = filled_with_one_key(3);
    corrupt(&cluster, 2, 5);
    let manager = cluster.manager(2).clone();
    let paused = manager.inner.core.findings.repairs.blocking_lock();
    set(&cluster, "cleanup.policy", "compact");
    await_condition("broker 3 has compacted its log", || {
        cluster.manager(3).partition(AT).unwrap().scrub().extent().unwrap().compacted_offset >= 8
    });
    await_status(&cluster, 2, |status| !status.findings.is_empty());
    cluster.stop(1);
    drop(paused);
    await_status(&cluster, 2, |status| status.findings.iter().all(|it| it.message.contains("has to lead first")));
    cluster.controller.elect(3, &[2, 3]);
    assert_eq!(await_repairs(&cluster, 2, 1).quarantine.len(), 1, "the whole replica is copied again");
}

#[test]
fn a_replica_is_copied_again_if_the_leader_has_compacted_the_range_differently() {
    let cluster = filled_with_one_key(2);
    corrupt(&cluster, 2, 5);
    // The follower's compaction will find the corruption. Block its repair until the leader has compacted its own log.
    let paused = cluster.manager(2).inner.core.findings.repairs.blocking_lock();
    set(&cluster, "cleanup.policy", "compact");
    await_condition("the leader has compacted its log", || !cluster.values(1).contains(&value(5)));
    drop(paused);
    assert_eq!(await_repairs(&cluster, 2, 1).quarantine.len(), 1);
    await_in_sync(&cluster, 2);
    let read = read_from(&cluster, 2);
    assert!(!read.contains(&value(4)) && read.last() == Some(&value(RECORDS)));
}

#[test]
fn a_leader_whose_directory_has_vanished_goes_offline() {
    let cluster = filled(2, &[]);
    fs::rename(cluster.path(1).join("orders-0"), cluster.path(1).join("elsewhere")).unwrap();
    report(&cluster, 1, 5);
    await_condition("the directory is offline", || cluster.manager(1).offline_directories() == 1);
}

#[test]
fn a_repair_that_does_not_fit_leaves_the_reserve_free_and_keeps_handing_over() {
    let memory = MemoryFs::new();
    let configure = |config: &mut crate::ReplicaConfig| (config.journal_bytes, config.reserved_bytes) = (0, 10_000);
    let cluster = Cluster::on(2, 1, [(1, Arc::new(memory.clone()) as _)].into(), configure);
    for value in ["small", &"x".repeat(500_000)] {
        cluster.produce(1, Acks::All, &[value]).unwrap();
    }
    let file = memory.open(&segment(&cluster, 1, 0), OpenMode::ReadWrite).unwrap();
    file.write_all_at(b"!", 68).unwrap();
    memory.set_capacity(Some(800_000));
    report(&cluster, 1, 0);
    await_status(&cluster, 1, |status| status.findings[0].message.contains("above the reserve"));
    cluster.controller.elect(1, &[1, 2]);
    await_condition("it hands over again", || cluster.controller.partition().leader == Some(BrokerId(2)));
    assert!(cluster.manager(1).full_directories().is_empty());
    memory.set_capacity(None);
    await_repairs(&cluster, 1, 1);
}

#[test]
fn a_replica_without_its_oldest_files_is_repaired_in_place() {
    let mut cluster = filled(2, &[]);
    cluster.stop(2);
    fs::remove_file(segment(&cluster, 2, 0)).unwrap();
    fs::remove_file(cluster.path(2).join("orders-0/partition.metadata")).unwrap();
    cluster.boot(2);
    await_repairs(&cluster, 2, 1);
    assert_eq!(read_from(&cluster, 2), values(0..=RECORDS));
}

/// Like `filled`, with the disk of `broker` in memory.
fn filled_in_memory(brokers: i32, broker: i32) -> (Cluster, MemoryFs) {
    let memory = MemoryFs::new();
    let cluster = Cluster::on(brokers, 1, [(broker, Arc::new(memory.clone()) as _)].into(), |_| {});
    set(&cluster, "internal.segment.bytes", "1100");
    for offset in 0..=RECORDS {
        cluster.produce(1, Acks::All, &[&value(offset)]).unwrap();
    }
    await_condition("all replicas have the records", || (1..=brokers).all(|id| cluster.state(id).high_watermark == 13));
    (cluster, memory)
}

#[test]
fn a_read_error_is_repaired_from_another_replica_or_passes_without_one() {
    for brokers in [1, 2] {
        let (cluster, memory) = filled_in_memory(brokers, 1);
        cluster.manager(1).partition(AT).unwrap().sync_files();
        memory.set_unreadable(&segment(&cluster, 1, 5), 300..301).unwrap();
        let replica = cluster.manager(1).partition(AT).unwrap();
        assert!(replica.scrub().verify_segment(5, &mut |_| ControlFlow::Continue(())).is_err());
        if brokers == 1 {
            await_status(&cluster, 1, |status| status.findings.iter().any(|finding| finding.is_unrecoverable));
            assert_eq!(fetch_error(&cluster, 1, 5), FetchError::Corrupt);
            memory.set_unreadable(&segment(&cluster, 1, 5), 0..0).unwrap();
            assert_eq!(skip(&cluster, 1, 0..99), SkipOutcome::default());
        }
        await_status(&cluster, 1, |status| status.findings.is_empty());
        assert_eq!(read_from(&cluster, 1), values(0..=RECORDS));
        assert_eq!(cluster.controller.offline(), []);
    }
}

#[test]
fn a_full_disk_releases_exactly_the_quarantined_records_that_the_leader_has() {
    let (cluster, memory) = filled_in_memory(2, 2);
    let directory = &cluster.manager(2).inner.directories[0];
    let replica = cluster.manager(2).partition(AT).unwrap();
    let now = cluster.manager(2).wall_time();
    let only_copy = BatchBuilder::new(Compression::None).append(0, None, Some(b"only"), &[]).build(13, LeaderEpoch(99));
    let create = |path: &Path, _: &_| {
        // `MemoryFs` has no hard links, so these are copies.
        replica.with_open_log(|log| log.copy_tail(0, path, now)).unwrap().unwrap();
        memory.open(&path.join(format!("{:020}.log", 12)), OpenMode::ReadWrite)?.write_all_at(&only_copy, BATCH_BYTES)
    };
    directory.quarantine.add(&directory.files, (AT, &replica.topic, QuarantineKind::Corrupt), now, create).unwrap();
    cluster.produce(1, Acks::All, &["another history"]).unwrap();
    // The free space is within the reserve, which is 5% of the volume.
    memory.open(Path::new("/ballast"), OpenMode::Create).unwrap().preallocate(960 << 20).unwrap();
    memory.set_capacity(Some(1000 << 20));
    cluster.manager(2).core().findings.wake.notify_one();
    let status = await_status(&cluster, 2, |status| status.quarantine[0].bytes <= only_copy.len() as u64);
    let kept = raftsman_log::salvage(&memory, &status.quarantine[0].path, 0..99, 1 << 20).unwrap().unwrap();
    assert_eq!(kept.batches, only_copy);
}

#[test]
fn a_full_disk_releases_the_quarantine_of_a_partition_that_has_moved_or_was_deleted() {
    for is_deleted in [false, true] {
        let (cluster, memory) = filled_in_memory(2, 2);
        let directory = &cluster.manager(2).inner.directories[0];
        let replica = cluster.manager(2).partition(AT).unwrap();
        let now = cluster.manager(2).wall_time();
        let create = |path: &Path, _: &_| replica.with_open_log(|log| log.copy_tail(0, path, now)).unwrap();
        // Truncated records never count as redundant, so no other rule releases them.
        directory
            .quarantine
            .add(&directory.files, (AT, &replica.topic, QuarantineKind::Truncated), now, create)
            .unwrap();
        if is_deleted {
            cluster.controller.change(|image| {
                image.topics.remove(&AT.topic_id);
                image.topic_ids.remove("orders");
            });
        } else {
            cluster.controller.change_partition(|state| {
                state.replicas.truncate(1);
                state.isr.retain(|id| id.0 == 1);
            });
            // The first segment lies wholly below this offset.
            await_condition("the records are deleted", || cluster.manager(1).delete_records(AT, 6).is_ok());
        }
        memory.open(Path::new("/ballast"), OpenMode::Create).unwrap().preallocate(960 << 20).unwrap();
        memory.set_capacity(Some(1000 << 20));
        cluster.manager(2).core().findings.wake.notify_one();
        await_status(&cluster, 2, |status| status.quarantine.iter().all(|entry| entry.bytes == 0));
    }
}

#[test]
fn a_new_copy_waits_until_the_quarantine_has_made_space() {
    let (cluster, memory) = filled_in_memory(2, 2);
    let follower = cluster.manager(2);
    // The comparison does not trust a leader with a pending report.
    let paused = cluster.manager(1).inner.core.findings.repairs.blocking_lock();
    report(&cluster, 1, 5);
    // The free space is between one and two reserves.
    memory.open(Path::new("/ballast"), OpenMode::Create).unwrap().preallocate(905 << 20).unwrap();
    memory.set_capacity(Some(1000 << 20));
    let replica = follower.partition(AT).unwrap();
    assert!(replica.repair().withdraw());
    cluster.controller.elect(1, &[1]);
    let received = follower.core().metrics.replicated_in.get();
    assert!(end_withdrawal(&follower.inner, &replica, true));
    await_condition("records arrive", || follower.core().metrics.replicated_in.get() > received);
    assert_eq!(follower.partition(AT).unwrap().with_open_log(|log| log.log_end_offset()), Some(0));
    drop(paused);
    await_in_sync(&cluster, 2);
}

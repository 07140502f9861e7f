//! The log directory: lock, identity, checkpoints and partitions.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftsman_log::dir::{
    CleanShutdown, DirectoryError, KeptPartition, LogDirectory, MetaProperties, PartitionDirectory,
};
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{FlushTicket, Log, LogConfig, LogError};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, TopicId, TopicPartition, Uuid};

use super::rig::{NOW, TOPIC_ID, open};

fn directory(fs: &MemoryFs) -> LogDirectory {
    LogDirectory::open(Arc::new(fs.clone()), "/data").expect("opened")
}

fn put(fs: &MemoryFs, path: &str, content: &[u8]) {
    fs.open(Path::new(path), OpenMode::Truncate).expect("opened").write_all_at(content, 0).expect("written");
}

fn make_log(fs: &MemoryFs, directory: &LogDirectory, topic: &str, partition: i32, id: TopicId) -> Log {
    let path = directory.partition_path(topic, partition);
    Log::open(Arc::new(fs.clone()), path, id, LogConfig::default(), true, 0, NOW).expect("a log").0
}

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

#[test]
fn a_directory_can_be_opened_only_once() {
    let fs = MemoryFs::new();
    let first = directory(&fs);
    let second = LogDirectory::open(Arc::new(fs.clone()), "/data").expect_err("in use");
    assert!(matches!(second, DirectoryError::InUse { .. }), "{second}");
    drop(first);
    let again = directory(&fs);
    fs.kill();
    directory(&fs);
    drop(again);
}

#[test]
fn checkpoints_are_kafkas_and_survive() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    assert!(dir.read_recovery_points().expect("none").is_empty());
    let offsets = BTreeMap::from([(partition("a", 0), 5), (partition("a", 11), 7), (partition("b.c-d", 1), 1 << 40)]);
    dir.write_recovery_points(&offsets).expect("written");
    dir.write_high_watermarks(&offsets).expect("written");
    dir.write_log_start_offsets(&offsets).expect("written");
    fs.crash();
    let dir = directory(&fs);
    assert_eq!(dir.read_recovery_points().expect("read"), offsets);
    assert_eq!(dir.read_high_watermarks().expect("read"), offsets);
    assert_eq!(dir.read_log_start_offsets().expect("read"), offsets);
    let path = Path::new("/data/recovery-point-offset-checkpoint");
    let mut text = [0; 100];
    let length = fs.open(path, OpenMode::Read).expect("there").read_at(&mut text, 0).expect("read");
    let text = String::from_utf8_lossy(&text[..length]);
    assert!(text.starts_with("0\n4\na 0 5\na 11 7\nb.c-d 1 1099511627776\n__checksum -1 -"), "{text}");
}

#[test]
fn a_corrupt_checkpoint_never_yields_a_wrong_offset() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let (path, offsets) = ("/data/log-start-offset-checkpoint", BTreeMap::from([(partition("a", 0), 15)]));
    put(&fs, path, b"0\n1\na 0 15\n");
    assert_eq!(dir.read_log_start_offsets().expect("read"), offsets, "Kafka's file has no checksum");
    dir.write_log_start_offsets(&offsets).expect("written");
    let mut bytes = vec![0; 100];
    let length = fs.open(Path::new(path), OpenMode::Read).expect("there").read_at(&mut bytes, 0).expect("read");
    for bit in 0..length * 8 {
        let mut flipped = bytes[..length].to_vec();
        flipped[bit / 8] ^= 1 << (bit % 8);
        for content in [&flipped[..], &bytes[..bit / 8]] {
            put(&fs, path, content);
            // A flipped bit can make the file's checksum line parse as an entry of a topic `__checksum`. Ignore it.
            let mut read = dir.read_log_start_offsets().expect("read");
            read.retain(|at, _| &*at.topic != "__checksum");
            assert!(read.is_empty() || read == offsets, "bit {bit}: {read:?}");
        }
    }
}

#[test]
fn meta_properties_identify_a_directory() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    assert_eq!(dir.read_meta_properties().expect("none"), None);
    let properties = MetaProperties {
        cluster_id: Some("kVTQiJDNRlSb4ZNXo2IT5A".to_owned()),
        node_id: BrokerId(3),
        directory_id: Some(DirectoryId(Uuid([9; 16]))),
        has_joined: true,
        handover: None,
    };
    dir.write_meta_properties(&properties).expect("written");
    fs.crash();
    assert_eq!(directory(&fs).read_meta_properties().expect("read"), Some(properties));

    put(&fs, "/data/meta.properties", b"#\n#Thu Jan 01 00:00:00 UTC 2026\nversion=0\nbroker.id=4\ncluster.id = abc\n");
    let old = directory(&fs).read_meta_properties().expect("read").expect("there");
    assert_eq!((old.cluster_id.as_deref(), old.node_id, old.directory_id), (Some("abc"), BrokerId(4), None));
    put(&fs, "/data/meta.properties", b"version=1\r\nnode.id=4\r\nunknown.key=x\r\ncluster.id=abc\r\n");
    let newer = directory(&fs).read_meta_properties().expect("read").expect("there");
    assert_eq!((newer.cluster_id.as_deref(), newer.node_id, newer.has_joined), (Some("abc"), BrokerId(4), false));
}

#[test]
fn meta_properties_keep_version_0_until_there_is_an_id() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    put(&fs, "/data/meta.properties", b"version=0\nbroker.id=4\n");
    let mut oldest = dir.read_meta_properties().expect("read").expect("there");
    let nothing_else = MetaProperties {
        cluster_id: None,
        node_id: BrokerId(4),
        directory_id: None,
        has_joined: false,
        handover: None,
    };
    assert_eq!(oldest, nothing_else);
    dir.write_meta_properties(&oldest).expect("written");
    assert_eq!(dir.read_meta_properties().expect("read"), Some(oldest.clone()), "what was read comes back");
    oldest.directory_id = Some(DirectoryId(Uuid([9; 16])));
    dir.write_meta_properties(&oldest).expect("written");
    assert_eq!(dir.read_meta_properties().expect("read"), Some(oldest));
    let mut text = [0; 20];
    let file = fs.open(Path::new("/data/meta.properties"), OpenMode::Read).expect("there");
    file.read_at(&mut text, 0).expect("read");
    assert_eq!(&text, b"version=1\nnode.id=4\n");
}

#[test]
fn a_corrupt_meta_properties_is_an_error() {
    let fs = MemoryFs::new();
    drop(directory(&fs));
    let whole = "version=1\ncluster.id=kVTQiJDNRlSb4ZNXo2IT5A\nnode.id=3\ndirectory.id=nv4hwGjJTYmYJDFa9B9SFw\n";
    let zero = "version=1\ncluster.id=a\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAA\n".to_owned();
    let mut broken: Vec<Vec<u8>> = [
        "cluster.id=a\nnode.id=1\n",
        "version=2\ncluster.id=a\nnode.id=1\n",
        "version=1\nnode.id=1\n",
        // Both are invalid, as in Kafka: version 0 names the node's id `broker.id`, and version 1 names it `node.id`.
        "version=0\nnode.id=1\n",
        "version=1\ncluster.id=a\nbroker.id=1\n",
        "version=1\ncluster.id=a\nnode.id=-1\n",
        "version=1\ncluster.id=a\nnode.id=x\n",
        "version=1\ncluster.id=a\nnode.id=1\ndirectory.id=?\n",
        "version=1\ncluster.id=a\nnode.id=1\nhalf a line\n",
        &zero,
    ]
    .map(|text| text.as_bytes().to_vec())
    .into();
    broken.extend([vec![0; 90], vec![0xff; 10], Vec::new()]);
    // Also test a valid file that is truncated at each position before the value of `node.id`.
    broken.extend((0..whole.find("3\n").expect("there")).map(|length| whole.as_bytes()[..length].to_vec()));
    for bytes in broken {
        put(&fs, "/data/meta.properties", &bytes);
        let error = directory(&fs).read_meta_properties().expect_err(&String::from_utf8_lossy(&bytes)).to_string();
        assert!(error.contains("meta.properties") && !error.contains('\n'), "{error}");
    }
}

#[test]
fn a_clean_shutdown_marker_is_valid_for_one_start() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    assert_eq!(dir.take_clean_shutdown().expect("none"), None);
    let mark = CleanShutdown { broker_epoch: BrokerEpoch(77) };
    dir.mark_clean_shutdown(mark).expect("marked");
    fs.crash();
    let dir = directory(&fs);
    assert_eq!(dir.take_clean_shutdown().expect("taken"), Some(mark));
    fs.crash();
    assert_eq!(directory(&fs).take_clean_shutdown().expect("gone"), None);
    for (kafkas, epoch) in
        [(&b"{ \"version\" : 0, \"brokerEpoch\" : 12 }"[..], 12), (b"", -1), (b"{\"version\":0}", -1)]
    {
        put(&fs, "/data/.kafka_cleanshutdown", kafkas);
        let taken = directory(&fs).take_clean_shutdown().expect("taken");
        assert_eq!(taken, Some(CleanShutdown { broker_epoch: BrokerEpoch(epoch) }));
    }
}

#[test]
fn partitions_are_found_by_their_names() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    make_log(&fs, &dir, "orders", 0, TOPIC_ID);
    make_log(&fs, &dir, "with-dash.and_more", 12, TOPIC_ID);
    let others = ["__cluster_metadata-0", "orders-x", "orders", "orders-0.abc-stray", "or ders-1", "orders-1-future"];
    for other in others {
        fs.create_directories(&Path::new("/data").join(other)).expect("made");
    }
    put(&fs, "/data/file-0", b"no directory");
    let found = dir.partitions().expect("listed");
    let names: Vec<(&str, i32, Option<TopicId>)> =
        found.iter().map(|p| (p.topic.as_str(), p.partition, p.topic_id)).collect();
    assert_eq!(names, [("orders", 0, Some(TOPIC_ID)), ("with-dash.and_more", 12, Some(TOPIC_ID))]);
    assert_eq!(found[1].path, dir.partition_path("with-dash.and_more", 12));
}

#[test]
fn deletion_is_atomic_and_continues_after_a_crash() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let mut log = make_log(&fs, &dir, "a", 0, TOPIC_ID);
    log.append_as_leader(super::rig::batch(3, 0), LeaderEpoch(0), NOW).expect("appended");
    log.close(NOW).expect("closed");
    make_log(&fs, &dir, "a", 1, TOPIC_ID);
    let offsets = BTreeMap::from([(partition("a", 0), 5), (partition("a", 1), 7)]);
    dir.write_recovery_points(&offsets).expect("written");
    let retired = dir.retire_partitions(&[dir.partition_path("a", 0)]).expect("retired").remove(0);
    assert_eq!(retired, Path::new("/data/a-0.07070707070707070707070707070707-delete"));
    assert_eq!(dir.read_recovery_points().expect("read"), BTreeMap::from([(partition("a", 1), 7)]));
    let names: Vec<String> = dir.partitions().expect("listed").into_iter().map(|p| p.topic).collect();
    assert_eq!(names, ["a"]);
    fs.crash();
    let dir = directory(&fs);
    assert_eq!(dir.retired_partitions().expect("listed"), std::slice::from_ref(&retired));
    // With a limit of 1, each call of `remove_retired` removes one file. The call that removes the last file also
    // removes the directory and returns true.
    let files = fs.list(&retired).expect("listed").len();
    assert!(files > 1, "{files}");
    for left in (0..files).rev() {
        assert_eq!(dir.remove_retired(&retired, 1).expect("removed"), left == 0);
    }
    assert!(!fs.exists(&retired).expect("looked at"));
    assert!(dir.remove_retired(&retired, 1).expect("it is gone"), "to remove it again is no error");
    assert!(dir.retired_partitions().expect("listed").is_empty());
    assert_eq!(dir.partitions().expect("listed").len(), 1);
}

#[test]
fn renamed_directories_get_unused_names() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let mut strays = Vec::new();
    for _ in 0..3 {
        make_log(&fs, &dir, "a", 0, TOPIC_ID);
        strays.push(dir.set_strays_aside(&[dir.partition_path("a", 0)]).expect("set aside").remove(0));
    }
    strays.dedup();
    assert_eq!(strays.len(), 3, "{strays:?}");
    assert!(strays.iter().all(|stray| stray.to_str().is_some_and(|name| name.ends_with("-stray"))), "{strays:?}");
    fs.crash();
    let dir = directory(&fs);
    assert!(strays.iter().all(|stray| fs.exists(stray).expect("looked at")));
    assert!(dir.partitions().expect("listed").is_empty() && dir.retired_partitions().expect("listed").is_empty());
}

#[test]
fn the_longest_topic_name_can_be_deleted() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let topic = "x".repeat(249);
    make_log(&fs, &dir, &topic, 3, TOPIC_ID);
    let retired = dir.retire_partitions(&[dir.partition_path(&topic, 3)]).expect("retired").remove(0);
    assert_eq!(retired.file_name().map(|name| name.len()), Some(255));
    assert!(dir.partitions().expect("listed").is_empty());
}

#[test]
fn a_recreated_topic_is_not_confused_with_the_old_one() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    make_log(&fs, &dir, "t", 0, TOPIC_ID);
    let config = LogConfig::default();
    let other = TopicId(Uuid([8; 16]));
    let path = dir.partition_path("t", 0);
    let error =
        Log::open(Arc::new(fs.clone()), path.clone(), other, config.clone(), true, 0, NOW).expect_err("another");
    assert!(
        matches!(&error, LogError::TopicIdMismatch { expected, found, .. } if *expected == other && *found == TOPIC_ID)
    );
    let (log, _) = Log::open(Arc::new(fs.clone()), path, TopicId::ZERO, config, true, 0, NOW).expect("adopted");
    assert_eq!(log.topic_id(), TOPIC_ID);
    // Recreate the topic under the same name. The old topic's recovery point must not apply to the new log.
    dir.retire_partitions(&[dir.partition_path("t", 0)]).expect("retired").remove(0);
    make_log(&fs, &dir, "t", 0, other);
    fs.kill();
    let path = dir.partition_path("t", 0);
    let (log, _) = Log::open(Arc::new(fs.clone()), path, other, LogConfig::default(), false, 900, NOW).expect("opened");
    assert_eq!(log.log_end_offset(), 0);
}

#[test]
fn an_invalid_topic_id_is_reported() {
    let fs = MemoryFs::new();
    fs.create_directories(Path::new("/data")).expect("made");
    open(&fs, &LogConfig::default(), true, 0).expect("a new log");
    for broken in ["version: 1\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n", "version: 0\n", "version: 0\ntopic_id: x\n"] {
        put(&fs, "/data/t-0/partition.metadata", broken.as_bytes());
        let error = open(&fs, &LogConfig::default(), true, 0).expect_err(broken);
        assert!(error.to_string().contains("partition.metadata"), "{error}");
    }
    // A power cut may leave an unsynced `partition.metadata` empty or filled with zeros. Such a file is treated as
    // having no topic id.
    for lost in ["", "\0\0\0"] {
        put(&fs, "/data/t-0/partition.metadata", lost.as_bytes());
        let (log, _) = open(&fs, &LogConfig::default(), true, 0).expect("adopted");
        assert_eq!(log.topic_id(), TOPIC_ID);
    }
}

#[test]
fn one_sync_of_the_volume_flushes_many_logs() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let mut logs: Vec<Log> = (0..20).map(|i| make_log(&fs, &dir, "many", i, TOPIC_ID)).collect();
    for round in 0..3 {
        for log in &mut logs {
            log.append_as_leader(super::rig::batch(3, round), LeaderEpoch(round as i32), NOW).expect("appended");
        }
        let tickets: Vec<_> = logs.iter_mut().map(|log| log.begin_flush().expect("something to flush")).collect();
        dir.sync_tickets(&tickets.iter().collect::<Vec<_>>()).expect("synced");
        for (log, ticket) in logs.iter_mut().zip(tickets) {
            assert_eq!(log.complete_flush(ticket).expect("completed"), 3 * (round + 1));
            assert!(log.begin_flush().is_none());
        }
    }
    fs.crash();
    let dir = directory(&fs);
    for found in dir.partitions().expect("listed") {
        let fs: Arc<dyn FileSystem> = Arc::new(fs.clone());
        let (log, recovery) = Log::open(fs, found.path, TOPIC_ID, LogConfig::default(), false, 9, NOW).expect("opened");
        assert_eq!((log.log_end_offset(), recovery.truncated_bytes), (9, 0));
        assert_eq!(log.end_offset_for(LeaderEpoch(1)), Some((LeaderEpoch(1), 6)));
    }
}

/// Creates `count` logs with three records each, and begins a flush of each log.
fn unflushed(fs: &MemoryFs, dir: &LogDirectory, count: i32) -> (Vec<Log>, Vec<FlushTicket>) {
    let mut logs: Vec<Log> = (0..count).map(|i| make_log(fs, dir, "many", i, TOPIC_ID)).collect();
    for log in &mut logs {
        log.append_as_leader(super::rig::batch(3, 0), LeaderEpoch(0), NOW).expect("appended");
    }
    let tickets = logs.iter_mut().map(|log| log.begin_flush().expect("something to flush")).collect();
    (logs, tickets)
}

/// Simulates a power cut, reopens the logs and returns their end offsets.
fn ends_after_crash(fs: &MemoryFs) -> Vec<Offset> {
    fs.crash();
    let opened = |found: PartitionDirectory| {
        let fs: Arc<dyn FileSystem> = Arc::new(fs.clone());
        Log::open(fs, found.path, TOPIC_ID, LogConfig::default(), false, 0, NOW).expect("opened").0
    };
    directory(fs).partitions().expect("listed").into_iter().map(opened).map(|log| log.log_end_offset()).collect()
}

/// Many logs are flushed with one sync of the whole volume. That sync fails if the write-back of any file has failed,
/// even another program's file. Each log must then fsync its own files, and succeed if they are unaffected.
#[test]
fn a_failed_write_back_of_another_program_affects_no_log() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let (mut logs, tickets) = unflushed(&fs, &dir, 20);
    put(&fs, "/data/others", b"somebody else's");
    fs.fail_write_back(Path::new("/data/others")).expect("it is there");
    dir.sync_tickets(&tickets.iter().collect::<Vec<_>>()).expect("the logs are synced");
    for (log, ticket) in logs.iter_mut().zip(tickets) {
        assert_eq!(log.complete_flush(ticket).expect("completed"), 3);
    }
    assert_eq!(ends_after_crash(&fs), [3; 20]);
}

#[test]
fn a_failed_write_back_affects_only_its_log() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let (mut logs, tickets) = unflushed(&fs, &dir, 20);
    fs.fail_write_back(Path::new("/data/many-7/00000000000000000000.log")).expect("it is there");
    let on_progress = AtomicUsize::new(0);
    dir.begin_syncs(&tickets.iter().collect::<Vec<_>>(), &|| {
        on_progress.fetch_add(1, Ordering::Relaxed);
    });
    assert!(on_progress.into_inner() > 20, "each sync must report progress");
    for (i, (log, ticket)) in logs.iter_mut().zip(tickets).enumerate() {
        assert_eq!(ticket.sync().is_err(), i == 7, "the ticket remembers: a second sync would succeed");
        assert_eq!(log.complete_flush(ticket).is_err(), i == 7);
        assert_eq!(log.offline_error().is_some(), i == 7);
    }
    let ends = ends_after_crash(&fs);
    assert_eq!(ends.iter().filter(|end| **end == 3).count(), 19, "{ends:?}");
}

#[test]
fn a_volume_sync_does_not_hide_an_earlier_failed_sync() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let (mut logs, tickets) = unflushed(&fs, &dir, 2);
    let concurrent = logs[0].begin_flush().expect("something to flush");
    fs.inject(FaultPlan { target: FaultTarget::Sync, skip: 0, fault: Fault::Error(std::io::ErrorKind::Other) });
    assert!(concurrent.sync().is_err());
    assert!(dir.sync_tickets(&tickets.iter().collect::<Vec<_>>()).is_err());
    let flushed: Vec<_> = logs.iter_mut().zip(tickets).map(|(log, ticket)| log.complete_flush(ticket).ok()).collect();
    assert_eq!(flushed, [None, Some(3)]);
}

/// `begin_syncs` writes the deferred appends of several logs, and each log is synced afterwards. If a log's write fails
/// in the first step, its sync must report that error.
#[test]
fn a_started_flush_keeps_its_write_errors() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let mut logs: Vec<Log> = (0..2).map(|i| make_log(&fs, &dir, "begun", i, TOPIC_ID)).collect();
    for log in &mut logs {
        log.defer_writes(true);
        log.append_as_leader(super::rig::batch(1000, 0), LeaderEpoch(0), NOW).expect("appended");
    }
    let tickets: Vec<_> = logs.iter_mut().map(|log| log.begin_flush().expect("something to flush")).collect();
    let fault = Fault::Error(std::io::ErrorKind::StorageFull);
    fs.inject(FaultPlan { target: FaultTarget::Write, skip: 0, fault });
    dir.begin_syncs(&tickets.iter().collect::<Vec<_>>(), &|| ());
    let written = |i: usize| {
        let path = format!("/data/begun-{i}/00000000000000000000.log");
        fs.open(Path::new(&path), OpenMode::Read).expect("opened").length().expect("known")
    };
    assert_eq!(written(0), 0, "there was no room for the first");
    assert!(written(1) > 0, "the second is written before the first is synced");
    let outcomes: Vec<bool> = tickets.iter().map(|ticket| ticket.sync().is_ok()).collect();
    assert_eq!(outcomes, [false, true], "the first has failed, though there is room again");
    for (log, ticket) in logs.iter_mut().zip(tickets) {
        let _outcome = log.complete_flush(ticket);
        assert_eq!(log.flush(NOW).expect("another flush finds room"), 1000);
    }
}

/// If one log has no disk space for its deferred appends, the other logs in the same flush are still flushed.
#[test]
fn a_full_disk_for_one_log_does_not_block_the_flush_of_others() {
    let fs = MemoryFs::new();
    let dir = directory(&fs);
    let mut logs: Vec<Log> = (0..3).map(|i| make_log(&fs, &dir, "many", i, TOPIC_ID)).collect();
    for log in &mut logs {
        log.defer_writes(true);
        log.append_as_leader(super::rig::batch(1000, 0), LeaderEpoch(0), NOW).expect("appended");
        assert_eq!(log.written_offset(), 0, "it waits for its flush");
    }
    let tickets: Vec<_> = logs.iter_mut().map(|log| log.begin_flush().expect("something to flush")).collect();
    let fault = Fault::Error(std::io::ErrorKind::StorageFull);
    fs.inject(FaultPlan { target: FaultTarget::Write, skip: 0, fault });
    assert!(dir.sync_tickets(&tickets.iter().collect::<Vec<_>>()).is_err());
    let outcomes: Vec<_> = logs.iter_mut().zip(tickets).map(|(log, ticket)| log.complete_flush(ticket)).collect();
    assert!(outcomes[0].as_ref().is_err_and(LogError::is_out_of_space), "{outcomes:?}");
    assert!(outcomes[1..].iter().all(|flushed| matches!(flushed, Ok(1000))), "{outcomes:?}");
    assert!(logs.iter().all(|log| log.offline_error().is_none()));
    assert_eq!(logs[0].flush(NOW).expect("there is room again"), 1000);
    fs.crash();
    let dir = directory(&fs);
    for found in dir.partitions().expect("listed") {
        let fs: Arc<dyn FileSystem> = Arc::new(fs.clone());
        let (log, _) = Log::open(fs, found.path, TOPIC_ID, LogConfig::default(), false, 1000, NOW).expect("opened");
        assert_eq!(log.log_end_offset(), 1000);
    }
}

#[test]
fn a_kill_never_leaves_the_recovery_point_of_a_kept_replica() {
    let at = raftsman_types::TopicIdPartition { topic_id: TOPIC_ID, partition: 0 };
    let kept = KeptPartition { at, deleted_at: NOW, log_start_offset: 0, high_watermark: 0, log_end_offset: 0 };
    for skip in 0..30 {
        let fs = MemoryFs::new();
        let dir = directory(&fs);
        drop(make_log(&fs, &dir, "t", 0, TOPIC_ID));
        dir.write_recovery_points(&[(partition("t", 0), 5)].into()).expect("written");
        fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::Error(std::io::ErrorKind::Other) });
        let is_kept = dir.keep_partitions(&[(partition("t", 0), kept)]).is_ok();
        assert_eq!(fs.disarm(), !is_kept);
        fs.kill();
        let dir = directory(&fs);
        let looks_lost = dir.partitions().unwrap().is_empty() && !dir.read_recovery_points().unwrap().is_empty();
        assert!(!looks_lost, "after {skip} changes");
    }
}

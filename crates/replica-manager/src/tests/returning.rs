//! Tests a replica of a compacted topic that comes back after the other replicas have compacted their logs.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_metadata::ConfigResource;
use raftsman_records::{BatchBuilder, Compression, end_transaction_marker, split_batches};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::cluster::{AT, Cluster, await_condition, ids, now_ms};
use crate::integrity::quarantine::expiry::review_quarantine;
use crate::partition::Partition;
use crate::{Acks, AppendOrigin};

/// Starts three brokers whose compaction removes tombstones and transaction markers as early as possible.
fn compacted() -> Cluster {
    let cluster = Cluster::configured(3, 2, |config| {
        config.cleaner.backoff = Duration::from_millis(5);
        config.checkpoint_interval = Duration::from_millis(10);
    });
    let settings = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ];
    cluster.controller.change(|image| {
        let settings = settings.map(|(key, value)| (key.into(), value.into()));
        image.configs.insert(ConfigResource::topic("orders"), Arc::new(settings.into()));
    });
    cluster
}

fn replica(cluster: &Cluster, id: i32) -> Arc<Partition> {
    cluster.manager(id).partition(AT).expect("a replica")
}

/// Commits a batch whose timestamp is late enough to roll a new segment. Returns the batch's offset.
fn write(cluster: &Cluster, batch: impl FnOnce(i64) -> Bytes) -> i64 {
    let partition = cluster.controller.partition();
    let leader = partition.leader.expect("a leader").0;
    let batch = batch(1_000 * (cluster.state(leader).log_end_offset + 1));
    let origin = AppendOrigin::Coordinator(partition.leader_epoch);
    let appended = cluster.manager(leader).append(AT, batch, Acks::All, origin).unwrap();
    cluster.committed(leader, appended, Duration::from_secs(20)).unwrap();
    appended.base_offset
}

/// Writes a record. If `producer` is set, the record is part of that producer's transaction.
fn put(cluster: &Cluster, producer: Option<i64>, key: &str, value: Option<&str>) -> i64 {
    let mut builder = BatchBuilder::new(Compression::None);
    if let Some(id) = producer {
        builder = builder.producer(ProducerId(id), ProducerEpoch(0), 0).transactional(true);
    }
    write(cluster, |timestamp| {
        builder.append(timestamp, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
        builder.build(0, LeaderEpoch::NONE)
    })
}

/// Runs several rounds of compaction on `brokers`. Removing a transaction's records and then its marker takes more than
/// one round.
fn compact(cluster: &Cluster, brokers: &[i32]) {
    for _ in 0..4 {
        let upto = put(cluster, None, "filler", Some(""));
        for id in brokers {
            let replica = replica(cluster, *id);
            await_condition("the log is compacted", || replica.checkpoint().unwrap().compacted_upto >= upto);
        }
    }
}

/// Returns a replica's records as text, without the filler records that `compact` writes.
fn kept(cluster: &Cluster, id: i32) -> Vec<String> {
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    let mut kept = Vec::new();
    for chunk in replica(cluster, id).stored_batches() {
        for batch in split_batches(chunk, false).map(Result::unwrap) {
            kept.extend(batch.records().map(Result::unwrap).map(|record| match (&record.key, &record.value) {
                _ if batch.is_control() => "marker".to_owned(),
                (Some(key), Some(value)) => format!("{}={}", text(key), text(value)),
                _ => "tombstone".to_owned(),
            }));
        }
    }
    kept.retain(|record| record != "filler=");
    kept
}

/// Stops broker 3 while its log has a live key and two open transactions. Then deletes the key and ends both
/// transactions.
fn leave_early(cluster: &mut Cluster) {
    put(cluster, None, "deleted", Some("old"));
    put(cluster, Some(1), "aborted", Some("old"));
    put(cluster, Some(2), "committed", Some("old"));
    stop(cluster, 3);
    put(cluster, None, "deleted", None);
    for (id, commit) in [(1, false), (2, true)] {
        write(cluster, |timestamp| end_transaction_marker(ProducerId(id), ProducerEpoch(1), commit, 0, timestamp));
    }
    put(cluster, None, "committed", Some("new"));
}

fn join(cluster: &mut Cluster, id: i32) {
    cluster.boot(id);
    await_condition("the broker is in sync", || cluster.controller.partition().isr.contains(&BrokerId(id)));
}

fn come_back(cluster: &mut Cluster) {
    join(cluster, 3);
    await_condition("the old segments are removed", || quarantined(cluster, 3, "").is_empty());
}

fn quarantined(cluster: &Cluster, id: i32, kind: &str) -> Vec<PathBuf> {
    let paths = cluster.manager(id).repair_status().quarantine.into_iter().map(|entry| entry.path);
    paths.filter(|path| path.to_string_lossy().contains(kind)).collect()
}

fn stop(cluster: &mut Cluster, id: i32) {
    let end = cluster.state(id).log_end_offset;
    await_condition("the broker knows what is committed", || cluster.state(id).high_watermark >= end);
    cluster.stop(id);
    cluster.controller.fence(&[id]);
}

fn assign(cluster: &Cluster, brokers: &[i32]) {
    cluster.controller.change_partition(|partition| {
        (partition.replicas, partition.directories) = (ids(brokers), vec![DirectoryId::ZERO; brokers.len()]);
    });
}

/// Restarts broker 2 with a new copy of broker 1's log, without the batches in `gap`, and elects it.
fn lead_with_new_copy(cluster: &mut Cluster, gap: Range<Offset>) {
    let stored = replica(cluster, 1).stored_batches().concat();
    let batches = split_batches(stored.into(), false).map(Result::unwrap);
    assert!(replica(cluster, 2).repair().withdraw());
    replica(cluster, 2).with_open_log(|log| {
        log.reset_to(0).unwrap();
        for batch in batches.filter(|batch| !gap.contains(&batch.base_offset())) {
            log.append_as_follower(batch.into_bytes(), WallTime(now_ms())).unwrap();
        }
    });
    cluster.stop(2);
    cluster.boot(2);
    cluster.controller.elect(2, &[1, 2]);
}

#[test]
fn tombstones_and_markers_stay_until_every_replica_has_them() {
    let mut cluster = compacted();
    leave_early(&mut cluster);
    compact(&cluster, &[1, 2]);
    for id in [1, 2] {
        assert_eq!(kept(&cluster, id), ["tombstone", "marker", "marker", "committed=new"], "broker {id}");
    }
    cluster.controller.elect(2, &[1, 2]);
    come_back(&mut cluster);
    assert_eq!(replica(&cluster, 3).cuts(), 0, "it continues its log");
    compact(&cluster, &[1, 2, 3]);
    for id in [1, 2, 3] {
        assert_eq!(kept(&cluster, id), ["committed=new"], "broker {id}");
    }
}

#[test]
fn a_broker_that_was_no_replica_meanwhile_copies_the_log_again() {
    let mut cluster = compacted();
    leave_early(&mut cluster);
    assign(&cluster, &[1, 2]);
    compact(&cluster, &[1]);
    assert_eq!(kept(&cluster, 1), ["committed=new"]);
    assign(&cluster, &[1, 2, 3]);
    come_back(&mut cluster);
    assert_eq!(kept(&cluster, 3), ["committed=new"]);
}

#[test]
fn a_leader_that_received_a_compacted_log_has_an_old_replica_copy_it_again() {
    let mut cluster = compacted();
    leave_early(&mut cluster);
    assign(&cluster, &[1, 2]);
    compact(&cluster, &[1]);
    lead_with_new_copy(&mut cluster, 0..0);
    assign(&cluster, &[1, 2, 3]);
    come_back(&mut cluster);
    assert_eq!(kept(&cluster, 3), ["committed=new"]);
}

#[test]
fn a_restart_of_the_leader_raises_no_alarm() {
    let mut cluster = compacted();
    put(&cluster, None, "key", Some("stays"));
    stop(&mut cluster, 3);
    compact(&cluster, &[2]);
    stop(&mut cluster, 2);
    join(&mut cluster, 2);
    cluster.controller.elect(2, &[1, 2]);
    come_back(&mut cluster);
    assert_eq!(kept(&cluster, 3), ["key=stays"]);
}

/// Kafka and releases before 0.4.0 leave such gaps.
#[test]
fn a_gap_between_two_epochs_is_no_truncation() {
    let mut cluster = compacted();
    let epoch = cluster.controller.partition().leader_epoch;
    put(&cluster, None, "key", Some("stays"));
    let value = put(&cluster, None, "deleted", Some("old"));
    put(&cluster, None, "deleted", None);
    stop(&mut cluster, 3);
    cluster.controller.elect(1, &[1, 2]);
    let epoch_end = put(&cluster, None, "filler", Some(""));
    lead_with_new_copy(&mut cluster, value..epoch_end);
    assert_eq!(replica(&cluster, 2).offset_for_leader_epoch(None, epoch).unwrap(), Some((epoch, epoch_end)));
    join(&mut cluster, 3);
    review_quarantine(&cluster.manager(3).inner);
    assert_eq!(quarantined(&cluster, 3, "truncated").len(), 0, "no loss is reported");
    assert_eq!(quarantined(&cluster, 3, "replaced").len(), 1, "but the logs could not be compared");
    assert_eq!(kept(&cluster, 3), ["key=stays"]);
}

#[test]
fn a_follower_gets_compacted_values_back_if_their_successors_are_lost() {
    let mut cluster = compacted();
    put(&cluster, None, "other", Some("stays"));
    put(&cluster, None, "key", Some("old"));
    put(&cluster, None, "last", Some("stays"));
    stop(&mut cluster, 3);
    put(&cluster, None, "key", Some("lost"));
    compact(&cluster, &[2]);
    stop(&mut cluster, 2);
    cluster.kill(1);
    cluster.boot(3);
    cluster.controller.elect(3, &[3]);
    join(&mut cluster, 2);
    assert_eq!(kept(&cluster, 2), ["other=stays", "key=old", "last=stays"]);
    assert_eq!(quarantined(&cluster, 2, "truncated").len(), 1);
}

/// Stops broker 2 as a crash right after a compaction does, and lets broker 3 win an unclean election.
fn crash_and_lose_the_election(cluster: &mut Cluster) {
    let directory = replica(cluster, 2).path().parent().expect("a log directory").to_owned();
    stop(cluster, 2);
    for checkpoint in ["replication-offset-checkpoint", "cleaner-offset-checkpoint"] {
        std::fs::remove_file(directory.join(checkpoint)).unwrap();
    }
    cluster.kill(1);
    cluster.boot(3);
    cluster.controller.elect(3, &[3]);
    join(cluster, 2);
}

#[test]
fn a_follower_with_old_checkpoints_gets_compacted_values_back() {
    let mut cluster = compacted();
    put(&cluster, None, "key", Some("old"));
    put(&cluster, None, "last", Some("stays"));
    stop(&mut cluster, 3);
    put(&cluster, None, "key", Some("lost"));
    compact(&cluster, &[2]);
    crash_and_lose_the_election(&mut cluster);
    assert_eq!(kept(&cluster, 2), ["key=old", "last=stays"]);
}

#[test]
fn a_follower_with_old_checkpoints_gets_records_back_if_their_abort_marker_is_lost() {
    let mut cluster = compacted();
    put(&cluster, Some(1), "key", Some("open"));
    put(&cluster, None, "last", Some("stays"));
    stop(&mut cluster, 3);
    write(&cluster, |timestamp| end_transaction_marker(ProducerId(1), ProducerEpoch(1), false, 0, timestamp));
    await_condition("the aborted record is removed", || kept(&cluster, 2) == ["last=stays", "marker"]);
    crash_and_lose_the_election(&mut cluster);
    assert_eq!(kept(&cluster, 2), ["key=open", "last=stays"]);
}

#[test]
fn a_follower_that_copies_the_log_again_can_still_repair_the_leader() {
    let mut cluster = compacted();
    stop(&mut cluster, 2);
    put(&cluster, None, "key", Some("precious"));
    put(&cluster, None, "other", Some("stays"));
    stop(&mut cluster, 3);
    assign(&cluster, &[1]);
    put(&cluster, None, "deleted", None);
    compact(&cluster, &[1]);
    let segment = replica(&cluster, 1).path().join(format!("{:020}.log", 0));
    let mut bytes = std::fs::read(&segment).unwrap();
    let position = bytes.windows(8).position(|it| it == b"precious").unwrap();
    bytes[position] ^= 1;
    std::fs::write(segment, bytes).unwrap();
    assign(&cluster, &[1, 3]);
    come_back(&mut cluster);
    assert_eq!(kept(&cluster, 3), ["key=precious", "other=stays"]);
}

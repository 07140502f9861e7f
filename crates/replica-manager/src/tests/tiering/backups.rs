use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{MetadataRecord, RemoteLog, RemoteLogUse};
use raftsman_tiering::{Destination, ObjectPrefix, StoredLog};
use raftsman_types::LeaderEpoch;

use super::{AT, FailingBucket, TIERED, Tiering, await_condition};
use crate::{RemoteConfig, ReplicaRole};

const COMPACTED: [(&str, &str); 1] = [("cleanup.policy", "compact")];

fn with_backups(remote: &mut RemoteConfig) {
    remote.backup_interval = Some(Duration::from_millis(20));
}

/// Starts a new cluster whose partition is restored from the backup of `from`, as `raftsman restore` would do.
fn restore(from: Tiering, usage: RemoteLogUse, settings: &[(&str, &str)]) -> Tiering {
    let Tiering { mut cluster, bucket, leader } = from;
    cluster.kill(leader);
    let log = RemoteLog { version: 1, usage, ..(*cluster.controller.image().remote_logs[&AT]).clone() };
    let mut restored = Tiering::with(2, &[], Arc::<FailingBucket>::default(), with_backups);
    restored
        .controller
        .change_partition(|partition| (partition.leader, partition.leader_epoch) = (None, LeaderEpoch(10)));
    let to =
        Destination { bucket: &*restored.bucket, prefix: ObjectPrefix::new("test", AT), present: &Default::default() };
    let stored = restored.block_on(1, StoredLog::open(&bucket.memory, to.prefix.clone(), &log)).unwrap();
    restored.block_on(1, stored.verify(Some(&to), async |_| ())).unwrap();
    restored.set(settings);
    restored
        .controller
        .change(|image| image.replay_record(&MetadataRecord::SetRemoteLog { at: AT, log: Some(log.into()) }));
    restored.elect(1, &[1]);
    await_condition("it leads", || restored.state(1).role == ReplicaRole::Leader);
    await_condition("the follower is in sync", || restored.controller.partition().isr.len() == 2);
    restored.elect(2, &[1, 2]);
    restored
}

#[test]
fn a_backup_has_the_stable_records_and_is_not_served() {
    let tiering = Tiering::with(1, &[("retention.ms", "-1")], Arc::default(), with_backups);
    tiering.write(&[1, 2, 3]);
    tiering.write_in_transaction(7, 0, 4);
    assert_eq!(tiering.delete_before(1), Ok(1));
    await_condition("the backup is made", || (tiering.remote().start, tiering.remote().end) == (1, 3));
    assert_eq!([-2, -5, -6].map(|at| tiering.list(at).unwrap()), [1, -1, -1]);
    let restored = restore(tiering, RemoteLogUse::Tiered, &TIERED[..2]);
    restored.write(&[5]);
    assert_eq!((restored.list(-2), restored.list(-1), restored.read(1)), (Ok(1), Ok(4), vec![2, 3, 5]));
}

#[test]
fn failing_uploads_are_reported_until_one_succeeds() {
    for (settings, kind) in [(&TIERED[1..2], "backup-failing"), (&TIERED[..], "tiering-failing")] {
        let tiering = Tiering::with(1, settings, Arc::default(), with_backups);
        tiering.fail(Some(""));
        tiering.write(&[1]);
        let reported = || crate::tests::conditions::reported(tiering.manager(1));
        let is_failing = |line: String| line.starts_with(kind) && line.ends_with("(orders-0): the test says so");
        await_condition("the failure is reported", || is_failing(reported()));
        tiering.fail(None);
        await_condition("the condition clears", || reported().is_empty());
    }
}

#[test]
fn the_only_replica_is_repaired_from_its_backup() {
    let tiering = Tiering::with(1, &[("retention.ms", "-1")], Arc::default(), with_backups);
    for (sequence, value) in [(0, 1111), (1, 2222), (2, 3333)] {
        tiering.write_in_transaction(7, sequence, value);
    }
    tiering.end_transaction(7, true);
    await_condition("the backup is made", || tiering.remote().end == 4);
    let replica = tiering.manager(1).partition(AT).unwrap();
    replica.sync_files();
    // The record to corrupt is in segment 1 if the log was rolled after the first record, and otherwise in segment 0.
    let segments = [1, 0].map(|base| tiering.path(1).join(format!("orders-0/{base:020}.log")));
    crate::tests::repair::corrupt_text(segments.iter().find(|path| path.exists()).unwrap(), "2222");
    tiering.fail(Some(""));
    replica.report_corruption(1, "the test says so");
    let status = || tiering.manager(1).repair_status();
    await_condition("the repair waits", || status().findings[0].message.contains("object storage may have"));
    tiering.fail(None);
    await_condition("the segment is repaired", || status().repaired == 1);
    assert_eq!(tiering.read(0), [1111, 2222, 3333]);
}

#[test]
fn a_transaction_that_continues_beyond_the_backup_is_aborted() {
    for (usage, settings) in [(RemoteLogUse::Restoring, &COMPACTED[..]), (RemoteLogUse::Tiered, &TIERED[..2])] {
        let tiering = Tiering::with(1, settings, Arc::default(), with_backups);
        tiering.write_in_transaction(8, 0, 1);
        tiering.end_transaction(8, true);
        for (producer, sequence, value) in [(7, 0, 2), (8, 1, 3), (9, 0, 4), (8, 2, 5)] {
            tiering.write_in_transaction(producer, sequence, value);
        }
        tiering.end_transaction(7, false);
        tiering.end_transaction(8, true);
        await_condition("the backup ends before the markers", || tiering.remote().end == 4);
        let restored = restore(tiering, usage, settings);
        restored.write(&[6]);
        assert_eq!(restored.read(0), [1, 6]);
    }
}

/// The log is compacted while object storage is down. The next backup must copy the compacted log despite its offset
/// gaps (compare KAFKA-15388).
#[test]
#[ignore = "slow"]
fn what_compaction_has_touched_before_it_was_copied_is_copied_whole() {
    let tiering = Tiering::with(
        1,
        &[COMPACTED[0], ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")],
        Arc::default(),
        with_backups,
    );
    tiering.write(&[1]);
    await_condition("the backup is made", || tiering.remote().end == 1);
    tiering.fail(Some(""));
    tiering.write(&[2]);
    tiering.write(&[3]);
    let is_clean = || tiering.manager(1).partition(AT).unwrap().compactor().dirty_ratio().is_none();
    await_condition("the log is compacted", || tiering.read(0) == [3] && is_clean());
    let failed = || tiering.manager(1).metrics().failed_copies.get();
    let before = failed();
    await_condition("a round that began earlier has ended", || failed() > before);
    tiering.fail(None);
    await_condition("the backup is made again", || tiering.remote().end == 3);
    let restored = restore(tiering, RemoteLogUse::Tiered, &TIERED[..2]);
    assert_eq!((restored.read(0), restored.read(1)), (vec![3], vec![3]));
}

#[test]
fn a_backup_follows_the_log_after_an_unclean_election() {
    let mut tiering = Tiering::with(2, &[("retention.ms", "-1")], Arc::default(), with_backups);
    tiering.write(&[1]);
    tiering.stop(2);
    tiering.controller.fence(&[2]);
    tiering.write(&[2, 3]);
    await_condition("the backup is made", || tiering.remote().end == 3);
    tiering.kill(1);
    tiering.elect(2, &[2]);
    tiering.fail(Some(""));
    tiering.boot(2);
    tiering.write(&[7, 8, 9]);
    tiering.fail(None);
    await_condition("the backup is made again", || tiering.remote().end == 4);
    tiering.await_no_garbage();
    assert_eq!(restore(tiering, RemoteLogUse::Tiered, &TIERED[..2]).read(0), [1, 7, 8, 9]);
}

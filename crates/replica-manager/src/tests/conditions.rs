//! The conditions that need time to pass, on a simulated clock. Others are checked by the tests of their faults.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use raftsman_conditions::Subject;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_metadata::{ConfigResource, MetadataRecord, RecoveryState};
use raftsman_types::{TopicPartition, WallTime};

use super::cluster::AT;
use super::moving_directories::broker::Broker;
use crate::ReplicaManager;
use crate::conditions::retries::{CHANGE_ISR, OPEN_FILE, READ_REMOTE};
use crate::disk::removals::Removal;
use crate::disk::watch::FlushKind;

/// A line `KIND: MESSAGE` for each of the broker's conditions.
pub(super) fn reported(manager: &ReplicaManager) -> String {
    let all = [manager.conditions(), manager.log_conditions(), manager.hung_disks(Duration::MAX, false)].concat();
    Vec::from_iter(all.iter().map(|it| format!("{}: {}", it.kind.name, it.message))).join("\n")
}

fn after(broker: &Broker, seconds: u64) -> String {
    broker.clock.0.fetch_add(1000 * seconds, Ordering::Relaxed);
    reported(broker.replicas.manager())
}

#[test]
fn a_hung_sync_is_reported_without_heartbeats() {
    let broker = Broker::start();
    let manager = broker.replicas.manager();
    let disk = &manager.inner.directories[0].disk;
    disk.on_flush_start(FlushKind::Segments, manager.core().now());
    assert_eq!(after(&broker, 9), "");
    assert_eq!(after(&broker, 1), "disk-hung: the disk with /a of node 1 has not responded for 10 s");
    disk.on_flush_end(FlushKind::Segments, manager.core().now());
    assert_eq!(after(&broker, 0), "");
}

#[test]
fn retried_operations_are_reported_only_while_they_keep_failing() {
    let partition = Subject::Partition(TopicPartition { topic: "orders".into(), partition: AT.partition });
    for (operation, subject, kind) in [
        (&OPEN_FILE, Subject::Node, "log-files-exhausted"),
        (&CHANGE_ISR, Subject::Node, "isr-unconfirmed"),
        (&READ_REMOTE, partition, "remote-reads-failing"),
    ] {
        let broker = Broker::start();
        let core = broker.replicas.manager().core();
        let fail_for = |seconds| {
            core.failed(operation, subject.clone(), &"why");
            after(&broker, seconds)
        };
        assert_eq!([fail_for(4), fail_for(6)], ["", ""]);
        fail_for(5);
        assert!(fail_for(1).starts_with(kind), "{operation:?}");
        assert_eq!(after(&broker, 9), "");
    }
}

#[test]
fn settings_that_stop_retention_or_tiering_are_reported_until_they_are_removed() {
    for (key, value, kind) in
        [("retention.ms", "soon", "retention-failing"), ("remote.storage.enable", "true", "tiering-failing")]
    {
        let mut broker = Broker::start();
        for (value, expected) in [(Some(value), kind), (None, "")] {
            let resource = ConfigResource::topic("orders");
            let record = MetadataRecord::SetConfig { resource, key: key.into(), value: value.map(Into::into) };
            broker.change(|image| image.replay_record(&record));
            assert_eq!(after(&broker, 0).split(':').next(), Some(expected));
        }
    }
}

#[test]
fn a_hung_read_is_reported_but_is_no_stall() {
    let broker = Broker::start();
    let manager = broker.replicas.manager();
    let directory = &manager.inner.directories[0];
    let reading = directory.disk.begin_read(manager.core().now());
    assert_eq!(after(&broker, 19), "");
    assert_eq!(after(&broker, 1), "disk-hung: the disk with /a of node 1 has not responded for 20 s");
    assert!(!directory.disk.is_stalled(manager.core().now(), &directory.path));
    assert!(!directory.disk.is_hung(manager.core().now(), Duration::ZERO));
    drop(reading);
    assert_eq!(after(&broker, 0), "");
}

#[test]
fn a_failed_removal_is_reported_until_a_retry_succeeds() {
    let mut broker = Broker::start();
    broker.produce("a");
    for (key, value) in [("file.delete.delay.ms", "3600000"), ("retention.bytes", "0")] {
        let resource = ConfigResource::topic("orders");
        let record = MetadataRecord::SetConfig { resource, key: key.into(), value: Some(value.into()) };
        broker.change(|image| image.replay_record(&record));
    }
    let replica = broker.replicas.manager().partition(AT).unwrap();
    replica.apply_retention();
    let deleted = || broker.fs.list_matching(Path::new("/a/orders-0"), |name| name.ends_with(".deleted")).unwrap();
    assert!(!deleted().is_empty());
    let fault = Fault::ErrorFromHere(ErrorKind::PermissionDenied);
    broker.fs.inject(FaultPlan { target: FaultTarget::Write, skip: 0, fault });
    replica.remove_files_due_by(WallTime(i64::MAX));
    broker.replicas.remove_files();
    for _ in 0..3 {
        assert!(after(&broker, 500).starts_with("retention-failing: node 1 cannot remove deleted segments"));
        broker.replicas.remove_files();
    }
    broker.fs.disarm();
    after(&broker, 5);
    broker.replicas.remove_files();
    assert_eq!((deleted().len(), after(&broker, 0).as_str()), (0, ""));
}

#[test]
fn blocked_housekeeping_is_reported() {
    let mut broker = Broker::start();
    let core = Arc::clone(broker.replicas.manager().core());
    *core.housekeeping_progress.lock() = Some(core.now());
    assert_eq!(after(&broker, 59), "");
    assert!(after(&broker, 1).starts_with("retention-failing: retention and checkpoints on node 1 have been blocked"));
    broker.replicas.run_housekeeping();
    assert_eq!(after(&broker, 60), "");
}

#[test]
fn a_blocked_removal_is_reported() {
    let mut broker = Broker::start();
    // Write the first checkpoint, so that the removal is the next change of the disk.
    assert_eq!(after(&broker, 10), "");
    broker.settle();
    broker.settle();
    let (manager, clock) = (broker.replicas.manager().clone(), broker.clock.clone());
    let (sender, reports) = mpsc::channel();
    manager.inner.directories[0].removals.add(Removal::Directory("/a/gone-0.1-delete".into()), manager.core().now());
    broker.fs.create_directories(Path::new("/a/gone-0.1-delete")).unwrap();
    broker.fs.pause(0, move || {
        for seconds in [59, 1] {
            clock.0.fetch_add(1000 * seconds, Ordering::Relaxed);
            let blocked = manager.hung_disks(Duration::MAX, false);
            sender.send(Vec::from_iter(blocked.iter().map(|it| it.kind.name))).unwrap();
        }
    });
    broker.replicas.run_housekeeping();
    assert_eq!(Vec::from_iter(reports.try_iter()), [vec![], vec!["retention-failing"]]);
    assert_eq!(after(&broker, 60), "");
}

#[test]
fn an_unclean_election_is_reported_by_the_new_leader_for_an_hour() {
    let mut broker = Broker::start();
    broker.change_partition(|partition| {
        partition.leader_epoch = partition.leader_epoch.next();
        partition.recovery_state = RecoveryState::Recovering;
    });
    broker.change_partition(|partition| partition.recovery_state = RecoveryState::Recovered);
    let report = after(&broker, 3599);
    assert!(report.starts_with("records-lost: node 1 won an unclean election of 1 partition (orders-0)"), "{report}");
    assert_eq!(after(&broker, 1), "");
}

#[test]
fn replicas_that_are_set_aside_are_named_although_their_topics_are_unknown() {
    let broker = Broker::start();
    let manager = broker.replicas.manager();
    for path in ["/a/old-orders-0", "/a/old-orders-1"] {
        broker.fs.create_directories(Path::new(path)).unwrap();
        assert!(manager.inner.directories[0].set_aside(manager.core(), &[path.into()], "why"));
    }
    let replicas = "its replicas of 2 partitions (old-orders-0, old-orders-1)";
    assert_eq!(after(&broker, 0), format!("replicas-lost: node 1 has renamed {replicas} to *-stray: why"));
    assert_eq!(&*manager.conditions()[0].topics[0], "old-orders");
}

//! The conditions that need time to pass, on a simulated clock. Others are checked by the tests of their faults.

use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_metadata::{ConfigResource, MetadataRecord};

use super::cluster::AT;
use super::moving_directories::broker::Broker;
use crate::ReplicaManager;
use crate::disk::watch::FlushKind;
use crate::troubles::Trouble;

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
    for (trouble, at, kind) in [
        (Trouble::OutOfFiles, None, "log-files-exhausted"),
        (Trouble::IsrChangeFailed, None, "isr-unconfirmed"),
        (Trouble::RemoteReadFailed, Some(AT), "remote-reads-failing"),
    ] {
        let broker = Broker::start();
        let core = broker.replicas.manager().core();
        let fail_for = |seconds| {
            core.troubles.record(core.now(), trouble, at, "why".to_owned());
            after(&broker, seconds)
        };
        assert_eq!([fail_for(4), fail_for(6)], ["", ""]);
        fail_for(5);
        assert!(fail_for(1).starts_with(kind), "{trouble:?}");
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

//! Disks, corruption, backups and object storage.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_client::{Producer, ProducerOptions};
use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{ClusterOptions, Need, execute, require};

use super::applications::TOPIC;
use super::oracle::Effect::{Outage, Risk, Warning};
use super::oracle::{Oracle, options};
use crate::cluster::full_disk::SmallDisk;
use crate::links::rig::record;

fn with_faulty_disks(nodes: usize, settings: &[(&str, &str)]) -> Oracle {
    Oracle::start(&ClusterOptions { has_faulty_disks: true, ..options(nodes, settings) })
}

#[test]
fn a_hung_disk_of_the_only_node() {
    let oracle = with_faulty_disks(1, &[]);
    oracle.cluster.disks[0].add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::All));
    oracle.expect(Outage, "disk-hung");
    oracle.cluster.disks[0].repair();
    oracle.expect_recovery();
}

#[test]
fn a_hung_disk_of_one_node_of_three() {
    let oracle = with_faulty_disks(3, &[]);
    oracle.cluster.disks[2].add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Logs));
    oracle.expect_with(Risk, "disk-hung", &["under-replicated"]);
    oracle.cluster.disks[2].repair();
    oracle.expect_recovery();
}

#[test]
#[ignore = "long: the brokers stay fenced for half a minute after the repair"]
fn hung_disks_of_two_nodes_of_three() {
    let oracle = with_faulty_disks(3, &[]);
    let hung = &oracle.cluster.disks[1..];
    hung.iter().for_each(|disk| disk.add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::All)));
    oracle.expect(Outage, "disk-hung");
    hung.iter().for_each(|disk| disk.repair());
    oracle.expect_recovery();
}

#[test]
fn a_hung_metadata_disk() {
    let oracle = with_faulty_disks(3, &[]);
    oracle.cluster.disks[2].add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Metadata));
    oracle.cluster.tools().create_topic("written-meanwhile", 1, 3);
    oracle.expect(Risk, "disk-hung");
    oracle.cluster.disks[2].repair();
    oracle.expect_recovery();
}

#[test]
fn a_slow_disk() {
    let oracle = with_faulty_disks(3, &[("broker.demotion.threshold.ms", "400")]);
    oracle.cluster.disks[2].add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::Logs, Duration::from_millis(700)));
    oracle.expect(Risk, "demoted");
    oracle.cluster.disks[2].repair();
    oracle.expect_recovery();
}

#[test]
#[ignore = "needs root"]
fn a_full_disk() {
    require(&[Need::Root]);
    let directory = tempfile::tempdir().unwrap();
    let disk = SmallDisk::mount(directory.path(), 64);
    let oracle = Oracle::start(&options(1, &[("log.dirs", &directory.path().join("data").display().to_string())]));
    disk.fill(2 << 20);
    oracle.expect(Outage, "full");
    disk.free_space();
    oracle.expect_recovery();
}

#[test]
fn a_failed_log_directory() {
    let mut oracle = Oracle::prepare(&options(3, &[]));
    let [good, failed] = ["good", "failed"].map(|name| oracle.node(3).directory().join(name));
    oracle.node(3).set("log.dirs", &format!("{},{}", good.display(), failed.display()));
    oracle.launch();
    unmount(&failed);
    oracle.expect_with(Risk, "failed", &["under-replicated"]);
    oracle.restart(3, |_| mount(&failed));
    oracle.expect_recovery();
}

#[test]
fn corrupt_records_without_an_intact_copy() {
    const VICTIM: &str = "the corrupt record";
    let mut oracle = Oracle::start(&options(1, &[]));
    oracle.stop_applications();
    let write =
        async |client| Producer::new(client, ProducerOptions::default()).send(record(TOPIC, 0, VICTIM)).await?.await;
    let offset = oracle.admin().call(write).unwrap().offset.unwrap();
    // A starting node reads only the last batches.
    oracle.admin().write(TOPIC, &vec!["x".repeat(5_000); 10].join(" "));
    oracle.restart(1, |node| {
        let segment = node.data().join(format!("{TOPIC}-0/{:020}.log", 0));
        let mut bytes = fs::read(&segment).unwrap();
        let position = bytes.windows(VICTIM.len()).position(|window| window == VICTIM.as_bytes()).unwrap();
        bytes[position] ^= 1;
        fs::write(&segment, bytes).unwrap();
    });
    oracle.start_applications();
    oracle.expect(Outage, "unrecoverable");
    oracle.run(&format!("skip-corrupt --topic {TOPIC} --partition 0 --offsets {offset}-{offset}"));
    oracle.expect_recovery();
}

#[test]
fn deletion_that_is_suspended_after_a_restore_of_old_metadata() {
    let mut oracle = Oracle::start(&options(1, &[]));
    let (metadata, backup) =
        (oracle.node(1).data().join("__cluster_metadata-0"), oracle.node(1).directory().join("old"));
    oracle.restart(1, |_| execute(Command::new("cp").arg("-a").arg(&metadata).arg(&backup)).unwrap());
    oracle.run(&format!("kafka-configs --alter --topic {TOPIC} --add-config retention.ms=-1"));
    oracle.expect_no_findings(1);
    oracle.restart(1, |_| {
        fs::remove_dir_all(&metadata).unwrap();
        fs::rename(&backup, &metadata).unwrap();
    });
    oracle.expect(Risk, "deletion");
    oracle.run("resume-deletion");
    oracle.expect_recovery();
}

#[test]
fn failing_backups() {
    let (oracle, volume) = with_bucket(&[("backup.interval.ms", "500")]);
    unmount(&volume);
    oracle.expect(Warning, "backup-failing");
    mount(&volume);
    oracle.expect_recovery();
}

#[test]
fn unreachable_object_storage_of_a_tiered_topic() {
    let (oracle, volume) = with_bucket(&[("remote.log.manager.task.interval.ms", "200")]);
    oracle
        .run(&format!("kafka-configs --alter --topic {TOPIC} --add-config remote.storage.enable=true,segment.ms=500"));
    unmount(&volume);
    oracle.expect(Warning, "tiering-failing");
    mount(&volume);
    oracle.expect_recovery();
}

/// One node, and the volume that has its bucket.
fn with_bucket(settings: &[(&str, &str)]) -> (Oracle, PathBuf) {
    let mut oracle = Oracle::prepare(&options(1, settings));
    let volume = oracle.node(1).directory().join("volume");
    fs::create_dir_all(volume.join("bucket")).expect("a directory can be made");
    oracle.node(1).set("remote.log.storage.system.enable", "true");
    oracle.node(1).set("remote.storage.url", &format!("file://{}/bucket", volume.display()));
    oracle.launch();
    (oracle, volume)
}

/// An unmounted volume leaves an empty directory.
fn unmount(volume: &Path) {
    fs::rename(volume, volume.with_extension("unmounted")).expect("the directory exists");
    fs::create_dir_all(volume).expect("a directory can be made");
}

fn mount(volume: &Path) {
    fs::rename(volume, volume.with_extension("hidden")).expect("the directory exists");
    fs::rename(volume.with_extension("unmounted"), volume).expect("the volume exists");
}

#[test]
#[ignore = "needs root"]
fn a_disk_without_free_inodes() {
    require(&[Need::Root]);
    let mut oracle = Oracle::prepare(&options(1, &[]));
    let disk = SmallDisk::mount(&oracle.node(1).data(), 2_000);
    oracle.launch();
    // The next write needs a new segment.
    oracle.run(&format!("kafka-configs --alter --topic {TOPIC} --add-config segment.ms=100"));
    disk.exhaust_inodes(true);
    oracle.expect(Outage, "full");
    assert!(oracle.check(&[]).to_string().contains("inodes"));
    disk.exhaust_inodes(false);
    oracle.expect_recovery();
}

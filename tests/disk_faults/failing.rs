use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::power::{DiskFormat, LoopDisks};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, require, wait_until};
use rustix::io::Errno;

use super::loaded_cluster::{LoadedCluster, TOPIC};

#[test]
fn a_failing_flush_takes_the_leadership_away_until_the_node_restarts() {
    loses_its_directory(DiskFault::Failing(DiskCall::Flush, DiskFiles::Logs, Errno::IO));
}

#[test]
fn a_failing_write_takes_the_leadership_away_until_the_node_restarts() {
    loses_its_directory(DiskFault::Failing(DiskCall::Write, DiskFiles::Logs, Errno::IO));
}

#[test]
fn an_idle_node_notices_that_its_log_directories_disappear() {
    let settings = [("replica.high.watermark.checkpoint.interval.ms", "100")];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &settings));
    let [metadata, first, second] = ["metadata", "first", "second"].map(|name| cluster.node(1).directory().join(name));
    cluster.node(1).set("metadata.log.dir", &metadata.display().to_string());
    cluster.node(1).set("log.dirs", &format!("{},{}", first.display(), second.display()));
    cluster.start_nodes();
    cluster.tools().run("health", &[]).expect("both directories work");
    // A write that is under way would fail with another message. These files are the last of the first checkpoints.
    let is_idle = || ["", "-copy"].iter().all(|end| first.join(format!("raftsman-metadata-position{end}")).exists());
    wait_until("the node is idle", WAIT_TIMEOUT, is_idle);

    // An unmounted disk leaves an empty directory.
    std::fs::rename(&first, first.with_extension("away")).expect("the directory exists");
    std::fs::create_dir(&first).expect("the name is free");
    cluster.node(1).wait_for_line(&["the log directory is offline", "has disappeared", "first"]);
    assert!(cluster.tools().run("health", &[]).is_err(), "a directory is offline");

    std::fs::rename(&second, second.with_extension("away")).expect("the directory exists");
    assert_eq!(cluster.node(1).wait_for_exit(WAIT_TIMEOUT).code(), Some(1), "it has no other directory");
}

fn loses_its_directory(fault: DiskFault) {
    let mut loaded = LoadedCluster::start(|_| {});
    let leader = loaded.tools.leader(TOPIC, 0);
    loaded.disk(leader).add_fault(fault);
    loaded.wait_until_relieved(leader);
    // A disk that works again does not prove that earlier writes are durable.
    loaded.disk(leader).repair();
    loaded.wait_for_acks();
    let partitions = loaded.tools.describe(TOPIC).expect("the cluster answers");
    assert!(partitions.iter().any(|p| p.isr.len() < 3), "the directory is offline until the node restarts");
    // Partitions of new topics that this node would lead are led by others.
    loaded.create_topic("made-meanwhile");
    loaded.tools.wait_for_partitions("other leaders", "made-meanwhile", |p| p.leader.is_some_and(|id| id != leader));
    loaded.cluster.node(leader).wait_for_line(&["the log directory is offline"]);

    assert_eq!(loaded.cluster.node(leader).wait_for_exit(WAIT_TIMEOUT).code(), Some(1), "it has no other directory");
    loaded.cluster.node(leader).start();
    println!("{fault:?}: a partition waited for {:?} at the most", loaded.finish());
}

/// The disk has the partitions' logs and the metadata log. Clients continue with other nodes.
#[test]
#[ignore = "needs root"]
fn a_node_that_failed_on_a_full_disk_starts_again_once_there_is_space() {
    require(&[Need::Root]);
    let loop_disks = LoopDisks::new();
    let disk = loop_disks.disk("small", DiskFormat::Ext4, 64 << 20);
    let node = 1;
    let mut loaded = LoadedCluster::start(|cluster| {
        cluster.node(node).set("log.dirs", &disk.path().join("data").display().to_string());
    });
    let ballast = disk.path().join("ballast");
    fill(&ballast);
    loaded.wait_until_relieved_by_new_topics(node);
    loaded.wait_for_acks();

    std::fs::remove_file(&ballast).expect("the ballast can be removed");
    loaded.cluster.node(node).restart();
    println!("a full disk: a partition waited for {:?} at the most", loaded.finish());
}

/// The follower must leave the ISR before `replica.lag.time.max.ms`, which is an hour here.
#[test]
#[ignore = "needs root"]
fn a_follower_with_a_full_disk_leaves_the_isr_at_once_and_returns_automatically() {
    require(&[Need::Root]);
    let loop_disks = LoopDisks::new();
    let disk = loop_disks.disk("small", DiskFormat::Ext4, 64 << 20);
    let small = 1;
    let mut loaded = LoadedCluster::start(|cluster| {
        for node in &mut cluster.nodes {
            node.set("replica.lag.time.max.ms", "3600000");
            // The free space is checked at the same interval.
            node.set("replica.high.watermark.checkpoint.interval.ms", "500");
        }
        let node = cluster.node(small);
        let metadata = node.directory().join("metadata").display().to_string();
        node.set("metadata.log.dir", &metadata);
        node.set("log.dirs", &disk.path().join("data").display().to_string());
    });
    let ballast = disk.path().join("ballast");
    fill_but_for(&ballast, 1 << 20);
    loaded.tools.wait_for_partitions("the follower to leave the ISR", TOPIC, |p| {
        p.leader.is_some_and(|leader| leader == small || !p.isr.contains(&small))
    });
    loaded.wait_for_acks();

    std::fs::remove_file(&ballast).expect("the ballast can be removed");
    loaded.tools.wait_until_in_sync(TOPIC, 3);
    loaded.wait_for_acks();
    assert!(!loaded.cluster.node(small).output().contains("is offline"), "nothing failed");
    println!("a follower without room: a partition waited for {:?} at the most", loaded.finish());
}

/// Creates a file that fills its file system up to `left_bytes`.
fn fill_but_for(path: &std::path::Path, left_bytes: u64) {
    let file = std::fs::File::create(path).expect("a file can be made");
    let space = rustix::fs::fstatvfs(&file).expect("a file system can be asked");
    let length = space.f_bavail * space.f_frsize - left_bytes;
    rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), 0, length).expect("there is room");
}

/// Writes to a file until its file system is full.
fn fill(path: &std::path::Path) {
    use std::io::Write;
    let mut file = std::fs::File::create(path).expect("a file can be made");
    let block = vec![b'x'; 64 << 10];
    let error = loop {
        if let Err(error) = file.write_all(&block).and_then(|()| file.sync_data()) {
            break error;
        }
    };
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
}

//! The cluster's processes, disks and clocks, and the faults that affect them.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftsman_log::sim::Feature;
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, try_wait_until, wait_until};
use raftsman_types::TopicPartition;
use rustix::process::Signal;
use tempfile::TempDir;

use super::plan::{DISKS, NODES, Operation};
use super::steps::{Absence, Fault, Outage, Stop};
use crate::cluster::full_disk::SmallDisk;

/// Long enough for a node to notice a shifted clock or a full disk, and to copy missing replicas.
pub const FAULT_DURATION: Duration = Duration::from_millis(1500);
/// How much longer a fault lasts if the actions are not done. They may be blocked by the fault.
const FAULT_EXTENSION: Duration = Duration::from_secs(2);

const SETTINGS: &[(&str, &str)] = &[
    // Destructive defaults, which every topic overrides.
    ("log.retention.ms", "1"),
    ("log.retention.bytes", "1"),
    // Whatever may be removed is removed soon.
    ("log.retention.check.interval.ms", "100"),
    ("log.cleaner.backoff.ms", "100"),
    ("log.cleaner.threads", "3"),
    ("log.cleaner.min.cleanable.ratio", "0.01"),
    ("log.cleaner.delete.retention.ms", "1000"),
    ("log.segment.delete.delay.ms", "100"),
    ("replica.high.watermark.checkpoint.interval.ms", "100"),
    ("remote.log.storage.system.enable", "true"),
    ("remote.log.manager.task.interval.ms", "100"),
    ("remote.delete.delay.ms", "15000"),
    ("backup.interval.ms", "500"),
    ("link.sync.interval.ms", "500"),
    // Longer than any clock jump.
    ("deleted.topic.retention.ms", "172800000"),
    ("transaction.max.timeout.ms", "172800000"),
    ("broker.session.timeout.ms", "4000"),
    ("leader.imbalance.check.interval.seconds", "1"),
    ("log.cleaner.dedupe.buffer.size", "4194304"),
    ("log.journal.bytes", "4194304"),
    ("auto.create.topics.enable", "false"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];

pub struct Machines {
    pub cluster: ProcessCluster,
    /// A single node at the other end of cluster links.
    pub standby: Option<ProcessCluster>,
    /// By node and disk. Empty unless disks are to fill up.
    small_disks: Vec<[SmallDisk; 2]>,
    /// Contains the disks, the metadata directories and the bucket.
    pub directory: TempDir,
    /// The replicas that faults have affected since the last step.
    pub effects: Vec<(TopicPartition, Feature)>,
}

pub fn log_directory(directory: &Path, node: i32, disk: usize) -> PathBuf {
    mount_point(directory, node, disk).join("data")
}

pub fn bucket_url(directory: &Path) -> String {
    format!("file://{}/bucket", directory.display())
}

fn mount_point(directory: &Path, node: i32, disk: usize) -> PathBuf {
    directory.join(format!("disk-{node}-{disk}"))
}

pub fn metadata_directory(directory: &Path, node: i32) -> PathBuf {
    directory.join(format!("metadata-{node}"))
}

impl Machines {
    pub fn start(default_policy: &str, operations: &[Operation]) -> Machines {
        let directory = tempfile::tempdir().expect("a temporary folder can be made");
        fs::create_dir(directory.path().join("bucket")).expect("a folder can be made");
        let has_clocks = operations.contains(&Operation::ClockJump);
        let options =
            ClusterOptions { has_clocks, ends_with_thread: true, ..ClusterOptions::new(NODES.len(), SETTINGS) };
        let mount = |node| DISKS.map(|disk| SmallDisk::mount(&mount_point(directory.path(), node, disk), 64));
        let small_disks = if operations.contains(&Operation::FullDisk) { NODES.map(mount).into() } else { Vec::new() };
        let has_links = operations.iter().any(|it| matches!(it, Operation::LinkPromote | Operation::LinkFailover));
        let standby = has_links.then(|| {
            let local = Vec::from_iter(
                SETTINGS.iter().copied().filter(|(key, _)| !key.starts_with("remote.") && !key.starts_with("backup.")),
            );
            ProcessCluster::start(&ClusterOptions { ends_with_thread: true, ..ClusterOptions::new(1, &local) })
        });
        let cluster = ProcessCluster::prepare(&options);
        let mut machines = Machines { cluster, standby, small_disks, directory, effects: Vec::new() };
        for id in NODES {
            machines.list_disks(id, &DISKS);
            let (node, directory) = (machines.cluster.node(id), machines.directory.path());
            node.set("metadata.log.dir", &metadata_directory(directory, id).display().to_string());
            node.set("remote.storage.url", &bucket_url(directory));
            node.set("log.cleanup.policy", default_policy);
        }
        machines.cluster.start_nodes();
        machines
    }

    /// The part of a fault that comes before the step's actions.
    pub fn begin(&mut self, fault: &Fault) {
        match *fault {
            Fault::RestoreSnapshot { node, stop, outage: Some(Outage::Staggered), .. } => {
                self.stop_other_voter(node, stop);
            }
            Fault::Restart { .. }
            | Fault::Snapshot { .. }
            | Fault::RestoreSnapshot { .. }
            | Fault::LostTail { .. }
            | Fault::LostHead { .. }
            | Fault::ReplaceDisk { .. }
            | Fault::AllDisksLost => {}
            Fault::EmptyStart { node, directories, stop } => self.start_empty(node, directories, stop),
            Fault::Down { node, stop } | Fault::Away { node, stop, .. } => self.stop(&[node], stop),
            Fault::MissingDisk { node, disk, absence, stop } => {
                self.stop(&[node], stop);
                let path = log_directory(self.directory.path(), node, disk);
                fs::rename(&path, path.with_extension("away")).expect("the directory can be renamed");
                match absence {
                    Absence::Unlisted => self.list_disks(node, &[1 - disk]),
                    Absence::Unreadable => fs::write(&path, "").expect("a file can be written"),
                    Absence::Unmounted => fs::create_dir(&path).expect("a folder can be made"),
                }
                self.cluster.start_nodes();
            }
            Fault::FullDisk { node, disk } => self.small_disks[node as usize - 1][disk].fill(1 << 20),
            Fault::ClockJump { ref nodes, hours } => self.shift_clocks(nodes, hours),
        }
    }

    /// Lets a fault last while the actions run, and repairs it.
    pub fn end(&mut self, fault: &Fault, are_actions_done: impl Fn() -> bool) {
        match fault {
            Fault::AllDisksLost | Fault::Snapshot { .. } => {}
            Fault::Restart { after_ms, .. } => std::thread::sleep(Duration::from_millis(*after_ms)),
            Fault::RestoreSnapshot { .. }
            | Fault::LostTail { .. }
            | Fault::LostHead { .. }
            | Fault::ReplaceDisk { .. }
            | Fault::Away { .. } => wait_until("the actions", WAIT_TIMEOUT, are_actions_done),
            _ => {
                std::thread::sleep(FAULT_DURATION);
                let _ = try_wait_until("the actions", FAULT_EXTENSION, are_actions_done);
            }
        }
        match *fault {
            Fault::Down { .. } | Fault::AllDisksLost => {}
            Fault::Restart { ref nodes, stop, .. } => self.stop(nodes, stop),
            Fault::MissingDisk { node, disk, absence, stop } => {
                self.stop(&[node], stop);
                let path = log_directory(self.directory.path(), node, disk);
                match absence {
                    Absence::Unlisted => self.list_disks(node, &DISKS),
                    Absence::Unreadable => fs::remove_file(&path).expect("the file can be removed"),
                    Absence::Unmounted => fs::remove_dir_all(&path).expect("the folder can be removed"),
                }
                fs::rename(path.with_extension("away"), &path).expect("the directory can be renamed");
            }
            Fault::Snapshot { node, stop } => self.take_snapshot(node, stop),
            Fault::RestoreSnapshot { node, directories, stop, outage } => {
                self.restore_snapshot(node, directories, stop, outage);
            }
            Fault::LostTail { ref nodes, tail, percent, stop } => {
                self.stop(nodes, stop);
                self.cut_tails(nodes[0], tail, percent);
            }
            Fault::LostHead { node, topic, percent, stop } => {
                self.stop(&[node], stop);
                self.remove_oldest_segments(node, topic, percent);
            }
            Fault::ReplaceDisk { node, directories, stop } => {
                self.stop(&[node], stop);
                self.empty_directories(node, directories);
            }
            Fault::Away { leader, topic, replaces_disks, .. } => self.restart_leader(leader, topic, replaces_disks),
            Fault::EmptyStart { node, directories, stop } => self.return_directories(node, directories, stop),
            Fault::FullDisk { node, disk } => self.small_disks[node as usize - 1][disk].free_space(),
            Fault::ClockJump { ref nodes, .. } => self.shift_clocks(nodes, 0),
        }
        self.cluster.start_nodes();
    }

    /// Kills all nodes, and starts them as a new cluster with empty disks.
    pub fn replace_all_disks(&mut self) {
        self.cluster.kill_all_at_once();
        for node in NODES {
            let logs = DISKS.map(|disk| log_directory(self.directory.path(), node, disk));
            for path in logs.into_iter().chain([metadata_directory(self.directory.path(), node)]) {
                fs::remove_dir_all(path).expect("the directory can be removed");
            }
        }
        self.cluster.start_nodes();
    }

    pub fn stop(&mut self, nodes: &[i32], stop: Stop) {
        for node in nodes {
            assert!(self.cluster.node(*node).is_running(), "node {node} has ended by itself");
            self.cluster.node(*node).signal(if stop == Stop::Clean { Signal::TERM } else { Signal::KILL });
        }
        for node in nodes {
            self.cluster.node(*node).wait_for_exit(WAIT_TIMEOUT);
        }
    }

    fn list_disks(&mut self, node: i32, disks: &[usize]) {
        let paths = disks.iter().map(|disk| log_directory(self.directory.path(), node, *disk).display().to_string());
        self.cluster.node(node).set("log.dirs", &Vec::from_iter(paths).join(","));
    }

    fn shift_clocks(&self, nodes: &[i32], hours: i64) {
        nodes.iter().for_each(|node| self.cluster.clocks[*node as usize - 1].shift(hours * 3600));
    }
}

//! Faults after which a node runs with outdated, truncated or missing files.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_log::sim::Feature;
use raftsman_testkit::{Tools, WAIT_TIMEOUT, execute, try_wait_until, wait_until_some};
use raftsman_types::TopicPartition;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, waitid};

use super::machines::{FAULT_DURATION, Machines, log_directory, metadata_directory};
use super::plan::{DISKS, NODES, TOPICS};
use super::requests::Requests;
use super::steps::{Directories, Outage, Stop, Tail, Topic};

/// How long a restored node and one other node run without the third, unless they elect leaders sooner.
const PARTIAL_START: Duration = Duration::from_secs(4);

impl Machines {
    /// Copies a node's directories while the node is stopped, or without a `stop` while it is paused.
    pub fn take_snapshot(&mut self, node: i32, stop: Option<Stop>) {
        match stop {
            Some(stop) => self.stop(&[node], stop),
            None => self.pause(node),
        }
        for path in self.directories(node, Directories::All) {
            replace_by_copy(&self.snapshot_of(&path), &path);
        }
        if stop.is_none() {
            self.cluster.node(node).signal(Signal::CONT);
        }
    }

    /// Stops another node than `node`: the active controller if possible, because the others then
    /// continue in a term that the stopped one does not know.
    pub fn stop_other_voter(&mut self, node: i32, stop: Stop) {
        let tools = self.cluster.tools();
        let active = wait_until_some("an active controller", WAIT_TIMEOUT, || {
            tools.ask(async |client| client.describe_quorum().await).ok().map(|quorum| quorum.leader_id)
        });
        self.stop(&[if active == node { node % 3 + 1 } else { active }], stop);
    }

    /// Stops a node, or in an outage all nodes, and restores the node's snapshot. In an outage, the
    /// node then runs for a while with only one other node.
    pub fn restore_snapshot(&mut self, node: i32, directories: Directories, stop: Stop, outage: Option<Outage>) {
        let (running, stopped): (Vec<i32>, Vec<i32>) =
            NODES.into_iter().partition(|id| self.cluster.node(*id).process_id().is_some());
        self.stop(if outage.is_some() { &running } else { std::slice::from_ref(&node) }, stop);
        for path in self.directories(node, directories) {
            replace_by_copy(&path, &self.snapshot_of(&path));
        }
        if outage.is_none() {
            return;
        }
        let first = [node, stopped.first().copied().unwrap_or(node % 3 + 1)];
        first.into_iter().for_each(|id| self.cluster.node(id).start());
        let tools = Tools::at(self.cluster.access().at(self.cluster.node(node).client_address));
        let are_led = || {
            let described = tools.describe(TOPICS[0]);
            described.is_ok_and(|all| all.iter().all(|it| it.leader.is_some_and(|leader| first.contains(&leader))))
        };
        // Waiting for the third node is as correct as electing complete replicas.
        if try_wait_until("leaders", PARTIAL_START, are_led).is_ok() {
            std::thread::sleep(FAULT_DURATION);
        }
    }

    /// Truncates files of a stopped node to a percentage of their content.
    pub fn cut_tails(&mut self, node: i32, tail: Tail, percent: usize) {
        let disks = DISKS.map(|disk| log_directory(self.directory.path(), node, disk));
        let (directories, is_wanted): (Vec<PathBuf>, fn(&str) -> bool) = match tail {
            Tail::Journal => (disks.into(), |name| name.starts_with("raftsman-journal-")),
            Tail::Segment => {
                let replicas = disks.iter().flat_map(|disk| entries(disk)).filter(|path| path.is_dir());
                (replicas.collect(), |name| name.ends_with(".log"))
            }
        };
        for directory in directories {
            let mut files = entries(&directory);
            files.retain(|path| path.file_name().is_some_and(|name| is_wanted(&name.to_string_lossy())));
            // Journal files are preallocated with ones.
            let newest = files.iter().rev().find_map(|path| {
                Some((
                    path,
                    fs::read(path).expect("the file can be read").iter().rposition(|byte| !matches!(byte, 0 | 0xff))?,
                ))
            });
            if let Some((path, content)) = newest {
                let file = File::options().write(true).open(path).expect("the file can be opened");
                file.set_len((content * percent / 100) as u64).expect("the file can be truncated");
                println!("cut {} to {percent}% of {content} bytes", path.display());
                self.effects.extend(partition_of(&directory).map(|at| (at, Feature::Corruption)));
            }
        }
    }

    /// Removes all files of the oldest closed segments of a topic from a stopped node.
    pub fn remove_oldest_segments(&mut self, node: i32, topic: Topic, percent: usize) {
        for directory in self.directories(node, Directories::Disks).iter().flat_map(|disk| entries(disk)) {
            let Some(at) = partition_of(&directory).filter(|at| *at.topic == *topic) else { continue };
            let files = entries(&directory);
            let mut segments =
                Vec::from_iter(files.iter().filter(|path| path.extension().is_some_and(|it| it == "log")));
            segments.pop();
            for segment in &segments[..(segments.len() * percent).div_ceil(100)] {
                for path in files.iter().filter(|path| path.file_stem() == segment.file_stem()) {
                    fs::remove_file(path).expect("the file can be removed");
                }
                self.effects.push((at.clone(), Feature::Corruption));
            }
        }
    }

    /// Replaces directories of a stopped node with empty ones.
    pub fn empty_directories(&mut self, node: i32, directories: Directories) {
        for path in self.directories(node, directories) {
            let replicas = entries(&path).into_iter().filter_map(|directory| partition_of(&directory));
            self.effects.extend(replicas.map(|at| (at, Feature::ReplacedDisk)));
            fs::remove_dir_all(&path).expect("the directory can be removed");
            fs::create_dir(&path).expect("a directory can be made");
        }
    }

    /// Restarts the preferred leader of a topic's first partition, and waits until it leads again.
    pub fn restart_leader(&mut self, node: i32, topic: Topic, replaces_disks: bool) {
        self.stop(&[node], Stop::Clean);
        if replaces_disks {
            self.empty_directories(node, Directories::Disks);
        }
        self.cluster.node(node).start();
        let requests = Requests::new(self.cluster.access().at(self.cluster.node(node).client_address));
        requests.elect_preferred(&TopicPartition { topic: topic.into(), partition: 0 });
    }

    /// Restarts a node with empty mount points in place of its directories.
    pub fn start_empty(&mut self, node: i32, directories: Directories, stop: Stop) {
        self.stop(&[node], stop);
        for path in self.directories(node, directories) {
            fs::rename(&path, path.with_extension("away")).expect("the directory can be renamed");
            fs::create_dir(&path).expect("a directory can be made");
        }
        self.cluster.start_nodes();
    }

    /// Stops a node that [started empty](Machines::start_empty), and gives it its directories back.
    pub fn return_directories(&mut self, node: i32, directories: Directories, stop: Stop) {
        self.stop(&[node], stop);
        for path in self.directories(node, directories) {
            fs::remove_dir_all(&path).expect("the directory can be removed");
            fs::rename(path.with_extension("away"), &path).expect("the directory can be renamed");
        }
    }

    /// Returns when every thread has left its system call, so that a copy shows one moment.
    fn pause(&mut self, node: i32) {
        let node = self.cluster.node(node);
        node.signal(Signal::STOP);
        let process = node.process_id().and_then(|id| Pid::from_raw(id as i32)).expect("the node runs");
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(process), options).expect("a child can be waited for");
    }

    fn directories(&self, node: i32, which: Directories) -> Vec<PathBuf> {
        let disk = |disk| log_directory(self.directory.path(), node, disk);
        let metadata = metadata_directory(self.directory.path(), node);
        match which {
            Directories::All => DISKS.map(disk).into_iter().chain([metadata]).collect(),
            Directories::Disks => DISKS.map(disk).into(),
            Directories::Disk(index) => vec![disk(index)],
            Directories::Metadata => vec![metadata],
        }
    }

    /// The place of a directory's snapshot, which is not on a disk that may fill up.
    fn snapshot_of(&self, directory: &Path) -> PathBuf {
        let relative = directory.strip_prefix(self.directory.path()).expect("all directories are in one folder");
        self.directory.path().join("snapshots").join(relative)
    }
}

/// The partition of one of the test's topics whose current replica is in this directory.
fn partition_of(directory: &Path) -> Option<TopicPartition> {
    let (topic, index) =
        directory.file_name()?.to_str()?.split_once('-').filter(|(topic, _)| TOPICS.contains(topic))?;
    Some(TopicPartition { topic: topic.into(), partition: index.parse().ok()? })
}

fn replace_by_copy(target: &Path, source: &Path) {
    if target.exists() {
        fs::remove_dir_all(target).expect("the directory can be removed");
    }
    fs::create_dir_all(target).expect("a directory can be made");
    execute(Command::new("cp").arg("-a").arg(source.join(".")).arg(target)).expect("the directory can be copied");
}

/// The paths in a directory, ordered by name.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let listed = fs::read_dir(directory).expect("the directory can be listed");
    let mut paths = Vec::from_iter(listed.map(|entry| entry.expect("the directory can be listed").path()));
    paths.sort();
    paths
}

//! A cluster whose nodes run Apache Kafka or Raftsman in turns, with the same files.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftsman_testkit::{Need, ProcessCluster, ProcessNode, RunningCommand, apache_kafka_release, require, target};

use super::layout::{Layout, listener};

/// Seven JVMs share the cores with whatever else runs.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// SIGTERM, one node after the other from the highest id down.
    Stopped,
    /// SIGKILL, all nodes at once.
    Killed,
}

/// If the test fails, what the nodes printed is kept in its [`directory`].
pub struct Nodes {
    pub cluster: ProcessCluster,
    kafka: PathBuf,
    /// A lock that lets one such cluster run at a time.
    _turn: File,
}

/// The length and the time of the last change of each file.
pub type Files = BTreeMap<PathBuf, (u64, SystemTime)>;

/// The directory for the logs of the current test.
pub fn directory() -> PathBuf {
    target()
        .join("takeover")
        .join(std::thread::current().name().and_then(|name| name.rsplit(':').next()).unwrap_or("main"))
}

impl Nodes {
    pub fn prepare(layout: Layout) -> Nodes {
        require(&[Need::Jdk]);
        let kafka = apache_kafka_release(layout.release).expect("Kafka can be installed");
        if directory().exists() {
            std::fs::remove_dir_all(directory()).expect("the logs of the last run can be removed");
        }
        std::fs::create_dir_all(directory()).expect("a folder can be made");
        let turn = File::create(directory().with_file_name("lock")).expect("a file can be made");
        turn.lock().expect("a file can be locked");
        Nodes { cluster: layout.prepare(), kafka, _turn: turn }
    }

    /// The `bootstrap.servers` of the brokers' listeners with this name.
    pub fn servers(&self, name: &str) -> String {
        let addresses = self.cluster.nodes.iter().filter_map(|node| listener(node, name));
        addresses.map(|address| address.to_string()).collect::<Vec<_>>().join(",")
    }

    /// Starts Kafka on the nodes that do not run.
    pub fn start_kafka(&mut self) {
        self.start(Some(self.kafka.clone()));
    }

    /// Starts Raftsman on the nodes that do not run.
    pub fn start_raftsman(&mut self) {
        self.start(None);
    }

    fn start(&mut self, program: Option<PathBuf>) {
        for node in self.cluster.nodes.iter_mut().filter(|node| node.process_id().is_none()) {
            node.run_program(program.clone());
            node.start();
        }
    }

    /// Starts Kafka on a node that it must reject, and returns what it printed.
    pub fn start_kafka_expecting_failure(&mut self, id: i32) -> String {
        let node = self.cluster.node(id);
        node.run_program(Some(self.kafka.clone()));
        node.start_expecting_failure()
    }

    pub fn assert_all_run(&mut self) {
        self.cluster.nodes.iter_mut().for_each(|node| assert!(node.is_running(), "node {} has ended", node.id));
    }

    pub fn end(&mut self, end: End) {
        match end {
            End::Stopped => self.cluster.nodes.iter_mut().rev().for_each(stop),
            End::Killed => self.cluster.kill_all_at_once(),
        }
    }

    /// Runs `raftsman takeover FLAG FILE` for all nodes at once. Each must succeed.
    pub fn takeover(&self, flag: &str) {
        let start = |node: &ProcessNode| (node.id, run_with_file(&["takeover", flag], node));
        let mut commands: Vec<(i32, RunningCommand)> = self.cluster.nodes.iter().map(start).collect();
        for (id, command) in &mut commands {
            let status = command.wait(WAIT_TIMEOUT);
            assert!(status.success(), "takeover {flag} ended with {status} on node {id}");
        }
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if std::thread::panicking() {
            match self.cluster.keep_logs(&directory()) {
                Ok(()) => eprintln!("the logs are in {}", directory().display()),
                Err(error) => eprintln!("the logs cannot be kept: {error}"),
            }
        }
    }
}

/// Starts a `raftsman` command with a node's file as the last argument.
pub fn run_with_file(arguments: &[&str], node: &ProcessNode) -> RunningCommand {
    RunningCommand::start(arguments, |command| {
        command.arg(node.settings_file());
    })
}

pub fn stop(node: &mut ProcessNode) {
    let status = node.stop(WAIT_TIMEOUT).expect("the node runs");
    // A JVM that has handled SIGTERM exits with 143.
    let expected = if node.program().is_some() { 143 } else { 0 };
    assert_eq!(status.code(), Some(expected), "node {} stops cleanly", node.id);
}

/// All files in the nodes' log and metadata directories.
pub fn files(nodes: &[ProcessNode]) -> Files {
    let mut files = Files::new();
    for node in nodes {
        let directories = node.setting("log.dirs").into_iter().chain(node.setting("metadata.log.dir"));
        directories.flat_map(|list| list.split(',')).for_each(|directory| add_files(Path::new(directory), &mut files));
    }
    files
}

fn add_files(directory: &Path, files: &mut Files) {
    for entry in std::fs::read_dir(directory).expect("a folder can be read") {
        let path = entry.expect("a folder can be read").path();
        let metadata = path.metadata().expect("a file of a stopped node stays");
        if metadata.is_dir() {
            add_files(&path, files);
        } else {
            files.insert(path, (metadata.len(), metadata.modified().expect("files have times")));
        }
    }
}

//! Trials on one cluster of three nodes. The seed decides the choices, and the timing which files exist.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, target, try_wait_until, wait_until};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use super::files::{Fault, by_kind, inflict};
use super::operator::{Remedy, follow_remedy};
use super::workload::Workload;
use crate::chaos::campaign::number;

const SETTINGS: [(&str, &str); 10] = [
    ("log.repair.max.segments.per.day", "100000"),
    ("remote.log.storage.system.enable", "true"),
    ("remote.log.manager.task.interval.ms", "300"),
    ("log.retention.check.interval.ms", "500"),
    ("log.cleaner.backoff.ms", "500"),
    ("log.segment.delete.delay.ms", "500"),
    ("replica.high.watermark.checkpoint.interval.ms", "500"),
    ("auto.leader.rebalance.enable", "false"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];
/// Segments are chosen this many times as often as another kind of file.
const SEGMENT_WEIGHT: usize = 6;
/// More exits in one trial mean that a remedy does not work.
const MAX_EXITS: usize = 3;

/// The state of the node while its file is changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    Stopped,
    Killed,
}

struct Trials {
    workload: Workload,
    cluster: ProcessCluster,
    random: StdRng,
    /// The kind of file in each trial so far, and the greatest remedy that the trial needed.
    outcomes: Vec<(String, Remedy)>,
    /// The remedies of the current trial.
    remedies: Vec<Remedy>,
    _bucket: TempDir,
}

/// Follows the remedies of nodes that have exited.
fn operate(cluster: &mut ProcessCluster, remedies: &mut Vec<Remedy>) {
    remedies.extend(cluster.nodes.iter_mut().map(follow_remedy).filter(|remedy| *remedy != Remedy::None));
    assert!(remedies.len() <= MAX_EXITS, "the node keeps exiting");
}

impl Trials {
    fn start(seed: u64) -> Trials {
        eprintln!("RAFTSMAN_CORRUPTION_SEED={seed}");
        let bucket = tempfile::tempdir().expect("a temporary directory can be made");
        let mut options = ClusterOptions { ends_with_thread: true, ..ClusterOptions::new(3, &SETTINGS) };
        options.settings.push(("remote.storage.url".to_owned(), format!("file://{}", bucket.path().display())));
        let cluster = ProcessCluster::start(&options);
        let mut workload = Workload::start(&cluster);
        (0..12).for_each(|_| workload.write());
        wait_until("tiering", WAIT_TIMEOUT, || workload.has_remote_records());
        cluster.nodes.iter().for_each(|node| drop(node.wait_for_line(&["compacted", "bytes_after"])));
        let random = StdRng::seed_from_u64(seed);
        Trials { workload, cluster, random, outcomes: Vec::new(), remedies: Vec::new(), _bucket: bucket }
    }

    /// Changes a file of a random node, of this kind or of any, and checks the cluster.
    fn run(&mut self, kind: Option<&str>, fault: Fault, state: State) {
        let id = self.random.random_range(1..=3);
        self.workload.elect_preferred_leaders();
        self.workload.write();
        match state {
            State::Running => {}
            State::Stopped => drop(self.cluster.node(id).stop(WAIT_TIMEOUT)),
            State::Killed => self.cluster.node(id).kill(),
        }
        let (kind, path, change) = self.corrupt(id, kind, fault);
        let data = self.cluster.node(id).data();
        let file = path.strip_prefix(&data).expect("it is in the log directory");
        eprintln!("trial {}: node {id}, {state:?}: {}: {change}", self.outcomes.len() + 1, file.display());
        if state != State::Running {
            self.cluster.node(id).start();
        }
        self.check();
        // A node reads the files outside of its replicas only at startup.
        if state == State::Running && (kind.starts_with("metadata") || path.parent() == Some(&data)) {
            self.cluster.node(id).stop(WAIT_TIMEOUT);
            self.cluster.node(id).start();
            self.check();
        }
        let remedy = self.remedies.drain(..).max().unwrap_or(Remedy::None);
        self.outcomes.push((kind, remedy));
        if self.outcomes.len().is_multiple_of(10) {
            self.workload.delete_old_records();
        }
    }

    fn corrupt(&mut self, id: i32, wanted: Option<&str>, fault: Fault) -> (String, PathBuf, String) {
        loop {
            let files = by_kind(&self.cluster.node(id).data());
            let weight = |kind: &String| if kind == ".log" { SEGMENT_WEIGHT } else { 1 };
            let matching = files.keys().filter(|kind| wanted.is_none_or(|wanted| kind.contains(wanted)));
            let kinds: Vec<&String> = matching.flat_map(|kind| vec![kind; weight(kind)]).collect();
            assert!(!kinds.is_empty(), "node {id} has no {wanted:?}, only {:?}", files.keys());
            let kind = kinds[self.random.random_range(0..kinds.len())];
            let path = &files[kind][self.random.random_range(0..files[kind].len())];
            match inflict(fault, path, &mut self.random) {
                // The running node has just removed the file.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                change => return (kind.clone(), path.clone(), change.expect("the file can be changed")),
            }
        }
    }

    /// Clients go first, so that they meet the corruption before `verify` has it repaired.
    fn check(&mut self) {
        self.workload.write();
        self.wait_for("the nodes to be in sync", |cluster| {
            cluster.nodes.iter().try_for_each(|node| {
                let tools = raftsman_testkit::Tools::at(cluster.access().at(node.client_address));
                let is_in_sync = tools.describe("plain")?.iter().all(|partition| partition.isr.len() == 3);
                if is_in_sync { Ok(()) } else { Err("an ISR is incomplete".to_owned()) }
            })
        });
        self.workload.elect_preferred_leaders();
        self.workload.assert_readable(|| operate(&mut self.cluster, &mut self.remedies));
        for tool in ["verify", "health"] {
            self.wait_for(tool, |cluster| {
                let mut command = std::process::Command::new(raftsman_testkit::raftsman_binary());
                let output = command.args([tool, "--bootstrap-server", &cluster.bootstrap_servers()]).output();
                let output = output.expect("the tool starts");
                let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
                if output.status.success() { Ok(()) } else { Err(printed) }
            });
        }
    }

    fn wait_for(&mut self, what: &str, check: impl Fn(&ProcessCluster) -> Result<(), String>) {
        let mut last = Ok(());
        let waited = try_wait_until(what, WAIT_TIMEOUT, || {
            operate(&mut self.cluster, &mut self.remedies);
            last = check(&self.cluster);
            last.is_ok()
        });
        assert!(waited.is_ok(), "{waited:?}: {}", last.err().unwrap_or_default());
    }

    fn count(&self, remedy: Remedy) -> usize {
        self.outcomes.iter().filter(|(_, needed)| *needed == remedy).count()
    }

    fn report(&self) {
        let mut kinds: BTreeMap<&str, [usize; 3]> = BTreeMap::new();
        for (kind, remedy) in &self.outcomes {
            kinds.entry(kind).or_default()[*remedy as usize] += 1;
        }
        eprintln!("{:<36} {:>9} {:>8} {:>8}", "file", "no remedy", "restart", "command");
        for (kind, [none, restart, command]) in kinds {
            eprintln!("{kind:<36} {none:>9} {restart:>8} {command:>8}");
        }
        let (trials, restarts, commands) =
            (self.outcomes.len(), self.count(Remedy::Restart), self.count(Remedy::Command));
        eprintln!("Of {trials} trials, {restarts} needed a restart and {commands} the command that the node named.");
    }
}

impl Drop for Trials {
    fn drop(&mut self) {
        let logs = target().join("corruption-logs");
        if std::thread::panicking() && self.cluster.keep_logs(&logs).is_ok() {
            eprintln!("trial {} failed; the nodes' logs are in {}", self.outcomes.len() + 1, logs.display());
        }
    }
}

#[test]
fn the_cluster_survives_one_corrupt_file_at_a_time() {
    let mut trials = Trials::start(1);
    trials.run(Some(".log"), Fault::FlipBit, State::Running);
    trials.run(Some(".txnindex"), Fault::FlipBit, State::Running);
    trials.run(Some(".log"), Fault::Truncate, State::Stopped);
    trials.run(Some("metadata db"), Fault::Remove, State::Killed);
    assert_eq!(trials.count(Remedy::None), 4);
    trials.run(Some("meta.properties"), Fault::Remove, State::Killed);
    assert_eq!(trials.count(Remedy::Command), 1);
}

#[test]
#[ignore = "long: 300 trials of a few seconds each"]
fn the_cluster_survives_any_corrupt_file() {
    let mut trials = Trials::start(number("RAFTSMAN_CORRUPTION_SEED", 1));
    let kind = std::env::var("RAFTSMAN_CORRUPTION_FILES").ok();
    for _ in 0..number("RAFTSMAN_CORRUPTION_TRIALS", 300) {
        let fault = [Fault::FlipBit, Fault::FlipBit, Fault::Truncate, Fault::Remove][trials.random.random_range(0..4)];
        let state = [State::Running, State::Stopped, State::Killed][trials.random.random_range(0..3)];
        // A clean shutdown removes the journal.
        let needs_kill = state == State::Stopped && kind.as_ref().is_some_and(|kind| kind.contains("journal"));
        trials.run(kind.as_deref(), fault, if needs_kill { State::Killed } else { state });
    }
    trials.report();
}

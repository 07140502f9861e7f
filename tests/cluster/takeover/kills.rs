//! Kills all nodes when one of them is at its first, second, third... flush. Every durable step ends
//! with one.

use std::ops::Range;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles, FaultyDisk};
use raftsman_testkit::{ClusterOptions, Load, ProcessCluster, ProcessNode, WAIT_TIMEOUT, wait_until};

use super::{BACK, files, give_back, is_marked, load, metadata_directory};

/// Three controllers with brokers, and node 4, which is only a broker.
struct Run {
    cluster: ProcessCluster,
    load: Load,
}

impl Run {
    fn start() -> Run {
        let mut cluster =
            ProcessCluster::prepare(&ClusterOptions { has_faulty_disks: true, ..ClusterOptions::default() });
        let disk = cluster.add_broker().use_faulty_disk();
        cluster.disks.push(disk);
        cluster.start_nodes();
        Run { load: load(&cluster, 4), cluster }
    }

    /// Runs a command on all nodes, and kills them at a flush of the victim. Returns whether it has
    /// come to that flush before `is_through`.
    fn kill_at(
        &mut self,
        command: &[&str],
        victim: i32,
        flush: u64,
        is_through: impl Fn(&mut ProcessNode) -> bool,
    ) -> bool {
        let disk: FaultyDisk = self.cluster.disk(victim).expect("the node has a faulty disk").clone();
        let hits = disk.hits();
        self.cluster.nodes.iter_mut().for_each(ProcessNode::kill);
        disk.spare(flush);
        disk.add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::All));
        self.cluster.nodes.iter_mut().for_each(|node| node.start_command(command));
        let what = format!("flush {flush} of node {victim} in {command:?}");
        wait_until(&what, WAIT_TIMEOUT, || disk.hits() > hits || is_through(self.cluster.node(victim)));
        let was_cut_short = !is_through(self.cluster.node(victim));
        self.cluster.nodes.iter_mut().for_each(ProcessNode::kill);
        disk.repair();
        was_cut_short
    }

    fn kill_takeover(&mut self, victim: i32, flush: u64) -> bool {
        let before: Vec<_> = self.cluster.nodes.iter().map(|node| files(&node.data())).collect();
        let starts = |node: &mut ProcessNode| node.lines_with(&["starts, version"]).len();
        let started = starts(self.cluster.node(victim));
        let was_cut_short = self.kill_at(&["server"], victim, flush, |node| starts(node) > started);
        let all_are_marked = self.cluster.nodes.iter().all(is_marked);
        for (node, before) in self.cluster.nodes.iter().zip(before) {
            let mut now = files(&node.data());
            if is_marked(node) {
                let is_own = |path: &std::path::PathBuf| {
                    path.ends_with("meta.properties") || path.starts_with(metadata_directory(node).join("store"))
                };
                now.retain(|path, _| !is_own(path));
                let is_unchanged = now == before.into_iter().filter(|(path, _)| !is_own(path)).collect();
                assert!(is_unchanged || all_are_marked, "node {} wrote while Kafka could start elsewhere", node.id);
            } else {
                assert!(now == before, "Kafka would start on node {}, whose files have changed", node.id);
            }
        }
        was_cut_short
    }

    fn complete_takeover(&mut self) {
        self.cluster.start_nodes();
        self.load.wait_for_acks(10, WAIT_TIMEOUT);
    }

    /// Kills the way back and the takeover at the same flush. Returns whether either had that many.
    fn round(&mut self, victim: i32, flush: u64) -> bool {
        let on_the_way_back = self.kill_at(&BACK, victim, flush, |node| !node.is_running());
        give_back(&mut self.cluster.nodes);
        let in_the_takeover = self.kill_takeover(victim, flush);
        self.complete_takeover();
        on_the_way_back || in_the_takeover
    }
}

fn kill_at_each(victim: i32, flushes: Range<u64>) {
    let mut run = Run::start();
    let rounds = flushes.take_while(|flush| run.round(victim, *flush)).count();
    println!("node {victim} was killed at {rounds} steps");
    assert!(rounds >= 4, "each direction has more flushes than {rounds}");
    run.load.stop_and_check();
}

#[test]
fn both_directions_complete_after_a_kill() {
    let mut run = Run::start();
    assert!(run.round(1, 6));
    run.load.stop_and_check();
}

#[test]
fn a_takeover_that_was_interrupted_can_be_undone() {
    let mut run = Run::start();
    give_back(&mut run.cluster.nodes);
    let before: Vec<_> = run.cluster.nodes.iter().map(|node| files(&node.data())).collect();
    // Node 4 has renamed its meta.properties, but never reports that.
    assert!(run.kill_takeover(4, 1));
    assert!(is_marked(run.cluster.node(4)));
    give_back(&mut run.cluster.nodes);
    assert!(run.cluster.nodes.iter().map(|node| files(&node.data())).eq(before));
    run.complete_takeover();
    run.load.stop_and_check();
}

#[test]
#[ignore = "long: a kill at each step of the first voter, which decides between equal logs"]
fn at_each_step_of_the_first_voter() {
    kill_at_each(1, 0..200);
}

#[test]
#[ignore = "long: a kill at each step of another voter"]
fn at_each_step_of_another_voter() {
    kill_at_each(3, 0..200);
}

#[test]
#[ignore = "long: a kill at each step of a broker"]
fn at_each_step_of_a_broker() {
    kill_at_each(4, 0..200);
}

//! Turns a seed into steps. A plan does not depend on the cluster's responses, so a seed always
//! gives the same steps.

mod combinations;

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::model::{Cleanup, Outcome, Policy};
use super::steps::{Absence, Action, Directories, Fault, Outage, Shape, Step, Stop, Tail, Topic};

pub const TOPICS: [Topic; 3] = ["a", "b", "c"];
pub const NODES: [i32; 3] = [1, 2, 3];
pub const DISKS: [usize; 2] = [0, 1];

const CLEANER_RATE: &str = "log.cleaner.io.max.bytes.per.second";
const UPLOAD_RATE: &str = "remote.log.manager.copy.max.bytes.per.second";
const UNLIMITED: &str = "1000000000";

/// The replicas of each partition of a topic, given those of partition 0. The last topic has one
/// partition, and the others have two.
pub fn assignments(topic: Topic, replicas: &[i32]) -> Vec<Vec<i32>> {
    let shifted = |by: i32| replicas.iter().map(|node| (node + by - 1) % NODES.len() as i32 + 1).collect();
    (0..if topic == TOPICS[2] { 1 } else { 2 }).map(shifted).collect()
}

/// A task of an operator, or an incident. It takes one or more steps, and leaves all topics in existence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    TopicConfig,
    BrokerConfig,
    /// A compacted topic gets `cleanup.policy=delete`, and its brokers restart.
    EndCompaction,
    /// Compaction is turned on, and off again before it has finished.
    CancelCompaction,
    Tiering,
    DeleteRecords,
    Transactions,
    Undelete,
    Recreate,
    Reassign,
    MoveDisk,
    MissingDisk,
    RestoreTopic,
    RestoreCluster,
    /// A topic moves to a second cluster through a link, and back through a link in the other direction.
    LinkPromote,
    /// The same, but the second cluster takes over during an open transaction.
    LinkFailover,
    /// The episodes of `migration`, which run on two clusters of their own.
    LinkWorkflows,
    /// Directories of a node go back to a snapshot while the other nodes run.
    Snapshot,
    /// The same while all nodes are stopped. The restored node starts first, with one other node.
    SnapshotOutage,
    LostTail,
    EmptyStart,
    /// Keys of a compacted topic are deleted in transactions, and the tombstones and markers expire.
    Changelog,
    ReplaceDisk,
    /// A follower of a compacted topic is away while the leader restarts or gets new disks.
    Maintenance,
    /// A stopped node loses its oldest segments, and later leads.
    LostHead,
    /// The previous four, DeleteRecords and reassignments, drawn independently for one topic.
    Mix,
    /// This and the next two also add their faults to the steps of other operations.
    Restart,
    FullDisk,
    ClockJump,
}

pub const OPERATIONS: &[(&str, Operation)] = &[
    ("topic-config", Operation::TopicConfig),
    ("broker-config", Operation::BrokerConfig),
    ("end-compaction", Operation::EndCompaction),
    ("cancel-compaction", Operation::CancelCompaction),
    ("tiering", Operation::Tiering),
    ("delete-records", Operation::DeleteRecords),
    ("transactions", Operation::Transactions),
    ("undelete", Operation::Undelete),
    ("recreate", Operation::Recreate),
    ("reassign", Operation::Reassign),
    ("move-disk", Operation::MoveDisk),
    ("missing-disk", Operation::MissingDisk),
    ("restore-topic", Operation::RestoreTopic),
    ("restore-cluster", Operation::RestoreCluster),
    ("link-promote", Operation::LinkPromote),
    ("link-failover", Operation::LinkFailover),
    ("link-workflows", Operation::LinkWorkflows),
    ("snapshot", Operation::Snapshot),
    ("snapshot-outage", Operation::SnapshotOutage),
    ("lost-tail", Operation::LostTail),
    ("empty-start", Operation::EmptyStart),
    ("changelog", Operation::Changelog),
    ("replace-disk", Operation::ReplaceDisk),
    ("maintenance", Operation::Maintenance),
    ("lost-head", Operation::LostHead),
    ("mix", Operation::Mix),
    ("restart", Operation::Restart),
    ("full-disk", Operation::FullDisk),
    ("clock-jump", Operation::ClockJump),
];

/// Each of the operations once, in a random order and with random arguments.
pub fn plan(seed: u64, operations: &[Operation]) -> Vec<Step> {
    let mut planner = Planner { random: StdRng::seed_from_u64(seed), operations, steps: Vec::new() };
    let mut actions = Vec::new();
    for (topic, count) in TOPICS.into_iter().zip([3, 2, 1]) {
        actions.extend([Action::Create { topic, replicas: planner.nodes(count) }, planner.write(topic, None)]);
    }
    planner.steps.push(Step { actions, fault: None });
    let mut order = operations.to_vec();
    order.shuffle(&mut planner.random);
    order.into_iter().for_each(|operation| planner.add(operation));
    let actions = planner.end_transactions();
    planner.step(actions);
    planner.steps
}

struct Planner<'a> {
    random: StdRng,
    operations: &'a [Operation],
    steps: Vec<Step>,
}

impl Planner<'_> {
    fn add(&mut self, operation: Operation) {
        // One topic gets most operations, so that their effects combine.
        let topic = if self.random.random() { TOPICS[0] } else { self.one_of(&TOPICS) };
        let write = self.write(topic, None);
        match operation {
            Operation::TopicConfig => {
                for topic in TOPICS {
                    self.configure(topic, &[Cleanup::Delete, Cleanup::Compact, Cleanup::CompactAndDelete]);
                }
            }
            Operation::BrokerConfig => self.configure_broker(),
            Operation::EndCompaction => self.end_compaction(topic),
            Operation::CancelCompaction => {
                self.step([for_all_brokers(CLEANER_RATE, "1"), Action::Configure(topic, Policy::KEEP)]);
                self.step([write, Action::Configure(topic, Policy::COMPACT)]);
                self.step([Action::Configure(topic, Policy::KEEP)]);
                self.step([for_all_brokers(CLEANER_RATE, UNLIMITED)]);
            }
            Operation::Tiering => {
                self.configure(topic, &[Cleanup::Tiered, Cleanup::Offloaded]);
                self.configure(topic, &[Cleanup::Delete, Cleanup::Compact]);
                self.configure(topic, &[Cleanup::Tiered, Cleanup::Offloaded]);
            }
            Operation::DeleteRecords => {
                let percent = self.one_of(&[10, 35, 70, 100]);
                self.step([Action::DeleteRecords { topic, percent }, write]);
            }
            Operation::Transactions => {
                let actions = TOPICS.map(|topic| self.write(topic, Some(0)));
                self.step(actions);
                self.overlap_transactions(topic, Outcome::Aborted);
            }
            Operation::Undelete | Operation::Recreate => self.delete(topic, operation == Operation::Recreate),
            Operation::Reassign => {
                let replicas = self.some_nodes();
                self.step([Action::Reassign { topic, replicas }, write]);
            }
            Operation::MoveDisk => {
                DISKS.into_iter().for_each(|disk| self.step([Action::MoveDisk { topic, disk }, write.clone()]));
            }
            Operation::MissingDisk => self.remove_disk(topic),
            Operation::LinkPromote | Operation::LinkFailover => self.link(topic, operation == Operation::LinkFailover),
            Operation::LinkWorkflows => {}
            Operation::RestoreTopic => self.restore_topic(topic),
            Operation::RestoreCluster => {
                self.step([Action::RestoreCopy(topic)]);
                self.steps.push(Step { actions: vec![write], fault: Some(Fault::AllDisksLost) });
            }
            Operation::Snapshot | Operation::SnapshotOutage | Operation::LostTail | Operation::EmptyStart => {
                self.outdate_node(operation, topic);
            }
            Operation::Changelog | Operation::Maintenance => {
                self.begin_policy(topic, Cleanup::Compact);
                if operation == Operation::Changelog { self.delete_keys(topic) } else { self.maintain(topic) }
            }
            Operation::ReplaceDisk => self.replace_disk(topic),
            Operation::LostHead => self.lose_head(topic),
            Operation::Mix => self.mix(topic),
            Operation::Restart | Operation::FullDisk | Operation::ClockJump => {
                let fault = self.fault_of(operation);
                self.write_during(&TOPICS, fault);
            }
        }
    }

    fn write_during(&mut self, topics: &[Topic], fault: Option<Fault>) {
        let actions = topics.iter().map(|topic| self.write(topic, None)).collect();
        self.steps.push(Step { actions, fault });
    }

    /// One node loses data. Every partition first gets a replica on another node, so no record may be lost.
    fn outdate_node(&mut self, operation: Operation, topic: Topic) {
        let (nodes, stop) = (self.nodes(NODES.len()), self.stop());
        let (node, placed) = (nodes[0], [self.nodes(3), self.nodes(2), vec![nodes[1]]]);
        let moves = TOPICS.into_iter().zip(placed).map(|(topic, replicas)| Action::Reassign { topic, replicas });
        self.step(Vec::from_iter(moves.chain([Action::KeepTombstones(true)])));
        let disk = Directories::Disk(self.one_of(&DISKS));
        match operation {
            Operation::LostTail => {
                // Only a crash leaves a journal.
                for (tail, stop) in [(Tail::Segment, stop), (Tail::Journal, Stop::Kill)] {
                    let (nodes, percent) = (nodes[..self.one_of(&[1, 3])].to_vec(), self.one_of(&[0, 30, 60, 99]));
                    self.write_during(&TOPICS, Some(Fault::LostTail { nodes, tail, percent, stop }));
                }
            }
            Operation::EmptyStart => {
                let directories = self.one_of(&[Directories::All, Directories::All, Directories::Metadata]);
                self.write_during(&TOPICS, Some(Fault::EmptyStart { node, directories, stop }));
            }
            _ => {
                let directories = self.one_of(&[Directories::All, Directories::All, Directories::Metadata, disk]);
                let outage = self.one_of(&[Outage::Staggered, Outage::Staggered, Outage::Simultaneous]);
                let outage = (operation == Operation::SnapshotOutage).then_some(outage);
                let copied = self.one_of(&[None, None, Some(Stop::Clean), Some(Stop::Kill)]);
                self.write_during(&TOPICS, Some(Fault::Snapshot { node, stop: copied }));
                self.configure(topic, &[Cleanup::Delete, Cleanup::Compact]);
                // A snapshot shows its age only if the other nodes have seen a later generation.
                let needs_restart = outage.is_some() && copied.is_none();
                let restart = needs_restart.then(|| Fault::Restart { nodes: vec![node], stop, after_ms: 0 });
                self.write_during(&TOPICS, restart);
                // Only the first topic takes writes while any one node is down.
                self.write_during(&TOPICS[..1], Some(Fault::RestoreSnapshot { node, directories, stop, outage }));
            }
        }
        let write = self.write(topic, None);
        self.step([Action::KeepTombstones(false), write]);
    }

    /// Adds a step, possibly with a fault.
    fn step(&mut self, actions: impl Into<Vec<Action>>) {
        let source = match self.random.random_range(0..14) {
            0..4 => Some(Operation::Restart),
            4 => Some(Operation::MissingDisk),
            5 => Some(Operation::FullDisk),
            6 => Some(Operation::ClockJump),
            _ => None,
        };
        let fault = source.filter(|source| self.operations.contains(source)).and_then(|source| self.fault_of(source));
        self.steps.push(Step { actions: actions.into(), fault });
    }

    fn fault_of(&mut self, operation: Operation) -> Option<Fault> {
        let (nodes, disk, stop) = (self.some_nodes(), self.one_of(&DISKS), self.stop());
        let node = nodes[0];
        Some(match operation {
            Operation::Restart if self.random.random_ratio(1, 3) => Fault::Down { node, stop },
            Operation::Restart => Fault::Restart { nodes, stop, after_ms: 1 << self.random.random_range(2..10) },
            // Not `Unmounted`, because the actions might put a topic's only replica on the mount point.
            Operation::MissingDisk => {
                Fault::MissingDisk { node, disk, absence: self.one_of(&[Absence::Unlisted, Absence::Unreadable]), stop }
            }
            Operation::FullDisk => Fault::FullDisk { node, disk },
            // Too little to change which records are past their retention.
            Operation::ClockJump => Fault::ClockJump { nodes, hours: self.one_of(&[-10, 10]) },
            _ => return None,
        })
    }

    fn configure(&mut self, topic: Topic, cleanups: &[Cleanup]) {
        let policy = Policy { cleanup: self.one_of(cleanups), retention_days: self.one_of(&[None, Some(60), Some(7)]) };
        let write = self.write(topic, None);
        self.step([Action::Configure(topic, policy), write]);
    }

    /// Every topic overrides these defaults, so they must have no effect.
    fn configure_broker(&mut self) {
        let defaults = [("log.retention.ms", "2"), ("log.retention.bytes", "2"), ("log.cleanup.policy", "compact")];
        let actions = [None, Some(self.one_of(&NODES))].map(|node| {
            let (key, value) = self.one_of(&defaults);
            Action::ConfigureBroker { node, key, value }
        });
        self.step(actions);
    }

    fn end_compaction(&mut self, topic: Topic) {
        self.configure(topic, &[Cleanup::Compact, Cleanup::CompactAndDelete]);
        self.step([Action::GrowMetadataLog, Action::Configure(topic, Policy::KEEP)]);
        let write = self.write(topic, None);
        self.step([write]);
        let fault = Some(Fault::Restart { nodes: NODES.into(), stop: self.stop(), after_ms: 0 });
        self.steps.push(Step { actions: Vec::new(), fault });
    }

    fn remove_disk(&mut self, topic: Topic) {
        let last = (self.one_of(&DISKS), self.one_of(&[Absence::Unreadable, Absence::Unmounted]));
        for (disk, absence) in [(0, Absence::Unlisted), (1, Absence::Unlisted), last] {
            self.step([Action::MoveDisk { topic, disk }]);
            let fault = Some(Fault::MissingDisk { node: self.one_of(&NODES), disk, absence, stop: self.stop() });
            let actions = vec![self.write(topic, None)];
            self.steps.push(Step { actions, fault });
        }
    }

    /// Ends a transaction that has records before and after the first record of one that stays open.
    fn overlap_transactions(&mut self, topic: Topic, outcome: Outcome) {
        let mut actions = Vec::from([0, 1, 0].map(|producer| self.write(topic, Some(producer))));
        actions.push(Action::EndTransaction { producer: 0, outcome });
        self.step(actions);
    }

    fn end_transactions(&mut self) -> [Action; 2] {
        let outcomes = [Outcome::Committed, Outcome::Aborted];
        [0, 1].map(|producer| Action::EndTransaction { producer, outcome: self.one_of(&outcomes) })
    }

    /// Deletes a topic with two open transactions. One ends while the topic is deleted, one afterwards.
    fn delete(&mut self, topic: Topic, recreates: bool) {
        let first_step = self.steps.len();
        let [first, second, plain] = [Some(0), Some(1), None].map(|producer| self.write(topic, producer));
        let [end_first, end_second] = self.end_transactions();
        self.step([first.clone(), second, Action::Delete(topic), end_first]);
        if recreates {
            let replicas = self.some_nodes();
            self.step([Action::Create { topic, replicas }, plain]);
            if self.random.random() {
                self.step([Action::Delete(topic)]);
                self.step([Action::Undelete { topic, later_deletions: 1 }]);
            }
        } else {
            self.step([Action::Undelete { topic, later_deletions: 0 }, plain]);
        }
        // A full disk is allowed to give up deleted topics.
        for step in &mut self.steps[first_step..] {
            step.fault.take_if(|fault| matches!(fault, Fault::FullDisk { .. }));
        }
        let [end_next, _] = self.end_transactions();
        self.step([end_second, first, end_next]);
    }

    /// Restores during an open transaction, and then during slow uploads, which compaction can overtake.
    fn restore_topic(&mut self, topic: Topic) {
        self.configure(topic, &[Cleanup::Delete, Cleanup::Compact, Cleanup::Offloaded]);
        self.overlap_transactions(topic, Outcome::Committed);
        self.step([Action::RestoreCopy(topic)]);
        let mut actions = vec![for_all_brokers(UPLOAD_RATE, "8000")];
        actions.extend(self.end_transactions());
        actions.extend([self.write(topic, None), self.write(topic, None), Action::RestoreCopy(topic)]);
        actions.push(for_all_brokers(UPLOAD_RATE, UNLIMITED));
        self.step(actions);
    }

    /// The faults hit the cluster first as a link's source, and then as its destination.
    fn link(&mut self, topic: Topic, is_failover: bool) {
        // Retention that overtakes a link stops it.
        let policy = Policy {
            cleanup: self.one_of(&[Cleanup::Delete, Cleanup::Compact, Cleanup::Offloaded]),
            retention_days: None,
        };
        let [before, during] =
            [[0, 10, 35], [50, 70, 100]].map(|all| Action::DeleteRecords { topic, percent: self.one_of(&all) });
        self.step([Action::Configure(topic, policy), before]);
        let mut actions = vec![Action::LinkAway(topic), self.write(topic, None), Action::AwaitCopy(topic), during];
        actions.extend([self.write(topic, Some(0)), self.write(topic, Some(1))]);
        actions.extend(self.end_transactions());
        actions.extend(is_failover.then(|| self.write(topic, Some(0))));
        self.step(actions);
        self.step([
            Action::SwitchAway { topic, is_failover },
            Action::EndTransaction { producer: 0, outcome: Outcome::Aborted },
        ]);
        let (recopies, replicas) = (is_failover || self.random.random(), self.some_nodes());
        self.step([Action::LinkBack { topic, recopies }, Action::Reassign { topic, replicas }]);
        let actions = [Action::SwitchBack { topic, is_failover: self.random.random() }, self.write(topic, None)];
        self.step(actions);
    }

    fn write(&mut self, topic: Topic, producer: Option<usize>) -> Action {
        let (first_key, age_days) = (self.random.random_range(0..20), self.one_of(&[30, 30, 30, 1]));
        Action::Write { topic, first_key, shape: Shape::Overwrites, age_days, producer }
    }

    fn stop(&mut self) -> Stop {
        self.one_of(&[Stop::Clean, Stop::Kill])
    }

    fn some_nodes(&mut self) -> Vec<i32> {
        let count = self.random.random_range(1..=NODES.len());
        self.nodes(count)
    }

    fn nodes(&mut self, count: usize) -> Vec<i32> {
        let mut nodes = NODES;
        nodes.shuffle(&mut self.random);
        nodes[..count].to_vec()
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.random_range(0..choices.len())]
    }
}

fn for_all_brokers(key: &'static str, value: &'static str) -> Action {
    Action::ConfigureBroker { node: None, key, value }
}

//! A cluster whose topics can lose records in an unclean election.

use std::ops::Range;
use std::path::PathBuf;

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT};
use serde_json::json;

use crate::links::rig::{End, Side};
use crate::queues::rig::{options, start};

const REPLICAS: [i32; 2] = [2, 3];
const SETTINGS: [(&str, &str); 6] = [
    ("offsets.topic.replication.factor", "1"),
    ("transaction.state.log.replication.factor", "1"),
    ("share.coordinator.state.topic.replication.factor", "1"),
    ("unclean.leader.election.enable", "true"),
    ("auto.leader.rebalance.enable", "false"),
    ("min.insync.replicas", "1"),
];

/// Node 1 is the controller and all coordinators. Two more brokers have the replicas of the topics that lose records.
pub struct Rig {
    pub cluster: ProcessCluster,
    pub side: Side,
}

impl Rig {
    pub fn start(settings: &[(&str, &str)]) -> Rig {
        Rig::start_program(None, settings)
    }

    pub fn start_program(program: Option<PathBuf>, settings: &[(&str, &str)]) -> Rig {
        let (mut cluster, side) = start(&ClusterOptions { program, ..options(1, &[&SETTINGS, settings].concat()) });
        // The internal topics are created while there is only one node.
        side.run("queues create first -p 1");
        side.transact(1, "a", End::Commit).expect("a transaction commits");
        REPLICAS.iter().for_each(|_| cluster.add_broker().start());
        cluster.wait_until_complete();
        Rig { cluster, side }
    }

    pub fn create(&self, topic: &str, replicas: &[i32], settings: &[(&str, &str)]) {
        let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let assignments = vec![replicas.to_vec()];
        self.cluster.tools().create(&NewTopic { name: topic.to_owned(), assignments, configs, ..NewTopic::default() });
    }

    pub fn create_replicated(&self, topic: &str, settings: &[(&str, &str)]) {
        self.create(topic, &REPLICAS, settings);
    }

    /// Moves an existing topic to the two brokers.
    pub fn replicate(&self, topic: &str) {
        let plan = tempfile::NamedTempFile::new().expect("a file can be made");
        let partitions =
            json!({ "version": 1, "partitions": [{ "topic": topic, "partition": 0, "replicas": REPLICAS }] });
        std::fs::write(&plan, partitions.to_string()).expect("the file is writable");
        self.side
            .run(&format!("kafka-reassign-partitions --execute --reassignment-json-file {}", plan.path().display()));
        self.cluster.tools().wait_for_partitions("the move", topic, |partition| partition.replicas == REPLICAS);
    }

    /// Makes `topic` lose the records that `write` adds to it.
    pub fn lose(&mut self, topic: &str, write: impl FnOnce(&Side)) {
        let (leader, follower) = self.roles(topic);
        self.stop(follower, topic);
        write(&self.side);
        self.cluster.node(leader).kill();
        self.cluster.node(follower).start();
        self.replace(leader, follower, topic);
    }

    /// Moves the leadership without a loss.
    pub fn fail_over(&mut self, topic: &str) {
        let (leader, follower) = self.roles(topic);
        self.stop(leader, topic);
        self.replace(leader, follower, topic);
    }

    /// Restarts a node with another program. `None` is the one that is tested.
    pub fn restart(&mut self, id: i32, program: Option<PathBuf>) {
        let node = self.cluster.node(id);
        node.stop(WAIT_TIMEOUT);
        node.run_program(program);
        node.start();
        self.cluster.wait_until_complete();
    }

    fn roles(&self, topic: &str) -> (i32, i32) {
        let tools = self.cluster.tools();
        tools.wait_until_in_sync(topic, REPLICAS.len());
        let leader = tools.leader(topic, 0);
        (leader, REPLICAS.into_iter().find(|id| *id != leader).expect("there are two replicas"))
    }

    fn stop(&mut self, id: i32, topic: &str) {
        self.cluster.node(id).stop(WAIT_TIMEOUT);
        self.cluster.tools().wait_for_partitions("a smaller ISR", topic, |partition| !partition.isr.contains(&id));
    }

    fn replace(&mut self, leader: i32, successor: i32, topic: &str) {
        let tools = self.cluster.tools();
        tools.wait_for_partitions("the election", topic, |partition| partition.leader == Some(successor));
        self.cluster.node(leader).start();
        tools.wait_until_in_sync(topic, REPLICAS.len());
    }
}

/// The numbers as the values for [`Side::write`].
pub fn values(numbers: Range<i64>) -> String {
    Vec::from_iter(numbers.map(|number| number.to_string())).join(" ")
}

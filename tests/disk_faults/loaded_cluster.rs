use std::time::{Duration, Instant};

use raftsman_client::{NewTopic, PartitionMetadata};
use raftsman_testkit::disk_faults::FaultyDisk;
use raftsman_testkit::{ClusterOptions, Load, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until};

use crate::cluster::wire::serves_good_clients;

pub const TOPIC: &str = "orders";
/// The default of `num.network.threads`.
const NETWORK_THREADS: usize = 3;

/// Three nodes whose disks can be made to fail, with a load on all of them.
pub struct LoadedCluster {
    pub cluster: ProcessCluster,
    pub tools: Tools,
    load: Load,
}

impl LoadedCluster {
    /// Starts the cluster and the load. `prepare` can change the nodes' settings before.
    pub fn start(prepare: impl FnOnce(&mut ProcessCluster)) -> LoadedCluster {
        let options = ClusterOptions::new(3, &[("offsets.topic.num.partitions", "1")]);
        let mut cluster = ProcessCluster::prepare(&ClusterOptions { has_faulty_disks: true, ..options });
        prepare(&mut cluster);
        cluster.start_nodes();
        let tools = cluster.tools();
        tools.create(&led_by_each_node(TOPIC));
        let load = cluster.load(TOPIC, 3);
        load.wait_for_acks(300, WAIT_TIMEOUT);
        LoadedCluster { cluster, tools, load }
    }

    pub fn disk(&self, node: i32) -> &FaultyDisk {
        self.cluster.disk(node).expect("every node's disk can be made to fail")
    }

    /// Creates a topic of which each node leads one partition. Returns how long that took.
    pub fn create_topic(&self, name: &str) -> Duration {
        let started = Instant::now();
        self.tools.create(&led_by_each_node(name));
        started.elapsed()
    }

    /// Waits until a node leads no partition of the load's topic and is in none of its ISRs.
    pub fn wait_until_relieved(&self, node: i32) {
        self.tools.wait_for_partitions(&format!("node {node} to be relieved"), TOPIC, |p| is_without(p, node));
    }

    /// Like [`LoadedCluster::wait_until_relieved`], but creates topics meanwhile. A metadata log on
    /// a full disk fails only when it needs another block.
    pub fn wait_until_relieved_by_new_topics(&self, node: i32) {
        let mut created = 0;
        wait_until(&format!("node {node} to be relieved"), WAIT_TIMEOUT, || {
            self.tools.describe(TOPIC).is_ok_and(|partitions| partitions.iter().all(|p| is_without(p, node))) || {
                self.create_topic(&format!("one-more-{created}"));
                created += 1;
                false
            }
        });
    }

    /// Waits until a node responds to requests that do not need its disk, on each of the threads that
    /// serve clients: they get new connections in turn.
    pub fn wait_until_served(&mut self, node: i32) {
        let address = self.cluster.node(node).client_address;
        wait_until(&format!("all threads of node {node} to answer"), WAIT_TIMEOUT, || {
            (0..2 * NETWORK_THREADS).all(|_| serves_good_clients(address))
        });
        let what = format!("node {node} to tell its clients that it is relieved");
        Tools::at(address.to_string()).wait_for_partitions(&what, TOPIC, |p| is_without(p, node));
    }

    /// What the controllers have logged with all these words.
    pub fn lines_with(&self, words: &[&str]) -> Vec<String> {
        self.cluster.nodes.iter().flat_map(|node| node.lines_with(words)).collect()
    }

    /// Waits for enough acks that every partition must have some of them.
    pub fn wait_for_acks(&self) {
        self.load.wait_for_acks(500, WAIT_TIMEOUT);
    }

    /// Waits until every replica is in sync and takes records, and checks that nothing was lost.
    /// Returns the longest time in which a partition got no ack.
    pub fn finish(self) -> Duration {
        self.tools.wait_until_in_sync(TOPIC, 3);
        self.wait_for_acks();
        self.load.stop_and_check().longest_wait
    }
}

fn led_by_each_node(name: &str) -> NewTopic {
    let assignments = vec![vec![1, 2, 3], vec![2, 3, 1], vec![3, 1, 2]];
    NewTopic { name: name.to_owned(), assignments, ..NewTopic::default() }
}

fn is_without(partition: &PartitionMetadata, node: i32) -> bool {
    partition.leader.is_some_and(|id| id != node) && !partition.isr.contains(&node)
}

//! Starts a cluster in which one broker, the victim, has every role, and injects the fault.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use raftsman_client::{NewTopic, PartitionMetadata};
use raftsman_testkit::{
    ClusterOptions, ENDS_WITH_PARENT, NodeNetwork, ProcessCluster, ProcessNode, Tools, WAIT_TIMEOUT,
};

use super::fault::Fault;
use crate::report::Result;
use crate::setup::wait_slowly;

pub const INPUT: &str = "input";
const OUTPUT: &str = "output";
/// Each has one partition, whose leader is therefore the coordinator for every application. The name is followed by
/// the setting for the partition count, and by the cleanup policy.
const COORDINATOR_TOPICS: [(&str, &str, &str); 3] = [
    ("__consumer_offsets", "offsets.topic.num.partitions", "compact"),
    ("__transaction_state", "transaction.state.log.num.partitions", "compact"),
    ("__share_group_state", "share.coordinator.state.topic.num.partitions", "delete"),
];
/// What remains free on a leader's full disk. It is less than the reserve that clients may not fill.
const LEADER_FREE_BYTES: u64 = 8 << 20;
/// What remains free on a follower's full disk. It stops replication too.
const FOLLOWER_FREE_BYTES: u64 = 1 << 20;

/// The nodes' logs are saved when this is dropped.
pub struct Cluster {
    pub processes: ProcessCluster,
    fault: Fault,
    pub active: i32,
    logs: PathBuf,
}

impl Cluster {
    pub fn start(fault: Fault, kafka: Option<&Path>, partitions: i32, logs: &Path) -> Result<Cluster> {
        let is_large = fault == Fault::IsolatedRack;
        let settings = COORDINATOR_TOPICS.map(|(_, partition_count, _)| (partition_count, "1"));
        let mut processes = ProcessCluster::prepare(&ClusterOptions {
            dedicated_controllers: if is_large { 3 } else { 0 },
            has_network: !fault.fills_disk(),
            program: kafka.map(Path::to_owned),
            ends_with_thread: true,
            ..ClusterOptions::new(if is_large { 6 } else { 3 }, &settings)
        });
        for node in &mut processes.nodes {
            node.set("broker.rack", &rack_of(node.id).to_string());
            if fault == Fault::StalledFollower {
                node.set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector");
            }
            if fault.fills_disk() {
                use_small_disk(node)?;
            }
        }
        let mut cluster = Cluster { processes, fault, active: 0, logs: logs.to_owned() };
        cluster.processes.start_nodes();
        cluster.active = cluster.find_active_controller()?;
        for (topic, _, policy) in COORDINATOR_TOPICS {
            cluster.create_topic(topic, 1, policy);
        }
        for topic in [INPUT, OUTPUT] {
            cluster.create_topic(topic, partitions, "delete");
        }
        cluster.wait_for_roles()?;
        Ok(cluster)
    }

    pub fn victim(&self) -> i32 {
        if self.fault.hits_active_controller() { self.active } else { rack_of(self.active + 1) }
    }

    /// The victim leads the first partition, and the brokers take turns. A victim that must follow leads none.
    fn replicas(&self, partition: i32) -> Vec<i32> {
        let brokers = self.processes.nodes.len() as i32;
        let shift = if self.fault == Fault::StalledFollower { 1 + partition % 2 } else { partition };
        (0..3).map(|replica| (self.victim() - 1 + shift + replica) % brokers + 1).collect()
    }

    fn create_topic(&self, name: &str, partitions: i32, policy: &str) {
        self.processes.tools().create(&NewTopic {
            name: name.to_owned(),
            assignments: (0..partitions).map(|partition| self.replicas(partition)).collect(),
            configs: [("cleanup.policy".to_owned(), policy.to_owned())].into(),
            ..NewTopic::default()
        });
    }

    fn find_active_controller(&self) -> Result<i32> {
        Ok(self.processes.tools().ask(async |client| client.describe_quorum().await)?.leader_id)
    }

    fn tools_at(&self, broker: i32) -> Tools {
        Tools::at(self.processes.access().at(self.processes.nodes[broker as usize - 1].client_address))
    }

    /// Whether a broker's metadata shows every partition of every topic to meet a condition.
    fn all_partitions(&self, broker: i32, condition: impl Fn(&PartitionMetadata) -> bool) -> bool {
        let tools = self.tools_at(broker);
        let mut topics = COORDINATOR_TOPICS.iter().map(|(topic, ..)| *topic).chain([INPUT, OUTPUT]);
        topics.all(|topic| tools.describe(topic).is_ok_and(|partitions| partitions.iter().all(&condition)))
    }

    fn has_planned_leaders(&self) -> bool {
        self.all_partitions(self.victim(), |p| p.leader == Some(self.replicas(p.index)[0]) && p.isr.len() == 3)
    }

    /// Waits until all replicas are in sync, and all leaders and coordinators are where they were placed.
    pub fn wait_for_roles(&self) -> Result {
        wait_slowly("the preferred leaders", || self.has_planned_leaders())
    }

    pub fn check_roles(&self) -> Result {
        match self.has_planned_leaders() && self.find_active_controller()? == self.active {
            true => Ok(()),
            false => Err("a role moved before the fault: the machine is too busy".into()),
        }
    }

    pub fn inject_fault(&mut self) -> Result {
        let victim = self.victim();
        match self.fault {
            Fault::None => {}
            Fault::KilledController => self.processes.node(victim).kill(),
            Fault::StoppedController => self.stop(victim)?,
            Fault::RollingRestart => (0..3).try_for_each(|turn| self.restart(rack_of(victim + turn)))?,
            Fault::ControllerPort => self.block_port(NodeNetwork::CONTROLLER_PORT)?,
            Fault::CutLink => self.network()?.cut_link(victim, rack_of(victim + 1)),
            Fault::CutControllerLink => self.network()?.cut_link(victim, self.active),
            Fault::IsolatedNode | Fault::IsolatedController | Fault::IsolatedRack => self.isolate_rack()?,
            Fault::UnreachableBroker => self.block_broker()?,
            Fault::ReturningBroker => {
                self.stop(victim)?;
                self.block_broker()?;
                self.processes.node(victim).start();
            }
            Fault::FullDisk => fill_disk(self.processes.node(victim), LEADER_FREE_BYTES)?,
            Fault::StalledFollower => {
                fill_disk(self.processes.node(victim), FOLLOWER_FREE_BYTES)?;
                let tools = self.tools_at(self.active);
                wait_slowly("the follower to leave the ISR", || {
                    tools.describe(INPUT).is_ok_and(|all| all.iter().all(|partition| !partition.isr.contains(&victim)))
                })?;
            }
            Fault::FlappingStandby => {
                for _ in 0..6 {
                    self.unplug()?;
                    sleep(Duration::from_secs(2));
                    self.network()?.heal();
                    sleep(Duration::from_secs(3));
                }
            }
            Fault::LostHost => {
                self.unplug()?;
                self.processes.node(victim).kill();
            }
        }
        Ok(())
    }

    fn network(&self) -> Result<&NodeNetwork> {
        Ok(self.processes.network.as_ref().ok_or("the cluster has no network")?)
    }

    /// Cuts all links between the victim's rack and the other racks.
    fn isolate_rack(&self) -> Result {
        let ids = self.processes.all_nodes().map(|node| node.id);
        let (inside, outside): (Vec<i32>, Vec<i32>) = ids.partition(|id| rack_of(*id) == rack_of(self.victim()));
        for one in inside {
            for other in &outside {
                self.network()?.cut_link(one, *other);
            }
        }
        Ok(())
    }

    fn unplug(&self) -> Result {
        self.network()?.drop_clients(self.victim());
        self.isolate_rack()
    }

    fn block_port(&self, port: u16) -> Result {
        for peer in self.processes.all_nodes().filter(|node| node.id != self.victim()) {
            self.network()?.block_port(peer.id, self.victim(), port);
        }
        Ok(())
    }

    fn block_broker(&self) -> Result {
        self.network()?.drop_clients(self.victim());
        self.block_port(NodeNetwork::BROKER_PORT)
    }

    fn stop(&mut self, id: i32) -> Result {
        self.processes.node(id).stop(WAIT_TIMEOUT).ok_or("the node has already ended")?;
        Ok(())
    }

    /// Waits no longer than the manual requires: for `raftsman health`, or on Kafka for all replicas to be in sync.
    fn restart(&mut self, id: i32) -> Result {
        self.stop(id)?;
        self.processes.node(id).start();
        self.processes.wait_until_listening();
        let is_kafka = self.processes.node(id).program().is_some();
        wait_slowly(&format!("a healthy cluster after the restart of node {id}"), || match is_kafka {
            true => self.all_partitions(id, |partition| partition.isr.len() == 3),
            false => self.tools_at(id).run("health", &[]).is_ok(),
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = self.processes.keep_logs(&self.logs) {
            eprintln!("the nodes' logs cannot be saved in {}: {error}", self.logs.display());
        }
    }
}

/// There are three racks, and each has the id of its first broker.
fn rack_of(node: i32) -> i32 {
    (node - 1) % 3 + 1
}

/// Mounts the node's data directory in a namespace that ends with the node.
fn use_small_disk(node: &mut ProcessNode) -> Result {
    let data = node.data().display().to_string();
    std::fs::create_dir_all(&data)?;
    let mount = ["unshare", "--mount", "sh", "-c", r#"mount -t tmpfs -o size=200m tmpfs "$0" && exec "$@""#, &data];
    node.launch_through(&[&mount[..], &ENDS_WITH_PARENT].concat());
    Ok(())
}

fn fill_disk(node: &ProcessNode, free_bytes: u64) -> Result {
    let process = node.process_id().ok_or("the node has ended")?;
    let mut ballast = File::create(format!("/proc/{process}/root{}/ballast", node.data().display()))?;
    let space = rustix::fs::fstatvfs(&ballast)?;
    io::copy(&mut io::repeat(0).take((space.f_bavail * space.f_frsize).saturating_sub(free_bytes)), &mut ballast)?;
    Ok(())
}

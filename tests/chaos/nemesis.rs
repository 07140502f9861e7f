//! Causes faults and ends them.

mod cuts;
mod disk;
mod moving;
mod outage;
mod upgrade;

use std::net::TcpStream;
use std::thread::sleep;
use std::time::Duration;

use raftsman_client::Client;
use raftsman_testkit::{ProcessCluster, try_wait_until, try_wait_until_some};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rustix::process::Signal;
use tokio::runtime::Handle;

use crate::chaos::fault::{Fault, Target};
use crate::chaos::workload::{Coordinated, GROUP, TOPIC, Waits};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// More connections than the number of files that a node may open.
const CONNECTIONS: usize = 300;

/// Causes faults in a cluster. The name is Jepsen's.
pub struct Nemesis<'a> {
    pub cluster: &'a mut ProcessCluster,
    pub client: &'a Client,
    pub runtime: &'a Handle,
    pub random: &'a mut StdRng,
    /// What the clients use coordinators for.
    pub coordinated: &'static [Coordinated],
}

impl Nemesis<'_> {
    /// Causes a fault, waits and ends it. Returns a description for reports.
    ///
    /// # Errors
    /// The fault could not be caused, or the cluster did not recover.
    pub fn strike(&mut self, fault: Fault, waits: &Waits) -> Result<String, String> {
        match fault {
            Fault::Kill(target) => {
                let nodes = self.nodes(target)?;
                let dead = self.duration(0..2_500);
                self.signal(&nodes, Signal::KILL);
                for id in &nodes {
                    self.cluster.node(*id).kill();
                }
                sleep(dead);
                for id in &nodes {
                    self.cluster.node(*id).start();
                }
                Ok(format!("killed {nodes:?}, started again after {dead:?}"))
            }
            Fault::Stop(target) => {
                let nodes = self.nodes(target)?;
                let stopped = self.duration(500..5_000);
                self.signal(&nodes, Signal::STOP);
                sleep(stopped);
                self.signal(&nodes, Signal::CONT);
                Ok(format!("stopped {nodes:?} for {stopped:?}"))
            }
            Fault::Cut(cut, target) => self.cut(cut, target, waits),
            Fault::OpenFiles => self.connect_often(),
            Fault::Clock(seconds, target) => self.shift_clock(seconds, target),
            Fault::RollingRestart => self.restart_in_turn(),
            Fault::Upgrade(_) => self.upgrade_in_turn(),
            Fault::Rollback(_) => self.upgrade_and_roll_back(waits),
            Fault::Disk(fault, target) => self.disk_fault(fault, target),
            Fault::Move => self.move_partitions(),
            Fault::LongOutage => self.long_outage(),
        }
    }

    fn connect_often(&mut self) -> Result<String, String> {
        let target = self.one(Target::Leader)?;
        let long = self.duration(1_000..4_000);
        let address = self.cluster.node(target).client_address;
        let connect = |_| TcpStream::connect_timeout(&address, Duration::from_millis(500)).ok();
        let connections: Vec<TcpStream> = (0..CONNECTIONS).filter_map(connect).collect();
        sleep(long);
        Ok(format!("{} connections to node {target} for {long:?}", connections.len()))
    }

    fn shift_clock(&mut self, seconds: i64, target: Target) -> Result<String, String> {
        let target = self.one(target)?;
        let long = self.duration(2_000..5_000);
        let clock = self.cluster.clocks.get(target as usize - 1).ok_or("the nodes have no clocks of their own")?;
        clock.shift(seconds);
        sleep(long);
        clock.shift(0);
        // The node reads its clock file once a second.
        sleep(Duration::from_millis(1_200));
        Ok(format!("clock of node {target} off by {seconds} s for {long:?}"))
    }

    fn restart_in_turn(&mut self) -> Result<String, String> {
        let ids: Vec<i32> = self.cluster.nodes.iter().map(|node| node.id).collect();
        for id in &ids {
            self.cluster.node(*id).stop(WAIT_TIMEOUT);
            self.cluster.node(*id).start();
            self.wait_for_full_isr()?;
        }
        Ok(format!("restarted {ids:?}"))
    }

    /// Waits until every replica of the topic is in sync.
    ///
    /// # Errors
    /// One is not within a minute.
    pub fn wait_for_full_isr(&self) -> Result<(), String> {
        try_wait_until("every replica to be in sync", WAIT_TIMEOUT, || {
            let described = self.runtime.block_on(self.client.describe_topics(Some(&[TOPIC])));
            let is_full = |metadata: raftsman_client::Metadata| {
                let topic = metadata.topics.get(TOPIC)?;
                let full = topic.partitions.iter().all(|p| p.isr.len() == 3 && p.leader.is_some());
                Some(full && !topic.partitions.is_empty())
            };
            described.ok().and_then(is_full).unwrap_or(false)
        })
    }

    fn signal(&self, nodes: &[i32], signal: Signal) {
        for node in self.cluster.nodes.iter().filter(|node| nodes.contains(&node.id)) {
            node.signal(signal);
        }
    }

    fn duration(&mut self, milliseconds: std::ops::Range<u64>) -> Duration {
        Duration::from_millis(self.random.random_range(milliseconds))
    }

    fn nodes(&mut self, target: Target) -> Result<Vec<i32>, String> {
        match target {
            Target::All => Ok(self.cluster.nodes.iter().map(|node| node.id).collect()),
            one => Ok(vec![self.one(one)?]),
        }
    }

    /// Describes which nodes have which roles now, for reports. Coordinators are asked for only if
    /// the clients use them, because the request would create their topics.
    pub fn roles(&self) -> String {
        let described = self.runtime.block_on(self.client.describe_topics(Some(&[TOPIC])));
        let leaders = described.ok().and_then(|metadata| {
            Some(metadata.topics.get(TOPIC)?.partitions.iter().map(|p| p.leader).collect::<Vec<_>>())
        });
        let controller = self.active_controller();
        let coordinators: Vec<Option<i32>> = self.coordinated.iter().map(|what| self.coordinator(*what)).collect();
        format!("leaders {leaders:?}, controller {controller:?}, coordinators {coordinators:?}")
    }

    fn active_controller(&self) -> Option<i32> {
        let tools = self.cluster.tools();
        if self.cluster.controllers.is_empty() {
            return tools.active_controller().ok();
        }
        // Metadata names some broker in place of a dedicated controller.
        tools.ask(async |client| client.describe_quorum().await).ok().map(|quorum| quorum.leader_id)
    }

    fn coordinator(&self, what: Coordinated) -> Option<i32> {
        let found = match what {
            Coordinated::Group(id) => self.runtime.block_on(self.client.group_coordinator(id)),
            Coordinated::Transactions(id) => self.runtime.block_on(self.client.transaction_coordinator(id)),
        };
        found.ok()
    }

    /// The node that has the target's role now.
    ///
    /// # Errors
    /// No node has it within a minute, or the target is all nodes.
    pub fn one(&mut self, target: Target) -> Result<i32, String> {
        match target {
            Target::Leader => self.leader(),
            Target::Follower => {
                let leader = self.leader()?;
                self.other_replica(leader)
            }
            Target::Controller => {
                try_wait_until_some("an active controller", WAIT_TIMEOUT, || self.active_controller())
            }
            Target::Standby => {
                let active = self.one(Target::Controller)?;
                let ProcessCluster { nodes, controllers, .. } = &*self.cluster;
                let voters = if controllers.is_empty() { nodes } else { controllers };
                self.choose_except(voters.iter().map(|node| node.id).collect(), active)
            }
            Target::Coordinator => {
                let what = self.coordinated.choose(self.random).copied().unwrap_or(Coordinated::Group(GROUP));
                try_wait_until_some("a coordinator", WAIT_TIMEOUT, || self.coordinator(what))
            }
            Target::All => Err("every node is not one node".to_owned()),
        }
    }

    fn choose_except(&mut self, mut nodes: Vec<i32>, except: i32) -> Result<i32, String> {
        nodes.retain(|id| *id != except);
        nodes.choose(self.random).copied().ok_or_else(|| format!("there is no node besides {except}"))
    }

    /// A replica of partition 0 on another node.
    fn other_replica(&mut self, node: i32) -> Result<i32, String> {
        let tools = self.cluster.tools();
        let replicas = try_wait_until_some("the replicas of partition 0", WAIT_TIMEOUT, || {
            Some(tools.describe(TOPIC).ok()?.into_iter().find(|partition| partition.index == 0)?.replicas)
        })?;
        self.choose_except(replicas, node)
    }

    fn leader(&self) -> Result<i32, String> {
        try_wait_until_some("a leader of partition 0", WAIT_TIMEOUT, || {
            let metadata = self.runtime.block_on(self.client.describe_topics(Some(&[TOPIC])));
            metadata.ok()?.leader(TOPIC, 0)
        })
    }
}

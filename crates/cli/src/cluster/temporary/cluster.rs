//! The processes of the nodes. Methods identify a node by its index, not by its ID.

use std::net::SocketAddr;
use std::path::Path;
use std::pin::{Pin, pin};
use std::time::Duration;
use std::{io, slice};

use raftsman_broker::faults::FaultFile;
use raftsman_client::{NewTopic, Security};
use raftsman_config::JavaOptions;
use raftsman_net::listener::{Acceptor, ListeningSocket, ReservedPort, serve_relay};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, waitid};
use tokio::sync::watch;

use super::janitor::Janitor;
use super::plan::Plan;
use super::probe::Probe;
use super::start_queue;
use crate::cluster::{LOOK_EVERY, Node, supervisor};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Running,
    Paused,
    Stopped,
}

pub struct Cluster<'a> {
    pub nodes: Vec<Node>,
    ports: Vec<Vec<ReservedPort>>,
    registry: Option<ReservedPort>,
    /// The nodes' schema registries to which `registry` forwards.
    registries: watch::Sender<Vec<SocketAddr>>,
    is_paused: Vec<bool>,
    security: Security,
    janitor: &'a Janitor,
    log_level: Option<&'a str>,
}

impl<'a> Cluster<'a> {
    pub fn new(plan: Plan, janitor: &'a Janitor, log_level: Option<&'a str>) -> Cluster<'a> {
        let Plan { layouts, ports, registry, security } = plan;
        let is_paused = vec![false; layouts.len()];
        Cluster {
            nodes: layouts.into_iter().map(Node::new).collect(),
            ports,
            registry,
            registries: watch::Sender::default(),
            is_paused,
            security,
            janitor,
            log_level,
        }
    }

    pub fn directory(&self) -> &Path {
        self.janitor.directory()
    }

    /// The address of the schema registry that does not depend on a single node.
    pub fn registry(&self) -> Option<SocketAddr> {
        self.registry.as_ref().map(ReservedPort::address)
    }

    pub fn is_secure(&self) -> bool {
        !matches!(self.security, Security::Plaintext)
    }

    pub fn state(&self, index: usize) -> State {
        match self.nodes[index].process_id() {
            None => State::Stopped,
            Some(_) if self.is_paused[index] => State::Paused,
            Some(_) => State::Running,
        }
    }

    /// Starts all nodes, and waits until the cluster is ready.
    pub async fn launch(&mut self, topics: &[NewTopic]) -> Result<(), String> {
        start_queue::wait(self.directory()).await;
        // All ports listen first, so that no node has to retry its connections to the others.
        let sockets = (0..self.nodes.len()).map(|index| self.listen(index)).collect::<Result<Vec<_>, _>>()?;
        for (index, sockets) in sockets.into_iter().enumerate() {
            self.spawn(index, &sockets)?;
            self.route_registry(index, true);
        }
        let probe = self.probe()?;
        self.unless_node_exits(pin!(probe.prepare(topics))).await?;
        if let Some(port) = &self.registry {
            let acceptor = port.listen().and_then(|socket| Acceptor::new("registry".into(), socket));
            let acceptor = acceptor.map_err(|error| format!("cannot listen on {}: {error}", port.address()))?;
            tokio::spawn(serve_relay(acceptor, self.registries.subscribe()));
        }
        start_queue::leave(self.directory())
    }

    /// Starts or resumes a node. With a controller quorum, waits until the running nodes are in sync.
    pub async fn start(&mut self, index: usize) -> Result<(), String> {
        if self.state(index) == State::Stopped {
            let sockets = self.listen(index)?;
            self.spawn(index, &sockets)?;
        }
        self.nodes[index].signal(Signal::CONT);
        self.is_paused[index] = false;
        self.route_registry(index, true);
        if !self.has_quorum() {
            return Ok(());
        }
        let probe = self.probe()?;
        self.unless_node_exits(pin!(probe.wait_until_in_sync())).await
    }

    /// Sends SIGSTOP, and waits until all threads of the node have stopped.
    pub async fn pause(&mut self, index: usize) -> Result<(), String> {
        self.route_registry(index, false);
        let node = &self.nodes[index];
        let Some(pid) = node.process_id().and_then(|id| Pid::from_raw(id.cast_signed())) else { return Ok(()) };
        // A node that stopped while it holds this lock would block the others.
        let _lock =
            FaultFile::in_directory(self.directory()).lock().map_err(|error| format!("locking the faults: {error}"))?;
        self.is_paused[index] = true;
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | WaitIdOptions::NOHANG;
        while waitid(WaitId::Pid(pid), options).map_err(|error| format!("pausing the node: {error}"))?.is_none() {
            node.signal(Signal::STOP);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    }

    /// Performs a controlled shutdown. A node that takes too long is killed.
    pub async fn stop(&mut self, index: usize) -> Result<(), String> {
        self.route_registry(index, false);
        self.nodes[index].signal(Signal::CONT);
        let stopped = supervisor::stop(slice::from_mut(&mut self.nodes[index])).await;
        stopped.map(drop).map_err(|error| format!("stopping the node: {error}"))
    }

    pub async fn kill(&mut self, index: usize) -> Result<(), String> {
        self.route_registry(index, false);
        self.nodes[index].kill().await.map_err(|error| format!("killing node {}: {error}", self.nodes[index].id()))
    }

    pub async fn kill_all(&mut self) -> Result<(), String> {
        for index in 0..self.nodes.len() {
            self.kill(index).await?;
        }
        Ok(())
    }

    /// Returns the ID of a partition's leader. Waits for a failover that is in progress.
    pub async fn leader(&self, topic: &str, partition: i32) -> Result<i32, String> {
        self.probe()?.leader(topic, partition, self.has_quorum()).await
    }

    /// Marks the nodes that have exited as stopped, and returns a message for each.
    pub fn take_exits(&mut self) -> Result<Vec<String>, String> {
        let mut exits = Vec::new();
        for node in &mut self.nodes {
            if let Some(status) = node.take_exit().map_err(|error| format!("watching node {}: {error}", node.id()))? {
                exits.push(format!("node {} exited ({status}): {}", node.id(), node.last_words()));
            }
        }
        Ok(exits)
    }

    async fn unless_node_exits(
        &mut self,
        mut work: Pin<&mut dyn Future<Output = Result<(), String>>>,
    ) -> Result<(), String> {
        loop {
            let outcome = tokio::time::timeout(LOOK_EVERY, &mut work).await;
            if let Some(exit) = self.take_exits()?.pop() {
                return Err(exit);
            }
            if let Ok(outcome) = outcome {
                return outcome;
            }
        }
    }

    /// Updates the registries to which connections are forwarded. A restarted node is tried last, because it may still
    /// be catching up.
    fn route_registry(&self, index: usize, is_running: bool) {
        let address = self.nodes[index].layout().place.registry;
        self.registries.send_modify(|registries| {
            registries.retain(|other| Some(*other) != address);
            registries.extend(address.filter(|_| is_running));
        });
    }

    fn running(&self) -> Vec<&Node> {
        (0..self.nodes.len())
            .filter(|index| self.state(*index) == State::Running)
            .map(|index| &self.nodes[index])
            .collect()
    }

    fn has_quorum(&self) -> bool {
        self.running().len() > self.nodes.len() / 2
    }

    fn probe(&self) -> Result<Probe, String> {
        Probe::new(&self.running(), &self.security)
    }

    fn listen(&self, index: usize) -> Result<Vec<ListeningSocket>, String> {
        let sockets: io::Result<_> = self.ports[index].iter().map(ReservedPort::listen).collect();
        sockets.map_err(|error| format!("cannot listen on the ports of node {}: {error}", self.nodes[index].id()))
    }

    fn spawn(&mut self, index: usize, sockets: &[ListeningSocket]) -> Result<(), String> {
        let started = self.nodes[index].start_with(&|command| {
            for (name, _) in std::env::vars_os().filter(|(name, _)| is_for_application(&name.to_string_lossy())) {
                command.env_remove(name);
            }
            command.args(self.log_level.map(|level| format!("--log-level={level}")));
            self.janitor.adopt(command.as_std_mut())?;
            ListeningSocket::pass_to(sockets, command.as_std_mut())
        });
        started.map_err(|error| error.to_string())
    }
}

/// Whether a node would misread an environment variable of the application under test as its own.
fn is_for_application(name: &str) -> bool {
    name.starts_with("KAFKA_") || name == "RUST_LOG" || JavaOptions::are_in(name)
}

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tempfile::TempDir;

use crate::disk_faults::FaultyDisk;
use crate::{
    Access, Certificates, Identity, Load, LoadOptions, NodeClock, NodeNetwork, ProcessNode, Protection, Tools,
    WAIT_TIMEOUT, wait_until,
};

#[derive(Debug, Clone, Default)]
pub struct ClusterOptions {
    /// The number of nodes, or 0 for 3. Each is a broker, and also a controller unless there are dedicated ones.
    pub nodes: usize,
    /// The number of further nodes that are only controllers.
    pub dedicated_controllers: usize,
    /// Settings of every node, which override the defaults.
    pub settings: Vec<(String, String)>,
    /// Whether the replication settings are left to the nodes' defaults. Otherwise they are written out, as Kafka and
    /// earlier releases need.
    pub has_default_replication: bool,
    /// Whether each node gets its own network namespace, which needs
    /// [root](crate::Need::Root). Otherwise each gets its own loopback address.
    pub has_network: bool,
    /// The limit of open files of each node. If `None`, it is that of this process.
    pub open_files: Option<u64>,
    /// Whether each node's wall clock can be shifted, which needs
    /// [libfaketime](crate::Need::Faketime).
    pub has_clocks: bool,
    /// Whether each node's disk can be made to fail.
    pub has_faulty_disks: bool,
    /// The program with which the nodes start. If `None`, it is the one that is tested.
    pub program: Option<PathBuf>,
    /// Whether a node is killed when the thread that started it ends, whatever ends it.
    pub ends_with_thread: bool,
}

impl ClusterOptions {
    pub fn new(nodes: usize, settings: &[(&str, &str)]) -> ClusterOptions {
        let settings = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        ClusterOptions { nodes, settings, ..ClusterOptions::default() }
    }

    /// Options for Kafka's Java clients, on Raftsman or on [Apache Kafka](crate::apache_kafka). One
    /// node coordinates all transactions, so that it can be found and killed.
    pub fn for_java_clients(nodes: usize, program: Option<&Path>) -> ClusterOptions {
        let replicas = nodes.min(3).to_string();
        let settings = [
            ("transaction.state.log.num.partitions", "1"),
            ("transaction.state.log.replication.factor", &replicas),
            ("transaction.state.log.min.isr", if nodes >= 3 { "2" } else { "1" }),
            ("offsets.topic.num.partitions", "3"),
            ("group.initial.rebalance.delay.ms", "0"),
            // A killed member leaves its group sooner.
            ("group.consumer.min.session.timeout.ms", "6000"),
            ("group.consumer.session.timeout.ms", "6000"),
            ("group.streams.min.session.timeout.ms", "6000"),
            ("group.streams.session.timeout.ms", "6000"),
            ("group.streams.min.heartbeat.interval.ms", "1500"),
            ("group.streams.heartbeat.interval.ms", "1500"),
        ];
        ClusterOptions { program: program.map(Path::to_owned), ends_with_thread: true, ..Self::new(nodes, &settings) }
    }
}

fn replication_settings(brokers: usize) -> [(&'static str, String); 3] {
    [
        ("default.replication.factor", brokers.min(3).to_string()),
        ("offsets.topic.replication.factor", brokers.min(3).to_string()),
        ("min.insync.replicas", if brokers >= 3 { "2" } else { "1" }.to_string()),
    ]
}

/// A cluster of `raftsman server` processes, with its data in a temporary directory.
///
/// Each node has its own loopback address 127.x.y.z. No other process can take the port of a killed
/// node, so connections to it are refused, as they would be if it ran on its own machine.
pub struct ProcessCluster {
    /// Ordered by node id. The ids start at 1.
    pub nodes: Vec<ProcessNode>,
    /// The dedicated controllers. Their ids follow those of `nodes`.
    pub controllers: Vec<ProcessNode>,
    /// `Some` with [`ClusterOptions::has_network`].
    pub network: Option<NodeNetwork>,
    /// One for each node with [`ClusterOptions::has_clocks`], else empty.
    pub clocks: Vec<NodeClock>,
    /// One for each node with [`ClusterOptions::has_faulty_disks`], else empty.
    pub disks: Vec<FaultyDisk>,
    /// The identity of the rig's clients. [`close`](ProcessCluster::close) makes it a super user.
    pub administrator: Identity,
    /// Removed when the cluster is dropped.
    data: TempDir,
}

impl ProcessCluster {
    /// Starts a cluster and waits until all its brokers serve clients.
    ///
    /// # Panics
    /// This takes more than two minutes.
    pub fn start(options: &ClusterOptions) -> ProcessCluster {
        let mut cluster = ProcessCluster::prepare(options);
        cluster.start_nodes();
        cluster
    }

    /// Starts the nodes that do not run, and waits until all brokers serve clients.
    pub fn start_nodes(&mut self) {
        for node in self.controllers.iter_mut().chain(&mut self.nodes) {
            if !node.is_running() {
                node.restart();
            }
        }
        self.wait_until_listening();
        self.wait_until_complete();
    }

    /// Like [`start_nodes`](Self::start_nodes), but one broker at a time, because dozens of starting processes starve the
    /// controllers on a small machine. Needs dedicated controllers.
    pub fn start_nodes_in_turn(&mut self) {
        for controller in &mut self.controllers {
            if !controller.is_running() {
                controller.restart();
            }
        }
        for node in &mut self.nodes {
            if !node.is_running() {
                let before = node.lines_with(&["INFO ready"]).len();
                node.restart();
                crate::wait_until("a broker to start", crate::WAIT_TIMEOUT, || {
                    node.lines_with(&["INFO ready"]).len() > before
                });
            }
        }
        self.wait_until_complete();
    }

    /// Configures a cluster without starting it.
    pub fn prepare(options: &ClusterOptions) -> ProcessCluster {
        let count = if options.nodes == 0 { 3 } else { options.nodes };
        let total = count + options.dedicated_controllers;
        let data = tempfile::Builder::new().prefix("raftsman-test-").tempdir().expect("a temporary folder can be made");
        let network =
            options.has_network.then(|| NodeNetwork::create(total).expect("root may make network namespaces"));
        let addresses = addresses(network.as_ref(), total);
        let voters: Vec<String> =
            addresses.iter().enumerate().map(|(i, (_, controller))| format!("{}@{controller}", i + 1)).collect();
        let mut nodes: Vec<ProcessNode> = addresses
            .iter()
            .enumerate()
            .map(|(i, (client, controller))| {
                let id = i as i32 + 1;
                let directory = data.path().join(format!("node-{id}"));
                let mut settings: Vec<(String, String)> = [
                    ("node.id", id.to_string()),
                    ("listeners", format!("PLAINTEXT://{client},CONTROLLER://{controller}")),
                    ("controller.quorum.voters", voters.join(",")),
                    ("log.dirs", directory.join("data").display().to_string()),
                    ("num.network.threads", "1".to_string()),
                ]
                .into_iter()
                .chain(replication_settings(count).into_iter().filter(|_| !options.has_default_replication))
                .map(|(key, value)| (key.to_owned(), value))
                .collect();
                settings.extend(options.settings.iter().cloned());
                // Otherwise whichever node of all running tests got the default port would send the console's requests.
                if settings.iter().all(|(key, _)| key != "console.listener") {
                    settings.push(("console.listener".to_owned(), "none".to_owned()));
                }
                ProcessNode::new(id, *client, directory, settings)
            })
            .collect();
        for node in &mut nodes {
            let namespace = network.as_ref().map(|network| network.launcher(node.id));
            let limit = options.open_files.map(|limit| ["prlimit".to_owned(), format!("--nofile={limit}:{limit}")]);
            let mut launcher: Vec<String> =
                namespace.into_iter().flatten().chain(limit.into_iter().flatten()).collect();
            if options.ends_with_thread {
                launcher.extend(crate::ENDS_WITH_PARENT.map(str::to_owned));
            }
            node.launch_through(&launcher.iter().map(String::as_str).collect::<Vec<_>>());
            node.run_program(options.program.clone());
        }
        let controllers = split_roles(&mut nodes, count, &voters);
        let clocks = match options.has_clocks {
            true => nodes.iter_mut().map(NodeClock::install).collect(),
            false => Vec::new(),
        };
        let disks = match options.has_faulty_disks {
            true => nodes.iter_mut().map(ProcessNode::use_faulty_disk).collect(),
            false => Vec::new(),
        };
        ProcessCluster { nodes, controllers, network, clocks, disks, administrator: Identity::default(), data }
    }

    /// Gives the nodes the settings of a protection for their next starts. Returns the authority
    /// that has signed their certificates.
    pub fn close(&mut self, protection: Protection) -> Certificates {
        let certificates = Certificates::create(&self.data.path().join("certificates"));
        protection.configure(&mut self.nodes, &certificates);
        self.administrator = protection.identity(Protection::ADMINISTRATOR, &certificates);
        certificates
    }

    /// Adds a node that is only a broker, with the settings of the others. It is not started.
    ///
    /// # Panics
    /// The nodes have networks of their own: there is none for another one.
    pub fn add_broker(&mut self) -> &mut ProcessNode {
        assert!(self.network.is_none(), "the network has no place for another node");
        let id = self.all_nodes().count() as i32 + 1;
        let first = &self.nodes[0];
        let SocketAddr::V4(address) = first.client_address else { panic!("nodes have IPv4 addresses") };
        let [a, b, c, _] = address.ip().octets();
        let [client] = free_ports(node_host([a, b, c, id as u8]));
        let directory = first.directory().with_file_name(format!("node-{id}"));
        let mut node = ProcessNode::new(id, client, directory.clone(), first.settings().to_vec());
        node.set("node.id", &id.to_string());
        node.set("process.roles", "broker");
        node.set("listeners", &format!("PLAINTEXT://{client}"));
        node.set("log.dirs", &directory.join("data").display().to_string());
        node.run_program(first.program().cloned());
        self.nodes.push(node);
        let last = self.nodes.len() - 1;
        &mut self.nodes[last]
    }

    /// The brokers and the dedicated controllers.
    pub fn all_nodes(&self) -> impl Iterator<Item = &ProcessNode> {
        self.nodes.iter().chain(&self.controllers)
    }

    /// How often a controller has become active so far. It is read from the logs, so cuts do not affect it.
    pub fn controller_elections(&self) -> usize {
        self.all_nodes().map(|node| node.lines_with(&["this controller is now active"]).len()).sum()
    }

    /// The `bootstrap.servers` for clients.
    pub fn bootstrap_servers(&self) -> String {
        let addresses: Vec<String> = self.nodes.iter().map(|n| n.client_address.to_string()).collect();
        addresses.join(",")
    }

    /// All nodes, for the administrator.
    pub fn access(&self) -> Access {
        Access { servers: self.bootstrap_servers(), identity: self.administrator.clone() }
    }

    /// Sends SIGKILL to every node before any of them can notice that another has ended.
    pub fn kill_all_at_once(&mut self) {
        for node in &self.nodes {
            node.signal(rustix::process::Signal::KILL);
        }
        for node in &mut self.nodes {
            node.kill();
        }
    }

    /// Kills a node and waits until it has left every ISR of a topic. Otherwise the ISRs that are
    /// seen after its next start could be those from before the kill.
    pub fn kill_and_wait_until_missed(&mut self, id: i32, topic: &str) {
        self.node(id).kill();
        self.tools().wait_for_partitions(&format!("node {id} to leave the ISR"), topic, |p| !p.isr.contains(&id));
    }

    /// Writes what each node has printed to `node-ID.log` in a directory, which is made.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn keep_logs(&self, directory: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(directory)?;
        self.all_nodes()
            .try_for_each(|node| std::fs::write(directory.join(format!("node-{}.log", node.id)), node.output()))
    }

    /// Grants a user the permissions that these arguments of `kafka-acls` name, and waits until every
    /// node knows them. All nodes must run.
    #[track_caller]
    pub fn allow(&self, user: &str, permissions: &[&str]) {
        let principal = format!("User:{user}");
        let arguments = [&["--add", "--allow-principal", &principal], permissions].concat();
        // A broker responds to a change when it has the metadata of that moment. Adding an ACL again
        // changes nothing.
        for node in &self.nodes {
            let tools = Tools::at(self.access().at(node.client_address));
            tools.run("kafka-acls", &arguments).expect("the administrator may add ACLs");
        }
    }

    /// Starts a load on a topic.
    pub fn load(&self, topic: &str, partitions: i32) -> Load {
        Load::start(self.access(), LoadOptions::new(topic, partitions))
    }

    pub fn tools(&self) -> Tools {
        Tools::at(self.access())
    }

    /// # Panics
    /// The cluster has no node with this id.
    pub fn node(&mut self, id: i32) -> &mut ProcessNode {
        self.nodes
            .iter_mut()
            .chain(&mut self.controllers)
            .find(|n| n.id == id)
            .expect("the node is one of the cluster's")
    }

    /// The disk of a node, if the cluster has [`ClusterOptions::has_faulty_disks`].
    pub fn disk(&self, id: i32) -> Option<&FaultyDisk> {
        let index = self.nodes.iter().position(|node| node.id == id)?;
        self.disks.get(index)
    }

    /// Waits until every node accepts connections.
    ///
    /// # Panics
    /// A node has ended, or does not accept connections in time.
    pub fn wait_until_listening(&mut self) {
        for node in &mut self.nodes {
            let address = node.client_address;
            wait_until(&format!("node {} to listen", node.id), WAIT_TIMEOUT, || {
                assert!(node.is_running(), "node {} ended instead of listening", node.id);
                std::net::TcpStream::connect_timeout(&address, Duration::from_millis(200)).is_ok()
            });
        }
    }

    /// Waits until every node knows all nodes as unfenced brokers. Nodes accept connections before
    /// that, but reject creating a topic with more replicas than they know brokers.
    ///
    /// # Panics
    /// A node has ended, or does not know all brokers in time.
    pub fn wait_until_complete(&mut self) {
        let (count, access) = (self.nodes.len(), self.access());
        for node in &mut self.nodes {
            let tools = Tools::at(access.at(node.client_address));
            wait_until(&format!("node {} to see {count} brokers", node.id), WAIT_TIMEOUT, || {
                assert!(node.is_running(), "node {} ended instead of serving", node.id);
                let described = tools.ask(async |client| client.describe_cluster().await);
                described.is_ok_and(|seen| seen.brokers.iter().filter(|broker| !broker.is_fenced).count() == count)
            });
        }
    }
}

/// Removes the nodes after the first `brokers`, and returns them as dedicated controllers. If there are none, all nodes
/// keep both roles.
fn split_roles(nodes: &mut Vec<ProcessNode>, brokers: usize, voters: &[String]) -> Vec<ProcessNode> {
    if nodes.len() > brokers {
        for (index, node) in nodes.iter_mut().enumerate() {
            let listeners = node.setting("listeners").unwrap_or_default().to_owned();
            let (client, controller) = listeners.split_once(',').expect("a node has two listeners");
            let (role, listener) = if index < brokers { ("broker", client) } else { ("controller", controller) };
            node.set("process.roles", role);
            node.set("listeners", listener);
            node.set("controller.quorum.voters", &voters[brokers..].join(","));
        }
    }
    nodes.split_off(brokers)
}

/// The addresses of each node's listeners for clients and for controllers.
fn addresses(network: Option<&NodeNetwork>, count: usize) -> Vec<(SocketAddr, SocketAddr)> {
    let loopback = loopback_network();
    let of_node = |i: usize| match network {
        Some(network) => {
            // No other process runs in the node's namespace, so all ports are free.
            let address = |port| SocketAddr::from((network.address(i as i32), port));
            (address(NodeNetwork::BROKER_PORT), address(NodeNetwork::CONTROLLER_PORT))
        }
        None => free_ports(node_host([127, loopback.0, loopback.1, i as u8])).into(),
    };
    (1..=count).map(of_node).collect()
}

/// Only Linux has other loopback addresses than 127.0.0.1.
fn node_host(octets: [u8; 4]) -> Ipv4Addr {
    if cfg!(target_os = "linux") { octets.into() } else { Ipv4Addr::LOCALHOST }
}

/// Two bytes of a loopback address that distinguish this cluster from those of other tests that run
/// now.
fn loopback_network() -> (u8, u8) {
    static NEXT: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    let count = NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    let first = std::process::id().wrapping_mul(2_654_435_761) >> 16;
    // The factor is odd, so that no two clusters of this process have the same 16 bits.
    let [_, _, a, b] = first.wrapping_add(count.wrapping_mul(40_503)).to_be_bytes();
    // Other programs on the machine use 127.0.x.y.
    (a.max(1), b)
}

/// Free ports of a loopback address. No port is returned twice in this process, because its first
/// user may not be listening yet.
pub fn free_ports<const N: usize>(host: Ipv4Addr) -> [SocketAddr; N] {
    static GIVEN: Mutex<BTreeSet<SocketAddr>> = Mutex::new(BTreeSet::new());
    let mut given = GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
    // The system may draw a port again as soon as its listener is closed, so all are open together.
    let mut listeners = Vec::new();
    [(); N].map(|()| {
        loop {
            let listener = TcpListener::bind((host, 0)).expect("a loopback address has a free port");
            let address = listener.local_addr().expect("a bound listener has an address");
            listeners.push(listener);
            if given.insert(address) {
                break address;
            }
        }
    })
}

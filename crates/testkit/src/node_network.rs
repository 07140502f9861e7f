use std::fs::File;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

/// The directory in which Linux has named network namespaces.
const NAMESPACES: &str = "/run/netns";
/// The last byte of the host's address in each network.
const HOST: u8 = 254;

/// A network in which packets between nodes, or between nodes and clients, can be dropped in either
/// direction. Each node has its own network namespace, and a bridge connects them. Clients run in
/// the host's namespace. Needs root.
///
/// The bridge has a namespace too, so that the host's packet filter does not affect it. The
/// addresses are in 198.18.0.0/15, which is reserved for tests (RFC 2544).
#[derive(Debug)]
pub struct NodeNetwork {
    /// The prefix of the namespaces' names. It contains the process id and `subnet`.
    name: String,
    subnet: (u8, u8),
    nodes: usize,
}

impl NodeNetwork {
    /// The port of every broker, for clients and replication.
    pub const BROKER_PORT: u16 = 19_092;
    pub const CONTROLLER_PORT: u16 = 19_093;

    /// Creates the network for nodes 1 to `nodes`.
    ///
    /// # Errors
    /// A system tool failed.
    pub fn create(nodes: usize) -> Result<NodeNetwork, String> {
        run(Command::new("mkdir").args(["-p", NAMESPACES]))?;
        // The lock keeps two processes from taking the same addresses.
        let lock = File::create("/run/raftsman-test-networks.lock").map_err(|error| error.to_string())?;
        lock.lock().map_err(|error| error.to_string())?;
        remove_orphans()?;
        let taken = namespaces()?;
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let first = std::process::id().wrapping_add(COUNT.fetch_add(1, Ordering::Relaxed)) % 512;
        let subnet = (0..512)
            .map(|step| (first + step) % 512)
            .map(|number| (18 + (number / 256) as u8, (number % 256) as u8))
            .find(|(a, b)| !taken.iter().any(|name| name.contains(&format!("-{a}.{b}-"))))
            .ok_or("all 512 networks for tests are taken")?;
        let name = format!("raftsman-{}-{}.{}", std::process::id(), subnet.0, subnet.1);
        let network = NodeNetwork { name, subnet, nodes };
        network.create_interfaces()?;
        Ok(network)
    }

    fn create_interfaces(&self) -> Result<(), String> {
        let switch = self.switch();
        let interface = self.host_interface();
        let mut host = vec![format!("netns add {switch}")];
        host.extend(self.node_ids().map(|node| format!("netns add {}", self.namespace(node))));
        host.push(format!("link add {interface} type veth peer name host netns {switch}"));
        for node in self.node_ids() {
            let namespace = self.namespace(node);
            host.push(format!("link add n{node} netns {switch} type veth peer name eth0 netns {namespace}"));
        }
        host.push(format!("address add {}/24 dev {interface}", self.host_address()));
        host.push(format!("link set {interface} up"));
        batch(None, &host)?;
        let mut bridge = vec!["link add bridge type bridge".to_owned()];
        for port in std::iter::once("host".to_owned()).chain(self.node_ids().map(|node| format!("n{node}"))) {
            bridge.push(format!("link set {port} master bridge up"));
        }
        bridge.push("link set bridge up".to_owned());
        batch(Some(&switch), &bridge)?;
        for node in self.node_ids() {
            let inside = [
                format!("address add {}/24 dev eth0", self.address(node)),
                "link set eth0 up".to_owned(),
                "link set lo up".to_owned(),
            ];
            batch(Some(&self.namespace(node)), &inside)?;
        }
        Ok(())
    }

    pub fn address(&self, node: i32) -> Ipv4Addr {
        Ipv4Addr::new(198, self.subnet.0, self.subnet.1, node as u8)
    }

    /// The start of a command line that runs a program in a node's namespace.
    pub fn launcher(&self, node: i32) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={NAMESPACES}/{}", self.namespace(node)), "--".to_owned()]
    }

    /// Drops all packets that `from` sends to `to`, but not those in the other direction.
    ///
    /// # Panics
    /// The packet filter cannot be set.
    pub fn drop_packets(&self, from: i32, to: i32) {
        self.filter(to, &["-A", "INPUT", "-s", &self.address(from).to_string(), "-j", "DROP"]);
    }

    /// Drops all packets between two nodes.
    pub fn cut_link(&self, one: i32, other: i32) {
        self.drop_packets(one, other);
        self.drop_packets(other, one);
    }

    /// Drops the packets that `from` sends to a port of `to`. Connections that `to` opens keep working.
    pub fn block_port(&self, from: i32, to: i32, port: u16) {
        let (source, port) = (self.address(from).to_string(), port.to_string());
        self.filter(to, &["-A", "INPUT", "-s", &source, "-p", "tcp", "--dport", &port, "-j", "DROP"]);
    }

    /// Drops a random share of the packets between a node and the other nodes, in each direction.
    pub fn lose_packets(&self, node: i32, percent: u8) {
        let share = (f64::from(percent) / 100.0).to_string();
        let random = ["-m", "statistic", "--mode", "random", "--probability", &share, "-j", "DROP"];
        for (from, to) in self.node_ids().filter(|id| *id != node).flat_map(|peer| [(node, peer), (peer, node)]) {
            self.filter(to, &[&["-A", "INPUT", "-s", &self.address(from).to_string()], &random[..]].concat());
        }
    }

    /// Drops all packets between a node and its clients.
    ///
    /// # Panics
    /// The packet filter cannot be set.
    pub fn drop_clients(&self, node: i32) {
        self.filter(node, &["-A", "INPUT", "-s", &self.host_address().to_string(), "-j", "DROP"]);
        self.filter(node, &["-A", "OUTPUT", "-d", &self.host_address().to_string(), "-j", "DROP"]);
    }

    /// Stops dropping packets.
    ///
    /// # Panics
    /// The packet filter cannot be reset.
    pub fn heal(&self) {
        for node in self.node_ids() {
            self.filter(node, &["-F"]);
        }
    }

    fn filter(&self, node: i32, rule: &[&str]) {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={NAMESPACES}/{}", self.namespace(node))).args(["iptables", "-w"]).args(rule);
        if let Err(error) = run(&mut command) {
            panic!("the packets of node {node} cannot be filtered: {error}");
        }
    }

    fn node_ids(&self) -> impl Iterator<Item = i32> + use<> {
        1..=self.nodes as i32
    }

    fn namespace(&self, node: i32) -> String {
        format!("{}-{node}", self.name)
    }

    fn switch(&self) -> String {
        format!("{}-switch", self.name)
    }

    fn host_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(198, self.subnet.0, self.subnet.1, HOST)
    }

    /// Names of interfaces are limited to 15 characters.
    fn host_interface(&self) -> String {
        format!("raftsman{}.{}", self.subnet.0, self.subnet.1)
    }
}

impl Drop for NodeNetwork {
    fn drop(&mut self) {
        // Deleting the namespaces also deletes their interfaces.
        for name in self.node_ids().map(|node| self.namespace(node)).chain([self.switch()]) {
            if let Err(error) = run(Command::new("ip").args(["netns", "delete", &name])) {
                eprintln!("namespace {name} is left behind: {error}");
            }
        }
    }
}

/// Removes the namespaces of processes that were killed before they could do it themselves.
fn remove_orphans() -> Result<(), String> {
    for name in namespaces()? {
        let owner = name.strip_prefix("raftsman-").and_then(|rest| rest.split('-').next());
        if owner.is_some_and(|process| !Path::new("/proc").join(process).exists()) {
            run(Command::new("ip").args(["netns", "delete", &name]))?;
        }
    }
    Ok(())
}

fn namespaces() -> Result<Vec<String>, String> {
    let entries = std::fs::read_dir(NAMESPACES).map_err(|error| format!("{NAMESPACES}: {error}"))?;
    Ok(entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect())
}

/// Runs several commands of `ip` at once.
fn batch(namespace: Option<&str>, lines: &[String]) -> Result<(), String> {
    let mut command = Command::new("ip");
    if let Some(namespace) = namespace {
        command.args(["-n", namespace]);
    }
    let mut child = command
        .args(["-batch", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| format!("ip: {error}"))?;
    if let Some(input) = child.stdin.as_mut() {
        input.write_all((lines.join("\n") + "\n").as_bytes()).map_err(|error| format!("ip: {error}"))?;
    }
    finished("ip -batch", &child.wait_with_output().map_err(|error| error.to_string())?)
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    finished(&format!("{command:?}"), &output)
}

fn finished(what: &str, output: &std::process::Output) -> Result<(), String> {
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{what}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

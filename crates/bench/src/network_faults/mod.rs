//! Keeps a fault in place on three nodes, and measures the longest write pause of any partition and the number of
//! controller elections. Each fault gets a new cluster.

mod probe;

use std::fs::File;
use std::io::{self, Read};
use std::thread::sleep;
use std::time::Duration;

use clap::ValueEnum;
use raftsman_testkit::{
    ClusterOptions, ENDS_WITH_PARENT, Need, NodeNetwork, ProcessCluster, ProcessNode, WAIT_TIMEOUT, java, python,
};

use self::probe::Probe;
use crate::meter::monotonic_ms;
use crate::report::{Result, figure};
use crate::steady::{Ack, SteadyProducer, TOPIC};

/// Each node leads one partition.
const PARTITIONS: i32 = 3;
const SMALL_DISK_NODE: i32 = 3;
/// What remains free on a full disk. It is less than the reserve that clients may not fill.
const FREE_BYTES: u64 = 8 << 20;

/// The producers that wait for a lost host: the name, the settings and the aim.
const CLIENTS: [(&str, &str, &str); 5] = [
    ("librdkafka, defaults", "enable.idempotence=false", ""),
    ("librdkafka, idempotent", "", "15 s"),
    ("librdkafka, idempotent and tuned", "socket.timeout.ms=5000 topic.metadata.refresh.interval.ms=5000", ""),
    ("Java, defaults", "", ""),
    ("Java, tuned", "request.timeout.ms=5000", ""),
];

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    ControllerPort,
    CutLink,
    UnreachableBroker,
    ReturningBroker,
    FullDisk,
    FlappingStandby,
    LostHost,
}

impl Fault {
    /// The description, the aim, and the seconds for which the measurement continues after [`inject`].
    fn row(self) -> (&'static str, &'static str, u64) {
        match self {
            Fault::ControllerPort => ("the active controller's port is blocked", "5 s", 12),
            Fault::CutLink => ("one link between two brokers is cut", "5 s", 12),
            Fault::UnreachableBroker => ("a broker sends heartbeats, but nobody reaches it", "5 s", 12),
            // A restarted broker would get its leaderships back after 10 s.
            Fault::ReturningBroker => ("a broker restarts, and nobody reaches it", "no pause", 20),
            Fault::FullDisk => ("a leader's disk is full", "5 s", 15),
            Fault::FlappingStandby => ("a standby's link flaps six times", "no election", 0),
            // The slowest client waits for 60 s.
            Fault::LostHost => ("a host loses power", "", 65),
        }
    }
}

pub fn run(faults: &[Fault]) -> Result {
    Need::Root.provide()?;
    let faults = if faults.is_empty() { Fault::value_variants() } else { faults };
    faults.iter().copied().try_for_each(measure)
}

fn measure(fault: Fault) -> Result {
    let mut cluster = start(fault)?;
    let clients = if fault == Fault::LostHost { &CLIENTS[..] } else { &[] };
    let producers = clients.iter().map(|(name, settings, _)| start_producer(&cluster, name, settings));
    let producers = producers.collect::<Result<Vec<_>>>()?;
    let probe = Probe::start(&cluster)?;
    if cluster.tools().describe(TOPIC)?.iter().any(|partition| partition.leader != Some(partition.index + 1)) {
        return Err("a leadership moved before the fault: the machine is too busy".into());
    }
    let active = cluster.tools().active_controller()?;
    let (what, aim, seconds) = fault.row();
    let (elections, from_ms) = (cluster.controller_elections(), monotonic_ms());
    inject(fault, &mut cluster, active)?;
    sleep(Duration::from_secs(seconds));
    let (to_ms, elections) = (monotonic_ms(), cluster.controller_elections() - elections);
    figure(what, format!("{}, elections: {elections}", longest_pause(probe.acks.try_iter(), from_ms, to_ms)), aim);
    for ((name, _, aim), producer) in clients.iter().zip(producers) {
        figure(&format!("  {name}"), longest_pause(producer.take_acks(), from_ms, to_ms), aim);
        producer.stop()?;
    }
    Ok(())
}

fn start(fault: Fault) -> Result<ProcessCluster> {
    let has_network = fault != Fault::FullDisk;
    let options = ClusterOptions { has_network, ends_with_thread: true, ..ClusterOptions::new(3, &[]) };
    let mut cluster = ProcessCluster::prepare(&options);
    if fault == Fault::FullDisk {
        use_small_disk(cluster.node(SMALL_DISK_NODE))?;
    }
    cluster.start_nodes();
    cluster
        .tools()
        .run("kafka-topics", &["--create", "--topic", TOPIC, "--replica-assignment", "1:2:3,2:3:1,3:1:2"])?;
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    Ok(cluster)
}

fn start_producer(cluster: &ProcessCluster, name: &str, settings: &str) -> Result<SteadyProducer> {
    Need::Python.provide()?;
    let mut command =
        if name.starts_with("Java") { java("bench", "Steady", "-Xmx128m")? } else { python("bench/steady.py") };
    command.args([&cluster.bootstrap_servers(), TOPIC, &PARTITIONS.to_string(), "50"]);
    // The clients log every timeout.
    command.args(settings.split_whitespace()).stderr(std::process::Stdio::null());
    SteadyProducer::spawn(command, PARTITIONS)
}

fn inject(fault: Fault, cluster: &mut ProcessCluster, active: i32) -> Result {
    let standby = active % 3 + 1;
    let other = standby % 3 + 1;
    if fault == Fault::ReturningBroker {
        cluster.node(standby).stop(WAIT_TIMEOUT).ok_or("the broker does not stop")?;
    }
    let network = cluster.network.as_ref().ok_or("the cluster has no network");
    let isolate = |network: &NodeNetwork| {
        network.drop_clients(standby);
        network.cut_link(standby, active);
        network.cut_link(standby, other);
    };
    match fault {
        Fault::ControllerPort => {
            network?.block_port(standby, active, NodeNetwork::CONTROLLER_PORT);
            network?.block_port(other, active, NodeNetwork::CONTROLLER_PORT);
        }
        Fault::CutLink => network?.cut_link(standby, other),
        Fault::UnreachableBroker | Fault::ReturningBroker => {
            network?.drop_clients(standby);
            network?.block_port(active, standby, NodeNetwork::BROKER_PORT);
            network?.block_port(other, standby, NodeNetwork::BROKER_PORT);
            if fault == Fault::ReturningBroker {
                cluster.node(standby).start();
            }
        }
        Fault::FullDisk => fill_disk(cluster.node(SMALL_DISK_NODE))?,
        Fault::FlappingStandby => {
            for _ in 0..6 {
                isolate(network?);
                sleep(Duration::from_secs(2));
                network?.heal();
                sleep(Duration::from_secs(3));
            }
        }
        Fault::LostHost => {
            isolate(network?);
            cluster.node(standby).kill();
        }
    }
    Ok(())
}

/// Mounts the node's data directory in a namespace that ends with the node.
fn use_small_disk(node: &mut ProcessNode) -> Result {
    let data = node.data().display().to_string();
    std::fs::create_dir_all(&data)?;
    let mount = ["unshare", "--mount", "sh", "-c", r#"mount -t tmpfs -o size=200m tmpfs "$0" && exec "$@""#, &data];
    node.launch_through(&[&mount[..], &ENDS_WITH_PARENT].concat());
    Ok(())
}

fn fill_disk(node: &ProcessNode) -> Result {
    let process = node.process_id().ok_or("the node has ended")?;
    let mut ballast = File::create(format!("/proc/{process}/root{}/ballast", node.data().display()))?;
    let space = rustix::fs::fstatvfs(&ballast)?;
    io::copy(&mut io::repeat(0).take((space.f_bavail * space.f_frsize).saturating_sub(FREE_BYTES)), &mut ballast)?;
    Ok(())
}

/// The longest time for which a partition acknowledged nothing. A pause that has not ended is given as a lower bound.
fn longest_pause(acks: impl Iterator<Item = Ack>, from_ms: f64, to_ms: f64) -> String {
    let mut last_ms = [from_ms; PARTITIONS as usize];
    let mut longest_ms = 0.0_f64;
    for ack in acks.filter(|ack| (from_ms..to_ms).contains(&ack.acked_ms)) {
        let previous_ms = std::mem::replace(&mut last_ms[ack.partition as usize], ack.acked_ms);
        longest_ms = longest_ms.max(ack.acked_ms - previous_ms);
    }
    let open_ms = to_ms - last_ms.into_iter().fold(to_ms, f64::min);
    let bound = if open_ms > longest_ms.min(1000.0) { "over " } else { "" };
    format!("{bound}{:.1} s", longest_ms.max(open_ms) / 1000.0)
}

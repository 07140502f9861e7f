//! The benchmark of `cargo xtask chaos --timings`: measures how long clients wait after faults, and
//! fails if an aim is missed. Run it by hand, with a release build on an idle machine.

use std::thread::sleep;
use std::time::{Duration, Instant};

use raftsman_client::{Client, NewTopic};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, try_wait_until_some};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rustix::process::Signal;
use tokio::runtime::Runtime;

use crate::chaos::aims::{Aim, Figures};
use crate::chaos::campaign::number;
use crate::chaos::fault::Target;
use crate::chaos::nemesis::Nemesis;
use crate::chaos::workload::{PARTITIONS, Rdkafka, TOPIC, Workload, short_timeout};

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
/// The pause between two faults. Preferred leaders lead again after it, and clients know them.
const REST: Duration = Duration::from_secs(12);

/// A cluster with a topic to which librdkafka's idempotent producer writes.
struct TimedCluster {
    runtime: Runtime,
    cluster: ProcessCluster,
    client: Client,
    random: StdRng,
    workload: Box<dyn Workload>,
}

impl TimedCluster {
    fn set(options: &ClusterOptions, settings: &[&str]) -> Result<TimedCluster, String> {
        let runtime = Runtime::new().map_err(|error| error.to_string())?;
        let cluster = ProcessCluster::start(options);
        let bootstrap = cluster.bootstrap_servers();
        let client = Client::unconnected(&bootstrap, short_timeout()).map_err(|error| error.to_string())?;
        cluster.tools().create_topic(TOPIC, PARTITIONS as usize, 3);
        let workload = Box::new(Rdkafka::start(&cluster.access(), runtime.handle(), PARTITIONS, settings)?);
        workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        Ok(TimedCluster { runtime, cluster, client, random: StdRng::seed_from_u64(1), workload })
    }

    fn nemesis(&mut self) -> Nemesis<'_> {
        Nemesis {
            cluster: &mut self.cluster,
            client: &self.client,
            runtime: self.runtime.handle(),
            random: &mut self.random,
            coordinated: &[],
        }
    }

    fn find(&mut self, target: Target) -> Result<i32, String> {
        let mut nemesis = self.nemesis();
        nemesis.wait_for_full_isr()?;
        nemesis.one(target)
    }

    /// The time from now until partition 0 has another leader than `old`, according to the other
    /// nodes.
    fn time_to_new_leader(&self, old: i32) -> Result<Duration, String> {
        let begun = Instant::now();
        let others: Vec<String> = self
            .cluster
            .nodes
            .iter()
            .filter(|node| node.id != old)
            .map(|node| node.client_address.to_string())
            .collect();
        let other = Client::unconnected(&others.join(","), short_timeout()).map_err(|error| error.to_string())?;
        try_wait_until_some("another leader", WAIT_TIMEOUT, || {
            let metadata = self.runtime.block_on(other.describe_topics(Some(&[TOPIC]))).ok()?;
            metadata.leader(TOPIC, 0).filter(|leader| *leader != old)
        })?;
        Ok(begun.elapsed())
    }

    /// Stops the clients, and checks that every acked record is in the log.
    fn close(self) -> Result<(), String> {
        match self.workload.finish()?.failure() {
            None => Ok(()),
            Some(failure) => Err(failure),
        }
    }
}

/// Producers should not notice the loss of a controller if its node leads none of their partitions.
const UNNOTICED: Aim = Aim::Median(Duration::from_millis(100));

#[test]
#[ignore = "run by cargo xtask chaos --timings"]
fn timings() {
    let rounds = number("RAFTSMAN_CHAOS_RUNS", 10);
    let mut figures = Figures::default();
    for measure in [stopped_leader, cut_off_leader, killed_controller] {
        if let Err(error) = measure(rounds, &mut figures) {
            figures.failed(error);
        }
    }
    assert!(figures.missed().is_empty(), "aims missed:\n{}", figures.missed().join("\n"));
}

/// Stops a leader with SIGSTOP. The client's requests time out after a second.
fn stopped_leader(rounds: u64, figures: &mut Figures) -> Result<(), String> {
    let mut timed = TimedCluster::set(&ClusterOptions::default(), &["socket.timeout.ms=1000"])?;
    let (mut leaders, mut clients) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let leader = timed.find(Target::Leader)?;
        let stopped = Instant::now();
        timed.cluster.node(leader).signal(Signal::STOP);
        leaders.push(timed.time_to_new_leader(leader)?);
        timed.workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        timed.cluster.node(leader).signal(Signal::CONT);
        clients.push(timed.workload.waits().longest_since(stopped));
        sleep(REST);
    }
    figures.add("stopped leader: until another leads", leaders, Aim::Longest(Duration::from_millis(1_500)));
    let what = "stopped leader: longest wait of a client with socket.timeout.ms=1000";
    figures.add(what, clients, Aim::Longest(Duration::from_secs(3)));
    timed.close()
}

/// Drops all packets between a leader and its peers. Clients with default settings stay connected
/// to it.
fn cut_off_leader(rounds: u64, figures: &mut Figures) -> Result<(), String> {
    Need::Root.provide()?;
    let options = ClusterOptions { has_network: true, ..ClusterOptions::default() };
    let mut timed = TimedCluster::set(&options, &[])?;
    let (mut leaders, mut clients) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let leader = timed.find(Target::Leader)?;
        let network = timed.cluster.network.as_ref().ok_or("no network")?;
        let cut = Instant::now();
        for peer in (1..=3).filter(|id| *id != leader) {
            network.drop_packets(leader, peer);
            network.drop_packets(peer, leader);
        }
        let new_leader = timed.time_to_new_leader(leader)?;
        timed.workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        timed.cluster.network.as_ref().ok_or("no network")?.heal();
        leaders.push(new_leader);
        clients.push(timed.workload.waits().longest_since(cut));
        sleep(REST);
    }
    figures.add("leader cut off its peers: until another leads", leaders, Aim::None);
    let what = "leader cut off its peers: longest wait of a client in default settings";
    figures.add(what, clients, Aim::Longest(Duration::from_secs(3)));
    timed.close()
}

/// Kills the active controller.
fn killed_controller(rounds: u64, figures: &mut Figures) -> Result<(), String> {
    let mut timed = TimedCluster::set(&ClusterOptions::default(), &[])?;
    let (mut creations, mut clients, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..rounds {
        let controller = timed.find(Target::Controller)?;
        let metadata = timed.runtime.block_on(timed.client.describe_topics(Some(&[TOPIC])));
        let metadata = metadata.map_err(|error| error.to_string())?;
        let elsewhere: Vec<usize> =
            (0..PARTITIONS).filter(|p| metadata.leader(TOPIC, *p) != Some(controller)).map(|p| p as usize).collect();
        let survivors: Vec<String> = timed
            .cluster
            .nodes
            .iter()
            .filter(|node| node.id != controller)
            .map(|node| node.client_address.to_string())
            .collect();
        let admin = Client::unconnected(&survivors.join(","), short_timeout()).map_err(|error| error.to_string())?;
        // Two replicas, because only two brokers are left.
        let topic = NewTopic {
            name: format!("next-{round}"),
            partitions: Some(1),
            replication_factor: Some(2),
            ..NewTopic::default()
        };
        let killed = Instant::now();
        timed.cluster.node(controller).kill();
        timed.runtime.block_on(admin.create_topic(&topic, false)).map_err(|error| error.to_string())?;
        creations.push(killed.elapsed());
        timed.workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        clients.push(timed.workload.waits().longest_since(killed));
        // Without such partitions there is nothing to measure.
        if !elsewhere.is_empty() {
            others.push(timed.workload.waits().longest_in(&elsewhere, killed));
        }
        timed.cluster.node(controller).start();
        timed.nemesis().wait_for_full_isr()?;
        sleep(REST);
    }
    let what = "killed controller: until the next topic is created";
    figures.add(what, creations, Aim::Median(Duration::from_millis(300)));
    figures.add("killed controller: longest wait for an ack, partitions led elsewhere", others, UNNOTICED);
    figures.add("killed controller: longest wait for an ack, any partition", clients, Aim::None);
    timed.close()
}

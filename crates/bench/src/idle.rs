//! What consumers cost three nodes while nothing is written: many consumers with a partition each,
//! and a single one with as many partitions.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, PATIENCE, ProcessCluster, java, wait_until};

use crate::consumers;
use crate::meter::{Meter, memory_mib};
use crate::processes::{numbers, raftsman_and_kafka, start_cluster, subcommand};
use crate::report::{Result, figure};

const TOPIC: &str = "idle";
const GROUP_SIZE: usize = 100;
/// Each consumer has two connections, and a process may open only so many files.
const GROUPS_PER_PROCESS: usize = 50;
/// Kafka refuses a request for 10,000 new partitions.
const PARTITIONS_AT_ONCE: usize = 5_000;
/// Longer than Raftsman's groups need to reach their longest heartbeat interval.
const GROUPS_SETTLE: Duration = Duration::from_secs(70);
const SETTLES: Duration = Duration::from_secs(10);
const MEASURED: Duration = Duration::from_secs(20);
/// How long consumers may need for their partitions. A broker that is too busy is measured with
/// those that have one by then.
const ASSIGNED_WITHIN: Duration = Duration::from_secs(60);

pub fn run(count: usize) -> Result {
    let groups = count.div_ceil(GROUP_SIZE);
    for (name, program) in raftsman_and_kafka()? {
        println!("{name}, {} consumers in groups of {GROUP_SIZE}", groups * GROUP_SIZE);
        let cluster = cluster_with_topic(program.as_deref(), GROUP_SIZE)?;
        let mut processes = Vec::new();
        for first in (0..groups).step_by(GROUPS_PER_PROCESS) {
            let mut process = subcommand(consumers::idle::NAME)?;
            process.args([&cluster.bootstrap_servers(), TOPIC, &GROUPS_PER_PROCESS.min(groups - first).to_string()]);
            processes.push(process);
        }
        measure(&cluster, processes, groups * GROUP_SIZE, GROUPS_SETTLE)?;
        drop(cluster);

        println!("{name}, one consumer of {count} partitions");
        let cluster = cluster_with_topic(program.as_deref(), count)?;
        let mut consumer = java("bench", "Idle", "-Xmx512m")?;
        consumer.args([&cluster.bootstrap_servers(), TOPIC]).stderr(Stdio::null());
        measure(&cluster, vec![consumer], 1, SETTLES)?;
    }
    Ok(())
}

fn cluster_with_topic(program: Option<&Path>, partitions: usize) -> Result<ProcessCluster> {
    // All consumers have the same address.
    let options = ClusterOptions::new(3, &[("max.connections.per.ip", &i32::MAX.to_string())]);
    let cluster = start_cluster(ClusterOptions { program: program.map(Path::to_owned), ..options });
    cluster.tools().create_topic(TOPIC, partitions.min(PARTITIONS_AT_ONCE), 1);
    for before in (PARTITIONS_AT_ONCE..partitions).step_by(PARTITIONS_AT_ONCE) {
        let count = partitions.min(before + PARTITIONS_AT_ONCE).to_string();
        cluster.tools().run("kafka-topics", &["--alter", "--topic", TOPIC, "--partitions", &count])?;
    }
    // The offsets are known once the brokers have created all logs.
    wait_until("the partitions", PATIENCE, || {
        let offsets = cluster.tools().run("kafka-get-offsets", &["--topic", TOPIC]);
        offsets.is_ok_and(|offsets| offsets.lines().count() == partitions)
    });
    std::thread::sleep(SETTLES);
    Ok(cluster)
}

fn measure(cluster: &ProcessCluster, processes: Vec<Command>, consumers: usize, settles: Duration) -> Result {
    figure("three nodes together, no consumers: CPU of a core, memory", usage(cluster, SETTLES), "");
    let mut clients: Vec<Clients> = processes.into_iter().map(Clients::start).collect::<Result<_>>()?;
    let mut count = || {
        clients.iter_mut().try_fold((0, 0), |(fetching, fetches), process| {
            process.count().map(|more| (fetching + more.0, fetches + more.1))
        })
    };
    // The first answer comes when all consumers have been started.
    count()?;
    let started = Instant::now();
    while count()?.0 < consumers && started.elapsed() < ASSIGNED_WITHIN {
        std::thread::sleep(Duration::from_secs(1));
    }
    std::thread::sleep(settles);
    let ((_, first), began) = (count()?, Instant::now());
    let with = usage(cluster, MEASURED);
    let (fetching, last) = count()?;
    let rate = (last - first) as f64 / began.elapsed().as_secs_f64();
    figure("the same with the consumers", with, "");
    figure(&format!("fetches of the {fetching} of {consumers} consumers that fetch"), format!("{rate:.0} /s"), "");
    Ok(())
}

/// The nodes' CPU during this time, and their memory after it.
fn usage(cluster: &ProcessCluster, time: Duration) -> String {
    let meter = Meter::of_nodes(cluster);
    std::thread::sleep(time);
    let percent = meter.read().percent_of_a_core();
    format!("{percent:.1} %, {:.0} MiB", memory_mib(cluster).iter().sum::<f64>())
}

/// The consumers' process, which ends when this is dropped.
struct Clients(Child);

impl Clients {
    fn start(mut command: Command) -> Result<Clients> {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        child.map(Clients).map_err(|error| format!("{command:?}: {error}").into())
    }

    /// Asks how many consumers are fetching, and how many fetches they have made.
    fn count(&mut self) -> Result<(usize, usize)> {
        let (input, output) = self.0.stdin.as_mut().zip(self.0.stdout.as_mut()).ok_or("the consumers have no pipes")?;
        let mut line = String::new();
        let answered = writeln!(input).and_then(|()| BufReader::new(output).read_line(&mut line));
        answered.map_err(|error| format!("the consumers failed: {error}"))?;
        let [fetching, fetches] = numbers(&line)?;
        Ok((fetching as usize, fetches as usize))
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        // Fails only if the process has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

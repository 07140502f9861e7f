//! Transactions with Kafka's own producer: their rate, the time of a commit, the broker's CPU time,
//! and how long commits wait for a new coordinator.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use raftsman_testkit::{ClusterOptions, ProcessCluster, java};

use crate::meter::{Meter, monotonic_ms};
use crate::processes::{numbers, raftsman_and_kafka, start_cluster};
use crate::report::{Result, figure, spread};
use crate::steady::SteadyProducer;

const TOPIC: &str = "transactions";
/// The leader of its only partition coordinates all transactions.
const STATE_TOPIC: &str = "__transaction_state";
/// Raftsman and Kafka take turns, because the machine may get slower or faster during a run.
const ROUNDS: usize = 2;
const SECONDS: u32 = 10;
const KILLS: usize = 5;
/// Name, unit and aim of each figure of a round.
const FIGURES: [(&str, &str, &str); 4] = [
    ("transactions of 10 records", "/s", "three times Kafka's"),
    ("commit, p50", "ms", ""),
    ("commit, p99", "ms", "3 ms"),
    ("broker CPU for each", "ms", ""),
];

pub fn run() -> Result {
    let brokers = raftsman_and_kafka()?;
    for partitions in [1, 10] {
        let mut rounds = [Vec::new(), Vec::new()];
        for _ in 0..ROUNDS {
            for ((_, program), rounds) in brokers.iter().zip(&mut rounds) {
                rounds.push(round(program.as_deref(), partitions)?);
            }
        }
        for ((name, program), rounds) in brokers.iter().zip(rounds) {
            println!("{name}, one node, {partitions} partitions");
            for (at, (what, unit, aim)) in FIGURES.into_iter().enumerate() {
                let values = rounds.iter().map(|round| round[at]).collect();
                figure(what, spread(values, unit), if program.is_none() { aim } else { "" });
            }
        }
    }
    println!("three nodes: from the kill of the coordinator to the next commit");
    for (name, program) in brokers {
        let times = kill_coordinators(program.as_deref())?;
        figure(name, spread(times, "ms"), if program.is_none() { "500 ms" } else { "" });
    }
    Ok(())
}

/// Starts a cluster with the topic, and prepares `Commits.java` for it.
fn prepare(program: Option<&Path>, nodes: usize, partitions: usize) -> Result<(ProcessCluster, Command)> {
    let cluster = start_cluster(ClusterOptions::for_java_clients(nodes, program));
    cluster.tools().create_topic(TOPIC, partitions, nodes);
    let mut producer = java("bench", "Commits", "-Xmx256m")?;
    producer.args([&cluster.bootstrap_servers(), TOPIC, &partitions.to_string()]).stderr(Stdio::null());
    Ok((cluster, producer))
}

/// Returns the values of [`FIGURES`].
fn round(program: Option<&Path>, partitions: usize) -> Result<[f64; 4]> {
    let (cluster, mut producer) = prepare(program, 1, partitions)?;
    let mut child = producer.arg(SECONDS.to_string()).stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(child.stdout.take().ok_or("the producer has no output")?).lines();
    let mut line = || lines.next().and_then(Result::ok).ok_or("the producer failed");
    // The first line ends the warm-up.
    line()?;
    let meter = Meter::of_nodes(&cluster);
    let [per_second, p50, p99] = numbers(&line()?)?;
    let cpu_ms = meter.read().cpu_seconds * 1e3;
    child.wait()?;
    Ok([per_second, p50, p99, cpu_ms / (per_second * f64::from(SECONDS))])
}

/// Returns the milliseconds from each kill to the end of the first transaction that began after it.
fn kill_coordinators(program: Option<&Path>) -> Result<Vec<f64>> {
    let (mut cluster, producer) = prepare(program, 3, 1)?;
    let (tools, producer) = (cluster.tools(), SteadyProducer::spawn(producer, 1)?);
    let mut times = Vec::new();
    for _ in 0..KILLS {
        let victim = tools.leader(STATE_TOPIC, 0);
        let killed_at = monotonic_ms();
        cluster.node(victim).kill();
        times.extend(producer.first_acks_after(killed_at, vec![0])?);
        cluster.node(victim).start();
        tools.wait_until_in_sync(TOPIC, 3);
        tools.wait_until_in_sync(STATE_TOPIC, 3);
        producer.wait_for_every_partition()?;
    }
    producer.stop()?;
    Ok(times)
}

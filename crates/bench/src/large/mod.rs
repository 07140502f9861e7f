//! The limits that only much data or many cores reveal. Where possible, the results are counts of reads or CPU time for
//! each thread, which the host's load does not change.

mod new_replica;
mod removal;
mod restart;
mod small_batches;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use futures::future::try_join_all;
use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, Identity, ProcessCluster, apache_kafka, raftsman_binary};

use crate::connection::{block_on, connect, write};
use crate::growth::requests::{batch, produce};
use crate::processes::{allow_many_files, start_cluster};
use crate::report::Result;
use crate::setup::{grow_topic, wait_until_in_sync};

const PARTS: [&str; 5] = ["removal", "recovery", "startup", "small-batches", "new-replica"];

#[derive(Args)]
pub struct Options {
    other: PathBuf,
    #[arg(value_parser = PARTS, default_values = PARTS)]
    parts: Vec<String>,
    /// Multiplies the data of `recovery` and `startup`
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u64).range(1..=100))]
    scale: u64,
    /// Runs `recovery` and `startup` with Apache Kafka too
    #[arg(long)]
    kafka: bool,
}

pub fn run(options: &Options) -> Result {
    allow_many_files()?;
    let other = options.other.canonicalize().map_err(|error| format!("{}: {error}", options.other.display()))?;
    for part in &options.parts {
        let mut programs = vec![("this build", raftsman_binary()), ("other", other.clone())];
        if options.kafka && ["recovery", "startup"].contains(&part.as_str()) {
            programs.push(("Apache Kafka", apache_kafka()?));
        }
        for (name, program) in programs {
            println!("{part}: {name}");
            let start = |nodes, settings: &[(&str, &str)]| {
                // The nodes share a small machine, and must not fence each other for that.
                let settings = [settings, &[("broker.session.timeout.ms", "9000")]].concat();
                start_cluster(ClusterOptions {
                    program: Some(program.clone()),
                    ..ClusterOptions::new(nodes, &settings)
                })
            };
            match part.as_str() {
                "removal" => removal::run(&start)?,
                "recovery" => restart::after_crash(&start, options.scale)?,
                "startup" => restart::with_many_segments(&start, options.scale)?,
                "small-batches" => small_batches::run(&start)?,
                _ => new_replica::run(&start)?,
            }
        }
    }
    Ok(())
}

/// Starts a number of nodes of the measured program, with these settings.
type Start<'a> = &'a dyn Fn(usize, &[(&str, &str)]) -> ProcessCluster;

/// Creates a topic whose partitions all have these replicas.
fn create(
    cluster: &ProcessCluster,
    name: &str,
    partitions: usize,
    replicas: &[i32],
    settings: &[(&str, &str)],
) -> Result {
    let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let assignments = vec![replicas.to_vec(); partitions];
    cluster.tools().create(&NewTopic { name: name.to_owned(), assignments, configs, ..NewTopic::default() });
    grow_topic(cluster, name, partitions, partitions)?;
    wait_until_in_sync(cluster, name)
}

/// Writes `batches` batches of `kilobytes` to each partition of a topic that the first node leads.
fn fill(cluster: &ProcessCluster, topic: &'static str, partitions: usize, batches: u64, kilobytes: usize) -> Result {
    let request = produce(topic, partitions, batch(kilobytes));
    block_on(async {
        let connection = connect(cluster.nodes[0].client_address, &Identity::default()).await?;
        let lane = async |first: u64| -> Result {
            for _ in (first..batches).step_by(4) {
                write(&connection, &request).await?;
            }
            Ok(())
        };
        try_join_all((0..4).map(lane)).await.map(drop)
    })
}

/// Repeats `step` with a pause, until `is_done`. Returns the duration of each step in milliseconds, in ascending order.
fn time_steps(pause: Duration, is_done: impl Fn() -> bool, mut step: impl FnMut() -> Result) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    while times.is_empty() || !is_done() {
        let began = Instant::now();
        step()?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
        std::thread::sleep(pause);
    }
    times.sort_by(f64::total_cmp);
    Ok(times)
}

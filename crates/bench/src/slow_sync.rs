//! The rates of clients with default settings on a disk with slow syncs, and their cost in broker CPU, next to another
//! binary and Apache Kafka. All clusters of a workload run at the same time, and get short blocks of load in turns.

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, ValueEnum};
use raftsman_testkit::{
    ClusterOptions, Need, ProcessCluster, apache_kafka, execute, java, python, raftsman_binary, repository, target,
};

use crate::meter::Meter;
use crate::processes::Dialogue;
use crate::report::{Result, figure, median, quartiles};
use crate::setup::create_topic;

const TOPIC: &str = "slow-sync";
const BULK_TOPIC: &str = "slow-sync-bulk";
const BULK_PARTITIONS: usize = 4;
const BLOCKS: usize = 20;
const WARM_UP_BLOCKS: usize = 8;
const KAFKA_WARM_UP_BLOCKS: usize = 40;

#[derive(Args)]
pub struct Options {
    other: PathBuf,
    /// By default all of them
    workloads: Vec<Workload>,
    /// The time that is added to each sync
    #[arg(long, default_value_t = 2000)]
    sync_delay_us: u32,
    /// Also measure Apache Kafka
    #[arg(long)]
    kafka: bool,
    /// The value of log.durability, which Kafka ignores. Several values, separated by commas, run in turns
    #[arg(long, value_delimiter = ',', default_value = "flushed", value_parser = ["flushed", "written"])]
    durability: Vec<String>,
    /// Let another producer write 100 MB/s in large batches to another topic during each block
    #[arg(long)]
    beside_bulk: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Workload {
    /// Records of 1,000 bytes to one partition with one replica
    Records,
    /// The same with three replicas
    Replicated,
    /// Transactions with one record in each of three partitions
    Transactions,
    /// The same with librdkafka instead of the Java client
    LibrdkafkaTransactions,
    /// The Java transactions, from sixteen producers at the same time
    ConcurrentTransactions,
    /// Synchronous offset commits of one consumer
    Commits,
    /// Asynchronous offset commits of one consumer
    AsyncCommits,
    /// Records of 1,000 bytes, each of which waits for the acknowledgement of the previous one
    SingleRecords,
}

impl Workload {
    /// The name, which is also the mode of `Blocks.java`, the number of nodes and the number of partitions.
    fn parameters(self) -> (&'static str, usize, usize) {
        match self {
            Workload::Records => ("records", 1, 1),
            Workload::Replicated => ("records", 3, 1),
            Workload::Transactions => ("transactions", 1, 3),
            Workload::LibrdkafkaTransactions => ("librdkafka's transactions", 1, 3),
            Workload::ConcurrentTransactions => ("concurrent-transactions", 1, 3),
            Workload::Commits => ("commits", 1, 1),
            Workload::AsyncCommits => ("async-commits", 1, 1),
            Workload::SingleRecords => ("single-records", 1, 1),
        }
    }

    fn client(self, bootstrap: &str, beside_bulk: bool) -> Result<Command> {
        let (name, _, partitions) = self.parameters();
        let mut command;
        if let Workload::LibrdkafkaTransactions = self {
            if beside_bulk {
                return Err("--beside-bulk needs a Java workload: name the workloads to run".into());
            }
            Need::Python.provide()?;
            command = python("bench/transactions.py");
            command.args([bootstrap, TOPIC, &partitions.to_string()]);
        } else {
            command = java("bench", "Blocks", "-Xmx256m")?;
            command.args([name, bootstrap, TOPIC]).args(beside_bulk.then_some(BULK_TOPIC));
        }
        Ok(command)
    }
}

/// One cluster and its client.
struct Side {
    name: String,
    client: Dialogue,
    rates: Vec<f64>,
    operations: f64,
    cpu_seconds: f64,
    cluster: ProcessCluster,
}

/// What all sides of a workload have in common.
#[derive(Clone, Copy)]
struct Setup<'a> {
    workload: Workload,
    /// The shared library that delays the syncs.
    library: &'a Path,
    beside_bulk: bool,
}

impl Side {
    fn start(name: String, program: &Path, durability: &str, setup: Setup<'_>, warm_up: usize) -> Result<Side> {
        let Setup { workload, library, beside_bulk } = setup;
        let (_, nodes, partitions) = workload.parameters();
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::for_java_clients(nodes, Some(program)));
        let library = library.display().to_string();
        for node in &mut cluster.nodes {
            node.set_environment("LD_PRELOAD", &library);
            node.set("log.durability", durability);
        }
        cluster.start_nodes();
        let process_id = cluster.nodes[0].process_id().ok_or("the node has ended")?;
        if !std::fs::read_to_string(format!("/proc/{process_id}/maps"))?.contains(&library) {
            return Err(format!("the syncs of {} cannot be delayed: use a dynamic build", program.display()).into());
        }
        create_topic(&cluster, TOPIC, partitions, nodes)?;
        if beside_bulk {
            create_topic(&cluster, BULK_TOPIC, BULK_PARTITIONS, nodes)?;
        }
        let mut client = Dialogue::start(workload.client(&cluster.bootstrap_servers(), beside_bulk)?)?;
        for _ in 0..warm_up {
            client.ask::<1>()?;
        }
        Ok(Side { name, client, rates: Vec::new(), operations: 0.0, cpu_seconds: 0.0, cluster })
    }

    fn run_block(&mut self) -> Result {
        let meter = Meter::of_nodes(&self.cluster);
        let [rate] = self.client.ask()?;
        let cost = meter.read();
        self.rates.push(rate);
        self.operations += rate * cost.seconds;
        self.cpu_seconds += cost.cpu_seconds;
        Ok(())
    }
}

pub fn run(options: &Options) -> Result {
    let other = options.other.canonicalize().map_err(|error| format!("{}: {error}", options.other.display()))?;
    let library = target().join(format!("slow_sync_{}.so", options.sync_delay_us));
    let mut compile = Command::new("cc");
    compile.args([
        "-std=gnu2x",
        "-O2",
        "-Wall",
        "-shared",
        "-fPIC",
        &format!("-DSYNC_DELAY_US={}", options.sync_delay_us),
        "-o",
    ]);
    execute(compile.arg(&library).arg(repository().join("tests/bench/slow_sync.c")))?;
    // `Side::start` looks for this path in the node's memory map, where symbolic links are resolved.
    let library = library.canonicalize()?;
    println!(
        "  operations per second, at CPU time each; the first row's relative rate: median (quartiles) of {BLOCKS} blocks"
    );
    let workloads = if options.workloads.is_empty() { Workload::value_variants() } else { &options.workloads };
    for &workload in workloads {
        let (mode, nodes, _) = workload.parameters();
        let setup = Setup { workload, library: &library, beside_bulk: options.beside_bulk };
        let mut sides = Vec::new();
        for (name, program) in [("this build", &raftsman_binary()), ("other", &other)] {
            for durability in &options.durability {
                sides.push(Side::start(format!("{name}, {durability}"), program, durability, setup, WARM_UP_BLOCKS)?);
            }
        }
        if options.kafka {
            let name = "Apache Kafka".to_owned();
            sides.push(Side::start(name, &apache_kafka()?, "written", setup, KAFKA_WARM_UP_BLOCKS)?);
        }
        for _ in 0..BLOCKS {
            sides.iter_mut().try_for_each(Side::run_block)?;
        }
        for (index, Side { name, rates, operations, cpu_seconds, .. }) in sides.iter().enumerate() {
            let ratios = sides[0].rates.iter().zip(rates).map(|(own, rate)| own / rate).collect();
            let ratio = if index == 0 { String::new() } else { format!("; {}", quartiles(ratios)) };
            let rate = median(rates.iter().copied());
            let result = format!("{rate:.0} at {:.1} µs{ratio}", cpu_seconds * 1e6 / operations);
            figure(&format!("{mode}, replication factor {nodes}: {name}"), result, "");
        }
    }
    Ok(())
}

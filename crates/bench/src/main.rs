//! The benchmarks, which `cargo xtask bench` builds for release and runs.
//!
//! Each is a module, and a row of [`STANDARD`] or a variant of [`Alone`]. It measures time and CPU
//! with a [`meter::Meter`], and prints each result with [`report::figure`].
//!
//! Clients and brokers share the cores of this machine, so the brokers' CPU time for a given amount
//! of work says more than throughput.

mod backlog;
mod balance;
mod brokers;
mod connection;
mod consumers;
mod counts;
mod failover;
mod floor;
mod groups;
mod growth;
mod idle;
mod large;
mod link;
mod load;
mod log;
mod long_link;
mod many_partitions;
mod meter;
mod metrics;
mod network_faults;
mod plans;
mod processes;
mod queues;
mod registry;
mod repair;
mod replicas;
mod report;
mod requests;
mod rolling;
mod scaling;
mod scratch;
mod security;
mod setup;
mod slow_node;
mod slow_sync;
mod stalls;
mod startup;
mod steady;
mod suites;
mod tail;
mod takeover;
mod temporary;
mod threads;
mod tiering;
mod transactions;
mod trickle;
mod validation;
mod versus;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::{PossibleValue, PossibleValuesParser, RangedU64ValueParser};
use clap::{ArgAction, Parser, Subcommand, value_parser};
use raftsman_testkit::target;

use crate::report::Result;

/// The name, purpose and function of a benchmark without arguments.
type Standard = (&'static str, &'static str, fn() -> Result);

const STANDARD: [Standard; 12] = [
    ("counts", "allocations, copies, thread sleeps and CPU of a Produce, a Fetch and an idle second", counts::run),
    ("startup", "time from the start of a node to its first acknowledged record", startup::run),
    ("temporary", "startup and first use of a three-node test cluster, next to Apache Kafka", temporary::run),
    ("failover", "time from the kill of a leader to the next acknowledgement, next to Apache Kafka", failover::run),
    ("stalls", "gaps between acknowledgements under steady load without faults", stalls::run),
    ("slow-node", "time until a node with a slow disk or CPU is demoted, and the latency afterwards", slow_node::run),
    ("transactions", "rate, latency and failover of transactions, next to Apache Kafka", transactions::run),
    ("scaling", "adding an instance to a Kafka Streams application, next to Apache Kafka", scaling::run),
    ("balance", "latency while a broker joins and another leaves, next to Apache Kafka", balance::run),
    ("long-link", "replication of one partition over a link with a round trip of 100 ms", long_link::run),
    ("threads", "CPU share of the busiest thread under produce load, with the settings for 16 cores", threads::run),
    ("metrics", "cost of /metrics on a node with 10,000 partitions", metrics::run),
];

#[derive(Parser)]
#[command(bin_name = "cargo xtask bench", args_conflicts_with_subcommands = true, args_override_self = true)]
#[command(flatten_help = true, disable_help_flag = true, disable_help_subcommand = true)]
struct Arguments {
    /// The benchmarks without arguments to run; by default all of them
    #[arg(value_parser = PossibleValuesParser::new(STANDARD.map(|(name, what, _)| PossibleValue::new(name).help(what))))]
    names: Vec<String>,
    /// List the benchmarks
    #[arg(short, long, visible_alias = "list", global = true, action = ArgAction::HelpLong)]
    help: Option<bool>,
    #[command(subcommand)]
    alone: Option<Alone>,
}

// The benchmarks with arguments. The hidden ones are loads that a benchmark starts as processes.
#[derive(Subcommand)]
enum Alone {
    /// Most figures of the manual, next to Apache Kafka and the kernel alone
    Headline,
    /// The data path of this build next to that of another Raftsman binary
    Compare {
        other: PathBuf,
        #[arg(long, default_value_t = 3, value_parser = count().range(1..))]
        rounds: usize,
    },
    /// CPU of Produce, Fetch, a share group and an idle cluster, relative to another Raftsman binary
    Requests { other: PathBuf },
    /// CPU of librdkafka consumers at the end of many partitions, relative to another Raftsman binary
    Tail { other: PathBuf },
    /// Rates of Java producers, transactions and offset commits with slow syncs, next to another Raftsman binary
    SlowSync(slow_sync::Options),
    /// Disk writes and latency of a few records over many partitions, next to another Raftsman binary
    Trickle {
        other: PathBuf,
        /// The value of log.durability
        #[arg(long, default_value = "flushed", value_parser = ["flushed", "written"])]
        durability: String,
    },
    /// CPU of reading a backlog from the disk, the page cache and with TLS, next to another binary and Apache Kafka
    Backlog {
        other: PathBuf,
        /// The number of records, which have 1 KiB each
        #[arg(long, default_value_t = 2_000_000, value_parser = value_parser!(u64).range(100_000..))]
        records: u64,
        #[arg(long, default_value_t = 3, value_parser = count().range(1..))]
        rounds: usize,
    },
    /// CPU that the kernel alone needs to store and to serve a gigabyte
    Floor,
    /// Latency and cost next to Apache Kafka, as a table and as plots
    Versus(Box<versus::Options>),
    /// Longest pause of librdkafka and Java applications under network faults, kills and restarts; needs root
    NetworkFaults(network_faults::Options),
    /// Rebalances of a large consumer group, next to Apache Kafka
    Groups {
        #[arg(default_value_t = 100, value_parser = count().range(2..))]
        members: usize,
    },
    /// Connections, control traffic and CPU by the number of brokers, idle and scraped
    Brokers {
        #[arg(default_values_t = [3, 10, 30, 60], value_parser = count().range(3..))]
        counts: Vec<usize>,
    },
    /// Cost of consumers while nothing is written, next to Apache Kafka
    Idle {
        #[arg(default_value_t = 10_000, value_parser = count().range(2..))]
        consumers: usize,
    },
    /// Cost of each operation on clusters of size n and 10 n
    Growth {
        #[arg(long, default_value_t = growth::MAX_SIZE, value_parser = count().range(1..=growth::MAX_SIZE as u64))]
        size: usize,
        /// Parts of the names of the scenarios to run
        scenarios: Vec<String>,
    },
    /// Startup, DeleteRecords, and creating and deleting a topic, with many partitions and with a tenth of them
    ManyPartitions {
        #[arg(long, default_value_t = 30_000, value_parser = count().range(1_000..))]
        partitions: usize,
    },
    /// Retention, crash recovery, startup, small batches and new replicas at a large scale, next to another binary
    Large(large::Options),
    /// Speed and CPU of the log alone, next to the bare disk
    Log {
        #[arg(long, default_value_t = 4, value_parser = value_parser!(u64).range(1..=12))]
        gigabytes: u64,
        #[arg(long, default_value_os_t = target())]
        directory: PathBuf,
        #[arg(value_parser = log::PARTS, default_values = log::PARTS)]
        parts: Vec<String>,
    },
    /// Cost of TLS, ACLs and quotas, next to Apache Kafka, and of unauthenticated floods
    Security {
        #[arg(value_parser = security::PARTS, default_values = security::PARTS)]
        parts: Vec<String>,
    },
    /// Time and memory to open many replicas after a kill
    Replicas {
        #[arg(long, default_value_t = 10_000)]
        replicas: usize,
        #[arg(long, default_value_t = 2)]
        threads: usize,
        #[arg(long, default_value_os_t = target())]
        directory: PathBuf,
    },
    /// CPU of a share group, and the rate of 50 workers that keep each key in order
    Queues,
    /// Bytes that the repair of one corrupt batch transfers
    Repair {
        /// The size of the replica
        #[arg(long, default_value_t = 5_000, value_parser = value_parser!(u64).range(5..))]
        megabytes: u64,
    },
    /// Longest wait of a record while three nodes are restarted in turn
    Rolling {
        #[arg(default_value_t = 10_000, value_parser = value_parser!(i32).range(1..=10_000))]
        partitions: i32,
        #[arg(default_value_t = 1_000, value_parser = value_parser!(u32).range(1..))]
        records_a_second: u32,
    },
    /// Time from the start on the directories of a stopped Apache Kafka to the first acknowledgement
    Takeover(takeover::Options),
    /// CPU, memory and lag of a cluster link next to MirrorMaker 2, and the time to promote
    Link(link::Options),
    /// Reading from the bucket, latency while copying, replacing a node, and memory, against MinIO
    Tiering(tiering::Options),
    /// Lookups by id and loading of the schema registry, next to another registry
    Registry(registry::Options),
    /// What checking schemas adds to the CPU time of a Produce
    Validation {
        #[arg(long, default_value_t = 61, value_parser = count().range(1..))]
        rounds: usize,
    },
    /// Time to plan the balancing of a large cluster
    Plans {
        #[arg(default_value_t = 200)]
        brokers: i32,
        #[arg(default_value_t = 50_000)]
        partitions: usize,
    },
    #[command(name = consumers::members::NAME, hide = true)]
    GroupMembers { bootstrap: String, topic: String, partitions: usize, members: usize },
    #[command(name = consumers::idle::NAME, hide = true)]
    IdleConsumers { bootstrap: String, topic: String, groups: usize },
}

fn count() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new()
}

fn main() -> ExitCode {
    let Arguments { names, alone, .. } = Arguments::parse();
    match alone.map_or_else(|| run_standard(&names), run_alone) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run_standard(names: &[String]) -> Result {
    for (name, _, run) in STANDARD {
        if names.is_empty() || names.iter().any(|named| named == name) {
            println!("\n{name}");
            run()?;
        }
    }
    Ok(())
}

fn run_alone(benchmark: Alone) -> Result {
    match benchmark {
        Alone::Headline => suites::run_headline(),
        Alone::Compare { other, rounds } => suites::run_comparison(&other, rounds),
        Alone::Requests { other } => requests::run(&other),
        Alone::Tail { other } => tail::run(&other),
        Alone::SlowSync(options) => slow_sync::run(&options),
        Alone::Trickle { other, durability } => trickle::run(&other, &durability),
        Alone::Backlog { other, records, rounds } => backlog::run(&other, records, rounds),
        Alone::Floor => floor::run(),
        Alone::Versus(options) => versus::run(&options),
        Alone::NetworkFaults(options) => network_faults::run(&options),
        Alone::Groups { members } => groups::run(members),
        Alone::Brokers { counts } => brokers::run(&counts),
        Alone::Idle { consumers } => idle::run(consumers),
        Alone::Growth { size, scenarios } => growth::run(size, &scenarios),
        Alone::ManyPartitions { partitions } => many_partitions::run(partitions),
        Alone::Large(options) => large::run(&options),
        Alone::Log { gigabytes, directory, parts } => log::run(gigabytes, &directory, &parts),
        Alone::Security { parts } => security::run(&parts),
        Alone::Replicas { replicas, threads, directory } => replicas::run(replicas, threads, &directory),
        Alone::Queues => queues::run(),
        Alone::Repair { megabytes } => repair::run(megabytes),
        Alone::Rolling { partitions, records_a_second } => rolling::run(partitions, records_a_second),
        Alone::Takeover(options) => takeover::run(&options),
        Alone::Link(options) => link::run(&options),
        Alone::Tiering(options) => tiering::run(&options),
        Alone::Registry(options) => registry::run(&options),
        Alone::Validation { rounds } => validation::run(rounds),
        Alone::Plans { brokers, partitions } => plans::run(brokers, partitions),
        Alone::GroupMembers { bootstrap, topic, partitions, members } => {
            consumers::members::run(bootstrap, topic, partitions, members)
        }
        Alone::IdleConsumers { bootstrap, topic, groups } => consumers::idle::run(bootstrap, topic, groups),
    }
}

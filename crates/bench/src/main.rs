//! The benchmarks, which `cargo xtask bench` builds for release and runs.
//!
//! Each is a module and a row of [`BENCHMARKS`]. It reads its options from [`Arguments`], measures
//! time and CPU with a [`meter::Meter`], and prints each result with [`report::figure`].
//!
//! Clients and brokers share the cores of this machine, so the brokers' CPU time for a given amount
//! of work says more than throughput.

mod arguments;
mod balance;
mod consumers;
mod failover;
mod footprint;
mod groups;
mod growth;
mod idle;
mod load;
mod log;
mod meter;
mod metrics;
mod plans;
mod processes;
mod replicas;
mod report;
mod rolling;
mod scaling;
mod scratch;
mod stalls;
mod startup;
mod steady;
mod transactions;

use std::process::ExitCode;

use Run::{Alone, Hidden, Standard};
use arguments::Arguments;

/// Any error ends the program with its message.
type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// How a benchmark is run. The string is the usage of its arguments.
enum Run {
    /// Takes no arguments. Runs when it is named, or when no benchmark is.
    Standard(fn() -> Result),
    /// Runs only when it is the first argument, and takes the others.
    Alone(&'static str, fn(Arguments) -> Result),
    /// A load that a benchmark starts as a process of its own. It is not listed.
    Hidden(&'static str, fn(Arguments) -> Result),
}

/// Name, purpose and function.
#[rustfmt::skip]
const BENCHMARKS: &[(&str, &str, Run)] = &[
    ("startup", "time from the start of a node to its first acknowledged record", Standard(startup::run)),
    ("footprint", "memory and CPU of nodes without clients", Standard(footprint::run)),
    ("load", "CPU per gigabyte, and per million requests of one record", Standard(load::run)),
    ("failover", "time from the kill of a leader to the next acknowledgement", Standard(failover::run)),
    ("stalls", "gaps between acknowledgements under steady load without faults", Standard(stalls::run)),
    ("transactions", "rate, latency and failover of transactions, next to Apache Kafka", Standard(transactions::run)),
    ("scaling", "adding an instance to a Kafka Streams application, next to Apache Kafka", Standard(scaling::run)),
    ("balance", "latency while a broker joins and another leaves, next to Apache Kafka", Standard(balance::run)),
    ("metrics", "cost of /metrics on a node with 10,000 partitions", Standard(metrics::run)),
    ("groups", "rebalances of a large consumer group, next to Apache Kafka", Alone("[MEMBERS]", groups::run)),
    ("idle", "cost of consumers while nothing is written, next to Apache Kafka", Alone("[CONSUMERS]", idle::run)),
    ("growth", "cost of each operation on clusters of size n and 10 n", Alone(growth::USAGE, growth::run)),
    ("log", "speed and CPU of the log alone, next to the bare disk",
        Alone("[--gigabytes N] [--directory D] [append|read|recovery|compaction]...", log::run)),
    ("replicas", "time and memory to open many replicas after a kill",
        Alone("[--replicas N] [--threads N] [--directory D]", replicas::run)),
    ("rolling", "longest wait of a record while three nodes are restarted in turn",
        Alone("[PARTITIONS] [RECORDS_A_SECOND]", rolling::run)),
    ("plans", "time to plan the balancing of a large cluster", Alone("[BROKERS] [PARTITIONS]", plans::run)),
    (consumers::members::NAME, "the load of `groups`",
        Hidden("BOOTSTRAP TOPIC PARTITIONS MEMBERS", consumers::members::run)),
    (consumers::idle::NAME, "the load of `idle`", Hidden("BOOTSTRAP TOPIC GROUPS", consumers::idle::run)),
];

fn main() -> ExitCode {
    match run(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(words: &[String]) -> Result {
    if words.iter().any(|word| ["--list", "--help", "-h"].contains(&word.as_str())) {
        println!("{}", usage());
        return Ok(());
    }
    let find = |word: &String| BENCHMARKS.iter().find(|(name, ..)| name == word).map(|(.., run)| run);
    if let Some(Alone(usage, run) | Hidden(usage, run)) = words.first().and_then(find) {
        return run(Arguments::new(format!("{} {usage}", words[0]), &words[1..]));
    }
    for word in words {
        match find(word) {
            Some(Standard(_)) => {}
            Some(_) => return Err(format!("{word} runs alone and must come first\n{}", usage()).into()),
            None => return Err(format!("unknown benchmark {word}\n{}", usage()).into()),
        }
    }
    for (name, _, run) in BENCHMARKS {
        if let Standard(run) = run
            && (words.is_empty() || words.iter().any(|word| word == name))
        {
            println!("\n{name}");
            run()?;
        }
    }
    Ok(())
}

fn usage() -> String {
    let (mut standard, mut alone) = (String::new(), String::new());
    for (name, purpose, run) in BENCHMARKS {
        match run {
            Standard(_) => standard += &format!("\n  {name:<14}{purpose}"),
            Alone(usage, _) => alone += &format!("\n  {name:<14}{purpose}\n  {:<14}{usage}", ""),
            Hidden(..) => {}
        }
    }
    format!(
        "cargo xtask bench [NAME]... runs the named ones, or all of these:{standard}\n\
         cargo xtask bench NAME [ARGUMENT]... runs one of these:{alone}"
    )
}

//! Raftsman next to Apache Kafka, with the same clients.
//!
//! Each of the [`PARTS`] is a function that gets a [`Turn`], starts clusters of that turn's system,
//! and records figures. The systems take turns in each round, because the machine may get slower or
//! faster during a run. [`figures`] prints and stores the results, and [`plots`] draws them.

mod bulk;
mod catch_up;
mod connections;
mod figures;
mod fixed_rate;
mod idle;
mod plots;
mod scrub;
mod turn;

use std::fs;
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, value_parser};
use raftsman_testkit::target;

use self::figures::{Figures, SYSTEMS};
use self::turn::{System, Turn};
use crate::count;
use crate::processes::allow_many_files;
use crate::report::Result;

/// The name, purpose and function of a part.
type Part = (&'static str, &'static str, fn(&mut Turn) -> Result);

const PARTS: [Part; 12] = [
    ("everyday", "Java's defaults, keyed records of 1 KiB, many partitions, three replicas", fixed_rate::everyday),
    ("large", "CPU per gigabyte in large batches, written and read back", bulk::large),
    ("json", "CPU per million small JSON records from Java's default producer, by codec", bulk::json),
    ("single", "CPU per million requests of one record", bulk::single),
    ("quiet", "latency of three replicas at 1,000 records a second", fixed_rate::quiet),
    ("idle", "memory and CPU of nodes without clients", idle::run),
    ("catch-up", "latency while a reader catches up, and while a broker comes back", catch_up::run),
    ("scrub", "CPU that scrubbing at its default limit adds to the everyday load", scrub::run),
    ("load", "plot: latency against load, up to saturation", fixed_rate::load),
    ("partitions", "plot: cost of 1 to 10,000 partitions", fixed_rate::partitions),
    ("connections", "plot: cost of 1 to 10,000 connections", connections::run),
    ("records", "plot: cost of records of 100 B to 100 KiB, with TLS and compression", fixed_rate::records),
];

#[derive(Args)]
pub struct Options {
    /// The parts to run; by default all of them
    #[arg(value_parser = PossibleValuesParser::new(PARTS.map(|(name, what, _)| PossibleValue::new(name).help(what))))]
    parts: Vec<String>,
    /// The systems that take turns; kafka-flush is Kafka with flush.messages=1
    #[arg(long, value_delimiter = ',', value_parser = SYSTEMS.map(|(name, _)| name))]
    #[arg(default_values = SYSTEMS.map(|(name, _)| name))]
    systems: Vec<String>,
    /// A further Raftsman binary that takes turns. Its figures are printed, but not stored
    #[arg(long, value_name = "NAME=PATH", value_parser = pair)]
    also: Vec<(String, String)>,
    /// A setting for the nodes of all Raftsman binaries
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    set: Vec<(String, String)>,
    #[arg(long, default_value_t = 3, value_parser = count().range(1..))]
    rounds: usize,
    /// Seconds of load before a new cluster is measured [default: 10, for Kafka 120]
    #[arg(long, value_name = "SECONDS")]
    warm_up: Option<u64>,
    /// The length of each measurement
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..))]
    seconds: u64,
    /// Numbers of partitions, instead of the part's own. A part with one number takes the least
    #[arg(long, value_delimiter = ',', value_parser = count().range(1..))]
    partitions: Vec<usize>,
    /// Records a second, in the same way
    #[arg(long, value_delimiter = ',', value_parser = count().range(1..))]
    rates: Vec<usize>,
    /// Numbers of connections, in the same way
    #[arg(long, value_delimiter = ',', value_parser = count().range(1..))]
    connections: Vec<usize>,
    /// Numbers of nodes and replicas for the part `large`
    #[arg(long, value_delimiter = ',', value_parser = count().range(1..))]
    replicas: Vec<usize>,
    /// Sizes of records for the part `records`
    #[arg(long, value_delimiter = ',', value_parser = count().range(8..=1_000_000))]
    record_bytes: Vec<usize>,
    /// The number of records that large, json, single and catch-up write at full speed
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    records: Option<u64>,
    /// The folder for the plots and for versus.tsv, which keeps the latest value of each figure
    #[arg(long, default_value_os_t = target().join("versus"))]
    output: PathBuf,
    /// Measure nothing: print and draw the stored figures
    #[arg(long, conflicts_with = "parts")]
    stored: bool,
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned())).ok_or("it has no =")
}

/// The values of an option in ascending order, or the part's own if it was not given.
fn given_or(given: &[usize], own: &[usize]) -> Vec<usize> {
    let mut values = if given.is_empty() { own } else { given }.to_vec();
    values.sort_unstable();
    values.dedup();
    values
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub fn run(options: &Options) -> Result {
    let file = options.output.join("versus.tsv");
    if options.stored {
        let stored = Figures::read(&file)?;
        println!("{}", stored.table());
        return plots::draw(&stored, &options.output);
    }
    fs::create_dir_all(&options.output)?;
    let mut stored = if file.exists() { Figures::read(&file)? } else { Figures::default() };
    allow_many_files()?;
    let systems = System::all_of(options)?;
    let (mut figures, mut failures) = (Figures::default(), Vec::new());
    let is_wanted = |name: &str| options.parts.is_empty() || options.parts.iter().any(|part| part == name);
    for (part, _, measure) in PARTS.into_iter().filter(|(name, ..)| is_wanted(name)) {
        for round in 1..=options.rounds {
            for system in &systems {
                println!("{part}, round {round}: {}", system.label);
                // A system that cannot take a load does not cost the others their turns.
                if let Err(error) = measure(&mut Turn { options, system, part, figures: &mut figures }) {
                    println!("  failed: {error}");
                    failures.push(format!("{part}, round {round}: {}: {error}", system.label));
                }
                stored.update(&figures);
                stored.write(&file)?;
            }
        }
    }
    println!("\n{}", figures.table());
    plots::draw(&stored, &options.output)?;
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n").into()) }
}

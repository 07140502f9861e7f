//! Commands that run several benchmarks, each in a process of its own.

use std::path::Path;
use std::time::Instant;

use raftsman_testkit::raftsman_binary;

use crate::processes::subcommand;
use crate::report::Result;

const HEADLINE: [&str; 8] = [
    "floor",
    "versus large json --systems raftsman,kafka --replicas 1,3 --rounds 2 --records 1000000",
    "versus load --systems raftsman,kafka --rounds 1 --seconds 10 --rates 100,5000,20000,50000",
    "versus idle --systems raftsman,kafka --rounds 2 --seconds 5 --warm-up 10",
    "failover",
    "counts",
    "temporary",
    "link",
];

/// Measures most figures of `docs/performance.md`, which lists the commands for the others.
pub fn run_headline() -> Result {
    let started = Instant::now();
    let binary = raftsman_binary();
    let mut failed = Vec::new();
    for benchmark in HEADLINE {
        if let Err(error) = run(benchmark, &[], &binary) {
            failed.push(error.to_string());
        }
    }
    println!("\nThe benchmarks took {} s.", started.elapsed().as_secs());
    if failed.is_empty() { Ok(()) } else { Err(failed.join("\n").into()) }
}

/// Measures the data path of this build and of another one, in turns.
pub fn run_comparison(other: &Path, rounds: usize) -> Result {
    let other = other.canonicalize().map_err(|error| format!("{}: {error}", other.display()))?;
    let binary = raftsman_binary();
    run("requests", &[&other.display().to_string()], &binary)?;
    let versus = format!("versus large json --systems raftsman --replicas 1 --rounds {rounds} --records 1000000");
    run(&versus, &["--also", &format!("other={}", other.display())], &binary)?;
    for benchmark in ["long-link", "threads", "many-partitions"] {
        for _ in 0..rounds {
            run(benchmark, &[], &binary)?;
            run(benchmark, &[], &other)?;
        }
    }
    Ok(())
}

fn run(benchmark: &str, more_arguments: &[&str], binary: &Path) -> Result {
    println!("\n=== {benchmark} ({})", binary.display());
    let mut words = benchmark.split(' ');
    let mut command = subcommand(words.next().unwrap_or_default())?;
    let status = command.args(words).args(more_arguments).env("RAFTSMAN_BINARY", binary).status()?;
    if status.success() { Ok(()) } else { Err(format!("{benchmark} ended with {status}").into()) }
}

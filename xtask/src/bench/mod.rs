//! `cargo xtask bench`: measures a release build with librdkafka as the client.
//!
//! Clients and brokers share the cores of this machine. Compare the broker's CPU time for a given
//! amount of work; throughput says less. Each figure is printed with its aim.

mod balance;
mod failover;
mod footprint;
mod groups;
mod idle;
mod load;
mod metrics;
mod process;
mod program;
mod scaling;
mod stalls;
mod startup;
mod steady;
mod transactions;

use crate::conformance::execute;
use crate::root::{root, target};
use std::process::Command;

type Part = fn() -> Result<(), String>;

/// Runs the named benchmarks, or all of `startup`, `footprint`, `load`, `failover`, `stalls`,
/// `transactions`, `scaling`, `balance` and `metrics`.
/// `log`, `replicas` and `plans` run alone and take their own arguments; they measure a single crate instead
/// of the whole binary. `groups` and `idle` run alone, too, because they take minutes; they may be told how many consumers to
/// start.
///
/// # Errors
/// Something cannot be built, started or installed.
pub fn run(arguments: &[String]) -> Result<(), String> {
    match arguments {
        [first, rest @ ..] if first == "log" => return program::run("raftsman-log", "log", rest),
        [first, rest @ ..] if first == "replicas" => return program::run("raftsman-replica", "replicas", rest),
        [first, rest @ ..] if first == "plans" => return program::run("raftsman-balancer", "plans", rest),
        [first, rest @ ..] if first == "groups" => return with_count(rest, 100, groups::run),
        [first, rest @ ..] if first == "idle" => return with_count(rest, 10_000, idle::run),
        _ => {}
    }
    let parts: [(&str, Part); 9] = [
        ("startup", startup::run),
        ("footprint", footprint::run),
        ("load", load::run),
        ("failover", failover::run),
        ("stalls", stalls::run),
        ("transactions", transactions::run),
        ("scaling", scaling::run),
        ("balance", balance::run),
        ("metrics", metrics::run),
    ];
    if let Some(unknown) = arguments.iter().find(|a| parts.iter().all(|(name, _)| name != a)) {
        return Err(format!(
            "bench: unknown benchmark {unknown}; there are log, replicas, plans, groups, idle, startup, footprint, load, failover, stalls, transactions, scaling, balance and metrics"
        ));
    }
    build_release()?;
    for (name, part) in parts {
        if arguments.is_empty() || arguments.iter().any(|a| a == name) {
            println!("\n{name}");
            part()?;
        }
    }
    Ok(())
}

/// Runs a benchmark with a number of consumers, or this many.
fn with_count(arguments: &[String], usual: usize, part: fn(usize) -> Result<(), String>) -> Result<(), String> {
    let count = match arguments {
        [] => Some(usual),
        [count] => count.parse().ok().filter(|count| *count > 1),
        _ => None,
    };
    let count = count.ok_or("bench: groups and idle take a number of consumers, 2 or more")?;
    build_release()?;
    part(count)
}

/// Builds the program that is measured, unless `RAFTSMAN_BINARY` names one.
fn build_release() -> Result<(), String> {
    if std::env::var_os("RAFTSMAN_BINARY").is_some() {
        return Ok(());
    }
    let built = Command::new("cargo")
        .current_dir(root())
        .args(["build", "--release", "--package", "raftsman-cli"])
        .status()
        .map_err(|error| format!("cargo cannot be started: {error}"))?;
    if !built.success() {
        return Err("the release build failed".into());
    }
    raftsman_testkit::use_raftsman_binary(target().join("release/raftsman"));
    Ok(())
}

/// Builds an example of the client. With the binary's package beside it, it shares that one's
/// dependencies.
fn build_example(name: &str) -> Result<(), String> {
    let packages = ["--package", "raftsman-cli", "--package", "raftsman-client"];
    execute(Command::new("cargo").args(["build", "--release", "--example", name]).args(packages))
}

/// Prints a figure with its aim.
fn figure(what: &str, measured: String, aim: &str) {
    println!("  {what:<62} {measured:>22}   aim {aim}");
}

/// The median of the values, with the least and the greatest.
fn spread(mut values: Vec<f64>, unit: &str) -> String {
    values.sort_by(f64::total_cmp);
    match values.as_slice() {
        [] => "nothing".into(),
        values => {
            let median = values[values.len() / 2];
            format!("{median:.1} {unit} ({:.1}–{:.1})", values[0], values[values.len() - 1])
        }
    }
}

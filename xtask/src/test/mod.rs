//! `cargo xtask test`: builds once, and runs each test in a process of its own, side by side.
//!
//! Reading order: [`catalog`] (which tests there are), [`pool`] (how they run), [`verdict`] (what
//! a test's output means), [`report`].

pub mod catalog;
pub mod pool;
mod report;
pub mod verdict;

use std::ops::ControlFlow;
use std::time::Instant;

use catalog::{Test, Tier};
use pool::Pool;
use report::Report;

use crate::shard::Shard;

const SEE_HELP: &str = "see `cargo xtask test --help`";

#[derive(clap::Args)]
pub struct Arguments {
    /// Run only the tests that have one of these in their names
    #[arg(value_name = "PART OF A NAME")]
    filters: Vec<String>,
    /// Run the tests that need clients, Java, Docker or root; installs what is missing, if it may
    #[arg(long, conflicts_with = "long")]
    rest: bool,
    /// Run the tests that are too slow for CI
    #[arg(long)]
    long: bool,
    /// Only build the tests
    #[arg(long)]
    no_run: bool,
    /// A folder of crates/, or tests, or xtask
    #[arg(short, long, value_name = "CRATE")]
    package: Option<String>,
    /// Run each test this often, with three times as many tests at once, to find races
    #[arg(long, value_name = "ROUNDS")]
    stress: Option<std::num::NonZeroUsize>,
    /// Run only the Kth of N parts of the tests
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    shard: Shard,
}

/// # Errors
/// The build or a test failed, or a test was skipped in CI.
pub fn run(Arguments { filters, rest, long, no_run, package, stress, shard }: &Arguments) -> Result<(), String> {
    let tier = match (rest, long) {
        (true, _) => Tier::Rest,
        (_, true) => Tier::Long,
        _ => Tier::OnlyRust,
    };
    let programs = crate::cargo::build(package.as_deref().map(|name| name.trim_start_matches("raftsman-")))?;
    if *no_run {
        return Ok(());
    }
    let mut tests = catalog::list(&programs)?;
    if package.is_none() {
        tests.push(catalog::kafkas_own_tests("quick", Tier::Rest)?);
        tests.push(catalog::kafkas_own_tests("long", Tier::Long)?);
    }
    if let Some(part) = filters.iter().find(|part| tests.iter().all(|test| !test.name.contains(*part))) {
        return Err(format!("no test has {part:?} in its name\n{SEE_HELP}"));
    }
    tests.retain(|test| filters.is_empty() || filters.iter().any(|part| test.name.contains(part)));
    // Cargo reports the programs in no fixed order.
    tests.sort_by(|a, b| a.name.cmp(&b.name));
    let (chosen, left_out): (Vec<Test>, Vec<Test>) = tests.into_iter().partition(|test| test.tier == tier);
    let chosen = shard.select(chosen);
    if chosen.is_empty() {
        return Err(format!("no test matches\n{}{SEE_HELP}", report::left_out(&left_out)));
    }
    let mut pool = Pool::new(crate::root::target())?;
    pool.use_programs(&programs, crate::cargo::binary(&programs)?);
    let Some(rounds) = stress else { return run_tests(chosen, &left_out, pool) };
    pool.at_once *= 3;
    let round =
        |number| chosen.iter().map(move |test| Test { name: format!("{}.{number}", test.name), ..test.clone() });
    run_tests((1..=rounds.get()).flat_map(round).collect(), &left_out, pool)
}

/// Runs the system tests with exactly these names, one at a time, and shows their output.
///
/// # Errors
/// The build or a test failed.
pub fn run_shown(names: &[String], environment: &[(&str, &str)]) -> Result<(), String> {
    let programs = crate::cargo::build(Some("tests"))?;
    let known = catalog::list(&programs)?;
    if let Some(name) = names.iter().find(|name| known.iter().all(|test| test.name != format!("tests/{name}"))) {
        return Err(format!("there is no test {name}"));
    }
    let mut test = std::process::Command::new(&programs.first().ok_or("cargo built no test program")?.path);
    test.args(["--ignored", "--nocapture", "--test-threads=1", "--exact"]).args(names);
    test.envs([crate::cargo::CHECKED_PROFILE]);
    test.env("RAFTSMAN_BINARY", crate::cargo::binary(&programs)?).envs(environment.iter().copied());
    crate::cargo::execute(&mut test).map_err(|_| "failed: the output above says why".to_owned())
}

fn run_tests(tests: Vec<Test>, left_out: &[Test], mut pool: Pool) -> Result<(), String> {
    let began = Instant::now();
    let mut report = Report::new(tests.len(), std::env::var("CI").as_deref() == Ok("true"));
    pool.run(tests, |run| {
        report.add(&run);
        ControlFlow::Continue(())
    })?;
    report.finish(left_out, began.elapsed())
}

//! `cargo xtask test`: builds once, and runs each test in a process of its own, side by side.
//!
//! Reading order: [`catalog`] (which tests there are), [`pool`] (how they run), [`verdict`] (what
//! a test's output means), [`report`].

mod catalog;
mod pool;
mod report;
mod verdict;

use std::time::Instant;

use catalog::{Test, Tier};
use pool::Pool;
use report::Report;
use verdict::Verdict;

const USAGE: &str = "cargo xtask test [--rest | --long] [-p CRATE] [PART OF A NAME]...
  without a flag  the tests that need only Rust
  --rest          those that need clients, Java, Docker or root; installs what is missing, if it may
  --long          those that take minutes each";
/// If more waits run out, the reason is hardly a busy machine.
pub const REPEATS_MAX: usize = 5;

#[derive(Debug)]
struct Options {
    tier: Tier,
    package: Option<String>,
    filters: Vec<String>,
}

/// # Errors
/// The build or a test failed, or a test was skipped in CI.
pub fn run(arguments: &[String]) -> Result<(), String> {
    let options = parse(arguments)?;
    let programs = crate::cargo::build(options.package.as_deref())?;
    let mut tests = catalog::list(&programs)?;
    if options.package.is_none() {
        tests.push(catalog::kafkas_own_tests()?);
    }
    if let Some(part) = options.filters.iter().find(|part| tests.iter().all(|test| !test.name.contains(*part))) {
        return Err(format!("no test has {part:?} in its name\n{USAGE}"));
    }
    tests.retain(|test| options.filters.is_empty() || options.filters.iter().any(|part| test.name.contains(part)));
    let (chosen, left_out): (Vec<Test>, Vec<Test>) = tests.into_iter().partition(|test| test.tier == options.tier);
    if chosen.is_empty() {
        return Err(format!("no test matches\n{}{USAGE}", report::left_out(&left_out)));
    }
    run_tests(chosen, &left_out, Pool::new(&programs)?)
}

/// Runs the tests of the whole system with exactly these names, one at a time, and shows their output.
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
    test.env("RAFTSMAN_BINARY", crate::cargo::binary(&programs)).envs(environment.iter().copied());
    crate::cargo::execute(&mut test).map_err(|_| "failed: the output above says why".to_owned())
}

fn run_tests(tests: Vec<Test>, left_out: &[Test], mut pool: Pool) -> Result<(), String> {
    let began = Instant::now();
    let mut report = Report::new(tests.len(), std::env::var("CI").as_deref() == Ok("true"));
    let mut timed_out = Vec::new();
    pool.run(tests, pool::SIDE_BY_SIDE, |run| match &run.verdict {
        Verdict::TimedOut(wait) if timed_out.len() < REPEATS_MAX => {
            report.add_repeat(&run, wait);
            timed_out.push(run.test);
        }
        _ => report.add(&run),
    })?;
    pool.run(timed_out, pool::ALONE, |run| report.add(&run))?;
    report.finish(left_out, began.elapsed())
}

fn parse(arguments: &[String]) -> Result<Options, String> {
    let mut options = Options { tier: Tier::OnlyRust, package: None, filters: Vec::new() };
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--rest" if options.tier == Tier::OnlyRust => options.tier = Tier::Rest,
            "--long" if options.tier == Tier::OnlyRust => options.tier = Tier::Long,
            "-p" | "--package" if options.package.is_none() => {
                options.package = Some(arguments.next().ok_or(USAGE)?.trim_start_matches("raftsman-").to_owned());
            }
            flag if flag.starts_with('-') => return Err(USAGE.to_owned()),
            filter => options.filters.push(filter.to_owned()),
        }
    }
    Ok(options)
}

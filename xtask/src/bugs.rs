//! `cargo xtask bugs`: applies patches that reintroduce known bugs, one at a time, and checks that
//! the tests fail.
//!
//! The patches are in `tests/bugs`. Each begins with a line `Bug:`, which describes the bug, and a
//! line `Caught by:` for each test that must fail, with the arguments of `cargo test`. The patch is
//! applied to a copy of the sources. This command fails if the patch no longer applies, or if one
//! of these tests passes.
//!
//! First, these tests run without any bug and must pass. Otherwise a test that always fails, or a
//! filter that matches no test, would seem to catch the bug.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use crate::root::{root, target};

/// How many lines of a failed test's output are shown.
const LINES_SHOWN: usize = 40;

struct Bug {
    name: String,
    description: String,
    /// The arguments of `cargo test` for each test that must fail.
    catchers: Vec<String>,
    patch: PathBuf,
}

/// The result of running a test with a bug.
enum Outcome {
    /// The test failed, after `runs` seeds or trials if it makes many.
    Caught { runs: Option<u64> },
    /// The test passed although the bug was there.
    Missed,
}

#[derive(clap::Args)]
pub struct Arguments {
    /// The bugs to check; by default all
    names: Vec<String>,
    /// Only list the bugs
    #[arg(long, conflicts_with = "names")]
    list: bool,
    /// Run up to this many seeds of the simulator instead of the tests, and print how many it took
    #[arg(long, value_name = "SEEDS")]
    sim: Option<u64>,
}

/// A bug that the simulator does not catch is not an error, because the simulator does not run all
/// of the product's code.
///
/// # Errors
/// Names the bugs that were not caught, and the patches that no longer apply.
pub fn run(Arguments { names, list, sim }: &Arguments) -> Result<(), String> {
    let mut bugs = read_all()?;
    if *list {
        bugs.iter().for_each(|bug| println!("{:<36} {}", bug.name, bug.description));
        return Ok(());
    }
    if let Some(unknown) = names.iter().find(|name| bugs.iter().all(|bug| bug.name != **name)) {
        return Err(format!("tests/bugs has no {unknown}.patch; `cargo xtask bugs --list` lists all"));
    }
    bugs.retain(|bug| names.is_empty() || names.contains(&bug.name));
    check_patches(&bugs)?;
    match *sim {
        Some(seeds) => simulate(&bugs, seeds),
        None => test(&bugs),
    }
}

/// Checks that every patch applies to the present sources.
///
/// # Errors
/// Names the patches that do not apply, or lack their first lines.
pub fn check() -> Result<(), String> {
    check_patches(&read_all()?)
}

fn check_patches(bugs: &[Bug]) -> Result<(), String> {
    let mut stale = Vec::new();
    for bug in bugs {
        let checked = Command::new("git").current_dir(root()).args(["apply", "--check"]).arg(&bug.patch).output();
        let checked = checked.map_err(|error| format!("git cannot be started: {error}"))?;
        if !checked.status.success() {
            let why = String::from_utf8_lossy(&checked.stderr).into_owned();
            stale.push(format!("{} no longer applies to the sources, update it:\n{why}", bug.patch.display()));
        }
    }
    match stale.is_empty() {
        true => Ok(()),
        false => Err(stale.join("\n")),
    }
}

/// Runs the tests that must catch each bug, first without any bug.
fn test(bugs: &[Bug]) -> Result<(), String> {
    println!("{:<36} {:>7} {:>6}  caught by", "bug", "runs", "s");
    test_without_bugs(bugs)?;
    let mut failures = Vec::new();
    for bug in bugs {
        let copy = fresh_copy()?;
        apply(&copy, &bug.patch)?;
        for catcher in &bug.catchers {
            let began = Instant::now();
            let row = match try_catch(&copy, catcher) {
                Ok(Outcome::Caught { runs }) => runs.map_or_else(|| "–".to_owned(), |runs| runs.to_string()),
                Ok(Outcome::Missed) => {
                    failures.push(format!("{} is not caught by {catcher}", bug.name));
                    "MISSED".to_owned()
                }
                Err(error) => {
                    failures.push(format!("{}: {error}", bug.name));
                    "ERROR".to_owned()
                }
            };
            println!("{:<36} {row:>7} {:>6.0}  {catcher}", bug.name, began.elapsed().as_secs_f64());
        }
    }
    match failures.is_empty() {
        true => Ok(()),
        false => Err(failures.join("\n")),
    }
}

/// Runs each test that these bugs name once, on the unchanged sources.
///
/// # Errors
/// Names the tests that do not pass, and why.
fn test_without_bugs(bugs: &[Bug]) -> Result<(), String> {
    let catchers: BTreeSet<&str> = bugs.iter().flat_map(|bug| &bug.catchers).map(String::as_str).collect();
    let copy = fresh_copy()?;
    let mut failures = Vec::new();
    for catcher in catchers {
        let began = Instant::now();
        let row = match run_test(&copy, catcher).and_then(|ran| ran.passed_without_bug()) {
            Ok(passed) => format!("{passed} ok"),
            Err(error) => {
                failures.push(format!("without any bug, {catcher}: {error}"));
                "ERROR".to_owned()
            }
        };
        println!("{:<36} {row:>7} {:>6.0}  {catcher}", "(none)", began.elapsed().as_secs_f64());
    }
    match failures.is_empty() {
        true => Ok(()),
        false => Err(format!("{}\nno bug was checked, because these tests fail without any", failures.join("\n"))),
    }
}

fn read_all() -> Result<Vec<Bug>, String> {
    let directory = root().join("tests/bugs");
    let entries = fs::read_dir(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    let patches = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let patches = patches.filter(|path| path.extension().is_some_and(|extension| extension == "patch"));
    let mut bugs = patches.map(read).collect::<Result<Vec<Bug>, String>>()?;
    bugs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(bugs)
}

fn read(patch: PathBuf) -> Result<Bug, String> {
    let name = patch.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_owned();
    let text = fs::read_to_string(&patch).map_err(|error| format!("{}: {error}", patch.display()))?;
    let head = text.lines().take_while(|line| !line.starts_with("diff "));
    let (mut description, mut catchers) = (String::new(), Vec::new());
    for line in head {
        if let Some(text) = line.strip_prefix("Bug: ") {
            description = text.to_owned();
        } else if let Some(text) = line.strip_prefix("Caught by: ") {
            catchers.push(text.to_owned());
        }
    }
    if description.is_empty() || catchers.is_empty() {
        return Err(format!(
            "{} must begin with a line `Bug: …` and at least one line `Caught by: …`",
            patch.display()
        ));
    }
    Ok(Bug { name, description, catchers, patch })
}

/// Copies the present sources. Files that are already the same in the copy keep their modification
/// time, so that cargo compiles only what has changed.
fn fresh_copy() -> Result<PathBuf, String> {
    let copy = target().join("bugs/tree");
    let listed = Command::new("git")
        .current_dir(root())
        .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
        .output()
        .map_err(|error| format!("git cannot be started: {error}"))?;
    for name in String::from_utf8_lossy(&listed.stdout).split('\0').filter(|name| !name.is_empty()) {
        let (from, to) = (root().join(name), copy.join(name));
        let Ok(content) = fs::read(&from) else { continue };
        if fs::read(&to).is_ok_and(|there| there == content) {
            continue;
        }
        let written = to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&to, content));
        written.map_err(|error| format!("{}: {error}", to.display()))?;
    }
    Ok(copy)
}

fn apply(copy: &Path, patch: &Path) -> Result<(), String> {
    let output = Command::new("patch")
        .current_dir(copy)
        .args(["--batch", "--forward", "--strip=1", "--no-backup-if-mismatch", "--reject-file=-", "--input"])
        .arg(patch)
        .output()
        .map_err(|error| format!("patch cannot be started: {error}; install it"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(format!(
            "{} no longer applies to the sources, update it:\n{}",
            patch.display(),
            String::from_utf8_lossy(&output.stdout)
        )),
    }
}

/// Runs seeds of the simulator with each bug.
fn simulate(bugs: &[Bug], seeds: u64) -> Result<(), String> {
    println!("{:<36} {:>7} {:>6}  rule it breaks", "bug", "seeds", "s");
    let (count, jobs) = (seeds.to_string(), std::thread::available_parallelism().map_or(1, usize::from).to_string());
    for bug in bugs {
        let copy = fresh_copy()?;
        apply(&copy, &bug.patch)?;
        let simulator = ["--profile", "sim", "-p", "raftsman-tests", "--example", "sim"];
        let built = cargo(&copy, "build").args(simulator).output().map_err(|error| error.to_string())?;
        if !built.status.success() {
            return Err(format!("{} does not compile:\n{}", bug.name, String::from_utf8_lossy(&built.stderr)));
        }
        let began = Instant::now();
        let run = ["--quiet", "--", "--until-failure", "--seeds", &count, "--jobs", &jobs];
        let output = cargo(&copy, "run").args(simulator).args(run).output().map_err(|error| error.to_string())?;
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let found = printed.lines().filter_map(|line| line.strip_prefix("seed ")?.split_once(": "));
        let found = found.filter_map(|(seed, rule)| Some((seed.parse::<u64>().ok()?, rule))).min();
        let seconds = began.elapsed().as_secs_f64();
        match found {
            Some((seed, rule)) => println!("{:<36} {:>7} {seconds:>6.0}  {rule}", bug.name, seed + 1),
            None if output.status.success() => println!("{:<36} {:>7} {seconds:>6.0}", bug.name, format!(">{seeds}")),
            None => return Err(format!("{}: {}", bug.name, String::from_utf8_lossy(&output.stderr))),
        }
    }
    Ok(())
}

/// A cargo command that runs in the copy and has its own target directory.
fn cargo(copy: &Path, subcommand: &str) -> Command {
    let mut command = Command::new("cargo");
    command.current_dir(copy).env("CARGO_TARGET_DIR", target().join("bugs/target")).arg(subcommand);
    // Building is faster without debug information, which is not needed here.
    command.env("CARGO_PROFILE_SIM_INCREMENTAL", "true");
    // Without `RAFTSMAN_BINARY`, tests with processes build the program from the copy.
    command.env_remove("CARGO_MANIFEST_DIR").env_remove("RAFTSMAN_BINARY");
    command
}

/// The result of a run of `cargo test`.
struct TestRun {
    succeeded: bool,
    printed: String,
}

impl TestRun {
    /// The number of tests that passed, over all test programs.
    fn passed(&self) -> u64 {
        let results = self.printed.lines().filter_map(|line| line.trim().strip_prefix("test result: "));
        let counts = results.filter_map(|line| line.split_once(". ")?.1.split_once(" passed")?.0.parse::<u64>().ok());
        counts.sum()
    }

    /// The number of tests that passed, or why the run does not count as passed.
    fn passed_without_bug(&self) -> Result<u64, String> {
        match (self.succeeded, self.passed()) {
            (true, 0) => Err("0 tests ran: the filter matches no test that is not ignored".to_owned()),
            (true, passed) => Ok(passed),
            (false, _) => Err(format!("it fails on the unchanged sources:\n{}", self.last_lines())),
        }
    }

    fn last_lines(&self) -> String {
        let lines: Vec<&str> = self.printed.lines().collect();
        lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n")
    }
}

/// Builds a test and runs it.
///
/// # Errors
/// It does not compile, or cargo cannot be started.
fn run_test(copy: &Path, catcher: &str) -> Result<TestRun, String> {
    let words: Vec<&str> = catcher.split_whitespace().collect();
    let cargo = || cargo(copy, "test");
    let before_filter: Vec<&str> = words.iter().copied().take_while(|word| *word != "--").collect();
    let built = cargo().args(&before_filter).arg("--no-run").output().map_err(|error| error.to_string())?;
    if !built.status.success() {
        return Err(format!("it does not compile:\n{}", String::from_utf8_lossy(&built.stderr)));
    }
    let output = cargo().args(&words).output().map_err(|error| error.to_string())?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    Ok(TestRun { succeeded: output.status.success(), printed })
}

fn try_catch(copy: &Path, catcher: &str) -> Result<Outcome, String> {
    let ran = run_test(copy, catcher)?;
    Ok(match ran.succeeded {
        true => Outcome::Missed,
        false => Outcome::Caught { runs: failed_at(&ran.printed).map(|run| run + 1) },
    })
}

/// The seed or trial at which a test failed, according to its output. They are counted from 0.
fn failed_at(printed: &str) -> Option<u64> {
    let names = ["failed at seed ", "failed at trial ", "\nseed "];
    let (_, rest) = names.iter().find_map(|name| printed.split_once(name))?;
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ran(succeeded: bool, printed: &str) -> TestRun {
        TestRun { succeeded, printed: printed.to_owned() }
    }

    #[test]
    fn a_run_without_tests_does_not_count_as_passed() {
        let none = "running 0 tests\n\ntest result: ok. 0 passed; 0 failed; 0 ignored; 0 measured; 51 filtered out\n";
        let rejected = ran(true, none).passed_without_bug().unwrap_err();
        assert!(rejected.starts_with("0 tests ran"), "{rejected}");
        let ignored = "test result: ok. 0 passed; 0 failed; 2 ignored; 0 measured; 0 filtered out\n";
        assert!(ran(true, ignored).passed_without_bug().is_err());
        let some = "test result: ok. 2 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.0s\n";
        assert_eq!(ran(true, &[none, some, some].concat()).passed_without_bug(), Ok(4));
    }

    #[test]
    fn every_patch_applies_to_the_sources() {
        let bugs = read_all().expect("every patch has its first lines");
        assert!(bugs.len() >= 20, "{} bugs", bugs.len());
        assert_eq!(check(), Ok(()));
    }

    #[test]
    fn a_test_that_fails_without_a_bug_is_an_error() {
        let failed = "tool missing\ntest result: FAILED. 3 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out\n";
        let rejected = ran(false, failed).passed_without_bug().unwrap_err();
        assert!(rejected.contains("tool missing"), "{rejected}");
    }

    #[test]
    fn the_failed_seed_or_trial_is_found_in_the_output() {
        assert_eq!(failed_at("it failed at seed 17, again"), Some(17));
        assert_eq!(failed_at("x\nseed 3: LogEnd"), Some(3));
        assert_eq!(failed_at("assertion failed"), None);
    }
}

//! `cargo xtask bugs`: applies patches that reintroduce known bugs, one at a time, and checks that
//! the tests fail.
//!
//! The patches are in `tests/bugs`. Each begins with a line `Bug:`, which describes the bug, and a
//! line `Caught by:` for each test that must fail, with the arguments of `cargo test`. The patch is
//! applied to a copy of the sources. This command fails if the patch no longer applies, or if one
//! of these tests passes or times out.
//!
//! First, these tests run without any bug and must pass. Otherwise a test that always fails, or a
//! filter that matches no test, would seem to catch the bug.

mod catcher;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use self::catcher::{Catcher, Outcome};
use crate::root::{root, target};
use crate::shard::Shard;
use crate::test::pool::Pool;

struct Bug {
    name: String,
    description: String,
    catchers: Vec<Catcher>,
    patch: PathBuf,
}

#[derive(clap::Args)]
pub struct Arguments {
    /// The bugs to check; by default all
    names: Vec<String>,
    /// Only list the bugs
    #[arg(long, conflicts_with = "names")]
    list: bool,
    /// Kill a test that runs longer than this
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    timeout: u64,
    /// Run only the Kth of N parts of the bugs
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    shard: Shard,
}

/// # Errors
/// Names the bugs that were not caught, and the patches that no longer apply.
pub fn run(Arguments { names, list, timeout, shard }: &Arguments) -> Result<(), String> {
    let mut bugs = read_all()?;
    if *list {
        shard.select(bugs).iter().for_each(|bug| println!("{:<36} {}", bug.name, bug.description));
        return Ok(());
    }
    if let Some(unknown) = names.iter().find(|name| bugs.iter().all(|bug| bug.name != **name)) {
        return Err(format!("tests/bugs has no {unknown}.patch; `cargo xtask bugs --list` lists all"));
    }
    bugs.retain(|bug| names.is_empty() || names.contains(&bug.name));
    let bugs = shard.select(bugs);
    check_patches(&bugs)?;
    test(&bugs, Duration::from_secs(*timeout))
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
fn test(bugs: &[Bug], timeout: Duration) -> Result<(), String> {
    let mut pool = Pool::new(target().join("bugs"))?;
    pool.timeout = Some(timeout);
    println!("{:<36} {:>7} {:>6}  caught by", "bug", "runs", "s");
    test_without_bugs(bugs, &mut pool)?;
    let mut failures = Vec::new();
    for bug in bugs {
        let copy = fresh_copy()?;
        apply(&copy, &bug.patch)?;
        for catcher in &bug.catchers {
            let began = Instant::now();
            let (row, failure) = match catcher.run(&copy, &mut pool) {
                Ok(Outcome::Failed { runs, .. }) => {
                    (runs.map_or_else(|| "–".to_owned(), |runs| runs.to_string()), None)
                }
                Ok(Outcome::Passed(_)) => ("MISSED".to_owned(), Some(format!("it is not caught by {catcher}"))),
                Ok(Outcome::TimedOut(test)) => {
                    ("TIMEOUT".to_owned(), Some(format!("{test} ran longer than {timeout:?}")))
                }
                Err(error) => ("ERROR".to_owned(), Some(error)),
            };
            pool.check_interruption()?;
            failures.extend(failure.map(|failure| format!("{}: {failure}", bug.name)));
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
fn test_without_bugs(bugs: &[Bug], pool: &mut Pool) -> Result<(), String> {
    let catchers: BTreeSet<&Catcher> = bugs.iter().flat_map(|bug| &bug.catchers).collect();
    let copy = fresh_copy()?;
    let mut failures = Vec::new();
    for catcher in catchers {
        let began = Instant::now();
        let passed = catcher.run(&copy, pool).and_then(|outcome| match outcome {
            Outcome::Passed(count) => Ok(count),
            Outcome::Failed { description, .. } => Err(description),
            Outcome::TimedOut(test) => Err(format!("{test} timed out: raise --timeout")),
        });
        pool.check_interruption()?;
        let row = passed.as_ref().map_or_else(|_| "ERROR".to_owned(), |count| format!("{count} ok"));
        failures.extend(passed.err().map(|error| format!("without any bug, {catcher}: {error}")));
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
            catchers.push(Catcher::parse(text).map_err(|error| format!("{}: {error}", patch.display()))?);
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

/// The target directory of the copy.
fn copy_target() -> PathBuf {
    target().join("bugs/target")
}

/// A cargo command that runs in the copy.
fn cargo(copy: &Path, subcommand: &str) -> Command {
    let mut command = crate::cargo::cargo(&[subcommand]);
    command.current_dir(copy).env("CARGO_TARGET_DIR", copy_target());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_patch_applies_to_the_sources() {
        let bugs = read_all().expect("every patch has its first lines");
        assert!(bugs.len() >= 20, "{} bugs", bugs.len());
        assert_eq!(check(), Ok(()));
    }
}

//! `cargo xtask conformance`: runs Apache Kafka's own integration tests against our processes, with
//! `tests/conformance/run.sh`. Every test must pass unless `excluded.tsv` lists it with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cargo::{built_binary, execute};
use crate::root::{root, target};

/// The suite with the longest classes comes first.
const SUITES: [&str; 5] = ["streams", "clients", "core", "tools", "server"];
/// How many classes run at a time per core. They mostly wait.
const JOBS_PER_CORE: usize = 4;

/// The class of a test, and its name with parameters.
type Test = (String, String);

#[derive(clap::Args)]
#[command(args_override_self = true)]
pub struct Arguments {
    /// Suites, classes with their packages, or CLASS#METHOD; by default all suites
    selection: Vec<String>,
    /// Run the classes of tests/conformance/quick.txt, as CI does
    #[arg(long)]
    quick: bool,
    /// Run the classes of tests/conformance/long.txt, as `cargo xtask test --long` does
    #[arg(long)]
    long: bool,
    /// Run the excluded tests, too
    #[arg(long)]
    all: bool,
}

/// One line of a run's `results.tsv`.
struct Outcome {
    result: String,
    reason: String,
}

impl Outcome {
    fn is_failure(&self) -> bool {
        !["passed", "skipped"].contains(&self.result.as_str())
    }
}

/// # Errors
/// A test did not pass, or the tests could not be run.
pub(crate) fn run(Arguments { mut selection, quick, long, all }: Arguments) -> Result<(), String> {
    if quick {
        selection.extend(listed_classes("quick.txt")?);
    }
    if long {
        selection.extend(listed_classes("long.txt")?);
    }
    if selection.is_empty() {
        selection = SUITES.map(str::to_owned).to_vec();
    }
    for needed in ["jdk", "namespaces"] {
        let installed = execute(Command::new("bash").args(["tests/compat/install.sh", needed]));
        installed.map_err(|_| format!("skipped: this machine lacks {needed}"))?;
    }
    let binary = built_binary()?;
    let out = target().join("conformance");
    let _lock = lock(&out)?;
    let excluded = if all { Vec::new() } else { exclusions(&read(&directory().join("excluded.tsv"))?)? };
    let skip = out.join("skip.txt");
    fs::write(&skip, excluded.join("\n")).map_err(|error| format!("{}: {error}", skip.display()))?;
    // The listed classes run beside other tests.
    let jobs_per_core = if quick || long { 1 } else { JOBS_PER_CORE };
    let jobs = jobs_per_core * std::thread::available_parallelism().map_or(1, usize::from);
    let mut outcomes = run_tests(&binary, &out.join("results"), &selection, &skip, jobs)?;
    if let Some(name) = selection.iter().find(|name| has_no_test(name, &outcomes)) {
        return Err(format!(
            "{name} has no tests: a class is named with its package, like kafka.server.FetchRequestTest; --all runs excluded ones"
        ));
    }
    let again = repeatable(&outcomes);
    if (1..=max_repeats(&outcomes)).contains(&again.len()) {
        for (test, outcome) in failures(&outcomes).filter(|(test, _)| again.contains(&selector(test))) {
            println!("repeated: {}: {}", selector(test), outcome.reason);
        }
        let second = run_tests(&binary, &out.join("again"), &Vec::from_iter(again), &skip, 1)?;
        merge(&mut outcomes, second);
    }
    summarize(&outcomes);
    for ((class, test), outcome) in failures(&outcomes) {
        eprintln!("must pass: {class} {test}: {}", outcome.reason);
    }
    match failures(&outcomes).count() {
        0 => Ok(()),
        failed => Err(format!("{failed} tests that must pass did not")),
    }
}

fn directory() -> PathBuf {
    root().join("tests/conformance")
}

/// The classes and methods that `excluded.tsv` names.
fn exclusions(lines: &str) -> Result<Vec<String>, String> {
    let name = |line: &str| match line.split_once('\t') {
        Some((name, reason)) if !reason.trim().is_empty() => Ok(name.to_owned()),
        _ => Err(format!("tests/conformance/excluded.tsv: expected a test, a tab and a reason, but found {line:?}")),
    };
    lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(name).collect()
}

/// The classes in a file of `tests/conformance`.
fn listed_classes(file: &str) -> Result<Vec<String>, String> {
    let lines = read(&directory().join(file))?;
    Ok(lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect())
}

/// Waits until no other run writes its results to the directory. Dropping the file releases the lock.
fn lock(directory: &Path) -> Result<File, String> {
    let path = directory.join("lock");
    let locked = fs::create_dir_all(directory).and_then(|()| File::create(&path)).and_then(|file| {
        file.lock()?;
        Ok(file)
    });
    locked.map_err(|error| format!("{}: {error}", path.display()))
}

fn run_tests(
    binary: &Path,
    out: &Path,
    selection: &[String],
    skip: &Path,
    jobs: usize,
) -> Result<BTreeMap<Test, Outcome>, String> {
    if out.exists() {
        fs::remove_dir_all(out).map_err(|error| format!("{}: {error}", out.display()))?;
    }
    let mut tests = Command::new("bash");
    tests.arg("tests/conformance/run.sh").arg("--binary").arg(binary).arg("--out").arg(out);
    tests.arg("--skip").arg(skip).args(["--jobs", &jobs.to_string()]);
    for name in selection {
        tests.args([if SUITES.contains(&name.as_str()) { "--suite" } else { "--select" }, name]);
    }
    execute(&mut tests)?;
    Ok(parse_outcomes(read(&out.join("results.tsv"))?.lines().skip(1)))
}

/// Some tests have the same name for several parameters. A later success must not hide their failure.
fn parse_outcomes<'a>(lines: impl Iterator<Item = &'a str>) -> BTreeMap<Test, Outcome> {
    let mut outcomes = BTreeMap::new();
    for (test, outcome) in lines.filter_map(outcome) {
        if !outcomes.get(&test).is_some_and(Outcome::is_failure) {
            outcomes.insert(test, outcome);
        }
    }
    outcomes
}

fn outcome(line: &str) -> Option<(Test, Outcome)> {
    let mut columns = line.split('\t').skip(1).map(str::to_owned);
    let test = (columns.next()?, columns.next()?);
    Some((test, Outcome { result: columns.next()?, reason: columns.next()? }))
}

/// Whether a selected class, or method of a class, ran no test.
fn has_no_test(name: &str, outcomes: &BTreeMap<Test, Outcome>) -> bool {
    let class = name.split('#').next().unwrap_or(name);
    !SUITES.contains(&name) && !outcomes.keys().any(|(of, _)| of == class)
}

/// The tests that neither passed nor were skipped.
fn failures(outcomes: &BTreeMap<Test, Outcome>) -> impl Iterator<Item = (&Test, &Outcome)> {
    outcomes.iter().filter(|(_, outcome)| outcome.is_failure())
}

/// How many tests may be retried. More timeouts are unlikely to come from a busy machine.
fn max_repeats(outcomes: &BTreeMap<Test, Outcome>) -> usize {
    (outcomes.len() / 100).max(5)
}

/// The methods and classes whose only failures are timeouts. Many of Kafka's tests
/// wait for a fixed time, which can be too short on a busy machine.
fn repeatable(outcomes: &BTreeMap<Test, Outcome>) -> BTreeSet<String> {
    let (timed_out, others): (Vec<_>, Vec<_>) =
        failures(outcomes).partition(|(_, outcome)| outcome.result == "timed-out");
    let has_other_failure = |name: &String| others.iter().any(|(test, _)| selector(test) == *name || test.0 == *name);
    timed_out.iter().map(|(test, _)| selector(test)).filter(|name| !has_other_failure(name)).collect()
}

/// Adds the results of a second run. The timeout of a whole class or method is dropped once its
/// tests have results of their own.
fn merge(outcomes: &mut BTreeMap<Test, Outcome>, second: BTreeMap<Test, Outcome>) {
    let repeated: BTreeSet<String> = second.keys().flat_map(|test| [selector(test), test.0.clone()]).collect();
    outcomes.retain(|test, outcome| outcome.result != "timed-out" || !repeated.contains(&selector(test)));
    for (test, outcome) in second {
        // Repeating a method also repeats the parameters that passed. A real failure of one of
        // those counts, because it may have crashed a node.
        if outcome.result == "failed" || !outcomes.contains_key(&test) {
            outcomes.insert(test, outcome);
        }
    }
}

/// The name that selects this test: `CLASS#METHOD`, or the class if that failed as a whole.
fn selector((class, test): &Test) -> String {
    match test.split(|c: char| !c.is_alphanumeric() && c != '_').next() {
        None | Some("") => class.clone(),
        Some(method) => format!("{class}#{method}"),
    }
}

fn summarize(outcomes: &BTreeMap<Test, Outcome>) {
    let mut classes: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
    for ((class, _), outcome) in outcomes {
        for name in [class.rsplit('.').next().unwrap_or(class), "all"] {
            *classes.entry(name).or_default().entry(&outcome.result).or_default() += 1;
        }
    }
    println!("{:>7} {:>7} {:>11} {:>8}", "passed", "failed", "in-process", "skipped");
    for (class, counts) in &classes {
        let count = |result: &str| counts.get(result).copied().unwrap_or(0);
        let [passed, inside, skipped] = ["passed", "in-process", "skipped"].map(count);
        let failed = count("failed") + count("timed-out");
        println!("{passed:>7} {failed:>7} {inside:>11} {skipped:>8}  {class}");
    }
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcomes(lines: &[&str]) -> BTreeMap<Test, Outcome> {
        let lines = Vec::from_iter(lines.iter().map(|line| format!("suite\t{}\t", line.replace(' ', "\t"))));
        parse_outcomes(lines.iter().map(String::as_str))
    }

    #[test]
    fn a_test_of_the_same_name_does_not_hide_a_failure() {
        let all = outcomes(&["A one failed", "A one passed", "A two passed", "A two failed", "A three passed"]);
        assert_eq!(Vec::from_iter(failures(&all).map(|(test, _)| selector(test))), ["A#one", "A#two"]);
    }

    #[test]
    fn only_a_test_that_timed_out_gets_a_second_run() {
        let failed = |outcomes: &_| failures(outcomes).map(|(test, _)| selector(test)).collect::<Vec<_>>();
        let mut all = outcomes(&[
            "A one[1] passed",
            "A one[2] timed-out",
            "A two[1] timed-out",
            "A two[2] failed",
            "A inside in-process",
            "A off skipped",
            "A slow timed-out",
            "B (class) timed-out",
        ]);
        assert_eq!(Vec::from_iter(repeatable(&all)), ["A#one", "A#slow", "B"]);
        merge(&mut all, outcomes(&["A one[1] timed-out", "A one[2] passed", "A slow timed-out", "B three passed"]));
        assert_eq!(failed(&all), ["A#inside", "A#slow", "A#two", "A#two"]);
        assert!(has_no_test("C", &all) && !has_no_test("A#one", &all) && !has_no_test("tools", &all));
    }

    #[test]
    fn every_exclusion_has_a_reason() {
        assert_eq!(exclusions("# why\nA#one\tits own fault\n").unwrap(), ["A#one"]);
        assert!(exclusions("A").is_err() && exclusions("A\t ").is_err());
        exclusions(&read(&directory().join("excluded.tsv")).unwrap()).unwrap();
    }
}

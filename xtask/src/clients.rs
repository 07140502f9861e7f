//! `cargo xtask clients`: runs the test suites of client libraries against three nodes, with
//! `tests/clients/run.sh`. Every test must pass unless `excluded.tsv` lists it with a reason. With
//! `--restarts`, the tests in `restarts.tsv` run while one node after another restarts.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cargo::{built_binary, execute};
use crate::root::{root, target};

const LIBRARIES: [&str; 4] = ["kafka-python", "aiokafka", "librdkafka", "kafkajs"];

#[derive(clap::Args)]
#[command(args_override_self = true)]
pub struct Arguments {
    /// The library; by default all
    #[arg(value_parser = LIBRARIES)]
    library: Option<String>,
    /// Tests, or options for the library's test runner
    #[arg(allow_hyphen_values = true)]
    tests: Vec<String>,
    /// Restart one node after another while the tests run
    #[arg(long)]
    restarts: bool,
}

/// Results by the names of the tests.
type Outcomes = BTreeMap<String, Outcome>;

#[derive(Debug, Clone, PartialEq)]
struct Outcome {
    result: String,
    reason: String,
}

/// Tests that need not pass.
struct Exclusion {
    library: String,
    /// A test's name, or a prefix followed by `*`.
    test: String,
}

/// Pairs of a library and one of its tests or test files.
type Selection = Vec<(String, String)>;

/// What is run, and how the results are judged.
struct Plan {
    binary: PathBuf,
    exclusions: Vec<Exclusion>,
    /// What to run while nodes restart. `None` if no node restarts.
    restarts: Option<Selection>,
}

/// # Errors
/// A test failed that is not excluded, or the tests could not be run.
pub(crate) fn run(Arguments { library, mut tests, mut restarts }: Arguments) -> Result<(), String> {
    // Clap takes every word after the first test for a test.
    restarts |= tests.extract_if(.., |word| word == "--restarts").count() > 0;
    let libraries = library.as_deref().map_or(LIBRARIES.to_vec(), |library| vec![library]);
    let mut plan = Plan {
        binary: built_binary()?,
        exclusions: read_exclusions(&read(&root().join("tests/clients/excluded.tsv"))?)?,
        restarts: None,
    };
    if restarts {
        let (selected, excluded) = read_restarts(&read(&root().join("tests/clients/restarts.tsv"))?)?;
        plan.exclusions.extend(excluded);
        plan.restarts = Some(selected);
    }
    let mut failures = 0;
    for library in libraries {
        failures += check(library, &plan, &tests)?;
    }
    if failures == 0 { Ok(()) } else { Err(format!("{failures} tests that must pass did not")) }
}

/// Runs a library's tests and returns how many failed that must pass.
fn check(library: &str, plan: &Plan, tests: &[String]) -> Result<usize, String> {
    let selected = plan.restarts.iter().flatten().filter(|(of, _)| of == library).map(|(_, test)| test.clone());
    let tests = if tests.is_empty() { selected.collect() } else { tests.to_vec() };
    let mut outcomes = run_tests(library, plan, "results", &tests)?;
    if outcomes.is_empty() {
        return Err(format!("{library}: no test was run, see {}", results(library, "results").display()));
    }
    let mut failed = failures(library, &outcomes, &plan.exclusions);
    // Many of these tests wait for a fixed time, which can be too short on a busy machine. Many
    // also give up when a restart closes their connection, so with restarts a failed test is
    // repeated up to twice. A crashed node ends the run.
    for _ in 0..if plan.restarts.is_some() { 2 } else { 1 } {
        let mut repeated = failed.clone();
        repeated.retain(|test| plan.restarts.is_some() || is_timeout(&outcomes[test].reason));
        if repeated.is_empty() {
            break;
        }
        repeated.iter().for_each(|test| println!("repeated: {library}: {test}: {}", outcomes[test].reason));
        let again = run_tests(library, plan, "again", &repeated)?;
        // kafkajs runs whole files. The other tests in those files keep their first results.
        outcomes.extend(again.into_iter().filter(|(test, _)| repeated.contains(test)));
        failed.retain(|test| outcomes[test].result != "passed");
    }
    let count = |wanted: &str| outcomes.values().filter(|outcome| outcome.result == wanted).count();
    let excluded = count("failed") - failed.iter().filter(|test| outcomes[*test].result == "failed").count();
    println!(
        "{library}: {} passed, {} failed, {excluded} excluded, {} left out by the library itself",
        count("passed"),
        failed.len(),
        count("skipped")
    );
    for test in &failed {
        eprintln!("must pass: {test}: {}", outcomes[test].reason);
    }
    // With restarts, an excluded test passes whenever no restart hits it, so that is not reported.
    for (test, _) in outcomes.iter().filter(|(_, outcome)| plan.restarts.is_none() && outcome.result == "passed") {
        if plan.exclusions.iter().any(|exclusion| exclusion.library == library && exclusion.test == *test) {
            println!("{test} is excluded and passes");
        }
    }
    Ok(failed.len())
}

fn is_timeout(reason: &str) -> bool {
    ["timeouterror", "timeoutexception", "timeout >", "timeout of", "timed out", "timedout"]
        .iter()
        .any(|words| reason.to_lowercase().contains(words))
}

/// The tests that failed and are not excluded.
fn failures(library: &str, outcomes: &Outcomes, exclusions: &[Exclusion]) -> Vec<String> {
    let is_excluded = |test: &str| exclusions.iter().any(|exclusion| exclusion.matches(library, test));
    let failed = outcomes.iter().filter(|(test, outcome)| outcome.result == "failed" && !is_excluded(test));
    failed.map(|(test, _)| test.clone()).collect()
}

impl Exclusion {
    fn matches(&self, library: &str, test: &str) -> bool {
        let is_named = match self.test.strip_suffix('*') {
            Some(prefix) => test.starts_with(prefix),
            None => self.test == test,
        };
        self.library == library && is_named
    }
}

fn results(library: &str, name: &str) -> PathBuf {
    target().join("clients").join(name).join(library)
}

fn run_tests(library: &str, plan: &Plan, name: &str, tests: &[String]) -> Result<Outcomes, String> {
    let out = results(library, name);
    let mut run = Command::new("setpriv");
    run.args(["--pdeathsig", "KILL", "bash", "tests/clients/run.sh"]).args(plan.restarts.iter().map(|_| "--restarts"));
    execute(run.arg(library).arg(&plan.binary).arg(&out).args(tests))?;
    if plan.restarts.is_some() {
        println!("{library}: nodes were restarted {} times", read(&out.join("restarts.log"))?.lines().count());
    }
    Ok(read(&out.join("results.tsv"))?.lines().filter_map(outcome).collect())
}

fn outcome(line: &str) -> Option<(String, Outcome)> {
    let mut columns = line.split('\t').map(str::to_owned);
    Some((columns.next()?, Outcome { result: columns.next()?, reason: columns.next()? }))
}

/// The tests to run while nodes restart, and those of them that need not pass.
fn read_restarts(lines: &str) -> Result<(Selection, Vec<Exclusion>), String> {
    let lines = lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (selected, excluded): (Vec<_>, Vec<_>) = lines.partition(|line| line.split('\t').count() == 2);
    let selected = selected.into_iter().filter_map(|line| line.split_once('\t'));
    let selected = selected.map(|(library, test)| (library.to_owned(), test.to_owned())).collect();
    Ok((selected, read_exclusions(&excluded.join("\n"))?))
}

fn read_exclusions(lines: &str) -> Result<Vec<Exclusion>, String> {
    let lines = lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let exclusion = |line: &str| match line.split('\t').collect::<Vec<_>>()[..] {
        [library, test, reason] if LIBRARIES.contains(&library) && !reason.trim().is_empty() => {
            Ok(Exclusion { library: library.to_owned(), test: test.to_owned() })
        }
        _ => Err(format!(
            "tests/clients/*.tsv: expected library, test and reason, separated by tabs, but found {line:?}"
        )),
    };
    lines.map(exclusion).collect()
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_counts_unless_the_test_is_excluded_with_a_reason() {
        let exclusions =
            read_exclusions("# why\naiokafka\tsasl::*\tno listener\nkafkajs\tone\tits own fault\n").unwrap();
        let lines = ["sasl::a\tfailed\twhy", "one\tfailed\twhy", "two\tpassed\t", "three\tskipped\t"];
        let outcomes: Outcomes = lines.into_iter().filter_map(outcome).collect();
        assert_eq!(failures("aiokafka", &outcomes, &exclusions), ["one"]);
        assert_eq!(failures("kafkajs", &outcomes, &exclusions), ["sasl::a"]);
        for wrong in ["aiokafka\tone\t", "aiokafka\tone", "nobody\tone\twhy"] {
            assert!(read_exclusions(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_lists_can_be_read() {
        read_exclusions(&read(&root().join("tests/clients/excluded.tsv")).unwrap()).unwrap();
        let (selected, _) = read_restarts(&read(&root().join("tests/clients/restarts.tsv")).unwrap()).unwrap();
        for library in LIBRARIES {
            assert!(selected.iter().any(|(of, _)| of == library), "{library} has no tests for restarts");
        }
        assert!(selected.iter().all(|(library, _)| LIBRARIES.contains(&library.as_str())));
    }
}

//! A line `Caught by:` of a patch, which selects tests with the arguments of `cargo test`.

use std::fmt;
use std::ops::ControlFlow;
use std::path::Path;

use super::{cargo, copy_target};
use crate::cargo::{SYSTEM_TESTS, programs};
use crate::test::catalog::{self, Test, Tier};
use crate::test::pool::Pool;
use crate::test::verdict::Verdict;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Catcher {
    line: String,
    /// Cargo's arguments that name the test program.
    targets: Vec<String>,
    filters: Vec<String>,
    /// Tests marked `slow` count as not ignored, as in `cargo xtask test`.
    runs_unignored: bool,
    runs_ignored: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    /// All tests passed. Holds their number.
    Passed(usize),
    /// A test failed, after `runs` seeds or trials if it makes many.
    Failed { description: String, runs: Option<u64> },
    /// No test failed, but this one was killed. A slow machine can cause that as well as a bug.
    TimedOut(String),
}

impl Catcher {
    /// # Errors
    /// The line has an unknown flag.
    pub fn parse(line: &str) -> Result<Catcher, String> {
        let mut catcher = Catcher {
            line: line.to_owned(),
            targets: Vec::new(),
            filters: Vec::new(),
            runs_unignored: true,
            runs_ignored: false,
        };
        let mut words = line.split_whitespace();
        while let Some(word) = words.next() {
            match word {
                "--" => {}
                "--lib" => catcher.targets.push(word.to_owned()),
                "-p" | "--test" => catcher.targets.extend([word, words.next().unwrap_or_default()].map(str::to_owned)),
                "--ignored" | "--include-ignored" => {
                    catcher.runs_ignored = true;
                    catcher.runs_unignored = word == "--include-ignored";
                }
                _ if word.starts_with('-') => return Err(format!("`Caught by:` does not support {word}")),
                _ => catcher.filters.push(word.to_owned()),
            }
        }
        Ok(catcher)
    }

    /// Builds the tests in this copy of the sources, and runs them until one fails.
    ///
    /// # Errors
    /// The tests do not compile, none matches, or one cannot run on this machine.
    pub fn run(&self, copy: &Path, pool: &mut Pool) -> Result<Outcome, String> {
        let build = |subcommand, arguments: &[&str]| {
            let mut build = cargo(copy, subcommand);
            // With the same features in every build, the dependencies are compiled only once.
            build.args(["--quiet", "--package", SYSTEM_TESTS]).args(arguments);
            programs(build)
        };
        let targets = self.targets.iter().map(String::as_str);
        let mut built = build("test", &Vec::from_iter(targets.chain(["--no-run"])))?;
        let mut tests = catalog::list(&built)?;
        tests.retain(|test| self.selects(test));
        // Whatever the tests start is built now, so that the timeout does not include a build.
        if tests.iter().any(|test| test.name.starts_with("tests/")) {
            build("build", &["--package=raftsman-cli"])?;
        }
        if tests.iter().any(|test| test.name.starts_with("tests/power_cuts::metadata_store")) {
            built = build("test", &["--no-run", "--package=raftsman-controller", "--lib"])?;
        }
        pool.use_programs(&built, copy_target().join("debug/raftsman"));
        run_until_failure(tests, pool)
    }

    fn selects(&self, test: &Test) -> bool {
        let path = test.name.split_once('/').map_or(test.name.as_str(), |(_, path)| path);
        let is_named = self.filters.is_empty() || self.filters.iter().any(|filter| path.contains(filter));
        is_named && if test.tier == Tier::OnlyRust { self.runs_unignored } else { self.runs_ignored }
    }
}

impl fmt::Display for Catcher {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.line)
    }
}

fn run_until_failure(tests: Vec<Test>, pool: &mut Pool) -> Result<Outcome, String> {
    if tests.is_empty() {
        return Err("the filter matches no test".to_owned());
    }
    let mut outcome = Ok(Outcome::Passed(tests.len()));
    pool.run(tests, |run| {
        let name = run.test.name;
        match run.verdict {
            Verdict::Passed => {}
            Verdict::TimedOut(_) => outcome = Ok(Outcome::TimedOut(name)),
            Verdict::Skipped(why) => outcome = Err(format!("{name} cannot run here: {why}")),
            Verdict::Failed(why) => {
                let runs = std::fs::read_to_string(&run.log).ok().and_then(|printed| failed_at(&printed));
                let description = format!("{name} fails: {why}\n    {}", run.log.display());
                outcome = Ok(Outcome::Failed { description, runs: runs.map(|run| run + 1) });
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    })?;
    outcome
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
    use std::time::Duration;

    use super::*;

    fn script(name: &str, tier: Tier, text: &str) -> Test {
        let arguments = vec!["-c".to_owned(), text.to_owned()];
        Test {
            name: name.to_owned(),
            tier,
            reason: String::new(),
            program: "sh".into(),
            arguments,
            directory: ".".into(),
        }
    }

    fn outcome(scripts: &[(&str, &str)], timeout: Duration) -> Result<Outcome, String> {
        let directory = tempfile::tempdir().unwrap();
        let mut pool = Pool::new(directory.path().to_owned()).unwrap();
        pool.timeout = Some(timeout);
        run_until_failure(scripts.iter().map(|(name, text)| script(name, Tier::OnlyRust, text)).collect(), &mut pool)
    }

    #[test]
    fn a_hanging_test_is_killed_and_does_not_count_as_caught() {
        let outcome = outcome(&[("hangs", "sleep 3600")], Duration::from_millis(50));
        assert_eq!(outcome, Ok(Outcome::TimedOut("hangs".to_owned())));
    }

    #[test]
    fn the_first_failure_ends_the_other_tests() {
        let outcome = outcome(&[("hangs", "sleep 3600"), ("fails", "echo failed at seed 6; exit 1")], Duration::MAX);
        assert!(matches!(outcome, Ok(Outcome::Failed { runs: Some(7), .. })), "{outcome:?}");
    }

    #[test]
    fn only_tests_that_ran_have_passed() {
        assert_eq!(outcome(&[("a", "true"), ("b", "true")], Duration::MAX), Ok(Outcome::Passed(2)));
        assert_eq!(outcome(&[], Duration::MAX), Err("the filter matches no test".to_owned()));
        let skipped = outcome(&[("a", "true"), ("b", "echo skipped: root; exit 1")], Duration::MAX);
        assert_eq!(skipped, Err("b cannot run here: root".to_owned()));
    }

    #[test]
    fn a_line_selects_tests_as_cargo_test_does() {
        let tests = [("log/crash::a", Tier::OnlyRust), ("log/crash::b", Tier::Long), ("log/c", Tier::OnlyRust)];
        for (line, expected) in [
            ("-p raftsman-log --test suite crash", [true, false, false]),
            ("-p raftsman-log --lib -- --ignored crash", [false, true, false]),
            ("-p raftsman-log --lib -- --include-ignored", [true, true, true]),
            ("-p raftsman-log --lib log", [false, false, false]),
        ] {
            let catcher = Catcher::parse(line).unwrap();
            assert_eq!(tests.map(|(name, tier)| catcher.selects(&script(name, tier, ""))), expected, "{line}");
        }
        assert!(Catcher::parse("--lib -- --exact a").is_err());
    }

    #[test]
    fn the_failed_seed_or_trial_is_found_in_the_output() {
        assert_eq!(failed_at("it failed at seed 17, again"), Some(17));
        assert_eq!(failed_at("x\nseed 3: LogEnd"), Some(3));
        assert_eq!(failed_at("assertion failed"), None);
    }
}

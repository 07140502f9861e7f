//! Prints the results of the tests.

use std::collections::BTreeSet;
use std::time::Duration;

use super::catalog::{Test, Tier};
use super::pool::Run;
use super::verdict::Verdict;

/// Tests that pass more quickly get no line of their own.
const SLOW: Duration = Duration::from_secs(2);
/// How much of the start and of the end of a failed test's output is shown.
const LINES_SHOWN: usize = 60;

pub struct Report {
    total: usize,
    is_ci: bool,
    passed: usize,
    failed: Vec<String>,
    skipped: Vec<String>,
    repeated: Vec<String>,
}

impl Report {
    /// In CI a skipped test fails.
    pub fn new(total: usize, is_ci: bool) -> Report {
        println!("running {total} tests; those that take {SLOW:?} or fail are named");
        Report { total, is_ci, passed: 0, failed: Vec::new(), skipped: Vec::new(), repeated: Vec::new() }
    }

    pub fn add(&mut self, run: &Run) {
        let name = &run.test.name;
        let word = match &run.verdict {
            Verdict::Passed => {
                self.passed += 1;
                // `cargo xtask conformance` repeats its timed-out tests itself, and prints them.
                let output = std::fs::read_to_string(&run.log).unwrap_or_default();
                self.repeated.extend(output.lines().filter_map(|l| l.strip_prefix("repeated: ")).map(str::to_owned));
                "ok"
            }
            Verdict::Skipped(why) if !self.is_ci => {
                self.skipped.push(format!("{name}: {why}"));
                "skipped"
            }
            Verdict::Skipped(why) => {
                self.failed.push(format!("{name}: CI must not skip: {why}"));
                "FAILED"
            }
            Verdict::Failed(why) => self.fail(run, why),
            Verdict::TimedOut(timeout) => self.fail(run, &format!("it did not end within {timeout:?}")),
        };
        if run.verdict != Verdict::Passed || run.took >= SLOW {
            let ended = self.passed + self.failed.len() + self.skipped.len();
            let (took, cpu) = (run.took.as_secs_f64(), run.cpu.as_secs_f64());
            println!("{ended:>5}/{} {word:<7} {took:>6.1} s, CPU {cpu:>5.1} s  {name}", self.total);
        }
    }

    fn fail(&mut self, run: &Run, why: &str) -> &'static str {
        self.failed.push(format!("{}: {why}\n    {}", run.test.name, run.log.display()));
        show_output(run);
        "FAILED"
    }

    /// # Errors
    /// A test has failed.
    pub fn finish(self, others: &[Test], took: Duration) -> Result<(), String> {
        println!("\nThe tests took {:.0} s.", took.as_secs_f64());
        print!("{}", left_out(others));
        for (title, tests) in [
            ("Kafka's own tests that were retried after a timeout:", &self.repeated),
            ("Skipped, because this machine lacks something:", &self.skipped),
            ("Failed:", &self.failed),
        ] {
            if !tests.is_empty() {
                println!("{title}\n  {}", tests.join("\n  "));
            }
        }
        println!("{} passed, {} failed, {} skipped", self.passed, self.failed.len(), self.skipped.len());
        if self.failed.is_empty() { Ok(()) } else { Err("the tests failed".to_owned()) }
    }
}

/// Lines that say which tests were not chosen, and how to run them.
pub fn left_out(tests: &[Test]) -> String {
    let of = |tier| tests.iter().filter(move |test| test.tier == tier);
    let needs = of(Tier::Rest).flat_map(|test| test.reason.trim_start_matches("needs ").split(" and "));
    let needs = Vec::from_iter(needs.collect::<BTreeSet<&str>>()).join(", ");
    [
        (Tier::OnlyRust, "need only Rust".to_owned(), ""),
        (Tier::Rest, format!("need more than Rust ({needs})"), " --rest"),
        (Tier::Long, "are too slow for CI".to_owned(), " --long"),
    ]
    .into_iter()
    .filter(|(tier, ..)| of(*tier).count() > 0)
    .map(|(tier, what, flag)| {
        format!("Left out: {} tests that {what}. Run them with `cargo xtask test{flag}`.\n", of(tier).count())
    })
    .collect()
}

fn show_output(run: &Run) {
    let output = std::fs::read(&run.log).unwrap_or_else(|error| error.to_string().into_bytes());
    let output = String::from_utf8_lossy(&output);
    let lines: Vec<&str> = output.lines().collect();
    let hidden = LINES_SHOWN..lines.len().saturating_sub(LINES_SHOWN);
    println!("\n--- {} ---", run.test.name);
    for (at, line) in lines.iter().enumerate() {
        if !hidden.contains(&at) {
            println!("| {line}");
        } else if at == hidden.start {
            println!("| … {} more lines in {}", hidden.len(), run.log.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_test_fails_in_ci_only() {
        for is_ci in [false, true] {
            let test = super::super::catalog::kafkas_own_tests("quick", Tier::Rest).unwrap();
            let verdict = Verdict::Skipped("root".into());
            let run = Run { test, verdict, took: Duration::ZERO, cpu: Duration::ZERO, log: "none".into() };
            let mut report = Report::new(1, is_ci);
            report.add(&run);
            assert_eq!(report.passed, 0);
            assert_eq!(report.finish(&[], Duration::ZERO).is_err(), is_ci);
        }
    }
}

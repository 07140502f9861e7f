//! Judges a test by its exit status and its output.
//!
//! Every failure is final, including a timeout, which may be a hang. So is a panic that the test has
//! not noticed, such as one in a task of a node.

use std::time::Duration;

/// Precedes the location of a panic. The panic's message is on the next line.
const PANIC: &str = " panicked at ";
/// Prefixes of the lines in which the testkit reports a crashed node or a wrong log while a test
/// fails for another reason.
const FINDINGS: [&str; 2] = ["crashed: ", "broken: "];
const SKIP: &str = "skipped: ";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// This machine lacks something that the test needs.
    Skipped(String),
    Failed(String),
    /// The test was killed after this time.
    TimedOut(Duration),
}

/// `exit_code` is `None` if a signal ended the test.
pub fn judge(exit_code: Option<i32>, output: &str) -> Verdict {
    let lines: Vec<&str> = output.lines().collect();
    let message = |at: usize| lines.get(at + 1).copied().unwrap_or_default();
    let panics: Vec<&str> = (0..lines.len()).filter(|at| lines[*at].contains(PANIC)).map(message).collect();
    match (exit_code, &panics[..]) {
        (Some(0), _) if output.contains("running 0 tests") => Verdict::Failed("there is no such test".to_owned()),
        (Some(0), []) => Verdict::Passed,
        (Some(0), [_]) if output.contains(" - should panic ... ") => Verdict::Passed,
        (Some(0), [first, ..]) => Verdict::Failed(format!("the test did not notice a panic: {first}")),
        (None, _) => Verdict::Failed("it was ended by a signal".to_owned()),
        _ if let Some(crash) = lines.iter().find(|line| FINDINGS.iter().any(|start| line.starts_with(start))) => {
            Verdict::Failed((*crash).to_owned())
        }
        (_, [only]) if let Some(why) = only.strip_prefix(SKIP) => Verdict::Skipped(why.to_owned()),
        (_, [first, ..]) => Verdict::Failed((*first).to_owned()),
        (Some(code), []) => match lines.last().and_then(|line| line.strip_prefix(SKIP)) {
            Some(why) => Verdict::Skipped(why.to_owned()),
            None => Verdict::Failed(format!("it ended with code {code}")),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT: &str = "waited 120s in vain for 300 acks";

    fn panic(message: &str) -> String {
        format!("\nthread 'a' (7) panicked at a.rs:1:1:\n{message}\nnote: run with `RUST_BACKTRACE=1`\n")
    }

    #[test]
    fn timeouts_panics_and_crashes_fail_a_test() {
        for (code, output) in [
            (Some(101), panic(WAIT)),
            (Some(101), panic("assertion failed: leader is in the ISR")),
            (Some(101), panic(&format!("1 lost [0-7]; {WAIT}"))),
            (Some(101), panic(WAIT) + "--- node 2 ---" + &panic("index out of bounds")),
            (Some(101), panic(WAIT) + "crashed: node 2\nit ended with signal: 6 (SIGABRT)\n"),
            (Some(101), panic("index out of bounds") + &panic("skipped: root")),
            (Some(101), "Error: refused\n".to_owned()),
            (Some(101), panic(WAIT) + "broken: the log of orders: 1 lost [0-7]\n"),
            (None, panic(WAIT)),
            (Some(0), panic("index out of bounds")),
            (Some(0), panic("expected") + &panic("not expected") + "test a - should panic ... ok"),
            (Some(0), "running 0 tests\n".to_owned()),
        ] {
            assert!(matches!(judge(code, &output), Verdict::Failed(_)), "{code:?}: {output}");
        }
    }

    #[test]
    fn a_skipped_test_has_not_passed() {
        assert_eq!(judge(Some(101), &panic("skipped: root")), Verdict::Skipped("root".to_owned()));
        assert_eq!(judge(Some(1), "skipped: java\n"), Verdict::Skipped("java".to_owned()));
        assert_eq!(judge(Some(0), "running 1 test\ntest a ... ok\n"), Verdict::Passed);
        assert_eq!(judge(Some(0), &(panic("expected") + "test a - should panic ... ok")), Verdict::Passed);
    }
}

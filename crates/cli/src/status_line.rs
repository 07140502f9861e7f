//! The line in which a long command shows its progress.

use std::io::{IsTerminal, Write, stdout};
use std::time::{Duration, Instant};

use raftsman_cli_support::output::say;

/// How often a line is printed where it cannot be rewritten.
const LINE_EVERY: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct StatusLine {
    printed: Option<Instant>,
}

impl StatusLine {
    /// Rewrites the line on a terminal. Elsewhere it prints only some of the lines, and the last one.
    pub fn show(&mut self, line: &str, is_last: bool) {
        if stdout().is_terminal() {
            let mut out = stdout().lock();
            let end = if is_last { "\n" } else { "" };
            // A reader that went away does not end the command.
            let _ = write!(out, "\r\x1b[K{line}{end}").and_then(|()| out.flush());
        } else if is_last || self.printed.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            self.printed = Some(Instant::now());
            say!("{line}");
        }
    }

    /// Ends the status line on a terminal, so that further output starts on a new line.
    pub fn end(&self) {
        if stdout().is_terminal() {
            say!("");
        }
    }
}

//! The line in which a long command shows its progress. A line that cannot be written is not worth an error.

use std::io::{IsTerminal, Write, stderr, stdout};
use std::time::{Duration, Instant};

const FIRST_AFTER: Duration = Duration::from_millis(700);
const REWRITE_INTERVAL: Duration = Duration::from_millis(200);
const ERASE_LINE: &str = "\x1b[K";

pub struct StatusLine {
    output: Box<dyn Write + Send + Sync>,
    /// How often a new line is printed, if the output is no terminal.
    print_interval: Option<Duration>,
    /// `None` if nothing is ever shown.
    due: Option<Instant>,
    is_shown: bool,
}

fn can_erase(output: &impl IsTerminal) -> bool {
    output.is_terminal() && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Prints a line in place of the status on standard output.
pub fn say_over_status(text: &str) {
    let _ = writeln!(stdout(), "{}{text}", if can_erase(&stdout()) { ERASE_LINE } else { "" });
}

impl StatusLine {
    /// For a command whose output is its progress. Where the line cannot be rewritten, one is printed at each `interval`.
    pub fn on_stdout(interval: Duration) -> StatusLine {
        let print_interval = (!can_erase(&stdout())).then_some(interval);
        StatusLine { output: Box::new(stdout()), print_interval, due: Some(Instant::now()), is_shown: false }
    }

    /// For a command with other output. The line appears only on a terminal, and only if the command takes long.
    pub fn on_stderr(is_wanted: bool) -> StatusLine {
        let due = (is_wanted && can_erase(&stderr())).then(|| Instant::now() + FIRST_AFTER);
        StatusLine { output: Box::new(stderr()), print_interval: None, due, is_shown: false }
    }

    /// The cursor stays at the start of the line, so that a warning replaces the status.
    pub fn show(&mut self, text: impl FnOnce() -> String) {
        if self.due.is_some_and(|due| Instant::now() >= due) {
            self.is_shown = self.print_interval.is_none();
            self.write(&if self.is_shown { format!("{}{ERASE_LINE}\r", text()) } else { text() + "\n" });
            self.due = Some(Instant::now() + self.print_interval.unwrap_or(REWRITE_INTERVAL));
        }
    }

    /// Like [`StatusLine::show`], but the last line is always printed, and stays.
    pub fn update(&mut self, line: String, is_last: bool) {
        if !is_last {
            return self.show(|| line);
        }
        self.clear();
        self.write(&(line + "\n"));
    }

    pub fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            self.write(ERASE_LINE);
        }
    }

    fn write(&mut self, text: &str) {
        let _ = self.output.write_all(text.as_bytes()).and_then(|()| self.output.flush());
    }
}

impl Default for StatusLine {
    fn default() -> StatusLine {
        StatusLine::on_stdout(Duration::from_secs(10))
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.clear();
    }
}

use std::io::{IsTerminal, Write, stdout};
use std::time::{Duration, Instant};

use raftsman_tools::output::count;
use raftsman_tools::output::say;

use super::tables::size;

/// How often a line is printed where nobody can rewrite it.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// How far the moves are.
pub struct Progress {
    started: Instant,
    bytes: u64,
    printed: Option<Instant>,
    is_terminal: bool,
}

impl Progress {
    /// For moves that copy so many bytes.
    pub fn new(bytes: u64) -> Progress {
        Progress { started: Instant::now(), bytes, printed: None, is_terminal: stdout().is_terminal() }
    }

    /// Shows how far it is. On a terminal the line is rewritten, elsewhere lines come now and then.
    pub fn show(&mut self, (moved, all): (usize, usize), bytes: u64) {
        let line = line((moved, all), (bytes, self.bytes), self.started.elapsed());
        let is_over = moved >= all;
        if self.is_terminal {
            let mut out = stdout().lock();
            let end = if is_over { "\n" } else { "" };
            // A reader that went away does not end the moves.
            let _ = write!(out, "\r\x1b[K{line}{end}").and_then(|()| out.flush());
        } else if is_over || self.printed.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            self.printed = Some(Instant::now());
            say!("{line}");
        }
    }

    /// Leaves the line that is rewritten.
    pub fn end(&self) {
        if self.is_terminal {
            say!("");
        }
    }
}

fn line(partitions: (usize, usize), (done, bytes): (u64, u64), time: Duration) -> String {
    // What is written meanwhile is copied, too.
    let done = done.min(bytes);
    let rate = done as f64 / time.as_secs_f64().max(0.001);
    let left = if done > 0 && time.as_secs() > 0 { ((bytes - done) as f64 / rate).ceil() as u64 } else { 0 };
    let left = match left {
        0 => String::new(),
        seconds if seconds < 120 => format!(", {} left", count(seconds as usize, "second")),
        seconds if seconds < 7_200 => format!(", {} minutes left", seconds / 60),
        seconds => format!(", {} hours left", seconds / 3_600),
    };
    let (moved, all) = partitions;
    format!(
        "{moved} of {} moved, {} of {}, {}/s{left}",
        count(all, "partition"),
        size(done),
        size(bytes),
        size(rate as u64)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_says_how_long_it_takes() {
        let after = |seconds| line((1, 4), (1_000_000, 4_000_000), Duration::from_secs(seconds));
        assert_eq!(after(10), "1 of 4 partitions moved, 1.0 MB of 4.0 MB, 100.0 kB/s, 30 seconds left");
        assert!(after(1_000).ends_with("50 minutes left"));
        let over = line((1, 1), (9, 0), Duration::ZERO);
        assert_eq!(over, "1 of 1 partition moved, 0 B of 0 B, 0 B/s");
    }
}

use std::time::{Duration, Instant};

use raftsman_cli_support::output::count;

use crate::status_line::StatusLine;
use crate::units::size;

/// The progress of the moves.
pub struct Progress {
    started: Instant,
    bytes: u64,
    line: StatusLine,
}

impl Progress {
    /// For moves that copy so many bytes.
    pub fn new(bytes: u64) -> Progress {
        Progress { started: Instant::now(), bytes, line: StatusLine::default() }
    }

    /// Prints the progress. On a terminal the line is rewritten in place. Otherwise a new line is printed periodically.
    pub fn show(&mut self, (moved, all): (usize, usize), bytes: u64) {
        let line = line((moved, all), (bytes, self.bytes), self.started.elapsed());
        self.line.update(line, moved >= all);
    }

    pub fn end(&mut self) {
        self.line.clear();
    }
}

fn line(partitions: (usize, usize), (done, bytes): (u64, u64), time: Duration) -> String {
    // Records that are produced during the move are copied too, so the count can exceed the total.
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

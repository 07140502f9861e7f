//! Turns what an application reports into its result. All times are those of [`crate::meter::monotonic_ms`].

use std::fmt;
use std::ops::Range;

use crate::report::Result;

pub struct Progress {
    /// For each partition, the times at which work was completed.
    completions_ms: Vec<Vec<f64>>,
    errors: Vec<(f64, String)>,
    /// Why the application no longer runs.
    end: Option<Outcome>,
}

/// Ordered from best to worst.
#[derive(Debug, Clone, PartialEq, PartialOrd)]
pub enum Outcome {
    Paused { ms: f64 },
    Errors { pause_ms: f64, count: usize, first: String },
    Stalled { for_ms: f64, first_error: Option<String> },
    Fatal(String),
    Crashed(String),
}

impl Progress {
    pub fn new(partitions: i32) -> Progress {
        Progress { completions_ms: vec![Vec::new(); partitions as usize], errors: Vec::new(), end: None }
    }

    pub fn record_completion(&mut self, partition: usize, at_ms: f64) -> Result {
        self.completions_ms.get_mut(partition).ok_or("progress on an unknown partition")?.push(at_ms);
        Ok(())
    }

    /// Takes a line of `tests/bench/applications.py`, without the name.
    pub fn record_line(&mut self, line: &str) -> Result {
        match Vec::from_iter(line.splitn(3, ' '))[..] {
            [at_ms, "progress", partition] => self.record_completion(partition.parse()?, at_ms.parse()?)?,
            [at_ms, "error", message] => self.errors.push((at_ms.parse()?, message.to_owned())),
            [_, "fatal", message] => self.end = Some(Outcome::Fatal(message.to_owned())),
            _ => return Err(format!("an application printed {line:?}").into()),
        }
        Ok(())
    }

    pub fn record_exit(&mut self, status: String) {
        self.end.get_or_insert(Outcome::Crashed(status));
    }

    pub fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// Whether the application runs, and has completed work on every partition since a time.
    pub fn has_worked_since(&self, since_ms: f64) -> bool {
        !self.has_ended() && self.completions_ms.iter().all(|times| times.last() >= Some(&since_ms))
    }

    /// A pause that begins within the window counts in full, also if it ends later.
    pub fn outcome(&self, window_ms: &Range<f64>, now_ms: f64) -> Outcome {
        if let Some(end) = &self.end {
            return end.clone();
        }
        let mut pause_ms = 0.0_f64;
        let mut oldest_ms = f64::INFINITY;
        for times in &self.completions_ms {
            let mut last_ms = window_ms.start;
            for &at_ms in times {
                if at_ms > last_ms && last_ms < window_ms.end {
                    pause_ms = pause_ms.max(at_ms - last_ms);
                    last_ms = at_ms;
                }
            }
            oldest_ms = oldest_ms.min(last_ms);
        }
        let errors = Vec::from_iter(self.errors.iter().filter(|(at_ms, _)| *at_ms >= window_ms.start));
        match errors.first().map(|(_, message)| message.clone()) {
            first_error if oldest_ms < window_ms.end => Outcome::Stalled { for_ms: now_ms - oldest_ms, first_error },
            Some(first) => Outcome::Errors { pause_ms, count: errors.len(), first },
            None => Outcome::Paused { ms: pause_ms },
        }
    }
}

impl Outcome {
    pub fn message(&self) -> Option<&str> {
        match self {
            Outcome::Paused { .. } => None,
            Outcome::Stalled { first_error, .. } => first_error.as_deref(),
            Outcome::Errors { first: message, .. } | Outcome::Fatal(message) | Outcome::Crashed(message) => {
                Some(message)
            }
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Paused { ms } => write!(f, "{:.1} s", ms / 1e3),
            Outcome::Errors { pause_ms, count, .. } => write!(f, "ERRORS: {count} (paused {:.1} s)", pause_ms / 1e3),
            Outcome::Stalled { for_ms, .. } => write!(f, "NOT RESUMED after {:.0} s", for_ms / 1e3),
            Outcome::Fatal(_) => f.write_str("FATAL ERROR"),
            Outcome::Crashed(_) => f.write_str("CRASHED"),
        }
    }
}

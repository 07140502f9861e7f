use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use raftsman_coordinator::Incident;
use raftsman_types::{LogKey, LogLimiter, MonotonicTime};

/// The rate limit window for log lines of one kind. Suppressed lines are summarized when the window ends.
const WINDOW: Duration = Duration::from_secs(10);
/// The maximum number of log lines of one `Line::kind` per `WINDOW`. `MAX_LINES_PER_NAME` is the same limit for a
/// single group or transactional id.
const MAX_LINES: u32 = 20;
const MAX_LINES_PER_NAME: u32 = 3;

/// A log line for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// The type of event, as the plural noun that summaries of suppressed lines use, such as "rebalances".
    pub kind: &'static str,
    /// The group or transactional id; empty if there is none.
    pub name: String,
    pub is_warning: bool,
    pub text: String,
}

impl Line {
    pub fn info(kind: &'static str, text: String) -> Line {
        Line { kind, name: String::new(), is_warning: false, text }
    }

    pub fn warning(kind: &'static str, text: String) -> Line {
        Line { is_warning: true, ..Line::info(kind, text) }
    }

    pub fn log(&self) {
        if self.is_warning {
            tracing::warn!("{}", self.text);
        } else {
            tracing::info!("{}", self.text);
        }
    }
}

impl From<Incident> for Line {
    fn from(incident: Incident) -> Line {
        let name = incident.name().to_owned();
        let text = incident.to_string();
        Line { kind: incident.kind(), name, is_warning: incident.is_warning(), text }
    }
}

/// Rate-limits the coordinators' log messages about events such as rebalances, and summarizes the suppressed messages.
#[derive(Debug, Default)]
pub(super) struct IncidentLog {
    windows: BTreeMap<&'static str, Window>,
}

#[derive(Debug)]
struct Window {
    limiter: LogLimiter,
    /// The number of suppressed lines, and the last suppressed line.
    skipped: Option<(u64, Line)>,
}

impl IncidentLog {
    /// Returns the lines to log now: any summaries that are due, then `line` if it is within the limits.
    pub fn admit(&mut self, now: MonotonicTime, line: Line) -> Vec<Line> {
        let mut lines = self.summaries(now);
        let new = Window { limiter: LogLimiter::new(MAX_LINES, WINDOW), skipped: None };
        let window = self.windows.entry(line.kind).or_insert(new);
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&line.name);
        if window.limiter.admit_keyed(now, &[LogKey { hash, max_lines: MAX_LINES_PER_NAME }]).is_some() {
            lines.push(line);
        } else {
            window.skipped = Some((window.skipped.as_ref().map_or(0, |(count, _)| *count) + 1, line));
        }
        lines
    }

    /// Closes expired windows, and returns a summary for each window that suppressed lines.
    pub fn summaries(&mut self, now: MonotonicTime) -> Vec<Line> {
        let mut lines = Vec::new();
        self.windows.retain(|kind, window| {
            if let Some((count, last)) = window.skipped.take_if(|_| window.limiter.period_end() <= now) {
                let text = format!("{kind}: {count} more within {} s; the last: {}", WINDOW.as_secs(), last.text);
                lines.push(Line { text, ..last });
            }
            window.limiter.period_end() > now
        });
        lines
    }

    /// When the next summary of suppressed log lines is due. `None` if no lines were suppressed.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.windows.values().filter(|window| window.skipped.is_some()).map(|window| window.limiter.period_end()).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_summed_up_and_hide_no_other_group() {
        let line = |name: &str| Line { name: name.to_owned(), ..Line::info("rebalances", format!("about {name}")) };
        let (mut log, now) = (IncidentLog::default(), MonotonicTime::default());
        let mut logged = |names: Vec<String>| names.iter().flat_map(|name| log.admit(now, line(name))).count();
        assert_eq!(logged(vec!["large".to_owned(); 1_000]), 3);
        assert_eq!(logged((0..1_000).map(|number| number.to_string()).collect()), 17);
        assert_eq!(log.admit(now, Line::info("moves", String::new())).len(), 1);
        assert_eq!(log.next_deadline(), Some(now + WINDOW));
        let texts: Vec<String> = log.summaries(now + WINDOW).into_iter().map(|line| line.text).collect();
        assert_eq!(texts, ["rebalances: 1980 more within 10 s; the last: about 999"]);
        assert_eq!(log.admit(now + WINDOW, line("large")), [line("large")]);
    }
}

//! Evaluates a report. The exit code of `raftsman health` and the console's front page both derive from its findings.

use std::cmp::Reverse;

use raftsman_client::describe_unserved;
use raftsman_types::listed;

use self::Severity::{Critical, Problem, Unknown, Warning};
use crate::Report;
use crate::budgets::EXHAUSTED;
use crate::integrity::QUEUE_BLOCKED;
use crate::quorum::Quorum;

pub(crate) const STALE: &str = "Stale metadata: the server has no contact with an active controller, so nodes may \
                                have failed unnoticed. Start the stopped controllers, repair the network, or ask \
                                another node";

const MAX_NAMES: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Advice.
    Warning,
    /// A part of the cluster was not checked.
    Unknown,
    /// Fails the check.
    Problem,
    /// Fails the check, and affects clients.
    Critical,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Warning => "warning",
            Unknown => "unknown",
            Problem => "problem",
            Critical => "critical",
        }
    }
}

#[derive(Debug)]
pub struct Finding {
    /// Identifies the check. A report has at most one finding of each kind.
    pub kind: &'static str,
    pub severity: Severity,
    pub title: String,
    pub details: Vec<String>,
    /// Whether the metadata alone shows it, so that [`Report::of`] has it too.
    pub is_from_metadata: bool,
}

/// A kind, a severity, a title and the details. Without details, the check has found nothing.
type Row = (&'static str, Severity, String, Vec<String>);

impl Report {
    /// The most severe finding comes first.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (is_from_metadata, rows) in
            [(true, self.metadata_rows()), (false, self.quorum_rows()), (false, self.broker_rows())]
        {
            for (kind, severity, title, details) in rows.into_iter().filter(|(.., details)| !details.is_empty()) {
                findings.push(Finding { kind, severity, title, details, is_from_metadata });
            }
        }
        findings.sort_by_key(|finding| Reverse(finding.severity));
        findings
    }

    fn metadata_rows(&self) -> Vec<Row> {
        let down = match &self.fenced[..] {
            [id] => format!("Broker {id} is down"),
            ids => format!("Brokers {} are down", listed(ids, MAX_NAMES)),
        };
        let fenced = line_if(!self.fenced.is_empty(), "A broker is fenced until it runs and reaches the controllers");
        let no_controller = line_if(!self.has_controller, "Leaders cannot change. Start the missing controllers");
        let stale = line_if(self.is_stale, STALE);
        vec![
            ("stale", Critical, "The state of the cluster is unknown".into(), stale),
            partition_row("offline", Critical, "offline", &self.leaderless),
            ("controller", Critical, "There is no active controller".into(), no_controller),
            ("fenced", Problem, down, fenced),
            ("network", Problem, "Brokers cannot reach each other".into(), self.broken_links.clone()),
            ("demoted", Problem, "A broker is demoted".into(), self.demotions.clone()),
            partition_row("under-replicated", Problem, "under-replicated", &self.under_replicated),
            ("maintenance", Warning, "A node is in maintenance".into(), self.maintenance.clone()),
        ]
    }

    fn quorum_rows(&self) -> Vec<Row> {
        let Some(quorum) = &self.quorum else { return Vec::new() };
        let (severity, title) = match quorum {
            Quorum::Silent(_) => (Critical, "The quorum is not responding"),
            _ if quorum.spare_voters() == Some(0) => (Problem, "The quorum survives no further failure"),
            _ => (Problem, "The quorum lacks a voter"),
        };
        vec![("quorum", severity, title.into(), line_if(!quorum.is_well(), &quorum.line()))]
    }

    fn broker_rows(&self) -> Vec<Row> {
        let (lost, others): (Vec<_>, Vec<_>) =
            self.integrity.problems.iter().cloned().partition(|line| line.starts_with("Unrecoverable:"));
        let (budgets, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|line| line.starts_with(EXHAUSTED));
        let (queues, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|line| line.starts_with(QUEUE_BLOCKED));
        let (corrupt, mut unchecked): (Vec<_>, _) = others.into_iter().partition(|line| line.starts_with("Corrupt:"));
        let mut links = self.links.errors.clone();
        unchecked.extend(links.pop_if(|line| line.starts_with("Links unknown:")));
        let unserved = Vec::from_iter(describe_unserved(&self.leaders.unserved));
        let mut hidden = self.hidden();
        hidden.extend(self.leaders.unreachable.iter().map(|node| format!("Unreachable from here: {node}")));
        let notes = self.warning.iter().chain(&self.nodes.warnings).chain(&self.integrity.notes);
        let warnings = notes.filter_map(|line| line.strip_prefix("Warning: ")).map(str::to_owned).collect();
        vec![
            ("unserved", Critical, "Some leaders are not serving".into(), unserved),
            ("unrecoverable", Critical, "Some records have no intact copy".into(), lost),
            partition_row("min-isr", Critical, "rejecting writes with acks=all", &self.below_min_in_sync),
            ("full", Critical, "A log directory is full".into(), self.directories.full.clone()),
            ("failed", Problem, "A log directory has failed".into(), self.directories.failed.clone()),
            ("addresses", Problem, "An address does not lead to its node".into(), self.nodes.problems.clone()),
            ("corrupt", Problem, "Corrupt records await repair".into(), corrupt),
            ("budgets", Problem, "A broker has no room for new clients".into(), budgets),
            ("queues", Problem, "A queue is blocked".into(), queues),
            ("deletion", Problem, "Deletion needs attention".into(), self.deletion.problems.clone()),
            ("links", Problem, "A cluster link needs attention".into(), links),
            ("unchecked", Problem, "Some checks got no result".into(), unchecked),
            ("hidden", Unknown, "Not everything was checked".into(), hidden),
            ("advice", Warning, "Recommendations".into(), warnings),
        ]
    }
}

fn partition_row(kind: &'static str, severity: Severity, state: &str, partitions: &[String]) -> Row {
    let title = match partitions.len() {
        1 => format!("1 partition is {state}"),
        count => format!("{count} partitions are {state}"),
    };
    (kind, severity, title, line_if(!partitions.is_empty(), &listed(partitions, MAX_NAMES)))
}

fn line_if(condition: bool, line: &str) -> Vec<String> {
    Vec::from_iter(condition.then(|| line.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::leaders::below_min_in_sync;
    use crate::report::tests::{cluster, topics};

    #[test]
    fn a_dead_broker_hides_no_other_finding() {
        let topics = topics(Some(1), &[1]);
        let mut report = Report::of(&cluster(true, Some(1)), &topics);
        report.quorum = Some(Quorum::Known { voters: 3, leader: 1, missing: vec![(2, None)] });
        report.links.errors.push("Link error: east".to_owned());
        report.below_min_in_sync = below_min_in_sync(&topics, &[("t".to_owned(), "2".to_owned())].into());
        let expected = [
            "1 partition is rejecting writes with acks=all",
            "Broker 2 is down",
            "1 partition is under-replicated",
            "The quorum survives no further failure",
            "A cluster link needs attention",
        ];
        assert_eq!(Vec::from_iter(report.findings().into_iter().map(|finding| finding.title)), expected);
    }

    #[test]
    fn the_manual_explains_every_kind_of_finding() {
        let mut report = Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1, 2]));
        report.quorum = Some(Quorum::Known { voters: 3, leader: 1, missing: Vec::new() });
        let rows = [report.metadata_rows(), report.quorum_rows(), report.broker_rows()];
        let kinds: BTreeSet<&str> = rows.iter().flatten().map(|row| row.0).collect();

        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/troubleshooting.md");
        let page = std::fs::read_to_string(path).unwrap();
        let section = page.split("\n## ").find(|section| section.starts_with("Health findings")).unwrap();
        let cells = section.lines().filter(|line| line.starts_with("| `")).filter_map(|line| line.split('|').nth(2));
        let explained: BTreeSet<&str> = cells.map(|cell| cell.trim().trim_matches('`')).collect();
        assert_eq!(kinds, explained, "the table in docs/troubleshooting.md needs a row for each kind");
    }
}

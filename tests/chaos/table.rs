//! The table of a campaign's results.

use std::fmt::Write;
use std::time::Duration;

use crate::chaos::fault::FAULTS;
use crate::chaos::run::{ChaosReport, Run};
use crate::chaos::workload::catalog::WORKLOADS;

/// All runs with their results.
#[derive(Default)]
pub struct Table {
    runs: Vec<(Run, Result<ChaosReport, String>)>,
}

impl Table {
    pub fn add(&mut self, run: Run, result: Result<ChaosReport, String>) {
        self.runs.push((run, result));
    }

    /// The errors of failed runs, each with the command that repeats the run.
    pub fn failures(&self) -> Vec<String> {
        let failed = |(run, result): &(Run, Result<ChaosReport, String>)| {
            let error = result.as_ref().err()?;
            Some(format!("{}: {error}", run.command()))
        };
        self.runs.iter().filter_map(failed).collect()
    }

    pub fn len(&self) -> usize {
        self.runs.len()
    }

    /// A Markdown table with a row for each fault. It shows the median and the maximum of each
    /// workload's waits.
    pub fn markdown(&self) -> String {
        let mut text = String::from("| fault | runs | failed | acked | unknown: there, not there |");
        let mut rule = String::from("|---|---|---|---|---|");
        for workload in WORKLOADS {
            let _ = write!(text, " {workload}: p50, max ms |");
            rule += "---|";
        }
        let _ = writeln!(text, "\n{rule}");
        for (name, fault) in FAULTS {
            let runs: Vec<_> = self.runs.iter().filter(|(run, _)| run.fault == *fault).collect();
            if runs.is_empty() {
                continue;
            }
            let reports: Vec<&ChaosReport> = runs.iter().filter_map(|(_, result)| result.as_ref().ok()).collect();
            let acked: usize = reports.iter().map(|report| report.outcome.acked).sum();
            let present: usize = reports.iter().map(|report| report.outcome.indeterminate.present).sum();
            let absent: usize = reports.iter().map(|report| report.outcome.indeterminate.absent).sum();
            let failed = runs.len() - reports.len();
            let _ = write!(text, "| {name} | {} | {failed} | {acked} | {present}, {absent} |", runs.len());
            for workload in WORKLOADS {
                let of_it = runs.iter().filter(|(run, _)| run.workload == *workload);
                let waits =
                    of_it.filter_map(|(_, result)| result.as_ref().ok()).flat_map(|report| report.waits.clone());
                let _ = write!(text, " {} |", spread(waits.collect()));
            }
            text.push('\n');
        }
        text
    }
}

fn spread(mut waits: Vec<Duration>) -> String {
    waits.sort();
    match waits.last() {
        None => "–".to_owned(),
        Some(longest) => format!("{}, {}", waits[(waits.len() - 1) / 2].as_millis(), longest.as_millis()),
    }
}

//! The measured values, as a table and as a file.

use std::fs;
use std::path::Path;

use crate::report::{Result, median};

/// Each system's name on the command line, and its label in tables and plots.
pub const SYSTEMS: [(&str, &str); 3] =
    [("raftsman", "Raftsman"), ("kafka", "Kafka"), ("kafka-flush", "Kafka, flush.messages=1")];

pub const ACK_P50: &str = "ack p50 (ms)";
pub const ACK_P99: &str = "ack p99 (ms)";
pub const MAX_ACK: &str = "longest ack (ms)";
pub const P99_FACTOR: &str = "ack p99 ÷ undisturbed";
pub const ARRIVAL_P99: &str = "to the consumer, p99 (ms)";
pub const RATE: &str = "records a second";
pub const CPU_PER_GB: &str = "brokers' CPU (s per GB)";
pub const CPU_WRITING: &str = "brokers' CPU, writing (s per GB)";
pub const CPU_READING: &str = "brokers' CPU, reading (s per GB)";
pub const CPU_PER_MILLION: &str = "brokers' CPU (s per million records)";
pub const CPU_IDLE: &str = "CPU of a node (% of a core)";
pub const SCRUB_CPU: &str = "CPU added by the scrubber (%)";
pub const DISK: &str = "disk bytes per byte and replica";
pub const MEMORY: &str = "memory of a node (MiB)";
pub const STOLEN: &str = "stolen by the hypervisor (%)";

/// Raftsman's aims, each with its part, the end of its case, and its metric.
const AIMS: [(&str, &str, &str, &str); 17] = [
    ("everyday", " 100 partitions", ACK_P50, "≤ 6"),
    ("everyday", " 100 partitions", ACK_P99, "≤ 15"),
    ("everyday", " 100 partitions", CPU_PER_GB, "≤ 40"),
    ("everyday", " 100 partitions", DISK, "≤ 3"),
    ("everyday", " 1000 partitions", ACK_P50, "≤ 1.5 × that of 100"),
    ("everyday", " 1000 partitions", ACK_P99, "≤ 1.5 × that of 100"),
    ("large", "one replica", CPU_WRITING, "≤ 0.7"),
    ("large", "three replicas", CPU_WRITING, "≤ 2.5"),
    ("large", "", CPU_READING, "≤ 0.3"),
    ("single", "", CPU_PER_MILLION, "≤ 10"),
    ("quiet", "", ACK_P50, "≤ 1"),
    ("quiet", "", ACK_P99, "≤ 3"),
    ("idle", "one node", MEMORY, "≤ 16"),
    ("idle", "one node", CPU_IDLE, "≤ 0.2"),
    ("catch-up", "a reader catches up", P99_FACTOR, "≤ 2"),
    ("catch-up", "a broker comes back", P99_FACTOR, "≤ 2"),
    ("scrub", "while scrubbing", SCRUB_CPU, "≤ 5"),
];

const HEADER: &str = "part\tcase\tmetric\tsystem\tvalue in each round";

/// A row of the table.
#[derive(Clone, PartialEq)]
pub struct Key {
    pub part: String,
    /// In a part with a plot, its first word is the value on the x axis.
    pub case: String,
    pub metric: String,
}

struct Figure {
    key: Key,
    system: String,
    rounds: Vec<f64>,
}

/// In the order in which they were first measured.
#[derive(Default)]
pub struct Figures(Vec<Figure>);

impl Figures {
    /// The values of a figure, which is added if it is new. The caller leaves at least one.
    pub fn rounds_mut(&mut self, key: &Key, system: &str) -> &mut Vec<f64> {
        let known = self.0.iter().position(|figure| figure.key == *key && figure.system == system);
        let index = known.unwrap_or_else(|| {
            self.0.push(Figure { key: key.clone(), system: system.to_owned(), rounds: Vec::new() });
            self.0.len() - 1
        });
        &mut self.0[index].rounds
    }

    /// Takes over the newer figures of the [`SYSTEMS`].
    pub fn update(&mut self, newer: &Figures) {
        for figure in newer.0.iter().filter(|figure| SYSTEMS.iter().any(|(_, label)| *label == figure.system)) {
            self.rounds_mut(&figure.key, &figure.system).clone_from(&figure.rounds);
        }
    }

    /// Each figure of a system, with the median of its rounds.
    pub fn medians(&self, system: &str) -> Vec<(&Key, f64)> {
        let own = self.0.iter().filter(|figure| figure.system == system);
        own.map(|figure| (&figure.key, median(figure.rounds.iter().copied()))).collect()
    }

    pub fn read(file: &Path) -> Result<Figures> {
        let text = fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
        let parse = |line: &str| {
            let [part, case, metric, system, rounds] = line.split('\t').collect::<Vec<_>>()[..] else { return None };
            let rounds = rounds.split(' ').map(|value| value.parse().ok()).collect::<Option<_>>()?;
            let key = Key { part: part.to_owned(), case: case.to_owned(), metric: metric.to_owned() };
            Some(Figure { key, system: system.to_owned(), rounds })
        };
        let lines = text.lines().filter(|line| *line != HEADER);
        let figures = lines.map(|line| parse(line).ok_or_else(|| format!("{}: {line:?} is no figure", file.display())));
        Ok(Figures(figures.collect::<Result<_, _>>()?))
    }

    pub fn write(&self, file: &Path) -> Result {
        let mut text = format!("{HEADER}\n");
        for Figure { key: Key { part, case, metric }, system, rounds } in &self.0 {
            let rounds = Vec::from_iter(rounds.iter().copied().map(rounded)).join(" ");
            text += &format!("{part}\t{case}\t{metric}\t{system}\t{rounds}\n");
        }
        Ok(fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()))?)
    }

    /// A Markdown table of the medians. Other systems' cells have their ratio to Raftsman's.
    pub fn table(&self) -> String {
        let (_, ours) = SYSTEMS[0];
        let mut systems = distinct(self.0.iter().map(|figure| figure.system.as_str()));
        systems.sort_by_key(|system| *system != ours);
        let value = |key: &Key, system| {
            self.medians(system).into_iter().find(|(known, _)| *known == key).map(|(_, value)| value)
        };
        let header = ["part", "case", "median of"].into_iter().chain(systems.iter().copied()).chain(["aim"]);
        let mut rows = vec![Vec::from_iter(header.map(str::to_owned))];
        for key in distinct(self.0.iter().map(|figure| &figure.key)) {
            let cells = systems.iter().map(|system| match (value(key, system), value(key, ours)) {
                (Some(theirs), Some(base)) if *system != ours && base > 0.0 => {
                    format!("{} ({} ×)", rounded(theirs), rounded(theirs / base))
                }
                (alone, _) => alone.map_or_else(|| "–".to_owned(), rounded),
            });
            let Key { part, case, metric } = key;
            let aim = AIMS.iter().find(|aim| aim.0 == part && case.ends_with(aim.1) && aim.2 == metric);
            let aim = aim.map_or("", |aim| aim.3).to_owned();
            rows.push([part, case, metric].into_iter().cloned().chain(cells).chain([aim]).collect());
        }
        markdown(rows)
    }
}

/// Keeps the first of equal items.
pub fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for item in items {
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    kept
}

/// The first row is the header.
fn markdown(mut rows: Vec<Vec<String>>) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let widths = Vec::from_iter((0..rows[0].len()).map(width));
    rows.insert(1, widths.iter().map(|width| "-".repeat(*width)).collect());
    let line = |row: &Vec<String>| {
        let cells = Vec::from_iter(row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}")));
        format!("| {} |\n", cells.join(" | "))
    };
    rows.iter().map(line).collect()
}

/// At least three significant digits, and at most three decimals.
pub fn rounded(value: f64) -> String {
    let decimals = [100.0, 10.0, 1.0].into_iter().filter(|limit| value < *limit).count();
    format!("{value:.decimals$}")
}

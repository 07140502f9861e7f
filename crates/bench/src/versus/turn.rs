use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, apache_kafka};

use super::Options;
use super::figures::{Figures, Key, SYSTEMS, rounded};
use crate::report::Result;

/// What a new client needs to warm up, and a new Raftsman.
const WARM_UP_SECONDS: u64 = 10;
/// On two cores, three JVMs need this long to compile Kafka's code.
const KAFKAS_WARM_UP_SECONDS: u64 = 120;
/// The default of Kafka's own start script.
const KAFKAS_HEAP: &str = "-Xmx1g -Xms1g";

pub struct System {
    pub label: String,
    /// As in [`ClusterOptions::program`].
    program: Option<PathBuf>,
    settings: Vec<(String, String)>,
    warm_up_seconds: u64,
}

impl System {
    /// The systems that the options name, in the order of their turns.
    pub fn all_of(options: &Options) -> Result<Vec<System>> {
        let raftsman = |label: &str, program| System {
            label: label.to_owned(),
            program,
            settings: options.set.clone(),
            warm_up_seconds: options.warm_up.unwrap_or(WARM_UP_SECONDS),
        };
        let mut systems = Vec::new();
        for (name, label) in SYSTEMS.into_iter().filter(|(name, _)| options.systems.iter().any(|given| given == name)) {
            let flush = (name == "kafka-flush").then(|| ("log.flush.interval.messages".to_owned(), "1".to_owned()));
            systems.push(match name {
                "raftsman" => raftsman(label, None),
                _ => System {
                    label: label.to_owned(),
                    program: Some(apache_kafka()?),
                    settings: Vec::from_iter(flush),
                    warm_up_seconds: options.warm_up.unwrap_or(KAFKAS_WARM_UP_SECONDS),
                },
            });
        }
        for (label, path) in &options.also {
            if SYSTEMS.iter().any(|(_, known)| known == label) || systems.iter().any(|known| known.label == *label) {
                return Err(format!("--also {label}: another system has this name").into());
            }
            let program = fs::canonicalize(path).map_err(|error| format!("--also {label}: {path}: {error}"))?;
            systems.push(raftsman(label, Some(program)));
        }
        Ok(systems)
    }
}

/// One round of one part with one system.
pub struct Turn<'a> {
    pub options: &'a Options,
    pub system: &'a System,
    pub part: &'static str,
    pub figures: &'a mut Figures,
}

impl Turn<'_> {
    /// A cluster with the system's default settings. It is not started.
    pub fn prepare(&self, nodes: usize) -> ProcessCluster {
        // All clients have the same address.
        let options = ClusterOptions::new(nodes, &[("max.connections.per.ip", &i32::MAX.to_string())]);
        let program = self.system.program.clone();
        let mut cluster = ProcessCluster::prepare(&ClusterOptions { program, ends_with_thread: true, ..options });
        for node in &mut cluster.nodes {
            node.unset("num.network.threads");
            self.system.settings.iter().for_each(|(key, value)| node.set(key, value));
            if std::env::var_os("KAFKA_HEAP_OPTS").is_none() {
                node.set_environment("KAFKA_HEAP_OPTS", KAFKAS_HEAP);
            }
        }
        cluster
    }

    pub fn start(&self, nodes: usize) -> ProcessCluster {
        let mut cluster = self.prepare(nodes);
        cluster.start_nodes();
        cluster
    }

    /// How long a load runs before it is measured. Only a cluster's first load warms up the nodes.
    pub fn warm_up(&self, is_first: bool) -> Duration {
        let seconds = self.system.warm_up_seconds;
        Duration::from_secs(if is_first { seconds } else { seconds.min(WARM_UP_SECONDS) })
    }

    /// How long a load is measured.
    pub fn window(&self) -> Duration {
        Duration::from_secs(self.options.seconds)
    }

    /// Prints and keeps the values of some metrics.
    pub fn record(&mut self, case: &str, values: &[(&str, f64)]) {
        let printed = Vec::from_iter(values.iter().map(|(metric, value)| format!("{metric} {}", rounded(*value))));
        println!("  {case}: {}", printed.join("; "));
        for (metric, value) in values {
            let key = Key { part: self.part.to_owned(), case: case.to_owned(), metric: (*metric).to_owned() };
            self.figures.rounds_mut(&key, &self.system.label).push(*value);
        }
    }
}

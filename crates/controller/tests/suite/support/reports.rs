//! Simulates the reports that brokers send in their heartbeats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::decide::{BrokerReports, Fitness, MemoryReports, ReportedLog};
use raftsman_metadata::{Generations, LogSummary, NodeLimits};
use raftsman_types::{BrokerId, LeaderEpoch, TopicIdPartition};

use super::directory;
use crate::transcripts::{number, numbers};

#[derive(Default)]
pub struct Reports {
    pub fitness: Fitness,
    pub memory: MemoryReports,
    pub limits: BTreeMap<BrokerId, NodeLimits>,
    /// Each broker's report about its log. The same report is used for every partition. `None` simulates that all
    /// brokers reported identical logs long ago.
    pub logs: Option<BTreeMap<BrokerId, ReportedLog>>,
    pub since_last_log: Duration,
    pub generations: BTreeMap<BrokerId, Generations>,
    pub shut_down: BTreeSet<BrokerId>,
}

impl Reports {
    /// Performs a transcript's `report` step. For example, `log 1 50 2:90 0:40` means that broker 1 reports the high
    /// watermark 50, leader epoch 2 ending at offset 90, and leader epoch 0 ending at offset 40.
    pub fn perform(&mut self, words: &[&str]) {
        match words {
            ["nothing"] => *self = Reports { logs: Some(BTreeMap::new()), ..Reports::default() },
            ["waited-ms", ms] => self.since_last_log = Duration::from_millis(number(ms) as u64),
            ["shut-down", brokers] => self.shut_down = numbers(brokers).into_iter().map(BrokerId).collect(),
            ["generation", id, generation] => {
                let generations = [(directory(number(id), 0), number(generation) as u64)];
                self.generations.insert(BrokerId(number(id)), generations.into());
            }
            ["log", id, log @ ..] => {
                self.logs.get_or_insert_default().insert(BrokerId(number(id)), parse_log(log));
                self.since_last_log = Duration::ZERO;
            }
            _ => panic!("unknown report: {words:?}"),
        }
    }
}

fn parse_log(words: &[&str]) -> ReportedLog {
    let epoch_end = |word: &&str| {
        let (epoch, end) = word.split_once(':').expect("epoch:end");
        (LeaderEpoch(number(epoch)), i64::from(number(end)))
    };
    match words {
        ["unsupported"] => ReportedLog::Unsupported,
        ["missing"] => ReportedLog::Missing,
        ["emptied", end] => {
            let end = number(end).into();
            ReportedLog::Known(Arc::new(LogSummary { end, high_watermark: end, epochs: Vec::new() }))
        }
        [high_watermark, epochs @ ..] => {
            let epochs: Vec<_> = epochs.iter().map(epoch_end).collect();
            let end = epochs.first().map_or(0, |(_, end)| *end);
            ReportedLog::Known(Arc::new(LogSummary { end, high_watermark: number(high_watermark).into(), epochs }))
        }
        [] => ReportedLog::Pending,
    }
}

impl BrokerReports for Reports {
    fn fitness(&self) -> &Fitness {
        &self.fitness
    }

    fn log(&self, _: TopicIdPartition, broker: BrokerId) -> ReportedLog {
        let Some(logs) = &self.logs else { return ReportedLog::Known(Arc::default()) };
        logs.get(&broker).cloned().unwrap_or(ReportedLog::Pending)
    }

    fn since_last_log(&self, _: TopicIdPartition) -> Duration {
        if self.logs.is_some() { self.since_last_log } else { Duration::MAX }
    }

    fn generations(&self, broker: BrokerId) -> Option<&Generations> {
        self.generations.get(&broker)
    }

    fn limits(&self, node: BrokerId) -> Option<NodeLimits> {
        self.limits.get(&node).copied()
    }

    fn memory(&self) -> &MemoryReports {
        &self.memory
    }

    fn has_failed(&self, broker: BrokerId) -> bool {
        !self.shut_down.contains(&broker)
    }
}

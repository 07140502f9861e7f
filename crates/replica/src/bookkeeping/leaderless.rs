//! Reports on the local logs of leaderless partitions. Heartbeats send these reports to the active controller.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::LogReport;
use raftsman_types::TopicIdPartition;

/// The maximum number of log reports in one heartbeat. That many reports take at most about 300 KB.
const MAX_REPORTS: usize = 2000;

#[derive(Default)]
pub(crate) struct LeaderlessLogs {
    reports: BTreeMap<TopicIdPartition, LogReport>,
    unsent: BTreeSet<TopicIdPartition>,
}

impl LeaderlessLogs {
    pub fn insert(&mut self, report: LogReport) {
        self.unsent.insert(report.at);
        self.reports.insert(report.at, report);
    }

    pub fn remove(&mut self, at: TopicIdPartition) {
        self.unsent.remove(&at);
        self.reports.remove(&at);
    }

    pub fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    pub fn take_unsent(&mut self) -> Vec<LogReport> {
        let unsent = std::iter::from_fn(|| self.unsent.pop_first()).take(MAX_REPORTS);
        unsent.filter_map(|at| self.reports.get(&at).cloned()).collect()
    }

    pub fn resend_all(&mut self) {
        self.unsent = self.reports.keys().copied().collect();
    }
}

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{Generations, LogSummary, NodeLimits};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::fitness::Fitness;
use super::forecast::MemoryReports;

/// What the active controller knows about brokers in addition to the metadata, mostly from their heartbeats.
pub trait BrokerReports {
    /// Returns what a broker has reported about its log of a partition. Logs are reported only for leaderless
    /// partitions.
    fn log(&self, at: TopicIdPartition, broker: BrokerId) -> ReportedLog;
    /// Returns the time since the latest new log report for the partition, or zero if there has been none.
    fn since_last_log(&self, at: TopicIdPartition) -> Duration;
    fn generations(&self, broker: BrokerId) -> Option<&Generations>;
    /// Whether the broker is down after a failure: this controller saw it fenced without a controlled shutdown, and it
    /// has not been unfenced since.
    fn has_failed(&self, broker: BrokerId) -> bool;
    /// Returns the limits that a broker or controller has reported. By default there are none.
    fn limits(&self, _node: BrokerId) -> Option<NodeLimits> {
        None
    }
    /// The memory of the brokers' coordinators. By default it is unknown.
    fn memory(&self) -> &MemoryReports {
        static UNKNOWN: MemoryReports = MemoryReports(BTreeMap::new());
        &UNKNOWN
    }
    /// The brokers' full disks and broken links. By default there are none.
    fn fitness(&self) -> &Fitness {
        static FIT: Fitness = Fitness { full: BTreeSet::new(), broken: BTreeSet::new(), unconfirmed: BTreeSet::new() };
        &FIT
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReportedLog {
    /// The broker is not registered, or runs a release that does not report logs.
    Unsupported,
    /// The broker has not reported its log yet. It reports once it is running and sees that the partition has no
    /// leader.
    Pending,
    /// The broker has no usable replica.
    Missing,
    Known(Arc<LogSummary>),
}

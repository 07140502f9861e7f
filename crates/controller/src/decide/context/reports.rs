use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{Generations, LogSummary};
use raftsman_types::{BrokerId, TopicIdPartition};

/// What brokers have told the active controller in their heartbeats, beyond what the metadata has.
pub trait BrokerReports {
    /// A broker's log of a partition. It is known only while the partition has no leader.
    fn log(&self, at: TopicIdPartition, broker: BrokerId) -> ReportedLog;
    /// The time since the last new log of a partition was reported; zero if none was.
    fn since_last_log(&self, at: TopicIdPartition) -> Duration;
    fn generations(&self, broker: BrokerId) -> Option<&Generations>;
    /// Whether this controller has seen the broker go away without a controlled shutdown.
    fn has_failed(&self, broker: BrokerId) -> bool;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReportedLog {
    /// The broker is not registered, or its version does not report logs.
    Unsupported,
    /// The broker reports its log as soon as it runs and sees that the partition has no leader.
    Pending,
    /// The broker has no usable replica.
    Missing,
    Known(Arc<LogSummary>),
}

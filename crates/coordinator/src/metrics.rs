use raftsman_types::Counter;

/// Counters for the records that coordinators have written since the broker started.
#[derive(Debug, Default)]
pub struct CoordinatorMetrics {
    pub offset_commits: Counter,
    /// The number of rebalances, counted as group epoch records plus metadata records of non-empty classic groups.
    pub rebalances: Counter,
}

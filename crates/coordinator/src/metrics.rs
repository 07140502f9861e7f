use raftsman_types::Counter;

/// Counters for the records that coordinators have written since the broker started.
#[derive(Debug, Default)]
pub struct CoordinatorMetrics {
    pub offset_commits: Counter,
    /// The number of rebalances. Each group epoch record counts as one, and so does each metadata record of a non-empty
    /// classic group.
    pub rebalances: Counter,
}

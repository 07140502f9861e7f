use raftsman_types::Counter;

/// Counters for the records that coordinators have written since the broker started.
#[derive(Debug, Default)]
pub struct CoordinatorMetrics {
    pub offset_commits: Counter,
    /// The number of new group assignments.
    pub rebalances: Counter,
}

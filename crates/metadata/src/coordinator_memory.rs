//! What brokers report about the memory of their coordinators, so that the controller can foresee a failover's effect.

use raftsman_settings::{Setting, node};
use raftsman_types::{BrokerId, TopicIdPartition};

/// What each budget covers, and its setting. All arrays of this module have this order.
pub const COORDINATOR_BUDGETS: [(&str, Setting<i64>); 3] = [
    ("transactional IDs", node::TRANSACTIONAL_IDS_MAX_BYTES),
    ("groups", node::GROUPS_MAX_BYTES),
    ("committed offsets", node::OFFSETS_MAX_BYTES),
];

/// The memory of one partition of a coordinator's topic, by budget.
pub type ShardBytes = [u64; 3];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BudgetUsage {
    pub used: u64,
    pub limit: u64,
    /// The limit that remains however much the other budgets use. A fixed budget keeps its whole limit.
    pub guaranteed: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CoordinatorMemory {
    pub budgets: [BudgetUsage; 3],
    /// The loaded partitions that have any state.
    pub shards: Vec<(TopicIdPartition, ShardBytes)>,
    /// Whether the coordinators' state reduces the broker's partition budget.
    pub limits_partitions: bool,
}

/// A broker's budget after it has taken over its part of the coordinators of the broker `stopped`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BudgetForecast {
    /// An index into [`COORDINATOR_BUDGETS`].
    pub budget: usize,
    pub stopped: BrokerId,
    pub used: u64,
    pub limit: u64,
}

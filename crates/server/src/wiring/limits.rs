use raftsman_broker::config::MemoryBudgets;
use raftsman_config::Settings;
use raftsman_metadata::NodeLimits;
use raftsman_settings::node;

/// Returns the limits that this node reports to the active controller. A broker later subtracts the
/// memory that its other state uses from the default partition budget.
pub(super) fn node_limits(settings: &Settings, memory_limit: Option<usize>) -> NodeLimits {
    let given = settings.get(node::PARTITIONS_MAX_BYTES).filter(|bytes| *bytes >= 0).map(i64::unsigned_abs);
    let min_isr = node::MIN_INSYNC_REPLICAS;
    NodeLimits {
        partition_bytes: given.or(memory_limit.map(|_| MemoryBudgets::within(memory_limit).state_pool() as u64)),
        min_replication_factor: settings.get(node::TOPIC_MIN_REPLICATION_FACTOR),
        max_partitions: settings.get(node::TOPIC_MAX_PARTITIONS),
        min_insync_replicas: settings.get(min_isr).filter(|_| settings.is_given(min_isr)),
    }
}

//! Divides a broker's memory. Partitions and the coordinators' state share one pool, so a default budget rejects a
//! request only if the pool is full. The buffers for requests and responses shrink as the pool fills, because that
//! slows clients down but rejects nothing. Producers borrow the free part of the pool.

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::Budget;
use raftsman_metadata::{BudgetUsage, COORDINATOR_BUDGETS, CoordinatorMemory, MetadataImage, NodeLimits};
use raftsman_net::NetworkThreads;
use raftsman_settings::{Setting, node};

use super::{ClientBudgets, name_and_setting};
use crate::BrokerConfig;
use crate::api::BrokerState;
use crate::config::MemoryBudgets;

const INTERVAL: Duration = Duration::from_secs(1);
const PARTITIONS: StateKind = StateKind { name: "partitions", description: "partitions" };

#[derive(Debug, Default)]
pub(super) struct PoolState {
    /// The memory of all partitions, including those of deleted topics.
    partition_bytes: usize,
    /// The budget that the controller was last given.
    reported_partition_budget: usize,
    /// Whether the partition budget is a part of the pool, instead of a fixed size.
    has_partitions: bool,
}

/// A kind of state in the pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateKind {
    /// The `budget` label of the metrics.
    pub name: &'static str,
    pub description: &'static str,
}

impl ClientBudgets {
    /// Returns the kind of state that uses the most of the pool, which explains why a pooled budget has little memory
    /// left. Returns `None` if `budget` is not pooled, or is itself the largest user.
    pub(crate) fn filled_by(&self, budget: Budget) -> Option<StateKind> {
        Some(self.largest_kind())
            .filter(|kind| self.coordinators.is_pooled(budget) && kind.name != name_and_setting(budget).0)
    }

    /// Like [`filled_by`](Self::filled_by), for the partition budget.
    pub(crate) fn partitions_filled_by(&self) -> Option<StateKind> {
        Some(self.largest_kind()).filter(|kind| self.pool.lock().has_partitions && *kind != PARTITIONS)
    }

    fn largest_kind(&self) -> StateKind {
        let mut largest = (self.pool.lock().partition_bytes, PARTITIONS);
        for (budget, (description, _)) in Budget::ALL.into_iter().zip(COORDINATOR_BUDGETS) {
            let used = self.coordinators.used(budget);
            if used > largest.0 {
                largest = (used, StateKind { name: name_and_setting(budget).0, description });
            }
        }
        largest.1
    }

    /// The report for the controller, without the shards.
    pub(crate) fn coordinator_memory(&self) -> CoordinatorMemory {
        let budgets = Budget::ALL.map(|budget| {
            let limit = self.coordinators.limit(budget);
            let guaranteed = if self.coordinators.is_pooled(budget) { self.coordinators.floor() } else { limit };
            BudgetUsage {
                used: self.coordinators.used(budget) as u64,
                limit: limit as u64,
                guaranteed: guaranteed as u64,
            }
        });
        CoordinatorMemory { budgets, shards: Vec::new(), limits_partitions: self.pool.lock().has_partitions }
    }

    /// Sets the limits from the dynamic settings, else from `server.properties`, else from the memory limit.
    pub(crate) fn configure(&self, config: &BrokerConfig, image: &MetadataImage) {
        let given = |setting: Setting<i64>| {
            let given = image.broker_setting(config.node_id, setting).or_else(|| setting.value_in(&config.raw));
            given.and_then(|bytes| usize::try_from(bytes).ok())
        };
        let mut pool = self.pool.lock();
        pool.partition_bytes = image.partition_bytes(config.node_id) as usize;
        pool.has_partitions = given(node::PARTITIONS_MAX_BYTES).is_none();
        self.producers.memory.set_limit(given(node::PRODUCER_IDS_MAX_BYTES).unwrap_or(config.memory.client_state()));
        for budget in Budget::ALL {
            self.coordinators.set_limit(budget, given(name_and_setting(budget).1));
        }
        self.resize_pool(config, &pool);
    }

    fn resize_pool(&self, config: &BrokerConfig, pool: &PoolState) {
        let size = pool_with_margin(config);
        self.coordinators.set_pool(size, self.producer_claim(config) + pool.partition_bytes.max(size / 64));
        self.producers.set_borrowable(self.borrowable(config, pool));
    }

    /// The part of the pool that producers may use beyond their budget. They borrow nothing if their budget is below
    /// the default, because such a budget is meant as a cap. They still borrow with a budget above the default, because
    /// raising the budget must never lower their capacity.
    fn borrowable(&self, config: &BrokerConfig, pool: &PoolState) -> usize {
        if config.memory.limit.is_none() || self.producers.memory.limit() < config.memory.client_state() {
            return 0;
        }
        let taken = self.producers.memory.limit() + pool.partition_bytes + self.coordinators.claimed();
        config.memory.state_pool().saturating_sub(taken)
    }

    /// Producers keep their whole default budget, because a flood of groups must not evict them. They have no claim
    /// to borrowed memory, because a flood of producers must not block other clients.
    fn producer_claim(&self, config: &BrokerConfig) -> usize {
        self.producers.memory.used().max(config.memory.client_state()).min(self.producers.memory.limit())
    }

    /// The limits that the controller has to enforce for this broker.
    pub fn node_limits(&self, config: &BrokerConfig) -> NodeLimits {
        let is_given = node::PARTITIONS_MAX_BYTES.value_in(&config.raw).is_some_and(|bytes| bytes >= 0);
        if is_given || config.memory.limit.is_none() {
            return config.limits;
        }
        let floor = self.coordinators.floor();
        let taken = self.producer_claim(config) + self.coordinators.claimed();
        let left = self.coordinators.share_of(pool_with_margin(config).saturating_sub(taken));
        let mut pool = self.pool.lock();
        // Each change becomes a metadata record, so small ones are not reported.
        if left.abs_diff(pool.reported_partition_budget) >= floor / 2 {
            pool.reported_partition_budget = left;
        }
        NodeLimits { partition_bytes: Some(pool.reported_partition_budget as u64), ..config.limits }
    }

    /// The current budgets for requests and for responses. A budget that is set in `server.properties` does not shrink.
    pub fn buffer_limits(&self, config: &BrokerConfig) -> (usize, usize) {
        let coordinators: usize = Budget::ALL.into_iter().map(|budget| self.coordinators.used(budget)).sum();
        let producers = self.producers.memory.used();
        let state = self.pool.lock().partition_bytes + producers + coordinators;
        let left = MemoryBudgets::within(config.memory.limit.map(|limit| {
            let excess = state.saturating_sub(limit / 16);
            limit.saturating_sub(excess)
        }));
        let limit = |setting: Setting<i64>, initial: usize, shrunk: usize| {
            if setting.value_in(&config.raw).is_some_and(|bytes| bytes > 0) { initial } else { initial.min(shrunk) }
        };
        (
            limit(node::QUEUED_MAX_REQUEST_BYTES, config.memory.requests, left.requests),
            limit(node::QUEUED_MAX_RESPONSE_BYTES, config.memory.responses, left.responses),
        )
    }
}

/// Returns the pool size plus a margin. Each kind of state leaves 1/32 of its available memory to the other kinds. The
/// margin compensates for that, so that a single kind can still fill the whole pool.
fn pool_with_margin(config: &BrokerConfig) -> usize {
    let pool = config.memory.state_pool();
    pool.saturating_add(pool / 31)
}

/// Adapts the pool and the buffers to the state that requests add and remove.
pub(crate) async fn follow_usage(state: Arc<BrokerState>, threads: Arc<NetworkThreads>) {
    let (config, budgets) = (&*state.config, &state.services.budgets);
    loop {
        budgets.resize_pool(config, &budgets.pool.lock());
        let (requests, responses) = budgets.buffer_limits(config);
        threads.set_request_limit(requests);
        state.responses.set_limit(responses);
        raftsman_net::tick::sleep_until_tick(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// Returns the partition budget, the groups' budget and the two buffers of a node with 256 MiB, in MiB, after it has
    /// loaded `offsets` and `partitions` MiB.
    fn limits(settings: &[(&str, &str)], offsets: usize, partitions: usize) -> [usize; 4] {
        let mut config = BrokerConfig { memory: MemoryBudgets::within(Some(256 * MIB)), ..BrokerConfig::default() };
        config.raw.extend(settings.iter().map(|(key, value)| ((*key).into(), (*value).into())));
        config.limits.partition_bytes = Some(77 << 20);
        let mut image = MetadataImage::default();
        image.partition_counts.live = partitions * 1024;
        let budgets = ClientBudgets::default();
        budgets.configure(&config, &image);
        let mut charge = budgets.coordinators.charge(Budget::Offsets);
        charge.set(offsets * MIB);
        let (requests, responses) = budgets.buffer_limits(&config);
        let for_partitions = budgets.node_limits(&config).partition_bytes.unwrap() as usize;
        [for_partitions, budgets.coordinators.limit(Budget::Groups), requests, responses].map(|bytes| bytes / MIB)
    }

    #[test]
    fn each_budget_gets_what_the_others_leave_and_the_buffers_shrink() {
        assert_eq!(limits(&[], 0, 0), [99, 99, 48, 32]);
        assert_eq!(limits(&[], 80, 0), [23, 23, 36, 24]);
        assert_eq!(limits(&[], 0, 80), [99, 23, 36, 24]);
        assert_eq!(limits(&[], 300, 0), [1, 1, 16, 8]);
    }

    #[test]
    fn producers_borrow_only_what_is_free() {
        let budgets = ClientBudgets::default();
        let config = BrokerConfig { memory: MemoryBudgets::within(Some(256 * MIB)), ..BrokerConfig::default() };
        budgets.configure(&config, &MetadataImage::default());
        let borrowable = |partitions: usize, budget: usize| {
            budgets.producers.memory.set_limit(budget * MIB);
            let pool = PoolState { partition_bytes: partitions * MIB, ..PoolState::default() };
            budgets.borrowable(&config, &pool) / MIB
        };
        assert_eq!(borrowable(0, 8), 98);
        assert_eq!(borrowable(80, 8), 18);
        assert_eq!(borrowable(0, 16), 90);
        assert_eq!(borrowable(0, 7), 0);
    }

    #[test]
    fn borrowed_memory_stays_available_to_the_other_budgets() {
        let budgets = ClientBudgets::default();
        let config = BrokerConfig { memory: MemoryBudgets::within(Some(256 * MIB)), ..BrokerConfig::default() };
        let mut producers = raftsman_types::BudgetCharge::new(Arc::clone(&budgets.producers.memory));
        producers.set(200 * MIB);
        budgets.configure(&config, &MetadataImage::default());
        assert_eq!(budgets.coordinators.limit(Budget::Groups) / MIB, 99);
        assert_eq!(budgets.node_limits(&config).partition_bytes.unwrap() as usize / MIB, 99);
    }

    #[test]
    fn a_given_size_is_fixed() {
        let given = [("partitions.max.bytes", "1"), ("groups.max.bytes", "0"), ("queued.max.request.bytes", "1")];
        assert_eq!(limits(&given, 100, 0), [77, 0, 48, 21]);
    }

    #[test]
    fn only_a_pooled_budget_blames_the_largest_other_state() {
        let mut config = BrokerConfig { memory: MemoryBudgets::within(Some(256 * MIB)), ..BrokerConfig::default() };
        config.raw.insert("offsets.max.bytes".into(), "1".into());
        let budgets = ClientBudgets::default();
        budgets.configure(&config, &MetadataImage::default());
        let mut ids = budgets.coordinators.charge(Budget::TransactionalIds);
        ids.set(90 * MIB);
        let blamed = Some(StateKind { name: "transactional_ids", description: "transactional IDs" });
        assert_eq!(Budget::ALL.map(|budget| budgets.filled_by(budget)), [None, blamed, None]);
        assert_eq!(budgets.partitions_filled_by(), blamed);
    }
}

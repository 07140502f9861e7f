//! Limits the memory that clients can make a broker's coordinators use.
//!
//! Shards charge an estimate of their state to budgets that they share. Only a request that would add state is checked.
//! Replay never is, so existing data always loads.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftsman_types::{BudgetCharge, ErrorCode, StateBudget};

/// The smallest reserve for existing clients beyond a budget.
const MIN_RESERVE: usize = 4 << 20;

/// The kinds of coordinator state that have a budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Budget {
    TransactionalIds,
    /// Groups of all types, with their members, subscriptions and assignments.
    Groups,
    /// Committed and pending offsets, and the state of share partitions.
    Offsets,
}

impl Budget {
    pub const ALL: [Budget; 3] = [Budget::TransactionalIds, Budget::Groups, Budget::Offsets];
}

/// How far beyond its budget a request may add state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// A new group or transactional id must fit the budget.
    New,
    /// A group that was admitted may use a quarter of the reserve for its first offsets.
    Admitted,
    /// An existing group may use half of the reserve to grow.
    Growth,
    /// The routine work of an established client, such as a transaction or a restart, may use the whole reserve.
    Routine,
}

/// The memory that a request would add.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Demand {
    pub budget: Budget,
    pub priority: Priority,
    pub bytes: usize,
    /// What the request's group or transactional id already uses.
    pub held: usize,
    /// The error for the client if the request does not fit.
    pub error: ErrorCode,
}

/// The budgets of all coordinators of a broker. They are unlimited by default.
#[derive(Debug, Default)]
pub struct Budgets([Account; Budget::ALL.len()]);

#[derive(Debug, Default)]
struct Account {
    memory: Arc<StateBudget>,
    /// The limit without what the budget has borrowed or lent. It determines the size of the reserve.
    configured: AtomicUsize,
    /// The lowest usage since a shard was loaded or the limit was changed. If that is far above the limit, the reserve
    /// moves up, so that existing clients keep working after a failover or an upgrade.
    inherited: AtomicUsize,
}

impl Budgets {
    pub fn memory(&self, budget: Budget) -> &Arc<StateBudget> {
        &self.0[budget as usize].memory
    }

    pub fn set_limit(&self, budget: Budget, bytes: usize) {
        self.inherit(budget);
        self.0[budget as usize].configured.store(bytes, Ordering::Relaxed);
        self.memory(budget).set_limit(bytes);
    }

    /// Whether `demand` fits. A client must leave as much free as it already uses, up to a quarter of its part of the
    /// reserve. So the largest clients are stopped first, and no single client can exhaust the reserve.
    pub fn admits(&self, demand: &Demand) -> bool {
        let Account { memory, configured, inherited } = &self.0[demand.budget as usize];
        let (used, limit) = (memory.used(), memory.limit());
        let reserve = (configured.load(Ordering::Relaxed) / 2).max(MIN_RESERVE);
        let excess = inherited.fetch_min(used, Ordering::Relaxed).min(used).saturating_sub(limit);
        // The reserve moves in whole steps. Growth ends within a step, so a restart grants no further growth.
        let step = reserve / 2;
        let start = limit + excess.saturating_sub(1) / step * step;
        let needed = used + demand.bytes;
        let allowance = match demand.priority {
            Priority::New => return needed <= limit,
            Priority::Admitted => step / 2,
            Priority::Growth => step,
            Priority::Routine => reserve,
        };
        needed + demand.held.min(allowance / 4) <= start.saturating_add(allowance)
    }

    pub(crate) fn charge(&self, budget: Budget) -> BudgetCharge {
        BudgetCharge::new(Arc::clone(self.memory(budget)))
    }

    pub(super) fn inherit(&self, budget: Budget) {
        let Account { memory, inherited, .. } = &self.0[budget as usize];
        inherited.store(memory.used(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 2 * MIN_RESERVE;

    /// Loads `loaded` bytes, and returns the usage at which a client that holds `held` bytes is rejected.
    fn fill(loaded: usize, priority: Priority, held: usize) -> usize {
        let (budgets, budget) = (Budgets::default(), Budget::Groups);
        budgets.set_limit(budget, LIMIT);
        let mut charge = budgets.charge(budget);
        charge.set(loaded);
        budgets.inherit(budget);
        let demand = Demand { budget, priority, bytes: 1024, held, error: ErrorCode::GroupMaxSizeReached };
        while budgets.admits(&demand) {
            charge.set(charge.bytes() + demand.bytes);
        }
        charge.bytes()
    }

    #[test]
    fn the_largest_client_has_space_after_a_flood_of_lower_priority() {
        for pair in [Priority::New, Priority::Admitted, Priority::Growth, Priority::Routine].windows(2) {
            let largest = fill(0, pair[1], LIMIT);
            assert!(fill(0, pair[0], 0) < largest && largest < fill(0, pair[1], 0), "{pair:?}");
        }
    }

    #[test]
    fn a_restart_leaves_space_for_routine_work_but_grants_no_further_growth() {
        for loaded in (0..4 * LIMIT).step_by(LIMIT / 16) {
            let grown = fill(loaded, Priority::Growth, 0);
            assert_eq!(fill(grown, Priority::Growth, 0), grown);
            assert!(fill(grown, Priority::Routine, LIMIT) >= grown + MIN_RESERVE / 4);
        }
    }
}

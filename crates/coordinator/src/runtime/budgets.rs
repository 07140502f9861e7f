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
    /// The lowest usage since a shard was loaded or the limit was changed. If that exceeds the limit, the reserve
    /// starts here, so that existing clients keep working after a failover or an upgrade.
    inherited: AtomicUsize,
}

impl Budgets {
    pub fn memory(&self, budget: Budget) -> &Arc<StateBudget> {
        &self.0[budget as usize].memory
    }

    pub fn set_limit(&self, budget: Budget, bytes: usize) {
        if self.memory(budget).limit() != bytes {
            self.inherit(budget);
            self.memory(budget).set_limit(bytes);
        }
    }

    /// Whether `demand` fits. A client must leave as much of the reserve free as it already uses, so the largest
    /// clients are stopped first, and no single client can exhaust the reserve.
    pub fn admits(&self, demand: &Demand) -> bool {
        let Account { memory, inherited } = &self.0[demand.budget as usize];
        let (used, limit) = (memory.used(), memory.limit());
        let start = inherited.fetch_min(used, Ordering::Relaxed).min(used).max(limit);
        let reserve = (limit / 2).max(MIN_RESERVE);
        let needed = used + demand.bytes;
        needed <= limit
            || match demand.priority {
                Priority::New => false,
                Priority::Growth => needed + demand.held <= start.saturating_add(reserve / 2),
                Priority::Routine => needed + demand.held <= start.saturating_add(reserve),
            }
    }

    pub(crate) fn charge(&self, budget: Budget) -> BudgetCharge {
        BudgetCharge::new(Arc::clone(self.memory(budget)))
    }

    pub(super) fn inherit(&self, budget: Budget) {
        let Account { memory, inherited } = &self.0[budget as usize];
        inherited.store(memory.used(), Ordering::Relaxed);
    }
}

//! Limits the memory that clients can make a broker's coordinators use.
//!
//! Shards charge an estimate of their state to budgets that they share. Only a request that would add state is checked
//! against a budget. Replay is never checked, so existing data always loads. A budget either has a fixed size, or
//! shares one pool with the other budgets.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use raftsman_types::{BudgetCharge, ErrorCode, StateBudget};

/// The minimum size of the reserve, which is the memory that existing clients may use beyond a budget's limit.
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
    /// A member may use the whole reserve to join a group that has offsets, as after a restart of its application.
    Rejoin,
    /// A transaction of an established client may exceed the reserve by half, because its end releases the memory.
    Transaction,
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
pub struct Budgets {
    accounts: [Account; Budget::ALL.len()],
    pool: Pool,
}

#[derive(Debug, Default)]
struct Account {
    /// The budget's usage and limit. The limit applies only if the budget is not pooled.
    memory: Arc<StateBudget>,
    is_pooled: AtomicBool,
    /// The lowest usage since a shard was loaded or the limit was changed. If that usage is far above the limit, the
    /// reserve starts at a higher level than the limit, so that existing clients keep working after a failover or an
    /// upgrade.
    inherited: AtomicUsize,
}

#[derive(Debug)]
struct Pool {
    /// The memory for all client state of the broker, including partitions and producers.
    size: AtomicUsize,
    /// The part of `size` for the pooled budgets.
    limit: AtomicUsize,
    /// Like [`Account::inherited`].
    inherited: AtomicUsize,
}

impl Default for Pool {
    fn default() -> Pool {
        Pool { size: usize::MAX.into(), limit: usize::MAX.into(), inherited: 0.into() }
    }
}

impl Budgets {
    pub fn used(&self, budget: Budget) -> usize {
        self.account(budget).memory.used()
    }

    /// The usage up to which `budget` admits new groups or ids, while the other budgets keep their usage.
    pub fn limit(&self, budget: Budget) -> usize {
        match self.is_pooled(budget) {
            true => self.share_of(self.pool.limit.load(Relaxed).saturating_sub(self.claimed_by_others(budget))),
            false => self.account(budget).memory.limit(),
        }
    }

    /// Returns the limit for one kind of state, if the other kinds leave `available` bytes of the pool. The limit
    /// leaves a part of those bytes free, and that part grows with the usage. So when one kind has reached its limit,
    /// all kinds that use less memory can still grow.
    pub fn share_of(&self, available: usize) -> usize {
        (available - available / 32).max(self.floor())
    }

    /// The part of the pool that each kind of state can use, however much the others take.
    pub fn floor(&self) -> usize {
        self.pool.size.load(Relaxed) / 64
    }

    /// The memory that the coordinators use or are guaranteed.
    pub fn claimed(&self) -> usize {
        Budget::ALL.into_iter().map(|budget| self.claim(budget)).sum()
    }

    /// Gives `budget` a fixed size, or with `None` lets it share the pool.
    pub fn set_limit(&self, budget: Budget, bytes: Option<usize>) {
        let account = self.account(budget);
        let limit = bytes.unwrap_or(usize::MAX);
        if (self.is_pooled(budget), account.memory.limit()) != (bytes.is_none(), limit) {
            account.is_pooled.store(bytes.is_none(), Relaxed);
            account.memory.set_limit(limit);
            self.inherit(budget);
        }
    }

    /// Sets the pool's `size`. State outside the coordinators uses `taken` bytes of it. The pooled budgets keep what
    /// they already use, so that the growth of that other state does not take the reserve away from their clients.
    pub fn set_pool(&self, size: usize, taken: usize) {
        self.pool.size.store(size, Relaxed);
        let pooled = self.pooled();
        let fixed = self.claimed().saturating_sub(pooled);
        let kept = self.pool.limit.load(Relaxed).min(pooled);
        self.pool.limit.store(size.saturating_sub(taken + fixed).max(kept), Relaxed);
    }

    /// Whether `demand` fits. A client must leave as much memory free as it already uses, but at most a quarter of the
    /// part of the reserve that its [`Priority`] allows. The largest clients are therefore rejected first, and no
    /// single client can exhaust the reserve.
    pub fn admits(&self, demand: &Demand) -> bool {
        let Demand { budget, priority, bytes, held, .. } = *demand;
        let (account, size) = (self.account(budget), self.pool.size.load(Relaxed));
        let (used, limit, reserve, inherited) = match self.is_pooled(budget) {
            true if self.used(budget) + bytes <= self.floor() => return true,
            true => (self.pooled(), self.pool.limit.load(Relaxed), size / 32, &self.pool.inherited),
            false => (self.used(budget), account.memory.limit(), account.memory.limit() / 2, &account.inherited),
        };
        let reserve = reserve.max(MIN_RESERVE);
        let excess = inherited.fetch_min(used, Relaxed).min(used).saturating_sub(limit);
        // If the inherited usage exceeds the limit, the start of the reserve moves up, in whole steps.
        // `Priority::Growth` allows at most one step of growth, so a restart does not make more memory available.
        let step = reserve / 2;
        let moved = excess.saturating_sub(1) / step * step;
        // Bound that move, because members survive a restart. They would otherwise move the reserve up with each
        // restart, until the node runs out of memory.
        let bounded = moved.min(size / 8);
        let (moved, allowance) = match priority {
            Priority::New => return self.used(budget) + bytes <= self.limit(budget),
            Priority::Admitted => (bounded, step / 2),
            Priority::Growth => (bounded, step),
            Priority::Rejoin => (bounded, reserve),
            Priority::Transaction => (moved, reserve + step),
        };
        used + bytes + held.min(allowance / 4) <= limit.saturating_add(moved + allowance)
    }

    pub fn charge(&self, budget: Budget) -> BudgetCharge {
        BudgetCharge::new(Arc::clone(&self.account(budget).memory))
    }

    pub(super) fn inherit(&self, budget: Budget) {
        self.account(budget).inherited.store(self.used(budget), Relaxed);
        self.pool.inherited.store(self.pooled(), Relaxed);
    }

    fn account(&self, budget: Budget) -> &Account {
        &self.accounts[budget as usize]
    }

    pub fn is_pooled(&self, budget: Budget) -> bool {
        self.account(budget).is_pooled.load(Relaxed)
    }

    fn claim(&self, budget: Budget) -> usize {
        self.used(budget).max(if self.is_pooled(budget) { self.floor() } else { 0 })
    }

    fn pooled(&self) -> usize {
        Budget::ALL.into_iter().filter(|budget| self.is_pooled(*budget)).map(|budget| self.claim(budget)).sum()
    }

    fn claimed_by_others(&self, budget: Budget) -> usize {
        self.pooled().saturating_sub(self.claim(budget))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 2 * MIN_RESERVE;
    const POOL: usize = 32 * MIN_RESERVE;
    const FLOOR: usize = POOL / 64;
    const PRIORITIES: [Priority; 5] =
        [Priority::New, Priority::Admitted, Priority::Growth, Priority::Rejoin, Priority::Transaction];

    /// A broker that has loaded `loaded` bytes for each budget. Only the groups' budget can be fixed.
    struct Broker(Budgets, [BudgetCharge; 3]);

    impl Broker {
        fn start(fixed: Option<usize>, loaded: [usize; 3]) -> Broker {
            let budgets = Budgets::default();
            for budget in Budget::ALL {
                budgets.set_limit(budget, fixed.filter(|_| budget == Budget::Groups));
            }
            budgets.set_pool(POOL, 0);
            let charges = Budget::ALL.map(|budget| {
                let mut charge = budgets.charge(budget);
                charge.set(loaded[budget as usize]);
                budgets.inherit(budget);
                charge
            });
            Broker(budgets, charges)
        }

        /// Returns how much a client that holds `held` bytes can add.
        fn fill(&mut self, budget: Budget, priority: Priority, held: usize) -> usize {
            let demand = Demand { budget, priority, bytes: 64 << 10, held, error: ErrorCode::GroupMaxSizeReached };
            let charge = &mut self.1[budget as usize];
            let before = charge.bytes();
            while self.0.admits(&demand) {
                charge.set(charge.bytes() + demand.bytes);
            }
            charge.bytes() - before
        }
    }

    /// Returns the usage at which a group is rejected.
    fn fill(fixed: Option<usize>, loaded: usize, priority: Priority, held: usize) -> usize {
        loaded + Broker::start(fixed, [0, loaded, 0]).fill(Budget::Groups, priority, held)
    }

    #[test]
    fn the_largest_client_has_space_after_a_flood_of_lower_priority() {
        for (fixed, pair) in [Some(LIMIT), None].into_iter().flat_map(|it| PRIORITIES.windows(2).map(move |p| (it, p)))
        {
            let largest = fill(fixed, 0, pair[1], LIMIT);
            assert!(fill(fixed, 0, pair[0], 0) < largest && largest < fill(fixed, 0, pair[1], 0), "{pair:?}");
        }
    }

    #[test]
    fn a_restart_leaves_space_for_routine_work_but_grants_no_further_growth() {
        for loaded in (0..3 * LIMIT).step_by(LIMIT / 16) {
            let grown = fill(Some(LIMIT), loaded, Priority::Growth, 0);
            assert_eq!(fill(Some(LIMIT), grown, Priority::Growth, 0), grown);
            assert!(fill(Some(LIMIT), grown, Priority::Rejoin, LIMIT) >= grown + MIN_RESERVE / 4);
        }
    }

    #[test]
    fn members_cannot_move_the_reserve_without_bound_and_transactions_always_have_space() {
        for (fixed, limit) in [(Some(LIMIT), LIMIT), (None, POOL - 2 * FLOOR)] {
            let restarted = (0..50).fold(0, |loaded, _| fill(fixed, loaded, Priority::Rejoin, 0));
            assert_eq!(restarted, limit + POOL / 8 + MIN_RESERVE);
            assert!(fill(fixed, 2 * restarted, Priority::Transaction, LIMIT) > 2 * restarted);
        }
    }

    #[test]
    fn a_full_budget_leaves_space_for_smaller_ones_that_are_above_their_floors() {
        let mut broker = Broker::start(None, [0, 2 * FLOOR, 0]);
        let [ids, groups, offsets] = Budget::ALL.map(|budget| broker.fill(budget, Priority::New, 0));
        assert_eq!(ids, (POOL - 3 * FLOOR) / 32 * 31);
        assert!(groups > FLOOR && offsets >= FLOOR && ids + groups + offsets <= POOL - 2 * FLOOR);
        broker.1[0].set(POOL / 2);
        assert!(broker.fill(Budget::Offsets, Priority::New, 0) > POOL / 3);
    }

    #[test]
    fn loaded_state_and_fixed_budgets_count_against_the_pool() {
        let mut restarted = Broker::start(None, [POOL / 2, POOL / 4, 0]);
        assert_eq!(restarted.fill(Budget::Offsets, Priority::New, 0), POOL / 4 / 32 * 31);
        let mut fixed = Broker::start(Some(POOL), [0, POOL / 2, 0]);
        fixed.0.set_pool(POOL, POOL / 4);
        assert_eq!(fixed.fill(Budget::Offsets, Priority::New, 0), (POOL / 4 - FLOOR) / 32 * 31);
        assert_eq!(fixed.fill(Budget::Groups, Priority::New, 0), POOL / 2);
    }

    #[test]
    fn other_state_and_floods_of_members_leave_space_for_transactions() {
        let mut broker = Broker::start(None, [0; 3]);
        broker.fill(Budget::TransactionalIds, Priority::New, 0);
        broker.0.set_pool(POOL, POOL / 2);
        assert!(broker.fill(Budget::Groups, Priority::Rejoin, 0) > FLOOR);
        broker.0.set_pool(POOL, POOL / 2);
        assert_eq!(broker.fill(Budget::Groups, Priority::Rejoin, 0), 0);
        assert!(broker.fill(Budget::TransactionalIds, Priority::Transaction, LIMIT) > 0);
    }
}

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The memory that one kind of client state may use on a broker, in bytes. The budget only counts: its users decide
/// what to evict or reject, so the usage can exceed the limit.
#[derive(Debug)]
pub struct StateBudget {
    limit: AtomicUsize,
    used: AtomicUsize,
}

impl StateBudget {
    pub fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    pub fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Ordering::Relaxed);
    }

    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }
}

impl Default for StateBudget {
    /// Returns an unlimited budget.
    fn default() -> StateBudget {
        StateBudget { limit: AtomicUsize::new(usize::MAX), used: AtomicUsize::new(0) }
    }
}

/// The part of a [`StateBudget`] that one log or coordinator shard uses. Dropping the charge releases it.
#[derive(Debug, Default)]
pub struct BudgetCharge {
    budget: Arc<StateBudget>,
    bytes: usize,
}

impl BudgetCharge {
    pub fn new(budget: Arc<StateBudget>) -> BudgetCharge {
        BudgetCharge { budget, bytes: 0 }
    }

    pub fn budget(&self) -> &StateBudget {
        &self.budget
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            // The addition wraps around, so it also subtracts.
            self.budget.used.fetch_add(bytes.wrapping_sub(self.bytes), Ordering::Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for BudgetCharge {
    fn drop(&mut self) {
        self.set(0);
    }
}

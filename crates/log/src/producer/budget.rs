//! Limits the producer state of all logs of a broker (`producer.ids.max.bytes`).
//!
//! Producers are evicted rather than rejected, because a follower and a restarting broker have to accept whatever the
//! log contains. New and established producers have separate allowances, so that neither kind can displace the other.
//! Established producers can also borrow memory that the broker does not need otherwise, which is outside the budget.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use raftsman_types::{BudgetCharge, Counter, StateBudget};

use super::counts::ProducerCounts;
use super::state::ProducerState;

/// The average memory for one producer in one log, including the free slots of the hash table.
pub const PRODUCER_BYTES: usize = 200;
/// The same for a producer that has all its recent batches, as those that borrow memory usually do.
pub const ESTABLISHED_PRODUCER_BYTES: usize = 256;

/// The producers that a log may keep even if the budget is exhausted.
const MIN_KEPT: ProducerCounts = ProducerCounts { new: 4, established: 8 };

/// The memory for producer state that the logs of a broker share.
#[derive(Debug, Default)]
pub struct ProducerBudget {
    pub memory: Arc<StateBudget>,
    /// Producers that logs have evicted to stay within the budget.
    pub evicted: Counter,
    /// The evicted producers that were established.
    pub evicted_established: Counter,
    established_evicted_at: Mutex<Option<Instant>>,
    /// How many established producers fit into the memory that they may borrow.
    max_borrowers: AtomicUsize,
    /// The same for appends. It follows a decrease only after the fair limits were applied, because the next log that
    /// grows would otherwise have to return all the memory.
    tolerated_borrowers: AtomicUsize,
    new: AtomicUsize,
    established: AtomicUsize,
    logs_with_producers: AtomicUsize,
    opening_logs: AtomicUsize,
}

impl ProducerBudget {
    /// Runs `open`, and meanwhile reserves a share for each of the `count` logs that it opens. The logs take
    /// `bytes` of the memory that producers may borrow.
    pub fn while_opening<T>(&self, count: usize, bytes: usize, open: impl FnOnce() -> T) -> T {
        self.set_borrowable(self.borrowable_bytes().saturating_sub(bytes));
        self.opening_logs.fetch_add(count, Ordering::Relaxed);
        let opened = open();
        self.opening_logs.fetch_sub(count, Ordering::Relaxed);
        opened
    }

    /// When a log last evicted an established producer.
    pub fn established_evicted_at(&self) -> Option<Instant> {
        *self.established_evicted_at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the memory that established producers may use beyond the budget. Those that no longer fit count against the
    /// budget again.
    pub fn set_borrowable(&self, bytes: usize) {
        let borrowers = bytes / ESTABLISHED_PRODUCER_BYTES;
        self.max_borrowers.store(borrowers, Ordering::Relaxed);
        self.tolerated_borrowers.store(borrowers.max(self.borrowers(&self.tolerated_borrowers)), Ordering::Relaxed);
    }

    pub fn borrowable_bytes(&self) -> usize {
        self.max_borrowers.load(Ordering::Relaxed) * ESTABLISHED_PRODUCER_BYTES
    }

    pub fn borrowed_bytes(&self) -> usize {
        self.borrowers(&self.max_borrowers) * ESTABLISHED_PRODUCER_BYTES
    }

    /// The used part of the budget, which excludes borrowed memory.
    pub fn used_bytes(&self) -> usize {
        self.used_without(self.borrowers(&self.max_borrowers))
    }

    fn used_without(&self, borrowers: usize) -> usize {
        self.memory.used().saturating_sub(borrowers * PRODUCER_BYTES)
    }

    fn is_exhausted(&self) -> bool {
        self.used_without(self.borrowers(&self.tolerated_borrowers)) > self.memory.limit()
    }

    /// Whether it is time to apply [`ProducerBudget::fair_limits`] to all logs.
    pub fn is_nearly_full(&self) -> bool {
        self.used_bytes() > self.memory.limit() / 16 * 15
    }

    /// Returns the highest limits per log with which `logs` use at most 7/8 of the budget. Only the logs with the most
    /// producers lose any.
    pub fn fair_limits(&self, logs: &[ProducerCounts]) -> ProducerCounts {
        let allowed = self.allowances(self.capacity() / 8 * 7, self.borrowers(&self.max_borrowers));
        let new = fair_limit(logs.iter().map(|log| log.new).collect(), allowed.new);
        let established = fair_limit(logs.iter().map(|log| log.established).collect(), allowed.established);
        ProducerCounts { new: new.max(MIN_KEPT.new), established: established.max(MIN_KEPT.established) }
    }

    /// Returns the limits for a log that grows while the budget is exhausted. The share is halved, because idle logs
    /// keep more than theirs until the fair limits are applied. The log, which has `own` producers, loses little more
    /// than the excess of the established ones.
    fn overflow_limits(&self, own: ProducerCounts) -> ProducerCounts {
        let counts = self.counts();
        let allowed = self.allowances(self.capacity(), self.borrowers(&self.tolerated_borrowers));
        let logs = self.logs_with_producers.load(Ordering::Relaxed).max(self.opening_logs.load(Ordering::Relaxed));
        let share = |count, allowed: usize| if count > allowed { allowed / logs.max(1) / 2 } else { usize::MAX };
        let excess = counts.established.saturating_sub(allowed.established);
        let kept = own.established.saturating_sub(excess + (own.established + own.new) / 16);
        ProducerCounts {
            new: share(counts.new, allowed.new).max(MIN_KEPT.new),
            established: share(counts.established, allowed.established).max(kept).max(MIN_KEPT.established),
        }
    }

    /// Divides `capacity` between the producers that count against the budget, and adds those in borrowed memory.
    fn allowances(&self, capacity: usize, borrowers: usize) -> ProducerCounts {
        let counts = self.counts();
        let within_budget = ProducerCounts { established: counts.established.saturating_sub(borrowers), ..counts };
        let allowed = within_budget.allowances(capacity);
        ProducerCounts { established: allowed.established + borrowers, ..allowed }
    }

    /// The established producers in borrowed memory. Borrowing begins once they fill half of the budget.
    fn borrowers(&self, limit: &AtomicUsize) -> usize {
        let excess = self.established.load(Ordering::Relaxed).saturating_sub(self.capacity() / 2);
        excess.min(limit.load(Ordering::Relaxed))
    }

    fn capacity(&self) -> usize {
        self.memory.limit() / PRODUCER_BYTES
    }

    fn counts(&self) -> ProducerCounts {
        ProducerCounts { new: self.new.load(Ordering::Relaxed), established: self.established.load(Ordering::Relaxed) }
    }
}

/// Returns the highest limit for which the sum of the limited `counts` is at most `total` (max-min fairness).
fn fair_limit(mut counts: Vec<usize>, mut total: usize) -> usize {
    counts.sort_unstable();
    for (index, count) in counts.iter().enumerate() {
        let share = total / (counts.len() - index);
        if *count > share {
            return share;
        }
        total -= count;
    }
    usize::MAX
}

/// One log's part of the [`ProducerBudget`].
#[derive(Debug)]
pub(crate) struct ProducerCharge {
    budget: Arc<ProducerBudget>,
    memory: BudgetCharge,
    counts: ProducerCounts,
}

impl ProducerCharge {
    pub(crate) fn new(budget: Arc<ProducerBudget>) -> ProducerCharge {
        let memory = BudgetCharge::new(Arc::clone(&budget.memory));
        ProducerCharge { budget, memory, counts: ProducerCounts::default() }
    }

    /// Charges for `producers`, and evicts some of them if the budget is exhausted.
    pub(crate) fn update(&mut self, producers: &mut ProducerState) {
        let has_grown = producers.len() * PRODUCER_BYTES > self.memory.bytes();
        self.set(producers.counts(), producers.len());
        if !has_grown || !self.budget.is_exhausted() {
            return;
        }
        let limits = self.budget.overflow_limits(self.counts);
        let ProducerCounts { new, established } = self.counts;
        // An eviction visits all producers of the log, so it waits until it can remove a sixteenth of them.
        if new.saturating_sub(limits.new) + established.saturating_sub(limits.established) > producers.len() / 16 {
            self.evict(producers, limits);
        }
    }

    pub(crate) fn evict(&mut self, producers: &mut ProducerState, limits: ProducerCounts) {
        let (before, established) = (producers.len(), producers.counts().established);
        producers.evict(limits);
        if producers.counts().established < established {
            self.budget.evicted_established.add((established - producers.counts().established) as u64);
            *self.budget.established_evicted_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        }
        self.budget.evicted.add((before - producers.len()) as u64);
        self.set(producers.counts(), producers.len());
    }

    fn set(&mut self, counts: ProducerCounts, producers: usize) {
        let replace = |total: &AtomicUsize, before: usize, after: usize| {
            if before != after {
                total.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
            }
        };
        replace(&self.budget.new, self.counts.new, counts.new);
        replace(&self.budget.established, self.counts.established, counts.established);
        replace(&self.budget.logs_with_producers, self.memory.bytes().min(1), producers.min(1));
        self.counts = counts;
        self.memory.set(producers * PRODUCER_BYTES);
    }
}

impl Drop for ProducerCharge {
    fn drop(&mut self) {
        self.set(ProducerCounts::default(), 0);
    }
}

//! Limits the producer state of all logs of a broker (`producer.ids.max.bytes`).
//!
//! While the producers exceed the budget and the free memory that they may borrow, the one with the oldest last write
//! is evicted, whichever log has it. Producers are evicted rather than rejected, because a follower and a restarting
//! broker have to accept whatever the log contains.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicUsize};
use std::sync::{Arc, Weak};

use raftsman_env::sync::Mutex;
use raftsman_types::{Counter, StateBudget, WallTime};

use super::entry::ProducerEntry;
use super::table::ProducerTable;

/// The memory for one producer in one log, with all its recent batches.
pub const PRODUCER_BYTES: usize = 256;

/// A producer that has not written for this long has no batch left to retry. The default delivery timeout is 2 minutes
/// in Java and 5 in librdkafka.
pub const RETRY_WINDOW_MS: i64 = 15 * 60 * 1000;

/// An append adds at most one producer, so this lowers any excess, and no append has to remove all of it.
const EVICTIONS_PER_APPEND: usize = 2;

/// A table's position in the eviction queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueuePosition {
    /// No evictable producer of the table is older. Appends do not raise it, so that they rarely lock the queue.
    pub(super) written_at: i64,
    ticket: usize,
}

/// The memory for producer state that the logs of a broker share. It is unlimited by default.
#[derive(Debug, Default)]
pub struct ProducerBudget {
    /// The usage includes borrowed memory, and the limit does not.
    pub memory: Arc<StateBudget>,
    pub evicted: Counter,
    /// The evicted producers that could still have retried a batch.
    pub evicted_early: Counter,
    borrowable: AtomicUsize,
    /// The latest time that a log or the broker has reported, ms since 1970.
    now: AtomicI64,
    /// Until when an evicted producer could retry, ms since 1970.
    retries_until: AtomicI64,
    /// The tables with evictable producers. A thread that holds this lock must not lock a table.
    queue: Mutex<BTreeMap<QueuePosition, Weak<Mutex<ProducerTable>>>>,
    next_ticket: AtomicUsize,
}

impl PartialEq for ProducerBudget {
    fn eq(&self, other: &ProducerBudget) -> bool {
        std::ptr::eq(self, other)
    }
}

impl ProducerBudget {
    /// Sets the memory that producers may use beyond the budget. [`ProducerBudget::enforce`] returns any excess.
    pub fn set_borrowable(&self, bytes: usize) {
        self.borrowable.store(bytes, Relaxed);
    }

    /// Takes `bytes` from the memory that producers may borrow, until that is next set.
    pub fn reduce_borrowable(&self, bytes: usize) {
        let mut seen = self.borrowable.load(Relaxed);
        while let Err(changed) = self.borrowable.compare_exchange(seen, seen.saturating_sub(bytes), Relaxed, Relaxed) {
            seen = changed;
        }
    }

    /// The budget and the memory that producers may borrow.
    pub fn capacity_bytes(&self) -> usize {
        self.memory.limit().saturating_add(self.borrowable.load(Relaxed))
    }

    pub fn borrowed_bytes(&self) -> usize {
        self.memory.used().saturating_sub(self.memory.limit())
    }

    /// Whether an evicted producer could still retry a batch, which would then be written twice.
    pub fn may_miss_retries(&self) -> bool {
        self.now() < self.retries_until.load(Relaxed)
    }

    /// Evicts the producers that no longer fit. Call it periodically, because it also tells an idle broker's budget the
    /// time.
    pub fn enforce(&self, now: WallTime) {
        self.now.store(now.0, Relaxed);
        // The clock may have been set back.
        self.retries_until.fetch_min(now.0.saturating_add(RETRY_WINDOW_MS), Relaxed);
        while self.memory.used() > self.capacity_bytes() && self.evict_oldest() {}
    }

    pub(crate) fn now(&self) -> i64 {
        self.now.load(Relaxed)
    }

    pub(crate) fn advance_to(&self, now: WallTime) {
        if now.0 > self.now() {
            self.now.fetch_max(now.0, Relaxed);
        }
    }

    /// Returns a separate budget for a temporary copy of producer state, which must not displace the original.
    pub(crate) fn for_copy(&self) -> Arc<ProducerBudget> {
        let copy = ProducerBudget::default();
        copy.memory.set_limit(self.capacity_bytes().saturating_sub(self.memory.used()).max(self.memory.limit()));
        Arc::new(copy)
    }

    /// Evicts if memory is short after a change to a table, which the caller must have unlocked. The memory for that
    /// table's snapshot is not free to borrow, because one log may have most of the producers.
    pub(super) fn evict_if_full(&self, snapshot_bytes: usize) {
        let capacity = self.capacity_bytes().saturating_sub(snapshot_bytes).max(self.memory.limit());
        for _ in 0..EVICTIONS_PER_APPEND {
            if self.memory.used() <= capacity || !self.evict_oldest() {
                return;
            }
        }
    }

    /// Returns false if no producer is evictable.
    fn evict_oldest(&self) -> bool {
        loop {
            let first = self.queue.lock().first_key_value().map(|(position, table)| (*position, table.upgrade()));
            let Some((position, table)) = first else { return false };
            let Some(table) = table else {
                self.dequeue(position);
                continue;
            };
            if let Some(entry) = table.lock().evict_or_requeue(position) {
                self.record_eviction(&entry);
                return true;
            }
        }
    }

    fn record_eviction(&self, entry: &ProducerEntry) {
        self.evicted.add(1);
        let retries_until = entry.written_at.min(self.now()).saturating_add(RETRY_WINDOW_MS);
        if entry.has_retriable_batch() && self.now() < retries_until {
            self.evicted_early.add(1);
            self.retries_until.fetch_max(retries_until, Relaxed);
        }
    }

    pub(super) fn enqueue(&self, written_at: i64, table: Weak<Mutex<ProducerTable>>) -> QueuePosition {
        let position = QueuePosition { written_at, ticket: self.next_ticket.fetch_add(1, Relaxed) };
        self.queue.lock().insert(position, table);
        position
    }

    pub(super) fn dequeue(&self, position: QueuePosition) {
        self.queue.lock().remove(&position);
    }
}

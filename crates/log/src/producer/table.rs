//! The producers of one log. They have their own lock, which is never held during I/O, so that the budget can evict
//! from a log that is idle, still opening, or waiting for its disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use raftsman_env::sync::Mutex;
use raftsman_types::{BudgetCharge, Offset, ProducerEpoch, ProducerId, WallTime};

use super::age::WriteTimes;
use super::budget::{PRODUCER_BYTES, ProducerBudget, QueuePosition};
use super::entry::ProducerEntry;
use super::snapshot::ENTRY_BYTES;

#[derive(Debug)]
pub(super) struct ProducerTable {
    /// Unlike a hash table, a tree frees memory with each eviction, and never grows in one large step.
    entries: BTreeMap<ProducerId, Arc<ProducerEntry>>,
    /// The producer that the log used last. It is not evictable, so that all checks of an append see the same entry.
    /// Its memory counts as part of the partition.
    current: Option<ProducerId>,
    /// The other producers without an open transaction, by [`ProducerEntry::recency`].
    evictable: BTreeSet<((i64, Offset), ProducerId)>,
    batch_count: usize,
    /// The highest transaction marker offset of any expired or evicted producer, or -1 if there is none.
    pub(super) forgotten_marker: Offset,
    /// The offset and time of the last write of any expired or evicted producer.
    forgotten_write: (Offset, i64),
    budget: Arc<ProducerBudget>,
    charge: BudgetCharge,
    position: Option<QueuePosition>,
    this: Weak<Mutex<ProducerTable>>,
}

impl ProducerTable {
    pub(super) fn new(budget: &Arc<ProducerBudget>) -> Arc<Mutex<ProducerTable>> {
        Arc::new_cyclic(|this| {
            Mutex::new(ProducerTable {
                entries: BTreeMap::new(),
                current: None,
                evictable: BTreeSet::new(),
                batch_count: 0,
                forgotten_marker: -1,
                forgotten_write: (-1, 0),
                budget: Arc::clone(budget),
                charge: BudgetCharge::new(Arc::clone(&budget.memory)),
                position: None,
                this: Weak::clone(this),
            })
        })
    }

    pub(super) fn entries(&self) -> &BTreeMap<ProducerId, Arc<ProducerEntry>> {
        &self.entries
    }

    /// An upper bound for the size of the producers in a snapshot.
    pub(super) fn snapshot_bytes(&self) -> usize {
        (self.entries.len() + self.batch_count.max(self.entries.len())) * ENTRY_BYTES
    }

    pub(super) fn write_times(&self) -> WriteTimes {
        let known = self.entries.values().map(|entry| (entry.active_at, entry.written_at));
        WriteTimes::new(known.chain([self.forgotten_write]).collect())
    }

    /// Returns a producer, and makes it the current one.
    pub(super) fn select(&mut self, id: ProducerId) -> Option<&mut Arc<ProducerEntry>> {
        if self.current != Some(id) {
            self.evictable.remove(&(self.entries.get(&id)?.recency(), id));
            if let Some(previous) = self.current.replace(id) {
                self.release(previous);
            }
        }
        self.entries.get_mut(&id)
    }

    fn release(&mut self, id: ProducerId) {
        let Some(entry) = self.entries.get(&id).filter(|entry| entry.transaction_start < 0) else { return };
        self.evictable.insert((entry.recency(), id));
        if self.position.is_none_or(|position| entry.written_at < position.written_at) {
            self.requeue();
        }
    }

    pub(super) fn add_if_missing(&mut self, id: ProducerId, epoch: ProducerEpoch) {
        self.entries.entry(id).or_insert_with(|| Arc::new(ProducerEntry::new(epoch)));
        self.select(id);
        self.update_charge();
    }

    /// Changes a producer, if it exists.
    pub(super) fn change<T>(&mut self, id: ProducerId, change: impl FnOnce(&mut ProducerEntry) -> T) -> Option<T> {
        let entry = Arc::make_mut(self.select(id)?);
        let before = entry.batches.len();
        let result = change(entry);
        let after = entry.batches.len();
        self.batch_count = self.batch_count + after - before;
        Some(result)
    }

    /// Forgets producers that were idle for `expiration_ms`. A producer with an open transaction is kept, because the
    /// transaction's marker needs its state. Times in the future are reset to `now`. That includes `NOT_SEEN`, the
    /// `seen_at` of producers restored from disk.
    pub(super) fn expire(&mut self, now: WallTime, expiration_ms: i64) {
        let mut expired = Vec::new();
        for (id, entry) in &mut self.entries {
            let entry = Arc::make_mut(entry);
            entry.seen_at = entry.seen_at.min(now.0);
            if entry.written_at > now.0 {
                let is_evictable = self.evictable.remove(&(entry.recency(), *id));
                entry.written_at = now.0;
                self.evictable.extend(is_evictable.then_some((entry.recency(), *id)));
            }
            if entry.transaction_start < 0 && now.0.saturating_sub(entry.seen_at) >= expiration_ms {
                expired.push(*id);
            }
        }
        for id in expired {
            self.forget(id);
        }
        self.requeue();
    }

    /// Evicts the oldest producer if it is as old as `first`, the head of the queue. Otherwise another table may have
    /// an older one.
    pub(super) fn evict_or_requeue(&mut self, first: QueuePosition) -> Option<Arc<ProducerEntry>> {
        match self.evictable.first() {
            Some(&((written_at, _), id)) if written_at <= first.written_at => self.forget(id),
            _ => {
                self.requeue();
                None
            }
        }
    }

    fn forget(&mut self, id: ProducerId) -> Option<Arc<ProducerEntry>> {
        let entry = self.entries.remove(&id)?;
        self.evictable.remove(&(entry.recency(), id));
        self.batch_count -= entry.batches.len();
        self.forgotten_marker = self.forgotten_marker.max(entry.last_marker);
        self.forgotten_write = self.forgotten_write.max((entry.active_at, entry.written_at));
        self.update_charge();
        Some(entry)
    }

    fn update_charge(&mut self) {
        self.charge.set(self.entries.len().saturating_sub(1) * PRODUCER_BYTES);
    }

    /// Takes the new position before it leaves the old one, so that a concurrent eviction cannot miss the table.
    fn requeue(&mut self) {
        let oldest = self.evictable.first();
        let position = oldest.map(|((written_at, _), _)| self.budget.enqueue(*written_at, Weak::clone(&self.this)));
        if let Some(previous) = std::mem::replace(&mut self.position, position) {
            self.budget.dequeue(previous);
        }
    }
}

impl Drop for ProducerTable {
    fn drop(&mut self) {
        if let Some(position) = self.position {
            self.budget.dequeue(position);
        }
    }
}

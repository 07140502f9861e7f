use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_records::{BatchHeader, ControlRecord, ControlRecordType, NO_SEQUENCE};
use raftsman_types::{Offset, ProducerEpoch, ProducerId, WallTime};

use super::age::{Backlog, WriteTimes};
use super::budget::ProducerBudget;
use super::entry::ProducerEntry;
use super::table::ProducerTable;
use super::unreplicated::UnreplicatedTransactions;
use crate::error::AppendError;

#[derive(Debug)]
pub(crate) struct ProducerState {
    table: Arc<Mutex<ProducerTable>>,
    budget: Arc<ProducerBudget>,
    /// The producers with an open transaction, keyed by the transaction's first offset.
    open: BTreeMap<Offset, ProducerId>,
    /// Where the transactions whose first batches are deleted continue, keyed by their first offsets. Not stored.
    first_remaining: BTreeMap<Offset, Offset>,
    /// The `written_at` of the last batch. No later batch can be older.
    last_written_at: i64,
    pub(crate) unreplicated: UnreplicatedTransactions,
}

/// A transaction whose marker has been appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CompletedTransaction {
    pub(crate) producer_id: ProducerId,
    pub(crate) first_offset: Offset,
    /// The offset of the marker.
    pub(crate) last_offset: Offset,
    pub(crate) is_aborted: bool,
}

/// A producer's most recent batches (up to five). Compaction keeps their headers, so that a replica that copies the
/// compacted log can still detect duplicates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LastBatches {
    /// The last offset of each data batch. Empty if the log has only a transaction marker of the producer.
    pub(crate) data: Vec<Offset>,
    pub(crate) epoch: ProducerEpoch,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SequenceCheck {
    /// The batch can be appended.
    Next,
    /// The batch is in the log already, with these first and last offsets.
    Duplicate(Offset, Offset),
}

impl Default for ProducerState {
    fn default() -> ProducerState {
        ProducerState::new(None)
    }
}

impl ProducerState {
    pub(crate) fn new(budget: Option<&Arc<ProducerBudget>>) -> ProducerState {
        let budget = budget.cloned().unwrap_or_default();
        let table = ProducerTable::new(&budget);
        ProducerState {
            table,
            budget,
            open: BTreeMap::new(),
            first_remaining: BTreeMap::new(),
            last_written_at: 0,
            unreplicated: Default::default(),
        }
    }

    /// Returns a state outside of any budget.
    pub(super) fn of(entries: impl Iterator<Item = (ProducerId, ProducerEntry)>) -> ProducerState {
        let mut state = ProducerState::default();
        entries.for_each(|(id, entry)| state.restore(id, entry));
        state
    }

    pub(crate) fn budget(&self) -> &ProducerBudget {
        &self.budget
    }

    /// Changes a producer, which is added if it is unknown, and then applies the budget.
    fn update<T>(
        &mut self,
        id: ProducerId,
        epoch: ProducerEpoch,
        change: impl FnOnce(&mut ProducerEntry) -> Option<T>,
    ) -> Option<T> {
        let mut table = self.table.lock();
        table.add_if_missing(id, epoch);
        let result = table.change(id, |entry| {
            let first_offset = entry.transaction_start;
            let result = change(entry);
            if entry.transaction_start != first_offset {
                self.open.remove(&first_offset);
                self.open.extend((entry.transaction_start >= 0).then_some((entry.transaction_start, id)));
            }
            self.last_written_at = entry.written_at;
            result
        });
        let snapshot_bytes = table.snapshot_bytes();
        drop(table);
        self.budget.evict_if_full(snapshot_bytes);
        result.flatten()
    }

    /// Adds a stored entry. Its batches follow those that the producer already has in the same epoch.
    pub(super) fn restore(&mut self, id: ProducerId, stored: ProducerEntry) {
        self.update(id, stored.epoch, |entry| {
            entry.adopt_epoch(stored.epoch);
            stored.batches.iter().for_each(|batch| entry.push_batch(*batch));
            *entry = ProducerEntry { batches: std::mem::take(&mut entry.batches), ..stored };
            Some(())
        });
    }

    pub(crate) fn copy_from(&mut self, original: &ProducerState) {
        self.clear();
        let entries = original.entries();
        let forgotten_marker = original.table.lock().forgotten_marker;
        self.table.lock().forgotten_marker = forgotten_marker;
        entries.into_iter().for_each(|(id, entry)| self.restore(id, Arc::unwrap_or_clone(entry)));
        self.unreplicated = original.unreplicated.clone();
        self.first_remaining = original.first_remaining.clone();
    }

    /// Returns a copy of the producers of these batches.
    pub(crate) fn copy_for(&self, headers: &[BatchHeader]) -> ProducerState {
        let ids: BTreeSet<ProducerId> = headers.iter().map(|header| header.producer_id).collect();
        ProducerState::of(ids.into_iter().filter_map(|id| Some((id, Arc::unwrap_or_clone(self.get(id)?)))))
    }

    /// Returns all producers, the least recently active first.
    pub(crate) fn entries(&self) -> Vec<(ProducerId, Arc<ProducerEntry>)> {
        let mut entries: Vec<_> = self.table.lock().entries().iter().map(|(id, it)| (*id, Arc::clone(it))).collect();
        entries.sort_unstable_by_key(|(id, entry)| (entry.recency(), *id));
        entries
    }

    pub(crate) fn write_times(&self) -> WriteTimes {
        self.table.lock().write_times()
    }

    /// Estimates when the next batch, which may be part of `backlog`, was written.
    pub(crate) fn estimate_write_time(&self, backlog: &Backlog, last_offset: Offset, timestamp: i64) -> i64 {
        backlog.estimate(last_offset, timestamp).max(self.last_written_at.min(backlog.written_by))
    }

    /// Returns the producer state restricted to batches below `offset`, for the `limit` most recently active producers.
    pub(crate) fn below(&self, offset: Offset, limit: usize) -> ProducerState {
        let earlier = |(id, entry): (ProducerId, Arc<ProducerEntry>)| {
            let batches: Vec<_> = entry.batches.iter().filter(|batch| batch.last_offset < offset).copied().collect();
            // A marker that bumps the producer's epoch leaves the producer without batches. Keep such a producer too,
            // because its entry is needed to reject batches with an older epoch.
            let is_fenced =
                entry.batches.is_empty() && entry.transaction_start < 0 && (0..offset).contains(&entry.last_marker);
            let is_earlier = is_fenced || !batches.is_empty();
            is_earlier.then(|| (id, ProducerEntry { batches, transaction_start: -1, ..*entry }))
        };
        ProducerState::of(self.entries().into_iter().rev().filter_map(earlier).take(limit))
    }

    /// Returns a producer, which is then not evicted until the log uses another one.
    pub(crate) fn get(&self, id: ProducerId) -> Option<Arc<ProducerEntry>> {
        self.table.lock().select(id).cloned()
    }

    pub(crate) fn forget_batches(&mut self, id: ProducerId) {
        self.table.lock().change(id, |entry| entry.batches.clear());
    }

    pub(crate) fn len(&self) -> usize {
        self.table.lock().entries().len()
    }

    /// Returns the state, and leaves an empty one with the same budget.
    pub(crate) fn take(&mut self) -> ProducerState {
        std::mem::replace(self, ProducerState::new(Some(&self.budget)))
    }

    pub(crate) fn clear(&mut self) {
        self.take();
    }

    /// Returns whether the state has any batch from `header`'s producer with `header`'s producer epoch.
    pub(crate) fn knows_sequences_of(&self, header: &BatchHeader) -> bool {
        let entry = self.get(header.producer_id);
        entry.is_some_and(|entry| entry.epoch == header.producer_epoch && !entry.batches.is_empty())
    }

    /// Returns whether the state has no batch from `header`'s producer with `header`'s producer epoch or a later one.
    pub(crate) fn is_first_of_epoch(&self, header: &BatchHeader) -> bool {
        self.get(header.producer_id).is_none_or(|entry| match entry.epoch.cmp(&header.producer_epoch) {
            Ordering::Less => true,
            Ordering::Equal => entry.batches.is_empty(),
            Ordering::Greater => false,
        })
    }

    /// Checks a batch's producer epoch and sequence number, as Kafka does. A retry of a recent batch is reported as a
    /// duplicate instead of an out-of-order sequence.
    pub(crate) fn check(&self, header: &BatchHeader) -> Result<SequenceCheck, AppendError> {
        if !header.has_producer_id() {
            return Ok(SequenceCheck::Next);
        }
        let producer_id = header.producer_id;
        // An unknown producer may start at any sequence, because retention may have removed its
        // earlier batches (KIP-360).
        let Some(entry) = self.get(producer_id) else { return Ok(SequenceCheck::Next) };
        let current = entry.epoch.0;
        let got = header.producer_epoch.0;
        if got < current {
            return Err(AppendError::InvalidProducerEpoch { producer_id, current, got });
        }
        if header.is_control() {
            return Ok(SequenceCheck::Next);
        }
        if let Some(batch) = entry.duplicate_of(header) {
            return Ok(SequenceCheck::Duplicate(batch.first_offset(), batch.last_offset));
        }
        if entry.transaction_start >= 0 && !header.is_transactional() {
            return Err(AppendError::OutsideOfTransaction { producer_id });
        }
        if header.base_sequence == NO_SEQUENCE {
            // The group coordinator writes a producer's transactional offset commits without sequence numbers.
            return Ok(SequenceCheck::Next);
        }
        let expected = match (got == current, entry.last_sequence()) {
            (false, _) => 0,
            // The log has a transaction marker from this producer but no data, so any sequence may follow.
            (true, NO_SEQUENCE) => return Ok(SequenceCheck::Next),
            (true, i32::MAX) => 0,
            (true, last) => last + 1,
        };
        if header.base_sequence != expected {
            // Only the ended transaction can have used a lower number. A sequence error would be fatal to librdkafka.
            if header.is_transactional() && entry.transaction_start < 0 && header.base_sequence < expected {
                return Err(AppendError::ReusedSequence { producer_id, sequence: header.base_sequence });
            }
            return Err(AppendError::OutOfOrderSequence { producer_id, expected, got: header.base_sequence });
        }
        Ok(SequenceCheck::Next)
    }

    /// Updates the producer's state for an appended batch. `control` is the control record, if the batch has one.
    /// [`ProducerEntry`] describes the two times. If the batch is a marker that ends a transaction, returns that
    /// transaction.
    pub(crate) fn append(
        &mut self,
        header: &BatchHeader,
        control: Option<&ControlRecord>,
        seen_at: i64,
        written_at: i64,
    ) -> Option<CompletedTransaction> {
        if !header.has_producer_id() {
            return None;
        }
        let (is_aborted, coordinator_epoch) = match control {
            // This is a data batch, or a marker whose record compaction has removed because the transaction has no data
            // left. Treat such a marker as a commit, since there is nothing to abort.
            None => (false, -1),
            Some(ControlRecord { control_type: ControlRecordType::Abort, coordinator_epoch, .. }) => {
                (true, *coordinator_epoch)
            }
            Some(ControlRecord { control_type: ControlRecordType::Commit, coordinator_epoch, .. }) => {
                (false, *coordinator_epoch)
            }
            Some(_) => return None,
        };
        let first_offset = self.update(header.producer_id, header.producer_epoch, |entry| {
            // A batch with an older producer epoch does not change the state. A leader rejects such a batch, but a
            // follower has to append whatever its leader's log contains.
            if header.producer_epoch < entry.epoch {
                return None;
            }
            entry.written_at = written_at;
            if !header.is_control() {
                entry.append(header, seen_at);
                return None;
            }
            let first_offset = entry.transaction_start;
            entry.end_transaction(header, coordinator_epoch, seen_at);
            (first_offset >= 0).then_some(first_offset)
        })?;
        let producer_id = header.producer_id;
        let last_offset = header.last_offset();
        self.unreplicated.push(first_offset, last_offset);
        Some(CompletedTransaction { producer_id, first_offset, last_offset, is_aborted })
    }

    pub(crate) fn last_batches(&self) -> HashMap<ProducerId, LastBatches> {
        let last = |entry: &ProducerEntry| LastBatches {
            data: entry.batches.iter().map(|batch| batch.last_offset).collect(),
            epoch: entry.epoch,
        };
        self.table.lock().entries().iter().map(|(id, entry)| (*id, last(entry))).collect()
    }

    /// First offset of the oldest open transaction.
    pub(crate) fn first_open_transaction(&self) -> Option<Offset> {
        self.open.first_key_value().map(|(first_offset, _)| *first_offset)
    }

    /// The lowest [`first_remaining`](Self::first_remaining) of the open transactions.
    pub(crate) fn first_remaining_of_open(&self) -> Option<Offset> {
        // Only the oldest transactions can have deleted batches.
        let oldest = self.open.keys().take(self.first_remaining.len() + 1);
        oldest.map(|first_offset| self.first_remaining(*first_offset)).min()
    }

    /// Returns an offset below which the transaction that began at `first_offset` has only deleted batches.
    pub(crate) fn first_remaining(&self, first_offset: Offset) -> Offset {
        self.first_remaining.get(&first_offset).copied().unwrap_or(first_offset)
    }

    pub(crate) fn set_first_remaining(&mut self, first_offset: Offset, remaining: Offset) {
        self.first_remaining.insert(first_offset, remaining);
    }

    /// Whether the producer has an open transaction in this epoch.
    pub(crate) fn has_open_transaction(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.get(id).is_some_and(|entry| entry.transaction_start >= 0 && entry.epoch == epoch)
    }

    /// Whether a transaction marker at or after `offset` may have ended the producer's transaction. `bumps_epoch` is
    /// whether every marker bumps the producer epoch. See `Log::may_have_ended`.
    pub(crate) fn may_have_ended(&self, id: ProducerId, offset: Offset, bumps_epoch: bool) -> bool {
        match self.get(id) {
            // Each marker bumps the producer epoch here. A batch that arrives after its transaction's marker therefore
            // fails the epoch check, and needs no further check.
            Some(_) if bumps_epoch => false,
            Some(entry) => entry.last_marker >= offset,
            None => self.table.lock().forgotten_marker >= offset,
        }
    }

    /// Closes the open transactions whose records are all below `log_start`. No consumer can read those records any
    /// more. If left open without a marker, such a transaction would hold back the last stable offset forever.
    pub(crate) fn close_deleted(&mut self, log_start: Offset) {
        self.first_remaining.retain(|_, remaining| *remaining >= log_start);
        for (first_offset, id) in self.open_before(log_start) {
            if self.get(id).and_then(|entry| entry.last_data_offset()).is_some_and(|last| last < log_start) {
                self.move_open_transaction(first_offset, None);
            }
        }
    }

    /// Returns the first offset and the producer of each open transaction that began below `offset`.
    pub(crate) fn open_before(&self, offset: Offset) -> Vec<(Offset, ProducerId)> {
        self.open.range(..offset).map(|(first_offset, id)| (*first_offset, *id)).collect()
    }

    /// Moves the start of the open transaction at `first_offset` to `to`, or closes the transaction if `to` is `None`.
    pub(crate) fn move_open_transaction(&mut self, first_offset: Offset, to: Option<Offset>) {
        let Some(id) = self.open.remove(&first_offset) else { return };
        self.table.lock().change(id, |entry| entry.transaction_start = to.unwrap_or(-1));
        self.open.extend(to.map(|to| (to, id)));
    }

    pub(crate) fn expire(&mut self, now: WallTime, expiration_ms: i64) {
        self.table.lock().expire(now, expiration_ms);
    }
}

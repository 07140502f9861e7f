use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use raftsman_records::{BatchHeader, ControlRecord, ControlRecordType, NO_SEQUENCE};
use raftsman_types::{CollectMap, Offset, ProducerEpoch, ProducerId, WallTime};

use super::counts::ProducerCounts;
use super::entry::{BATCHES_PER_PRODUCER, NOT_SEEN, ProducerEntry};
use super::unreplicated::UnreplicatedTransactions;
use crate::error::AppendError;

/// A producer that has not written for this long has no batch left to retry. The default delivery timeout is 2 minutes in
/// Java and 5 in librdkafka.
const IDLE_MS: i64 = 15 * 60 * 1000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProducerState {
    producers: HashMap<ProducerId, ProducerEntry>,
    /// The producers with an open transaction, keyed by the transaction's first offset.
    open: BTreeMap<Offset, ProducerId>,
    /// The number of producers for which [`ProducerEntry::is_new`] holds.
    new_count: usize,
    /// The highest transaction marker offset of any expired or evicted producer, or -1 if there is none. For a producer
    /// whose state is gone, `may_have_ended` assumes that its last marker may be as late as this offset.
    forgotten_marker: Offset,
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
        ProducerState::of(HashMap::new())
    }
}

impl ProducerState {
    fn of(producers: HashMap<ProducerId, ProducerEntry>) -> ProducerState {
        let open = producers.iter().filter(|(_, entry)| entry.transaction_start >= 0);
        let open = open.map(|(id, entry)| (entry.transaction_start, *id)).collect_map();
        let new_count = producers.values().filter(|entry| entry.is_new()).count();
        ProducerState { producers, open, new_count, forgotten_marker: -1, unreplicated: Default::default() }
    }

    /// Builds the state from a snapshot, which has one entry per recent batch of each producer, oldest first. Eviction
    /// needs to know which producers were active least recently, and ranks them by their last offsets. A producer
    /// without batches has no last offset, so it gets the rank of the preceding entry.
    pub(crate) fn from_batches(entries: impl Iterator<Item = (ProducerId, ProducerEntry)>) -> ProducerState {
        let mut producers: HashMap<ProducerId, ProducerEntry> = HashMap::new();
        let mut active_at = -1;
        for (id, mut entry) in entries {
            active_at = entry.last_data_offset().unwrap_or(active_at);
            entry.active_at = active_at;
            if let Some(before) = producers.remove(&id).filter(|before| before.epoch == entry.epoch) {
                let surplus = (before.batches.len() + entry.batches.len()).saturating_sub(BATCHES_PER_PRODUCER);
                let mut batches: Vec<_> = before.batches.into_iter().skip(surplus).collect();
                batches.append(&mut entry.batches);
                entry.batches = batches;
            }
            producers.insert(id, entry);
        }
        ProducerState::of(producers)
    }

    /// Returns all producers, the least recently active first.
    pub(crate) fn entries(&self) -> Vec<(ProducerId, &ProducerEntry)> {
        let mut entries: Vec<_> = self.producers.iter().map(|(id, entry)| (*id, entry)).collect();
        entries.sort_unstable_by_key(|(id, entry)| (entry.recency(), *id));
        entries
    }

    /// Returns the producer state restricted to batches below `offset`, for at most `limit` producers.
    pub(crate) fn below(&self, offset: Offset, limit: usize) -> ProducerState {
        let earlier = |(id, entry): (ProducerId, &ProducerEntry)| {
            let batches: Vec<_> = entry.batches.iter().filter(|batch| batch.last_offset < offset).copied().collect();
            // A marker that bumps the producer's epoch leaves the producer without batches. Keep such a producer too,
            // because its entry is needed to reject batches with an older epoch.
            let is_fenced =
                entry.batches.is_empty() && entry.transaction_start < 0 && (0..offset).contains(&entry.last_marker);
            let is_earlier = is_fenced || !batches.is_empty();
            is_earlier.then(|| (id, ProducerEntry { batches, transaction_start: -1, ..entry.clone() }))
        };
        let mut state = ProducerState::of(self.entries().into_iter().filter_map(earlier).collect());
        state.evict(state.counts().allowances(limit));
        state
    }

    pub(crate) fn get(&self, id: ProducerId) -> Option<&ProducerEntry> {
        self.producers.get(&id)
    }

    pub(crate) fn forget_batches(&mut self, id: ProducerId) {
        self.producers.entry(id).and_modify(|entry| change(entry, &mut self.new_count, |entry| entry.batches.clear()));
    }

    pub(crate) fn len(&self) -> usize {
        self.producers.len()
    }

    pub(crate) fn clear(&mut self) {
        *self = ProducerState::default();
    }

    /// Returns whether the state has any batch from `header`'s producer with `header`'s producer epoch.
    pub(crate) fn knows_sequences_of(&self, header: &BatchHeader) -> bool {
        let entry = self.producers.get(&header.producer_id);
        entry.is_some_and(|entry| entry.epoch == header.producer_epoch && !entry.batches.is_empty())
    }

    /// Returns whether the state has no batch from `header`'s producer with `header`'s producer epoch or a later one.
    pub(crate) fn is_first_of_epoch(&self, header: &BatchHeader) -> bool {
        self.producers.get(&header.producer_id).is_none_or(|entry| match entry.epoch.cmp(&header.producer_epoch) {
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
        let Some(entry) = self.producers.get(&producer_id) else { return Ok(SequenceCheck::Next) };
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
    /// `seen_at` (ms since 1970) becomes the producer's last activity. If the batch is a marker that ends a
    /// transaction, returns that transaction.
    pub(crate) fn append(
        &mut self,
        header: &BatchHeader,
        control: Option<&ControlRecord>,
        seen_at: i64,
    ) -> Option<CompletedTransaction> {
        if !header.has_producer_id() {
            return None;
        }
        let entry = self.producers.entry(header.producer_id).or_insert_with(|| {
            let entry = ProducerEntry::new(header.producer_epoch);
            self.new_count += usize::from(entry.is_new());
            entry
        });
        // A batch with an older producer epoch does not change the state. A leader rejects such a batch, but a follower
        // has to append whatever its leader's log contains.
        if header.producer_epoch < entry.epoch {
            return None;
        }
        let first_offset = entry.transaction_start;
        if !header.is_control() {
            change(entry, &mut self.new_count, |entry| entry.append(header, seen_at));
            if first_offset < 0 && entry.transaction_start >= 0 {
                self.open.insert(entry.transaction_start, header.producer_id);
            }
            return None;
        }
        let (is_aborted, coordinator_epoch) = match control {
            // Compaction has removed the marker's record, because the transaction has no data left. Treat the marker as
            // a commit, since there is nothing to abort.
            None => (false, -1),
            Some(ControlRecord { control_type: ControlRecordType::Abort, coordinator_epoch, .. }) => {
                (true, *coordinator_epoch)
            }
            Some(ControlRecord { control_type: ControlRecordType::Commit, coordinator_epoch, .. }) => {
                (false, *coordinator_epoch)
            }
            Some(_) => return None,
        };
        change(entry, &mut self.new_count, |entry| entry.end_transaction(header, coordinator_epoch, seen_at));
        self.open.remove(&first_offset);
        if first_offset < 0 {
            return None;
        }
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
        self.producers.iter().map(|(id, entry)| (*id, last(entry))).collect()
    }

    /// First offset of the oldest open transaction.
    pub(crate) fn first_open_transaction(&self) -> Option<Offset> {
        self.open.first_key_value().map(|(first_offset, _)| *first_offset)
    }

    /// Whether the producer has an open transaction in this epoch.
    pub(crate) fn has_open_transaction(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.producers.get(&id).is_some_and(|entry| entry.transaction_start >= 0 && entry.epoch == epoch)
    }

    /// Whether a transaction marker at or after `offset` may have ended the producer's transaction. `bumps_epoch` is
    /// whether every marker bumps the producer epoch. See `Log::may_have_ended`.
    pub(crate) fn may_have_ended(&self, id: ProducerId, offset: Offset, bumps_epoch: bool) -> bool {
        match self.producers.get(&id) {
            // Each marker bumps the producer epoch here. A batch that arrives after its transaction's marker therefore
            // fails the epoch check, and needs no further check.
            Some(_) if bumps_epoch => false,
            Some(entry) => entry.last_marker >= offset,
            None => self.forgotten_marker >= offset,
        }
    }

    /// Closes the open transactions whose records are all below `log_start`. No consumer can read those records any
    /// more. If left open without a marker, such a transaction would hold back the last stable offset forever.
    pub(crate) fn close_deleted(&mut self, log_start: Offset) {
        let deleted: Vec<Offset> = self.open.range(..log_start).map(|(first_offset, _)| *first_offset).collect();
        for first_offset in deleted {
            let entry = self.open.get(&first_offset).and_then(|id| self.producers.get_mut(id));
            let is_deleted = |entry: &&mut ProducerEntry| entry.last_data_offset().is_some_and(|last| last < log_start);
            if let Some(entry) = entry.filter(is_deleted) {
                change(entry, &mut self.new_count, |entry| entry.transaction_start = -1);
                self.open.remove(&first_offset);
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
        if let Some(entry) = self.producers.get_mut(&id) {
            change(entry, &mut self.new_count, |entry| entry.transaction_start = to.unwrap_or(-1));
            self.open.extend(to.map(|to| (to, id)));
        }
    }

    /// Forgets producers that were idle for `expiration_ms`. A producer with an open transaction is kept, because the
    /// transaction's marker needs its state. A `seen_at` in the future is reset to `now`. That includes `NOT_SEEN`, the
    /// value of producers restored from disk.
    pub(crate) fn expire(&mut self, now: WallTime, expiration_ms: i64) {
        let forgotten_marker = &mut self.forgotten_marker;
        self.producers.retain(|_, entry| {
            entry.seen_at = entry.seen_at.min(now.0);
            let stays = entry.transaction_start >= 0 || now.0.saturating_sub(entry.seen_at) < expiration_ms;
            if !stays {
                *forgotten_marker = entry.last_marker.max(*forgotten_marker);
                self.new_count -= usize::from(entry.is_new());
            }
            stays
        });
        self.producers.shrink_to_fit();
    }

    /// Evicts producers if there are more than `limit`, not counting those with an open transaction. It evicts down to
    /// 15/16 of the limit, so that a flood of new producers does not cause a sort on every append.
    pub(crate) fn enforce_limit(&mut self, limit: usize) {
        if self.producers.len().saturating_sub(self.open.len()) > limit {
            self.evict(self.counts().allowances(limit - limit / 16));
        }
    }

    pub(crate) fn counts(&self) -> ProducerCounts {
        let established = self.producers.len().saturating_sub(self.open.len() + self.new_count);
        ProducerCounts { new: self.new_count, established }
    }

    /// Evicts the producers in excess of `limits`. A quarter of each limit goes to the lowest ids. Ids are allocated in
    /// ascending order, so these belong to the producers that were running before a flood began. Half of the limit for
    /// established producers goes to the lowest ids that are not idle: a flood's producers become idle, so a producer
    /// that keeps writing outranks them whenever it has started. The rest goes to the most recently active producers.
    pub(super) fn evict(&mut self, limits: ProducerCounts) {
        let counts = self.counts();
        for (is_new, count, limit) in [(true, counts.new, limits.new), (false, counts.established, limits.established)]
        {
            if count <= limit {
                continue;
            }
            let seen = self.producers.values().map(|entry| entry.seen_at).filter(|at| *at != NOT_SEEN);
            let idle_before = seen.max().unwrap_or(0).saturating_sub(IDLE_MS);
            let recent = if is_new { limit - limit / 4 } else { limit.div_ceil(4) };
            let newest_first = self.entries().into_iter().rev();
            let evictable = newest_first.filter(|(_, entry)| entry.transaction_start < 0 && entry.is_new() == is_new);
            let ranked = evictable.skip(recent).enumerate();
            let mut older: Vec<(ProducerId, Option<usize>)> =
                ranked.map(|(rank, (id, entry))| (id, (entry.seen_at < idle_before).then_some(rank))).collect();
            older.sort_unstable();
            older[limit / 4..].sort_unstable_by_key(|(id, idle_rank)| (*idle_rank, *id));
            for entry in older.iter().skip(limit - recent).filter_map(|(id, _)| self.producers.remove(id)) {
                self.forgotten_marker = self.forgotten_marker.max(entry.last_marker);
                self.new_count -= usize::from(is_new);
            }
            self.producers.shrink_to_fit();
        }
    }
}

/// Changes an entry, and keeps the number of new producers up to date.
fn change(entry: &mut ProducerEntry, new_count: &mut usize, change: impl FnOnce(&mut ProducerEntry)) {
    *new_count -= usize::from(entry.is_new());
    change(entry);
    *new_count += usize::from(entry.is_new());
}

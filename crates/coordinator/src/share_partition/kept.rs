use raftsman_types::{ErrorCode, LeaderEpoch, Offset};

use super::{Limits, SharePartition, Span, StateBatch, Status};
use crate::share_state::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, Change, EpochHistory, NOT_BEGUN, Stored};

/// A share partition as its leader holds it for one leader epoch: the delivery state, and how much of that state the
/// share coordinator has persisted. At most one write is in flight, and each write contains all unconfirmed changes.
#[derive(Debug)]
pub struct KeptPartition {
    machine: SharePartition,
    state_epoch: i32,
    leader_epoch: i32,
    history: EpochHistory,
    /// The value of `machine.changes()` up to which the share coordinator has persisted the state.
    stored: u64,
    is_writing: bool,
    confirmed: StoredPosition,
    /// The position of the last write, which may not be confirmed yet.
    sent: StoredPosition,
}

/// What a leader knows about its log when it loads a share partition.
#[derive(Debug)]
pub struct LeaderLog {
    pub epoch: LeaderEpoch,
    pub history: EpochHistory,
    /// The start offset for a group that has not read the partition yet.
    pub first: Offset,
    /// The offset after the last committed record.
    pub latest: Offset,
    /// The result of comparing the stored state's history with the log.
    pub common_end: Option<Offset>,
}

/// How far a stored state has advanced. Only an offset reset or the state's deletion lowers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredPosition {
    start: Offset,
    has_finished_records: bool,
    /// Whether any record is finished or has a failed attempt.
    has_batches: bool,
}

impl StoredPosition {
    fn new(start: Offset, finished_count: i32, batches: &[StateBatch]) -> StoredPosition {
        let has_finished_records = finished_count > 0;
        let has_batches = has_finished_records || batches.iter().any(|batch| batch.last >= start);
        StoredPosition { start, has_finished_records, has_batches }
    }

    /// Whether the stored state's batches are needed to tell if the state was reset. A summary from another broker does
    /// not include the batches.
    pub fn needs_batches(self, summary: &Stored) -> bool {
        let summarized = StoredPosition::new(summary.start, summary.finished_count, &summary.batches);
        summarized < self && StoredPosition { has_batches: true, ..summarized } == self
    }
}

impl KeptPartition {
    /// Restores the state that the previous leader persisted, without the offsets that the log has lost since. Also
    /// returns a [`Change`] if the restored state differs from the stored state, or if the stored state has no epoch
    /// history. Persist the change before members get records, or the next leader would start at a different offset.
    ///
    /// # Errors
    /// Returns the errors of [`SharePartition::load`].
    pub fn load(
        stored: &Stored,
        log: LeaderLog,
        limits: &Limits,
    ) -> Result<(KeptPartition, Option<Change>), ErrorCode> {
        let end = log.common_end.map_or(log.latest, |end| end.min(log.latest));
        let Stored { start, batches, .. } = stored.truncated(end);
        let lacks_any = start != stored.start || batches != stored.batches;
        let start = if start == NOT_BEGUN { log.first } else { start };
        let confirmed = StoredPosition::new(start, if lacks_any { 0 } else { stored.finished_count }, &batches);
        let kept = KeptPartition {
            machine: SharePartition::load(start, &batches, limits)?,
            state_epoch: stored.state_epoch,
            leader_epoch: log.epoch.0,
            history: log.history,
            stored: 0,
            is_writing: false,
            confirmed,
            sent: confirmed,
        };
        let change = if lacks_any {
            Some(Change { lost_from: log.common_end.map(|_| end), finished_count: -1, batches, ..kept.change(start) })
        } else {
            (start != stored.start || stored.history.epoch().is_none()).then(|| kept.change(start))
        };
        Ok((kept, change))
    }

    fn change(&self, start: Offset) -> Change {
        let KeptPartition { state_epoch, leader_epoch, .. } = *self;
        Change { state_epoch, leader_epoch, history: self.history.clone(), start, ..Change::default() }
    }

    pub fn machine(&self) -> &SharePartition {
        &self.machine
    }

    /// Returns the share partition for modification. Call [`begin_writing`](Self::begin_writing) afterwards to persist
    /// the change.
    pub fn machine_mut(&mut self) -> &mut SharePartition {
        &mut self.machine
    }

    /// Returns true, and marks a write as in flight, if there are unpersisted changes and no write is in flight yet.
    /// The caller must then start writing with [`next_write`](Self::next_write).
    pub fn begin_writing(&mut self) -> bool {
        if self.is_writing || self.machine.changes() == self.stored {
            return false;
        }
        self.is_writing = true;
        true
    }

    pub fn is_writing(&self) -> bool {
        self.is_writing
    }

    /// Returns the current change count and the changes to persist. If everything is persisted, returns `None`
    /// and records that no write is in flight.
    pub fn next_write(&mut self) -> Option<(u64, Change)> {
        let changes = self.machine.changes();
        self.is_writing = changes != self.stored;
        let change = Change {
            finished_count: self.machine.finished_count(),
            log_start: self.machine.log_start,
            batches: self.unstored_batches(),
            ..self.change(self.machine.start())
        };
        self.sent = StoredPosition::new(change.start, change.finished_count, &change.batches).max(self.confirmed);
        self.is_writing.then_some((changes, change))
    }

    /// Records that a write has succeeded. `changes` is the change count that [`next_write`](Self::next_write) returned
    /// for that write.
    pub fn written(&mut self, changes: u64) {
        self.confirmed = self.sent;
        while self.stored < changes
            && let Some(range) = self.machine.unstored.pop_front()
        {
            self.stored += 1;
            if range.is_finished {
                self.machine.free_keys(range.first, range.last);
            }
        }
    }

    pub fn confirmed(&self) -> StoredPosition {
        self.confirmed
    }

    /// Whether the share coordinator's state shows an offset reset. The caller must read `confirmed` before it requests
    /// `stored`. Comparing state epochs is not enough, because they restart when a group is deleted.
    pub fn was_reset(&self, confirmed: StoredPosition, stored: &Stored) -> bool {
        stored.state_epoch != self.state_epoch
            || stored.start > self.machine.start()
            || StoredPosition::new(stored.start, stored.finished_count, &stored.batches) < confirmed
    }

    /// Returns the spans (runs of records in the same state) with changes that the share coordinator has not confirmed.
    /// A span is returned whole even if only a part has changed. Finished ranges that were merged in memory are thus
    /// merged in the stored state too.
    fn unstored_batches(&self) -> Vec<StateBatch> {
        let SharePartition { unstored, spans, .. } = &self.machine;
        let changed = unstored.iter().flat_map(|range| spans.overlapping(range.first..=range.last));
        let mut batches: Vec<StateBatch> = changed.filter_map(state_batch).collect();
        batches.sort_unstable_by_key(|batch| batch.first);
        batches.dedup();
        batches
    }
}

/// Converts a run of records in the same state to its stored form. Acquired records and records whose delivery is
/// postponed are stored as available. The stored delivery count of an acquired record excludes the current delivery.
pub(super) fn state_batch((first, span): (Offset, &Span)) -> Option<StateBatch> {
    let (state, deliveries) = match span.status {
        Status::Available | Status::Backoff(_) | Status::Delayed(_) | Status::Blocked => (AVAILABLE, span.deliveries),
        Status::Acquired { .. } => (AVAILABLE, span.deliveries - 1),
        Status::Acknowledged => (ACKNOWLEDGED, span.deliveries),
        Status::Archiving { .. } => (ARCHIVING, span.deliveries),
        Status::Archived => (ARCHIVED, span.deliveries),
    };
    (state != AVAILABLE || deliveries > 0).then_some(StateBatch { first, last: span.last, state, deliveries })
}

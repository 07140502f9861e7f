//! Delayed delivery (`delivery.delay.ms`) and ordering by key (`share.delivery.order`). Both depend on the content of
//! records, so the leader reads ahead and *inspects* each record before members may acquire it. The results are not
//! stored: a new leader inspects the unfinished records again.

use raftsman_types::{Offset, WallTime};

use super::{KeyQueues, Kind, Limits, SharePartition, Span, Status};

/// While members still have records to acquire, the leader reads ahead in the log only if it can inspect at least
/// `min(limits.records, limits.waiting) / READ_AHEAD_STEPS` records. Otherwise each fetch would decompress a batch to
/// inspect only a few records.
const READ_AHEAD_STEPS: i64 = 8;

/// The settings that hold records back because of their content.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeliveryRules {
    /// The topic's `delivery.delay.ms`.
    pub delay_ms: Option<i64>,
    /// Whether the group's `share.delivery.order` is `key`.
    pub is_ordered: bool,
    /// Whether the group skips aborted records, which then neither wait nor block a key.
    pub is_read_committed: bool,
}

impl DeliveryRules {
    pub fn needs_inspection(self) -> bool {
        self.is_ordered || self.delay_ms.is_some()
    }

    /// When a record with this timestamp is due, if the topic has a delay.
    pub fn due(self, timestamp: i64) -> Option<WallTime> {
        self.delay_ms.map(|delay_ms| WallTime(timestamp.saturating_add(delay_ms)))
    }
}

/// The timestamps and keys that the leader has read from the log at the offsets `from..end`. An offset that is missing
/// from `records` has no record to deliver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    pub from: Offset,
    pub end: Offset,
    pub records: Vec<InspectedRecords>,
}

/// The timestamp and key of one record. A single entry covers a whole batch if all of its records are due and their
/// keys are not needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InspectedRecords {
    pub first: Offset,
    pub last: Offset,
    /// The largest timestamp of the records `first..=last`.
    pub timestamp: i64,
    /// The hash of the record key. A hash collision is harmless: it only makes a record wait behind another key.
    pub key: Option<u64>,
}

impl SharePartition {
    pub fn rules(&self) -> DeliveryRules {
        self.rules
    }

    /// Sets the delivery rules. If they have changed, all unfinished records are inspected again.
    pub fn set_rules(&mut self, rules: DeliveryRules) {
        if std::mem::replace(&mut self.rules, rules) != rules {
            self.restart_inspection();
        }
    }

    /// Sets the wall-clock time, and makes delayed records available once they are due. If the clock has gone back,
    /// undelivered records that are no longer due are delayed again.
    pub fn set_wall_time(&mut self, wall: WallTime) {
        self.wall = wall;
        if self.latest_due > Some(wall) {
            self.restart_inspection();
        }
        while let Some((first, &Span { last, status: Status::Delayed(due), .. })) = self.spans.first_of(Kind::Delayed)
            && due <= wall
        {
            self.latest_due = self.latest_due.max(Some(due));
            self.transition(first, last, &|_| Some(Status::Available));
        }
    }

    /// Returns the first offset and the number of offsets that the leader should read for [`inspect`](Self::inspect).
    pub fn next_to_inspect(&self, limits: &Limits) -> Option<(Offset, i64)> {
        if !self.rules.needs_inspection() {
            return None;
        }
        let mut rest = self.spans.overlapping(self.inspected..=Offset::MAX);
        if let Some((first, span)) = rest.find(|(_, span)| !span.status.is_finished()) {
            let from = first.max(self.inspected);
            return self.may_inspect(from, limits).then_some((from, limits.records.min(span.last - from + 1)));
        }
        let count = self.capacity(limits).min(limits.waiting - self.waiting_count());
        let step = limits.records.min(limits.waiting) / READ_AHEAD_STEPS;
        let is_worthwhile = count >= step || self.spans.count(Kind::Available) == 0;
        (count > 0 && is_worthwhile).then_some((self.end, count))
    }

    /// Marks each inspected record as available, delayed or blocked by its key. Stops early if the limit on waiting or
    /// in-flight records is reached.
    pub fn inspect(&mut self, limits: &Limits, inspection: &Inspection) {
        // Discard the result if there are uninspected records before its first offset. That happens if
        // `restart_inspection` moved `inspected` back while the log was being read.
        if self.has_unfinished(self.inspected, inspection.from - 1) {
            return;
        }
        self.inspected = self.inspected.max(self.start).max(inspection.from);
        let mut end = inspection.end;
        for records in &inspection.records {
            let first = records.first.max(self.inspected);
            if !self.may_inspect(first, limits) {
                end = first;
                break;
            }
            if first <= records.last {
                self.finish_unseen(self.inspected, first - 1);
                let last = records.last.min(self.last_trackable_offset());
                self.admit(InspectedRecords { first, last, ..*records });
                if last < records.last {
                    end = last + 1;
                    break;
                }
            }
        }
        self.finish_unseen(self.inspected, end - 1);
        self.inspected = self.inspected.max(end);
        self.advance();
    }

    fn may_inspect(&self, offset: Offset, limits: &Limits) -> bool {
        match offset < self.end {
            // Count only delayed and key-blocked records against `limits.waiting`, not records in retry backoff. A
            // record in backoff may still need inspection before it can be delivered. If it counted, the limit could
            // prevent that inspection and stall the partition.
            true => self.spans.count(Kind::Delayed) + self.spans.count(Kind::Blocked) < limits.waiting,
            false => self.capacity(limits) > 0,
        }
    }

    fn admit(&mut self, InspectedRecords { first, last, timestamp, key }: InspectedRecords) {
        self.extend_to(last);
        self.inspected = last + 1;
        if !self.has_unfinished(first, last) {
            return;
        }
        if let Some(key) = key.filter(|_| self.rules.is_ordered) {
            self.keys.insert(first, key);
        }
        match self.rules.due(timestamp) {
            // The record is not due yet. Delay it unless it was delivered before, because then it was already due once.
            Some(due) if due > self.wall => {
                let is_held = |(_, span): (Offset, &Span)| matches!(span.status, Status::Acquired { .. });
                self.holds_early_records |= self.spans.overlapping(first..=last).any(is_held);
                self.transition(first, last, &|span| {
                    (span.status == Status::Available && span.deliveries == 0).then_some(Status::Delayed(due))
                });
            }
            due => self.latest_due = self.latest_due.max(due),
        }
        self.block_behind_keys(first, last);
    }

    /// Blocks each available record in the range that is queued behind an earlier record with the same key.
    pub(super) fn block_behind_keys(&mut self, first: Offset, last: Offset) {
        for offset in self.keys.blocked(first..self.inspected.min(last + 1)) {
            self.transition(offset, offset, &|span| (span.status == Status::Available).then_some(Status::Blocked));
        }
    }

    /// For each key of the records `first..=last`, unblocks the next record with that key. Call this only once the
    /// share coordinator has stored `first..=last` as finished. Otherwise, after a leader change, one of these records
    /// could be delivered again after the next record with its key, which breaks the key's order.
    pub(super) fn free_keys(&mut self, first: Offset, last: Offset) {
        for head in self.keys.remove(first..last + 1) {
            self.transition(head, head, &|span| (span.status == Status::Blocked).then_some(Status::Available));
        }
    }

    pub(super) fn restart_inspection(&mut self) {
        self.inspected = self.start;
        self.latest_due = None;
        // Clear the per-key queues only if delivery is not ordered by key. With ordering, a finished record must stay
        // queued, and block later records with its key, until the share coordinator has stored it as finished.
        if !self.rules.is_ordered {
            self.keys = KeyQueues::default();
        }
        self.transition(self.start, self.end - 1, &|span| {
            matches!(span.status, Status::Delayed(_) | Status::Blocked).then_some(Status::Available)
        });
    }

    fn has_unfinished(&self, first: Offset, last: Offset) -> bool {
        self.spans.overlapping(first..=last).any(|(_, span)| !span.status.is_finished())
    }
}

use raftsman_records::{BatchHeader, NO_SEQUENCE};
use raftsman_types::{Offset, ProducerEpoch};

/// The number of recent batches kept per producer to detect duplicates. An idempotent producer has at most five
/// requests in flight.
pub(crate) const BATCHES_PER_PRODUCER: usize = 5;

/// The `seen_at` of a producer whose state was restored from disk. The next expiration check replaces it with the
/// current time. The batch's timestamp is not used instead, because clients can set it to any value.
pub(crate) const NOT_SEEN: i64 = i64::MAX;

/// The metadata of an appended batch that is needed to detect a duplicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AppendedBatch {
    pub(crate) last_sequence: i32,
    pub(crate) last_offset: Offset,
    pub(crate) offset_delta: i32,
}

impl AppendedBatch {
    pub(crate) fn first_offset(&self) -> Offset {
        self.last_offset - i64::from(self.offset_delta)
    }

    fn first_sequence(&self) -> i32 {
        let first = i64::from(self.last_sequence) - i64::from(self.offset_delta);
        (first & i64::from(i32::MAX)) as i32
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProducerEntry {
    pub(crate) epoch: ProducerEpoch,
    /// Epoch of the coordinator that wrote the last transaction marker; -1 if there is none.
    pub(crate) coordinator_epoch: i32,
    /// The timestamp of the producer's last batch, ms since 1970.
    pub(crate) last_timestamp: i64,
    /// When the log received the last batch, ms since 1970; [`NOT_SEEN`] if it was read from the disk.
    pub(crate) seen_at: i64,
    /// When the last batch or marker was written, ms since 1970. It orders producers for eviction. Unlike `seen_at`, it
    /// survives a restart, but it may be an estimate, so it never makes a producer expire.
    pub(crate) written_at: i64,
    /// The offset of the last batch or marker. After loading a snapshot, it is only a lower bound.
    pub(crate) active_at: Offset,
    /// First offset of the open transaction; -1 if there is none.
    pub(crate) transaction_start: Offset,
    /// The offset of the last transaction marker, or -1 if there is none. After loading a snapshot, which does not
    /// store this offset, it is only an upper bound.
    pub(crate) last_marker: Offset,
    /// The last batches of this epoch, oldest first, at most [`BATCHES_PER_PRODUCER`].
    pub(crate) batches: Vec<AppendedBatch>,
}

impl ProducerEntry {
    pub(crate) fn new(epoch: ProducerEpoch) -> ProducerEntry {
        ProducerEntry {
            epoch,
            coordinator_epoch: -1,
            last_timestamp: -1,
            seen_at: NOT_SEEN,
            written_at: 0,
            active_at: -1,
            transaction_start: -1,
            last_marker: -1,
            batches: Vec::new(),
        }
    }

    /// Returns the last offset of the last data batch of this epoch.
    pub(crate) fn last_data_offset(&self) -> Option<Offset> {
        self.batches.last().map(|batch| batch.last_offset)
    }

    /// Returns the base offset of the open transaction's first batch that reaches `offset`, if the recent batches go
    /// back far enough to show it.
    pub(crate) fn first_batch_from(&self, offset: Offset) -> Option<Offset> {
        let earlier = self.batches.partition_point(|batch| batch.last_offset < offset);
        self.batches.get(earlier).filter(|_| earlier > 0).map(AppendedBatch::first_offset)
    }

    /// Returns a sort key that puts the least recently active producer first.
    pub(crate) fn recency(&self) -> (i64, Offset) {
        (self.written_at, self.active_at)
    }

    /// Whether the producer has a batch that is not part of an ended transaction.
    pub(crate) fn has_retriable_batch(&self) -> bool {
        self.last_data_offset().is_some_and(|offset| !self.has_ended_transaction_at(offset))
    }

    pub(crate) fn last_sequence(&self) -> i32 {
        self.batches.last().map_or(NO_SEQUENCE, |batch| batch.last_sequence)
    }

    /// Returns the recent batch of which `header` is a duplicate, if any.
    pub(crate) fn duplicate_of(&self, header: &BatchHeader) -> Option<&AppendedBatch> {
        if header.producer_epoch != self.epoch {
            return None;
        }
        let (first, last) = (header.base_sequence, header.last_sequence());
        self.batches.iter().find(|batch| batch.first_sequence() == first && batch.last_sequence == last)
    }

    /// Returns whether a marker has ended the transaction of the batch at `offset`.
    pub(crate) fn has_ended_transaction_at(&self, offset: Offset) -> bool {
        offset < self.last_marker && !(0..=offset).contains(&self.transaction_start)
    }

    /// Records an appended data batch, received at `seen_at` (ms since 1970).
    pub(crate) fn append(&mut self, header: &BatchHeader, seen_at: i64) {
        self.adopt_epoch(header.producer_epoch);
        if header.base_sequence == 0 && self.last_sequence() != i32::MAX {
            // The producer's sequence numbers start again at 0 without having wrapped around, and the leader has
            // accepted that. Forget the earlier batches, so that new batches are not mistaken for their duplicates.
            self.batches.clear();
        }
        if header.base_sequence != NO_SEQUENCE {
            self.push_batch(AppendedBatch {
                last_sequence: header.last_sequence(),
                last_offset: header.last_offset(),
                offset_delta: header.last_offset_delta,
            });
        }
        self.last_timestamp = header.max_timestamp;
        self.seen_at = seen_at;
        self.active_at = header.last_offset();
        if header.is_transactional() && self.transaction_start < 0 {
            self.transaction_start = header.base_offset;
        }
    }

    pub(super) fn push_batch(&mut self, batch: AppendedBatch) {
        if self.batches.len() == BATCHES_PER_PRODUCER {
            self.batches.remove(0);
        }
        self.batches.reserve_exact(1);
        self.batches.push(batch);
    }

    /// Records a transaction marker.
    pub(crate) fn end_transaction(&mut self, header: &BatchHeader, coordinator_epoch: i32, seen_at: i64) {
        self.adopt_epoch(header.producer_epoch);
        self.coordinator_epoch = self.coordinator_epoch.max(coordinator_epoch);
        self.last_timestamp = header.max_timestamp;
        self.seen_at = seen_at;
        self.transaction_start = -1;
        self.last_marker = header.last_offset();
        self.active_at = self.last_marker;
    }

    /// Switches to `epoch`. A new epoch clears the recent batches, because its sequence numbers restart at 0.
    pub(super) fn adopt_epoch(&mut self, epoch: ProducerEpoch) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.batches = Vec::new();
        }
    }
}

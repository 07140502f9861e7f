//! Decides which producers wait while a corrupt file hides some of their batches from the producer state.

use std::time::Duration;

use raftsman_records::BatchHeader;
use raftsman_types::{MonotonicTime, Offset, ProducerId, WallTime};

use super::Log;
use crate::producer::RETRY_WINDOW_MS;

/// A moment after the missing batches were written, such as the beginning of a leadership.
#[derive(Debug, Clone, Copy)]
pub struct ProducerWait {
    pub began_at: MonotonicTime,
    pub began_at_wall: WallTime,
    /// The lowest producer ID that the controller had not allocated yet.
    pub first_new_producer: ProducerId,
}

impl ProducerWait {
    /// Whether the batch can have been sent before the wait began. Clients can set any timestamp, so a later one counts
    /// only after the retry window. An earlier one always counts, because some clients retry without a time limit.
    fn may_be_retry(&self, header: &BatchHeader, now: MonotonicTime) -> bool {
        let is_in_window = now.since(self.began_at) < Duration::from_millis(RETRY_WINDOW_MS.unsigned_abs());
        header.producer_id < self.first_new_producer && (is_in_window || header.base_timestamp <= self.began_at_wall.0)
    }
}

impl Log {
    /// Whether the producer state may lack batches because of a corrupt file. The log writes no producer snapshot then,
    /// so that a restart cannot take the state for complete.
    pub fn lacks_producer_state(&self) -> bool {
        self.end_of_missing_producer_state().is_some()
    }

    fn end_of_missing_producer_state(&self) -> Option<Offset> {
        let last_corrupt = self.segments.iter().rposition(|segment| segment.lacks_producer_state);
        last_corrupt.map(|i| self.end_of_segment(i)).or(self.lost_snapshot())
    }

    /// Whether a batch or marker has to wait for a repair. The log could otherwise store a retry twice, or reject it
    /// with a sequence error, after which clients send it again under a new producer epoch.
    pub fn must_wait(&self, header: &BatchHeader, wait: &ProducerWait, now: MonotonicTime) -> bool {
        header.has_producer_id()
            && wait.may_be_retry(header, now)
            && self.end_of_missing_producer_state().is_some_and(|end| !self.continues_producer_after(header, end))
    }

    /// Whether the producer's batches from `offset` on suffice to handle `header`.
    fn continues_producer_after(&self, header: &BatchHeader, offset: Offset) -> bool {
        let Some(entry) = self.producers.get(header.producer_id) else { return false };
        // A marker needs the first offset of its transaction, which is certain only after an earlier marker.
        let known_at = if header.is_control() { entry.last_marker } else { entry.active_at };
        known_at >= offset && self.producers.check(header).is_ok()
    }
}

use raftsman_log::{ColdRead, ReadError};
use raftsman_types::Offset;

use super::{Availability, Partition, Role};
use crate::disk::MAX_COLD_READS;
use crate::metrics::ReplicaMeasures;

/// The committed records that a consumer at some offset has not read yet.
pub(crate) struct RecordsAhead {
    pub records: Offset,
    /// The offset of the first unread record that is still in the local log.
    pub first: Offset,
    /// The timestamp of the record at `first`, if [`raftsman_log::Log::recent_time_of`] knows it.
    pub time_ms: Option<i64>,
}

impl Partition {
    /// The replica's state for metrics; `None` if it is not online.
    pub fn measure(&self) -> Option<ReplicaMeasures> {
        let state = self.state.lock();
        let (start, end) = (state.start(), state.log.log_end_offset());
        (state.availability == Availability::Online).then(|| ReplicaMeasures {
            topic: self.topic.clone(),
            partition: self.at.partition,
            size_bytes: state.log.size_in_bytes(),
            log_start_offset: start,
            log_end_offset: end,
            remote: self.measure_remote(&state),
            compaction: self.compaction_backlog(&state),
            led_until: matches!(state.role, Role::Leader(_)).then_some(state.high_watermark),
            lag: matches!(state.role, Role::Follower(_)).then(|| (state.high_watermark - end).max(0)),
        })
    }

    /// Returns the lag of a consumer at `offset`, based on this replica's high watermark. Returns
    /// `None` if the replica neither leads nor follows.
    pub fn ahead_of(&self, offset: Offset) -> Option<RecordsAhead> {
        let state = self.state.lock();
        if matches!(state.role, Role::Idle) {
            return None;
        }
        let end = state.high_watermark;
        let first = offset.max(state.log.log_start_offset());
        let time_ms = if first < end { state.log.recent_time_of(first) } else { None };
        // Groups may commit any number as their offset, so the subtraction could overflow.
        Some(RecordsAhead { records: end.saturating_sub(offset).max(0), first, time_ms })
    }

    /// Returns the timestamp of the batch that contains `offset`, without waiting for the disk. Returns `ColdRead` if
    /// the lookup would have to wait. See [`raftsman_log::Log::time_of_without_waiting`].
    pub fn time_of(&self, offset: Offset) -> Result<Option<i64>, ColdRead> {
        let found = self.state.lock().log.time_of_without_waiting(offset);
        match found {
            Ok(Ok(time_ms)) => Ok(time_ms),
            Ok(Err(cold)) => Err(cold),
            Err(error) => Ok(self.log_time_error(offset, &error)),
        }
    }

    /// Like [`time_of`](Self::time_of), but may wait for the disk.
    pub fn time_from_disk(&self, offset: Offset, mut cold: ColdRead) -> Option<i64> {
        // Load the data without the replica's lock, so that appends are not delayed.
        for _ in 0..MAX_COLD_READS {
            if !cold.load() {
                break;
            }
            match self.time_of(offset) {
                Ok(time_ms) => return time_ms,
                Err(next) => cold = next,
            }
        }
        let found = self.state.lock().log.time_of(offset);
        found.unwrap_or_else(|error| self.log_time_error(offset, &error))
    }

    /// Logs a failed timestamp read and returns `None`. The read only serves metrics, so the error is not handled here.
    /// It is handled when a consumer's fetch runs into the same error.
    fn log_time_error(&self, offset: Offset, error: &ReadError) -> Option<i64> {
        tracing::debug!(partition = %self.name(), offset, "cannot read a record's timestamp for metrics: {error}");
        None
    }
}

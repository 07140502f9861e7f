use std::ops::Range;
use std::sync::Arc;

use raftsman_log::{ColdRead, ReadError, RetentionHold};
use raftsman_records::{ConsumerLag, ScannedLag};
use raftsman_types::Offset;

use super::{Availability, Partition, Role};
use crate::disk::MAX_COLD_READS;
use crate::metrics::ReplicaMeasures;
use crate::{AppendError, Appended};

/// The committed records that a consumer at some offset has not read yet.
pub(crate) struct RecordsAhead {
    /// The lag by offsets alone.
    pub lag: ConsumerLag,
    /// The unread offsets that are still in the local log.
    pub local: Range<Offset>,
    /// The result of [`raftsman_log::Log::scan_recent_lag`].
    pub recent: Option<ScannedLag>,
}

impl Partition {
    pub(super) fn count_appended(&self, bytes: usize, outcome: &Result<Appended, AppendError>) {
        self.traffic.appended(bytes, outcome);
        if outcome.as_ref().is_ok_and(|appended| !appended.duplicate) {
            self.add_to_meter(bytes, 0);
        }
    }

    pub fn count_sent(&self, bytes: usize) {
        if bytes > 0 {
            self.traffic.bytes_out.add(bytes as u64);
            self.add_to_meter(0, bytes);
        }
    }

    fn add_to_meter(&self, written: usize, read: usize) {
        let (meter, now) = (self.meter.get_or_init(|| self.traffic.meter(self.at.partition)), self.core.clock.wall());
        meter.lock().add(now, written as u64, read as u64);
    }

    /// The replica's state for metrics; `None` if it is not online.
    pub fn measure(self: &Arc<Self>) -> Option<ReplicaMeasures> {
        let state = self.state.lock();
        let (start, end) = (state.start(), state.log.log_end_offset());
        (state.availability == Availability::Online).then(|| ReplicaMeasures {
            topic: self.topic.clone(),
            partition: self.at.partition,
            size_bytes: state.log.size_in_bytes(),
            log_start_offset: start,
            log_end_offset: end,
            remote: self.tiering().measure_remote(&state),
            compaction: self.compactor().backlog(&state),
            led_until: matches!(state.role, Role::Leader(_)).then_some(state.high_watermark),
        })
    }

    /// Returns the segments that are kept beyond `retention.ms` because of a timestamp in the future. Returns `None` if
    /// there are none, or if this replica does not lead.
    pub fn retention_hold(&self) -> Option<RetentionHold> {
        let state = self.state.lock();
        if state.availability != Availability::Online || !matches!(state.role, Role::Leader(_)) {
            return None;
        }
        state.log.retention_hold(self.core.wall_time()).unwrap_or_else(|error| {
            tracing::warn!(partition = %self.name(), "cannot read the age of the segments: {error}");
            None
        })
    }

    /// Returns the lag of a consumer at `offset`, based on this replica's high watermark. Returns
    /// `None` if the replica neither leads nor follows.
    pub fn ahead_of(&self, offset: Offset) -> Option<RecordsAhead> {
        let state = self.state.lock();
        if matches!(state.role, Role::Idle) {
            return None;
        }
        let end = state.high_watermark.max(state.start());
        // A follower learns the high watermark late, so a consumer may be ahead of it.
        let offset = if offset <= state.log.log_end_offset() { offset.min(end) } else { offset };
        let local = offset.max(state.log.log_start_offset()).min(end)..end;
        let recent = state.log.scan_recent_lag(local.clone());
        Some(RecordsAhead { lag: ConsumerLag::of_offsets(offset, state.start()..end), local, recent })
    }

    /// Scans a consumer's unread offsets. Returns `ColdRead` if the scan would have to wait for the disk.
    pub fn scan_lag(&self, unread: &Range<Offset>) -> Result<ScannedLag, ColdRead> {
        let scanned = self.state.lock().log.scan_lag_without_waiting(unread.clone());
        scanned.unwrap_or_else(|error| Ok(self.log_scan_error(unread.start, &error)))
    }

    /// Like [`scan_lag`](Self::scan_lag), but may wait for the disk.
    pub fn scan_lag_from_disk(&self, unread: &Range<Offset>) -> ScannedLag {
        // Load the data without the replica's lock, so that appends are not delayed.
        for _ in 0..MAX_COLD_READS {
            match self.scan_lag(unread) {
                Ok(scanned) => return scanned,
                Err(cold) if self.load_cold(&cold) => {}
                Err(_) => break,
            }
        }
        let scanned = self.state.lock().log.scan_lag(unread.clone());
        scanned.unwrap_or_else(|error| self.log_scan_error(unread.start, &error))
    }

    /// Logs a failed scan and returns an empty result. The scan only serves metrics, so the error is not handled here.
    /// It is handled when a consumer's fetch runs into the same error.
    fn log_scan_error(&self, offset: Offset, error: &ReadError) -> ScannedLag {
        tracing::debug!(partition = %self.name(), offset, "cannot scan the unread records for metrics: {error}");
        ScannedLag::default()
    }
}

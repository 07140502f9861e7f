use raftsman_records::BATCH_HEADER_BYTES;
use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::remove_snapshot;
use crate::compaction::CleanedFiles;
use crate::error::{LogError, ReadError, StorageError};
use crate::segment::Segment;

/// The maximum number of segments that retention deletes, or compaction replaces, in one step. Each segment takes
/// several system calls, so this limits how long a step holds the log's lock and blocks reads and appends.
pub const SEGMENTS_PER_STEP: usize = 32;

/// The segments that retention removed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeletedSegments {
    pub segments: usize,
    pub bytes: u64,
    /// How many of the segments exceeded `retention.ms`. The others exceeded `retention.bytes`.
    pub expired: usize,
}

/// One segment, as returned by [`Log::spans_from`]. Its size excludes the records before the offset that was passed to
/// that method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentSpan {
    pub end: Offset,
    /// The size in bytes. It is estimated from the offset index, so it may include one index interval of earlier
    /// batches.
    pub bytes: u64,
    /// The timestamp from which retention measures the segment's age, in ms since 1970.
    pub newest_ms: i64,
    pub is_active: bool,
}

/// A segment with a future timestamp that keeps `retention.ms` from deleting itself and later segments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionHold {
    /// How far the timestamp is in the future.
    pub ahead_ms: i64,
    /// The offsets and the size of the segments that would otherwise have expired.
    pub start: Offset,
    pub end: Offset,
    pub bytes: u64,
}

impl Log {
    /// Returns the segments that have records from `offset` on, the oldest first.
    ///
    /// # Errors
    /// An I/O error.
    pub fn spans_from(&self, offset: Offset) -> Result<Vec<SegmentSpan>, ReadError> {
        self.check_online()?;
        let offset = offset.max(self.log_start_offset);
        let first = self.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
        let mut spans = Vec::new();
        for (i, segment) in self.segments.iter().enumerate().skip(first) {
            let next = self.segments.get(i + 1);
            let end = next.map_or(self.log_end_offset, |next| next.base_offset);
            if end > offset && segment.size > 0 {
                let is_whole = offset <= segment.base_offset;
                let bytes = segment.size - if is_whole { 0 } else { segment.floor_position(&self.storage, offset)? };
                spans.push(SegmentSpan {
                    end,
                    bytes,
                    newest_ms: segment.newest(&self.storage)?,
                    is_active: next.is_none(),
                });
            }
        }
        Ok(spans)
    }

    /// Removes the oldest segments that exceed `retention.ms` or `retention.bytes`, except for segments that end after
    /// `upto`, the high watermark. If the active segment is also due for removal, it is rolled first. The caller
    /// checkpoints the new log start offset. One call removes at most [`SEGMENTS_PER_STEP`] segments, so call again if
    /// that many were removed.
    ///
    /// `is_needed` gets the end offset of each segment that exceeds `retention.ms`, and can exempt it from that limit.
    ///
    /// # Errors
    /// An I/O error. After a transient error, the log start offset has moved and the next call removes the remaining
    /// files. Any other error takes the log offline.
    pub fn delete_old_segments(
        &mut self,
        upto: Offset,
        now: WallTime,
        is_needed: &dyn Fn(Offset) -> bool,
    ) -> Result<DeletedSegments, LogError> {
        self.check_online()?;
        let deleted = self.delete_due(upto, now, is_needed);
        Ok(self.take_offline_unless_transient(deleted)?)
    }

    /// Starts a new segment if the active one has records older than `segment.ms`, or if the active segment has to be
    /// copied to object storage before retention can remove it. Returns whether a segment was rolled.
    ///
    /// # Errors
    /// An I/O error. After a transient error, no segment was rolled, and retention can still delete older segments. Any
    /// other error takes the log offline.
    pub fn roll_if_due(&mut self, now: WallTime) -> Result<bool, LogError> {
        self.check_online()?;
        let config = std::sync::Arc::clone(&self.config);
        let active = self.segments.last().expect("a log always has a segment");
        let is_due = active.has_span(now.0, active.lifetime_ms(&config), now)
            || (config.is_tiered
                && active.size > 0
                && (config.retention_bytes == 0 || self.is_too_old(active, now)?));
        if !is_due {
            return Ok(false);
        }
        let rolled = self.roll(self.log_end_offset, now);
        self.take_offline_unless_transient(rolled)?;
        Ok(true)
    }

    /// Returns what a future timestamp keeps beyond `retention.ms`, if that is more than the timestamp's own segment.
    ///
    /// # Errors
    /// An I/O error.
    pub fn retention_hold(&self, now: WallTime) -> Result<Option<RetentionHold>, ReadError> {
        if self.config.retention_ms < 0 || self.config.is_tiered {
            return Ok(None);
        }
        let mut hold: Option<RetentionHold> = None;
        let mut is_holding_others = false;
        for (segment, next) in self.segments.iter().zip(self.segments.iter().skip(1)) {
            let newest = segment.newest(&self.storage)?;
            let end = next.base_offset;
            if hold.is_none() && newest > now.0 {
                let start = segment.base_offset.max(self.log_start_offset);
                hold = Some(RetentionHold { ahead_ms: newest.saturating_sub(now.0), start, end, bytes: segment.size });
                continue;
            }
            let written = if newest > now.0 { segment.modified(&self.storage)? } else { newest };
            if now.0.saturating_sub(written) <= self.config.retention_ms {
                break;
            }
            if let Some(hold) = &mut hold {
                hold.end = end;
                hold.bytes += segment.size;
                is_holding_others = true;
            }
        }
        Ok(hold.filter(|_| is_holding_others))
    }

    fn delete_due(
        &mut self,
        upto: Offset,
        now: WallTime,
        is_needed: &dyn Fn(Offset) -> bool,
    ) -> Result<DeletedSegments, StorageError> {
        self.remove_segments_below_start(now)?;
        if self.has_segments_below_start() {
            return Ok(DeletedSegments::default());
        }
        let (mut due, expired) = self.count_due(upto, now, is_needed)?;
        if due == self.segments.len() {
            match self.roll(self.log_end_offset, now) {
                // If the roll fails for lack of disk space or file descriptors, keep the active segment but delete the
                // older ones, which frees those resources.
                Err(error) if error.is_transient() => due -= 1,
                rolled => rolled?,
            }
        }
        let mut deleted = DeletedSegments::default();
        if due > 0 {
            let new_start = self.segments.get(due).map_or(self.log_end_offset, |next| next.base_offset);
            deleted.bytes = self.segments[..due].iter().map(|segment| segment.size).sum();
            deleted.segments = due;
            deleted.expired = expired.min(due);
            self.raise_log_start_offset(new_start);
            self.remove_segments_below_start(now)?;
        }
        Ok(deleted)
    }

    /// Returns how many of the oldest segments retention should remove, and how many of those exceed `retention.ms`.
    fn count_due(
        &self,
        upto: Offset,
        now: WallTime,
        is_needed: &dyn Fn(Offset) -> bool,
    ) -> Result<(usize, usize), StorageError> {
        let retention_bytes = self.config.retention_bytes;
        let mut size = self.size_in_bytes();
        let mut due = 0;
        let mut expired = 0;
        for (i, segment) in self.segments.iter().enumerate().take(SEGMENTS_PER_STEP) {
            let next_base = self.segments.get(i + 1).map_or(self.log_end_offset, |next| next.base_offset);
            let is_active = i + 1 == self.segments.len();
            if next_base > upto || (is_active && segment.size == 0) {
                break;
            }
            // A segment whose records are lost or skipped has no age of its own, so it expires with the next one.
            let next = self.segments.get(i + 1).filter(|_| segment.size <= BATCH_HEADER_BYTES as u64);
            let too_old = self.is_too_old(next.unwrap_or(segment), now)? && !is_needed(next_base);
            // Like Kafka, keep at least `retention.bytes`: a segment is removed only if the remaining segments still
            // reach that size.
            let too_much = retention_bytes >= 0 && size - segment.size >= retention_bytes as u64;
            if !too_old && !too_much {
                break;
            }
            size -= segment.size;
            due += 1;
            expired += usize::from(too_old);
        }
        Ok((due, expired))
    }

    fn is_too_old(&self, segment: &Segment, now: WallTime) -> Result<bool, StorageError> {
        if self.config.retention_ms < 0 {
            return Ok(false);
        }
        let mut newest = segment.newest(&self.storage)?;
        // If a tiered segment's newest timestamp is in the future, measure its age from the file's modification time.
        // Otherwise the segment would stay on the local disk until that future time (KAFKA-20609).
        if self.config.is_tiered && newest > now.0 {
            newest = segment.modified(&self.storage)?;
        }
        Ok(now.0.saturating_sub(newest) > self.config.retention_ms)
    }

    /// Returns whether any segment lies entirely below the log start offset. [`Log::delete_segments_below_start`]
    /// deletes such segments.
    pub fn has_segments_below_start(&self) -> bool {
        self.segments.get(1).is_some_and(|second| second.base_offset <= self.log_start_offset)
    }

    /// Deletes up to [`SEGMENTS_PER_STEP`] of the remaining segments below the log start offset.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn delete_segments_below_start(&mut self, now: WallTime) -> Result<(), LogError> {
        self.check_online()?;
        let removed = self.remove_segments_below_start(now);
        Ok(self.take_offline_unless_transient(removed)?)
    }

    /// Removes up to [`SEGMENTS_PER_STEP`] segments, except for the active one, that are completely
    /// below the log start offset. Segments that cannot be removed for lack of disk space stay for
    /// the next call.
    pub(super) fn remove_segments_below_start(&mut self, now: WallTime) -> Result<(), StorageError> {
        self.record_start()?;
        let below = self.segments[1..].partition_point(|next| next.base_offset <= self.log_start_offset);
        let count = below.min(SEGMENTS_PER_STEP);
        if count > 0 {
            self.preserve_producers_below(count)?;
        }
        let mut removed = 0;
        let outcome = (0..count).try_for_each(|i| {
            let base_offset = self.segments[i].base_offset;
            let renamed = CleanedFiles { storage: &self.storage, base_offset }.rename("", ".deleted")?;
            self.schedule_deletion(renamed.into_paths(), now);
            removed += 1;
            self.forget_snapshot(base_offset)
        });
        self.segments.drain(..removed);
        outcome
    }

    /// Removes an obsolete producer snapshot. If the disk is too full even for that, the snapshot stays. That is
    /// harmless: its content is still valid, and the file is removed when the log is next opened.
    pub(super) fn forget_snapshot(&self, offset: Offset) -> Result<(), StorageError> {
        match remove_snapshot(&self.storage, offset) {
            Err(error) if error.is_out_of_space() => {
                tracing::warn!(%error, "could not remove an obsolete producer snapshot");
                Ok(())
            }
            removed => removed,
        }
    }
}

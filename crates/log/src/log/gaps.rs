//! Decides what an offset gap between two segments means: Kafka's compaction, an unflushed write, or lost records.

use raftsman_types::Offset;

use super::partition_files::{corruption_mark_path, has_snapshot, read_snapshot};
use super::recovery::{LoadedSegments, SegmentLoader};
use crate::error::{IoContext, LogError, StorageError};

impl SegmentLoader<'_> {
    /// Returns whether the segment at `base_offset` continues the loaded segments: it must start where they end, or
    /// after a gap that compaction explains. If not, the caller removes the segment, and usually all later segments
    /// too. Returns an error if that would remove flushed data.
    pub(super) fn continues(&self, loaded: &LoadedSegments, base_offset: Offset) -> Result<bool, LogError> {
        let end = loaded.log_end_offset;
        if base_offset < end.min(self.flushed_end) || self.lacks_end(loaded, base_offset)? {
            return Err(self.corruption(loaded, format!("the next segment starts at offset {base_offset} instead")));
        }
        Ok(base_offset == end || (base_offset > end && self.gap_is_from_compaction(loaded, base_offset)?))
    }

    /// Returns whether flushed batches are missing between the loaded segments and the one at `base_offset`.
    pub(super) fn lacks_end(&self, loaded: &LoadedSegments, base_offset: Offset) -> Result<bool, StorageError> {
        let end = loaded.log_end_offset;
        Ok(end < base_offset
            && (self.ends_with_placeholder(loaded)?
                || (end < self.flushed_end && !self.gap_is_from_compaction(loaded, base_offset)?)))
    }

    /// Returns whether the newest loaded segment is an empty file that takes the place of lost segments.
    fn ends_with_placeholder(&self, loaded: &LoadedSegments) -> Result<bool, StorageError> {
        let Some(empty) = loaded.segments.last().filter(|last| last.size == 0) else { return Ok(false) };
        let mark = corruption_mark_path(self.storage, empty.base_offset);
        self.storage.fs.exists(&mark).context("check", &mark)
    }

    /// Returns whether compaction, rather than data loss, may explain the offset gap between the newest loaded segment
    /// and the segment at `base_offset`. Only Kafka's compaction leaves gaps between segments, so Kafka must have
    /// written this part of the log. A producer snapshot that lacks Raftsman's trailer (`seal`) shows that it did.
    fn gap_is_from_compaction(&self, loaded: &LoadedSegments, base_offset: Offset) -> Result<bool, StorageError> {
        if let Some(snapshot) = read_snapshot(self.storage, base_offset)? {
            return Ok(snapshot.seal.is_none());
        }
        if !self.allows_gaps {
            return Ok(false);
        }
        // The snapshot exists but is unreadable. Above the recovery point, that suggests a power failure. Assume that
        // the same failure lost the end of the previous segment, so the gap is not from compaction.
        if base_offset > self.recovery_point && has_snapshot(self.storage, base_offset)? {
            return Ok(false);
        }
        match loaded.segments.last() {
            // An empty segment before the gap may be one that Kafka's cleaner emptied and kept. But it may also be a
            // segment of Raftsman's that lost its records in a crash. So blame compaction only after a clean shutdown.
            Some(last) if last.size == 0 => Ok(self.clean_shutdown),
            Some(last) => last.shows_compaction(self.storage),
            None => Ok(false),
        }
    }
}

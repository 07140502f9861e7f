//! Handles a segment that does not begin where the previous one ends.

use raftsman_types::Offset;

use super::inspection::read_gap;
use super::recovery::{LoadedSegments, SegmentLoader};
use crate::error::LogError;
use crate::verdict::{BatchesEnd, Rebuild, Verdict, judge};

impl SegmentLoader<'_> {
    /// Returns whether the segment at `base_offset` continues the loaded segments. If not, the caller removes the
    /// segment, and usually all later segments too. If flushed batches are missing before it, marks the previous segment
    /// for a repair or returns an error.
    pub(super) fn join(&self, loaded: &mut LoadedSegments, base_offset: Offset) -> Result<bool, LogError> {
        let end = loaded.log_end_offset;
        let Some(previous) = loaded.segments.last_mut().filter(|_| base_offset != end) else { return Ok(true) };
        let continues = if base_offset < end {
            (base_offset >= self.flushed_end).then_some(false)
        } else {
            let gap = read_gap(self.storage, previous, base_offset, self.clean_shutdown)?;
            match judge(self.evidence, Some(BatchesEnd { offset: end, gap: Some(gap) })) {
                Verdict::Repair(_) if self.keeping.corrupt_segments => {
                    previous.is_incomplete = true;
                    loaded.log_end_offset = base_offset;
                    Some(true)
                }
                Verdict::Repair(_) | Verdict::Stale(_) => None,
                Verdict::Rebuild(Rebuild::Tail | Rebuild::Log) => Some(false),
                Verdict::Rebuild(Rebuild::Files(_)) | Verdict::Intact => {
                    previous.is_before_gap = true;
                    Some(true)
                }
            }
        };
        continues
            .ok_or_else(|| self.corruption(loaded, format!("the next segment starts at offset {base_offset} instead")))
    }
}

//! Tracks which gaps in a log may hide an expired tombstone or transaction marker.
//!
//! A *gap* is an offset without a record. Most gaps are harmless to a follower that has not reached them yet, because a
//! later record replaces what was removed. Nothing replaces an expired tombstone or marker.
//!
//! A gap counts as harmless only if this process has made it. Nothing about gaps is stored, so no missing or stale file
//! can make one look harmless. That includes the gaps that a log received from its leader.

use std::ops::Range;

use raftsman_records::BatchHeader;
use raftsman_types::Offset;

/// The offsets within which all gaps are known to be harmless.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct HarmlessGaps {
    start: Offset,
    /// Compaction has examined the batches below this offset.
    end: Offset,
}

impl HarmlessGaps {
    /// Records that compaction examines a batch, which it has not changed yet. Batches must come in order, from the log
    /// start on.
    pub(crate) fn examine(&mut self, header: &BatchHeader) {
        if header.next_offset() > self.end {
            if let Some(gap) = gap_of(self.end, header) {
                self.exclude_below(gap.end);
            }
            self.end = header.next_offset();
        }
    }

    /// Records that a tombstone or marker below `offset` may have expired.
    pub(crate) fn exclude_below(&mut self, offset: Offset) {
        self.start = self.start.max(offset);
        self.end = self.end.max(offset);
    }

    pub(crate) fn truncate(&mut self, end: Offset) {
        self.start = self.start.min(end);
        self.end = self.end.min(end);
    }

    /// See [`Log::may_lack_deletions`](crate::Log::may_lack_deletions).
    pub(crate) fn may_lack_deletions(self, from: Offset, mut batches: &[u8], epoch_start: Offset) -> bool {
        let is_unknown =
            |gap: Range<Offset>| gap.start < self.start || gap.start.max(self.end) < gap.end.min(epoch_start);
        let mut expected = from;
        while let Ok(header) = BatchHeader::parse(batches) {
            if gap_of(expected, &header).is_some_and(is_unknown) {
                return true;
            }
            expected = header.next_offset();
            batches = batches.get(header.size_in_bytes()..).unwrap_or_default();
        }
        false
    }
}

/// Returns a range that covers all gaps from offset `expected` to the end of a batch, if there are any.
pub(crate) fn gap_of(expected: Offset, header: &BatchHeader) -> Option<Range<Offset>> {
    let is_whole = i64::from(header.record_count) == header.next_offset() - header.base_offset;
    let end = if is_whole { header.base_offset } else { header.next_offset() };
    (expected < end).then_some(expected..end)
}

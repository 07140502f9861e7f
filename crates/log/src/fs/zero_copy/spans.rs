use std::ops::Range;

use raftsman_records::BatchHeader;
use raftsman_types::Offset;

/// The maximum size of a span, which is a run of consecutive verified batches. Zero-copy reads serve only whole spans.
/// If a fetch ends in the middle of a span, the batches from that span are copied instead.
const MAX_SPAN_BYTES: u32 = 128 << 10;

/// The byte ranges (spans) of a segment file whose batches this process has written or verified, ordered by position.
/// Spans end at batch boundaries, so a read can find such a boundary without reading batch headers.
#[derive(Debug, Default)]
pub(super) struct VerifiedSpans(Vec<Span>);

#[derive(Debug)]
struct Span {
    start: u32,
    end: u32,
    next_offset: Offset,
    /// When the span's first batch was verified, in seconds since the `Tracker` was created.
    verified_at: u32,
}

impl VerifiedSpans {
    pub(super) fn has_at_least(&self, bytes: usize) -> bool {
        let mut total = 0;
        self.0.iter().any(|span| {
            total += (span.end - span.start) as usize;
            total >= bytes
        })
    }

    /// Marks `batches`, which are stored at `position`, as verified. Batches without records are left out, because a
    /// fetch response must not include them.
    pub(super) fn add(&mut self, mut position: u64, mut batches: &[u8], now: u32) {
        while let Ok(header) = BatchHeader::parse(batches)
            && let Some(rest) = batches.get(header.size_in_bytes()..)
            && let Ok(end) = u32::try_from(position + header.size_in_bytes() as u64)
        {
            if header.record_count > 0 {
                self.insert(Span { start: position as u32, end, next_offset: header.next_offset(), verified_at: now });
            }
            position = end.into();
            batches = rest;
        }
    }

    fn insert(&mut self, batch: Span) {
        let index = self.count_before(batch.start.into());
        if self.0.get(index).is_some_and(|next| next.start < batch.end) {
            return;
        }
        match self.0[..index].last_mut() {
            Some(previous) if previous.end == batch.start && batch.end - previous.start <= MAX_SPAN_BYTES => {
                previous.end = batch.end;
                previous.next_offset = batch.next_offset;
            }
            _ => self.0.insert(index, batch),
        }
    }

    /// Finds how far the batches from the file position `range.start` on are verified without a gap. Returns the file
    /// position and the next offset at that point. Stops before a span that extends beyond `range` or the offset
    /// `upto`.
    pub(super) fn end_within(&self, range: Range<u64>, upto: Offset) -> Option<(u64, Offset)> {
        let mut found = None;
        let mut position = range.start;
        for span in &self.0[self.count_before(position)..] {
            if u64::from(span.start) > position || u64::from(span.end) > range.end || span.next_offset > upto {
                break;
            }
            position = span.end.into();
            found = Some((position, span.next_offset));
        }
        found
    }

    /// Removes the spans that have any byte in `range`.
    pub(super) fn remove(&mut self, range: Range<u64>) {
        let first = self.count_before(range.start);
        let count = self.0[first..].partition_point(|span| u64::from(span.start) < range.end);
        self.0.drain(first..first + count);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn remove_older_than(&mut self, time: u32) {
        self.0.retain(|span| span.verified_at >= time);
        self.0.shrink_to(2 * self.0.len());
    }

    fn count_before(&self, position: u64) -> usize {
        self.0.partition_point(|span| u64::from(span.end) <= position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_ends_at_its_limits_at_a_gap_and_at_expired_spans() {
        let mut spans = VerifiedSpans::default();
        // Two batches fit into a span. Batch 5 is missing, and batch 1 is verified twice.
        for i in [6, 0, 1, 2, 3, 4, 1] {
            spans.insert(Span {
                start: i * 50_000,
                end: (i + 1) * 50_000,
                next_offset: (i + 1).into(),
                verified_at: i,
            });
        }
        assert_eq!(spans.0.len(), 4);
        assert_eq!(spans.end_within(50_000..u64::MAX, 9), Some((250_000, 5)));
        assert_eq!(spans.end_within(0..199_999, 9), Some((100_000, 2)));
        assert_eq!(spans.end_within(0..u64::MAX, 4), Some((200_000, 4)));
        assert_eq!(spans.end_within(250_000..u64::MAX, 9), None);
        spans.remove_older_than(1);
        spans.remove(249_999..300_000);
        assert_eq!(spans.end_within(300_000..u64::MAX, 9), Some((350_000, 7)));
        assert_eq!(spans.end_within(50_000..u64::MAX, 9), None);
        assert_eq!(spans.end_within(100_000..u64::MAX, 9), Some((200_000, 4)));
    }
}

//! Verifies the batches of a segment that may have a torn write, and rebuilds its indexes.

use raftsman_records::BatchError;
use raftsman_types::{LeaderEpoch, Offset};

use super::epoch_comparison::EpochComparison;
use super::recovery::{LoadedSegments, SegmentLoader};
use crate::error::StorageError;
use crate::scanner::{CheckDepth, KnownBounds, WalkEnd};
use crate::segment::Segment;

/// Recovery reports its progress each time it has checked this many bytes.
const PROGRESS_BYTES: u64 = 1 << 20;

/// The result of reading a segment batch by batch.
pub(super) struct SegmentScan {
    pub segment: Segment,
    /// The position of the first scanned batch.
    pub start: u64,
    pub end: WalkEnd,
    /// The position after the last batch that was added to the indexes. A later batch can show that it is corrupt.
    indexed_end: u64,
    pub next_offset: Offset,
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The comparison of batch epochs with `leader-epoch-checkpoint`, for this and all earlier scanned segments.
    pub epoch_comparison: EpochComparison,
    pub is_transactional: bool,
    pub has_producers: bool,
}

impl SegmentLoader<'_> {
    /// Scans a segment from its recovery snapshot, or else from its start.
    pub(super) fn scan(
        &self,
        loaded: &LoadedSegments,
        base_offset: Offset,
        length: u64,
        next_base: Option<Offset>,
    ) -> Result<SegmentScan, StorageError> {
        let next_epoch = next_base.map(|next| Segment::first_epoch(self.storage, next)).transpose()?.flatten();
        let known = KnownBounds { next_epoch, ..self.known_bounds(loaded, base_offset, next_base)? };
        if let Some(scan) = self.scan_after_snapshot(loaded, base_offset, length, known)? {
            return Ok(scan);
        }
        let mut upto = length;
        let mut first_problem = None;
        // If a later batch reveals that an indexed batch is corrupt, repeat the scan up to that batch.
        loop {
            let mut scan =
                self.scan_from(loaded, Segment::unread(self.storage, base_offset, upto, self.now), 0, known)?;
            scan.end.problem = first_problem.or(scan.end.problem);
            if scan.indexed_end <= scan.end.position {
                return Ok(scan);
            }
            upto = scan.end.position;
            first_problem = scan.end.problem;
        }
    }

    /// Returns `None` if the recovery snapshot does not apply, or if the scan finds anything but a torn write after it.
    /// Whether an offset or a leader epoch is corrupt depends on all batches of the segment.
    fn scan_after_snapshot(
        &self,
        loaded: &LoadedSegments,
        base_offset: Offset,
        length: u64,
        known: KnownBounds<'_>,
    ) -> Result<Option<SegmentScan>, StorageError> {
        // A flushed segment is scanned only if it is known to be corrupt.
        let is_flushed = self.is_flushed(known.end_is_certain.then_some(known.end));
        let is_first = !self.clean_shutdown && !is_flushed && loaded.scanned_from.is_none();
        let Some(snapshot) = self.snapshot.filter(|it| is_first && it.prefix.base_offset == base_offset) else {
            return Ok(None);
        };
        let prefix = &snapshot.prefix;
        let Some(segment) = Segment::resume(self.storage, prefix, snapshot.seal, length, self.now)? else {
            return Ok(None);
        };
        let scan =
            self.scan_from(loaded, segment, prefix.tail_position, KnownBounds { first_offset: None, ..known })?;
        let is_in_order = !matches!(scan.end.problem, Some(BatchError::Inconsistent { .. }))
            && scan.indexed_end == scan.end.position
            && scan.epoch_comparison.corrupt().is_none();
        Ok((is_in_order && scan.end.position >= prefix.size).then_some(scan))
    }

    /// Adds the batches from position `start` on to the indexes of `segment`.
    fn scan_from(
        &self,
        loaded: &LoadedSegments,
        mut segment: Segment,
        start: u64,
        known: KnownBounds<'_>,
    ) -> Result<SegmentScan, StorageError> {
        let (base_offset, interval) = (segment.base_offset, self.config.index_interval_bytes);
        let mut epochs: Vec<(LeaderEpoch, Offset)> = Vec::new();
        let mut epoch_comparison = loaded.epoch_comparison.clone();
        let mut is_transactional = false;
        let mut has_producers = false;
        let mut passed = start;
        let mut reported = start;
        let mut expected = base_offset;
        let (end, next_offset) =
            segment.walk_from(self.storage, start, known, CheckDepth::Crc, interval, |header| {
                let epoch = header.partition_leader_epoch;
                is_transactional |= header.is_transactional();
                has_producers |= header.has_producer_id();
                if let Some(stored) = self.epochs {
                    epoch_comparison.note(stored, header, || (Segment::log_path(self.storage, base_offset), passed));
                }
                passed += header.size_in_bytes() as u64;
                if passed - reported >= PROGRESS_BYTES {
                    (self.checked)(passed - std::mem::replace(&mut reported, passed));
                }
                if epochs.last().is_none_or(|(last, _)| *last != epoch) {
                    // A new leader epoch begins. Record it as starting where the previous batch ended, not at this batch,
                    // because compaction may have removed the epoch's first batches.
                    epochs.push((epoch, if epochs.is_empty() { header.base_offset } else { expected }));
                }
                expected = header.next_offset();
            })?;
        (self.checked)(passed - reported);
        let indexed_end = passed;
        Ok(SegmentScan {
            segment,
            start,
            end,
            indexed_end,
            next_offset,
            epochs,
            epoch_comparison,
            is_transactional,
            has_producers,
        })
    }
}

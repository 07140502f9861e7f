//! The state of one segment's repair: which offsets are intact, fetched, or still missing.

use std::ops::{ControlFlow, Range};
use std::path::PathBuf;

use bytes::{Bytes, BytesMut};
use raftsman_records::{patch_base_offset_and_epoch, split_batches};
use raftsman_types::{LeaderEpoch, Offset};

use super::{KnownTransactions, SegmentBytes, salvage};
use crate::atomic_file::{TEMPORARY_SUFFIX, remove_if_exists};
use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode};
use crate::log::corruption_mark_path;
use crate::segment::Segment;
use crate::storage::LogStorage;

const RELABEL_BYTES: usize = 4 << 20;

/// The batches that another replica has within `offsets`, fetched to repair this replica. Some offsets may have no
/// record, because of compaction or because an earlier repair skipped them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiedRange {
    pub offsets: Range<Offset>,
    pub batches: Bytes,
}

/// A snapshot of the segment's and the log's state, taken when the repair began.
#[derive(Debug)]
pub(crate) struct RepairTarget {
    pub(crate) storage: LogStorage,
    pub(crate) offsets: Range<Offset>,
    pub(crate) size: u64,
    pub(crate) generation: u64,
    pub(crate) log_start_offset: Offset,
    pub(crate) is_compacted: bool,
    pub(crate) is_incomplete: bool,
    /// Whether the log is known to skip offsets between this segment's last batch and the next segment. If so, the
    /// repair does not treat those offsets as lost data.
    pub(crate) is_before_gap: bool,
    /// The size at which fetched batches continue in a new segment.
    pub(crate) max_segment_bytes: u64,
    pub(crate) index_interval_bytes: u64,
    pub(crate) epochs: EpochCache,
    pub(crate) transactions: KnownTransactions,
}

#[derive(Debug, Clone)]
pub(super) enum Content {
    /// The batches are intact, at this byte range of the old segment file.
    Intact(Range<u64>),
    /// The batches were fetched, and are at this byte range of the temporary spool file.
    Fetched(Range<u64>),
    Missing,
}

#[derive(Debug, Clone)]
pub(super) struct Part {
    pub(super) offsets: Range<Offset>,
    pub(super) content: Content,
}

impl Part {
    pub(super) fn size(&self) -> u64 {
        match &self.content {
            Content::Intact(bytes) | Content::Fetched(bytes) => bytes.end - bytes.start,
            Content::Missing => 0,
        }
    }
}

/// The repair of one sealed segment. First call [`scan`](Self::scan). Then call [`fill`](Self::fill) until
/// [`missing`](Self::missing) is empty. Finally, call [`write`](Self::write) and `Log::swap_repaired`. Only that last
/// call changes the log.
#[derive(Debug)]
pub struct SegmentRepair {
    pub(crate) target: RepairTarget,
    pub(super) parts: Vec<Part>,
    /// The byte ranges of the corrupt segment file that hold no valid batches.
    pub(super) corrupt: Vec<Range<u64>>,
    spooled: u64,
    has_read_errors: bool,
    /// Whether the fetched batches have a record for each offset that they replace.
    has_all_records: bool,
}

impl SegmentRepair {
    pub(crate) fn new(target: RepairTarget) -> SegmentRepair {
        SegmentRepair {
            target,
            parts: Vec::new(),
            corrupt: Vec::new(),
            spooled: 0,
            has_read_errors: false,
            has_all_records: true,
        }
    }

    pub fn base_offset(&self) -> Offset {
        self.target.offsets.start
    }

    /// Returns the size of the repaired segment so far: the total size of the intact and the fetched batches.
    pub fn size(&self) -> u64 {
        self.parts.iter().map(Part::size).sum()
    }

    /// Returns whether the scan has met unreadable blocks. Another scan may then find more intact batches.
    pub fn has_read_errors(&self) -> bool {
        self.has_read_errors
    }

    /// Reads the whole segment. Returns whether it needs a repair.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn scan(&mut self) -> Result<bool, StorageError> {
        let target = &self.target;
        let path = self.path("");
        let mut parts = Vec::<Part>::new();
        let mut corrupt = Vec::new();
        let mut expected = target.offsets.start;
        let mut valid_end = 0;
        let mut length = 0;
        let file = SegmentBytes::open(&*target.storage.fs, &path, target.offsets.clone(), Some(&target.epochs))?;
        if let Some(file) = file {
            length = file.length;
            file.file.bypass_cache();
            file.visit_valid(|position, header, bytes| {
                if position > valid_end {
                    corrupt.push(valid_end..position);
                    parts.push(Part { offsets: expected..header.base_offset, content: Content::Missing });
                }
                expected = header.next_offset();
                valid_end = position + bytes.len() as u64;
                match parts.last_mut() {
                    Some(Part { offsets, content: Content::Intact(run) }) => {
                        offsets.end = expected;
                        run.end = valid_end;
                    }
                    _ => parts.push(Part {
                        offsets: header.base_offset..expected,
                        content: Content::Intact(position..valid_end),
                    }),
                }
                ControlFlow::Continue(())
            })?;
            self.has_read_errors = file.check_readable_from(0).is_err();
        }
        corrupt.extend(Some(valid_end..length).filter(|rest| !rest.is_empty()));
        if !target.is_before_gap || valid_end < length.max(target.size) {
            parts.push(Part { offsets: expected..target.offsets.end, content: Content::Missing });
        }
        self.parts = parts;
        self.corrupt = corrupt;
        self.drop_settled();
        let is_corrupt = self.target.is_incomplete || self.size() != self.target.size || !self.missing().is_empty();
        self.mark(is_corrupt);
        Ok(is_corrupt)
    }

    /// Creates an empty marker file if `is_corrupt` is set, and otherwise removes it. The marker lets the next startup
    /// know that the segment is corrupt, so that the segment is reported for repair again.
    pub(crate) fn mark(&self, is_corrupt: bool) {
        let storage = &self.target.storage;
        let path = corruption_mark_path(storage, self.base_offset());
        let marked = match is_corrupt {
            true => {
                storage.fs.open(&path, OpenMode::Create).context("create", &path).and_then(|_| storage.sync_directory())
            }
            false => remove_if_exists(&*storage.fs, &path),
        };
        if let Err(error) = marked {
            tracing::warn!(%error, "cannot record whether a segment is corrupt");
        }
    }

    /// Returns the offset ranges that still have to be fetched from another copy of the log, in ascending order.
    pub fn missing(&self) -> Vec<Range<Offset>> {
        let missing = self.parts.iter().filter(|part| matches!(part.content, Content::Missing));
        missing.map(|part| part.offsets.start.max(self.target.log_start_offset)..part.offsets.end).collect()
    }

    /// Removes the missing parts whose offset range is empty or entirely below the log start offset.
    pub(crate) fn drop_settled(&mut self) {
        let start = self.target.log_start_offset;
        let is_settled = |offsets: &Range<Offset>| offsets.end <= offsets.start.max(start);
        self.parts.retain(|part| !matches!(part.content, Content::Missing) || !is_settled(&part.offsets));
    }

    /// Stores fetched batches as the replacement for missing offsets. Returns false, and changes nothing, unless they
    /// have valid checksums, lie within one missing range, and have this log's leader epochs. The epochs prove that
    /// these are the same records, because an offset and its leader epoch identify a record.
    ///
    /// # Errors
    /// Fails on an I/O error. The call can be retried.
    pub fn fill(&mut self, copy: &CopiedRange) -> Result<bool, StorageError> {
        let CopiedRange { offsets, batches } = copy;
        let contains = |part: &Part| {
            matches!(part.content, Content::Missing)
                && part.offsets.start <= offsets.start
                && offsets.end <= part.offsets.end
        };
        let Some(index) = self.parts.iter().position(contains).filter(|_| !offsets.is_empty()) else {
            return Ok(false);
        };
        let Some((end, records)) = self.verify(copy) else { return Ok(false) };
        let path = self.spool_path();
        let bytes = self.spooled..self.spooled + batches.len() as u64;
        let spool = self.target.storage.fs.open(&path, OpenMode::Create).context("create", &path)?;
        spool.write_all_at(batches, bytes.start).context("write", &path)?;
        self.spooled = bytes.end;
        self.has_all_records &= records == offsets.end - offsets.start;
        let gap = self.parts[index].offsets.clone();
        let missing = |offsets| Some(Part { offsets, content: Content::Missing });
        let fetched = Part { offsets: offsets.start..end, content: Content::Fetched(bytes) };
        let fetched = (!batches.is_empty()).then_some(fetched);
        let parts = [missing(gap.start..offsets.start), fetched, missing(offsets.end..gap.end)];
        self.parts.splice(index..=index, parts.into_iter().flatten());
        self.drop_settled();
        Ok(true)
    }

    /// Returns the offset after the last batch and the number of records, if all batches are valid.
    fn verify(&self, copy: &CopiedRange) -> Option<(Offset, i64)> {
        let mut expected = copy.offsets.start;
        let mut records = 0;
        for batch in split_batches(copy.batches.clone(), false) {
            let batch = batch.ok()?;
            let header = batch.header();
            let is_valid = header.has_sane_offsets()
                && batch.crc_is_valid()
                && header.base_offset >= expected
                && header.next_offset() <= copy.offsets.end
                && self.target.epochs.epoch_of(header.last_offset()) == Some(header.partition_leader_epoch);
            if !is_valid {
                return None;
            }
            expected = header.next_offset();
            records += i64::from(header.record_count);
        }
        Some((expected, records))
    }

    /// Returns whether the batches fetched from another replica are known to equal the batches that this log lost. The
    /// two can differ because replicas compact independently. The other replica may have removed a tombstone that this
    /// log still needs, or kept a record whose tombstone this log has removed.
    pub fn restores_original(&self) -> bool {
        let target = &self.target;
        // The file of an incomplete segment may have lost its end, so an equal size does not prove that nothing is lacking.
        !target.is_compacted || (self.size() == target.size && (self.has_all_records || !target.is_incomplete))
    }

    /// Fills missing ranges with local batches whose only defect is a wrong leader epoch, and corrects that
    /// epoch. Call it only if no other copy of the log has these batches.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn relabel(&mut self) -> Result<(), StorageError> {
        let storage = self.target.storage.clone();
        for mut wanted in self.missing() {
            while let Some(copy) = salvage(&*storage.fs, &storage.directory, wanted.clone(), RELABEL_BYTES)? {
                wanted.start = copy.offsets.end;
                let batches = split_batches(copy.batches, false).flatten();
                let batches = batches.flat_map(|batch| {
                    self.with_offset_and_epoch(batch.bytes(), batch.base_offset(), batch.last_offset())
                });
                self.fill(&CopiedRange { offsets: copy.offsets, batches: batches.collect() })?;
            }
        }
        Ok(())
    }

    /// Returns a copy of `batch` with `base_offset` and with the leader epoch that the log has for `last_offset`.
    pub(super) fn with_offset_and_epoch(&self, batch: &[u8], base_offset: Offset, last_offset: Offset) -> BytesMut {
        let mut batch = BytesMut::from(batch);
        let epoch = self.target.epochs.epoch_of(last_offset).unwrap_or(LeaderEpoch::NONE);
        patch_base_offset_and_epoch(&mut batch, base_offset, epoch);
        batch
    }

    pub(super) fn path(&self, suffix: &str) -> PathBuf {
        let mut path = Segment::log_path(&self.target.storage, self.base_offset()).into_os_string();
        path.push(suffix);
        path.into()
    }

    /// Returns the path of the temporary file for fetched batches. If a crash leaves the file, opening the
    /// log removes it.
    pub(super) fn spool_path(&self) -> PathBuf {
        self.path(&TEMPORARY_SUFFIX.repeat(2))
    }
}

impl Drop for SegmentRepair {
    fn drop(&mut self) {
        if let Err(error) = remove_if_exists(&*self.target.storage.fs, &self.spool_path()) {
            tracing::warn!(%error, "could not remove a temporary file of a repair");
        }
    }
}

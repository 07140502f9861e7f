//! Scrubbing: reads one segment from the disk, without the log's lock, and checks its batches and
//! sparse indexes. It changes nothing.

use std::iter::Peekable;
use std::ops::{ControlFlow, Range};
use std::path::PathBuf;
use std::vec;

use raftsman_records::{BatchError, BatchHeader, NO_TIMESTAMP, RecordBatch};
use raftsman_types::Offset;

use super::Log;
use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::fs::File;
use crate::index::{OffsetEntry, TimeEntry};
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::ScrubbedFiles;

const BLOCK_BYTES: usize = 64 << 10;
/// A length field above this size may be corrupt, and allocating that much could exhaust memory. Such a batch is read
/// only if a valid batch header, or the end of the file, lies where the length says that the batch ends.
const TRUSTED_BATCH_BYTES: usize = 16 << 20;

/// A corruption check of one segment, which runs without the log's lock. Discard its result if the log was truncated or
/// the segment replaced after [`Log::begin_scrub`].
#[derive(Debug)]
pub struct SegmentScrub {
    /// The offsets from the segment's base offset to that of the next segment, or to the log end offset.
    pub offsets: Range<Offset>,
    pub is_active: bool,
    size: u64,
    path: PathBuf,
    files: ScrubbedFiles,
    epochs: EpochCache,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScrubVerdict {
    Intact,
    /// The `visit` callback stopped the scrub early.
    Stopped,
    /// The batches are intact, but this index is missing or contradicts them.
    WrongIndex(PathBuf),
    /// The segment is missing, truncated, unreadable or has an invalid batch. The string describes the problem.
    Corrupt(String),
}

impl Log {
    /// Prepares a scrub of the segment that contains `offset`, or of the first segment if `offset` is below it.
    ///
    /// # Errors
    /// The log is offline, or a file exists but cannot be opened.
    pub fn begin_scrub(&self, offset: Offset) -> Result<SegmentScrub, StorageError> {
        self.check_online()?;
        let i = self.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
        let segment = &self.segments[i];
        let next = self.segments.get(i + 1);
        Ok(SegmentScrub {
            offsets: segment.base_offset..next.map_or(self.log_end_offset, |next| next.base_offset),
            is_active: next.is_none(),
            size: segment.size,
            path: segment.path(&self.storage),
            files: segment.open_for_scrub(&self.storage)?,
            epochs: self.epochs.clone(),
        })
    }
}

impl SegmentScrub {
    /// Reads the whole segment, and calls `visit` for each batch with a valid checksum.
    ///
    /// # Errors
    /// An I/O error other than an unreadable block.
    pub fn run(&self, visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>) -> Result<ScrubVerdict, StorageError> {
        let base_offset = self.offsets.start;
        let path = self.path.display();
        let Some(file) = &self.files.batches else { return Ok(ScrubVerdict::Corrupt(format!("{path} is missing"))) };
        let mut offset_index = OffsetIndexCheck::new(self.files.offset_index.entries());
        let mut time_index = TimeIndexCheck::new(self.files.time_index.entries());
        let mut scanner = BatchScanner::new(file, &self.path, 0, self.size, BLOCK_BYTES);
        let mut expected = base_offset;
        loop {
            let position = scanner.position();
            let scanned = match self.read_batch(file, &mut scanner, expected) {
                Err(error) if error.is_unreadable() => return Ok(ScrubVerdict::Corrupt(error.to_string())),
                scanned => scanned?,
            };
            let header = match scanned {
                Scanned::Batch(header) => header,
                Scanned::End => break,
                Scanned::Bad(problem) => {
                    let cause = format!("{path} has no valid batch at position {position}: {problem}");
                    return Ok(ScrubVerdict::Corrupt(cause));
                }
            };
            expected = header.next_offset();
            offset_index.check(position, header.last_offset() - base_offset);
            time_index.check(&header, base_offset);
            if visit(&header).is_break() {
                return Ok(ScrubVerdict::Stopped);
            }
            scanner.skip(&header);
        }
        Ok(match (offset_index.is_valid(), time_index.is_valid()) {
            (false, _) => ScrubVerdict::WrongIndex(self.files.offset_index.path.clone()),
            (_, false) => ScrubVerdict::WrongIndex(self.files.time_index.path.clone()),
            _ => ScrubVerdict::Intact,
        })
    }

    /// Checks the batch at the scanner's position. The batch's base offset must be at least `expected`.
    fn read_batch(
        &self,
        file: &dyn File,
        scanner: &mut BatchScanner<'_>,
        expected: Offset,
    ) -> Result<Scanned<BatchHeader>, StorageError> {
        let header = match scanner.header()? {
            Scanned::Batch(header) => header,
            other => return Ok(other),
        };
        let wrong = |what| Ok(Scanned::Bad(BatchError::Inconsistent { base_offset: header.base_offset, what }));
        if header.size_in_bytes() > TRUSTED_BATCH_BYTES {
            let next = scanner.position() + header.size_in_bytes() as u64;
            if let Scanned::Bad(_) = BatchScanner::new(file, &self.path, next, self.size, 0).header()? {
                return wrong("no batch begins where it ends");
            }
        }
        if let Err(problem) = RecordBatch::parse(scanner.batch(&header)?).and_then(|batch| batch.check_crc()) {
            return Ok(Scanned::Bad(problem));
        }
        if header.base_offset < expected || header.next_offset() > self.offsets.end {
            return wrong("its offset does not match its position");
        }
        if self.epochs.epoch_of(header.last_offset()).is_some_and(|epoch| epoch != header.partition_leader_epoch) {
            return wrong("its leader epoch is not the one that leader-epoch-checkpoint has there");
        }
        Ok(Scanned::Batch(header))
    }
}

/// Validates an offset index. Each entry must have the last offset of a batch, and the position of that
/// batch or of an earlier one.
struct OffsetIndexCheck {
    entries: Peekable<vec::IntoIter<OffsetEntry>>,
    has_position: bool,
    is_wrong: bool,
}

impl OffsetIndexCheck {
    fn new(entries: Option<Vec<OffsetEntry>>) -> OffsetIndexCheck {
        let is_wrong = entries.is_none();
        OffsetIndexCheck { entries: entries.unwrap_or_default().into_iter().peekable(), has_position: false, is_wrong }
    }

    fn check(&mut self, position: u64, relative_last: i64) {
        self.has_position |= self.entries.peek().is_some_and(|entry| u64::from(entry.position) == position);
        if let Some(entry) = self.entries.next_if(|entry| i64::from(entry.relative_offset) <= relative_last) {
            self.is_wrong |=
                !std::mem::take(&mut self.has_position) || i64::from(entry.relative_offset) != relative_last;
        }
    }

    fn is_valid(&self) -> bool {
        !self.is_wrong && self.entries.len() == 0
    }
}

/// Validates a time index against the batches. Each entry must point into a batch and carry that batch's
/// `max_timestamp`, and no earlier batch may have a larger timestamp.
struct TimeIndexCheck {
    entries: Peekable<vec::IntoIter<TimeEntry>>,
    largest: i64,
    is_wrong: bool,
}

impl TimeIndexCheck {
    fn new(entries: Option<Vec<TimeEntry>>) -> TimeIndexCheck {
        let is_wrong = entries.is_none();
        TimeIndexCheck { entries: entries.unwrap_or_default().into_iter().peekable(), largest: NO_TIMESTAMP, is_wrong }
    }

    fn check(&mut self, header: &BatchHeader, base_offset: Offset) {
        let offset = |entry: &TimeEntry| base_offset + i64::from(entry.relative_offset);
        if let Some(entry) = self.entries.next_if(|entry| offset(entry) <= header.last_offset()) {
            self.is_wrong |= offset(&entry) < header.base_offset
                || entry.timestamp != header.max_timestamp
                || entry.timestamp < self.largest;
        }
        if header.record_count > 0 {
            self.largest = self.largest.max(header.max_timestamp);
        }
    }

    fn is_valid(&self) -> bool {
        !self.is_wrong && self.entries.len() == 0
    }
}

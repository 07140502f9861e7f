//! Finds the valid batches in a segment file, including those after corrupt bytes.

use std::io::ErrorKind;
use std::ops::{ControlFlow, Range};
use std::path::Path;

use bytes::Bytes;
use raftsman_records::{
    BATCH_HEADER_BYTES, BATCH_PREFIX_BYTES, BatchHeader, MAGIC_V2, RecordBatch, find_checksummed_length,
};
use raftsman_types::Offset;

use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, MaskedFile, OpenMode, read_full_at};
use crate::scanner::{BatchScanner, Scanned};

const BLOCK_BYTES: usize = 256 * 1024;
/// The maximum number of bytes read into memory to examine a corrupt batch, whose length field cannot be trusted.
const MAX_EXAMINED_BYTES: u64 = 128 << 20;
const LENGTH_FIELD: Range<usize> = 8..BATCH_PREFIX_BYTES;
const MAGIC_POSITION: usize = 16;
pub(super) const CRC_POSITION: usize = 17;

/// The file of a segment, which may be corrupt. Unreadable blocks appear as corrupt bytes.
pub(crate) struct SegmentBytes<'a> {
    pub(crate) file: MaskedFile,
    pub(crate) length: u64,
    /// The first offset that may not have been flushed. From here on, a crash can leave stale disk blocks that look
    /// like batches. In this part of the file, a batch that follows corrupt bytes is therefore accepted only if its
    /// base offset continues the offsets of the corrupt batches.
    pub(crate) unflushed_from: Offset,
    path: &'a Path,
    /// The segment's offset range. It ends at `Offset::MAX` if the end offset is unknown.
    offsets: Range<Offset>,
    epochs: Option<&'a EpochCache>,
}

impl<'a> SegmentBytes<'a> {
    /// Opens a segment file for scanning. Returns `None` if the file does not exist.
    pub(crate) fn open(
        fs: &dyn FileSystem,
        path: &'a Path,
        offsets: Range<Offset>,
        epochs: Option<&'a EpochCache>,
    ) -> Result<Option<SegmentBytes<'a>>, StorageError> {
        let file = match fs.open(path, OpenMode::Read) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => MaskedFile::new(opened.context("open", path)?),
        };
        let length = file.length().context("read", path)?;
        Ok(Some(SegmentBytes { file, length, unflushed_from: Offset::MAX, path, offsets, epochs }))
    }

    /// Fails if a read has met an unreadable block at or after `position`.
    pub(crate) fn check_readable_from(&self, position: u64) -> Result<(), StorageError> {
        self.file.check_readable_from(position).context("read", self.path)
    }

    /// Calls `visit` with the position, header and bytes of each valid batch.
    pub(crate) fn visit_valid(
        &self,
        visit: impl FnMut(u64, &BatchHeader, &Bytes) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        self.visit_valid_from(0, visit)
    }

    pub(super) fn visit_valid_from(
        &self,
        position: u64,
        mut visit: impl FnMut(u64, &BatchHeader, &Bytes) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let mut scanner = self.scanner(position, BLOCK_BYTES);
        let mut expected = self.offsets.start;
        let mut is_searching = false;
        let mut valid_end = position;
        // While invalid batches are being skipped, `claimed` holds two estimates of the next valid batch's base offset.
        // One adds up the skipped batches' `last_offset_delta`, the other their `record_count`. Either field may be
        // corrupt.
        let mut claimed = None::<[Offset; 2]>;
        while scanner.position() < self.length {
            if let Scanned::Batch(header) = scanner.header()? {
                let continues = !is_searching && claimed.is_some_and(|ends| ends.contains(&header.base_offset));
                let must_continue =
                    claimed.is_some_and(|ends| ends[0].min(ends[1]).min(header.base_offset) >= self.unflushed_from);
                let from = if continues { expected.max(header.base_offset) } else { expected };
                // If the corrupt bytes had no readable header, the number of lost offsets is unknown. Accept an offset
                // gap of at most one offset per skipped byte.
                let skipped_bytes = (scanner.position() - valid_end) as Offset;
                let may_continue =
                    is_searching && (1..=skipped_bytes).contains(&header.base_offset.saturating_sub(expected));
                if (continues || may_continue || !must_continue)
                    && let Some(bytes) = self.validate(&mut scanner, &header, from)?
                {
                    if visit(scanner.position(), &header, &bytes).is_break() {
                        break;
                    }
                    expected = header.next_offset();
                    is_searching = false;
                    claimed = None;
                    scanner.skip(&header);
                    valid_end = scanner.position();
                    continue;
                }
            }
            let [by_delta, by_count] = claimed.get_or_insert([expected; 2]);
            // Skip the invalid batch by its length if possible. Searching byte by byte is the last resort,
            // because it could mistake a record's value for a batch.
            if !is_searching && let Some(header) = self.invalid_header(scanner.position(), expected)? {
                *by_delta = by_delta.saturating_add(Offset::from(header.last_offset_delta) + 1);
                *by_count = by_count.saturating_add(header.record_count.into());
                scanner.skip(&header);
            } else {
                is_searching = true;
                scanner.advance(1);
            }
        }
        Ok(())
    }

    /// Returns the header of the invalid batch at `position`, if its length field is plausible or can be corrected. The
    /// batch may extend past the end of the file.
    pub(super) fn invalid_header(&self, position: u64, expected: Offset) -> Result<Option<BatchHeader>, StorageError> {
        if let Scanned::Batch(header) = self.header_at(position)?
            && self.has_plausible_length(position, &header)?
        {
            return Ok(Some(header));
        }
        let bytes = self.read(position..self.length)?;
        let corrected = corrected_header(&bytes);
        // The stored length is implausible, so prefer a length at which the CRC matches. If there is none and the batch
        // was flushed, return `None`. A flushed batch cannot be torn, so its length field is corrupt, and skipping that
        // many bytes could miss intact batches.
        if corrected.is_some() || expected < self.unflushed_from {
            return Ok(corrected);
        }
        // Accept the header only if its base offset is less than 2³² above `expected`. Compaction leaves gaps, but the
        // offsets within a segment never differ by more.
        let is_near = |header: &BatchHeader| u32::try_from(header.base_offset.saturating_sub(expected)).is_ok();
        Ok(BatchHeader::parse(&bytes).ok().filter(is_near))
    }

    pub(super) fn read(&self, range: Range<u64>) -> Result<Vec<u8>, StorageError> {
        let mut bytes =
            vec![0; range.end.min(self.length).saturating_sub(range.start).min(MAX_EXAMINED_BYTES) as usize];
        let read = read_full_at(&self.file, &mut bytes, range.start).context("read", self.path)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    pub(super) fn header_at(&self, position: u64) -> Result<Scanned<BatchHeader>, StorageError> {
        self.scanner(position.min(self.length), BATCH_HEADER_BYTES).header()
    }

    fn scanner(&self, position: u64, block_bytes: usize) -> BatchScanner<'_> {
        BatchScanner::new(&self.file, self.path, position, self.length, block_bytes)
    }

    fn header_after(&self, position: u64, header: &BatchHeader) -> Result<Scanned<BatchHeader>, StorageError> {
        self.header_at(position + header.size_in_bytes() as u64)
    }

    fn has_plausible_length(&self, position: u64, header: &BatchHeader) -> Result<bool, StorageError> {
        Ok(!matches!(self.header_after(position, header)?, Scanned::Bad(_)))
    }

    /// Returns the batch at the scanner's position if its CRC, offsets and leader epoch (according to `epochs`) are
    /// valid. The CRC does not cover the base offset, so an offset gap before the batch may be corruption. After a gap,
    /// the batch is therefore accepted only if it does not overlap the next batch.
    fn validate(
        &self,
        scanner: &mut BatchScanner<'_>,
        header: &BatchHeader,
        expected: Offset,
    ) -> Result<Option<Bytes>, StorageError> {
        let epoch = self.epochs.and_then(|epochs| epochs.epoch_of(header.last_offset()));
        if header.base_offset < expected
            || header.next_offset() > self.offsets.end
            || epoch.is_some_and(|epoch| epoch != header.partition_leader_epoch)
        {
            return Ok(None);
        }
        let is_in_order = header.base_offset == expected
            || match self.header_after(scanner.position(), header)? {
                Scanned::Batch(next) => next.base_offset >= header.next_offset(),
                Scanned::End => self.offsets.end < Offset::MAX,
                Scanned::Bad(_) => false,
            };
        if !is_in_order {
            return Ok(None);
        }
        let batch = RecordBatch::parse(scanner.batch(header)?).ok();
        Ok(batch.filter(RecordBatch::crc_is_valid).map(RecordBatch::into_bytes))
    }
}

/// Recovers a batch header whose length or magic byte is corrupt, by searching for a length at which the CRC matches.
/// The batch begins at the start of `bytes`.
fn corrected_header(bytes: &[u8]) -> Option<BatchHeader> {
    let mut header = *bytes.first_chunk::<BATCH_HEADER_BYTES>()?;
    let stored = u32::from_be_bytes(header[LENGTH_FIELD].try_into().ok()?);
    let length_field = |size: usize| (size - BATCH_PREFIX_BYTES) as u32;
    let sizes = (BATCH_HEADER_BYTES..=bytes.len()).filter(|&size| {
        let may_precede_batch = bytes.get(size + MAGIC_POSITION).is_none_or(|magic| magic.cast_signed() == MAGIC_V2);
        may_precede_batch || (length_field(size) ^ stored).count_ones() <= 1
    });
    let size = CRC_POSITION + find_checksummed_length(&bytes[CRC_POSITION..], sizes.map(|size| size - CRC_POSITION))?;
    header[LENGTH_FIELD].copy_from_slice(&length_field(size).to_be_bytes());
    header[MAGIC_POSITION] = MAGIC_V2.cast_unsigned();
    BatchHeader::parse(&header).ok()
}

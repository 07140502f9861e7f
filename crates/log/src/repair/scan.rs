//! Finds the valid batches in a segment file, including those after corrupt bytes.

use std::io::ErrorKind;
use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_records::{BATCH_HEADER_BYTES, BatchHeader, RecordBatch};
use raftsman_types::Offset;

use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode};
use crate::scanner::{BatchScanner, Scanned};

const BLOCK_BYTES: usize = 256 * 1024;

/// The file of a segment, which may be corrupt.
pub(crate) struct SegmentBytes<'a> {
    pub(crate) file: Arc<dyn File>,
    pub(crate) length: u64,
    path: &'a Path,
    /// The segment's offsets. They end at `Offset::MAX` if the end is unknown.
    offsets: Range<Offset>,
    epochs: Option<&'a EpochCache>,
}

impl<'a> SegmentBytes<'a> {
    /// `None` if the file does not exist.
    pub(crate) fn open(
        fs: &dyn FileSystem,
        path: &'a Path,
        offsets: Range<Offset>,
        epochs: Option<&'a EpochCache>,
    ) -> Result<Option<SegmentBytes<'a>>, StorageError> {
        let file = match fs.open(path, OpenMode::Read) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened.context("open", path)?,
        };
        let length = file.length().context("read", path)?;
        Ok(Some(SegmentBytes { file, length, path, offsets, epochs }))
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
        let (mut expected, mut is_searching) = (self.offsets.start, false);
        while scanner.position() < self.length {
            let Scanned::Batch(header) = scanner.header()? else {
                is_searching = true;
                scanner.advance(1);
                continue;
            };
            if let Some(bytes) = self.validate(&mut scanner, &header, expected)? {
                if visit(scanner.position(), &header, &bytes).is_break() {
                    break;
                }
                (expected, is_searching) = (header.next_offset(), false);
                scanner.skip(&header);
            } else if !is_searching && self.has_plausible_length(scanner.position(), &header)? {
                // A search could mistake a record's value for a batch.
                scanner.skip(&header);
            } else {
                is_searching = true;
                scanner.advance(1);
            }
        }
        Ok(())
    }

    fn scanner(&self, position: u64, block_bytes: usize) -> BatchScanner<'_> {
        BatchScanner::new(&*self.file, self.path, position, self.length, block_bytes)
    }

    fn header_after(&self, position: u64, header: &BatchHeader) -> Result<Scanned<BatchHeader>, StorageError> {
        self.scanner(position + header.size_in_bytes() as u64, BATCH_HEADER_BYTES).header()
    }

    fn has_plausible_length(&self, position: u64, header: &BatchHeader) -> Result<bool, StorageError> {
        Ok(!matches!(self.header_after(position, header)?, Scanned::Bad(_)))
    }

    /// The batch at the scanner's position, if it is valid. The CRC covers neither the offset nor the
    /// leader epoch, so the offset of a batch after a gap has to fit what follows it.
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

use std::ops::ControlFlow;
use std::path::Path;

use bytes::Bytes;
use raftsman_records::{BATCH_HEADER_BYTES, BATCH_PREFIX_BYTES, BatchError, BatchHeader, RecordBatch, StoredMessage};
use raftsman_types::{LeaderEpoch, Offset};

use crate::epoch_cache::EpochCache;
use crate::error::{IoContext, StorageError, is_unreadable};
use crate::fs::{File, read_full_at};

/// Iterates over the batches of a segment file, which it reads in blocks. A batch body that extends beyond the current
/// block is read only on request, so scanning the headers of large batches is cheap.
pub(crate) struct BatchScanner<'a> {
    file: &'a dyn File,
    path: &'a Path,
    /// The file position at which the scan ends, usually the file size. It also limits the size of read buffers.
    end: u64,
    block_bytes: usize,
    position: u64,
    block: Bytes,
    block_start: u64,
}

pub(crate) enum Scanned<T> {
    Batch(T),
    /// The file ends exactly here.
    End,
    /// The bytes at this position are not a complete batch.
    Bad(BatchError),
}

impl<'a> BatchScanner<'a> {
    pub(crate) fn new(
        file: &'a dyn File,
        path: &'a Path,
        position: u64,
        end: u64,
        block_bytes: usize,
    ) -> BatchScanner<'a> {
        BatchScanner { file, path, end, block_bytes, position, block: Bytes::new(), block_start: position }
    }

    pub(crate) fn read_in_blocks_of(&mut self, bytes: usize) {
        self.block_bytes = bytes;
    }

    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Parses the batch header at the current position without advancing.
    pub(crate) fn header(&mut self) -> Result<Scanned<BatchHeader>, StorageError> {
        let remaining = (self.end - self.position) as usize;
        if remaining == 0 {
            return Ok(Scanned::End);
        }
        let bytes = self.bytes(BATCH_HEADER_BYTES.min(remaining))?;
        let header = match BatchHeader::parse(&bytes) {
            Ok(header) => header,
            Err(error) => return Ok(Scanned::Bad(error)),
        };
        if header.size_in_bytes() > remaining {
            return Ok(Scanned::Bad(BatchError::Truncated { needed: header.size_in_bytes(), available: remaining }));
        }
        if !header.has_sane_offsets() {
            let what = "its offsets are impossible";
            return Ok(Scanned::Bad(BatchError::Inconsistent { base_offset: header.base_offset, what }));
        }
        Ok(Scanned::Batch(header))
    }

    /// Reads the whole batch at the current position without advancing. `header` must be that batch's header.
    pub(crate) fn batch(&mut self, header: &BatchHeader) -> Result<Bytes, StorageError> {
        self.bytes(header.size_in_bytes())
    }

    /// Returns the legacy (v0 or v1) message at the current position without advancing, if it is complete and has a
    /// valid CRC. The CRC proves that the bytes are a real message, and not a torn or corrupt batch.
    pub(crate) fn legacy_message(&mut self) -> Result<Option<StoredMessage>, StorageError> {
        let Scanned::Bad(BatchError::LegacyMagic(_)) = self.header()? else { return Ok(None) };
        let prefix = self.bytes(BATCH_PREFIX_BYTES)?;
        let length = prefix.last_chunk().map_or(0, |length| i32::from_be_bytes(*length));
        let size = BATCH_PREFIX_BYTES + length.max(0) as usize;
        if size as u64 > self.end - self.position {
            return Ok(None);
        }
        Ok(StoredMessage::parse(&self.bytes(size)?).ok().filter(|message| message.crc_is_valid))
    }

    /// Advances from an index entry's position to the batch that ends at the entry's `last_offset`. Returns that
    /// batch's header, or `None` if the entry is wrong. Several batches may have to be skipped: if Kafka appends
    /// several batches in one write, it indexes the position of the first batch with the offset of the last.
    pub(crate) fn seek_indexed(&mut self, last_offset: Offset) -> Result<Option<BatchHeader>, StorageError> {
        while let Scanned::Batch(header) = self.header()? {
            if header.last_offset() >= last_offset {
                return Ok((header.last_offset() == last_offset).then_some(header));
            }
            self.skip(&header);
        }
        Ok(None)
    }

    pub(crate) fn advance(&mut self, bytes: usize) {
        self.position += bytes as u64;
    }

    /// Moves to the next batch.
    pub(crate) fn skip(&mut self, header: &BatchHeader) {
        self.position += header.size_in_bytes() as u64;
    }

    /// Reads `length` bytes at the current position. Returns fewer only if the file has become shorter.
    fn bytes(&mut self, length: usize) -> Result<Bytes, StorageError> {
        let start = self.position - self.block_start;
        if start + length as u64 > self.block.len() as u64 {
            let wanted = (length.max(self.block_bytes) as u64).min(self.end - self.position);
            // Reuse the previous block's buffer unless a part of it is still referenced. `resize` then has to zero only
            // the bytes that it adds.
            let mut block = std::mem::take(&mut self.block).try_into_mut().unwrap_or_default();
            block.resize(wanted as usize, 0);
            let read = match read_full_at(self.file, &mut block, self.position) {
                // The bad block may lie in the bytes that are only read ahead.
                Err(error) if is_unreadable(&error) && length < block.len() => {
                    read_full_at(self.file, &mut block[..length], self.position)
                }
                read => read,
            };
            block.truncate(read.context("read", self.path)?);
            self.block = block.freeze();
            self.block_start = self.position;
        }
        let start = (self.position - self.block_start) as usize;
        Ok(self.block.slice(start..(start + length).min(self.block.len())))
    }
}

#[derive(Debug)]
pub(crate) struct WalkEnd {
    /// The file position where the valid batches end. Batches that were already visited can lie beyond this position,
    /// if a later batch showed that they are invalid.
    pub(crate) position: u64,
    /// The error found at `position`, if any.
    pub(crate) problem: Option<BatchError>,
}

/// What to check of each batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CheckDepth {
    /// Checks only the header. Use this for batches that are known to be valid.
    Headers,
    Crc,
}

/// The offsets and leader epochs that a scan expects. A batch's CRC does not cover its base offset or its leader
/// epoch, so these bounds are used to detect corruption of the two fields.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KnownBounds<'a> {
    /// The base offset that the first batch should have. Compaction may have removed the batch at that offset. `None`
    /// disables the check.
    pub(crate) first_offset: Option<Offset>,
    /// The upper bound for the end offset of the last batch.
    pub(crate) end: Offset,
    /// Whether `end` is known to be correct. If not, the batches may extend beyond `end`, provided that the segment
    /// shows signs of compaction.
    pub(crate) end_is_certain: bool,
    /// The leader epoch of the first batch after the scanned range, if any.
    pub(crate) next_epoch: Option<LeaderEpoch>,
    /// The log's epochs according to the checkpoint file.
    pub(crate) epochs: Option<&'a EpochCache>,
}

impl KnownBounds<'_> {
    /// Bounds that check only the base offset of the first batch.
    pub(crate) fn from(first_offset: Offset) -> KnownBounds<'static> {
        KnownBounds {
            first_offset: Some(first_offset),
            end: Offset::MAX,
            end_is_certain: false,
            next_epoch: None,
            epochs: None,
        }
    }
}

const USED_BEFORE: &str = "its offset was used before";
const NEXT_IS_LOWER: &str = "the next batch has a lower offset";
const EPOCH_FELL: &str = "its leader epoch is lower than the one before";
const EPOCH_TOO_HIGH: &str = "the following batches have a lower leader epoch";
const EPOCH_UNKNOWN: &str = "the log never had its leader epoch";
const TOO_HIGH: &str = "it follows a gap and ends after the log's end";

/// Checks offsets and epochs, which a batch's CRC does not cover, against the neighbouring batches.
/// Offsets increase, epochs never decrease, and a batch after a gap (left by compaction) ends
/// before the next one begins.
#[derive(Debug)]
struct OrderCheck<'a> {
    known: KnownBounds<'a>,
    expected: Option<Offset>,
    /// The file position and base offset of the most recently checked batch, if that batch follows an offset gap.
    after_gap: Option<(u64, Offset)>,
    /// The current leader epoch, with position and offset of its first batch.
    epoch: Option<(LeaderEpoch, u64, Offset)>,
    /// The number of batches whose leader epoch contradicts `leader-epoch-checkpoint`. If the most recently checked
    /// batch is one of them, `unknown_epoch` holds its position and base offset.
    unknown_epochs: usize,
    unknown_epoch: Option<(u64, Offset)>,
    shows_compaction: bool,
}

/// The file position of an invalid batch, and the reason why it is invalid.
type InvalidBatch = (u64, BatchError);

impl<'a> OrderCheck<'a> {
    fn new(known: KnownBounds<'a>) -> OrderCheck<'a> {
        OrderCheck {
            known,
            expected: known.first_offset,
            after_gap: None,
            epoch: None,
            unknown_epochs: 0,
            unknown_epoch: None,
            shows_compaction: false,
        }
    }

    /// Checks the next batch's offset and leader epoch. The error may blame an earlier batch: for example, if this
    /// batch overlaps its predecessor and the predecessor followed a gap, the predecessor's offset is wrong.
    fn check(&mut self, position: u64, header: &BatchHeader) -> Result<(), InvalidBatch> {
        let base_offset = header.base_offset;
        if self.expected.is_some_and(|expected| base_offset < expected) {
            return Err(match self.after_gap {
                Some((suspect, offset)) => (suspect, inconsistent_batch(offset, NEXT_IS_LOWER)),
                None => (position, inconsistent_batch(base_offset, USED_BEFORE)),
            });
        }
        let has_gap = self.expected.is_some_and(|expected| base_offset > expected);
        if has_gap && self.known.end_is_certain && base_offset >= self.known.end {
            return Err((position, inconsistent_batch(base_offset, TOO_HIGH)));
        }
        let epoch = header.partition_leader_epoch;
        if self.epoch.is_some_and(|(last, ..)| epoch < last) {
            return Err(self.epoch_too_high().unwrap_or((position, inconsistent_batch(base_offset, EPOCH_FELL))));
        }
        if self.epoch.is_none_or(|(last, ..)| epoch > last) {
            self.epoch = Some((epoch, position, base_offset));
        }
        self.unknown_epoch = None;
        let file_epoch = self.known.epochs.and_then(|epochs| epochs.epoch_of(header.last_offset()));
        if file_epoch.is_some_and(|file_epoch| file_epoch != epoch) {
            self.unknown_epochs += 1;
            self.unknown_epoch = Some((position, base_offset));
        }
        let is_thinned = i64::from(header.record_count) != i64::from(header.last_offset_delta) + 1;
        self.shows_compaction |= self.after_gap.is_some() || is_thinned;
        self.after_gap = has_gap.then_some((position, base_offset));
        self.expected = Some(header.next_offset());
        Ok(())
    }

    /// If the leader epoch decreases between batches, one of the two epochs is corrupt. Blames the first batch with the
    /// higher epoch if `leader-epoch-checkpoint` contradicts it, and otherwise returns `None`.
    fn epoch_too_high(&self) -> Option<InvalidBatch> {
        let (last, suspect, offset) = self.epoch?;
        let is_known = self.known.epochs.is_none_or(|epochs| epochs.epoch_of(offset) == Some(last));
        (!is_known).then(|| (suspect, inconsistent_batch(offset, EPOCH_TOO_HIGH)))
    }

    /// Runs the final checks when a scan stops at `position`, and returns where the valid batches end.
    /// `problem` is the error that stopped the scan, if any.
    fn end(&self, position: u64, problem: Option<BatchError>) -> WalkEnd {
        let too_high = self.expected.is_some_and(|expected| expected > self.known.end);
        match self.after_gap {
            Some((suspect, offset)) if too_high && (self.known.end_is_certain || !self.shows_compaction) => {
                return WalkEnd { position: suspect, problem: Some(inconsistent_batch(offset, TOO_HIGH)) };
            }
            _ => {}
        }
        let next_is_lower = self.epoch.zip(self.known.next_epoch).is_some_and(|((last, ..), next)| next < last);
        if let Some((suspect, problem)) = self.epoch_too_high().filter(|_| next_is_lower) {
            return WalkEnd { position: suspect, problem: Some(problem) };
        }
        // If only the last batch has a leader epoch that contradicts `leader-epoch-checkpoint`, that batch is corrupt,
        // because an epoch is checkpointed before its batches are written. If several batches contradict the file, the
        // file is wrong.
        match self.unknown_epoch {
            Some((suspect, offset)) if self.unknown_epochs == 1 && !self.known.end_is_certain => {
                WalkEnd { position: suspect, problem: Some(inconsistent_batch(offset, EPOCH_UNKNOWN)) }
            }
            _ => WalkEnd { position, problem },
        }
    }
}

fn inconsistent_batch(base_offset: Offset, what: &'static str) -> BatchError {
    BatchError::Inconsistent { base_offset, what }
}

/// Visits the batches, starting at the scanner's position. Stops at the end of the scan, at the first invalid batch, or
/// when `visit` returns `Break`.
pub(crate) fn walk(
    scanner: &mut BatchScanner<'_>,
    known: KnownBounds<'_>,
    depth: CheckDepth,
    mut visit: impl FnMut(u64, &BatchHeader) -> Result<ControlFlow<()>, StorageError>,
) -> Result<WalkEnd, StorageError> {
    let mut order = OrderCheck::new(known);
    loop {
        let position = scanner.position();
        let header = match scanner.header()? {
            Scanned::Batch(header) => header,
            Scanned::End => return Ok(order.end(position, None)),
            Scanned::Bad(problem) => return Ok(order.end(position, Some(problem))),
        };
        if depth == CheckDepth::Crc
            && let Err(problem) = RecordBatch::parse(scanner.batch(&header)?).and_then(|batch| batch.check_crc())
        {
            return Ok(order.end(position, Some(problem)));
        }
        if let Err((position, problem)) = order.check(position, &header) {
            return Ok(WalkEnd { position, problem: Some(problem) });
        }
        if visit(position, &header)?.is_break() {
            return Ok(WalkEnd { position, problem: None });
        }
        scanner.skip(&header);
    }
}

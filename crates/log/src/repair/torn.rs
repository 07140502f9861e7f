//! Tells a torn write from corruption after the recovery point, where batches may be acknowledged.
//!
//! A crash leaves a file that ends early, or sectors of zeros. An invalid batch with neither sign was
//! written completely, and has changed since.

use std::ops::{ControlFlow, Range};
use std::path::Path;

use raftsman_records::{BATCH_HEADER_BYTES, BATCH_PREFIX_BYTES, BatchHeader, MAGIC_V2, RecordBatch};
use raftsman_types::Offset;

use super::SegmentBytes;
use crate::error::{IoContext, StorageError};
use crate::fs::{FileSystem, read_full_at};

const SECTOR_BYTES: usize = 512;
/// The most invalid bytes that are examined.
const EXAMINED_BYTES_MAX: u64 = 128 << 20;
const LENGTH_FIELD: Range<usize> = 8..BATCH_PREFIX_BYTES;
const MAGIC_POSITION: usize = 16;

/// Examines the invalid batch at `position`, which should begin at `offset`. Returns the offset up to
/// which the segment was written completely, or `None` if the batch may be a torn write.
pub(crate) fn written_end(
    fs: &dyn FileSystem,
    path: &Path,
    position: u64,
    offset: Offset,
    is_sealed: bool,
) -> Result<Option<Offset>, StorageError> {
    // With an end, even a single batch after the invalid one is valid.
    let Some(segment) = SegmentBytes::open(fs, path, offset..Offset::MAX - 1, None)? else { return Ok(None) };
    let (mut next_valid, mut end) = (None, offset);
    segment.visit_valid_from(position, |at, header, _| {
        if at > position {
            next_valid.get_or_insert(at);
            end = header.next_offset();
        }
        ControlFlow::Continue(())
    })?;
    let sector_end = next_valid.map_or(segment.length, |next| next.next_multiple_of(SECTOR_BYTES as u64));
    let mut bytes = vec![0; sector_end.saturating_sub(position).min(EXAMINED_BYTES_MAX) as usize];
    let read = read_full_at(&*segment.file, &mut bytes, position).context("read", path)?;
    bytes.truncate(read);
    if has_unwritten_sector(&bytes, position, offset) {
        return Ok(None);
    }
    if next_valid.is_some() {
        return Ok(Some(end));
    }
    // Either field may be the corrupt one.
    let records = |header: BatchHeader| header.record_count.min(header.last_offset_delta.saturating_add(1)).max(1);
    Ok(corrupt_last_batch(bytes, offset, is_sealed).map(|header| offset + Offset::from(records(header))))
}

/// Whether a sector has only zeros within `bytes`, which begin at `position` with the batch at `offset`.
fn has_unwritten_sector(bytes: &[u8], position: u64, offset: Offset) -> bool {
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let first_length = SECTOR_BYTES - (position % SECTOR_BYTES as u64) as usize;
    let (first, rest) = bytes.split_at(first_length.min(bytes.len()));
    // An offset begins with zeros, too.
    let lacks_first = is_zero(first) && !offset.to_be_bytes().starts_with(first);
    lacks_first || rest.chunks(SECTOR_BYTES).any(is_zero)
}

/// The header of the batch at the start of `bytes`, if the batch is complete but corrupt. In the active
/// segment, an unexpected offset or leader epoch proves nothing: a power cut may have undone their checkpoints.
fn corrupt_last_batch(mut bytes: Vec<u8>, offset: Offset, is_sealed: bool) -> Option<BatchHeader> {
    if bytes.len() < BATCH_HEADER_BYTES {
        return None;
    }
    let is_valid = |bytes: &[u8]| RecordBatch::parse(bytes.to_vec().into()).is_ok_and(|batch| batch.crc_is_valid());
    if let Ok(header) = BatchHeader::parse(&bytes)
        && let Some(batch) = bytes.get(..header.size_in_bytes())
    {
        let is_corrupt = if is_valid(batch) { is_sealed } else { header.base_offset == offset };
        return is_corrupt.then_some(header);
    }
    // The checksum shows whether only the length or the magic byte is wrong.
    let length = (bytes.len() - BATCH_PREFIX_BYTES) as u32;
    bytes[LENGTH_FIELD].copy_from_slice(&length.to_be_bytes());
    bytes[MAGIC_POSITION] = MAGIC_V2.cast_unsigned();
    BatchHeader::parse(&bytes).ok().filter(|_| is_valid(&bytes))
}

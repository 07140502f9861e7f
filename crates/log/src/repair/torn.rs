//! Decides during log recovery whether an invalid batch after the recovery point is a torn write or corruption. A
//! corrupt batch was once complete, so it may have been acknowledged.
//!
//! A torn write leaves a file that ends early, or that has zeroed sectors or stale blocks. An invalid batch is known to
//! have been written completely if a valid batch continues its offsets, or if a small correction, such as one flipped
//! bit, makes its CRC match.

use std::ops::ControlFlow;
use std::path::Path;

use raftsman_records::{BatchHeader, crc32c, find_flipped_bit};
use raftsman_types::Offset;

use super::SegmentBytes;
use super::scan::CRC_POSITION;
use crate::error::StorageError;
use crate::fs::FileSystem;

const SECTOR_BYTES: usize = 512;

/// Examines the invalid batch at `position`, which should begin at `offset`. Returns the offset up to
/// which the segment was written completely, or `None` if the batch may be a torn write.
pub(crate) fn written_end(
    fs: &dyn FileSystem,
    path: &Path,
    position: u64,
    offset: Offset,
    is_sealed: bool,
) -> Result<Option<Offset>, StorageError> {
    // Pass `Offset::MAX - 1` as the end offset. `Offset::MAX` would mean "unknown", and the scan would then reject the
    // file's last batch if it follows an offset gap.
    let Some(mut segment) = SegmentBytes::open(fs, path, offset..Offset::MAX - 1, None)? else { return Ok(None) };
    segment.unflushed_from = offset;
    let mut next_valid = None;
    let mut end = offset;
    segment.visit_valid_from(position, |at, header, _| {
        if at > position {
            next_valid.get_or_insert(at);
            end = header.next_offset();
        }
        ControlFlow::Continue(())
    })?;
    segment.check_readable_from(position)?;
    if let Some(next) = next_valid {
        let bytes = segment.read(position..next.next_multiple_of(SECTOR_BYTES as u64))?;
        return Ok((!has_unwritten_sector(&bytes, position, offset)).then_some(end));
    }
    let Some(header) = segment.invalid_header(position, offset)? else { return Ok(None) };
    let batch = segment.read(position..position + header.size_in_bytes() as u64)?;
    let is_corrupt = batch.len() == header.size_in_bytes() && is_corrupt(&batch, &header, position, offset, is_sealed);
    // The header gives the number of records twice, as a count and as an offset range. Either may be corrupt, so use
    // the smaller.
    let records = header.record_count.min(header.last_offset_delta.saturating_add(1)).max(1);
    Ok(is_corrupt.then_some(offset + Offset::from(records)))
}

/// Returns whether `bytes` includes a disk sector of only zeros, which suggests that the sector was never written.
/// `bytes` was read at the file position `position`, where the batch with the base offset `offset` begins.
fn has_unwritten_sector(bytes: &[u8], position: u64, offset: Offset) -> bool {
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let first_length = SECTOR_BYTES - (position % SECTOR_BYTES as u64) as usize;
    let (first, rest) = bytes.split_at(first_length.min(bytes.len()));
    // The first sector may hold only the first few bytes of the batch. Those are the high bytes of the base offset, so
    // they can be zero in a batch that was written.
    let lacks_first = is_zero(first) && !offset.to_be_bytes().starts_with(first);
    lacks_first || rest.chunks(SECTOR_BYTES).any(is_zero)
}

/// Returns whether an invalid batch is corrupt rather than torn. Call this only for a batch that has its full length
/// and is not followed by a valid batch. In the active segment, an unexpected offset or leader epoch does not prove
/// corruption, because a power failure may have reverted the checkpoint files.
fn is_corrupt(batch: &[u8], header: &BatchHeader, position: u64, offset: Offset, is_sealed: bool) -> bool {
    // An all-zero last sector does not mean that the sector was never written. An intact batch usually ends with a zero
    // byte, which may be the batch's only byte in that sector.
    let last_sector = batch.len().saturating_sub((position as usize + batch.len()) % SECTOR_BYTES);
    let written = if batch[last_sector..].iter().all(|byte| *byte == 0) { last_sector } else { batch.len() };
    if has_unwritten_sector(&batch[..written], position, offset) {
        return false;
    }
    if crc32c(&batch[CRC_POSITION + size_of::<u32>()..]) == header.crc {
        return is_sealed || !batch.starts_with(&header.to_bytes());
    }
    let has_flipped_bit =
        || find_flipped_bit(&batch[CRC_POSITION..]).is_some_and(|(at, _)| CRC_POSITION + at < written);
    header.base_offset == offset && ((is_sealed && written == batch.len()) || has_flipped_bit())
}

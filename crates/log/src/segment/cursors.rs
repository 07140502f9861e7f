//! Remembers where recent reads of a segment ended, so that a sequential reader needs no index lookup.

use std::sync::atomic::{AtomicU64, Ordering};

use raftsman_records::{BATCH_HEADER_BYTES, BatchHeader};
use raftsman_types::Offset;

use super::{FoundBatch, Segment};
use crate::fs::{File, read_full_at};

/// The places where recent reads ended, most recent first. Each cursor marks the end of a verified batch. Its upper 32
/// bits hold the next offset, relative to the segment's base offset, and its lower 32 bits hold the file position. An
/// unused cursor is 0. A truncation clears all cursors.
#[derive(Debug, Default)]
pub(super) struct ReadCursors([AtomicU64; 4]);

impl Segment {
    /// Returns the batch that begins at `offset`, if an earlier read ended there. Returns `None` on anything
    /// unexpected, such as a gap or a read error. The caller then falls back to [`Segment::find`], which reports any
    /// error.
    pub(crate) fn find_at_cursor(&self, file: &dyn File, offset: Offset) -> Option<FoundBatch> {
        let mut cursors = self.cursors.0.iter().map(|cursor| cursor.load(Ordering::Relaxed));
        let position = u64::from(cursors.find(|cursor| self.is_at(*cursor, offset))? as u32);
        let mut bytes = [0; BATCH_HEADER_BYTES];
        let read = read_full_at(file, &mut bytes, position).ok()?;
        let header = BatchHeader::parse(&bytes[..read]).ok()?;
        let fits = header.base_offset == offset
            && header.has_sane_offsets()
            && position + header.size_in_bytes() as u64 <= self.size;
        fits.then_some(FoundBatch { position, header, offset_is_confirmed: true })
    }

    /// Records that a read from offset `from` has ended at offset `to`, which is at `position`.
    pub(crate) fn move_cursor(&self, from: Offset, to: Offset, position: u64) {
        let (Ok(relative), Ok(position)) = (u32::try_from(to - self.base_offset), u32::try_from(position)) else {
            return;
        };
        let mut displaced = (u64::from(relative) << 32) | u64::from(position);
        for cursor in &self.cursors.0 {
            displaced = cursor.swap(displaced, Ordering::Relaxed);
            if self.is_at(displaced, from) {
                break;
            }
        }
    }

    fn is_at(&self, cursor: u64, offset: Offset) -> bool {
        cursor != 0 && (cursor >> 32).cast_signed() == offset - self.base_offset
    }
}

//! Pins a segment's pages for zero-copy reads. `fs::zero_copy` explains how these reads work.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use raftsman_records::PinnedBytes;
use raftsman_types::Offset;

use super::Segment;
use super::pending::PendingWrites;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, MIN_PINNED_BYTES, PinnedBatches, ZeroCopyFile, with_descriptor_retry};
use crate::storage::LogStorage;

/// The maximum number of bytes that a zero-copy read pins in one step. Pinned pages are held in pipes, which have a
/// memory budget. With small steps, a read that exceeds the budget can still pin its first batches.
const MAX_PINNED_BYTES: usize = 4 << 20;

impl Segment {
    /// Pins up to `max_bytes` of already verified batches for a zero-copy read, starting at `position`. Only batches
    /// that end at or before the offset `upto` are included.
    pub(crate) fn pin(&self, file: &dyn File, position: u64, max_bytes: usize, upto: Offset) -> Option<PinnedBatches> {
        let length = (self.size - position).min(max_bytes.min(MAX_PINNED_BYTES) as u64);
        if length < MIN_PINNED_BYTES as u64 {
            return None;
        }
        let pinned = file.zero_copy()?.pin(position..position + length, upto, self.size)?;
        self.pinned_end.fetch_max(position + PinnedBytes::total_length(&pinned.parts) as u64, Ordering::Relaxed);
        Some(pinned)
    }

    /// Records that a read has verified `batches`, so that later reads of them can be zero-copy. Deferred writes are
    /// left out, because they were read from memory and not from the file.
    pub(crate) fn mark_verified(&self, file: &dyn File, position: u64, batches: &Bytes) {
        let Some(file) = file.zero_copy() else { return };
        let written = self.size - self.pending.as_ref().map_or(0, PendingWrites::bytes);
        let length = batches.len().min(written.saturating_sub(position) as usize);
        file.mark_verified(position, &[batches.slice(..length)]);
    }

    /// Call this before truncating the file at `position`. Zero-copy fetch responses that are still being sent refer to
    /// the file's pages in the page cache. This keeps the truncation from changing those pages.
    pub(super) fn protect_pinned(&mut self, storage: &LogStorage, position: u64) -> Result<(), StorageError> {
        if position >= *self.pinned_end.get_mut() {
            return Ok(());
        }
        let file = self.file_to_write(storage)?;
        // Pause the deferred writes, so that no flush writes to the page at `position` while `detach_page` runs.
        let _paused = self.pending.as_ref().map(PendingWrites::pause);
        with_descriptor_retry(storage.fs.open_files(), || file.detach_page(position))
            .context("truncate", &self.path(storage))
    }

    /// Closes the segment's file, unless it is ready for zero-copy reads. Such reads need batches whose CRCs were
    /// verified earlier, and closing the file would forget which batches those are. A file that stays open here may
    /// still be closed to respect the limit on open files.
    pub(crate) fn close_cold_file(&mut self) {
        let file = self.file.if_open();
        if !file.is_some_and(|file| file.zero_copy().is_some_and(ZeroCopyFile::has_verified_batches)) {
            self.close_file();
        }
    }
}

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

/// The maximum number of bytes pinned in one step. Pinning in steps lets a read pin its first batches even if the whole
/// read exceeds the memory budget for pipes.
const MAX_PINNED_BYTES: usize = 4 << 20;

impl Segment {
    /// Pins up to `max_bytes` of already verified batches for a zero-copy read, starting at `position`. Only batches
    /// that end at or before the offset `upto` are included.
    pub(crate) fn pin(&self, file: &dyn File, position: u64, max_bytes: usize, upto: Offset) -> Option<PinnedBatches> {
        let length = (self.size - position).min(max_bytes.min(MAX_PINNED_BYTES) as u64);
        if length < MIN_PINNED_BYTES as u64 {
            return None;
        }
        let pinned = file.zero_copy()?.pin(position..position + length, upto)?;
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

    /// Call this before truncating at `position`. Protects the cached pages that zero-copy fetch responses still
    /// reference from being changed by the truncation.
    pub(super) fn protect_pinned(&mut self, storage: &LogStorage, position: u64) -> Result<(), StorageError> {
        if position >= *self.pinned_end.get_mut() {
            return Ok(());
        }
        let file = self.file_to_write(storage)?;
        // No flush may write to the page at `position` while `detach_page` runs.
        let _paused = self.pending.as_ref().map(PendingWrites::pause);
        with_descriptor_retry(storage.fs.open_files(), || file.detach_page(position))
            .context("truncate", &self.path(storage))
    }

    /// Closes the file, unless enough of its batches are verified to allow a zero-copy read. Such a file stays open,
    /// because closing it would lose track of which batches are verified. It may still be closed to stay within the
    /// limit on open files.
    pub(crate) fn close_cold_file(&mut self) {
        let file = self.file.if_open();
        if !file.is_some_and(|file| file.zero_copy().is_some_and(ZeroCopyFile::has_verified_batches)) {
            self.close_file();
        }
    }
}

//! A segment's part in zero-copy reads, which `fs::zero_copy` explains.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use raftsman_records::PinnedBytes;
use raftsman_types::Offset;

use super::Segment;
use super::pending::PendingWrites;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, MIN_PINNED_BYTES, PinnedBatches, ZeroCopyFile, with_descriptor_retry};
use crate::storage::LogStorage;

/// The maximum number of bytes pinned in one step. A read that exceeds the pipe budget can then still pin its first
/// batches.
const MAX_PINNED_BYTES: usize = 4 << 20;

impl Segment {
    /// Pins up to `max_bytes` of verified batches from `position` on, none of which reaches beyond `upto`.
    pub(crate) fn pin(&self, file: &dyn File, position: u64, max_bytes: usize, upto: Offset) -> Option<PinnedBatches> {
        let length = (self.size - position).min(max_bytes.min(MAX_PINNED_BYTES) as u64);
        if length < MIN_PINNED_BYTES as u64 {
            return None;
        }
        let pinned = file.zero_copy()?.pin(position..position + length, upto)?;
        self.pinned_end.fetch_max(position + PinnedBytes::total_length(&pinned.parts) as u64, Ordering::Relaxed);
        Some(pinned)
    }

    /// Records that a read has verified these batches. Deferred writes are left out, because they were read from memory
    /// and not from the file.
    pub(crate) fn mark_verified(&self, file: &dyn File, position: u64, batches: &Bytes) {
        let Some(file) = file.zero_copy() else { return };
        let written = self.size - self.pending.as_ref().map_or(0, PendingWrites::bytes);
        let length = batches.len().min(written.saturating_sub(position) as usize);
        file.mark_verified(position, &[batches.slice(..length)]);
    }

    /// Keeps a truncation at `position` from changing the responses that clients have not read yet.
    pub(super) fn protect_pinned(&mut self, storage: &LogStorage, position: u64) -> Result<(), StorageError> {
        if position >= *self.pinned_end.get_mut() {
            return Ok(());
        }
        let file = self.file_to_write(storage)?;
        // No flush may write to the page while it is being detached.
        let _paused = self.pending.as_ref().map(PendingWrites::pause);
        with_descriptor_retry(storage.fs.open_files(), || file.detach_page(position))
            .context("truncate", &self.path(storage))
    }

    /// Closes the file unless it has enough verified batches for a zero-copy read, because closing the file discards
    /// the record of which batches are verified. The limit on open files may still close the file.
    pub(crate) fn close_cold_file(&mut self) {
        let file = self.file.if_open();
        if !file.is_some_and(|file| file.zero_copy().is_some_and(ZeroCopyFile::has_verified_batches)) {
            self.close_file();
        }
    }
}

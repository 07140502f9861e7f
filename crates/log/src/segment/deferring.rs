use std::sync::Arc;

use bytes::Bytes;
use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use super::Segment;
use super::pending::{DueWrites, PendingWrites};
use crate::error::{IoContext, StorageError};
use crate::storage::LogStorage;
use crate::tail_cache::CacheBudget;

/// The limits on deferred bytes and deferred appends per segment. An append that would exceed a limit is written
/// immediately, together with the deferred appends.
const MAX_DEFERRED_BYTES: u64 = 8 << 20;
const MAX_DEFERRED_APPENDS: usize = 1024;

/// The conditions for deferring an append's write to a later flush.
#[derive(Debug, Clone)]
pub(crate) struct Deferral {
    /// An append smaller than this is written immediately, unless earlier appends are still deferred.
    pub(crate) from_bytes: usize,
    /// The memory limit for deferred bytes, shared with other logs.
    pub(crate) budget: Option<Arc<CacheBudget>>,
}

impl Segment {
    /// Adds an append to the deferred writes. Returns false if the append has to be written immediately instead.
    pub(super) fn defer(&mut self, bytes: &Bytes, headers: &[BatchHeader], deferral: Option<&Deferral>) -> bool {
        let (Some(deferral), Some(first)) = (deferral, headers.first()) else { return false };
        let (appends, waiting) = self.pending.as_ref().map_or((0, 0), |pending| (pending.len(), pending.bytes()));
        let is_too_small = appends == 0 && bytes.len() < deferral.from_bytes;
        if is_too_small || appends >= MAX_DEFERRED_APPENDS || waiting + bytes.len() as u64 > MAX_DEFERRED_BYTES {
            return false;
        }
        let size = self.size;
        let pending = self.pending.get_or_insert_with(|| PendingWrites::new(size, deferral.budget.clone()));
        pending.push(first.base_offset, bytes)
    }

    /// Writes the deferred bytes below the file position `upto`, and discards the remaining deferred bytes.
    pub(crate) fn write_deferred(&mut self, storage: &LogStorage, upto: u64) -> Result<(), StorageError> {
        if let Some(pending) = &self.pending {
            let path = self.path(storage);
            let file = self.file_to_write(storage)?;
            pending.write_deferred(&*file, upto, false).context("write", &path)?;
            self.pending = None;
        }
        Ok(())
    }

    /// Writes the deferred bytes below `position`, and then truncates the file at `position`. If the disk is full, the
    /// segment is unchanged.
    pub(super) fn truncate_file(&mut self, storage: &LogStorage, position: u64) -> Result<(), StorageError> {
        let path = self.path(storage);
        let file = self.file_to_write(storage)?;
        match &self.pending {
            Some(pending) => pending.write_deferred(&*file, position, true).context("truncate", &path)?,
            None => file.set_length(position).context("truncate", &path)?,
        }
        self.pending = None;
        Ok(())
    }

    /// Returns the deferred writes that a flush starting now has to write before its sync.
    pub(crate) fn due_writes(&self) -> Option<DueWrites> {
        self.pending.as_ref().filter(|pending| !pending.is_empty()).map(PendingWrites::due)
    }

    /// Returns whether to write the deferred appends to the file now, ahead of the next flush. That is the case once
    /// more than `bytes` bytes have been appended since this method last returned true. Durable bytes do not count.
    pub(crate) fn request_write(&mut self, bytes: u64) -> bool {
        let from = self.durable_size();
        self.pending.as_mut().is_some_and(|pending| pending.request_write(from, bytes))
    }

    /// Records that a flush has synced the file up to `size`.
    pub(crate) fn mark_synced(&mut self, size: u64) {
        self.synced_size = self.synced_size.max(size);
        if self.synced_size == self.size {
            self.file.mark_synced();
        }
        if let Some(pending) = &mut self.pending {
            pending.written(size);
            // Drop `pending` only once the whole segment is synced. Until then, a running flush may still use the lock
            // in `pending` that coordinates writes to the file.
            if pending.is_empty() && self.synced_size == self.size {
                self.pending = None;
            }
        }
    }

    /// Returns the base offset of the oldest deferred append, or `None` if no append is deferred.
    pub(crate) fn first_deferred_offset(&self) -> Option<Offset> {
        self.pending.as_ref().and_then(PendingWrites::first_offset)
    }
}

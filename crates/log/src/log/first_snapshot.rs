//! Replaces a corrupt producer snapshot at the start of the first segment.
//!
//! No replay can rebuild that snapshot, because its batches are deleted. Producers may still retry them. Each later
//! producer state has the batches that can be retried, and so does another replica. Without a later state, the corrupt
//! file stays until the repair, so that a restart finds the loss again.

use bytes::Bytes;
use raftsman_types::Offset;

use super::Log;
use super::partition_files::{has_snapshot, list_snapshots, read_snapshot, remove_snapshot, snapshot_path};
use crate::atomic_file::write_atomically;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::OpenMode;
use crate::producer::{ProducerSnapshot, ProducerState, TransactionSeal, decode_snapshot, encode_snapshot};
use crate::storage::LogStorage;

/// What a log sends in place of producers that it has lost. It is no valid snapshot, so the receiver has lost them too.
pub const LOST_PRODUCERS: &[u8] = b"lost";

impl Log {
    /// The offset below which the producers' batches are unknown, because the only snapshot of them is corrupt.
    pub fn lost_snapshot(&self) -> Option<Offset> {
        self.has_lost_snapshot.then(|| self.segments[0].base_offset)
    }

    /// Returns the replacement for another replica's [`lost_snapshot`](Log::lost_snapshot), or [`LOST_PRODUCERS`].
    /// Returns `None` if this log has to catch up or to be repaired first.
    pub fn snapshot_for_repair(&self, offset: Offset) -> Option<Bytes> {
        let is_complete = offset <= self.log_end_offset && !self.lacks_producer_state();
        (is_complete || self.has_lost_snapshot).then(|| self.producers_below(offset))
    }

    /// Makes sure that a snapshot records the producers below segment `i`, which is or will be the first one. Returns
    /// whether that needed a write.
    pub(super) fn preserve_producers_below(&mut self, i: usize) -> Result<bool, StorageError> {
        let base = self.segments[i].base_offset;
        if self.has_lost_snapshot {
            return match create_lost_snapshot(&self.storage, base) {
                // A full disk needs the deletion more than the record of the loss.
                Err(error) if error.is_out_of_space() => Ok(false),
                created => created.map(|()| false),
            };
        }
        // Recovery would take a snapshot after a gap of Kafka's for the sign of a lost segment.
        let follows_gap = i > 0 && self.segments[i - 1].is_before_gap;
        if base == 0 || follows_gap || self.lacks_producer_state() || read_snapshot(&self.storage, base)?.is_some() {
            return Ok(false);
        }
        let producers = self.producers.below(base, usize::MAX);
        if producers.len() == 0 && !has_snapshot(&self.storage, base)? {
            return Ok(false);
        }
        let snapshot = encode_snapshot(&producers, base, TransactionSeal::default());
        self.side_files.sync_snapshot(&self.storage, base, &snapshot).map(|()| true)
    }

    /// Durably replaces the lost snapshot at `offset`, and rebuilds the producer state. An empty `snapshot` has no
    /// producers. Returns false if `snapshot` is invalid, or if the log lacks no snapshot at `offset`.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless a transient error prevents the write.
    pub fn replace_lost_snapshot(&mut self, offset: Offset, snapshot: &[u8]) -> Result<bool, LogError> {
        self.check_online()?;
        let snapshot = match snapshot {
            [] => encode_snapshot(&self.producers.below(offset, usize::MAX), offset, TransactionSeal::default()),
            _ => snapshot.to_vec(),
        };
        if self.lost_snapshot() != Some(offset) || decode_snapshot(snapshot.clone(), offset).is_err() {
            return Ok(false);
        }
        self.storage.reserve_files()?;
        let written = self.write_only_snapshot(offset, &snapshot);
        self.take_offline_unless_transient(written)?;
        self.has_lost_snapshot = false;
        let restored = self.restore_producers(vec![offset]).map_err(StorageError::into_permanent);
        self.take_offline_on_error(restored)?;
        Ok(true)
    }

    /// Removes the later snapshots first, because a replay has built them without the lost one.
    fn write_only_snapshot(&mut self, offset: Offset, snapshot: &[u8]) -> Result<(), StorageError> {
        let mut others = list_snapshots(&self.storage)?.into_iter().filter(|other| *other != offset);
        others.try_for_each(|other| remove_snapshot(&self.storage, other))?;
        self.side_files.remove_recovery_snapshot(&self.storage)?;
        self.count_bytes_after(None);
        self.storage.sync_directory()?;
        write_atomically(&*self.storage.fs, &snapshot_path(&self.storage, offset), snapshot)
    }

    /// Like [`derive_first_snapshot`](Log::derive_first_snapshot), and replaces a corrupt file or records its loss.
    pub(super) fn restore_first_snapshot(
        &mut self,
        snapshots: &[Offset],
    ) -> Result<Option<ProducerSnapshot>, StorageError> {
        let base = self.segments[0].base_offset;
        let derived = self.encode_first_snapshot(snapshots)?;
        if base > 0 && !self.has_lost_snapshot && snapshots.contains(&base) {
            match &derived {
                Some(snapshot) => self.side_files.sync_snapshot(&self.storage, base, snapshot)?,
                None => self.has_lost_snapshot = true,
            }
        }
        Ok(derived.and_then(|snapshot| decode_snapshot(snapshot, base).ok()))
    }

    /// Derives the snapshot from a later state. `snapshots` has the offsets of the `.snapshot` files.
    pub(super) fn derive_first_snapshot(&self, snapshots: &[Offset]) -> Result<Option<ProducerSnapshot>, StorageError> {
        let derived = self.encode_first_snapshot(snapshots)?;
        Ok(derived.and_then(|snapshot| decode_snapshot(snapshot, self.segments[0].base_offset).ok()))
    }

    fn encode_first_snapshot(&self, snapshots: &[Offset]) -> Result<Option<Vec<u8>>, StorageError> {
        let base = self.segments[0].base_offset;
        if base == 0 {
            return Ok(None);
        }
        let mut later = snapshots.iter().filter(|offset| **offset >= base);
        let stored = later.find_map(|offset| read_snapshot(&self.storage, *offset).transpose());
        let deleted = match stored.or_else(|| self.recovery_producers(base, Offset::MAX).transpose()).transpose()? {
            Some(later) => {
                let mut state = ProducerState::new(Some(&self.producers.budget().for_copy()));
                later.load_into(&mut state, self.producers.budget().now());
                state.below(base, usize::MAX)
            }
            None if self.producers.len() == 0 => return Ok(None),
            None => self.producers.below(base, usize::MAX),
        };
        Ok(Some(encode_snapshot(&deleted, base, TransactionSeal::default())))
    }
}

/// Durably creates an empty snapshot file, which counts as corrupt, unless there is a file already.
pub(super) fn create_lost_snapshot(storage: &LogStorage, offset: Offset) -> Result<(), StorageError> {
    let path = snapshot_path(storage, offset);
    storage.fs.open(&path, OpenMode::Create).context("create", &path)?;
    storage.sync_directory()
}

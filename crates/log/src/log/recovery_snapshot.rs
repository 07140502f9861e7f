//! Lets crash recovery begin within a segment, instead of reading it from its start.
//!
//! `recovery-snapshot` describes a [prefix](SegmentPrefix) of a segment, and has the producer state at its end. The file
//! gets its name only after the prefix has been synced, and a truncation below that end removes it first. Kafka and
//! earlier releases ignore the file, so it is used only if its checksums match the log. Otherwise, recovery reads the
//! whole segment.

use std::path::PathBuf;
use std::sync::Arc;

use raftsman_types::Offset;

use super::Log;
use super::partition_files::{CORRUPT_SUFFIX, Caps};
use crate::atomic_file::remove_if_exists;
use crate::error::{LogError, StorageError};
use crate::fs::{DirectoryEntry, File};
use crate::producer::{ProducerSnapshot, TransactionSeal, decode_snapshot, encode_snapshot};
use crate::segment::SegmentPrefix;
use crate::state_file::StateFile;
use crate::storage::LogStorage;

const VERSION: u8 = 1;
/// An idle log gets a snapshot after this fraction of `LogConfig::recovery_snapshot_bytes`.
const IDLE_DIVISOR: u64 = 8;
/// A log with very many producers appends this many times the size of its snapshot before it gets the next one.
const MIN_BYTES_PER_SNAPSHOT_BYTE: u64 = 8;

/// The content of `recovery-snapshot`.
#[derive(Debug)]
pub(super) struct RecoverySnapshot {
    pub prefix: SegmentPrefix,
    /// Covers the prefix's aborted transactions.
    pub seal: TransactionSeal,
    producers: ProducerSnapshot,
}

impl RecoverySnapshot {
    /// Returns `None` if the file is missing or corrupt.
    fn read(storage: &LogStorage) -> Result<Option<RecoverySnapshot>, StorageError> {
        let decode = |content: &[u8]| {
            let mut rest = content.strip_prefix(&[VERSION])?;
            let prefix = SegmentPrefix::decode(&mut rest)?;
            let producers = decode_snapshot(rest.to_vec(), prefix.end).ok()?;
            Some(RecoverySnapshot { prefix, seal: producers.seal?, producers })
        };
        Ok(StateFile::RECOVERY_SNAPSHOT.read(&*storage.fs, &storage.directory, decode)?.intact())
    }

    /// Returns the snapshot of a log that is being opened, and durably removes one that must not be used. Recovery
    /// could otherwise truncate the log below it.
    pub(super) fn open(
        storage: &LogStorage,
        entries: &[DirectoryEntry],
        caps: Option<Caps>,
        is_log_corrupt: bool,
    ) -> Result<Option<RecoverySnapshot>, StorageError> {
        if !entries.iter().any(|entry| entry.name == StateFile::RECOVERY_SNAPSHOT.name()) {
            return Ok(None);
        }
        let is_log_corrupt = is_log_corrupt || entries.iter().any(|entry| entry.name.ends_with(CORRUPT_SUFFIX));
        // A cap shows a truncation, which an earlier release would have made without removing the file.
        let is_below_cap = |it: &RecoverySnapshot| caps.is_none_or(|caps| it.prefix.end <= caps.recovery_point);
        match RecoverySnapshot::read(storage)?.filter(|it| !is_log_corrupt && is_below_cap(it)) {
            Some(snapshot) if snapshot.prefix.matches_batches(storage)? => Ok(Some(snapshot)),
            _ => StateFile::RECOVERY_SNAPSHOT.remove(&*storage.fs, &storage.directory).map(|()| None),
        }
    }
}

/// How far a log is from its next snapshot.
#[derive(Debug, Default)]
pub(super) struct SnapshotProgress {
    pub appended_bytes: u64,
    last_snapshot_bytes: u64,
}

/// A recovery snapshot that is being written, mostly without the log's lock. Call [`Log::begin_recovery_snapshot`],
/// flush the log, then call [`SnapshotDraft::write`], [`Log::install_recovery_snapshot`] and [`SnapshotDraft::sync_name`].
#[derive(Debug)]
pub struct SnapshotDraft {
    storage: LogStorage,
    generation: u64,
    prefix: SegmentPrefix,
    batches: Option<Arc<dyn File>>,
    producers: Vec<u8>,
    temporary: Option<PathBuf>,
}

impl SnapshotDraft {
    /// Syncs the segment's indexes, and writes the snapshot to a temporary file.
    ///
    /// # Errors
    /// An I/O error. Unless it is transient, the log must be opened again, because a sync may have failed.
    pub fn write(&mut self) -> Result<(), LogError> {
        let Some(prefix) = self.prefix.complete(&self.storage, self.batches.take())? else { return Ok(()) };
        let mut content = vec![VERSION];
        prefix.encode(&mut content);
        content.append(&mut self.producers);
        match StateFile::RECOVERY_SNAPSHOT.write_temporary(&*self.storage.fs, &self.storage.directory, &content) {
            // The replica was deleted or moved.
            Err(error) if error.is_not_found() => {}
            written => self.temporary = Some(written?),
        }
        Ok(())
    }

    /// Makes the installed snapshot survive a power failure.
    ///
    /// # Errors
    /// As for [`SnapshotDraft::write`].
    pub fn sync_name(self) -> Result<(), LogError> {
        match self.storage.sync_directory() {
            Err(error) if error.is_not_found() => Ok(()),
            synced => Ok(synced?),
        }
    }
}

impl Log {
    /// Returns whether crash recovery would have to read so much that the log should get a new recovery snapshot.
    pub fn wants_recovery_snapshot(&self, is_idle: bool) -> bool {
        let SnapshotProgress { appended_bytes, last_snapshot_bytes } = self.snapshot_progress;
        let interval = self.config.recovery_snapshot_bytes / if is_idle { IDLE_DIVISOR } else { 1 };
        appended_bytes > interval.max(last_snapshot_bytes * MIN_BYTES_PER_SNAPSHOT_BYTE) && self.can_be_snapshotted()
    }

    fn can_be_snapshotted(&self) -> bool {
        let is_intact = !self.lacks_producer_state() && !self.segments.iter().any(|it| it.is_known_corrupt());
        is_intact && self.segments.last().is_some_and(|active| active.size > 0)
    }

    /// Begins a recovery snapshot at the log end offset. Returns `None` if the active segment is empty, or a segment is
    /// corrupt.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn begin_recovery_snapshot(&mut self) -> Result<Option<SnapshotDraft>, LogError> {
        self.check_online()?;
        if !self.can_be_snapshotted() {
            return Ok(None);
        }
        // Also after a failure, wait for the next interval.
        self.snapshot_progress.appended_bytes = 0;
        let (storage, end) = (self.storage.clone(), self.log_end_offset);
        let active = self.active();
        let described = active.prefix(&storage, end).and_then(|prefix| {
            Ok((prefix, active.file_if_open(), active.transactions.seal(&storage, active.base_offset)?))
        });
        let (prefix, batches, seal) = self.take_offline_unless_transient(described)?;
        let producers = encode_snapshot(&self.producers, end, seal);
        self.snapshot_progress.last_snapshot_bytes = producers.len() as u64;
        Ok(Some(SnapshotDraft { storage, generation: self.generation, prefix, batches, producers, temporary: None }))
    }

    /// Replaces the recovery snapshot. Discards the draft instead if its batches are not synced, or if the log has been
    /// truncated or repaired since the draft began.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn install_recovery_snapshot(&mut self, draft: &mut SnapshotDraft) -> Result<(), LogError> {
        self.check_online()?;
        let Some(temporary) = draft.temporary.take() else { return Ok(()) };
        let installed = match draft.generation == self.generation && draft.prefix.end <= self.synced_offset {
            true => self.side_files.install_recovery_snapshot(&self.storage, &temporary, draft.prefix.end),
            false => remove_if_exists(&*self.storage.fs, &temporary),
        };
        Ok(self.take_offline_unless_transient(installed)?)
    }

    /// Counts the part of the active segment that `prefix` leaves to recovery towards the next snapshot.
    pub(super) fn count_bytes_after(&mut self, prefix: Option<SegmentPrefix>) {
        let active = self.active();
        let covered = prefix.filter(|prefix| prefix.base_offset == active.base_offset).map_or(0, |prefix| prefix.size);
        self.snapshot_progress.appended_bytes = active.size.saturating_sub(covered);
    }

    /// Returns the producer state in the recovery snapshot, if its offset is above `after` and at most `limit`.
    pub(super) fn recovery_producers(
        &self,
        after: Offset,
        limit: Offset,
    ) -> Result<Option<ProducerSnapshot>, StorageError> {
        let Some(end) = self.side_files.recovery_snapshot().filter(|end| after < *end && *end <= limit) else {
            return Ok(None);
        };
        Ok(RecoverySnapshot::read(&self.storage)?.map(|it| it.producers).filter(|producers| producers.offset == end))
    }
}

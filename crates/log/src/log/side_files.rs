//! Writes the small files beside a log's segments, and tracks which of them still need a sync.
//!
//! - Files that recovery trusts to describe the segments change before the segments do, in [`SideFiles::apply`].
//! - A leader epoch is written before its first batch, and removed after its batches.
//! - The other files can be rebuilt, so they are written without a sync. The next flush syncs them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_types::{Offset, TopicId};

use super::partition_files::{
    CAP_NAME, Caps, PROGRESS_NAME, SNAPSHOT_SUFFIX, TOPIC_ID_NAME, base_offset_of, format_topic_id, snapshot_path,
};
use super::start_marker_name::{StartMarker, markers_among};
use super::swap_recovery::is_unfinished;
use crate::atomic_file::{move_marker, remove_if_exists, write_atomically, write_renamed};
use crate::checkpoint::format_checkpoint;
use crate::epoch_cache::EpochCache;
use crate::epoch_file::EpochFile;
use crate::error::{IoContext, StorageError};
use crate::flush::{TicketEpochs, TicketSideFiles};
use crate::flush_marker::FlushMarker;
use crate::fs::{DirectoryEntry, OpenMode};
use crate::state_file::{StateFile, StoredState};
use crate::storage::LogStorage;
use crate::verdict::Evidence;

#[derive(Debug, Default)]
pub(super) struct SideFiles {
    /// Counts the creations, renames and removals of files in the log's directory. The directory needs an fsync while
    /// this count is above `names_synced`.
    names_changed: u64,
    names_synced: u64,
    /// Whether the log's directory is new or renamed, so its parent directory still has to be synced.
    is_new: bool,
    /// The files for the next flush to sync, each with the value of `names_changed` at its latest write.
    unsynced: Vec<(PathBuf, u64)>,
    /// Whether `partition.metadata` may exist only in the page cache; see `rewriting`. The first flush
    /// rewrites the file, so that empty logs cost a restart no writes.
    must_rewrite_topic_id: bool,
    /// The offset and content of a producer snapshot whose write hit a transient error.
    deferred_snapshot: Option<(Offset, Vec<u8>)>,
    /// The offset of `recovery-snapshot`, if it exists.
    recovery_snapshot: Option<Offset>,
    start_marker: Option<StartMarker>,
    flush_marker: Arc<FlushMarker>,
    /// The content of `recovery-point-cap`, if it exists.
    caps: Option<Caps>,
    /// The last removed caps, and `names_changed` at their removal. A power failure can undo an unsynced removal.
    lifted_caps: Option<(Caps, u64)>,
    /// Whether the log has compacted batches, or received some. `compaction-progress` then exists.
    was_compacted: bool,
    epoch_file: Arc<EpochFile>,
    epoch_version: u64,
    epoch_version_durable: u64,
    /// Whether a leader epoch without batches was added or removed. Such a change does not bump `epoch_version`, and is
    /// written only with the next append or removal of records.
    empty_epoch_changed: bool,
}

/// What has to be recorded before records are deleted or replaced.
#[derive(Debug, Default)]
pub(super) struct Change {
    pub start: Option<StartMarker>,
    /// The log's generation and end offset after a truncation.
    pub truncation: Option<(u64, Offset)>,
    pub caps: Option<Caps>,
    /// Whether compaction has to start from the beginning.
    pub resets_progress: bool,
}

impl SideFiles {
    pub(super) fn open(storage: &LogStorage, caps: Option<Caps>, evidence: &Evidence) -> SideFiles {
        let may_be_unsynced = !evidence.is_clean && evidence.checkpoint.trusted_recovery_point() <= 0;
        SideFiles {
            caps,
            recovery_snapshot: evidence.recovery_snapshot,
            must_rewrite_topic_id: evidence.has_topic_id && may_be_unsynced,
            was_compacted: evidence.compaction_progress != StoredState::Missing,
            epoch_file: Arc::new(EpochFile::new(&storage.directory)),
            ..SideFiles::default()
        }
    }

    /// Starts the files of a new log with caps of 0.
    pub(super) fn create(storage: &LogStorage) -> Result<SideFiles, StorageError> {
        let mut files = SideFiles::open(storage, Some(Caps::default()), &Evidence::default());
        files.write(storage, storage.directory.join(CAP_NAME), format_checkpoint([0, 0].into_iter()).as_bytes())?;
        Ok(SideFiles { is_new: true, ..files })
    }

    /// Applies `change`, which is durable on return unless it only moves the start marker. The segments must not change
    /// before this succeeds. The log is valid after each step, so the call can be repeated after a transient error.
    pub(super) fn apply(&mut self, storage: &LogStorage, change: Change) -> Result<(), StorageError> {
        let Change { start, truncation, caps, resets_progress } = change;
        let resets_progress = resets_progress && self.was_compacted;
        if let Some(marker) = start.filter(|marker| Some(*marker) != self.start_marker) {
            self.move_start_marker(storage, marker)?;
        }
        // First lower the offsets that recovery requires the log to reach.
        if let Some((generation, end)) = truncation {
            self.names_changed += u64::from(self.flush_marker.lower(storage, generation, end)?);
        }
        if let Some(caps) = caps {
            self.lower_caps(storage, caps)?;
        }
        // Then remove what describes the records. Below those offsets, a missing snapshot could look like lost data.
        if resets_progress {
            self.reset_progress(storage)?;
        }
        if let Some((_, end)) = truncation {
            self.remove_files_past(storage, end)?;
        }
        // The counters also cover the steps of an earlier attempt that has failed.
        if (truncation.is_some() || resets_progress) && self.names_changed > self.names_synced {
            self.sync_directory(storage)?;
        }
        Ok(())
    }

    fn move_start_marker(&mut self, storage: &LogStorage, marker: StartMarker) -> Result<(), StorageError> {
        let old = self.start_marker.map(|old| old.path(storage));
        match move_marker(&*storage.fs, old.as_deref(), &marker.path(storage)) {
            Ok(()) => {
                self.start_marker = Some(marker);
                self.names_changed += 1;
            }
            Err(error) if error.is_transient() && old.is_none() => {
                tracing::warn!(%error, "the log start offset will be recorded later");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Durably writes `recovery-point-cap`. An earlier, lower bound is kept, because no checkpoint has followed it.
    fn lower_caps(&mut self, storage: &LogStorage, caps: Caps) -> Result<(), StorageError> {
        let old = self.caps.unwrap_or(caps);
        let recovery_point = caps.recovery_point.min(old.recovery_point);
        let log_start = caps.log_start.min(old.log_start);
        let text = format_checkpoint([recovery_point, log_start].into_iter());
        write_renamed(&*storage.fs, &storage.directory.join(CAP_NAME), text.as_bytes(), true)?;
        // Record the caps before the sync. Even if the sync fails, the file exists and must be removed later.
        self.caps = Some(Caps { recovery_point, log_start });
        self.sync_directory(storage)
    }

    /// Never removes the file, because its existence marks the log as compacted. An empty or torn file counts as 0.
    fn reset_progress(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        if self.write_progress(storage, 0).is_err() {
            // Emptying the file needs no disk space.
            let path = storage.directory.join(PROGRESS_NAME);
            self.names_changed += 1;
            storage.fs.open(&path, OpenMode::Truncate).context("empty", &path)?.sync_data().sync_context(&path)?;
        }
        Ok(())
    }

    /// Removes the snapshots above `end`, and unfinished compaction swaps.
    fn remove_files_past(&mut self, storage: &LogStorage, end: Offset) -> Result<(), StorageError> {
        if self.recovery_snapshot > Some(end) {
            self.remove_recovery_snapshot(storage)?;
        }
        for entry in storage.list()? {
            if is_unfinished(&entry) || base_offset_of(&entry.name, SNAPSHOT_SUFFIX) > Some(end) {
                remove_if_exists(&*storage.fs, &storage.directory.join(&entry.name))?;
                self.names_changed += 1;
            }
        }
        self.deferred_snapshot.take_if(|(offset, _)| *offset > end);
        Ok(())
    }

    /// Removes the caps and the flush marker, which the checkpoint of `recovery_point` has made unnecessary.
    pub(super) fn on_checkpointed(&mut self, storage: &LogStorage, recovery_point: Offset) -> Result<(), StorageError> {
        if let Some(caps) = self.caps {
            remove_if_exists(&*storage.fs, &storage.directory.join(CAP_NAME))?;
            self.names_changed += 1;
            self.lifted_caps = Some((caps, self.names_changed));
            self.caps = None;
        }
        self.flush_marker.on_checkpointed(storage, recovery_point)
    }

    /// Returns whether the caps that a power failure would leave allow this checkpointed log start offset.
    pub(super) fn accepts_start(&self, checkpointed: Offset) -> bool {
        let may_come_back = self.lifted_caps.filter(|(_, change)| self.names_synced < *change).map(|(caps, _)| caps);
        self.caps.into_iter().chain(may_come_back).all(|caps| checkpointed <= caps.log_start)
    }

    /// Adopts the highest flush marker and the topic's highest start marker of an opened log, and removes the others.
    pub(super) fn load_markers(
        &mut self,
        storage: &LogStorage,
        entries: &[DirectoryEntry],
        topic_id: TopicId,
        recovery_point: Offset,
    ) -> Result<(), StorageError> {
        self.flush_marker.load(storage, entries, recovery_point)?;
        self.start_marker = markers_among(entries, topic_id).pop();
        let stored = entries.iter().filter_map(|entry| StartMarker::parse(&entry.name));
        let mut outdated = stored.filter(|marker| Some(*marker) != self.start_marker);
        outdated.try_for_each(|marker| remove_if_exists(&*storage.fs, &marker.path(storage)))
    }

    pub(super) fn has_start_marker(&self) -> bool {
        self.start_marker.is_some()
    }

    /// Recreates a start marker that was removed while the log was open. Returns whether it was missing.
    pub(super) fn restore_start_marker(&mut self, storage: &LogStorage) -> Result<bool, StorageError> {
        let Some(path) = self.start_marker.map(|marker| marker.path(storage)) else { return Ok(false) };
        if storage.fs.exists(&path).context("check", &path)? {
            return Ok(false);
        }
        move_marker(&*storage.fs, None, &path)?;
        self.names_changed += 1;
        Ok(true)
    }

    pub(super) fn remove_start_marker(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        self.names_changed += 1;
        self.start_marker.take().map_or(Ok(()), |marker| remove_if_exists(&*storage.fs, &marker.path(storage)))
    }

    pub(super) fn remove_flush_marker(&self, storage: &LogStorage) -> Result<(), StorageError> {
        self.flush_marker.remove(storage)
    }

    pub(super) fn recovery_snapshot(&self) -> Option<Offset> {
        self.recovery_snapshot
    }

    /// Renames a synced snapshot at offset `at` into place. No flush waits for that to be durable.
    pub(super) fn install_recovery_snapshot(
        &mut self,
        storage: &LogStorage,
        temporary: &Path,
        at: Offset,
    ) -> Result<(), StorageError> {
        let path = StateFile::RECOVERY_SNAPSHOT.path(&storage.directory);
        storage.fs.rename(temporary, &path).context("rename into place", &path)?;
        self.recovery_snapshot = Some(at);
        Ok(())
    }

    /// The caller must sync the directory before the batches below the snapshot change.
    pub(super) fn remove_recovery_snapshot(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        if self.recovery_snapshot.is_some() {
            remove_if_exists(&*storage.fs, &StateFile::RECOVERY_SNAPSHOT.path(&storage.directory))?;
            self.recovery_snapshot = None;
            self.names_changed += 1;
        }
        Ok(())
    }

    pub(super) fn was_compacted(&self) -> bool {
        self.was_compacted
    }

    pub(super) fn write_progress(&mut self, storage: &LogStorage, first_dirty: Offset) -> Result<(), StorageError> {
        self.was_compacted = true;
        let text = format_checkpoint([first_dirty].into_iter());
        self.write(storage, storage.directory.join(PROGRESS_NAME), text.as_bytes())
    }

    pub(super) fn write_topic_id(&mut self, storage: &LogStorage, topic_id: TopicId) -> Result<(), StorageError> {
        self.write(storage, storage.directory.join(TOPIC_ID_NAME), format_topic_id(topic_id).as_bytes())
    }

    /// Writes the producer snapshot at offset `at`. If the power fails before a flush, its CRC reveals a torn write.
    pub(super) fn write_snapshot(&mut self, storage: &LogStorage, at: Offset, data: &[u8]) -> Result<(), StorageError> {
        self.write(storage, snapshot_path(storage, at), data)
    }

    /// Durably writes a snapshot that no batches can rebuild. After a transient error, each flush retries the write.
    pub(super) fn sync_snapshot(&mut self, storage: &LogStorage, at: Offset, data: &[u8]) -> Result<(), StorageError> {
        match write_atomically(&*storage.fs, &snapshot_path(storage, at), data) {
            Err(error) if error.is_transient() => {
                tracing::warn!(log = %storage.directory.display(), %error, "could not write the producer snapshot; the next flush tries again");
                self.deferred_snapshot = Some((at, data.to_vec()));
                Ok(())
            }
            written => written,
        }
    }

    fn write(&mut self, storage: &LogStorage, path: PathBuf, bytes: &[u8]) -> Result<(), StorageError> {
        write_renamed(&*storage.fs, &path, bytes, false)?;
        self.on_written([path]);
        Ok(())
    }

    /// Makes the next flush sync these files and their names, even if a running flush has synced them already.
    pub(super) fn on_written(&mut self, paths: impl IntoIterator<Item = PathBuf>) {
        for path in paths {
            self.names_changed += 1;
            self.unsynced.retain(|(earlier, _)| *earlier != path);
            self.unsynced.push((path, self.names_changed));
        }
    }

    /// Makes the next flush sync the log's directory.
    pub(super) fn on_names_changed(&mut self) {
        self.names_changed += 1;
    }

    pub(super) fn names_changed(&self) -> u64 {
        self.names_changed
    }

    pub(super) fn sync_directory(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        storage.sync_directory()?;
        self.names_synced = self.names_changed;
        Ok(())
    }

    /// Makes the next flush sync the parent directory, and the files that a new log starts with.
    pub(super) fn mark_new(&mut self, storage: &LogStorage) {
        self.is_new = true;
        self.on_written([TOPIC_ID_NAME, CAP_NAME].map(|name| storage.directory.join(name)));
    }

    pub(super) fn is_new(&self) -> bool {
        self.is_new
    }

    /// Follows a rename of the log's directory. The next flush makes the rename durable.
    pub(super) fn on_moved(&mut self, directory: &Path) {
        self.unsynced.iter_mut().for_each(|(path, _)| *path = directory.join(path.file_name().unwrap_or_default()));
        self.epoch_file = Arc::new(EpochFile::new(directory));
        self.names_changed += 1;
        self.is_new = true;
    }

    /// Keeps running flushes from writing files by their paths.
    pub(super) fn detach_flushes(&mut self, storage: &LogStorage) {
        self.flush_marker.close();
        if self.epoch_version > self.epoch_version_durable {
            std::mem::replace(&mut self.epoch_file, Arc::new(EpochFile::new(&storage.directory))).close();
            self.epoch_version += 1;
        }
    }

    /// Makes the next append or flush write the leader epochs.
    pub(super) fn on_epochs_changed(&mut self) {
        self.epoch_version += 1;
    }

    pub(super) fn on_empty_epoch_changed(&mut self) {
        self.empty_epoch_changed = true;
    }

    /// Returns whether `leader-epoch-checkpoint` should list all epochs that have batches.
    pub(super) fn has_written_epochs(&self) -> bool {
        self.epoch_file.has(self.epoch_version)
    }

    /// Writes the leader epochs without a sync, if they differ from the file or the caller has just changed them.
    pub(super) fn write_epochs(
        &mut self,
        storage: &LogStorage,
        epochs: &EpochCache,
        has_changed: bool,
    ) -> Result<(), StorageError> {
        let version = self.epoch_version + u64::from(has_changed || self.empty_epoch_changed);
        self.epoch_file.write_unsynced(&*storage.fs, version, epochs.entries())?;
        self.epoch_version = version;
        self.empty_epoch_changed = false;
        Ok(())
    }

    /// Writes the leader epochs durably, if they have changed.
    pub(super) fn sync_epochs(&mut self, storage: &LogStorage, epochs: &EpochCache) -> Result<(), StorageError> {
        self.epoch_version += u64::from(std::mem::take(&mut self.empty_epoch_changed));
        if self.epoch_version > self.epoch_version_durable {
            self.epoch_file.write_unsynced(&*storage.fs, self.epoch_version, epochs.entries())?;
            self.epoch_file.sync_content(&*storage.fs)?;
            self.sync_directory(storage)?;
            self.epoch_version_durable = self.epoch_version;
        }
        Ok(())
    }

    /// Returns whether the content of all written files is durable.
    pub(super) fn is_content_synced(&self) -> bool {
        self.epoch_version <= self.epoch_version_durable && self.unsynced.is_empty()
    }

    /// Returns whether a flush has nothing to write or sync, apart from batches.
    pub(super) fn is_synced(&self) -> bool {
        let has_deferred_writes = self.must_rewrite_topic_id || self.deferred_snapshot.is_some();
        self.is_content_synced() && self.names_changed <= self.names_synced && !self.is_new && !has_deferred_writes
    }

    /// Writes the files that were left to the next flush.
    pub(super) fn write_deferred(&mut self, storage: &LogStorage, topic_id: TopicId) -> Result<(), StorageError> {
        if let Some((offset, snapshot)) = self.deferred_snapshot.clone() {
            self.write_snapshot(storage, offset, &snapshot)?;
            self.deferred_snapshot = None;
        }
        if self.must_rewrite_topic_id {
            // Write in place, so that a power failure cannot replace a durable file with an empty one.
            let path = storage.directory.join(TOPIC_ID_NAME);
            let file = storage.fs.open(&path, OpenMode::Create).context("open", &path)?;
            file.write_all_at(format_topic_id(topic_id).as_bytes(), 0).context("write", &path)?;
            self.on_written([path]);
            self.must_rewrite_topic_id = false;
        }
        Ok(())
    }

    pub(super) fn begin_flush(&self, epochs: &EpochCache) -> TicketSideFiles {
        TicketSideFiles {
            unsynced: self.unsynced.clone(),
            names: (self.names_changed > self.names_synced).then_some(self.names_changed),
            is_new: self.is_new,
            epochs: (self.epoch_version > self.epoch_version_durable).then(|| TicketEpochs {
                version: self.epoch_version,
                entries: epochs.entries().to_vec(),
                file: Arc::clone(&self.epoch_file),
            }),
            marker: Arc::clone(&self.flush_marker),
        }
    }

    pub(super) fn complete_flush(&mut self, synced: TicketSideFiles) {
        self.unsynced.retain(|file| !synced.unsynced.contains(file));
        self.is_new &= !synced.is_new;
        self.names_synced = self.names_synced.max(synced.names.unwrap_or(0));
        self.epoch_version_durable = self.epoch_version_durable.max(synced.epochs.map_or(0, |epochs| epochs.version));
    }
}

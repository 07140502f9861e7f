//! Records the first flush of each segment, so that recovery can tell a lost segment from an unflushed write.
//!
//! The checkpointed recovery point is a few seconds old, or older if the checkpoint cannot be written, and segments
//! above it may have been acknowledged. The record is the name of an empty file. A flush renames the file after it has
//! synced the segments, and before it syncs the directory for the new segment.
//!
//! Releases up to 0.3.0 do not lower the marker when they truncate a log. It is therefore ignored after a clean
//! shutdown.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raftsman_types::Offset;

use crate::atomic_file::{move_marker, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::DirectoryEntry;
use crate::segment::Segment;
use crate::storage::LogStorage;

pub(crate) const FLUSHED_PREFIX: &str = "raftsman-flushed-";

/// A log shares this with its flush tickets, which run without the log's lock.
#[derive(Debug, Default)]
pub(crate) struct FlushMarker(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Everything below this offset is durable in the segments. 0 if there is no file.
    offset: Offset,
    /// The log's generation after its last truncation. Earlier flushes may have synced records that no longer exist.
    generation: u64,
}

fn path(storage: &LogStorage, offset: Offset) -> PathBuf {
    storage.directory.join(format!("{FLUSHED_PREFIX}{offset:020}"))
}

/// There are several markers if the directory was copied over an older copy.
fn offsets(entries: &[DirectoryEntry]) -> impl Iterator<Item = Offset> {
    let digits = entries.iter().filter_map(|entry| entry.name.strip_prefix(FLUSHED_PREFIX));
    digits.filter(|digits| digits.len() == 20).filter_map(|digits| digits.parse().ok())
}

/// Returns the offset that the files of a replica record as flushed, or 0.
pub(crate) fn marked_offset(entries: &[DirectoryEntry]) -> Offset {
    offsets(entries).fold(0, Offset::max)
}

impl FlushMarker {
    /// Keeps the highest marker that the opened log reaches, and removes the others. Returns whether it removed any.
    pub(crate) fn load(
        &self,
        storage: &LogStorage,
        entries: &[DirectoryEntry],
        log_end_offset: Offset,
    ) -> Result<bool, StorageError> {
        let kept = offsets(entries).filter(|offset| *offset <= log_end_offset).fold(0, Offset::max);
        self.state().offset = kept;
        let outdated = Vec::from_iter(offsets(entries).filter(|offset| *offset != kept));
        outdated.iter().try_for_each(|offset| remove_if_exists(&*storage.fs, &path(storage, *offset)))?;
        Ok(!outdated.is_empty())
    }

    /// Records a flush that has synced everything below `upto`, unless the marker already covers a record of the
    /// newest segment, which begins at `base_offset`. Returns whether the directory needs a sync.
    ///
    /// After a transient error, a later flush tries again. A full disk must not keep a log from being flushed.
    pub(crate) fn advance(
        &self,
        storage: &LogStorage,
        generation: u64,
        base_offset: Offset,
        upto: Offset,
    ) -> Result<bool, StorageError> {
        let mut state = self.state();
        if base_offset == 0 || generation < state.generation || state.offset >= upto.min(base_offset + 1) {
            return Ok(false);
        }
        // Since the flush began, the directory may have been renamed, and a new replica may have taken its name.
        let segment = Segment::log_path(storage, base_offset);
        let moved = storage.fs.exists(&segment).context("check", &segment);
        match moved.and_then(|exists| if exists { state.move_to(storage, upto).map(|()| true) } else { Ok(false) }) {
            Err(error) if error.is_transient() => {
                tracing::debug!(%error, "the flushed offset will be recorded later");
                Ok(false)
            }
            moved => moved,
        }
    }

    /// Lowers the marker before a truncation to `new_end`, which begins `generation`. Returns whether the directory
    /// needs a sync first.
    pub(crate) fn lower(&self, storage: &LogStorage, generation: u64, new_end: Offset) -> Result<bool, StorageError> {
        let mut state = self.state();
        state.generation = generation;
        if state.offset <= new_end.max(0) {
            return Ok(false);
        }
        match state.move_to(storage, new_end) {
            Err(error) if error.is_transient() => state.move_to(storage, 0)?,
            moved => moved?,
        }
        Ok(true)
    }

    /// Recreates a file that was removed while the log was open. Returns whether it was missing.
    pub(crate) fn recreate(&self, storage: &LogStorage) -> Result<bool, StorageError> {
        let state = self.state();
        let path = path(storage, state.offset);
        if state.offset == 0 || storage.fs.exists(&path).context("check", &path)? {
            return Ok(false);
        }
        move_marker(&*storage.fs, None, &path).map(|()| true)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Renames or creates the file. Removes it if `offset` is not positive.
    fn move_to(&mut self, storage: &LogStorage, offset: Offset) -> Result<(), StorageError> {
        let old = path(storage, self.offset);
        match offset > 0 {
            true => move_marker(&*storage.fs, (self.offset > 0).then_some(&old), &path(storage, offset))?,
            false => remove_if_exists(&*storage.fs, &old)?,
        }
        self.offset = offset.max(0);
        Ok(())
    }
}

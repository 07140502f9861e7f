//! Records the first flush of each segment, so that recovery can tell a lost segment from an unflushed write.
//!
//! The checkpointed recovery point is a few seconds old, or older if the checkpoint cannot be written, and segments
//! above it may have been acknowledged. The record is the name of an empty file. A flush creates or renames the file
//! after it has synced the segments, and before it syncs the directory for the new segment.
//!
//! The file is removed once the checkpoint has reached it. A graceful shutdown therefore leaves none to Kafka or to
//! releases up to 0.3.0, which would not lower it when they truncate the log.

use std::path::PathBuf;

use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_types::Offset;

use crate::atomic_file::{move_marker, remove_if_exists};
use crate::error::StorageError;
use crate::fs::DirectoryEntry;
use crate::storage::LogStorage;

pub(crate) const FLUSHED_PREFIX: &str = "raftsman-flushed-";

/// A log shares this with its flush tickets, which run without the log's lock.
#[derive(Debug, Default)]
pub(crate) struct FlushMarker(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The offset in the file's name, or 0 if there is no file. Everything below it is durable in the segments.
    marked: Offset,
    /// The checkpointed recovery point, or lower after a truncation.
    checkpointed: Offset,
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
    /// Adopts the highest marker of a log that has just been opened, and removes the others.
    pub(crate) fn load(
        &self,
        storage: &LogStorage,
        entries: &[DirectoryEntry],
        checkpointed: Offset,
    ) -> Result<(), StorageError> {
        let marked = marked_offset(entries);
        *self.state() = State { marked, checkpointed, generation: 0 };
        let mut outdated = offsets(entries).filter(|offset| *offset < marked);
        outdated.try_for_each(|offset| remove_if_exists(&*storage.fs, &path(storage, offset)))
    }

    /// Records a flush that has synced everything below `upto`, unless the marker or the checkpoint already covers a
    /// record of the newest segment, which begins at `base_offset`. Returns whether the directory needs a sync.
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
        if generation < state.generation || state.marked.max(state.checkpointed) >= upto.min(base_offset + 1) {
            return Ok(false);
        }
        match state.move_to(storage, upto) {
            Err(error) if error.is_transient() => {
                tracing::debug!(%error, "the flushed offset will be recorded later");
                Ok(false)
            }
            moved => moved.map(|()| true),
        }
    }

    /// Keeps all flushes, running or later, from recording anything.
    pub(crate) fn close(&self) {
        self.state().generation = u64::MAX;
    }

    pub(crate) fn remove(&self, storage: &LogStorage) -> Result<(), StorageError> {
        self.state().move_to(storage, 0)
    }

    /// Removes the file if the checkpoint has reached it. The removal needs no sync.
    pub(crate) fn on_checkpointed(&self, storage: &LogStorage, recovery_point: Offset) -> Result<(), StorageError> {
        let mut state = self.state();
        state.checkpointed = recovery_point;
        if (1..=recovery_point).contains(&state.marked) { state.move_to(storage, 0) } else { Ok(()) }
    }

    /// Lowers the marker before a truncation to `new_end`, which begins `generation`. Returns whether the directory
    /// needs a sync first.
    pub(crate) fn lower(&self, storage: &LogStorage, generation: u64, new_end: Offset) -> Result<bool, StorageError> {
        let (mut state, new_end) = (self.state(), new_end.max(0));
        state.generation = generation;
        state.checkpointed = state.checkpointed.min(new_end);
        if state.marked <= new_end {
            return Ok(false);
        }
        match state.move_to(storage, new_end) {
            Err(error) if error.is_transient() => state.move_to(storage, 0)?,
            moved => moved?,
        }
        Ok(true)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    /// Renames or creates the file, or removes it if `offset` is 0.
    fn move_to(&mut self, storage: &LogStorage, offset: Offset) -> Result<(), StorageError> {
        let old = path(storage, self.marked);
        match offset {
            0 => remove_if_exists(&*storage.fs, &old)?,
            _ => move_marker(&*storage.fs, (self.marked > 0).then_some(&old), &path(storage, offset))?,
        }
        self.marked = offset;
        Ok(())
    }
}

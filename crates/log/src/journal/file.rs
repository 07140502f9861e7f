//! One of the journal's two files.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::format::{BLOCK_BYTES, FILLER, is_zeroed};
use super::generation::Generation;
use super::head::Head;
use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode};

/// A file is filled in chunks of this size, so that growing it does not starve concurrent flushes.
const FILL_BYTES: u64 = 256 << 10;

#[derive(Debug)]
pub(super) struct JournalFile {
    pub(super) generation: Generation,
    pub(super) path: PathBuf,
    /// The preallocated size. Writes below it change no file system metadata.
    pub(super) capacity: u64,
    /// A range that includes every block that records have filled with zeros.
    zeroed: Option<Range<u64>>,
    pub(super) file: Arc<dyn File>,
}

impl JournalFile {
    /// Creates an empty journal file. The caller has to sync the directory.
    pub(super) fn create(
        fs: &dyn FileSystem,
        directory: &Path,
        generation: Generation,
    ) -> Result<JournalFile, StorageError> {
        let path = generation.path(directory);
        fs.open(&path, OpenMode::Create).context("create", &path)?;
        let file = fs.open(&path, OpenMode::Direct).context("open", &path)?;
        Ok(JournalFile { generation, path, capacity: 0, zeroed: None, file })
    }

    /// Extends the file to at least `capacity` bytes. After a transient error, the file has its old size.
    pub(super) fn grow(&mut self, capacity: u64) -> Result<(), StorageError> {
        if capacity <= self.capacity {
            return Ok(());
        }
        if let Err(error) = self.fill(self.capacity..capacity) {
            self.file.set_length(self.capacity).context("truncate", &self.path)?;
            return Err(error);
        }
        self.capacity = capacity;
        Ok(())
    }

    /// Durably marks a range of the file as unused.
    fn fill(&self, range: Range<u64>) -> Result<(), StorageError> {
        let mut buffer = AlignedBuffer::default();
        for position in range.clone().step_by(FILL_BYTES as usize) {
            let piece = buffer.first((range.end - position).min(FILL_BYTES) as usize);
            piece.fill(FILLER);
            self.file.write_all_at(piece, position).context("write", &self.path)?;
        }
        self.file.sync_data().sync_context(&self.path)
    }

    /// Must be called for each frame, so that [`reuse`](Self::reuse) can replace the blocks that it fills with zeros.
    pub(super) fn note_frame(&mut self, frame: &[u8], position: u64) {
        let end = position + frame.len() as u64;
        if frame.chunks(BLOCK_BYTES).any(is_zeroed) {
            self.zeroed.get_or_insert(position..end).end = end;
        }
    }

    /// Durably invalidates all entries by renaming the file for the generation after `active`, which has a new salt.
    /// Can be repeated after a transient error.
    pub(super) fn reuse(
        &mut self,
        fs: &dyn FileSystem,
        directory: &Path,
        active: Generation,
    ) -> Result<(), StorageError> {
        if self.generation < active {
            let generation = Generation::new(active.number + 1);
            let path = generation.path(directory);
            fs.rename(&self.path, &path).context("rename", &self.path)?;
            self.generation = generation;
            self.path = path;
        }
        Head::Open(self.generation).replace(fs, directory, &[Head::Open(active)])?;
        if let Some(zeroed) = self.zeroed.clone() {
            self.fill(zeroed)?;
            self.zeroed = None;
        }
        Ok(())
    }
}

/// Removes a directory's journal files durably, the older file first. If a crash left only the older file, recovery
/// would replay entries that the newer file had cancelled with `Entry::Forget`.
pub(super) fn remove_all(fs: &dyn FileSystem, directory: &Path) -> Result<(), StorageError> {
    for generation in Generation::list(fs, directory)? {
        remove_if_exists(fs, &generation.path(directory))?;
        fs.sync_directory(directory).sync_context(directory)?;
    }
    Ok(())
}

/// A reusable buffer that is aligned to `BLOCK_BYTES`, as direct I/O requires.
#[derive(Debug, Default)]
pub(super) struct AlignedBuffer(Vec<u8>);

impl AlignedBuffer {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns an aligned slice of `length` bytes. It holds zeros or data from an earlier use.
    pub(super) fn first(&mut self, length: usize) -> &mut [u8] {
        if self.0.len() < length + BLOCK_BYTES {
            self.0 = vec![0; length + BLOCK_BYTES];
        }
        let start = self.0.as_ptr().align_offset(BLOCK_BYTES);
        &mut self.0[start..start + length]
    }
}

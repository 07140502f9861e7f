//! One of the journal's two files.

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::format::{BLOCK_BYTES, FILLER, is_zeroed};
use super::head::Head;
use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode};

const NAME_PREFIX: &str = "raftsman-journal-";
/// A file is filled in chunks of this size, so that growing it does not starve concurrent flushes.
const FILL_BYTES: u64 = 256 << 10;

/// The sequence number and random salt in a journal file's name. The number orders the two files. A frame is valid only
/// if it has the file's salt, so renaming the file for reuse atomically invalidates all old frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Generation {
    pub(super) number: u64,
    pub(super) salt: u64,
}

impl Generation {
    pub(super) fn new(number: u64) -> Generation {
        // The salt is never 0, so that zero-filled space cannot pass for a valid frame.
        Generation { number, salt: RandomState::new().hash_one(number) | 1 }
    }

    /// Returns the generations of a directory's files, oldest first.
    pub(super) fn list(fs: &dyn FileSystem, directory: &Path) -> Result<Vec<Generation>, StorageError> {
        let entries = fs.list_matching(directory, |name| name.starts_with(NAME_PREFIX)).context("list", directory)?;
        let found = entries.iter().filter_map(|entry| Generation::parse(entry.name.strip_prefix(NAME_PREFIX)?));
        let mut generations: Vec<Generation> = found.collect();
        generations.sort_unstable();
        Ok(generations)
    }

    pub(super) fn path(self, directory: &Path) -> PathBuf {
        directory.join(format!("{NAME_PREFIX}{self}"))
    }

    pub(super) fn parse(text: &str) -> Option<Generation> {
        let (number, salt) = text.split_once('-')?;
        let generation = Generation { number: number.parse().ok()?, salt: u64::from_str_radix(salt, 16).ok()? };
        (generation.to_string() == text).then_some(generation)
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:020}-{:016x}", self.number, self.salt)
    }
}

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

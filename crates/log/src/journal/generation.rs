use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};

use crate::error::{IoContext, StorageError};
use crate::fs::FileSystem;

const NAME_PREFIX: &str = "raftsman-journal-";

/// The sequence number and random salt in a journal file's name. The number orders the two files. A frame is valid only
/// if it has the file's salt, so renaming the file for reuse atomically invalidates all old frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Generation {
    pub(crate) number: u64,
    pub(crate) salt: u64,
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

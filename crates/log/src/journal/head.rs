//! An empty file whose name identifies the newest journal file. It reveals journal files that are missing, or that come
//! from an older copy of the directory. Releases up to 0.3.0 wrote no such file.

use std::path::{Path, PathBuf};

use super::generation::Generation;
use crate::atomic_file::{move_marker, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::FileSystem;

const PREFIX: &str = "raftsman-head-";
const CLOSED: &str = "closed";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Head {
    Open(Generation),
    /// The segments have all entries, and the journal files are being removed.
    Closed,
}

impl Head {
    /// Returns the heads in a directory. There are several if the directory was copied over an older copy.
    pub(super) fn list(fs: &dyn FileSystem, directory: &Path) -> Result<Vec<Head>, StorageError> {
        let entries = fs.list_matching(directory, |name| name.starts_with(PREFIX)).context("list", directory)?;
        let parse =
            |name: &str| if name == CLOSED { Some(Head::Closed) } else { Generation::parse(name).map(Head::Open) };
        Ok(entries.iter().filter_map(|entry| parse(entry.name.strip_prefix(PREFIX)?)).collect())
    }

    /// Makes this the directory's only head, and syncs the directory.
    pub(super) fn replace(self, fs: &dyn FileSystem, directory: &Path, old: &[Head]) -> Result<(), StorageError> {
        let mut others = old.iter().filter(|old| **old != self).map(|old| old.path(directory));
        move_marker(fs, others.next().as_deref(), &self.path(directory))?;
        others.try_for_each(|path| remove_if_exists(fs, &path))?;
        fs.sync_directory(directory).sync_context(directory)
    }

    pub(super) fn path(self, directory: &Path) -> PathBuf {
        directory.join(match self {
            Head::Open(generation) => format!("{PREFIX}{generation}"),
            Head::Closed => format!("{PREFIX}{CLOSED}"),
        })
    }
}

/// What a log directory's files say about its journal.
#[derive(Debug, Clone, Default)]
pub(crate) struct JournalFiles {
    /// Whether `meta.properties` says that the directory has a journal.
    pub is_marked: bool,
    /// The journal's files, the oldest first.
    pub generations: Vec<Generation>,
    pub heads: Vec<Head>,
    /// Whether a file was truncated or zeroed.
    pub has_lost_frames: bool,
}

impl JournalFiles {
    /// Returns whether these are the two files of the journal that was last in use.
    pub(crate) fn is_current_pair(&self) -> bool {
        let is_pair = matches!(self.generations[..], [older, newer] if newer.number - older.number == 1);
        // The head is renamed after the file, so it may still name the older one.
        is_pair && self.heads.iter().all(|head| self.generations.iter().any(|file| *head == Head::Open(*file)))
    }
}

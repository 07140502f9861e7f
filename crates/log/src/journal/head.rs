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
pub(super) enum Head {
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

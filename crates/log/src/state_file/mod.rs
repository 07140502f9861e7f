//! The small files with Raftsman's own state in a log directory. Each has a checksum, and is replaced as a whole.

mod layout;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use self::layout::Layout;
use crate::atomic_file::{read_rebuildable, remove_if_exists, write_atomically, write_renamed, write_temporary};
use crate::error::{IoContext, StorageError};
use crate::fs::FileSystem;

/// A checksummed file in a log directory. The caller encodes its content, and decides what its loss means.
#[derive(Debug, Clone, Copy)]
pub struct StateFile {
    name: &'static str,
    layout: Layout,
    /// Whether a write is durable when it returns. Otherwise, a power loss can leave the file outdated or corrupt.
    is_synced: bool,
    /// The name of a copy, which is read if the file is missing or corrupt. It is not synced, so it can be outdated.
    copy: Option<&'static str>,
}

/// What a [`StateFile`] contains.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoredState<T> {
    Intact(T),
    #[default]
    Missing,
    /// The file has an unreadable block, a wrong checksum or invalid content, and no intact copy.
    Corrupt,
}

impl<T> StoredState<T> {
    pub fn intact(self) -> Option<T> {
        match self {
            StoredState::Intact(state) => Some(state),
            StoredState::Missing | StoredState::Corrupt => None,
        }
    }
}

impl StateFile {
    /// An increasing number, which reveals that the directory was restored from an older copy.
    pub(crate) const GENERATION: StateFile =
        StateFile { name: "raftsman-generation", layout: Layout::WhitespaceLine, is_synced: true, copy: None };
    /// A backup of `meta.properties`. It needs no sync, because each startup rewrites a corrupt one.
    pub(crate) const IDENTITY: StateFile =
        StateFile { name: "raftsman-identity", layout: Layout::HexLine, is_synced: false, copy: None };
    /// How far the broker has applied the metadata log, and why deletion is suspended.
    pub const METADATA_POSITION: StateFile = StateFile {
        name: "raftsman-metadata-position",
        layout: Layout::BinaryPrefix,
        is_synced: true,
        copy: Some("raftsman-metadata-position-copy"),
    };
    /// The progress of the scrubber.
    pub const SCRUB: StateFile =
        StateFile { name: "raftsman-scrub", layout: Layout::DecimalSuffix, is_synced: true, copy: None };
    /// In a replica's directory: where crash recovery can begin.
    pub(crate) const RECOVERY_SNAPSHOT: StateFile =
        StateFile { name: "recovery-snapshot", layout: Layout::HexLine, is_synced: true, copy: None };
    /// In a replica's directory: what opening needs to know of the sealed segments. Its loss costs only time.
    pub(crate) const SEGMENT_SUMMARIES: StateFile =
        StateFile { name: "segment-summaries", layout: Layout::HexLine, is_synced: false, copy: None };

    pub(crate) const fn name(self) -> &'static str {
        self.name
    }

    pub fn path(self, directory: &Path) -> PathBuf {
        directory.join(self.name)
    }

    /// Reads the file and verifies its checksum. `decode` returns `None` for invalid content.
    ///
    /// # Errors
    /// An I/O error other than an unreadable block, unless there is an intact copy.
    pub fn read<T>(
        self,
        fs: &dyn FileSystem,
        directory: &Path,
        decode: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<StoredState<T>, StorageError> {
        let read = |name| {
            let Some(bytes) = read_rebuildable(fs, &directory.join(name))? else { return Ok(StoredState::Missing) };
            Ok(self.layout.verify(&bytes).and_then(&decode).map_or(StoredState::Corrupt, StoredState::Intact))
        };
        let stored = read(self.name);
        if !matches!(stored, Ok(StoredState::Intact(_)))
            && let Some(copy @ Ok(StoredState::Intact(_))) = self.copy.map(read)
        {
            let path = self.path(directory);
            tracing::warn!(file = %path.display(), "the file is missing, corrupt or unreadable, so its copy is used");
            return copy;
        }
        stored
    }

    /// Returns the file's text, or `None` if it is missing or corrupt.
    pub(crate) fn read_text(self, fs: &dyn FileSystem, directory: &Path) -> Result<Option<String>, StorageError> {
        Ok(self.read(fs, directory, |content| String::from_utf8(content.to_vec()).ok())?.intact())
    }

    /// Replaces the file atomically.
    ///
    /// # Errors
    /// An I/O error. The file then has its previous or its new content.
    pub fn write(self, fs: &dyn FileSystem, directory: &Path, content: &[u8]) -> Result<(), StorageError> {
        let bytes = self.layout.add_checksum(content);
        if let Some(copy) = self.copy {
            write_renamed(fs, &directory.join(copy), &bytes, false)?;
        }
        let path = self.path(directory);
        if self.is_synced { write_atomically(fs, &path, &bytes) } else { write_renamed(fs, &path, &bytes, false) }
    }

    /// Writes the file under a temporary name, which it returns. The caller renames it.
    pub(crate) fn write_temporary(
        self,
        fs: &dyn FileSystem,
        directory: &Path,
        content: &[u8],
    ) -> Result<PathBuf, StorageError> {
        write_temporary(fs, &self.path(directory), &self.layout.add_checksum(content), self.is_synced)
    }

    /// Removes the file and its copy durably.
    ///
    /// # Errors
    /// An I/O error.
    pub fn remove(self, fs: &dyn FileSystem, directory: &Path) -> Result<(), StorageError> {
        for name in self.copy.into_iter().chain([self.name]) {
            remove_if_exists(fs, &directory.join(name))?;
        }
        fs.sync_directory(directory).sync_context(directory)
    }
}

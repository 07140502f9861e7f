//! The file in which a broker records how far it has applied the metadata log. This crate does not interpret the file's
//! content.

use std::path::Path;

use crate::atomic_file::{read_rebuildable, write_atomically, write_renamed};
use crate::error::StorageError;
use crate::fs::FileSystem;

pub const POSITION_FILE: &str = "raftsman-metadata-position";
const COPY: &str = "raftsman-metadata-position-copy";

/// Reads the metadata position file, if the directory has one.
///
/// # Errors
/// An I/O error.
pub fn read_position_file(fs: &dyn FileSystem, directory: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    read_rebuildable(fs, &directory.join(POSITION_FILE))
}

/// Reads the backup copy, for use when the position file is corrupt. After a power cut the copy may be stale or torn.
///
/// # Errors
/// An I/O error.
pub fn read_position_copy(fs: &dyn FileSystem, directory: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    read_rebuildable(fs, &directory.join(COPY))
}

/// Replaces the position file atomically and durably. Also replaces its backup copy, without an fsync.
///
/// # Errors
/// An I/O error. The position file keeps its previous content.
pub fn write_position_file(fs: &dyn FileSystem, directory: &Path, content: &[u8]) -> Result<(), StorageError> {
    write_renamed(fs, &directory.join(COPY), content, false)?;
    write_atomically(fs, &directory.join(POSITION_FILE), content)
}

//! A checksummed backup of `meta.properties`. The backup reveals corruption even if the corrupt file still parses, and
//! gives the operator the content to restore.
//!
//! `meta.properties` is not restored at startup, because operators also edit and remove it on purpose.

use std::path::Path;

use raftsman_types::shell_word;

use super::meta_properties::parse;
use super::{DirectoryError, LogDirectory, MetaProperties};
use crate::error::StorageError;
use crate::fs::FileSystem;
use crate::journal::Journal;
use crate::meta_file::{self, with_mark};
use crate::state_file::StateFile;

/// Returns whether `found` looks like a corrupt form of the id `original`: missing, truncated, extended or different in
/// one character. A deliberate change would replace the whole id.
fn is_corrupted(original: Option<String>, found: Option<String>) -> bool {
    match (original, found) {
        (Some(original), Some(found)) => {
            original != found && original.bytes().zip(found.bytes()).filter(|(a, b)| a != b).count() <= 1
        }
        (original, _) => original.is_some(),
    }
}

impl MetaProperties {
    /// Updates the backup of `meta.properties`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn write_copy(&self, fs: &dyn FileSystem, directory: &Path) -> Result<(), StorageError> {
        let text = self.to_text();
        if StateFile::IDENTITY.read_text(fs, directory)?.as_ref() == Some(&text) {
            return Ok(());
        }
        StateFile::IDENTITY.write(fs, directory, text.as_bytes())
    }

    /// Like [`LogDirectory::read_identity_copy`], but needs no lock.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_copy(fs: &dyn FileSystem, directory: &Path) -> Result<Option<MetaProperties>, DirectoryError> {
        Ok(StateFile::IDENTITY.read_text(fs, directory)?.and_then(|text| parse(&text).ok()))
    }

    /// Returns the shell command that writes these properties to `meta.properties`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn command_to_restore(&self, fs: &dyn FileSystem, directory: &Path) -> Result<String, DirectoryError> {
        let text = with_mark(&self.to_text(), Journal::exists_in(fs, directory)?);
        let lines: Vec<_> = text.lines().map(shell_word).collect();
        let path = directory.join(meta_file::NAME);
        Ok(format!("printf '%s\\n' {} > {}", lines.join(" "), shell_word(&path.to_string_lossy())))
    }

    /// Returns whether these properties look like a corrupt version of `original`.
    pub fn is_corruption_of(&self, original: &MetaProperties) -> bool {
        let directory_id = |it: &MetaProperties| it.directory_id.map(|id| id.to_string());
        // Compare the cluster ids only if the directory id is unchanged. A reformatted directory has a new directory
        // id, and may have no cluster id yet.
        let is_same_directory = self.directory_id == original.directory_id;
        is_corrupted(directory_id(original), directory_id(self))
            || (is_same_directory && is_corrupted(original.cluster_id.clone(), self.cluster_id.clone()))
    }
}

impl LogDirectory {
    /// Reads the checksummed backup of `meta.properties`. Returns `None` if it is missing or corrupt.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_identity_copy(&self) -> Result<Option<MetaProperties>, DirectoryError> {
        MetaProperties::read_copy(&*self.fs, &self.path)
    }
}

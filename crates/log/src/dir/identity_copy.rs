//! A checksummed backup of `meta.properties`. The backup reveals corruption even if the corrupt file still parses, and
//! gives the operator the content to restore.
//!
//! `meta.properties` is not restored at startup, because operators also edit and remove it on purpose.

use std::path::Path;

use raftsman_records::crc32c;

use super::meta_properties::parse;
use super::{DirectoryError, LogDirectory, MetaProperties};
use crate::atomic_file::{read_rebuildable, write_renamed};
use crate::error::{StorageError, quoted};
use crate::fs::FileSystem;
use crate::journal::Journal;
use crate::meta_file::{self, with_mark};

pub(super) const NAME: &str = "raftsman-identity";

fn checksum_of(text: &str) -> String {
    format!("{:08x}", crc32c(text.as_bytes()))
}

/// Returns the backup in the format of `meta.properties`, or `None` if it is missing or corrupt.
pub(crate) fn read_copy_text(fs: &dyn FileSystem, directory: &Path) -> Result<Option<String>, StorageError> {
    let bytes = read_rebuildable(fs, &directory.join(NAME))?.unwrap_or_default();
    let content = String::from_utf8_lossy(&bytes);
    let intact = content.split_once('\n').filter(|(checksum, text)| *checksum == checksum_of(text));
    Ok(intact.map(|(_, text)| text.to_owned()))
}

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
    /// Updates the backup of `meta.properties`. There is no fsync, because the next call rewrites a torn backup.
    ///
    /// # Errors
    /// An I/O error.
    pub fn write_copy(&self, fs: &dyn FileSystem, directory: &Path) -> Result<(), StorageError> {
        let path = directory.join(NAME);
        let text = self.to_text();
        let content = format!("{}\n{text}", checksum_of(&text)).into_bytes();
        if read_rebuildable(fs, &path)?.as_ref() == Some(&content) {
            return Ok(());
        }
        write_renamed(fs, &path, &content, false)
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
        Ok(read_copy_text(&*self.fs, &self.path)?.and_then(|text| parse(&text).ok()))
    }

    /// Returns the shell command that writes these properties to `meta.properties`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn command_to_restore(&self, properties: &MetaProperties) -> Result<String, DirectoryError> {
        let text = with_mark(&properties.to_text(), Journal::exists_in(&*self.fs, &self.path)?);
        let lines: Vec<String> = text.lines().map(quoted).collect();
        let path = self.path.join(meta_file::NAME);
        Ok(format!("printf '%s\\n' {} > {}", lines.join(" "), quoted(&path.to_string_lossy())))
    }
}

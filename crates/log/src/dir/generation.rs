//! Stores a log directory's generation, an increasing number used to detect that the directory was restored from an
//! older copy.

use super::{DirectoryError, LogDirectory};
use crate::atomic_file::{read_rebuildable, remove_if_exists, write_atomically};
use crate::error::IoContext;

const NAME: &str = "raftsman-generation";

impl LogDirectory {
    /// Returns the stored generation. It is 0 if the file is missing or corrupt, so that the directory never appears
    /// newer than it is.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_generation(&self) -> Result<u64, DirectoryError> {
        let path = self.path.join(NAME);
        let Some(bytes) = read_rebuildable(&*self.fs, &path)? else { return Ok(0) };
        Ok(String::from_utf8_lossy(&bytes).trim().parse().unwrap_or_else(|error| {
            tracing::warn!(file = %path.display(), "the file is corrupt, so the log directory may be treated as stale: {error}");
            0
        }))
    }

    /// Durably resets the generation, so that the controller treats the directory like an older copy.
    pub(super) fn mark_stale(&self) -> Result<(), DirectoryError> {
        remove_if_exists(&*self.fs, &self.path.join(NAME))?;
        Ok(self.fs.sync_directory(&self.path).sync_context(&self.path)?)
    }

    /// Stores the generation durably.
    ///
    /// # Errors
    /// An I/O error.
    pub fn write_generation(&self, generation: u64) -> Result<(), DirectoryError> {
        Ok(write_atomically(&*self.fs, &self.path.join(NAME), format!("{generation}\n").as_bytes())?)
    }
}

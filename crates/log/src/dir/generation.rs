//! Stores a log directory's generation, an increasing number used to detect that the directory was restored from an
//! older copy.

use super::{DirectoryError, LogDirectory};
use crate::state_file::{StateFile, StoredState};

impl LogDirectory {
    /// Returns the stored generation. It is 0 if the file is missing or corrupt, so that the directory never appears
    /// newer than it is.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_generation(&self) -> Result<u64, DirectoryError> {
        let decode = |content: &[u8]| str::from_utf8(content).ok()?.parse().ok();
        let stored = StateFile::GENERATION.read(&*self.fs, &self.path, decode)?;
        if stored == StoredState::Corrupt {
            let path = StateFile::GENERATION.path(&self.path);
            tracing::warn!(file = %path.display(), "the file is corrupt, so the log directory may be treated as stale");
        }
        Ok(stored.intact().unwrap_or(0))
    }

    /// Durably resets the generation, so that the controller treats the directory like an older copy.
    pub(super) fn mark_stale(&self) -> Result<(), DirectoryError> {
        Ok(StateFile::GENERATION.remove(&*self.fs, &self.path)?)
    }

    /// Stores the generation durably.
    ///
    /// # Errors
    /// An I/O error.
    pub fn write_generation(&self, generation: u64) -> Result<(), DirectoryError> {
        Ok(StateFile::GENERATION.write(&*self.fs, &self.path, generation.to_string().as_bytes())?)
    }
}

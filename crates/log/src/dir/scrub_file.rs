//! The file in which the scrubber (the background check for corrupt segments) stores its progress. This crate does not
//! interpret the file's content.

use super::LogDirectory;
use crate::atomic_file::{read_small, write_atomically};
use crate::error::StorageError;

const NAME: &str = "raftsman-scrub";

impl LogDirectory {
    /// Reads the scrubber's progress file, if the directory has one.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_scrub_file(&self) -> Result<Option<Vec<u8>>, StorageError> {
        read_small(&*self.fs, &self.path.join(NAME))
    }

    /// Replaces the scrubber's progress file atomically and durably.
    ///
    /// # Errors
    /// An I/O error. The file keeps its previous content.
    pub fn write_scrub_file(&self, content: &[u8]) -> Result<(), StorageError> {
        write_atomically(&*self.fs, &self.path.join(NAME), content)
    }
}

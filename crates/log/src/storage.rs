use std::path::Path;
use std::sync::Arc;

use crate::cold_read::{FileReader, MissingBytes};
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem};

/// The file system and directory of one log. Cheap to clone, so that a flush can run without the
/// log.
#[derive(Debug, Clone)]
pub(crate) struct LogStorage {
    pub(crate) fs: Arc<dyn FileSystem>,
    pub(crate) directory: Arc<Path>,
    /// Set for a read that must not wait for the disk: records the first bytes that were not in
    /// memory.
    missing: Option<Arc<MissingBytes>>,
}

impl LogStorage {
    pub(crate) fn new(fs: Arc<dyn FileSystem>, directory: impl Into<Arc<Path>>) -> LogStorage {
        LogStorage { fs, directory: directory.into(), missing: None }
    }

    /// A copy whose readers return only what is already in memory.
    pub(crate) fn in_memory(&self) -> (LogStorage, Arc<MissingBytes>) {
        let missing = Arc::new(MissingBytes::new());
        (LogStorage { missing: Some(Arc::clone(&missing)), ..self.clone() }, missing)
    }

    /// Makes sure that an operation of several steps will be able to open its files. Call it before
    /// the first step.
    pub(crate) fn reserve_files(&self) -> Result<(), StorageError> {
        self.fs.reserve_files(&self.directory).context("open", &self.directory)
    }

    /// Wraps a file for reading: restricted to memory if this is a copy from `in_memory`.
    pub(crate) fn reader(&self, file: Arc<dyn File>) -> FileReader {
        FileReader { file, missing: self.missing.clone() }
    }

    /// Makes all files created, renamed and removed so far survive a power cut.
    pub(crate) fn sync_directory(&self) -> Result<(), StorageError> {
        self.fs.sync_directory(&self.directory).context("sync", &self.directory)
    }
}

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;

use crate::cold_read::{ColdRead, FileReader, MissingBytes};
use crate::error::{IoContext, StorageError};
use crate::fs::{DirectoryEntry, File, FileSystem};

thread_local! {
    /// A reusable, empty slot for recording a page cache miss. Reusing the slot saves an allocation per read.
    static SPARE_MISSING: Cell<Option<Arc<MissingBytes>>> = const { Cell::new(None) };
}

/// The file system and directory of one log. It is cheap to clone, so that a flush can run without borrowing the `Log`.
#[derive(Debug, Clone)]
pub(crate) struct LogStorage {
    pub(crate) fs: Arc<dyn FileSystem>,
    pub(crate) directory: Arc<Path>,
    /// Set only within `without_waiting`. Records the first byte range that was not in the page cache.
    missing: Option<Arc<MissingBytes>>,
}

impl LogStorage {
    pub(crate) fn new(fs: Arc<dyn FileSystem>, directory: impl Into<Arc<Path>>) -> LogStorage {
        LogStorage { fs, directory: directory.into(), missing: None }
    }

    /// Runs `read` without blocking on the disk. On a page cache miss, the result of `read` is discarded, and the
    /// first range that has to be loaded is returned as a [`ColdRead`].
    pub(crate) fn without_waiting<T, E>(
        &self,
        read: impl FnOnce(&LogStorage) -> Result<T, E>,
    ) -> Result<Result<T, ColdRead>, E> {
        let missing = SPARE_MISSING.take().unwrap_or_default();
        let outcome = read(&LogStorage { missing: Some(Arc::clone(&missing)), ..self.clone() });
        // `missing` is kept for the next call on this thread, to save an allocation. Keep it only if no file reader
        // still holds it, because that reader could later record a page cache miss that the next call would take for
        // its own.
        let is_unshared = Arc::strong_count(&missing) == 1;
        if let Some(cold) = missing.get() {
            return Ok(Err(cold.clone()));
        }
        SPARE_MISSING.set(is_unshared.then_some(missing));
        outcome.map(Ok)
    }

    /// Reserves file descriptors for an operation with several steps, so that it does not fail halfway because too many
    /// files are open. Call this before the first step.
    pub(crate) fn reserve_files(&self) -> Result<(), StorageError> {
        self.fs.reserve_files(&self.directory).context("open", &self.directory)
    }

    /// Wraps a file in a reader. Within `without_waiting`, the reader returns only data that is already in memory.
    pub(crate) fn reader(&self, file: Arc<dyn File>) -> FileReader {
        FileReader { file, missing: self.missing.clone() }
    }

    pub(crate) fn list(&self) -> Result<Vec<DirectoryEntry>, StorageError> {
        self.fs.list(&self.directory).context("list", &self.directory)
    }

    /// Makes all files created, renamed and removed so far survive a power cut.
    pub(crate) fn sync_directory(&self) -> Result<(), StorageError> {
        self.fs.sync_directory(&self.directory).sync_context(&self.directory)
    }
}

use std::io;
use std::path::Path;
use std::sync::Arc;

use raftsman_types::WallTime;

use super::{DirectoryEntry, File, FileLock, FileSystem, IoThreads, OpenFiles, OpenMode, Volume, VolumeSpace};
use crate::error::is_out_of_files;

/// The maximum number of retries of an operation that fails with "too many open files". One file is closed before each
/// retry. A single retry may not be enough, because another thread can take the freed descriptor.
const MAX_CLOSED_FILES: usize = 8;

/// A file system wrapper that limits the number of open segment files (see [`OpenFiles`]). Clones share the limit. If
/// an operation fails because too many files are open, the wrapper closes idle segment files and retries the operation.
#[derive(Debug, Clone)]
pub struct BoundedFs {
    inner: Arc<dyn FileSystem>,
    files: Arc<OpenFiles>,
}

impl BoundedFs {
    pub fn new(inner: Arc<dyn FileSystem>, files: Arc<OpenFiles>) -> BoundedFs {
        BoundedFs { inner, files }
    }

    fn with_descriptor_retry<T>(&self, open: impl Fn() -> io::Result<T>) -> io::Result<T> {
        with_descriptor_retry(Some(&self.files), open)
    }
}

/// Runs an operation that opens a file, and frees descriptors for it if the process has none left.
pub(crate) fn with_descriptor_retry<T>(
    files: Option<&Arc<OpenFiles>>,
    open: impl Fn() -> io::Result<T>,
) -> io::Result<T> {
    let free_one = || files.is_some_and(|files| files.free_one());
    let mut tries = 0;
    loop {
        match open() {
            Err(error) if is_out_of_files(&error) && tries < MAX_CLOSED_FILES && free_one() => tries += 1,
            outcome => return outcome,
        }
    }
}

impl FileSystem for BoundedFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.with_descriptor_retry(|| self.inner.open(path, mode))
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        self.inner.create_directories(path)
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        self.with_descriptor_retry(|| self.inner.list_matching(path, is_wanted))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.hard_link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.inner.remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.with_descriptor_retry(|| self.inner.remove_directory(path))
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.with_descriptor_retry(|| self.inner.sync_directory(path))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.inner.exists(path)
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        self.inner.modified(path)
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        self.with_descriptor_retry(|| self.inner.set_modified(path, time))
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        self.inner.space(path)
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        self.with_descriptor_retry(|| self.inner.open_volume(path))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.with_descriptor_retry(|| self.inner.lock(path))
    }

    fn reserve_files(&self, directory: &Path) -> io::Result<()> {
        while self.files.needs_spares() {
            match self.inner.open_volume(directory) {
                Ok(spare) => self.files.add_spare(spare),
                Err(error) if is_out_of_files(&error) && self.files.close_one() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn io_threads(&self) -> Option<&IoThreads> {
        self.inner.io_threads()
    }

    fn with_new_threads(&self) -> Option<Arc<dyn FileSystem>> {
        Some(Arc::new(BoundedFs::new(self.inner.with_new_threads()?, Arc::clone(&self.files))))
    }

    fn open_files(&self) -> Option<&Arc<OpenFiles>> {
        Some(&self.files)
    }
}

//! A read cache that speeds up opening a log. Opening probes for optional files and reads the same small files several
//! times, and startup opens the log of every replica.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftsman_env::sync::Mutex;
use raftsman_types::WallTime;

use super::{DirectoryEntry, File, FileLock, FileSystem, OpenFiles, OpenMode, Volume, VolumeSpace, read_full_at};

/// Files up to this size are read whole, in one call.
const MAX_FILE_BYTES: u64 = 32 << 10;
const MAX_CACHED_FILES: usize = 8;

/// A file system wrapper that caches one directory's listing and small files. The first change made through the wrapper
/// disables the cache. Until then, nothing else may change the directory. A cached file is a snapshot, so a handle
/// opened for reading does not see later writes.
#[derive(Debug)]
pub(crate) struct ListedFs {
    inner: Arc<dyn FileSystem>,
    directory: Arc<Path>,
    entries: Vec<DirectoryEntry>,
    /// The most recently loaded files, with their indexes in `entries`.
    cached: Mutex<Vec<(usize, Arc<dyn File>)>>,
    is_current: AtomicBool,
}

impl ListedFs {
    pub(crate) fn new(inner: Arc<dyn FileSystem>, directory: Arc<Path>, entries: Vec<DirectoryEntry>) -> ListedFs {
        // Disable the cache if the directory has subdirectories or symbolic links. The listing does not show whether a
        // link's target exists, and the target can change through another path without this wrapper noticing.
        let is_current = entries.iter().all(|entry| entry.link.is_none() && !entry.is_directory).into();
        ListedFs { inner, directory, entries, cached: Mutex::default(), is_current }
    }

    /// Returns the index of a file in `entries`, or `None` if the listing does not apply to `path`.
    ///
    /// # Errors
    /// `NotFound` if the listing shows that the file does not exist.
    fn find(&self, path: &Path) -> io::Result<Option<usize>> {
        let below = path.as_os_str().as_encoded_bytes().strip_prefix(self.directory.as_os_str().as_encoded_bytes());
        match below {
            Some([b'/', name @ ..]) if self.is_current.load(Ordering::Relaxed) => {
                let index = self.entries.binary_search_by(|entry| entry.name.as_bytes().cmp(name));
                index.map(Some).map_err(|_| ErrorKind::NotFound.into())
            }
            _ => Ok(None),
        }
    }

    fn read_whole(&self, path: &Path, index: usize) -> io::Result<Arc<dyn File>> {
        let mut cached = self.cached.lock();
        if let Some((_, file)) = cached.iter().find(|(known, _)| *known == index) {
            return Ok(Arc::clone(file));
        }
        let mut bytes = vec![0; self.entries[index].length as usize];
        let uncached = self.inner.open(path, OpenMode::Read)?;
        let read = match read_full_at(&*uncached, &mut bytes, 0) {
            // The caller handles the error if it needs the unreadable part.
            Err(error) if crate::error::is_unreadable(&error) => return Ok(uncached),
            read => read?,
        };
        bytes.truncate(read);
        let file: Arc<dyn File> = Arc::new(CachedFile(bytes));
        cached.truncate(MAX_CACHED_FILES - 1);
        cached.insert(0, (index, Arc::clone(&file)));
        Ok(file)
    }

    /// Disables the cache and returns the wrapped file system. Every change must go through this method.
    fn invalidate(&self) -> &dyn FileSystem {
        self.is_current.store(false, Ordering::Relaxed);
        &*self.inner
    }
}

impl FileSystem for ListedFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if mode != OpenMode::Read {
            return self.invalidate().open(path, mode);
        }
        match self.find(path)? {
            Some(index) if self.entries[index].length <= MAX_FILE_BYTES => self.read_whole(path, index),
            _ => self.inner.open(path, mode),
        }
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        if self.is_current.load(Ordering::Relaxed) && *path == *self.directory {
            return Ok(self.entries.iter().filter(|entry| is_wanted(&entry.name)).cloned().collect());
        }
        self.inner.list_matching(path, is_wanted)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.find(path)?;
        self.invalidate().remove_file(path)
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        self.invalidate().create_directories(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.invalidate().rename(from, to)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.invalidate().hard_link(from, to)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.invalidate().remove_directory(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.invalidate().lock(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.inner.sync_directory(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.inner.exists(path)
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        self.inner.modified(path)
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        self.inner.set_modified(path, time)
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        self.inner.space(path)
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        self.inner.open_volume(path)
    }

    fn open_files(&self) -> Option<&Arc<OpenFiles>> {
        self.inner.open_files()
    }

    fn reserve_files(&self, directory: &Path) -> io::Result<()> {
        self.inner.reserve_files(directory)
    }
}

/// The content of a file that was opened for reading.
#[derive(Debug)]
struct CachedFile(Vec<u8>);

impl File for CachedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        io::Read::read(&mut self.0.get(offset as usize..).unwrap_or_default(), buffer)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.len() as u64)
    }

    fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn set_length(&self, _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn preallocate(&self, _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

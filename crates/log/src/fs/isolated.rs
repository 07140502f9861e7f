use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use raftsman_types::WallTime;

use super::io_threads::Change;
use super::io_threads::Latency::{self, Short, Unbounded};
use super::{DirectoryEntry, File, FileLock, FileSystem, IoThreads, OpenMode, Volume, VolumeSpace, ZeroCopyFile};

/// The alignment that [`OpenMode::Direct`] needs.
const BLOCK_BYTES: usize = 4096;
/// The largest file whose sync is expected to finish quickly on a healthy disk.
const MAX_SMALL_FILE_BYTES: u64 = 1 << 20;

/// A file system wrapper that runs all calls on [`IoThreads`], so that a hung disk cannot block its callers forever. A
/// broker with several log directories wraps each directory separately. Otherwise one hung disk would block broker
/// threads and locks that the healthy directories also need.
#[derive(Debug)]
pub struct IsolatedFs {
    inner: Arc<dyn FileSystem>,
    threads: Arc<IoThreads>,
}

impl IsolatedFs {
    pub fn new(inner: Arc<dyn FileSystem>) -> IsolatedFs {
        IsolatedFs { inner, threads: Arc::default() }
    }

    fn run<T: Send + 'static>(
        &self,
        latency: Latency,
        path: &Path,
        call: impl FnOnce(&dyn FileSystem, &Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(&self.inner);
        let path = path.to_owned();
        self.threads.run(latency, move || call(&*inner, &path))
    }
}

impl FileSystem for IsolatedFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let inner = self.run(Short, path, move |fs, path| fs.open(path, mode))?;
        let is_direct = AtomicBool::new(mode == OpenMode::Direct);
        Ok(Arc::new(IsolatedFile { inner, threads: Arc::clone(&self.threads), is_direct }))
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        self.run(Short, path, |fs, path| fs.create_directories(path))
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        self.run(Unbounded, path, move |fs, path| fs.list_matching(path, is_wanted))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let to = to.to_owned();
        self.run(Short, from, move |fs, from| fs.rename(from, &to))
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let to = to.to_owned();
        self.run(Short, from, move |fs, from| fs.hard_link(from, &to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.run(Unbounded, path, |fs, path| fs.remove_file(path))
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.run(Unbounded, path, |fs, path| fs.remove_directory(path))
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        let inner = Arc::clone(&self.inner);
        let path = path.to_owned();
        self.threads.run_change(Short, Change::Sync, move || inner.sync_directory(&path))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.run(Short, path, |fs, path| fs.exists(path))
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        self.run(Short, path, |fs, path| fs.modified(path))
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        self.run(Short, path, move |fs, path| fs.set_modified(path, time))
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        self.run(Short, path, |fs, path| fs.space(path))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.run(Short, path, |fs, path| fs.lock(path))
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        let inner = self.run(Short, path, |fs, path| fs.open_volume(path))?;
        Ok(Arc::new(IsolatedVolume { inner, threads: Arc::clone(&self.threads) }))
    }

    fn with_new_threads(&self) -> Option<Arc<dyn FileSystem>> {
        Some(Arc::new(IsolatedFs::new(Arc::clone(&self.inner))))
    }

    fn io_threads(&self) -> Option<&IoThreads> {
        Some(&self.threads)
    }
}

#[derive(Debug)]
struct IsolatedVolume {
    inner: Arc<dyn Volume>,
    threads: Arc<IoThreads>,
}

impl Volume for IsolatedVolume {
    fn sync(&self) -> io::Result<()> {
        let inner = Arc::clone(&self.inner);
        self.threads.run_change(Unbounded, Change::Sync, move || inner.sync())
    }

    fn sync_directly(&self) -> io::Result<()> {
        self.inner.sync()
    }

    fn sync_parallelism(&self) -> usize {
        self.inner.sync_parallelism()
    }
}

#[derive(Debug)]
struct IsolatedFile {
    inner: Arc<dyn File>,
    threads: Arc<IoThreads>,
    /// Whether the file bypasses the page cache.
    is_direct: AtomicBool,
}

impl IsolatedFile {
    fn change(
        &self,
        latency: Latency,
        change: Change,
        call: impl FnOnce(&dyn File) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let inner = Arc::clone(&self.inner);
        self.threads.run_change(latency, change, move || call(&*inner))
    }

    fn run<T: Send + 'static>(
        &self,
        latency: Latency,
        call: impl FnOnce(&dyn File) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(&self.inner);
        self.threads.run(latency, move || call(&*inner))
    }
}

/// Calls that run on an I/O thread use a copy of the caller's buffer. If such a call hangs, the caller returns while
/// the call may still be using its buffer.
impl File for IsolatedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if !self.is_direct.load(Ordering::Relaxed)
            && self.inner.read_at_without_waiting(buffer, offset).is_ok_and(|read| read == buffer.len())
        {
            return Ok(buffer.len());
        }
        let mut copy = vec![0; buffer.len()];
        let (read, copy) = self.run(Short, move |file| Ok((file.read_at(&mut copy, offset)?, copy)))?;
        buffer[..read].copy_from_slice(&copy[..read]);
        Ok(read)
    }

    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.inner.read_at_without_waiting(buffer, offset)
    }

    fn load(&self, offset: u64, length: usize) -> io::Result<()> {
        self.run(Short, move |file| file.load(offset, length))
    }

    fn zero_copy(&self) -> Option<&ZeroCopyFile> {
        self.inner.zero_copy()
    }

    fn detach_page(&self, position: u64) -> io::Result<()> {
        self.change(Short, Change::Write, move |file| file.detach_page(position))
    }

    fn bypass_cache(&self) -> bool {
        self.is_direct.store(true, Ordering::Relaxed);
        self.inner.bypass_cache()
    }

    fn cache_writes(&self, caches: bool) {
        self.inner.cache_writes(caches);
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let alignment = if self.is_direct.load(Ordering::Relaxed) { BLOCK_BYTES } else { 1 };
        let mut copy = Vec::<u8>::with_capacity(alignment + bytes.len());
        let start = copy.as_ptr().align_offset(alignment);
        copy.resize(start, 0);
        copy.extend_from_slice(bytes);
        self.change(Short, Change::Write, move |file| file.write_all_at(&copy[start..], offset))
    }

    fn write_pieces_at(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        let pieces = pieces.to_vec();
        self.change(Short, Change::Write, move |file| file.write_pieces_at(&pieces, offset))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.change(Short, Change::Write, move |file| file.set_length(length))
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.run(Short, move |file| file.preallocate(length))
    }

    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn begin_write_back(&self) {
        // Ignore the error, because this call only starts the write-back early. If the disk was given up as hung
        // (`IoThreads::abandon`), the sync that follows fails too.
        let _ = self.run(Unbounded, |file| {
            file.begin_write_back();
            Ok(())
        });
    }

    fn sync_data(&self) -> io::Result<()> {
        let latency = if self.length()? <= MAX_SMALL_FILE_BYTES { Short } else { Unbounded };
        self.change(latency, Change::Sync, |file| file.sync_data())
    }
}

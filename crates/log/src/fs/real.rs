use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, IoSlice};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use raftsman_env::disk;
use raftsman_env::process::substitute;
use raftsman_env::sync::Mutex;
use raftsman_types::WallTime;

use super::dont_cache::DontCache;
use super::links::{Link, check_link};
use super::lock::RealLock;
use super::platform::{NATIVE, Platform, Portable};
use super::read_window::ReadWindow;
use super::volume::{Devices, RealVolume};
use super::{DirectoryEntry, File, FileLock, FileSystem, OpenMode, Volume, VolumeSpace, ZeroCopy, ZeroCopyFile};

/// Enough for a new segment with its indexes, and for the checkpoints.
const MIN_FREE_INODES: u64 = 16;

/// The real file system. Each log directory has its own instance, because an instance caches which features the
/// directory's file system supports. Clones share this state.
#[derive(Debug, Clone)]
pub struct RealFs {
    platform: &'static dyn Platform,
    dont_cache: Arc<DontCache>,
    devices: Arc<Devices>,
    zero_copy: Arc<ZeroCopy>,
}

/// Writes of at least this size use `RWF_DONTCACHE`, which avoids the cost of growing the page cache. If
/// `caches_writes` is set, such writes stay cached instead. Either way, write-back starts immediately. Smaller writes
/// are ordinary buffered writes, because immediate write-back would write the same page to disk repeatedly.
const DONTCACHE_FROM_BYTES: usize = 64 * 1024;
/// The assumed page size. It locates the last, partly filled page of a write, which is kept in the page cache for the
/// next append. If the real pages are larger, that page is written to disk twice.
const PAGE_BYTES: u64 = 4096;
/// The maximum number of buffers in one `pwritev` call (`IOV_MAX` on all supported systems).
const MAX_SLICES: usize = 1024;

#[derive(Debug)]
pub(super) struct RealFile {
    pub(super) file: fs::File,
    is_direct: bool,
    /// The readahead buffer, which is set only if reads bypass the page cache.
    window: OnceLock<Box<Mutex<ReadWindow>>>,
    pub(super) caches_writes: AtomicBool,
    pub(super) platform: &'static dyn Platform,
    dont_cache: Arc<DontCache>,
}

impl RealFs {
    pub fn new() -> RealFs {
        RealFs::on(NATIVE)
    }

    /// Creates a file system that uses no Linux-specific calls, so that tests on Linux can run the macOS code paths.
    pub fn portable() -> RealFs {
        RealFs::on(&Portable)
    }

    pub fn with_zero_copy(self, zero_copy: Arc<ZeroCopy>) -> RealFs {
        RealFs { zero_copy, ..self }
    }

    /// Returns the disks of a simulated process instead, if this is one.
    pub fn unless_simulated(self) -> Arc<dyn FileSystem> {
        substitute::<Arc<dyn FileSystem>>().unwrap_or_else(|| Arc::new(self))
    }

    fn on(platform: &'static dyn Platform) -> RealFs {
        let dont_cache = DontCache::by(move |file, slices, offset| platform.write_uncached(file, slices, offset));
        RealFs { platform, dont_cache: Arc::new(dont_cache), devices: Arc::default(), zero_copy: Arc::default() }
    }
}

impl Default for RealFs {
    fn default() -> RealFs {
        RealFs::new()
    }
}

impl FileSystem for RealFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut options = OpenOptions::new();
        options.read(true);
        match mode {
            OpenMode::Read => {}
            OpenMode::ReadWrite | OpenMode::Direct => {
                options.write(true);
            }
            OpenMode::Create => {
                options.write(true).create(true);
            }
            OpenMode::Truncate => {
                options.write(true).create(true).truncate(true);
            }
        }
        let file = check_link(path, options.open(path))?;
        if mode != OpenMode::Read {
            self.devices.record(&file.metadata()?);
        }
        let is_direct = mode == OpenMode::Direct && self.platform.set_direct(&file, true);
        let file = RealFile {
            file,
            is_direct,
            window: OnceLock::new(),
            caches_writes: AtomicBool::new(false),
            platform: self.platform,
            dont_cache: Arc::clone(&self.dont_cache),
        };
        if self.zero_copy.is_enabled() && path.extension().is_some_and(|extension| extension == "log") {
            return Ok(Arc::new(ZeroCopyFile::new(file, Arc::clone(&self.zero_copy))));
        }
        Ok(Arc::new(file))
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        check_link(path, fs::create_dir_all(path))
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        let mut entries = Vec::new();
        for entry in check_link(path, fs::read_dir(path))? {
            let entry = entry?;
            let Some(name) = entry.file_name().into_string().ok().filter(|name| is_wanted(name)) else { continue };
            let metadata = match entry.metadata() {
                Ok(metadata) => metadata,
                // The entry was removed after the directory was listed.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let (metadata, link) = match metadata.is_symlink().then(|| fs::metadata(entry.path())) {
                None => (metadata, None),
                Some(Ok(target)) => (target, Some(Link::Resolved)),
                // A dangling link must not fail the whole listing. The error is reported when the entry is opened.
                Some(Err(_)) => (metadata, Some(Link::Dangling)),
            };
            self.devices.record(&metadata);
            let is_directory = metadata.is_dir();
            let length = if is_directory { 0 } else { metadata.len() };
            let modified =
                WallTime(metadata.mtime().saturating_mul(1000).saturating_add(metadata.mtime_nsec() / 1_000_000));
            entries.push(DirectoryEntry { name, is_directory, length, modified, link });
        }
        entries.sort();
        Ok(entries)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        disk::sync_all(&fs::File::open(path)?)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        match path.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            found => found.map(|_| true),
        }
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        let modified = fs::metadata(path)?.modified()?;
        let since_1970 = modified.duration_since(UNIX_EPOCH).map_err(io::Error::other)?;
        Ok(WallTime(since_1970.as_millis() as i64))
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        fs::File::open(path)?.set_modified(UNIX_EPOCH + Duration::from_millis(time.0.max(0) as u64))
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        let volume = rustix::fs::statvfs(path)?;
        // Space reserved for root is not counted.
        let bytes = |blocks: u64| blocks.saturating_mul(volume.f_frsize);
        // A file system without a limit reports no inodes at all.
        let lacks_inodes = volume.f_files > 0 && volume.f_favail < MIN_FREE_INODES;
        Ok(VolumeSpace { total: bytes(volume.f_blocks), free: bytes(volume.f_bavail), lacks_inodes })
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        self.devices.record(&fs::metadata(path)?);
        Ok(Arc::new(RealVolume::open(path, Arc::clone(&self.devices), self.platform)?))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        Ok(Box::new(check_link(path, RealLock::take(path, self.platform))?))
    }
}

impl RealFile {
    fn write_some(&self, slices: &[IoSlice<'_>], offset: u64, dont_cache: bool) -> io::Result<usize> {
        let flagged = if dont_cache { self.dont_cache.write_some(&self.file, slices, offset) } else { None };
        flagged.unwrap_or_else(|| Ok(rustix::io::pwritev(&self.file, slices, offset)?))
    }

    /// Writes all slices one after the other.
    fn write_slices(&self, mut slices: &mut [IoSlice<'_>], offset: u64) -> io::Result<()> {
        let total: usize = slices.iter().map(|slice| slice.len()).sum();
        // Exclude the last, partly filled page from `RWF_DONTCACHE`. Otherwise the next append would have to read that
        // page back from disk.
        let whole_pages = match total >= DONTCACHE_FROM_BYTES {
            true => total - ((offset + total as u64) % PAGE_BYTES) as usize,
            false => 0,
        };
        let caches = self.caches_writes.load(Ordering::Relaxed);
        let mut written = 0;
        while written < total {
            let dont_cache = !caches && written < whole_pages;
            let upto = if dont_cache { whole_pages } else { total };
            let first = first_bytes(slices, upto - written);
            match self.write_some(&first, offset + written as u64, dont_cache) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(more) => {
                    written += more;
                    drop(first);
                    IoSlice::advance_slices(&mut slices, more);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        if whole_pages > 0 && (caches || !self.dont_cache.works()) {
            // Start the write-back now, as `RWF_DONTCACHE` would have. Otherwise the next fsync could find gigabytes to
            // write, and take so long that the disk would be considered stalled.
            self.platform.begin_write_back(&self.file, offset, whole_pages as u64);
        }
        Ok(())
    }
}

/// Returns the slices that hold the first `bytes` bytes, limited to `MAX_SLICES` slices.
fn first_bytes<'a>(slices: &'a [IoSlice<'_>], mut bytes: usize) -> Vec<IoSlice<'a>> {
    let mut first = Vec::with_capacity(slices.len().min(MAX_SLICES));
    for slice in slices.iter().take(MAX_SLICES) {
        let taken = slice.len().min(bytes);
        bytes -= taken;
        if taken > 0 {
            first.push(IoSlice::new(&slice[..taken]));
        }
    }
    first
}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if let Some(window) = self.window.get() {
            let mut read = || window.lock().read_at(&self.file, buffer, offset);
            return match read() {
                // The file system needs a different alignment, so retry without direct I/O.
                Err(error)
                    if error.kind() == ErrorKind::InvalidInput && self.platform.set_direct(&self.file, false) =>
                {
                    read()
                }
                outcome => outcome,
            };
        }
        loop {
            match self.file.read_at(buffer, offset) {
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }

    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.platform.read_cached(&self.file, buffer, offset)
    }

    fn load(&self, offset: u64, length: usize) -> io::Result<()> {
        let loaded = self.platform.load(&self.file, offset, length);
        super::read_and_discard(self, offset + loaded as u64, length - loaded)
    }

    fn bypass_cache(&self) -> bool {
        if self.platform.set_direct(&self.file, true) {
            self.window.get_or_init(Box::default);
        }
        self.window.get().is_some()
    }

    fn cache_writes(&self, caches: bool) {
        self.caches_writes.store(caches, Ordering::Relaxed);
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if !self.is_direct {
            return self.write_slices(&mut [IoSlice::new(bytes)], offset);
        }
        match self.file.write_all_at(bytes, offset) {
            // The file system needs a different alignment, so retry without direct I/O.
            Err(error) if error.kind() == ErrorKind::InvalidInput && self.platform.set_direct(&self.file, false) => {
                self.file.write_all_at(bytes, offset)
            }
            written => written,
        }
    }

    fn write_pieces_at(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        let mut slices: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
        self.write_slices(&mut slices, offset)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.platform.preallocate(&self.file, length)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn begin_write_back(&self) {
        self.platform.begin_write_back(&self.file, 0, 0);
    }

    fn sync_data(&self) -> io::Result<()> {
        disk::sync_data(&self.file)
    }
}

#[cfg(test)]
mod tests;

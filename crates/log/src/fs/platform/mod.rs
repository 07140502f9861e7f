//! The file operations that only Linux has, and their fallbacks for other systems.

#[cfg(target_os = "linux")]
pub(super) mod linux;
#[cfg(target_os = "linux")]
mod linux_page_cache;

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;

use raftsman_records::PinnedPages;
use rustix::io::Errno;

#[cfg(target_os = "linux")]
pub(super) const NATIVE: &dyn Platform = &linux::Linux;
#[cfg(not(target_os = "linux"))]
pub(super) const NATIVE: &dyn Platform = &Portable;

/// Syncs the whole volume that a directory is on.
pub(super) type VolumeSync = fn(&File) -> io::Result<()>;

/// Platform-specific file operations. The default methods are portable fallbacks, which are slower but give the same
/// durability.
pub(super) trait Platform: Debug + Sync {
    /// Switches direct I/O on or off. Returns whether the change succeeded.
    fn set_direct(&self, _file: &File, _is_direct: bool) -> bool {
        false
    }

    /// Writes `slices` at `offset`, and asks the kernel not to keep the data in its page cache. Returns the number of
    /// bytes written, which may be fewer than requested.
    fn write_uncached(&self, _file: &File, _slices: &[IoSlice<'_>], _offset: u64) -> rustix::io::Result<usize> {
        Err(Errno::NOSYS)
    }

    /// Starts the write-back of a range; a length of 0 means up to the end of the file. This is a
    /// hint: the next fsync still reports any write error.
    fn begin_write_back(&self, _file: &File, _offset: u64, _length: u64) {}

    /// Reads only what is in the page cache.
    fn read_cached(&self, _file: &File, _buffer: &mut [u8], _offset: u64) -> io::Result<usize> {
        Err(ErrorKind::Unsupported.into())
    }

    /// Loads a range, or a prefix of it, into the page cache without copying it. Returns the number of bytes loaded.
    fn load(&self, _file: &File, _offset: u64, _length: usize) -> usize {
        0
    }

    /// Returns the page cache operations that zero-copy reads need. If this call fails, all reads copy their data.
    fn page_cache(&self) -> io::Result<Box<dyn PageCache>> {
        Err(io::Error::new(ErrorKind::Unsupported, "they need Linux"))
    }

    /// Reserves disk space without changing the file's length, if the file system supports that.
    fn preallocate(&self, _file: &File, _length: u64) -> io::Result<()> {
        Ok(())
    }

    /// Returns the function that syncs this directory's whole volume. Returns `None` unless such a sync is known to
    /// wait for the disk and report errors.
    fn volume_sync(&self, _directory: &File) -> io::Result<Option<VolumeSync>> {
        Ok(None)
    }

    /// Prevents other processes from taking an `fcntl` record lock on a file that is already locked with `flock`. The
    /// default does nothing, because on macOS and the BSDs `flock` is sufficient.
    fn lock_records(&self, _file: &File) -> io::Result<()> {
        Ok(())
    }
}

/// The page cache, pipe and inotify operations that zero-copy reads need.
pub(super) trait PageCache: Debug + Send + Sync {
    fn page_bytes(&self) -> u64;

    /// The total capacity of the pipes that this process should use.
    fn pipe_allowance_bytes(&self) -> usize;

    /// Returns an error if zero-copy reads are unsafe for this file, for example because of its file system.
    fn check_support(&self, file: &File) -> io::Result<()>;

    /// Starts watching for other handles of the file being opened or closed. Returns the watch ID, which `take_events`
    /// reports with each event.
    fn watch(&self, file: &File) -> io::Result<i32>;

    fn unwatch(&self, id: i32) -> io::Result<()>;

    /// Visits the events since the last call. Consecutive equal events may be merged. An error means that events were
    /// lost.
    fn take_events(&self, visit: &mut dyn FnMut(i32, FileEvent)) -> io::Result<()>;

    /// How many blocks the calling thread has requested from disks, including readahead.
    fn blocks_read(&self) -> Option<u64>;

    /// The readahead size of the file's device, if it is known.
    fn readahead_bytes(&self, file: &File) -> Option<u64>;

    /// Whether the whole range is in the page cache.
    fn is_resident(&self, file: &File, range: Range<u64>) -> io::Result<bool>;

    /// Splices a byte range of the file into a new pipe of `capacity` bytes. The pipe references the cached pages, and
    /// does not copy them.
    fn pin(&self, file: &File, range: Range<u64>, capacity: usize) -> io::Result<Box<dyn PinnedPages>>;

    /// See [`super::File::detach_page`].
    fn detach_page(&self, file: &File, position: u64) -> io::Result<()>;
}

#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux reports events"))]
pub(super) enum FileEvent {
    Opened,
    Closed,
}

#[derive(Debug)]
pub(super) struct Portable;

impl Platform for Portable {}

pub(super) fn whole_file() -> libc::flock {
    let l_type = libc::F_WRLCK as libc::c_short;
    let l_whence = libc::SEEK_SET as libc::c_short;
    libc::flock { l_type, l_whence, l_start: 0, l_len: 0, l_pid: 0 }
}

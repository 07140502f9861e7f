//! The file system abstraction of the log crate. It is implemented by the real file system, and by an in-memory one
//! that loses unsynced data in a simulated crash. The log does all I/O through these traits, so the simulator can run
//! the production code and cut the power between any two calls.

mod bounded;
mod dont_cache;
mod io_threads;
mod isolated;
mod links;
mod listed;
mod lock;
mod masked;
mod open_files;
mod platform;
mod read_window;
mod real;
mod volume;
mod zero_copy;

pub use bounded::BoundedFs;
pub(crate) use bounded::with_descriptor_retry;
pub use io_threads::IoThreads;
pub use isolated::IsolatedFs;
pub use links::{DanglingLink, Link};
pub(crate) use listed::ListedFs;
pub(crate) use lock::is_locked;
pub(crate) use masked::{MaskedFile, MaskedFs};
pub use open_files::OpenFiles;
pub(crate) use open_files::SegmentFile;
pub use real::RealFs;
pub(crate) use zero_copy::{MIN_PINNED_BYTES, PinnedBatches};
pub use zero_copy::{ZeroCopy, ZeroCopyFile};

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_types::WallTime;

use crate::error::{is_media_error, unreadable};

/// Capacity of a volume in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VolumeSpace {
    pub total: u64,
    /// Space that can still be written.
    pub free: u64,
    /// Whether only a few more files can be created.
    pub lacks_inodes: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// Read; the file must exist.
    Read,
    /// Read and write; the file must exist.
    ReadWrite,
    /// Read and write. A missing file is created, and an existing file keeps its content.
    Create,
    /// Read and write. A missing file is created, and an existing file is truncated to length 0.
    Truncate,
    /// Like `ReadWrite`, with direct I/O where the file system allows it. Writes must be whole 4 KiB
    /// blocks from aligned memory.
    Direct,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirectoryEntry {
    /// The name without the directory. Entries whose names are not UTF-8 are not listed.
    pub name: String,
    pub is_directory: bool,
    /// Size in bytes; 0 for directories.
    pub length: u64,
    pub modified: WallTime,
    /// Set for a symbolic link. The other fields describe its target, if that exists.
    pub link: Option<Link>,
}

impl DirectoryEntry {
    pub(crate) fn may_be_directory(&self) -> bool {
        self.is_directory || self.link == Some(Link::Dangling)
    }
}

/// An exclusive lock on a file, released when dropped.
pub trait FileLock: Send + Sync + fmt::Debug {}

/// A handle for syncing a whole file system. Open the handle before the writes that it has to sync, because it reports
/// only write-backs that fail after it was opened.
pub trait Volume: Send + Sync + fmt::Debug {
    /// Makes all writes and directory changes so far survive a power cut, including those of other processes.
    ///
    /// # Errors
    /// A failed write-back is reported once and may concern any file on the volume. Returns `Unsupported` if a volume
    /// sync does not guarantee durability on this system.
    fn sync(&self) -> io::Result<()>;

    /// Like [`Volume::sync`], but on the calling thread, and also after [`IoThreads::abandon`].
    fn sync_directly(&self) -> io::Result<()> {
        self.sync()
    }

    /// How many files to sync in parallel if the volume cannot be synced as a whole.
    fn sync_parallelism(&self) -> usize {
        1
    }
}

/// A tree of directories and files. Methods return the operating system's errors.
pub trait FileSystem: Send + Sync + fmt::Debug {
    /// Opens a file.
    ///
    /// # Errors
    /// `NotFound` if the file does not exist and `mode` requires it.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;

    /// Creates a directory and its parents.
    fn create_directories(&self, path: &Path) -> io::Result<()>;

    /// Lists a directory, sorted by name.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    fn list(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.list_matching(path, |_| true)
    }

    /// Like [`FileSystem::list`], but returns only the entries whose name passes `is_wanted`. This saves one system
    /// call for each skipped entry.
    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>>;

    /// Renames a file or directory. A file replaces any existing file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Creates a hard link to a file.
    ///
    /// # Errors
    /// `Unsupported` if the file system has no hard links.
    fn hard_link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Removes a file.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory and everything in it. If `path` is a symbolic link, only the link is removed.
    fn remove_directory(&self, path: &Path) -> io::Result<()>;

    /// Makes the directory's entries (files created, renamed or removed) survive a power cut.
    fn sync_directory(&self, path: &Path) -> io::Result<()>;

    /// Returns whether `path` exists. A dangling symbolic link counts as existing.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Returns when a file was last written.
    fn modified(&self, path: &Path) -> io::Result<WallTime>;

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()>;

    /// Returns the capacity of the volume that a directory is on.
    fn space(&self, path: &Path) -> io::Result<VolumeSpace>;

    /// Opens the volume that a directory is on.
    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>>;

    /// Takes an exclusive lock on a file, creating it if missing.
    ///
    /// # Errors
    /// `WouldBlock` if the lock is held, by this process or another one.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>>;

    /// Returns the threads that run this file system's calls, if it is an [`IsolatedFs`].
    fn io_threads(&self) -> Option<&IoThreads> {
        None
    }

    /// Returns the same file system with new I/O threads, if it is an [`IsolatedFs`].
    fn with_new_threads(&self) -> Option<Arc<dyn FileSystem>> {
        None
    }

    /// Returns the LRU cache that limits the number of open segment files, if this file system has one.
    fn open_files(&self) -> Option<&Arc<OpenFiles>> {
        None
    }

    /// Reserves file descriptors, so that a multi-step operation does not run out of them halfway. Call this before the
    /// first step.
    ///
    /// # Errors
    /// No more files can be opened; do not start the operation.
    fn reserve_files(&self, _directory: &Path) -> io::Result<()> {
        Ok(())
    }
}

/// An open file, shared between a log and its flushes. Methods return the operating system's
/// errors.
pub trait File: Send + Sync + fmt::Debug {
    /// Reads up to `buffer.len()` bytes at `offset`; returns 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Like [`File::read_at`], but reads only from the page cache and never waits for a disk.
    ///
    /// # Errors
    /// `WouldBlock` if none of the bytes are in the page cache, or `Unsupported` if the file system has no non-blocking
    /// reads.
    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read_at(buffer, offset)
    }

    /// Loads a range into the page cache, blocking until it is loaded.
    fn load(&self, offset: u64, length: usize) -> io::Result<()> {
        read_and_discard(self, offset, length)
    }

    /// Returns this file as a [`ZeroCopyFile`], if it supports zero-copy reads. Zero-copy reads never wait for the
    /// disk.
    fn zero_copy(&self) -> Option<&ZeroCopyFile> {
        None
    }

    /// Removes the page at `position` from the page cache, even if a pipe or socket references it. Call this before
    /// truncating the file at `position`. Otherwise the truncation and later appends would change bytes that a
    /// zero-copy response is still sending.
    fn detach_page(&self, _position: u64) -> io::Result<()> {
        Ok(())
    }

    /// Bypasses the page cache for later reads, if supported. Use only for sequential reads of data written before this
    /// call. Returns whether it is supported.
    fn bypass_cache(&self) -> bool {
        false
    }

    /// Hints whether later writes should stay in the page cache. By default, large writes are not cached.
    fn cache_writes(&self, _caches: bool) {}

    /// Writes all `bytes` at `offset`. After an error, any part of them may be written.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes `pieces` one after the other, starting at `offset`. After an error, any part of them
    /// may be written.
    fn write_pieces_at(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        let mut at = offset;
        for piece in pieces {
            self.write_all_at(piece, at)?;
            at += piece.len() as u64;
        }
        Ok(())
    }

    /// Truncates or extends the file.
    fn set_length(&self, length: u64) -> io::Result<()>;

    /// Reserves disk space up to `length` without changing the file's length. `set_length` releases
    /// the space beyond it. Does nothing if the file system does not support this.
    fn preallocate(&self, length: u64) -> io::Result<()>;

    fn length(&self) -> io::Result<u64>;

    /// Starts the write-back of dirty pages without waiting for it. Call this on several files before syncing them, so
    /// that their disk waits overlap. Errors are reported by the following [`File::sync_data`].
    fn begin_write_back(&self) {}

    /// Makes content and length survive a power cut.
    ///
    /// # Errors
    /// After an error the written data may be lost, even if a later sync succeeds.
    fn sync_data(&self) -> io::Result<()>;
}

fn read_and_discard(file: &(impl File + ?Sized), offset: u64, length: usize) -> io::Result<()> {
    let mut block = vec![0; length.min(64 << 10)];
    let mut done = 0;
    while done < length {
        let wanted = block.len().min(length - done);
        match file.read_at(&mut block[..wanted], offset + done as u64)? {
            0 => break,
            read => done += read,
        }
    }
    Ok(())
}

/// Reads until `buffer` is full or the file ends. Returns the number of bytes read. Retries once after a media error,
/// and then reports the file as unreadable.
pub(crate) fn read_full_at(file: &dyn File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut filled = 0;
    let mut may_retry = true;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if !is_media_error(&error) => return Err(error),
            Err(_) if may_retry => may_retry = false,
            Err(error) => return Err(unreadable(error)),
        }
    }
    Ok(filled)
}

/// Appends pieces to a file. After an error, truncates the file so that no part of them remains.
pub(crate) fn write_pieces_or_truncate(file: &dyn File, pieces: &[Bytes], offset: u64) -> io::Result<()> {
    file.write_pieces_at(pieces, offset).or_else(|error| {
        // If the truncation fails too, the file keeps a partial batch, and the write must not be retried. Return
        // `ErrorKind::Other`, because callers would treat the original error as transient if it was a full disk.
        file.set_length(offset).map_err(|cut| {
            tracing::error!(%error, "a batch was written incompletely");
            io::Error::other(format!("an incompletely written batch could not be removed: {cut}"))
        })?;
        Err(error)
    })
}

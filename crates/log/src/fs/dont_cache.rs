use std::fmt;
use std::fs;
use std::io::{self, IoSlice};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::io::Errno;

/// A write that asks the kernel not to keep the data in its page cache.
type FlaggedWrite = dyn Fn(&fs::File, &[IoSlice<'_>], u64) -> rustix::io::Result<usize> + Send + Sync;

/// Writes the files of one log directory without filling the page cache, if the kernel and the file system support
/// `RWF_DONTCACHE`. Once the kernel has rejected the flag, it is no longer used in this directory. Support is detected
/// per directory, because directories may be on different file systems.
pub(super) struct DontCache {
    works: AtomicBool,
    write: Box<FlaggedWrite>,
}

impl fmt::Debug for DontCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DontCache").field("works", &self.works).finish_non_exhaustive()
    }
}

impl DontCache {
    pub(super) fn by(
        write: impl Fn(&fs::File, &[IoSlice<'_>], u64) -> rustix::io::Result<usize> + Send + Sync + 'static,
    ) -> DontCache {
        DontCache { works: AtomicBool::new(true), write: Box::new(write) }
    }

    /// Returns true until the kernel has rejected `RWF_DONTCACHE`.
    pub(super) fn works(&self) -> bool {
        self.works.load(Ordering::Relaxed)
    }

    /// Writes with `RWF_DONTCACHE` and returns the number of bytes written. Returns `None` if the flag is unsupported;
    /// the caller must then do an ordinary write.
    pub(super) fn write_some(&self, file: &fs::File, slices: &[IoSlice<'_>], offset: u64) -> Option<io::Result<usize>> {
        if !self.works() {
            return None;
        }
        match (self.write)(file, slices, offset) {
            Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => {
                self.works.store(false, Ordering::Relaxed);
                None
            }
            written => Some(written.map_err(io::Error::from)),
        }
    }
}

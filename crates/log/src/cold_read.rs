//! Non-blocking reads for threads that must not wait for a disk. A page cache miss is returned as a [`ColdRead`], so
//! that another thread can load the missing range.

use std::io::{self, ErrorKind};
use std::sync::{Arc, OnceLock};

use crate::fs::{File, ZeroCopyFile};

/// A byte range of a file that a non-blocking read did not find in the page cache.
#[derive(Debug, Clone)]
pub struct ColdRead {
    file: Arc<dyn File>,
    offset: u64,
    length: usize,
    reports_residency: bool,
}

impl ColdRead {
    /// Loads the range into the page cache, blocking until it is loaded. Returns whether to retry the non-blocking
    /// read: false if loading failed or the file system does not support non-blocking reads.
    pub fn load(&self) -> bool {
        // The error can be dropped: the caller falls back to a blocking read, which reports any I/O error.
        self.file.load(self.offset, self.length).is_ok() && self.reports_residency
    }
}

/// Where a non-blocking read records its first page cache miss, so that another thread can load that range.
pub(crate) type MissingBytes = OnceLock<ColdRead>;

/// A read-only view of a file. If `missing` is set, a read that would block on the disk fails, and the range of the
/// first such read is stored in `missing`.
#[derive(Debug)]
pub(crate) struct FileReader {
    pub(crate) file: Arc<dyn File>,
    pub(crate) missing: Option<Arc<MissingBytes>>,
}

impl File for FileReader {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let Some(missing) = &self.missing else { return self.file.read_at(buffer, offset) };
        let read = match self.file.read_at_without_waiting(buffer, offset) {
            // Linux 5.9 and 5.10 may return 0 before the end of the file (readv(2), BUGS). Only a
            // blocking read shows whether the bytes exist.
            Ok(0) if !buffer.is_empty() && offset < self.file.length()? => Err(ErrorKind::Unsupported.into()),
            read => read,
        };
        read.inspect_err(|error| {
            let reports_residency = match error.kind() {
                ErrorKind::WouldBlock => true,
                ErrorKind::Unsupported => false,
                _ => return,
            };
            let cold = ColdRead { file: Arc::clone(&self.file), offset, length: buffer.len(), reports_residency };
            // Only the first cache miss is recorded, because the caller discards everything read after it.
            let _ = missing.set(cold);
        })
    }

    fn zero_copy(&self) -> Option<&ZeroCopyFile> {
        self.file.zero_copy()
    }

    fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }

    fn set_length(&self, _length: u64) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }

    fn preallocate(&self, _length: u64) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }

    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs::read_full_at;

    /// A file of ten bytes whose non-blocking reads always return 0 bytes.
    #[derive(Debug)]
    struct ReturnsZero;

    impl File for ReturnsZero {
        fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
            Ok(buffer.len().min(10usize.saturating_sub(offset as usize)))
        }

        fn read_at_without_waiting(&self, _buffer: &mut [u8], _offset: u64) -> io::Result<usize> {
            Ok(0)
        }

        fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
            Ok(())
        }

        fn set_length(&self, _length: u64) -> io::Result<()> {
            Ok(())
        }

        fn preallocate(&self, _length: u64) -> io::Result<()> {
            Ok(())
        }

        fn length(&self) -> io::Result<u64> {
            Ok(10)
        }

        fn sync_data(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_spurious_end_of_file_leads_to_a_blocking_read() {
        let missing = Arc::<MissingBytes>::default();
        let reader = FileReader { file: Arc::new(ReturnsZero), missing: Some(Arc::clone(&missing)) };
        assert_eq!(read_full_at(&reader, &mut [0; 4], 10).expect("the real end"), 0);
        assert!(missing.get().is_none());
        read_full_at(&reader, &mut [0; 4], 9).expect_err("the byte exists");
        assert!(!missing.get().expect("recorded").load(), "the read is not repeated without waiting");
    }
}

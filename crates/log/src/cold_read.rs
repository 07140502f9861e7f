//! Reads for threads that must not wait for a disk. Bytes that are not in memory are reported, so
//! that another thread can load them.

use std::io::{self, ErrorKind};
use std::sync::{Arc, OnceLock};

use crate::fs::{File, read_full_at};
use crate::read_buffer::READ_BUFFERS;

/// How much one read call loads into memory.
const BLOCK_BYTES: usize = 1 << 20;

/// Bytes of a file that a read needs and that are not in memory.
#[derive(Debug, Clone)]
pub struct ColdRead {
    file: Arc<dyn File>,
    offset: u64,
    length: usize,
    reports_residency: bool,
}

impl ColdRead {
    /// Loads the bytes into the page cache and waits for that. Returns whether a repeated read can
    /// tell that they are there: some file systems do not report what is in memory.
    ///
    /// Reading ahead is left to the kernel. `POSIX_FADV_WILLNEED` would fill the cache page by page,
    /// which takes more than twice the CPU.
    pub fn load(&self) -> bool {
        for done in (0..self.length).step_by(BLOCK_BYTES) {
            let wanted = (self.length - done).min(BLOCK_BYTES);
            let load = |block: &mut [u8]| read_full_at(&*self.file, &mut block[..wanted], self.offset + done as u64);
            // A few sizes serve all loads. The read itself will report an error.
            if !READ_BUFFERS.read(wanted.next_power_of_two(), load).is_ok_and(|block| block.len() == wanted) {
                break;
            }
        }
        self.reports_residency
    }
}

/// The first bytes that a read needed and did not find in memory.
pub(crate) type MissingBytes = OnceLock<ColdRead>;

/// Reads only what is in memory, and records the first bytes that are not.
#[derive(Debug)]
pub(crate) struct MemoryOnly {
    file: Arc<dyn File>,
    missing: Arc<MissingBytes>,
}

impl MemoryOnly {
    pub(crate) fn new(file: Arc<dyn File>, missing: Arc<MissingBytes>) -> MemoryOnly {
        MemoryOnly { file, missing }
    }
}

impl File for MemoryOnly {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at_without_waiting(buffer, offset).inspect_err(|error| {
            let reports_residency = match error.kind() {
                ErrorKind::WouldBlock => true,
                ErrorKind::Unsupported => false,
                _ => return,
            };
            let cold = ColdRead { file: Arc::clone(&self.file), offset, length: buffer.len(), reports_residency };
            // Only the first miss counts: whatever is read after it is discarded.
            let _ = self.missing.set(cold);
        })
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

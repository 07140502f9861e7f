//! Simulates bad sectors and pauses of the disk.

use std::io;
use std::ops::Range;
use std::path::Path;

use rustix::io::Errno;

use super::MemoryFs;
use super::pause::Pause;
use super::state::FileContent;

impl MemoryFs {
    /// Makes reads of these bytes fail with `EIO`, until the file is replaced or truncated. An empty range ends the
    /// fault.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn set_unreadable(&self, path: &Path, bytes: Range<u64>) -> io::Result<()> {
        let mut state = self.state();
        let id = state.find(path)?;
        state.file_mut(id)?.unreadable = bytes;
        Ok(())
    }

    /// Like [`set_unreadable`](Self::set_unreadable), but a write to a part of the block fails too, because the kernel
    /// has to read the rest. A write of the whole block ends the fault.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn set_bad_block(&self, path: &Path, block: Range<u64>) -> io::Result<()> {
        let mut state = self.state();
        let id = state.find(path)?;
        let content = state.file_mut(id)?;
        content.unreadable = block;
        content.fails_partial_writes = true;
        Ok(())
    }

    /// Pauses the change or sync that follows `skip` others, and runs `meanwhile` before it takes effect. `meanwhile`
    /// must not use this file system.
    pub fn pause(&self, skip: u64, meanwhile: impl FnOnce() + Send + 'static) {
        let mut state = self.state();
        state.pause = Some(Pause { at: state.changes + skip, meanwhile: Box::new(meanwhile) });
    }
}

impl FileContent {
    pub(super) fn begin_write(&mut self, bytes: Range<u64>) -> io::Result<()> {
        if !self.fails_partial_writes {
            return Ok(());
        }
        if bytes.start <= self.unreadable.start && self.unreadable.end <= bytes.end {
            self.unreadable = 0..0;
        }
        self.check_readable(bytes)
    }

    pub(super) fn check_readable(&self, bytes: Range<u64>) -> io::Result<()> {
        let overlaps = bytes.start.max(self.unreadable.start) < bytes.end.min(self.unreadable.end);
        if overlaps { Err(Errno::IO.into()) } else { Ok(()) }
    }
}

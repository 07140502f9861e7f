use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::io::Errno;

use super::MemoryFs;

/// The failed write-backs of one file or a whole volume. As on Linux, a sync through a handle reports a failure only
/// once. A handle reports the failures since it was opened, and earlier failures that no other handle has reported.
#[derive(Debug, Default)]
pub(super) struct FailedWriteBacks {
    count: u64,
    /// How many failures have been reported to some handle.
    reported: u64,
}

/// The number of failed write-backs that one file or volume handle has reported.
#[derive(Debug)]
pub(super) struct ReportedFailures(AtomicU64);

impl FailedWriteBacks {
    pub(super) fn add(&mut self) {
        self.count += 1;
    }

    pub(super) fn known_at_open(&self) -> ReportedFailures {
        ReportedFailures(AtomicU64::new(self.reported))
    }

    /// Returns the result of a sync through one handle: an I/O error if a write-back has failed that the handle has not
    /// reported yet. `known` is the handle's count of reported failures, and is brought up to date.
    pub(super) fn report(&mut self, known: &ReportedFailures) -> io::Result<()> {
        self.reported = self.count;
        if known.0.swap(self.count, Ordering::Relaxed) < self.count { Err(Errno::IO.into()) } else { Ok(()) }
    }
}

impl MemoryFs {
    /// Simulates a failed write-back of a file's unsynced data. The data stays readable from the page cache but does not
    /// reach the disk unless it is written again.
    ///
    /// # Errors
    /// Returns `NotFound` if the file does not exist.
    pub fn fail_write_back(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        let id = state.find(path)?;
        state.file_mut(id)?.lose_unsynced();
        state.failed_write_backs.add();
        Ok(())
    }
}

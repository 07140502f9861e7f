//! The generation of a log directory: a stored number that rises at each registration, with each
//! checkpoint of new records, and before a shutdown. The controllers remember it, so they recognize
//! a directory that was restored from an older copy.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use raftsman_log::dir::{DirectoryError, LogDirectory};

/// The step at a registration. A restored copy thereby overtakes the generations that the original
/// reached without the controllers' knowledge, and the original is stale if it returns later.
const REGISTRATION_STEP: u64 = 1_000_000;

pub(crate) struct Generation {
    /// The value on disk. Only this value is reported.
    stored: AtomicU64,
    /// The value to store next. Locked during the write.
    next: Mutex<u64>,
}

impl Generation {
    pub fn new(stored: u64) -> Generation {
        Generation { stored: AtomicU64::new(stored), next: Mutex::new(stored.saturating_add(1)) }
    }

    pub fn stored(&self) -> u64 {
        self.stored.load(Ordering::Acquire)
    }

    /// Makes the next generation exceed the one that the controllers remember.
    pub fn skip_past(&self, remembered: u64) {
        let mut next = self.next.lock();
        *next = remembered.max(*next).saturating_add(REGISTRATION_STEP);
    }

    pub fn advance(&self, files: &LogDirectory) -> Result<(), DirectoryError> {
        let mut next = self.next.lock();
        files.write_generation(*next)?;
        self.stored.store(*next, Ordering::Release);
        *next = next.saturating_add(1);
        Ok(())
    }
}

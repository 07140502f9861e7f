//! Tracks which background queues contain a replica, so that the replica is added to each queue only once.

use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Default)]
pub(super) struct QueuedWork {
    pub flush: QueueFlag,
    pub periodic_flush: QueueFlag,
    pub write: QueueFlag,
    pub snapshots: QueueFlag,
    pub housekeeping: QueueFlag,
    /// Set by a read that has found a corrupt index, which `flush_or_release` then rebuilds.
    pub index_rebuild: QueueFlag,
}

/// Whether a replica is in one background queue. The flag is atomic, because callers do not always hold the replica's
/// lock.
#[derive(Default)]
pub(super) struct QueueFlag(AtomicBool);

impl QueueFlag {
    /// Sets the flag. Returns whether it was clear, in which case the caller queues the work.
    pub fn claim(&self) -> bool {
        !self.0.swap(true, Ordering::AcqRel)
    }

    /// Clears the flag, and returns whether it was set.
    pub fn take(&self) -> bool {
        self.0.swap(false, Ordering::AcqRel)
    }

    pub fn set(&self, is_queued: bool) {
        self.0.store(is_queued, Ordering::Release);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

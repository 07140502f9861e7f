//! Tracks which replicas were used, so that a checkpoint does not visit the idle ones.

use std::ops::{Deref, DerefMut};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use raftsman_env::sync::{Mutex, MutexGuard};

/// The replicas that were used since the last checkpoint. The next checkpoint visits only these.
pub(crate) type Activity<R> = Arc<Mutex<Vec<Weak<R>>>>;

/// A mutex around a replica's state. Locking it marks the replica as active. Checkpoints visit only active replicas, so
/// the mark ensures that the next checkpoint sees every change.
pub(crate) struct WatchedMutex<T, R> {
    content: Mutex<T>,
    replica: Weak<R>,
    /// Whether the replica is in the `activity` list, or was just taken from the list for a checkpoint.
    is_active: AtomicBool,
    activity: Activity<R>,
}

impl<T: Invariants, R> WatchedMutex<T, R> {
    pub fn new(content: T, replica: Weak<R>, activity: Activity<R>) -> Self {
        WatchedMutex { content: Mutex::new(content), replica, is_active: AtomicBool::new(false), activity }
    }

    pub fn mark_active(&self) {
        if !self.is_active.load(Ordering::SeqCst) && !self.is_active.swap(true, Ordering::SeqCst) {
            self.activity.lock().push(Weak::clone(&self.replica));
        }
    }

    /// Clears the active flag, so that the next use adds the replica to the [`Activity`] list again. Call this after
    /// taking the replica from the list, and before checkpointing it.
    pub fn mark_idle(&self) {
        self.is_active.store(false, Ordering::SeqCst);
    }

    pub fn lock(&self) -> CheckedGuard<'_, T> {
        let guard = self.lock_for_visit();
        // Mark the replica as active only after taking the lock. A checkpoint that sees the mark then has to wait for
        // the lock, so it cannot miss the caller's change.
        self.mark_active();
        guard
    }

    pub fn try_lock(&self) -> Option<CheckedGuard<'_, T>> {
        self.content.try_lock().map(CheckedGuard).inspect(|_| self.mark_active())
    }

    /// Locks without marking the replica as active. Periodic work uses this method, because otherwise each checkpoint
    /// would schedule the replica for the next checkpoint.
    pub fn lock_for_visit(&self) -> CheckedGuard<'_, T> {
        CheckedGuard(self.content.lock())
    }
}

pub(crate) trait Invariants {
    /// Panics if the value is inconsistent, or contradicts what it was at the previous call.
    fn check_invariants(&mut self);
}

/// The guard of a [`WatchedMutex`]. In debug builds and simulations, it checks the invariants before it unlocks.
pub(crate) struct CheckedGuard<'a, T: Invariants>(MutexGuard<'a, T>);

impl<T: Invariants> CheckedGuard<'_, T> {
    /// Unlocks after a long step, so that the threads that are waiting come before the caller's next step.
    pub fn unlock_fair(mut self) {
        self.check();
        MutexGuard::bump(&mut self.0);
    }

    fn check(&mut self) {
        let is_checked = cfg!(debug_assertions) && !std::thread::panicking(); // tidy: starts no thread
        if is_checked {
            self.0.check_invariants();
        }
    }
}

impl<T: Invariants> Drop for CheckedGuard<'_, T> {
    fn drop(&mut self) {
        self.check();
    }
}

impl<T: Invariants> Deref for CheckedGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Invariants> DerefMut for CheckedGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

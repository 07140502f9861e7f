//! Tells whether any replica was used, so that an idle broker does not visit all of them at every
//! checkpoint interval.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};

/// Set when replicas have to be visited at the next checkpoint interval.
#[derive(Clone, Default)]
pub(crate) struct Activity(Arc<AtomicBool>);

impl Activity {
    pub fn note(&self) {
        // Reading first keeps the cache line shared between cores.
        if !self.0.load(Ordering::SeqCst) {
            self.0.store(true, Ordering::SeqCst);
        }
    }

    /// Whether there was any activity since the last call.
    pub fn take(&self) -> bool {
        self.0.swap(false, Ordering::SeqCst)
    }
}

/// A mutex that records activity whenever it is locked, so that the next checkpoint cannot miss a change of
/// its content.
pub(crate) struct WatchedMutex<T> {
    content: Mutex<T>,
    activity: Activity,
}

impl<T> WatchedMutex<T> {
    pub fn new(content: T, activity: Activity) -> WatchedMutex<T> {
        activity.note();
        WatchedMutex { content: Mutex::new(content), activity }
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        let guard = self.content.lock();
        // Activity is recorded while `content` is locked, so that the checkpoint that it triggers sees the
        // complete change.
        self.activity.note();
        guard
    }

    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        self.content.try_lock().inspect(|_| self.activity.note())
    }

    /// Locks without recording activity. Otherwise each periodic visit of the replicas would trigger the next one.
    pub fn lock_for_visit(&self) -> MutexGuard<'_, T> {
        self.content.lock()
    }
}

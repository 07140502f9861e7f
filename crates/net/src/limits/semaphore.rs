use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftsman_env::sync::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore whose size can change while its permits are taken.
pub(crate) struct ResizableSemaphore {
    semaphore: Arc<Semaphore>,
    size: Mutex<usize>,
    /// The number of held permits to discard when they are released, because `resize` has reduced the size.
    surplus: Arc<AtomicUsize>,
}

/// A permit of a [`ResizableSemaphore`], released on drop.
pub(crate) struct Permit {
    permit: Option<OwnedSemaphorePermit>,
    surplus: Arc<AtomicUsize>,
}

impl ResizableSemaphore {
    pub(crate) fn new(size: usize) -> ResizableSemaphore {
        let size = size.min(Semaphore::MAX_PERMITS);
        ResizableSemaphore {
            semaphore: Arc::new(Semaphore::new(size)),
            size: Mutex::new(size),
            surplus: Arc::default(),
        }
    }

    /// Changes the number of permits. If more permits are held than `size`, the excess is discarded on release.
    pub(crate) fn resize(&self, size: usize) {
        let size = size.min(Semaphore::MAX_PERMITS);
        let mut present = self.size.lock();
        let before = std::mem::replace(&mut *present, size);
        if size < before {
            let removed = self.semaphore.forget_permits(before - size);
            self.surplus.fetch_add(before - size - removed, Ordering::AcqRel);
        } else {
            let mut added = size - before;
            while added > 0 && take_one(&self.surplus) {
                added -= 1;
            }
            self.semaphore.add_permits(added);
        }
    }

    pub(crate) fn try_take(&self) -> Option<Permit> {
        Some(self.permit(self.semaphore.clone().try_acquire_owned().ok()?))
    }

    /// Waits for a free permit.
    pub(crate) async fn take(&self) -> Option<Permit> {
        // The semaphore is never closed, so acquiring cannot fail.
        Some(self.permit(self.semaphore.clone().acquire_owned().await.ok()?))
    }

    pub(crate) fn available(&self) -> usize {
        self.semaphore.available_permits()
    }

    pub(crate) fn size(&self) -> usize {
        *self.size.lock()
    }

    pub(crate) fn taken(&self) -> usize {
        (self.size() + self.surplus.load(Ordering::Acquire)).saturating_sub(self.available())
    }

    /// Whether more than half of the permits are taken.
    pub(crate) fn is_crowded(&self) -> bool {
        let size = *self.size.lock();
        self.available() < size - size / 2
    }

    fn permit(&self, permit: OwnedSemaphorePermit) -> Permit {
        Permit { permit: Some(permit), surplus: Arc::clone(&self.surplus) }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(permit) = self.permit.take()
            && take_one(&self.surplus)
        {
            permit.forget();
        }
    }
}

fn take_one(count: &AtomicUsize) -> bool {
    count.try_update(Ordering::AcqRel, Ordering::Acquire, |count| count.checked_sub(1)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permits_that_are_taken_count_against_a_smaller_size() {
        let permits = ResizableSemaphore::new(3);
        let mut taken: Vec<Permit> = (0..3).filter_map(|_| permits.try_take()).collect();
        assert!(taken.len() == 3 && permits.try_take().is_none());
        permits.resize(1);
        taken.truncate(1);
        assert!(permits.try_take().is_none(), "two permits are gone, and one is taken");
        taken.clear();
        taken.extend(permits.try_take());
        assert!(taken.len() == 1 && permits.try_take().is_none());
        permits.resize(2);
        taken.extend(permits.try_take());
        assert!(taken.len() == 2 && permits.try_take().is_none());
        // Shrink and grow again before any permit is released.
        permits.resize(0);
        permits.resize(2);
        assert!(permits.try_take().is_none());
        taken.clear();
        let held: Vec<Option<Permit>> = (0..3).map(|_| permits.try_take()).collect();
        assert_eq!(held.iter().flatten().count(), 2);
    }
}

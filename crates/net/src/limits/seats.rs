use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore whose size can change while its permits are taken.
pub(crate) struct Seats {
    semaphore: Arc<Semaphore>,
    size: Mutex<usize>,
    /// Permits that were taken when the size was reduced. They are not given back.
    surplus: Arc<AtomicUsize>,
}

/// A permit, given back when dropped.
pub(crate) struct Seat {
    permit: Option<OwnedSemaphorePermit>,
    surplus: Arc<AtomicUsize>,
}

impl Seats {
    pub(crate) fn new(size: usize) -> Seats {
        let size = size.min(Semaphore::MAX_PERMITS);
        Seats { semaphore: Arc::new(Semaphore::new(size)), size: Mutex::new(size), surplus: Arc::default() }
    }

    /// Changes the number of seats. If more are taken than there are now, the next ones that are given back are removed.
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

    pub(crate) fn try_take(&self) -> Option<Seat> {
        Some(self.seat(self.semaphore.clone().try_acquire_owned().ok()?))
    }

    /// Waits for a free seat.
    pub(crate) async fn take(&self) -> Option<Seat> {
        // The semaphore is never closed, so this only waits.
        Some(self.seat(self.semaphore.clone().acquire_owned().await.ok()?))
    }

    /// Whether more than half of the seats are taken.
    pub(crate) fn is_crowded(&self) -> bool {
        let size = *self.size.lock();
        self.semaphore.available_permits() < size - size / 2
    }

    fn seat(&self, permit: OwnedSemaphorePermit) -> Seat {
        Seat { permit: Some(permit), surplus: Arc::clone(&self.surplus) }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        if let Some(permit) = self.permit.take()
            && take_one(&self.surplus)
        {
            permit.forget();
        }
    }
}

fn take_one(count: &AtomicUsize) -> bool {
    count.fetch_update(Ordering::AcqRel, Ordering::Acquire, |count| count.checked_sub(1)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seats_that_are_taken_count_against_a_smaller_size() {
        let seats = Seats::new(3);
        let mut taken: Vec<Seat> = (0..3).filter_map(|_| seats.try_take()).collect();
        assert!(taken.len() == 3 && seats.try_take().is_none());
        seats.resize(1);
        taken.truncate(1);
        assert!(seats.try_take().is_none(), "two seats are gone, and one is taken");
        taken.clear();
        taken.extend(seats.try_take());
        assert!(taken.len() == 1 && seats.try_take().is_none());
        seats.resize(2);
        taken.extend(seats.try_take());
        assert!(taken.len() == 2 && seats.try_take().is_none());
        // Made smaller and larger again before anything is given back.
        seats.resize(0);
        seats.resize(2);
        assert!(seats.try_take().is_none());
        taken.clear();
        let held: Vec<Option<Seat>> = (0..3).map(|_| seats.try_take()).collect();
        assert_eq!(held.iter().flatten().count(), 2);
    }
}

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use tokio::sync::Notify;

/// Limits the total memory of the requests that are being received or handled on all connections.
///
/// If the budget is exhausted, a connection stops reading until memory is freed. One [`Charge`] at a time may exceed
/// the budget, so that its frame can be completed. Without this exception, connections that each hold half a frame
/// could deadlock.
#[derive(Debug)]
pub struct ByteBudget {
    limit: AtomicUsize,
    used: AtomicUsize,
    overdrawn: AtomicBool,
    freed: Arc<Notify>,
    /// When each current [`MemoryWait`] began, by a number that grows with that time.
    waits: Mutex<BTreeMap<u64, Instant>>,
}

impl ByteBudget {
    pub fn new(limit: usize) -> Arc<ByteBudget> {
        Arc::new(ByteBudget {
            limit: AtomicUsize::new(limit),
            used: AtomicUsize::new(0),
            overdrawn: AtomicBool::new(false),
            freed: Arc::default(),
            waits: Mutex::default(),
        })
    }

    pub(crate) fn set_limit(&self, limit: usize) {
        if self.limit.swap(limit, Ordering::Relaxed) < limit {
            self.freed.notify_waiters();
        }
    }

    /// Whether the budget is exhausted. While it is, only one [`Charge`] at a time may grow, to complete its frame.
    pub(crate) fn is_spent(&self) -> bool {
        self.overdrawn.load(Ordering::Relaxed) || self.used() >= self.limit.load(Ordering::Relaxed)
    }

    /// The total bytes of all current [`Charge`]s.
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Creates an empty charge.
    pub(crate) fn charge(self: &Arc<Self>) -> Charge {
        Charge { budget: self.clone(), bytes: 0, overdraws: false }
    }

    /// Returns the notifier that fires whenever memory is returned to the budget.
    pub(crate) fn freed(&self) -> &Arc<Notify> {
        &self.freed
    }

    /// Records that a connection cannot read, until the result is dropped.
    pub(crate) fn begin_wait(self: &Arc<Self>, now: Instant) -> MemoryWait {
        let mut waits = self.waits.lock();
        let number = waits.last_key_value().map_or(0, |(last, _)| last + 1);
        waits.insert(number, now);
        MemoryWait { budget: self.clone(), number }
    }

    pub(crate) fn longest_wait(&self, now: Instant) -> Option<Duration> {
        self.waits.lock().first_key_value().map(|(_, began)| now.duration_since(*began))
    }

    fn take(&self, bytes: usize) -> bool {
        let fits = |used: usize| used.checked_add(bytes).filter(|sum| *sum <= self.limit.load(Ordering::Relaxed));
        self.used.try_update(Ordering::AcqRel, Ordering::Relaxed, fits).is_ok()
    }
}

/// A connection's uninterrupted wait for the [`ByteBudget`].
pub(crate) struct MemoryWait {
    budget: Arc<ByteBudget>,
    number: u64,
}

impl Drop for MemoryWait {
    fn drop(&mut self) {
        self.budget.waits.lock().remove(&self.number);
    }
}

/// The bytes of the [`ByteBudget`] that one request or read buffer holds. They are released on drop.
pub(crate) struct Charge {
    budget: Arc<ByteBudget>,
    bytes: usize,
    overdraws: bool,
}

impl Charge {
    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the charge to `bytes`. Returns false, and changes nothing, if the budget does not allow that.
    pub(crate) fn try_resize(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes {
            self.resize(bytes);
            return true;
        }
        let more = bytes - self.bytes;
        if !self.budget.take(more) {
            if !self.overdraws && self.budget.overdrawn.swap(true, Ordering::AcqRel) {
                return false;
            }
            self.overdraws = true;
            self.budget.used.fetch_add(more, Ordering::AcqRel);
        }
        self.bytes = bytes;
        true
    }

    /// Changes the charge to `bytes`, even if that exceeds the budget. Use this for bytes that are already in memory.
    pub(crate) fn resize(&mut self, bytes: usize) {
        if bytes >= self.bytes {
            self.budget.used.fetch_add(bytes - self.bytes, Ordering::AcqRel);
        } else {
            self.budget.used.fetch_sub(self.bytes - bytes, Ordering::AcqRel);
            self.budget.freed.notify_waiters();
        }
        self.bytes = bytes;
    }

    /// Moves `bytes` of this charge into a new charge. If this charge is smaller than `bytes`, the difference is taken
    /// from the budget.
    pub(crate) fn split(&mut self, bytes: usize) -> Charge {
        let moved = bytes.min(self.bytes);
        self.bytes -= moved;
        let mut part = Charge { budget: self.budget.clone(), bytes: moved, overdraws: false };
        part.resize(bytes);
        self.end_overdraft();
        part
    }

    fn end_overdraft(&mut self) {
        if std::mem::take(&mut self.overdraws) {
            self.budget.overdrawn.store(false, Ordering::Release);
            self.budget.freed.notify_waiters();
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.resize(0);
        self.end_overdraft();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_charge_at_a_time_may_overdraw() {
        let budget = ByteBudget::new(100);
        let (mut a, mut b, mut c) = (budget.charge(), budget.charge(), budget.charge());
        assert!(a.try_resize(90));
        assert!(b.try_resize(50), "the first over the limit goes on");
        assert!(!c.try_resize(20), "the second waits");
        assert!(b.try_resize(80), "who overdraws may finish");
        let frame = b.split(80);
        assert_eq!(budget.used(), 170);
        assert!(c.try_resize(20), "a complete frame overdraws no more");
        drop((a, b, c, frame));
        assert_eq!(budget.used(), 0);
        assert!(!budget.overdrawn.load(Ordering::Acquire));
    }

    #[test]
    fn splitting_more_than_was_charged_charges_the_rest() {
        let budget = ByteBudget::new(100);
        let mut buffer = budget.charge();
        assert!(buffer.try_resize(10));
        let frame = buffer.split(30);
        assert_eq!((buffer.bytes(), frame.bytes(), budget.used()), (0, 30, 30));
    }

    #[test]
    fn the_longest_wait_is_that_of_the_oldest_connection_that_still_waits() {
        let (budget, start) = (ByteBudget::new(0), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        for (wait, expected) in [(budget.begin_wait(at(0)), 30), (budget.begin_wait(at(25)), 5)] {
            assert_eq!(budget.longest_wait(at(30)), Some(Duration::from_secs(expected)));
            drop(wait);
        }
        assert_eq!(budget.longest_wait(at(30)), None);
    }
}

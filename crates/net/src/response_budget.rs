//! The memory for responses that clients have not read yet.
//!
//! A fetch reserves memory before it reads records, and the connection releases it while it writes
//! them. The less memory is free, the less a response may reserve, so slow clients get equal, small
//! responses. If nothing is free, fetches wait in order of arrival, and connections whose clients
//! read nothing are closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use raftsman_types::Counter;
use tokio::sync::{Mutex, Notify};

/// Waiting for memory is better than sending a smaller response than this.
const SHARE_BYTES_MIN: usize = 32 << 10;

/// The memory that the responses of all connections may use together (`queued.max.response.bytes`).
#[derive(Debug)]
pub struct ResponseBudget {
    limit: usize,
    used: AtomicUsize,
    waiting: AtomicUsize,
    /// Held by the first waiter. Tokio's mutex is fair, so it keeps the others in order.
    queue: Mutex<()>,
    released: Notify,
    /// How often a fetch had to wait for memory.
    pub waits: Counter,
    /// Connections that were closed to reclaim memory, because their clients read nothing.
    pub stalled_connections: Counter,
}

impl ResponseBudget {
    pub fn new(limit: usize) -> Arc<ResponseBudget> {
        Arc::new(ResponseBudget {
            limit: limit.max(SHARE_BYTES_MIN),
            used: AtomicUsize::new(0),
            waiting: AtomicUsize::new(0),
            queue: Mutex::new(()),
            released: Notify::new(),
            waits: Counter::default(),
            stalled_connections: Counter::default(),
        })
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn used(&self) -> usize {
        self.used.load(SeqCst)
    }

    /// Whether fetches are waiting for memory, or would have to.
    pub fn is_exhausted(&self) -> bool {
        self.has_waiters() || self.used() >= self.limit
    }

    /// Creates an empty reservation.
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation { budget: self.clone(), reserved: 0, filled: 0, rejected: 0 }
    }

    fn has_waiters(&self) -> bool {
        self.waiting.load(SeqCst) > 0
    }

    /// The largest response while the others use `others` bytes. Large responses divide the first
    /// half of the budget. The second half is for hundreds of small ones, so that a few clients that
    /// never read cannot take it.
    fn share(&self, others: usize) -> usize {
        let free = self.limit.saturating_sub(others);
        if free < SHARE_BYTES_MIN {
            return 0;
        }
        ((self.limit / 2).saturating_sub(others) / 4).max(free / 256).max(SHARE_BYTES_MIN)
    }

    /// Whether a response's first batch may be sent although it exceeds the share. A batch of any
    /// size has to be sent eventually (KIP-74), so a quarter of the budget counts as enough.
    fn fits_first_batch(&self, others: usize, bytes: usize) -> bool {
        others + bytes.min(self.limit / 4) <= self.limit
    }
}

/// A response's part of the budget. It is released on drop.
#[derive(Debug)]
pub struct Reservation {
    budget: Arc<ResponseBudget>,
    reserved: usize,
    /// The part of `reserved` that records occupy.
    filled: usize,
    /// The size of the last read that did not fit.
    rejected: usize,
}

impl Reservation {
    /// Reserves memory for the next read. Returns how many of the wanted bytes may be read.
    pub fn reserve(&mut self, wanted: usize) -> usize {
        let total = self.filled.saturating_add(wanted);
        if total > self.reserved && !self.budget.has_waiters() {
            self.grow(|budget, others| budget.share(others).min(total));
        }
        wanted.min(self.reserved - self.filled)
    }

    /// Accounts for records that were read. They exceed what was reserved if a single batch does.
    /// Returns false if the budget has no space for them, and the caller must drop them.
    #[must_use]
    pub fn fill(&mut self, bytes: usize) -> bool {
        let (total, is_first) = (self.filled + bytes, self.filled == 0);
        if total > self.reserved && !self.budget.has_waiters() {
            self.grow(|budget, others| {
                let fits =
                    if is_first { budget.fits_first_batch(others, total) } else { others + total <= budget.limit };
                if fits { total } else { 0 }
            });
        }
        let fits = total <= self.reserved;
        if fits {
            self.filled = total;
        } else {
            self.rejected = bytes;
        }
        fits
    }

    /// Releases everything except the memory of the records that the response still has.
    pub fn keep(&mut self, bytes: usize) {
        self.filled = self.filled.min(bytes);
        self.resize(self.filled);
    }

    /// Waits in order of arrival until an empty response can make progress: until a share is
    /// reserved, and at least the size of the last rejected read. Cancel safe.
    pub async fn wait(&mut self) {
        self.keep(0);
        let (budget, needed) = (self.budget.clone(), self.rejected);
        budget.waits.add(1);
        let _waiter = Waiter::count(&budget);
        let _turn = budget.queue.lock().await;
        loop {
            self.grow(|budget, others| match budget.share(others) {
                share if share > 0 && budget.fits_first_batch(others, needed) => share.max(needed),
                _ => 0,
            });
            if self.reserved > 0 {
                return;
            }
            budget.released.notified().await;
        }
    }

    /// Sets the size even if the budget has no space: for bytes that are already in memory.
    pub(crate) fn resize(&mut self, bytes: usize) {
        if bytes > self.reserved {
            self.budget.used.fetch_add(bytes - self.reserved, SeqCst);
        } else if bytes < self.reserved {
            self.budget.used.fetch_sub(self.reserved - bytes, SeqCst);
            if self.budget.has_waiters() {
                self.budget.released.notify_one();
            }
        }
        self.reserved = bytes;
    }

    /// Grows to the size that `allowed` returns for the bytes that all other responses use.
    fn grow(&mut self, allowed: impl Fn(&ResponseBudget, usize) -> usize) {
        let (budget, reserved, mut size) = (&*self.budget, self.reserved, 0);
        let grown = budget.used.fetch_update(SeqCst, SeqCst, |used| {
            size = allowed(budget, used - reserved);
            (size > reserved).then(|| used - reserved + size)
        });
        if grown.is_ok() {
            self.reserved = size;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// Counts as waiting until it is dropped.
struct Waiter<'a>(&'a ResponseBudget);

impl Waiter<'_> {
    fn count(budget: &ResponseBudget) -> Waiter<'_> {
        budget.waiting.fetch_add(1, SeqCst);
        Waiter(budget)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::{Pin, pin};
    use std::task::{Context, Waker};

    use super::*;

    const MIB: usize = 1 << 20;

    /// The response to a fetch of 50 MiB.
    fn response(budget: &Arc<ResponseBudget>) -> Reservation {
        let mut reservation = budget.reservation();
        let bytes = reservation.reserve(50 * MIB);
        assert!(reservation.fill(bytes));
        reservation
    }

    fn is_ready(future: Pin<&mut impl Future>) -> bool {
        future.poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn responses_shrink_and_hundreds_of_unread_ones_fit() {
        assert_eq!(response(&ResponseBudget::new(512 * MIB)).filled, 50 * MIB);
        let budget = ResponseBudget::new(64 * MIB);
        let unread: Vec<_> = std::iter::repeat_with(|| response(&budget)).take_while(|it| it.filled > 0).collect();
        assert!(unread.len() > 500, "{}", unread.len());
        assert!(unread.is_sorted_by_key(|it| std::cmp::Reverse(it.filled)));
        assert!(budget.used() <= budget.limit());
        drop(unread);
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn clients_that_take_turns_get_equal_responses() {
        let budget = ResponseBudget::new(64 * MIB);
        let mut responses: Vec<_> = (0..20).map(|_| response(&budget)).collect();
        for turn in 0..400 {
            responses[turn % 20].keep(0);
            responses[turn % 20] = response(&budget);
        }
        let sizes = Vec::from_iter(responses.iter().map(|it| it.filled));
        assert!(sizes.iter().all(|size| (MIB..2 * MIB).contains(size)), "{sizes:?}");
    }

    #[test]
    fn waiters_are_served_in_order_and_newcomers_do_not_overtake_them() {
        let budget = ResponseBudget::new(8 * MIB);
        let (mut unread, mut large, mut small) = (budget.reservation(), budget.reservation(), budget.reservation());
        unread.resize(7 * MIB);
        assert!(!large.fill(2 * MIB));
        {
            let (mut first, mut second) = (pin!(large.wait()), pin!(small.wait()));
            assert!(!is_ready(first.as_mut()) && !is_ready(second.as_mut()) && budget.is_exhausted());
            assert_eq!(response(&budget).filled, 0);
            unread.resize(5 * MIB);
            assert!(!is_ready(second.as_mut()));
            assert!(is_ready(first) && is_ready(second));
        }
        assert!(large.fill(2 * MIB) && small.reserve(MIB) > 0 && !budget.is_exhausted());
    }

    #[test]
    fn a_batch_larger_than_the_budget_is_sent_alone() {
        let budget = ResponseBudget::new(MIB);
        let (mut first, mut second) = (budget.reservation(), budget.reservation());
        assert!(first.fill(3 * MIB) && !second.fill(3 * MIB));
        assert!(!is_ready(pin!(second.wait())));
        drop(first);
        assert!(!budget.is_exhausted(), "a canceled wait leaves the queue");
        assert!(is_ready(pin!(second.wait())) && second.fill(3 * MIB));
    }
}

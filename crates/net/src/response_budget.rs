//! The memory for responses that clients have not read yet.
//!
//! A fetch reserves memory before it reads records. The connection releases that memory as the client's TCP stack
//! acknowledges the records. The amount that one response may reserve, called its share, shrinks as the budget fills
//! up. Slow clients therefore get equal, small responses. If no memory is free, fetches wait in order of arrival, and
//! connections whose clients read nothing are closed.
//!
//! A batch that exceeds the response's share is sent only if a quarter of the budget stays free. Fetches of such
//! batches wait in a separate queue, so that they do not delay consumers of small batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use raftsman_types::Counter;
use tokio::sync::{Mutex, Notify};

/// The minimum memory granted to a response. If less is free, a fetch waits instead of sending a tiny response.
const MIN_SHARE_BYTES: usize = 32 << 10;
/// How long a client may read nothing while others wait for its memory.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The stall timeout for up to [`SMALL_RESPONSE_BYTES`], which is the default request timeout of clients. A full
/// receive buffer reopens in steps of about 100 kB, so a slow client shows no progress for a long time.
const SMALL_STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A client that reads too slowly for [`STALL_TIMEOUT`] could not read much more within its request timeout.
const SMALL_RESPONSE_BYTES: usize = 512 << 10;

/// The memory that the responses of all connections may use together (`queued.max.response.bytes`).
#[derive(Debug)]
pub struct ResponseBudget {
    limit: AtomicUsize,
    used: AtomicUsize,
    share_queue: Queue,
    batch_queue: Queue,
    /// How often a fetch had to wait for memory.
    pub waits: Counter,
    /// Connections that were closed to reclaim memory, because their clients read nothing.
    pub stalled_connections: Counter,
    /// The bytes of responses that were sent directly from the page cache.
    pub zero_copy_bytes: Counter,
}

/// The fetches that wait for memory.
#[derive(Debug, Default)]
struct Queue {
    waiting: AtomicUsize,
    /// Held by the fetch at the head of the queue. Tokio's mutex is fair, so the other fetches wait in order of
    /// arrival.
    turn: Mutex<()>,
    released: Notify,
}

impl Queue {
    fn is_empty(&self) -> bool {
        self.waiting.load(SeqCst) == 0
    }
}

impl ResponseBudget {
    pub fn new(limit: usize) -> Arc<ResponseBudget> {
        Arc::new(ResponseBudget {
            limit: AtomicUsize::new(limit.max(MIN_SHARE_BYTES)),
            used: AtomicUsize::new(0),
            share_queue: Queue::default(),
            batch_queue: Queue::default(),
            waits: Counter::default(),
            stalled_connections: Counter::default(),
            zero_copy_bytes: Counter::default(),
        })
    }

    pub fn limit(&self) -> usize {
        self.limit.load(SeqCst)
    }

    /// Changes the size of the budget. Existing reservations keep their memory.
    pub fn set_limit(&self, limit: usize) {
        let limit = limit.max(MIN_SHARE_BYTES);
        if self.limit.swap(limit, SeqCst) < limit {
            self.wake_waiters();
        }
    }

    fn wake_waiters(&self) {
        let queues = [&self.share_queue, &self.batch_queue];
        queues.into_iter().filter(|queue| !queue.is_empty()).for_each(|queue| queue.released.notify_one());
    }

    pub fn used(&self) -> usize {
        self.used.load(SeqCst)
    }

    /// Whether fetches are waiting for memory, or the whole budget is in use.
    pub fn is_exhausted(&self) -> bool {
        self.has_waiters() || self.used() >= self.limit()
    }

    /// Whether half of the budget is in use, so that responses are small.
    pub fn is_scarce(&self) -> bool {
        self.used() >= self.limit() / 2
    }

    /// Creates an empty reservation.
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation { budget: self.clone(), reserved: 0, filled: 0, rejected: 0 }
    }

    fn has_waiters(&self) -> bool {
        !self.share_queue.is_empty() || !self.batch_queue.is_empty()
    }

    /// Returns how much one response may reserve while all other responses use `others` bytes. Large reservations are
    /// granted only while less than half of the budget is in use. After that, a response gets 1/256 of the free memory
    /// (at least `MIN_SHARE_BYTES`), so that a few clients that never read cannot exhaust the budget.
    fn share(&self, others: usize) -> usize {
        let free = self.limit().saturating_sub(others);
        if free < MIN_SHARE_BYTES {
            return 0;
        }
        ((self.limit() / 2).saturating_sub(others) / 4).max(free / 256).max(MIN_SHARE_BYTES)
    }

    /// Whether a response's first batch may be sent although it exceeds [`share`](Self::share). A batch of any size
    /// must be sent eventually (KIP-74). So for this check, a batch larger than a quarter of the budget counts as only
    /// that quarter.
    fn fits_first_batch(&self, others: usize, bytes: usize) -> bool {
        self.fits_beyond_share(others, bytes.min(self.limit() / 4))
    }

    fn fits_beyond_share(&self, others: usize, bytes: usize) -> bool {
        let limit = self.limit();
        others + bytes <= limit - limit / 4
    }
}

/// A response's part of the budget. It is released on drop.
#[derive(Debug)]
pub struct Reservation {
    pub(crate) budget: Arc<ResponseBudget>,
    reserved: usize,
    /// The part of `reserved` that records occupy.
    filled: usize,
    /// The size of the last batch or read that did not fit into the budget. [`Self::wait`] waits for that much memory.
    rejected: usize,
}

impl Reservation {
    /// Reserves memory for the next read. Returns how many of the wanted bytes may be read.
    #[inline]
    pub fn reserve(&mut self, wanted: usize) -> usize {
        let total = self.filled.saturating_add(wanted);
        if total > self.reserved && self.budget.share_queue.is_empty() {
            self.grow(|budget, others| budget.share(others).min(total));
        }
        wanted.min(self.reserved - self.filled)
    }

    /// Reserves memory for a batch that exceeds what [`reserve`](Self::reserve) has allowed. Returns false
    /// if the budget has no space for it.
    #[must_use]
    #[inline]
    pub fn reserve_batch(&mut self, bytes: usize) -> bool {
        let total = self.filled + bytes;
        let is_first = self.filled == 0;
        if total > self.reserved && self.budget.share_queue.is_empty() {
            self.grow(|budget, others| {
                let fits = if is_first {
                    budget.fits_first_batch(others, total)
                } else {
                    budget.fits_beyond_share(others, total)
                };
                if total <= budget.share(others) || (fits && budget.batch_queue.is_empty()) { total } else { 0 }
            });
        }
        if total > self.reserved {
            self.rejected = bytes;
        }
        total <= self.reserved
    }

    /// Marks `bytes` of the reservation as filled with records, and grows the reservation if needed. Returns false if
    /// the budget has no space for the records. The caller must then drop the records.
    #[must_use]
    #[inline]
    pub fn fill(&mut self, bytes: usize) -> bool {
        let fits = self.reserve_batch(bytes);
        if fits {
            self.filled += bytes;
        }
        fits
    }

    /// Shrinks the reservation to the `bytes` of records that remain in the response, and releases the rest.
    pub fn keep(&mut self, bytes: usize) {
        self.filled = self.filled.min(bytes);
        self.resize(self.filled);
    }

    /// Releases the reserved memory, and then waits in FIFO order for a new reservation. If an earlier read or batch
    /// did not fit, the new reservation is large enough for that read or batch. Cancel safe.
    pub async fn wait(&mut self) {
        self.keep(0);
        let budget = self.budget.clone();
        let needed = self.rejected;
        budget.waits.add(1);
        let queue = if needed > 0 { &budget.batch_queue } else { &budget.share_queue };
        let _waiter = Waiter::count(queue);
        let _turn = queue.turn.lock().await;
        loop {
            self.grow(|budget, others| match budget.share(others) {
                share if share > 0 && (needed <= share || budget.fits_first_batch(others, needed)) => share.max(needed),
                _ => 0,
            });
            if self.reserved > 0 {
                return;
            }
            queue.released.notified().await;
        }
    }

    /// How long the client may read nothing before it is disconnected, or `None` if nobody needs this memory.
    pub(crate) fn stall_timeout(&self) -> Option<Duration> {
        let is_tolerated = self.reserved <= SMALL_RESPONSE_BYTES && self.budget.share_queue.is_empty();
        self.budget.is_exhausted().then_some(if is_tolerated { SMALL_STALL_TIMEOUT } else { STALL_TIMEOUT })
    }

    /// Resizes the reservation even if that exceeds the budget. Use this for bytes that are already in memory.
    pub(crate) fn resize(&mut self, bytes: usize) {
        if bytes > self.reserved {
            self.budget.used.fetch_add(bytes - self.reserved, SeqCst);
        } else if bytes < self.reserved {
            self.budget.used.fetch_sub(self.reserved - bytes, SeqCst);
            self.budget.wake_waiters();
        }
        self.reserved = bytes;
    }

    /// Grows the reservation to the size that `allowed` returns. `allowed` is given the bytes that all other responses
    /// use.
    fn grow(&mut self, allowed: impl Fn(&ResponseBudget, usize) -> usize) {
        let budget = &*self.budget;
        let reserved = self.reserved;
        let mut size = 0;
        let grown = budget.used.try_update(SeqCst, SeqCst, |used| {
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

/// Counts a fetch as waiting until dropped.
struct Waiter<'a>(&'a Queue);

impl Waiter<'_> {
    fn count(queue: &Queue) -> Waiter<'_> {
        queue.waiting.fetch_add(1, SeqCst);
        Waiter(queue)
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

    /// Reserves and fills as much memory as the budget grants to a fetch that wants 50 MiB.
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
        let (mut unread, mut early, mut late) = (budget.reservation(), budget.reservation(), budget.reservation());
        unread.resize(8 * MIB);
        {
            let (mut first, mut second) = (pin!(early.wait()), pin!(late.wait()));
            assert!(!is_ready(first.as_mut()) && !is_ready(second.as_mut()) && budget.is_exhausted());
            unread.resize(7 * MIB);
            assert_eq!(response(&budget).filled, 0);
            assert!(!is_ready(second.as_mut()));
            assert!(is_ready(first) && is_ready(second));
        }
        assert!(early.reserve(MIB) > 0 && late.reserve(MIB) > 0 && !budget.is_exhausted());
    }

    #[test]
    fn large_batches_wait_in_order_and_do_not_hold_up_small_responses() {
        let budget = ResponseBudget::new(64 * MIB);
        let large = || Some(budget.reservation()).and_then(|mut it| it.fill(MIB).then_some(it));
        let mut unread = Vec::from_iter(std::iter::from_fn(large));
        assert_eq!(unread.len(), 48);
        let mut next = budget.reservation();
        assert!(!next.reserve_batch(MIB));
        let mut waiting = pin!(next.wait());
        assert!(!is_ready(waiting.as_mut()) && budget.is_exhausted());
        assert!(response(&budget).filled >= MIN_SHARE_BYTES);
        unread.pop();
        assert!(large().is_none(), "a newcomer does not overtake");
        assert!(is_ready(waiting));
    }

    #[test]
    fn a_small_response_may_stall_for_longer_unless_all_fetches_wait() {
        let budget = ResponseBudget::new(8 * MIB);
        let [mut small, mut large, mut next, mut last] = std::array::from_fn(|_| budget.reservation());
        assert!(small.fill(100_000) && large.fill(6 * MIB) && !next.fill(MIB));
        assert_eq!([small.stall_timeout(), large.stall_timeout()], [None, None]);
        let (mut next, mut last) = (pin!(next.wait()), pin!(last.wait()));
        assert!(!is_ready(next.as_mut()));
        assert_eq!([small.stall_timeout(), large.stall_timeout()], [Some(SMALL_STALL_TIMEOUT), Some(STALL_TIMEOUT)]);
        large.resize(8 * MIB);
        assert!(!is_ready(last.as_mut()));
        assert_eq!(small.stall_timeout(), Some(STALL_TIMEOUT));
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

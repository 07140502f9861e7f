//! Limits the catch-up traffic to a follower, so that it does not delay the partitions in which that follower is in
//! sync.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raftsman_types::{MonotonicTime, Offset};

use crate::catch_up_size::CatchUpSize;

/// Unacknowledged records occupy the window for at most this long, so that a slow or lost ack cannot block other
/// subscriptions.
const COUNTED_FOR: Duration = Duration::from_millis(100);
/// The window stops limiting catch-up traffic once this many bytes were sent with no append to any of the follower's
/// partitions. Without appends, catch-up traffic cannot delay any produce request.
const QUIET_FROM_BYTES: usize = 64 << 20;
/// The cap on `earned_bytes`, the allowance of catch-up bytes that may be sent even when the window is full. Each
/// append to a partition in which the follower lags adds its size to the allowance, so that catch-up outpaces the
/// producers.
const MAX_EARNED_BYTES: usize = 8 << 20;
/// How many waiting subscriptions [`CatchUpWindow::tick`] normally returns. For each one, the caller checks whether
/// acks=all producers now depend on the follower catching up. The number is limited because these checks delay the
/// sending of newly produced records.
const CHECKED_PER_TICK: usize = 256;

/// Limits the unacknowledged catch-up records in flight to one follower.
///
/// Newly produced records share the stream and the follower's flushes with catch-up records. Without a limit, new
/// records would queue behind as much catch-up data as the follower's memory holds. For each byte appended to a lagging
/// partition, one more byte may be sent beyond the window, so that the follower catches up at any produce rate.
#[derive(Debug)]
pub struct CatchUpWindow {
    size: CatchUpSize,
    /// Keyed by subscription and end offset.
    unacked: BTreeMap<(u32, Offset), Chunk>,
    unacked_bytes: usize,
    earned_bytes: usize,
    /// Bytes sent since the last append to any of the follower's partitions.
    quiet_bytes: usize,
    /// The subscriptions that wait for space in the window. The one at the front is served next.
    waiting: VecDeque<u32>,
    /// Whether the next tick returns all waiting subscriptions.
    checks_all: bool,
    /// The subscription that was served last, and the bytes sent for it in a row. A subscription keeps its turn until
    /// it has sent a window's worth of bytes, so that each of the follower's flushes syncs few files.
    turn: (u32, usize),
}

#[derive(Debug)]
struct Chunk {
    bytes: usize,
    sent: MonotonicTime,
    /// Whether the window applied, and had space for the chunk. Otherwise its delay says nothing about the window's size.
    has_fit: bool,
}

impl CatchUpWindow {
    pub fn new(min_bytes: usize) -> CatchUpWindow {
        CatchUpWindow {
            size: CatchUpSize::new(min_bytes.max(1)),
            unacked: BTreeMap::new(),
            unacked_bytes: 0,
            earned_bytes: 0,
            quiet_bytes: 0,
            waiting: VecDeque::new(),
            checks_all: false,
            turn: (0, 0),
        }
    }

    /// Whether more records may be sent. A single send may exceed the space that is left in the window.
    pub fn is_open(&self) -> bool {
        self.unacked_bytes < self.size.bytes() || self.earned_bytes > 0 || self.quiet_bytes >= QUIET_FROM_BYTES
    }

    /// Records an append to one of the follower's partitions. `is_behind` is whether the follower is catching up in
    /// that partition.
    pub fn on_append(&mut self, bytes: usize, is_behind: bool) {
        self.quiet_bytes = 0;
        if is_behind {
            self.earned_bytes = (self.earned_bytes + bytes).min(MAX_EARNED_BYTES);
        }
    }

    /// Records that `bytes` of catch-up records, ending before `next_offset`, were sent.
    pub fn sent(&mut self, subscription: u32, next_offset: Offset, bytes: usize, now: MonotonicTime) {
        self.quiet_bytes = self.quiet_bytes.saturating_add(bytes);
        self.turn = (subscription, bytes + if self.turn.0 == subscription { self.turn.1 } else { 0 });
        let earned = self.earned_bytes.min(bytes);
        self.earned_bytes -= earned;
        if bytes > earned {
            let has_fit = self.unacked_bytes < self.size.bytes() && self.quiet_bytes < QUIET_FROM_BYTES;
            let chunk = Chunk { bytes: 0, sent: now, has_fit };
            self.unacked.entry((subscription, next_offset)).or_insert(chunk).bytes += bytes - earned;
            self.unacked_bytes += bytes - earned;
        }
    }

    /// Frees the window space of the records below `offset`, which the follower has acknowledged.
    pub fn on_ack(&mut self, subscription: u32, offset: Offset, now: impl Fn() -> MonotonicTime) {
        let acked = self.unacked.extract_if((subscription, Offset::MIN)..=(subscription, offset), |_, _| true);
        self.unacked_bytes -= acked.map(|(_, chunk)| chunk.end(&mut self.size, now())).sum::<usize>();
    }

    /// Queues a subscription that has more catch-up records to send.
    pub fn wait(&mut self, subscription: u32) {
        match self.turn {
            (last, bytes) if last == subscription && (1..self.size.bytes()).contains(&bytes) => {
                self.waiting.push_front(subscription)
            }
            _ => self.waiting.push_back(subscription),
        }
    }

    /// Returns the subscription to serve next, if the window is open.
    pub fn next_waiting(&mut self) -> Option<u32> {
        if self.is_open() { self.waiting.pop_front() } else { None }
    }

    /// Takes a subscription out of the queue. Returns whether it was there.
    pub fn stop_waiting(&mut self, subscription: u32) -> bool {
        let position = self.waiting.iter().rposition(|waiting| *waiting == subscription);
        position.and_then(|position| self.waiting.remove(position)).is_some()
    }

    /// Makes the next tick return all waiting subscriptions for a recheck, not only the first ones. Call it when a
    /// partition has too few in-sync replicas: its acks=all requests then fail until a follower has caught up.
    pub fn check_all(&mut self) {
        self.checks_all = self.has_waiting();
    }

    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether [`next_waiting`](Self::next_waiting) has a subscription.
    pub fn can_serve_next(&self) -> bool {
        self.has_waiting() && self.is_open()
    }

    /// Frees the window space of records that were sent at least `COUNTED_FOR` ago. Dequeues and returns the first
    /// `CHECKED_PER_TICK` waiting subscriptions, or all of them after [`check_all`](Self::check_all). The caller checks
    /// for each whether acks=all producers now depend on the follower catching up.
    pub fn tick(&mut self, now: MonotonicTime) -> impl Iterator<Item = u32> + '_ {
        let expired = self.unacked.extract_if(.., |_, chunk| now.since(chunk.sent) >= COUNTED_FOR);
        self.unacked_bytes -= expired.map(|(_, chunk)| chunk.end(&mut self.size, now)).sum::<usize>();
        let checked = if std::mem::take(&mut self.checks_all) { usize::MAX } else { CHECKED_PER_TICK };
        self.waiting.drain(..self.waiting.len().min(checked))
    }
}

impl Chunk {
    /// Reports the chunk's delay to `size`, and returns the bytes that become free.
    fn end(self, size: &mut CatchUpSize, now: MonotonicTime) -> usize {
        if self.has_fit {
            size.on_ack(self.bytes, now.since(self.sent));
        }
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> MonotonicTime {
        MonotonicTime::from_millis(ms)
    }

    /// Sends chunks of 100 bytes, one offset each, until the window is full. Returns the number of chunks.
    fn fill(window: &mut CatchUpWindow, from: Offset) -> i64 {
        let mut pieces = 0;
        while window.is_open() && pieces < 1000 {
            pieces += 1;
            window.sent(1, from + pieces, 100, at(0));
        }
        pieces
    }

    #[test]
    fn only_acks_of_the_same_subscription_make_space() {
        let mut window = CatchUpWindow::new(1000);
        assert_eq!(fill(&mut window, 0), 10);
        window.on_ack(0, 10, || at(20));
        window.on_ack(2, 10, || at(20));
        window.on_ack(1, Offset::MIN, || at(20));
        assert!(!window.is_open());
        window.on_ack(1, 3, || at(20));
        assert_eq!(fill(&mut window, 10), 3);
    }

    #[test]
    fn the_window_grows_if_more_records_are_acknowledged_as_quickly() {
        let (mut window, mut offset) = (CatchUpWindow::new(1000), 0);
        for _ in 0..15 {
            offset += fill(&mut window, offset);
            window.on_ack(1, offset, || at(5));
        }
        assert!(fill(&mut window, offset) > 40);
    }

    #[test]
    fn records_appended_to_a_log_that_is_behind_come_on_top() {
        let mut window = CatchUpWindow::new(1000);
        window.on_append(700, false);
        window.on_append(500, true);
        assert_eq!(fill(&mut window, 0), 15);
        window.on_append(1 << 30, true);
        window.sent(1, 16, MAX_EARNED_BYTES - 200, at(0));
        assert_eq!(fill(&mut window, 16), 2);
    }

    #[test]
    fn a_missing_ack_holds_its_space_only_for_a_moment() {
        let mut window = CatchUpWindow::new(1000);
        fill(&mut window, 0);
        window.wait(7);
        assert_eq!(window.next_waiting(), None);
        assert_eq!(Vec::from_iter(window.tick(at(99))), [7]);
        assert!(!window.is_open() && !window.has_waiting());
        assert_eq!(window.tick(at(100)).count(), 0);
        assert_eq!(fill(&mut window, 10), 10);
    }

    #[test]
    fn without_new_records_there_is_no_limit_until_the_next_one() {
        let mut window = CatchUpWindow::new(1000);
        window.sent(1, 1, QUIET_FROM_BYTES - 1, at(0));
        assert!(!window.is_open());
        window.sent(1, 2, 1, at(0));
        assert_eq!(fill(&mut window, 2), 1000);
        window.on_append(1, false);
        assert!(!window.is_open());
    }

    #[test]
    fn a_tick_returns_only_a_part_of_a_long_queue_unless_all_is_to_be_checked() {
        let mut window = CatchUpWindow::new(1000);
        (0..1000).for_each(|subscription| window.wait(subscription));
        assert!(window.stop_waiting(256) && !window.stop_waiting(256));
        assert!(window.tick(at(0)).eq(0..256));
        assert_eq!(window.next_waiting(), Some(257));
        window.check_all();
        assert!(window.tick(at(0)).eq(258..1000));
        (0..1000).for_each(|subscription| window.wait(subscription));
        assert_eq!(window.tick(at(0)).count(), 256);
    }

    #[test]
    fn each_subscription_is_served_for_a_window_in_turn() {
        let (mut window, mut served) = (CatchUpWindow::new(300), Vec::new());
        [1, 2].into_iter().for_each(|subscription| window.wait(subscription));
        for offset in 0..8 {
            let subscription = window.next_waiting().unwrap();
            window.sent(subscription, offset, 100, at(0));
            window.on_ack(subscription, offset, || at(20));
            window.wait(subscription);
            served.push(subscription);
        }
        assert_eq!(served, [1, 1, 1, 2, 2, 2, 1, 1]);
    }
}

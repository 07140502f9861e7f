use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use raftsman_types::MonotonicTime;

/// The minimum time between two group commits (flushes of all queued partitions) if no ack is waiting for them. Without
/// this interval, a steady stream of single records would cause a flush every few records. The first record after an
/// idle period is still flushed immediately, because consumers wait for the high watermark.
const DELAYED_FLUSH_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushUrgency {
    /// Flush immediately, because an ack may be waiting.
    Urgent,
    /// Flush without urgency: wait until 2 ms have passed since the previous group commit began.
    Delayed,
}

/// The partitions of a log directory that have something to flush. The directory's flush thread drains the queue.
pub(crate) struct FlushQueue<T> {
    state: Mutex<QueueState<T>>,
    /// Whether anything in the queue is urgent. The flag is changed only while `state` is locked, but is atomic so that
    /// `wake` can read it without the lock.
    urgent: AtomicBool,
    wake: Condvar,
}

struct QueueState<T> {
    dirty: Vec<T>,
    /// Whether the flush thread waits for something to flush.
    sleeping: bool,
    /// Whether the flush thread is waiting for a queued, non-urgent flush to become due.
    pausing: bool,
    stop: bool,
    /// When the last group commit began.
    last_began: Option<MonotonicTime>,
}

impl<T> Default for FlushQueue<T> {
    fn default() -> FlushQueue<T> {
        let state = QueueState { dirty: Vec::new(), sleeping: false, pausing: false, stop: false, last_began: None };
        FlushQueue { state: Mutex::new(state), urgent: AtomicBool::new(false), wake: Condvar::new() }
    }
}

impl<T> FlushQueue<T> {
    /// Queues a partition for flushing. Call [`wake`](FlushQueue::wake) afterwards.
    pub fn push(&self, dirty: T) {
        let mut state = self.state.lock();
        if !state.stop {
            state.dirty.push(dirty);
        }
    }

    /// Wakes the flush thread for the queued partitions.
    pub fn wake(&self, urgency: FlushUrgency) {
        if self.urgent.load(Ordering::Acquire) {
            return;
        }
        let mut state = self.state.lock();
        if state.dirty.is_empty() {
            return;
        }
        if urgency == FlushUrgency::Urgent {
            self.urgent.store(true, Ordering::Release);
        }
        // If the flush thread is waiting for a delayed flush, only an urgent flush needs to wake it before its timeout.
        let wake = state.sleeping || (state.pausing && urgency == FlushUrgency::Urgent);
        if wake {
            state.sleeping = false;
            state.pausing = false;
        }
        drop(state);
        if wake {
            self.wake.notify_one();
        }
    }

    /// Makes the flush thread exit once it has flushed the partitions that are already queued.
    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_one();
    }

    pub fn take(&self) -> Vec<T> {
        self.take_from(&mut self.state.lock())
    }

    fn take_from(&self, state: &mut QueueState<T>) -> Vec<T> {
        self.urgent.store(false, Ordering::Release);
        let next = Vec::with_capacity(state.dirty.len());
        std::mem::replace(&mut state.dirty, next)
    }

    /// Waits until a flush is due, then removes and returns all queued entries. Returns `None` once the queue is
    /// stopped and empty.
    pub fn next(&self, now: impl Fn() -> MonotonicTime) -> Option<Vec<T>> {
        let mut state = self.state.lock();
        loop {
            if state.dirty.is_empty() {
                if state.stop {
                    return None;
                }
                state.sleeping = true;
                self.wake.wait(&mut state);
                continue;
            }
            let begins = now();
            let pause = match state.last_began {
                Some(last) if !state.stop && !self.urgent.load(Ordering::Acquire) => {
                    DELAYED_FLUSH_INTERVAL.saturating_sub(begins.since(last))
                }
                _ => Duration::ZERO,
            };
            if pause.is_zero() {
                state.last_began = Some(begins);
                return Some(self.take_from(&mut state));
            }
            state.pausing = true;
            self.wake.wait_for(&mut state, pause);
            state.pausing = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::*;

    fn push(queue: &FlushQueue<u8>, dirty: u8, urgency: FlushUrgency) {
        queue.push(dirty);
        queue.wake(urgency);
    }

    #[test]
    fn a_delayed_flush_waits_until_it_is_due_or_another_one_is_urgent() {
        let queue = Arc::new(FlushQueue::default());
        let (taken, due) = mpsc::channel();
        let taking = Arc::clone(&queue);
        // This clock stands still, so that delayed flushes never become due.
        std::thread::spawn(move || {
            while let Some(all) = taking.next(|| MonotonicTime::from_millis(1)) {
                taken.send(all).unwrap();
            }
        });
        push(&queue, 1, FlushUrgency::Delayed);
        assert_eq!(due.recv().unwrap(), [1], "the first flush does not wait");
        push(&queue, 2, FlushUrgency::Delayed);
        push(&queue, 3, FlushUrgency::Delayed);
        push(&queue, 4, FlushUrgency::Urgent);
        assert_eq!(due.recv().unwrap(), [2, 3, 4], "they are flushed together with the urgent one, and not before");
        push(&queue, 5, FlushUrgency::Delayed);
        queue.wake(FlushUrgency::Urgent);
        assert_eq!(due.recv().unwrap(), [5]);
        push(&queue, 6, FlushUrgency::Delayed);
        queue.stop();
        assert_eq!(due.recv().unwrap(), [6], "a stop does not wait for the delayed flush");
        assert!(due.recv().is_err(), "the thread has ended");
    }

    #[test]
    fn a_delayed_flush_begins_when_it_is_due() {
        let queue = FlushQueue::default();
        let began = MonotonicTime::from_millis(10);
        push(&queue, 1, FlushUrgency::Urgent);
        assert_eq!(queue.next(|| began).unwrap(), [1]);
        push(&queue, 2, FlushUrgency::Delayed);
        let clock = AtomicBool::new(false);
        let later = || if clock.swap(true, Ordering::Relaxed) { began + DELAYED_FLUSH_INTERVAL } else { began };
        assert_eq!(queue.next(later).unwrap(), [2]);
        assert!(clock.load(Ordering::Relaxed), "it was asked again after a pause");
    }
}

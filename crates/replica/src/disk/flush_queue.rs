use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};
use raftsman_types::MonotonicTime;

use super::flush_pacing::{FlushPacing, JournalWrite, MAX_DEPTH};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushUrgency {
    /// Flush immediately, because an ack may be waiting.
    Urgent,
    /// Flush without urgency: wait until 2 ms have passed since the previous group commit began.
    Delayed,
}

/// The partitions of a log directory that have something to flush. The directory's flush threads drain the queue.
/// One of them at a time waits for the next group commit. The others are flushing, or are spare.
pub(crate) struct FlushQueue<T> {
    state: Mutex<QueueState<T>>,
    /// Whether anything in the queue is urgent. The flag is changed only while `state` is locked, but is atomic so that
    /// `wake` can read it without the lock.
    urgent: AtomicBool,
    wake: Condvar,
    wake_spare: Condvar,
}

struct QueueState<T> {
    dirty: Vec<T>,
    /// Whether a thread waits for the next group commit.
    has_waiter: bool,
    /// Whether that thread waits for something to flush.
    sleeping: bool,
    /// Whether that thread waits for a queued flush to become due.
    pausing: bool,
    /// The number of threads besides the first one.
    additional_threads: usize,
    stop: bool,
    pacing: FlushPacing,
}

impl<T> Default for FlushQueue<T> {
    fn default() -> FlushQueue<T> {
        let state = QueueState {
            dirty: Vec::new(),
            has_waiter: false,
            sleeping: false,
            pausing: false,
            additional_threads: 0,
            stop: false,
            pacing: FlushPacing::default(),
        };
        FlushQueue {
            state: Mutex::new(state),
            urgent: AtomicBool::new(false),
            wake: Condvar::new(),
            wake_spare: Condvar::new(),
        }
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

    /// Makes the flush threads exit once they have flushed the partitions that are already queued.
    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_one();
        self.wake_spare.notify_all();
    }

    pub fn take(&self) -> Vec<T> {
        self.take_from(&mut self.state.lock())
    }

    fn take_from(&self, state: &mut QueueState<T>) -> Vec<T> {
        self.urgent.store(false, Ordering::Release);
        let next = Vec::with_capacity(state.dirty.len());
        std::mem::replace(&mut state.dirty, next)
    }

    /// Waits until a group commit is due, then removes and returns all queued entries. The caller must report its
    /// [`end`](FlushQueue::end). Returns `None` once the queue is stopped and the calling thread is not needed.
    pub fn next(&self, now: impl Fn() -> MonotonicTime) -> Option<Vec<T>> {
        let mut state = self.state.lock();
        while state.has_waiter {
            if state.stop {
                return None;
            }
            self.wake_spare.wait(&mut state);
        }
        state.has_waiter = true;
        let dirty = self.wait_until_due(&mut state, now);
        state.has_waiter = false;
        dirty
    }

    fn wait_until_due(
        &self,
        state: &mut MutexGuard<'_, QueueState<T>>,
        now: impl Fn() -> MonotonicTime,
    ) -> Option<Vec<T>> {
        loop {
            if state.dirty.is_empty() {
                if state.stop {
                    return None;
                }
                state.sleeping = true;
                self.wake.wait(state);
                continue;
            }
            let begins = now();
            let delay = state.pacing.delay(begins, state.stop || self.urgent.load(Ordering::Acquire));
            if delay == Some(Duration::ZERO) {
                state.pacing.begin(begins);
                return Some(self.take_from(state));
            }
            state.pausing = true;
            match delay {
                Some(delay) => drop(self.wake.wait_for(state, delay)),
                None => self.wake.wait(state),
            }
            state.pausing = false;
        }
    }

    /// Lets the next group commit begin before the caller's has ended, if the disk is slow. Call this only if the
    /// caller's writes nothing but the journal. Also returns whether the caller should start another flush thread.
    pub fn allow_overlap(&self, now: MonotonicTime) -> (JournalWrite, bool) {
        let mut state = self.state.lock();
        let write = state.pacing.allow_overlap(now);
        if state.has_waiter {
            self.wake_pausing(&state);
            return (write, false);
        }
        let needs_thread =
            state.pacing.may_overlap(now) && !self.wake_spare.notify_one() && state.additional_threads + 1 < MAX_DEPTH;
        state.additional_threads += usize::from(needs_thread);
        (write, needs_thread)
    }

    /// Reports the end of a group commit, with the result of its [`allow_overlap`](FlushQueue::allow_overlap), if any.
    pub fn end(&self, now: MonotonicTime, write: Option<JournalWrite>) {
        let mut state = self.state.lock();
        state.pacing.end(now, write);
        self.wake_pausing(&state);
    }

    fn wake_pausing(&self, state: &QueueState<T>) {
        if state.pausing {
            self.wake.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::*;
    use crate::disk::flush_pacing::DELAYED_FLUSH_INTERVAL;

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
                taking.end(MonotonicTime::from_millis(1), None);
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
        queue.end(began, None);
        push(&queue, 2, FlushUrgency::Delayed);
        let clock = AtomicBool::new(false);
        let later = || if clock.swap(true, Ordering::Relaxed) { began + DELAYED_FLUSH_INTERVAL } else { began };
        assert_eq!(queue.next(later).unwrap(), [2]);
        assert!(clock.load(Ordering::Relaxed), "it was asked again after a pause");
    }

    #[test]
    fn a_slow_disk_gets_a_second_thread_which_does_not_wait_for_the_first() {
        let queue = FlushQueue::default();
        let at = MonotonicTime::from_millis;
        let begin = |ms| {
            push(&queue, 1, FlushUrgency::Urgent);
            assert_eq!(queue.next(|| at(ms)).unwrap(), [1]);
            queue.allow_overlap(at(ms))
        };
        for ms in (0..12).step_by(2) {
            let (write, needs_thread) = begin(ms);
            assert!(!needs_thread, "the disk is not known to be slow yet");
            queue.end(at(ms + 2), Some(write));
        }
        assert!(begin(20).1);
        assert!(!begin(21).1, "it has begun although the first has not ended, and a third may not");
    }
}

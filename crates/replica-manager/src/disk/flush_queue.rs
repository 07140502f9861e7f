use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_env::sync::{Condvar, Mutex, MutexGuard};
use raftsman_types::MonotonicTime;

use super::flush_pacing::{FlushPacing, JournalWrite, MAX_DEPTH};

/// How long records that no ack waits for stay unflushed. This limits what a power loss can remove with
/// `durability=written`.
const PERIODIC_FLUSH_INTERVAL: Duration = Duration::from_millis(100);

/// An entry of a [`FlushQueue`].
pub(crate) trait FlushEntry {
    /// Called when the entry's periodic flush is due. Returns false if it is queued for another flush already.
    /// Must not block.
    fn on_periodic_flush_due(&self) -> bool;
}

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
    /// The entries that wait for the periodic flush. They are all moved to `dirty` at the time `periodic_due`.
    periodic: Vec<T>,
    periodic_due: Option<MonotonicTime>,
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
            periodic: Vec::new(),
            periodic_due: None,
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

impl<T: FlushEntry> FlushQueue<T> {
    /// Queues a partition for flushing. Call [`wake`](FlushQueue::wake) afterwards.
    pub fn push(&self, dirty: T) {
        let mut state = self.state.lock();
        if !state.stop {
            state.dirty.push(dirty);
        }
    }

    /// Queues a partition for the next periodic flush. The flush threads keep that deadline themselves, so that no other
    /// log directory can delay it.
    pub fn push_periodic(&self, dirty: T, now: MonotonicTime) {
        let mut state = self.state.lock();
        if state.stop {
            return;
        }
        state.periodic.push(dirty);
        if state.periodic_due.is_none() {
            state.periodic_due = Some(now + PERIODIC_FLUSH_INTERVAL);
            drop(state);
            self.wake.notify_one();
        }
    }

    fn add_periodic_if_due(&self, state: &mut QueueState<T>, now: MonotonicTime) {
        if state.periodic_due.take_if(|due| *due <= now).is_some() {
            state.dirty.extend(state.periodic.drain(..).filter(T::on_periodic_flush_due));
            self.urgent.store(!state.dirty.is_empty(), Ordering::Release);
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

    /// Makes the flush threads exit once they have taken the partitions whose flushes are due. Later flushes are dropped.
    pub fn stop(&self) {
        let mut state = self.state.lock();
        state.stop = true;
        let periodic = std::mem::take(&mut state.periodic);
        drop(state);
        drop(periodic);
        self.wake.notify_one();
        self.wake_spare.notify_all();
    }

    pub fn is_stopped(&self) -> bool {
        self.state.lock().stop
    }

    /// Removes and returns the entries whose flushes are due, without waiting.
    pub fn take(&self, now: MonotonicTime) -> Vec<T> {
        let mut state = self.state.lock();
        self.add_periodic_if_due(&mut state, now);
        self.take_from(&mut state)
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
            let begins = now();
            self.add_periodic_if_due(state, begins);
            let until_periodic = state.periodic_due.map(|due| due.since(begins));
            if state.dirty.is_empty() {
                if state.stop {
                    return None;
                }
                state.sleeping = true;
                self.sleep(state, until_periodic);
                state.sleeping = false;
                continue;
            }
            let delay = state.pacing.delay(begins, state.stop || self.urgent.load(Ordering::Acquire));
            if delay == Some(Duration::ZERO) {
                state.pacing.begin(begins);
                return Some(self.take_from(state));
            }
            state.pausing = true;
            self.sleep(state, delay.into_iter().chain(until_periodic).min());
            state.pausing = false;
        }
    }

    fn sleep(&self, state: &mut MutexGuard<'_, QueueState<T>>, timeout: Option<Duration>) {
        match timeout {
            Some(timeout) => drop(self.wake.wait_for(state, timeout)),
            None => self.wake.wait(state),
        }
    }

    /// Lets the next group commit begin before the caller's has ended, if the disk is slow. Call this only for a
    /// commit of the journal. Also returns whether the caller should start another flush thread.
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

    impl FlushEntry for u8 {
        fn on_periodic_flush_due(&self) -> bool {
            true
        }
    }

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
    fn periodic_flushes_begin_together_without_a_wake_and_not_with_other_flushes() {
        let queue = FlushQueue::default();
        let at = MonotonicTime::from_millis;
        queue.push_periodic(1, at(0));
        queue.push_periodic(2, at(50));
        push(&queue, 3, FlushUrgency::Urgent);
        assert_eq!(queue.next(|| at(99)).unwrap(), [3]);
        queue.end(at(99), None);
        let has_slept = AtomicBool::new(false);
        let clock = || if has_slept.swap(true, Ordering::Relaxed) { at(100) } else { at(99) };
        assert_eq!(queue.next(clock).unwrap(), [1, 2]);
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

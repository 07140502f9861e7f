//! A timer that wakes its thread only at the deadline, for work that recurs on an idle node.
//!
//! tokio's timer wheel wakes the thread twice for a deadline that is more than 64 ms away: first to move the timer to a
//! finer level. That doubles the cost of a heartbeat. These timers share one kernel timer per runtime instead, and fall
//! back to tokio's where there is none.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::unix::AsyncFd;
use tokio::runtime::{Handle, Id};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep, sleep_until};

use crate::overload::record_lateness;
use crate::platform::{create_timer, set_timer};
use crate::runtime::boxed;

static QUEUES: Mutex<Vec<(Id, Weak<Queue>)>> = Mutex::new(Vec::new());

/// A deadline, and a number that distinguishes equal deadlines.
type Key = (Instant, u64);

/// A future that completes at a deadline, and stays complete.
pub struct Timer(State);

enum State {
    Queued(Arc<Queue>, Key, oneshot::Receiver<()>),
    Fallback(Pin<Box<Sleep>>),
    Elapsed,
}

impl Timer {
    /// Must be called within a runtime.
    pub fn at(deadline: Instant) -> Timer {
        // A deadline in the past must not count as lateness.
        let deadline = deadline.max(Instant::now());
        let Some(queue) = Queue::current() else { return Timer(State::Fallback(Box::pin(sleep_until(deadline)))) };
        let (sender, receiver) = oneshot::channel();
        let key = queue.change(|waiting| {
            waiting.last_number += 1;
            waiting.timers.insert((deadline, waiting.last_number), sender);
            (deadline, waiting.last_number)
        });
        Timer(State::Queued(queue, key, receiver))
    }

    pub fn after(duration: Duration) -> Timer {
        Timer::at(Instant::now() + duration)
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.0 {
            State::Queued(_, _, fired) => ready!(Pin::new(fired).poll(cx)).unwrap_or_default(),
            State::Fallback(sleep) => {
                ready!(sleep.as_mut().poll(cx));
                record_lateness(sleep.deadline().elapsed());
            }
            State::Elapsed => {}
        }
        self.0 = State::Elapsed;
        Poll::Ready(())
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        if let State::Queued(queue, key, _) = &self.0 {
            drop(queue.change(|waiting| waiting.timers.remove(key)));
        }
    }
}

/// The timers of one runtime.
struct Queue {
    kernel_timer: AsyncFd<OwnedFd>,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// A timer fires when its sender is dropped.
    timers: BTreeMap<Key, oneshot::Sender<()>>,
    last_number: u64,
    /// The deadline of the kernel timer.
    armed: Option<Instant>,
}

impl Queue {
    fn current() -> Option<Arc<Queue>> {
        let runtime = Handle::current();
        let mut queues = QUEUES.lock();
        if let Some(queue) = queues.iter().filter(|(id, _)| *id == runtime.id()).find_map(|(_, queue)| queue.upgrade())
        {
            return Some(queue);
        }
        let queue = Arc::new(Queue { kernel_timer: create_timer()?, waiting: Mutex::default() });
        queues.retain(|(_, queue)| queue.strong_count() > 0);
        queues.push((runtime.id(), Arc::downgrade(&queue)));
        drop(queues);
        runtime.spawn(boxed(queue.clone().fire_timers()));
        Some(queue)
    }

    /// Applies a change, and sets the kernel timer to the earliest deadline.
    fn change<T>(&self, change: impl FnOnce(&mut Waiting) -> T) -> T {
        let mut waiting = self.waiting.lock();
        let result = change(&mut waiting);
        let earliest = waiting.timers.keys().next().map(|(deadline, _)| *deadline);
        if std::mem::replace(&mut waiting.armed, earliest) != earliest {
            set_timer(self.kernel_timer.get_ref(), earliest.map(|at| at.saturating_duration_since(Instant::now())));
        }
        result
    }

    /// Runs until the runtime shuts down. As with tokio's timers, a timer fires only after the runtime has polled its
    /// sockets, so that a process that resumes from a pause sees what has arrived meanwhile.
    async fn fire_timers(self: Arc<Queue>) {
        while let Ok(mut readiness) = self.kernel_timer.readable().await {
            readiness.clear_ready();
            let fired = self.change(|waiting| {
                waiting.armed = None;
                let later = waiting.timers.split_off(&(Instant::now(), u64::MAX));
                std::mem::replace(&mut waiting.timers, later)
            });
            if let Some((deadline, _)) = fired.keys().next() {
                record_lateness(deadline.elapsed());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn timers_fire_at_their_deadlines_whichever_others_come_and_go() {
        let (started, ms) = (Instant::now(), Duration::from_millis);
        let mut distant = Timer::after(Duration::from_secs(3600));
        let cancelled = Timer::at(started + ms(5));
        let timers = [10, 10, 30, 0, 80].map(|after| (started + ms(after), Timer::at(started + ms(after))));
        drop(cancelled);
        for (deadline, mut timer) in timers {
            timeout(Duration::from_secs(60), &mut timer).await.unwrap();
            assert!(Instant::now() >= deadline);
            timer.await;
        }
        timeout(Duration::from_secs(60), Timer::at(started)).await.expect("a past deadline fires");
        assert!(timeout(ms(1), &mut distant).await.is_err());
        drop(distant);
        assert!(Queue::current().is_none_or(|queue| queue.waiting.lock().timers.is_empty()));
    }
}

//! Runs the tasks of all simulated processes on one thread, in an order that the seed chooses, on a virtual clock.
//!
//! tokio cannot do that: its channels wake their waiters in a random order, and only an unstable feature seeds it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::oneshot;

use crate::raft::types::pace::Clock;

/// A node's ID, or `OUTSIDE`.
pub(super) type ProcessId = u16;
/// The process of the scenario and the network, which never fails.
pub(super) const OUTSIDE: ProcessId = 0;
const POLL_TIME: Duration = Duration::from_micros(10);

type TaskId = (ProcessId, u64);
type Ready = Arc<Mutex<BTreeSet<TaskId>>>;

thread_local! {
    static EXECUTOR: RefCell<Option<Executor>> = const { RefCell::new(None) };
}

pub(super) struct Executor {
    pub now: Duration,
    pub rng: StdRng,
    pub current: ProcessId,
    /// The processes that are short of CPU, and extend their timeouts.
    pub starved: BTreeSet<ProcessId>,
    pub paused: BTreeSet<ProcessId>,
    last_id: u64,
    tasks: BTreeMap<TaskId, (BoxFuture<'static, ()>, Waker)>,
    ready: Ready,
    timers: BTreeMap<Duration, Vec<oneshot::Sender<()>>>,
    clocks: BTreeMap<ProcessId, Clock>,
}

struct TaskWaker(TaskId, Ready);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.1.lock().insert(self.0);
    }
}

pub(super) fn is_running() -> bool {
    EXECUTOR.with_borrow(Option::is_some)
}

pub(super) fn with<T>(access: impl FnOnce(&mut Executor) -> T) -> T {
    EXECUTOR.with_borrow_mut(|executor| access(executor.as_mut().expect("a simulation is running")))
}

impl Executor {
    /// The timer fires by closing the channel.
    pub fn timer(&mut self, deadline: Duration) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.timers.entry(deadline).or_default().push(sender);
        receiver
    }

    /// Chooses a task that can run, and advances the clock until there is one.
    fn next_task(&mut self) -> TaskId {
        self.now += POLL_TIME;
        loop {
            while let Some(due) = self.timers.first_entry().filter(|first| *first.key() <= self.now) {
                due.remove();
            }
            let mut ready = self.ready.lock();
            ready.retain(|id| self.tasks.contains_key(id));
            let runnable = Vec::from_iter(ready.iter().copied().filter(|id| !self.paused.contains(&id.0)));
            if !runnable.is_empty() {
                let id = runnable[self.rng.random_range(..runnable.len())];
                ready.remove(&id);
                self.current = id.0;
                return id;
            }
            self.now = *self.timers.keys().next().expect("the scenario waits with a timeout");
        }
    }
}

/// Starts a task. The result is an error if the process is killed first.
pub(super) fn spawn_on<T: Send + 'static>(
    process: ProcessId,
    work: impl Future<Output = T> + Send + 'static,
) -> oneshot::Receiver<T> {
    let (sender, result) = oneshot::channel();
    let task = Box::pin(async move { drop(sender.send(work.await)) });
    with(|it| {
        it.last_id += 1;
        let id = (process, it.last_id);
        it.tasks.insert(id, (task, Arc::new(TaskWaker(id, it.ready.clone())).into()));
        it.ready.lock().insert(id);
    });
    result
}

/// Drops the matching processes' tasks, and those that their destructors start.
pub(super) fn kill(matches: impl Fn(ProcessId) -> bool) {
    let killer = with(|it| it.current);
    while let Some((id, task)) = with(|it| it.tasks.extract_if(.., |id, _| matches(id.0)).next()) {
        with(|it| it.current = id.0);
        drop(task);
        with(|it| it.clocks.remove(&id.0));
    }
    with(|it| it.current = killer);
}

struct Cleanup;

impl Drop for Cleanup {
    fn drop(&mut self) {
        kill(|_| true);
        EXECUTOR.take();
    }
}

/// Runs `scenario` to its end. A panic in any task ends the simulation.
pub(super) fn run<T: Send + 'static>(seed: u64, scenario: impl Future<Output = T> + Send + 'static) -> T {
    EXECUTOR.set(Some(Executor {
        now: Duration::ZERO,
        rng: StdRng::seed_from_u64(seed),
        current: OUTSIDE,
        starved: BTreeSet::new(),
        paused: BTreeSet::new(),
        last_id: 0,
        tasks: BTreeMap::new(),
        ready: Ready::default(),
        timers: BTreeMap::new(),
        clocks: BTreeMap::new(),
    }));
    let _cleanup = Cleanup;
    let mut result = spawn_on(OUTSIDE, scenario);
    loop {
        let id = with(Executor::next_task);
        let (mut task, waker) = with(|it| it.tasks.remove(&id)).unwrap();
        with(|it| it.clocks.get(&id.0).copied()).unwrap_or(Clock::NEW).install();
        if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            with(|it| it.tasks.insert(id, (task, waker)));
        }
        with(|it| it.clocks.insert(id.0, Clock::NEW.install()));
        if let Ok(result) = result.try_recv() {
            return result;
        }
    }
}

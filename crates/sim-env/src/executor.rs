//! The main loop, and the implementation of [`Simulation`].

use std::any::{Any, TypeId};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::Ipv4Addr;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Waker};
use std::time::{Duration, SystemTime};

use raftsman_env::simulation::{self, LocalTask, RuntimeId, Simulation, Sockets, TimerId};
use raftsman_env::time::{Instant, timeout_at};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use tokio::sync::oneshot;

use crate::directories::remove_directories;
use crate::network::Tcp;
use crate::process::Process;
use crate::scheduler::{Scheduler, TaskState};
use crate::worker::{self, Outcome, Worker};

/// The virtual time that a poll takes.
const POLL_TIME: Duration = Duration::from_micros(2);
/// Heartbeats would keep a scenario that waits in vain running forever.
const MAX_DURATION: Duration = Duration::from_secs(1800);
/// The time of day at which each simulation begins.
const START: Duration = Duration::from_secs(1_800_000_000);

/// The polls of all simulations in this real process. If it stands still, a real lock or a loop blocks the executor.
pub(crate) static POLLS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static EXECUTOR: Cell<Option<&'static Executor>> = const { Cell::new(None) };
}

/// A summary of a run. Two runs with the same trace have polled the same tasks at the same times, and sent the same bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trace {
    pub hash: u64,
    pub polls: u64,
    pub duration: Duration,
}

pub(crate) struct Executor {
    pub scheduler: RefCell<Scheduler>,
    pub tcp: Tcp,
    pub trace: RefCell<DefaultHasher>,
    rng: RefCell<SmallRng>,
    origin: std::time::Instant,
    /// The threads in `wait`, by address.
    waiters: RefCell<BTreeMap<usize, VecDeque<oneshot::Sender<()>>>>,
    lock_waiters: RefCell<Vec<Waker>>,
    /// Whether the current poll has done nothing but try a lock again.
    is_retry: Cell<bool>,
}

pub(crate) fn executor() -> &'static Executor {
    EXECUTOR.get().expect("a simulation is running")
}

pub(crate) fn with_scheduler<T>(access: impl FnOnce(&mut Scheduler) -> T) -> T {
    access(&mut executor().scheduler.borrow_mut())
}

/// The virtual time since the start. Unlike `Instant`, it is the same in all processes.
pub fn uptime() -> Duration {
    executor().scheduler.borrow().now
}

/// Runs a scenario to its end, on a new thread. A panic in any process ends the simulation, and reaches the caller.
///
/// Nothing is freed. A run repeats exactly only in a new real process, because tokio seeds `select!` from a global
/// counter. [`for_each_seed`](crate::for_each_seed) takes care of both.
pub fn run<F: Future<Output: Send> + 'static>(seed: u64, scenario: impl FnOnce() -> F + Send) -> (F::Output, Trace) {
    let simulate = move || {
        let executor: &'static Executor = Box::leak(Box::new(Executor::new(seed)));
        EXECUTOR.set(Some(executor));
        simulation::install(Some(executor));
        let mut result = Process::new(Ipv4Addr::new(10, 255, 255, 254)).spawn(scenario());
        let (mut workers, mut polls) = (Vec::new(), 0);
        loop {
            executor.advance();
            executor.poll(&mut workers);
            polls += 1;
            assert!(uptime() < MAX_DURATION, "the scenario has not ended within {MAX_DURATION:?}");
            if let Ok(output) = result.try_recv() {
                simulation::install(None);
                return (output, Trace { hash: executor.trace.borrow().finish(), polls, duration: uptime() });
            }
        }
    };
    // The keys of `HashMap`s are drawn once for each thread.
    std::thread::scope(|scope| {
        let thread = scope.spawn(simulate);
        let (id, result) = (thread.thread().id(), thread.join());
        remove_directories(|owner| owner == id);
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

impl Executor {
    fn new(seed: u64) -> Executor {
        Executor {
            scheduler: RefCell::default(),
            tcp: Tcp::default(),
            trace: RefCell::default(),
            rng: RefCell::new(SmallRng::seed_from_u64(seed)),
            // Far enough ahead that any duration of a setting can be subtracted.
            origin: std::time::Instant::now() + START,
            waiters: RefCell::default(),
            lock_waiters: RefCell::default(),
            is_retry: Cell::new(false),
        }
    }

    /// Advances the clock until a task can run, and makes that task the current one.
    fn advance(&self) {
        self.scheduler.borrow_mut().now += POLL_TIME;
        loop {
            self.tcp.deliver();
            let mut scheduler = self.scheduler.borrow_mut();
            scheduler.fire_timers();
            if scheduler.choose_task(self.random()) {
                return (scheduler.current, scheduler.now).hash(&mut *self.trace.borrow_mut());
            }
            let next = scheduler.timers.keys().next().map(|timer| timer.0).into_iter().chain(self.tcp.next_arrival());
            scheduler.now = next.min().expect("deadlock: every task waits, and no timer is set");
        }
    }

    fn poll(&self, workers: &mut Vec<Worker>) {
        POLLS.fetch_add(1, Ordering::Relaxed);
        let (state, waker) =
            with_scheduler(|it| (std::mem::replace(&mut it.task().state, TaskState::Running), it.task().waker.clone()));
        let (mut worker, job) = match state {
            TaskState::Idle(task) => (workers.pop().unwrap_or_else(Worker::new), Some((task, waker))),
            TaskState::Blocked(worker) => (worker, None),
            TaskState::Running => unreachable!("one task runs at a time"),
        };
        let was_blocked = job.is_none();
        let outcome = worker.run(job);
        // Only a thread that has blocked can have held a lock that another one waits for.
        if !self.is_retry.take() && was_blocked {
            self.lock_waiters.take().into_iter().for_each(Waker::wake);
        }
        let mut scheduler = self.scheduler.borrow_mut();
        let is_stopped = scheduler.task().runtime.is_some_and(|runtime| scheduler.runtimes[runtime.0].is_stopped);
        match outcome {
            Outcome::Blocked => {
                scheduler.task().state = TaskState::Blocked(worker);
                return assert!(!std::thread::panicking(), "a destructor has blocked during a panic");
            }
            Outcome::Pending(work) if is_stopped => {
                let task = scheduler.task();
                (task.runtime, task.state) = (None, TaskState::Idle(Box::pin(async move { drop(work) })));
                task.waker.wake_by_ref();
            }
            Outcome::Pending(work) => scheduler.task().state = TaskState::Idle(work),
            Outcome::Finished => {
                let current = scheduler.current;
                scheduler.tasks.remove(&current);
            }
        }
        workers.push(worker);
    }

    /// Blocks the current task until `is_done`, which must register the task's waker.
    fn block_until(&self, occupies_thread: bool, is_done: &mut dyn FnMut(&Waker) -> bool) {
        let waker = with_scheduler(|it| {
            it.task().depth += 1;
            it.task().waker.clone()
        });
        let mut has_blocked = false;
        while !is_done(&waker) {
            has_blocked = true;
            with_scheduler(|it| it.set_occupies_thread(occupies_thread));
            worker::block();
            with_scheduler(|it| it.set_occupies_thread(false));
        }
        with_scheduler(|it| {
            let task = it.task();
            task.depth -= 1;
            // The wait may have consumed a wake-up for a future that encloses it.
            if has_blocked && (task.depth > 0 || task.runtime.is_some()) {
                waker.wake();
            }
        });
    }
}

impl Simulation for Executor {
    fn now(&self) -> std::time::Instant {
        with_scheduler(|it| self.origin + it.now.mul_f64(it.process().clock_rate))
    }

    fn system_time(&self) -> SystemTime {
        let offset_ms = with_scheduler(|it| it.process().wall_clock_offset_ms);
        let start = Duration::from_millis((START.as_millis() as u64).saturating_add_signed(offset_ms));
        SystemTime::UNIX_EPOCH + start + (self.now() - self.origin)
    }

    fn set_timer(&self, deadline: Instant, waker: Waker) -> TimerId {
        with_scheduler(|it| {
            let due = (deadline.into_std() - self.origin).div_f64(it.process().clock_rate);
            let timer = TimerId(due, it.next_serial());
            it.timers.insert(timer, waker);
            timer
        })
    }

    fn cancel_timer(&self, timer: TimerId) {
        with_scheduler(|it| it.timers.remove(&timer));
    }

    fn random(&self) -> u64 {
        self.rng.borrow_mut().next_u64()
    }

    fn cores(&self) -> usize {
        with_scheduler(|it| it.process().cores)
    }

    fn new_runtime(&self, threads: usize) -> RuntimeId {
        with_scheduler(|it| {
            let process = it.task().process;
            it.add_runtime(process, threads)
        })
    }

    fn stop_runtime(&self, runtime: RuntimeId) {
        drop(with_scheduler(|it| it.stop_runtime(runtime)));
    }

    fn current_runtime(&self) -> Option<RuntimeId> {
        with_scheduler(|it| it.task().context)
    }

    fn set_current_runtime(&self, runtime: Option<RuntimeId>) {
        with_scheduler(|it| it.task().context = runtime);
    }

    fn spawn(&self, runtime: RuntimeId, task: LocalTask) {
        if !with_scheduler(|it| it.runtimes[runtime.0].is_stopped) {
            with_scheduler(|it| {
                it.add_task(it.runtimes[runtime.0].process, "task", Some(runtime), task);
            });
        }
    }

    fn spawn_thread(&self, name: String, context: Option<RuntimeId>, work: Box<dyn FnOnce()>) {
        with_scheduler(|it| {
            let process = it.task().process;
            it.add_task(process, &name, None, Box::pin(async move { work() })).context = context;
        });
    }

    fn thread_id(&self) -> u64 {
        with_scheduler(|it| it.single_thread().map_or(it.current, |runtime| u64::MAX - runtime.0 as u64))
    }

    fn block_on(&self, drives: Option<RuntimeId>, mut work: Pin<&mut dyn Future<Output = ()>>) {
        if drives.is_some() {
            let previous = with_scheduler(|it| std::mem::replace(&mut it.task().runtime, drives));
            assert_eq!(previous, None, "a runtime cannot be started within another one");
        }
        self.block_until(drives.is_none(), &mut |waker| work.as_mut().poll(&mut Context::from_waker(waker)).is_ready());
        if drives.is_some() {
            with_scheduler(|it| it.task().runtime = None);
        }
    }

    fn wait_for_lock(&self, try_lock: &mut dyn FnMut() -> bool) {
        let mut is_retry = false;
        self.block_until(true, &mut |waker| {
            let has_lock = try_lock();
            if !has_lock {
                self.lock_waiters.borrow_mut().push(waker.clone());
                self.is_retry.set(std::mem::replace(&mut is_retry, true));
            }
            has_lock
        });
    }

    fn wait(&self, address: usize, deadline: Option<Instant>) -> bool {
        let (sender, notified) = oneshot::channel();
        let mut waiters = self.waiters.borrow_mut();
        waiters.entry(address).and_modify(|all| all.retain(|it| !it.is_closed())).or_default().push_back(sender);
        drop(waiters);
        // Every wait takes time, or a loop that waits for less than a nanosecond would never end.
        let deadline = deadline.map(|deadline| deadline.max(Instant::now() + POLL_TIME));
        let mut is_notified = false;
        self.block_on(
            None,
            pin!(async {
                is_notified = match deadline {
                    Some(deadline) => timeout_at(deadline, notified).await.is_ok(),
                    None => notified.await.is_ok(),
                };
            }),
        );
        is_notified
    }

    fn notify(&self, address: usize, limit: usize) -> usize {
        let mut waiters = self.waiters.borrow_mut();
        let Some(all) = waiters.get_mut(&address) else { return 0 };
        let woken =
            std::iter::from_fn(|| all.pop_front()).filter_map(|waiter| waiter.send(()).ok()).take(limit).count();
        if all.is_empty() {
            waiters.remove(&address);
        }
        woken
    }

    fn thread_local(&self, key: TypeId, create: fn() -> Rc<dyn Any>) -> Rc<dyn Any> {
        with_scheduler(|it| {
            let values = match it.single_thread() {
                Some(runtime) => &mut it.runtimes[runtime.0].thread_locals,
                None => &mut it.task().thread_locals,
            };
            let found = values.iter().find(|(other, _)| *other == key).map(|(_, value)| value.clone());
            found.unwrap_or_else(|| values.push_mut((key, create())).1.clone())
        })
    }

    fn process_local(&self, address: usize, create: &dyn Fn() -> &'static dyn Any) -> &'static dyn Any {
        with_scheduler(|it| it.process().statics.get(&address).copied()).unwrap_or_else(|| {
            let value = create();
            with_scheduler(|it| *it.process().statics.entry(address).or_insert(value))
        })
    }

    fn substitute(&self, key: TypeId) -> Option<Rc<dyn Any>> {
        with_scheduler(|it| it.process().substitutes.get(&key).cloned())
    }

    fn sockets(&self) -> &dyn Sockets {
        &self.tcp
    }
}

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel, sync_channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};
use std::time::Duration;

/// How often a caller that waits for an I/O thread checks whether [`IoThreads::abandon`] was called.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const MAX_IDLE_THREADS: usize = 16;

type Job = Box<dyn FnOnce() + Send>;

/// Runs one disk's system calls on helper threads, so that [`IoThreads::abandon`] can unblock the callers if the disk
/// hangs. Each waiting caller gets its own helper thread, so calls never queue.
#[derive(Debug, Default)]
pub struct IoThreads {
    is_enabled: AtomicBool,
    is_abandoned: AtomicBool,
    idle: Mutex<Vec<Sender<Job>>>,
    /// How long each calling thread has waited for its pending `Latency::Short` call, to detect a hung disk. The time
    /// is counted in steps of `CHECK_INTERVAL`, so a pause of the whole process adds at most one step.
    waits: Mutex<HashMap<ThreadId, Duration>>,
}

/// How long a call is expected to take on a healthy disk. Only `Short` calls are used to detect a hung disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Latency {
    Short,
    /// The time grows with the amount of data, as for a sync or a removal.
    Unbounded,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn start_thread() -> io::Result<Sender<Job>> {
    let (sender, jobs) = channel::<Job>();
    let builder = thread::Builder::new().name("disk-io".to_owned()).stack_size(256 << 10);
    builder.spawn(move || jobs.into_iter().for_each(|job| job()))?;
    Ok(sender)
}

impl IoThreads {
    /// Enables the I/O threads. Until then, calls run on the caller's thread, which keeps startup fast.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Release);
    }

    /// Gives up on a hung disk: all pending and future calls fail. A system call in progress may still take effect.
    pub fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Release);
    }

    /// Returns the longest wait among the pending calls. Calls that can be slow on a healthy disk are not counted.
    pub fn longest_wait(&self) -> Duration {
        lock(&self.waits).values().max().copied().unwrap_or_default()
    }

    fn check_not_abandoned(&self) -> io::Result<()> {
        if self.is_abandoned.load(Ordering::Acquire) {
            return Err(io::Error::other("the disk does not respond"));
        }
        Ok(())
    }

    pub(super) fn run<T: Send + 'static>(
        &self,
        latency: Latency,
        call: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.run_boxed(latency, Box::new(call))
    }

    fn run_boxed<T: Send + 'static>(
        &self,
        latency: Latency,
        call: Box<dyn FnOnce() -> io::Result<T> + Send>,
    ) -> io::Result<T> {
        self.check_not_abandoned()?;
        let Some(worker) = self.take_thread() else { return call() };
        let ended = || io::Error::other("a disk I/O thread has ended");
        let (sender, outcomes) = sync_channel(1);
        // The send fails if the caller has stopped waiting, which is harmless.
        worker.send(Box::new(move || drop(sender.send(call())))).map_err(|_| ended())?;
        let caller = thread::current().id();
        let outcome = loop {
            match outcomes.recv_timeout(CHECK_INTERVAL) {
                Ok(outcome) => {
                    self.return_thread(worker);
                    break outcome;
                }
                Err(RecvTimeoutError::Disconnected) => break Err(ended()),
                Err(RecvTimeoutError::Timeout) => {}
            }
            if let Err(error) = self.check_not_abandoned() {
                break Err(error);
            }
            if latency == Latency::Short {
                *lock(&self.waits).entry(caller).or_default() += CHECK_INTERVAL;
            }
        };
        lock(&self.waits).remove(&caller);
        outcome
    }

    /// Returns an idle or new I/O thread. Returns `None` if I/O threads are disabled or none can be spawned. The caller
    /// then runs the call itself, so that a thread shortage is not treated as a disk failure.
    fn take_thread(&self) -> Option<Sender<Job>> {
        if !self.is_enabled.load(Ordering::Acquire) {
            return None;
        }
        let idle = lock(&self.idle).pop();
        idle.or_else(|| start_thread().ok())
    }

    fn return_thread(&self, worker: Sender<Job>) {
        let mut idle = lock(&self.idle);
        if idle.len() < MAX_IDLE_THREADS {
            idle.push(worker);
        }
    }
}

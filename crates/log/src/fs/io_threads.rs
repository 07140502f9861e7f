use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::sync::mpsc::{RecvTimeoutError, Sender, channel, sync_channel};
use raftsman_env::thread::{self, ThreadId};

use crate::error::{is_out_of_files, is_out_of_space};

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
    /// The number of system calls in progress, including those whose callers have stopped waiting.
    pending: Arc<AtomicUsize>,
    /// The first error that has left the content of the disk unknown.
    failure: Arc<OnceLock<String>>,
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

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Write,
    Sync,
}

impl Change {
    fn is_failure(self, error: &io::Error) -> bool {
        !(matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Unsupported)
            || is_out_of_files(error)
            || (self == Change::Write && is_out_of_space(error)))
    }
}

/// Counts a system call as pending until it is dropped.
struct PendingCall(Arc<AtomicUsize>);

impl Drop for PendingCall {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

fn start_thread() -> io::Result<Sender<Job>> {
    let (sender, jobs) = channel::<Job>();
    let builder = thread::Builder::new().name("disk-io".to_owned()).stack_size(256 << 10);
    builder.spawn(move || jobs.iter().for_each(|job| job()))?;
    Ok(sender)
}

impl IoThreads {
    /// Enables the I/O threads. Until then, calls run on the caller's thread, which keeps startup fast.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Release);
    }

    /// Gives up on a hung disk: all pending and future calls fail. A system call in progress may still take effect.
    pub fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::SeqCst);
        self.idle.lock().clear();
    }

    /// Whether these threads are abandoned and all their calls have returned, so that they never change the disk again.
    pub fn is_drained(&self) -> bool {
        self.is_abandoned.load(Ordering::SeqCst) && self.pending.load(Ordering::SeqCst) == 0
    }

    /// Returns the error of the first write or sync that failed, even if its caller had stopped waiting.
    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Returns the longest wait among the pending calls. Calls that can be slow on a healthy disk are not counted.
    pub fn longest_wait(&self) -> Duration {
        self.waits.lock().values().max().copied().unwrap_or_default()
    }

    fn check_not_abandoned(&self) -> io::Result<()> {
        if self.is_abandoned.load(Ordering::SeqCst) {
            return Err(io::Error::other("the disk does not respond"));
        }
        Ok(())
    }

    pub(super) fn run<T: Send + 'static>(
        &self,
        latency: Latency,
        call: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        // The call is counted before `run_boxed` checks `is_abandoned`, so that `is_drained` cannot miss it.
        self.pending.fetch_add(1, Ordering::SeqCst);
        let pending = PendingCall(Arc::clone(&self.pending));
        let counted = move || {
            let _pending = pending;
            call()
        };
        let outcome = self.run_boxed(latency, Box::new(counted));
        self.check_not_abandoned().and(outcome)
    }

    /// Like `run`, but records a failure for [`IoThreads::failure`].
    pub(super) fn run_change(
        &self,
        latency: Latency,
        change: Change,
        call: impl FnOnce() -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let failure = Arc::clone(&self.failure);
        self.run(latency, move || {
            call().inspect_err(|error| {
                if change.is_failure(error) {
                    failure.get_or_init(|| error.to_string());
                }
            })
        })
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
        let caller = ThreadId::current();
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
                *self.waits.lock().entry(caller).or_default() += CHECK_INTERVAL;
            }
        };
        self.waits.lock().remove(&caller);
        outcome
    }

    /// Returns an idle or new I/O thread. Returns `None` if I/O threads are disabled or none can be spawned. The caller
    /// then runs the call itself, so that a thread shortage is not treated as a disk failure.
    fn take_thread(&self) -> Option<Sender<Job>> {
        if !self.is_enabled.load(Ordering::Acquire) {
            return None;
        }
        let idle = self.idle.lock().pop();
        idle.or_else(|| start_thread().ok())
    }

    fn return_thread(&self, worker: Sender<Job>) {
        let mut idle = self.idle.lock();
        if idle.len() < MAX_IDLE_THREADS && self.check_not_abandoned().is_ok() {
            idle.push(worker);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_call_is_pending_until_it_returns_and_its_failure_is_kept() {
        let full = Some(ErrorKind::StorageFull);
        for (change, error, is_failure) in [
            (Change::Sync, None, false),
            (Change::Sync, full, true),
            (Change::Write, full, false),
            (Change::Write, Some(ErrorKind::Other), true),
        ] {
            let threads = Arc::new(IoThreads::default());
            threads.enable();
            let (resume, paused) = channel();
            let watchdog = Arc::clone(&threads);
            let call = move || {
                watchdog.abandon();
                paused.recv().unwrap()
            };
            threads.run_change(Latency::Short, change, call).unwrap_err();
            assert!(!threads.is_drained());
            resume.send(error.map_or(Ok(()), |kind| Err(kind.into()))).unwrap();
            while !threads.is_drained() {
                thread::sleep(Duration::from_millis(1));
            }
            assert_eq!(threads.failure().is_some(), is_failure);
        }
    }
}

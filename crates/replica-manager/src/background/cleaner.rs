//! Compacts the logs of topics with cleanup.policy=compact, on threads of its own.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::{Condvar, Mutex};
use raftsman_env::time::Instant;
use raftsman_log::{CompactionError, CompactionLimits, Stopped, Throttler};

use crate::background::compaction_queue::CompactionQueue;
use crate::config::CleanerConfig;
use crate::partition::{CompactionRun, Partition};
use crate::replicas::Replicas;

/// The longest that a throttled compaction sleeps before it checks its I/O rate and the stop flag again.
const MAX_THROTTLE_WAIT: Duration = Duration::from_millis(500);
/// The window over which the I/O rate is measured for `log.cleaner.io.max.bytes.per.second`.
const THROTTLE_WINDOW: Duration = Duration::from_secs(1);
/// The smallest buffer for a scan or a copy, however small `log.cleaner.io.buffer.size` is.
const MIN_IO_BUFFER_BYTES: usize = 4 << 10;

/// The state that the cleaner threads share.
pub(crate) struct Cleaner {
    hash_key: [u8; 16],
    state: Mutex<CleanerState>,
    wake: Condvar,
}

struct CleanerState {
    config: CleanerConfig,
    /// The indexes of the running threads.
    running: BTreeSet<usize>,
    queue: CompactionQueue,
    window_began: Instant,
    moved_bytes: u64,
    stop: bool,
}

impl Cleaner {
    pub fn new(config: CleanerConfig, hash_key: [u8; 16]) -> Cleaner {
        Cleaner {
            hash_key,
            state: Mutex::new(CleanerState {
                config,
                running: BTreeSet::new(),
                queue: CompactionQueue::default(),
                window_began: Instant::now(),
                moved_bytes: 0,
                stop: false,
            }),
            wake: Condvar::new(),
        }
    }

    /// Returns the indexes of the configured cleaner threads that are not running yet, and marks them as running. The
    /// caller must start a thread with [`drive`] for each index.
    pub fn threads_to_start(&self) -> Vec<usize> {
        let mut state = self.state.lock();
        let wanted = state.threads();
        (0..wanted).filter(|number| state.running.insert(*number)).collect()
    }

    /// Applies new settings from the next compaction on. A change of `log.cleaner.enable` is ignored.
    pub fn reconfigure(&self, config: CleanerConfig) {
        let mut state = self.state.lock();
        state.config = CleanerConfig { enabled: state.config.enabled, ..config };
        drop(state);
        self.wake.notify_all();
    }

    /// Returns whether this thread should exit, because the cleaner was stopped or `log.cleaner.threads` was lowered.
    /// If so, removes the thread from `running`.
    fn exit_if_unneeded(&self, thread: usize) -> bool {
        let mut state = self.state.lock();
        let leaves = state.stop || thread >= state.threads();
        if leaves {
            state.running.remove(&thread);
        }
        leaves
    }

    /// Ends the threads and aborts their compactions.
    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_all();
    }

    /// Compacts the next log. Returns false if none is due, or if the cleaner should pause.
    fn clean_one(&self, inner: &Replicas) -> bool {
        let Some(mut run) = self.choose(inner) else { return false };
        let outcome = loop {
            match run.step(self) {
                Ok(true) => {}
                Ok(false) => break Ok(()),
                Err(error) => break Err(error),
            }
        };
        self.ended(&run, &outcome)
    }

    /// Records the outcome of a compaction that [`choose`](Cleaner::choose) returned. Returns whether the next
    /// compaction may start without a backoff.
    pub fn ended(&self, run: &CompactionRun, outcome: &Result<(), CompactionError>) -> bool {
        self.state.lock().queue.end(run.partition().at, outcome)
    }

    /// Reserves the next log that needs compaction and that no other thread is compacting. Returns the compaction to
    /// run.
    pub fn choose(&self, inner: &Replicas) -> Option<CompactionRun> {
        let partition = self.next_of_round(inner).or_else(|| {
            let replicas = inner.partitions.sorted();
            let due =
                replicas.iter().filter_map(|replica| Some((replica.at, replica.compactor().dirty_ratio()?))).collect();
            self.state.lock().queue.start_round(due);
            self.next_of_round(inner)
        })?;
        Some(CompactionRun::new(partition, self.limits()))
    }

    /// Reserves the next log in the `CompactionQueue` that still needs compaction.
    fn next_of_round(&self, inner: &Replicas) -> Option<Arc<Partition>> {
        loop {
            let at = self.state.lock().queue.take_next()?;
            let partition = inner.partitions.get(at);
            let due = partition.filter(|partition| partition.compactor().dirty_ratio().is_some());
            if due.is_some() && self.state.lock().queue.begin(at) {
                return due;
            }
        }
    }

    fn limits(&self) -> CompactionLimits {
        let config = self.state.lock().config;
        let threads = config.threads.max(1);
        CompactionLimits {
            dedupe_buffer_bytes: config.dedupe_buffer_bytes / threads,
            load_factor: config.load_factor,
            io_buffer_bytes: (config.io_buffer_bytes / threads).max(MIN_IO_BUFFER_BYTES),
            hash_key: self.hash_key,
        }
    }

    /// Waits for `log.cleaner.backoff.ms`, until the settings change, or until the cleaner is stopped.
    fn wait_for_backoff(&self) {
        let mut state = self.state.lock();
        if !state.stop {
            let backoff = state.config.backoff;
            self.wake.wait_for(&mut state, backoff);
        }
    }
}

impl CleanerState {
    fn threads(&self) -> usize {
        if self.config.enabled { self.config.threads } else { 0 }
    }
}

impl Throttler for Cleaner {
    fn maybe_throttle(&self, bytes: u64) -> Result<(), Stopped> {
        let mut state = self.state.lock();
        state.moved_bytes += bytes;
        loop {
            if state.stop {
                return Err(Stopped);
            }
            let elapsed = state.window_began.elapsed();
            let due = state.moved_bytes as f64 / state.config.io_max_bytes_per_second.max(1.0);
            if due <= elapsed.as_secs_f64() {
                if elapsed >= THROTTLE_WINDOW {
                    state.window_began = Instant::now();
                    state.moved_bytes = 0;
                }
                return Ok(());
            }
            let wait = Duration::from_secs_f64((due - elapsed.as_secs_f64()).min(MAX_THROTTLE_WAIT.as_secs_f64()));
            self.wake.wait_for(&mut state, wait);
        }
    }
}

/// Compacts logs until the cleaner is stopped, this thread is no longer needed, or the replicas are
/// dropped.
pub(crate) fn drive(cleaner: &Cleaner, thread: usize, inner: &Weak<Replicas>) {
    while !cleaner.exit_if_unneeded(thread) {
        let Some(replicas) = inner.upgrade() else { return };
        let cleaned = cleaner.clean_one(&replicas);
        drop(replicas);
        if !cleaned {
            cleaner.wait_for_backoff();
        }
    }
}

//! The threads and tasks that run the replicas' background work.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

use super::{cleaner, housekeeping};
use crate::background::cleaner::Cleaner;
use crate::config::CleanerConfig;
use crate::core::Core;
use crate::disk::flusher;
use crate::follower_stream::dialer;
use crate::follower_stream::fetch_stream::FetchStream;
use crate::manager::Inner;
use crate::{isr_queue, moves};

/// Threads and tasks, or a simulation that takes each step by hand.
pub(crate) enum Drivers {
    /// Threads flush, compact and do the housekeeping; tasks on this runtime talk to other nodes.
    Running(RunningDrivers),
    /// Nothing happens except through [`stepped`](crate::stepped).
    Stepped,
}

pub(crate) struct RunningDrivers {
    runtime: Handle,
    threads: Mutex<Vec<JoinHandle<()>>>,
    isr_task: Mutex<Option<AbortHandle>>,
    cleaner: Arc<Cleaner>,
    /// Whether the threads that move replicas between log directories have been started.
    has_movers: AtomicBool,
}

impl Drivers {
    pub fn on(runtime: Handle, cleaner: CleanerConfig) -> Drivers {
        let cleaner = Arc::new(Cleaner::new(cleaner, rand::random()));
        Drivers::Running(RunningDrivers {
            runtime,
            threads: Mutex::default(),
            isr_task: Mutex::default(),
            cleaner,
            has_movers: AtomicBool::new(false),
        })
    }

    /// Whether work may run on several threads at the same time.
    pub fn has_threads(&self) -> bool {
        matches!(self, Drivers::Running(_))
    }

    /// Starts the threads, and the task that sends ISR changes.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start(&self, inner: &Arc<Inner>) -> std::io::Result<()> {
        let Drivers::Running(running) = self else { return Ok(()) };
        let isr_task = running.runtime.spawn(isr_queue::drive(Arc::clone(&inner.core)));
        *running.isr_task.lock() = Some(isr_task.abort_handle());
        let mut threads = running.threads.lock();
        for directory in inner.directories.iter() {
            let (core, directory) = (Arc::clone(&inner.core), Arc::clone(directory));
            let thread = std::thread::Builder::new().name("flusher".to_owned());
            threads.push(thread.spawn(move || flusher::drive(&core, &directory))?);
        }
        running.start_cleaners(&mut threads, inner)?;
        let (core, inner) = (Arc::clone(&inner.core), Arc::downgrade(inner));
        let thread = std::thread::Builder::new().name("replica-keeper".to_owned());
        threads.push(thread.spawn(move || housekeeping::drive(&core, &inner))?);
        Ok(())
    }

    /// Applies new cleaner settings, and starts or ends its threads.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn reconfigure_cleaner(&self, inner: &Arc<Inner>, config: CleanerConfig) -> std::io::Result<()> {
        let Drivers::Running(running) = self else { return Ok(()) };
        running.cleaner.reconfigure(config);
        let mut threads = running.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        running.start_cleaners(&mut threads, inner)
    }

    /// Starts the threads that move replicas between log directories, at the first move.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start_movers(&self, inner: &Arc<Inner>) -> std::io::Result<()> {
        let Drivers::Running(running) = self else { return Ok(()) };
        let mut threads = running.threads.lock();
        if running.has_movers.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        for _ in 0..inner.core.config.mover_threads.unwrap_or(inner.directories.len()).max(1) {
            let (moves, core, inner) = (Arc::clone(&inner.moves), Arc::clone(&inner.core), Arc::downgrade(inner));
            let thread = std::thread::Builder::new().name("replica-mover".to_owned());
            threads.push(thread.spawn(move || moves::drive(&moves, &core, &inner))?);
        }
        Ok(())
    }

    /// Starts the task that keeps a stream to a leader open.
    pub fn stream_begun(&self, core: &Arc<Core>, stream: &Arc<FetchStream>) {
        if let Drivers::Running(running) = self {
            running.runtime.spawn(dialer::drive(Arc::clone(core), Arc::clone(stream)));
        }
    }

    /// Stops the cleaner and the ISR task. The other threads end with their queues.
    pub fn stop(&self) {
        let Drivers::Running(running) = self else { return };
        running.cleaner.stop();
        if let Some(task) = running.isr_task.lock().take() {
            task.abort();
        }
    }

    /// Waits until the threads have ended. They must have been stopped before.
    pub fn join(&self) {
        let Drivers::Running(running) = self else { return };
        for thread in running.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!("a background thread of the replicas panicked: its work stopped then");
            }
        }
    }
}

impl RunningDrivers {
    fn start_cleaners(&self, threads: &mut Vec<JoinHandle<()>>, inner: &Arc<Inner>) -> std::io::Result<()> {
        for number in self.cleaner.threads_to_start() {
            let (cleaner, inner) = (Arc::clone(&self.cleaner), Arc::downgrade(inner));
            let thread = std::thread::Builder::new().name("log-cleaner".to_owned());
            threads.push(thread.spawn(move || cleaner::drive(&cleaner, number, &inner))?);
        }
        Ok(())
    }
}

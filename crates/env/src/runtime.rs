//! Starts runtimes, and erases the types of the futures that run on them.
//!
//! Type erasure shortens the build. Without it, tokio's scheduler code is compiled once per type of future, and an
//! `async fn` is compiled again in each crate that awaits it.

use std::io;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures::FutureExt;

use crate::simulation::{self, RuntimeId};
use crate::task::{JoinHandle, simulated_task};

/// A type-erased future. Large async functions outside the data path return it, so that their code is not compiled
/// again in each calling crate.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Boxes a future for spawning, so that all tasks with the same output type share their scheduler code.
pub fn boxed<T>(task: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    Box::pin(task)
}

/// Returns a builder for a runtime with I/O and timers that runs on the thread that calls [`Runtime::block_on`].
pub fn current_thread() -> Builder {
    Builder { real: tokio::runtime::Builder::new_current_thread(), workers: None, keeps_thread: false }
}

/// Returns a builder for a runtime with I/O, timers and `threads` worker threads.
pub fn multi_thread(name: &str, threads: usize) -> Builder {
    let mut real = tokio::runtime::Builder::new_multi_thread();
    real.thread_name(name).worker_threads(threads);
    Builder { real, workers: Some(threads), keeps_thread: false }
}

/// Like [`Runtime::block_on`], but `work` may call [`spawn_local`](crate::task::spawn_local). Such tasks are dropped
/// when `work` completes.
pub fn block_on_local(runtime: Runtime, work: impl Future<Output = ()>) {
    runtime.run(true, pin!(work));
}

/// Runs a future on a new runtime on this thread. Does not wait for remaining blocking tasks, such as a
/// read of standard input.
///
/// # Errors
/// The runtime cannot be started.
pub fn run<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let runtime = current_thread().build()?;
    let output = runtime.block_on(work);
    runtime.shutdown_background();
    Ok(output)
}

pub struct Builder {
    real: tokio::runtime::Builder,
    workers: Option<usize>,
    keeps_thread: bool,
}

impl Builder {
    /// For the runtimes of a node. One of the threads never ends, because tokio panics if it has none and cannot start one.
    pub fn max_blocking_threads(mut self, threads: usize) -> Builder {
        self.real.max_blocking_threads(threads);
        self.keeps_thread = true;
        self
    }

    pub fn thread_name(mut self, name: &str) -> Builder {
        self.real.thread_name(name);
        self
    }

    pub fn thread_stack_size(mut self, bytes: usize) -> Builder {
        self.real.thread_stack_size(bytes);
        self
    }

    pub fn on_thread_start(mut self, prepare: impl Fn() + Send + Sync + 'static) -> Builder {
        self.real.on_thread_start(prepare);
        self
    }

    /// # Errors
    /// The process lacks threads or file descriptors.
    pub fn build(mut self) -> io::Result<Runtime> {
        let has_workers = self.workers.is_some();
        if let Some(simulation) = simulation::current() {
            let handle = Handle(Scheduler::Simulated(simulation.new_runtime(self.workers.unwrap_or(1))));
            return Ok(Runtime { handle, real: None, has_workers });
        }
        let real = self.real.enable_all().build()?;
        if self.keeps_thread {
            crate::thread::check_limit()?;
            real.spawn(keep_blocking_thread());
        }
        Ok(Runtime { handle: Handle(Scheduler::Real(real.handle().clone())), real: Some(real), has_workers })
    }
}

async fn keep_blocking_thread() {
    // tokio ends a thread after ten idle seconds.
    const INTERVAL: Duration = Duration::from_secs(6);
    loop {
        tokio::task::spawn_blocking(|| ());
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Dropping a runtime drops its tasks. It blocks, so it must not happen within a task.
#[derive(Debug)]
pub struct Runtime {
    handle: Handle,
    real: Option<tokio::runtime::Runtime>,
    has_workers: bool,
}

impl Runtime {
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    pub fn spawn<F: Future<Output: Send + 'static> + Send + 'static>(&self, work: F) -> JoinHandle<F::Output> {
        self.handle.spawn(work)
    }

    pub fn enter(&self) -> EnterGuard<'_> {
        self.handle.enter()
    }

    /// Runs a future to completion on this thread.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        let mut output = None;
        let work = pin!(work);
        self.run(false, pin!(async { output = Some(work.await) }));
        output.expect("block_on returns only after the future has completed")
    }

    /// Waits at most `timeout` for tasks that block.
    pub fn shutdown_timeout(mut self, timeout: Duration) {
        if let Some(real) = self.real.take() {
            real.shutdown_timeout(timeout);
        }
    }

    pub fn shutdown_background(self) {
        self.shutdown_timeout(Duration::ZERO);
    }

    #[inline(never)]
    fn run(&self, is_local: bool, work: Pin<&mut dyn Future<Output = ()>>) {
        match (&self.real, &self.handle.0) {
            (Some(real), _) if is_local => tokio::task::LocalSet::new().block_on(real, work),
            (Some(real), _) => real.block_on(work),
            (None, Scheduler::Simulated(id)) if !self.has_workers => {
                let _entered = self.enter();
                simulation::block_on(Some(*id), work);
            }
            (None, _) => self.handle.block_on(work),
        }
    }
}

impl Drop for Runtime {
    fn drop(&mut self) {
        if let (Scheduler::Simulated(id), Some(simulation)) = (&self.handle.0, simulation::current()) {
            simulation.stop_runtime(*id);
        }
    }
}

#[derive(Debug, Clone)]
pub struct Handle(Scheduler);

#[derive(Debug, Clone)]
enum Scheduler {
    Real(tokio::runtime::Handle),
    Simulated(RuntimeId),
}

impl Handle {
    /// # Panics
    /// The caller is not within a runtime.
    pub fn current() -> Handle {
        Handle::try_current().expect("the caller is within a runtime")
    }

    pub fn try_current() -> Option<Handle> {
        match simulation::current() {
            None => tokio::runtime::Handle::try_current().ok().map(Scheduler::Real).map(Handle),
            Some(simulation) => simulation.current_runtime().map(Scheduler::Simulated).map(Handle),
        }
    }

    pub fn spawn<F: Future<Output: Send + 'static> + Send + 'static>(&self, work: F) -> JoinHandle<F::Output> {
        match &self.0 {
            Scheduler::Real(real) => real.spawn(work).into(),
            Scheduler::Simulated(id) => {
                let (task, handle) = simulated_task(Box::pin(work));
                simulation::running().spawn(*id, task);
                handle
            }
        }
    }

    pub fn spawn_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
        match &self.0 {
            Scheduler::Real(real) => real.spawn_blocking(work).into(),
            Scheduler::Simulated(id) => {
                let work: Box<dyn FnOnce() -> T> = Box::new(work);
                let (task, handle) = simulated_task(futures::future::lazy(|_| work()).boxed_local());
                let run = Box::new(move || simulation::block_on(None, task));
                simulation::running().spawn_thread("blocking".to_owned(), Some(*id), run);
                handle
            }
        }
    }

    /// Blocks a thread that runs no tasks until `work` completes.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        match &self.0 {
            Scheduler::Real(real) => real.block_on(work),
            Scheduler::Simulated(_) => {
                let _entered = self.enter();
                simulation::block_on(None, work)
            }
        }
    }

    /// Makes this the current runtime until the guard is dropped.
    pub fn enter(&self) -> EnterGuard<'_> {
        match &self.0 {
            Scheduler::Real(real) => EnterGuard { real: Some(real.enter()), previous: None },
            Scheduler::Simulated(id) => {
                let previous = simulation::running().current_runtime();
                simulation::running().set_current_runtime(Some(*id));
                EnterGuard { real: None, previous }
            }
        }
    }
}

#[derive(Debug)]
#[must_use]
pub struct EnterGuard<'a> {
    real: Option<tokio::runtime::EnterGuard<'a>>,
    previous: Option<RuntimeId>,
}

impl Drop for EnterGuard<'_> {
    fn drop(&mut self) {
        if self.real.is_none() {
            simulation::running().set_current_runtime(self.previous);
        }
    }
}

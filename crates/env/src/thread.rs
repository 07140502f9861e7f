//! Threads.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{oneshot, watch};

use crate::simulation;
use crate::task::SetOnDrop;

/// The number of cores that this process may use, if it is known.
pub fn available_parallelism() -> Option<usize> {
    match simulation::current() {
        None => std::thread::available_parallelism().ok().map(usize::from),
        Some(simulation) => Some(simulation.cores()),
    }
}

pub fn sleep(duration: Duration) {
    match simulation::current() {
        None => std::thread::sleep(duration), // tidy: the caller has to give its reason
        Some(_) => simulation::block_on(None, crate::time::sleep(duration)),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ThreadId(Result<std::thread::ThreadId, u64>);

impl ThreadId {
    pub fn current() -> ThreadId {
        ThreadId(simulation::current().map_or_else(|| Ok(std::thread::current().id()), |it| Err(it.thread_id())))
    }
}

/// # Panics
/// The thread cannot be started.
pub fn spawn<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    Builder::new().spawn(work).expect("a thread can be started")
}

#[derive(Debug, Default)]
pub struct Builder {
    name: Option<String>,
    stack_bytes: Option<usize>,
}

impl Builder {
    pub fn new() -> Builder {
        Builder::default()
    }

    pub fn name(self, name: String) -> Builder {
        Builder { name: Some(name), ..self }
    }

    pub fn stack_size(self, bytes: usize) -> Builder {
        Builder { stack_bytes: Some(bytes), ..self }
    }

    /// # Errors
    /// The process lacks threads or memory.
    pub fn spawn<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> io::Result<JoinHandle<T>> {
        // Boxed, so that the code that starts a thread is compiled once for each output type.
        let work: Box<dyn FnOnce() -> T + Send> = Box::new(work);
        if simulation::current().is_none() {
            return Ok(JoinHandle(Join::Real(self.real().spawn(work)?)));
        }
        let (sender, result) = oneshot::channel();
        let is_finished = Arc::new(AtomicBool::new(false));
        let finished = SetOnDrop(is_finished.clone());
        self.simulate(Box::new(move || drop((sender.send(work()), finished))));
        Ok(JoinHandle(Join::Simulated(result, is_finished)))
    }

    /// Starts a thread that [`scope`] waits for.
    ///
    /// # Errors
    /// The process lacks threads or memory.
    pub fn spawn_scoped<'scope, T: Send + 'scope>(
        self,
        scope: &Scope<'scope, '_>,
        work: impl FnOnce() -> T + Send + 'scope,
    ) -> io::Result<ScopedJoinHandle<'scope, T>> {
        if simulation::current().is_none() {
            return Ok(ScopedJoinHandle(Ok(self.real().spawn_scoped(scope.real, work)?)));
        }
        let (sender, result) = oneshot::channel();
        let running = scope.running.subscribe();
        let work: Box<dyn FnOnce() + 'scope> = Box::new(move || drop((sender.send(work()), running)));
        // SAFETY: `scope` does not return or unwind before `running` is dropped, which is the last thing that `work`
        // does. If the process is killed first, neither thread runs again, and their stacks are never freed.
        #[expect(unsafe_code, reason = "a scoped thread borrows from its parent")]
        self.simulate(unsafe { std::mem::transmute::<Box<dyn FnOnce() + 'scope>, Box<dyn FnOnce()>>(work) });
        Ok(ScopedJoinHandle(Err(result)))
    }

    fn real(self) -> std::thread::Builder {
        let builder = self.name.into_iter().fold(std::thread::Builder::new(), std::thread::Builder::name);
        self.stack_bytes.into_iter().fold(builder, std::thread::Builder::stack_size)
    }

    fn simulate(self, work: Box<dyn FnOnce()>) {
        simulation::running().spawn_thread(self.name.unwrap_or_default(), None, work);
    }
}

#[derive(Debug)]
pub struct JoinHandle<T>(Join<T>);

#[derive(Debug)]
enum Join<T> {
    Real(std::thread::JoinHandle<T>),
    Simulated(oneshot::Receiver<T>, Arc<AtomicBool>),
}

impl<T> JoinHandle<T> {
    /// # Errors
    /// The thread has panicked.
    pub fn join(self) -> std::thread::Result<T> {
        match self.0 {
            Join::Real(thread) => thread.join(),
            Join::Simulated(result, _) => join_simulated(result),
        }
    }

    pub fn is_finished(&self) -> bool {
        match &self.0 {
            Join::Real(thread) => thread.is_finished(),
            Join::Simulated(_, is_finished) => is_finished.load(Ordering::Relaxed),
        }
    }
}

fn join_simulated<T>(result: oneshot::Receiver<T>) -> std::thread::Result<T> {
    simulation::block_on(None, result).map_err(|error| Box::new(error) as _)
}

/// # Errors
/// The process cannot start another thread now.
pub fn check_limit() -> io::Result<()> {
    if simulation::current().is_some() {
        return Ok(());
    }
    std::thread::Builder::new().stack_size(64 << 10).spawn(|| ()).map(drop)
}

/// Calls `run`, and waits for the threads that it has started with [`Builder::spawn_scoped`].
pub fn scope<'env, T>(run: impl for<'scope> FnOnce(&Scope<'scope, 'env>) -> T) -> T {
    let simulated = WaitOnDrop(watch::Sender::new(()));
    std::thread::scope(|real| run(&Scope { real, running: simulated.0.clone() }))
}

#[derive(Debug, Clone)]
pub struct Scope<'scope, 'env> {
    real: &'scope std::thread::Scope<'scope, 'env>,
    /// Each simulated thread holds a receiver.
    running: watch::Sender<()>,
}

struct WaitOnDrop(watch::Sender<()>);

impl Drop for WaitOnDrop {
    fn drop(&mut self) {
        if !self.0.is_closed() {
            simulation::block_on(None, self.0.closed());
        }
    }
}

/// A real thread, or the result of a simulated one.
#[derive(Debug)]
pub struct ScopedJoinHandle<'scope, T>(Result<std::thread::ScopedJoinHandle<'scope, T>, oneshot::Receiver<T>>);

impl<T> ScopedJoinHandle<'_, T> {
    /// # Errors
    /// The thread has panicked.
    pub fn join(self) -> std::thread::Result<T> {
        self.0.map_or_else(join_simulated, std::thread::ScopedJoinHandle::join)
    }
}

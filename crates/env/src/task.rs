//! Asynchronous tasks.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::{fmt, io};

use futures::future::{self, Abortable, FutureExt};
use futures::stream::{FuturesUnordered, StreamExt};
use tokio::sync::oneshot;
pub use tokio::task::coop::{consume_budget, unconstrained};
pub use tokio::task::yield_now;

use crate::runtime::{BoxFuture, Handle};
use crate::simulation::{self, LocalTask};

pub fn spawn<F: Future<Output: Send + 'static> + Send + 'static>(work: F) -> JoinHandle<F::Output> {
    match simulation::current() {
        None => tokio::spawn(work).into(),
        Some(_) => spawn_simulated(work),
    }
}

/// Starts a task on this thread, within [`block_on_local`](crate::runtime::block_on_local).
pub fn spawn_local<F: Future<Output: 'static> + 'static>(work: F) -> JoinHandle<F::Output> {
    match simulation::current() {
        None => tokio::task::spawn_local(work).into(),
        Some(_) => spawn_simulated(work),
    }
}

pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    Handle::current().spawn_blocking(work)
}

fn spawn_simulated<F: Future<Output: 'static> + 'static>(work: F) -> JoinHandle<F::Output> {
    let simulation = simulation::running();
    let (task, handle) = simulated_task(Box::pin(work));
    simulation.spawn(simulation.current_runtime().expect("tasks are spawned within a runtime"), task);
    handle
}

pub(crate) fn simulated_task<T: 'static>(work: Pin<Box<dyn Future<Output = T>>>) -> (LocalTask, JoinHandle<T>) {
    let (sender, result) = oneshot::channel();
    let (abort, registration) = future::AbortHandle::new_pair();
    let is_finished = Arc::new(AtomicBool::new(false));
    let finished = SetOnDrop(is_finished.clone());
    let task = Abortable::new(work, registration).map(move |output| {
        drop(finished);
        // The handle may have been dropped.
        drop(output.map(|output| sender.send(output)));
    });
    (Box::pin(task), JoinHandle(Join::Simulated(result, AbortHandle(Abort::Simulated(abort, is_finished)))))
}

pub(crate) struct SetOnDrop(pub Arc<AtomicBool>);

impl Drop for SetOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Dropping the handle lets the task continue.
#[derive(Debug)]
pub struct JoinHandle<T>(Join<T>);

#[derive(Debug)]
enum Join<T> {
    Real(tokio::task::JoinHandle<T>),
    Simulated(oneshot::Receiver<T>, AbortHandle),
}

impl<T> From<tokio::task::JoinHandle<T>> for JoinHandle<T> {
    fn from(real: tokio::task::JoinHandle<T>) -> JoinHandle<T> {
        JoinHandle(Join::Real(real))
    }
}

impl<T> JoinHandle<T> {
    pub fn abort_handle(&self) -> AbortHandle {
        match &self.0 {
            Join::Real(task) => AbortHandle(Abort::Real(task.abort_handle())),
            Join::Simulated(_, abort) => abort.clone(),
        }
    }

    pub fn abort(&self) {
        self.abort_handle().abort();
    }

    pub fn is_finished(&self) -> bool {
        match &self.0 {
            Join::Real(task) => task.is_finished(),
            Join::Simulated(_, abort) => abort.is_finished(),
        }
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            Join::Real(task) => task.poll_unpin(cx).map_err(|error| JoinError(Some(error))),
            Join::Simulated(result, _) => result.poll_unpin(cx).map_err(|_| JoinError(None)),
        }
    }
}

#[derive(Debug, Clone)]
pub struct AbortHandle(Abort);

#[derive(Debug, Clone)]
enum Abort {
    Real(tokio::task::AbortHandle),
    Simulated(future::AbortHandle, Arc<AtomicBool>),
}

impl AbortHandle {
    pub fn abort(&self) {
        match &self.0 {
            Abort::Real(task) => task.abort(),
            Abort::Simulated(task, _) => task.abort(),
        }
    }

    pub fn is_finished(&self) -> bool {
        match &self.0 {
            Abort::Real(task) => task.is_finished(),
            Abort::Simulated(_, is_finished) => is_finished.load(Ordering::Relaxed),
        }
    }
}

/// A task was cancelled or has panicked. A simulated task can only be cancelled, because a panic ends the simulation.
#[derive(Debug)]
pub struct JoinError(Option<tokio::task::JoinError>);

impl JoinError {
    pub fn is_panic(&self) -> bool {
        self.0.as_ref().is_some_and(tokio::task::JoinError::is_panic)
    }

    /// The payload of the panic, or `None` if the task was cancelled.
    pub fn into_panic(self) -> Option<Box<dyn Any + Send>> {
        self.0?.try_into_panic().ok()
    }
}

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(error) => error.fmt(f),
            None => f.write_str("the task was cancelled"),
        }
    }
}

impl std::error::Error for JoinError {}

impl From<JoinError> for io::Error {
    fn from(error: JoinError) -> io::Error {
        error.0.map_or_else(|| io::Error::other(JoinError(None)), io::Error::from)
    }
}

/// Tasks that are aborted when the set is dropped.
#[derive(Debug)]
pub struct JoinSet<T>(FuturesUnordered<JoinHandle<T>>);

impl<T> Default for JoinSet<T> {
    fn default() -> JoinSet<T> {
        JoinSet(FuturesUnordered::new())
    }
}

impl<T: Send + 'static> JoinSet<T> {
    pub fn new() -> JoinSet<T> {
        JoinSet::default()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn spawn(&mut self, work: impl Future<Output = T> + Send + 'static) -> AbortHandle {
        self.insert(spawn(work))
    }

    pub fn insert(&mut self, task: JoinHandle<T>) -> AbortHandle {
        let abort = task.abort_handle();
        self.0.push(task);
        abort
    }

    /// Returns `None` if the set is empty.
    pub async fn join_next(&mut self) -> Option<Result<T, JoinError>> {
        self.0.next().await
    }

    /// Returns `None` if no task has finished.
    pub fn try_join_next(&mut self) -> Option<Result<T, JoinError>> {
        unconstrained(self.0.next()).now_or_never().flatten()
    }

    /// Returns the outputs in the order of completion.
    ///
    /// # Panics
    /// A task has panicked or was cancelled.
    pub async fn join_all(mut self) -> Vec<T> {
        let mut outputs = Vec::new();
        while let Some(result) = self.join_next().await {
            match result.map_err(JoinError::into_panic) {
                Ok(output) => outputs.push(output),
                Err(Some(panic)) => std::panic::resume_unwind(panic),
                Err(None) => panic!("a task was cancelled"),
            }
        }
        outputs
    }

    /// Aborts all tasks, and waits until they have ended.
    pub async fn shutdown(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
        while self.join_next().await.is_some() {}
    }
}

impl<T> Drop for JoinSet<T> {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

/// Runs the tasks of hyper and tonic.
#[derive(Debug, Clone, Copy)]
pub struct Executor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, work: F) {
        spawn::<BoxFuture<'static, ()>>(Box::pin(work));
    }
}

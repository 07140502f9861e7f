//! Starts tokio runtimes, and erases the types of the futures that run on them.
//!
//! Type erasure shortens the build. Without it, tokio's scheduler code is compiled once per type of future, and an
//! `async fn` is compiled again in each crate that awaits it.

use std::io;
use std::pin::{Pin, pin};

use tokio::runtime::{Builder, Runtime};

/// A type-erased future. Large async functions outside the data path return it, so that their code is not compiled
/// again in each calling crate.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Boxes a future for spawning, so that all tasks with the same output type share their scheduler code.
pub fn boxed<T>(task: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    Box::pin(task)
}

/// Returns a builder for a runtime with I/O and timers that runs on the thread that calls [`block_on`].
pub fn current_thread() -> Builder {
    let mut builder = Builder::new_current_thread();
    builder.enable_all();
    builder
}

/// Returns a builder for a runtime with I/O, timers and `threads` worker threads.
pub fn multi_thread(name: &str, threads: usize) -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.enable_all().thread_name(name).worker_threads(threads);
    builder
}

/// Runs a future to completion on this thread.
pub fn block_on<T>(runtime: &Runtime, work: impl Future<Output = T>) -> T {
    #[inline(never)]
    fn untyped(runtime: &Runtime, work: Pin<&mut dyn Future<Output = ()>>) {
        runtime.block_on(work);
    }
    let mut output = None;
    let work = pin!(work);
    untyped(runtime, pin!(async { output = Some(work.await) }));
    output.expect("block_on returns only after the future has completed")
}

/// Runs a future on a new runtime on this thread. Does not wait for remaining blocking tasks, such as a
/// read of standard input.
///
/// # Errors
/// The runtime cannot be started.
pub fn run<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let runtime = current_thread().build()?;
    let output = block_on(&runtime, work);
    runtime.shutdown_background();
    Ok(output)
}

//! A dedicated thread that parses large schemas and validates large record values.
//!
//! The memory allocator keeps up to 64 MiB of freed memory for each thread. A thread pool would retain that much per
//! thread, even if only one job ran at a time.

use std::sync::Arc;

use raftsman_env::process::PerProcess;
use raftsman_env::sync::mpsc;
use raftsman_env::thread;
use raftsman_net::panics::contain;
use raftsman_schemas::Schema;
use raftsman_schemas::registry::{Registry, Version};
use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// The thread's job queue. The channel is unbounded, but callers limit its length with their own semaphores.
static QUEUE: PerProcess<mpsc::Sender<Job>> = PerProcess::new(|| {
    let (queue, jobs) = mpsc::channel::<Job>();
    let run = move || jobs.iter().for_each(|job| _ = contain("work on a large schema or value", job));
    if let Err(error) = thread::Builder::new().name("large-schemas".to_owned()).spawn(run) {
        tracing::error!("the thread for large schemas and values cannot be started: {error}");
    }
    queue
});

/// The error message for when [`run`] yields no result.
pub const FAILED: &str = "work on a large schema or value failed: see the broker's log";

/// Queues `work` for the dedicated thread, and returns a receiver for the result. The work is skipped if the receiver
/// is dropped before the work begins.
pub fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> oneshot::Receiver<T> {
    let (sender, receiver) = oneshot::channel();
    // If the job cannot be queued, it is dropped, and the receiver gets an error.
    drop(QUEUE.send(Box::new(move || {
        if !sender.is_closed() {
            drop(sender.send(work()));
        }
    })));
    receiver
}

/// Starts parsing and caching a large schema on the dedicated thread, ahead of validation. Returns `None` if the schema
/// is small or already cached. Errors are reported later, when the schema is used.
pub fn prepare(registry: &Registry, version: &Version) -> Option<oneshot::Receiver<Option<Arc<Schema>>>> {
    // Skip the queue if the schema is small or cached, so that the producer does not wait behind other jobs.
    let is_needed = registry.is_large(version) && !registry.is_prepared(version);
    let (registry, version) = is_needed.then(|| (registry.clone(), version.clone()))?;
    Some(run(move || registry.parse(&version).inspect(|schema| drop(schema.validate(b""))).ok()))
}

use std::io;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinSet;

const THREADS_MAX: usize = 4;

/// Threads for handshakes. Each handshake takes about a millisecond of computing, for which no
/// request and no vote should wait. The threads use a quarter of the processors at most, and start
/// with the first handshake.
#[derive(Default)]
pub(crate) struct HandshakeThreads(Mutex<Option<Runtime>>);

impl HandshakeThreads {
    pub(crate) const fn new() -> HandshakeThreads {
        HandshakeThreads(Mutex::new(None))
    }

    /// Runs `work` until it is done or the future is dropped. Its socket stays with the runtime
    /// that watches it.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let mut task = JoinSet::new();
        task.spawn_on(work, &self.handle()?);
        let ended = task.join_next().await.and_then(Result::ok);
        ended.unwrap_or_else(|| Err(io::Error::other("the threads for handshakes have ended")))
    }

    /// Returns when the work that waits for the threads now has had its turn.
    pub(crate) async fn catch_up(&self) {
        let started = self.0.lock().as_ref().map(|runtime| runtime.spawn(async {}));
        if let Some(turn) = started {
            // If the threads have ended, nothing waits for them.
            let _ = turn.await;
        }
    }

    /// Blocks all threads until the result is dropped.
    #[cfg(test)]
    pub(crate) fn occupy(&self) -> Vec<std::sync::mpsc::Sender<()>> {
        let handle = self.handle().expect("the threads start");
        let block = |_| {
            let ((release, released), (begin, begun)) = (std::sync::mpsc::channel(), std::sync::mpsc::channel());
            handle.spawn(async move { (begin.send(()), released.recv()) });
            begun.recv().expect("the task begins");
            release
        };
        (0..handle.metrics().num_workers()).map(block).collect()
    }

    fn handle(&self) -> io::Result<Handle> {
        let mut runtime = self.0.lock();
        if let Some(runtime) = &*runtime {
            return Ok(runtime.handle().clone());
        }
        let threads = (std::thread::available_parallelism().map_or(1, usize::from) / 4).clamp(1, THREADS_MAX);
        let started =
            Builder::new_multi_thread().worker_threads(threads).thread_name("handshake").enable_all().build()?;
        Ok(runtime.insert(started).handle().clone())
    }
}

impl Drop for HandshakeThreads {
    fn drop(&mut self) {
        // An ordinary drop blocks, which is not allowed in a task.
        if let Some(runtime) = self.0.get_mut().take() {
            runtime.shutdown_background();
        }
    }
}

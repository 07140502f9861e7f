use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::sync::mpsc::{Receiver, SyncSender, sync_channel};
use raftsman_env::thread::{self, JoinHandle};
use raftsman_env::time::Instant;

use super::MetaStore;

type Completion = Box<dyn FnOnce(io::Result<()>) + Send>;

/// The maximum number of queued flush requests. Raft has only a few in flight. If the queue is full,
/// `GroupCommit::flush` blocks.
const MAX_QUEUED_FLUSHES: usize = 1024;
/// How long the duration of the last flush is used as an estimate for the next one.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct FlushTimes {
    running_since: Option<Instant>,
    last: Option<Range<Instant>>,
}

/// Flushes the store on a dedicated thread. All writes made during one flush are covered by the next flush.
///
/// Once a flush fails, all later flushes fail too. A retry could falsely succeed, because after a failed fsync the
/// kernel drops the dirty pages.
pub(in crate::raft) struct GroupCommit {
    queue: Mutex<Option<SyncSender<Completion>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
    times: Arc<Mutex<FlushTimes>>,
}

impl GroupCommit {
    pub fn start(store: Arc<dyn MetaStore>) -> io::Result<GroupCommit> {
        let (sender, queue) = sync_channel(MAX_QUEUED_FLUSHES);
        let times = Arc::<Mutex<FlushTimes>>::default();
        let flusher = Flusher { store, queue, times: times.clone(), failure: None };
        let thread = thread::Builder::new().name("raft-flush".to_owned()).stack_size(256 << 10);
        let thread = Mutex::new(Some(thread.spawn(move || flusher.run())?));
        Ok(GroupCommit { queue: Mutex::new(Some(sender)), thread, times })
    }

    /// Calls `completion` when everything written so far is on the disk.
    pub fn flush(&self, completion: impl FnOnce(io::Result<()>) + Send + 'static) {
        let completion: Completion = Box::new(completion);
        let queue = self.queue.lock().clone();
        let rejected = match queue {
            Some(queue) => queue.send(completion).err().map(|e| e.0),
            None => Some(completion),
        };
        if let Some(completion) = rejected {
            completion(Err(io::Error::other("the flush thread of the metadata store has ended")));
        }
    }

    /// How long the current flush has been running. Zero if there is none.
    pub fn flush_duration(&self) -> Duration {
        let since = self.times.lock().running_since;
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Estimates how long a flush takes, as the longer of two times: how long the current flush has been running, and
    /// how long the last flush took. The last flush is ignored if it ended more than `MAX_SAMPLE_AGE` ago.
    pub fn expected_flush_time(&self) -> Duration {
        let last = self.times.lock().last.clone();
        let recent = last.filter(|flush| flush.end.elapsed() < MAX_SAMPLE_AGE);
        recent.map_or(Duration::ZERO, |flush| flush.end - flush.start).max(self.flush_duration())
    }

    /// Waits until everything written so far is on the disk.
    pub async fn wait_for_flush(&self) -> io::Result<()> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.flush(move |result| {
            // Ignore a failed send, because the waiting task may have been cancelled.
            let _ = sender.send(result);
        });
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("the flush thread of the metadata store has ended")))
    }
}

impl Drop for GroupCommit {
    fn drop(&mut self) {
        self.queue.lock().take();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread
            && thread.join().is_err()
        {
            tracing::error!("the flush thread of the metadata store panicked");
        }
    }
}

/// Performs the flushes of a [`GroupCommit`].
struct Flusher {
    store: Arc<dyn MetaStore>,
    queue: Receiver<Completion>,
    times: Arc<Mutex<FlushTimes>>,
    failure: Option<(io::ErrorKind, String)>,
}

impl Flusher {
    fn run(mut self) {
        while let Ok(first) = self.queue.recv() {
            let group = Vec::from_iter([first].into_iter().chain(self.queue.try_iter().take(MAX_QUEUED_FLUSHES)));
            self.flush(group);
        }
    }

    fn flush(&mut self, group: Vec<Completion>) {
        self.times.lock().running_since = Some(Instant::now());
        if self.failure.is_none()
            && let Err(error) = self.store.sync()
        {
            tracing::error!(%error, "the metadata store could not be flushed; this controller stops");
            self.failure = Some((error.kind(), error.to_string()));
        }
        let mut times = self.times.lock();
        times.last = times.running_since.take().map(|began| began..Instant::now());
        drop(times);
        for completion in group {
            completion(match &self.failure {
                None => Ok(()),
                Some((kind, message)) => Err(io::Error::new(*kind, message.clone())),
            });
        }
    }
}

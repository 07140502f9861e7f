use std::io;
use std::ops::Range;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::MetaStore;
use crate::raft::env::Instant;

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
        let (mut commit, flusher) = GroupCommit::without_thread(store);
        let thread = std::thread::Builder::new().name("raft-flush".to_owned()).stack_size(256 << 10);
        commit.thread = Mutex::new(Some(thread.spawn(move || flusher.run())?));
        Ok(commit)
    }

    /// Leaves it to the caller to run the flushes.
    pub fn without_thread(store: Arc<dyn MetaStore>) -> (GroupCommit, Flusher) {
        let (sender, queue) = sync_channel(MAX_QUEUED_FLUSHES);
        let times = Arc::<Mutex<FlushTimes>>::default();
        let flusher = Flusher { store, queue, times: times.clone(), group: Vec::new(), failure: None };
        (GroupCommit { queue: Mutex::new(Some(sender)), thread: Mutex::new(None), times }, flusher)
    }

    /// Calls `completion` when everything written so far is on the disk.
    pub fn flush(&self, completion: impl FnOnce(io::Result<()>) + Send + 'static) {
        let completion: Completion = Box::new(completion);
        let queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner).clone();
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
        let since = self.times.lock().unwrap_or_else(PoisonError::into_inner).running_since;
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Estimates how long a flush takes, as the longer of two times: how long the current flush has been running, and
    /// how long the last flush took. The last flush is ignored if it ended more than `MAX_SAMPLE_AGE` ago.
    pub fn expected_flush_time(&self) -> Duration {
        let last = self.times.lock().unwrap_or_else(PoisonError::into_inner).last.clone();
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
        self.queue.lock().unwrap_or_else(PoisonError::into_inner).take();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread
            && thread.join().is_err()
        {
            tracing::error!("the flush thread of the metadata store panicked");
        }
    }
}

/// Performs the flushes of a [`GroupCommit`].
pub(in crate::raft) struct Flusher {
    store: Arc<dyn MetaStore>,
    queue: Receiver<Completion>,
    times: Arc<Mutex<FlushTimes>>,
    /// The requests that the current flush covers.
    group: Vec<Completion>,
    failure: Option<(io::ErrorKind, String)>,
}

impl Flusher {
    fn run(mut self) {
        while let Ok(first) = self.queue.recv() {
            self.group.push(first);
            self.begin();
            self.finish();
        }
    }

    /// Begins a flush for the queued requests. Returns whether there are any.
    pub fn begin(&mut self) -> bool {
        self.group.extend(self.queue.try_iter().take(MAX_QUEUED_FLUSHES));
        let has_requests = !self.group.is_empty();
        self.times.lock().unwrap_or_else(PoisonError::into_inner).running_since = has_requests.then(Instant::now);
        has_requests
    }

    pub fn finish(&mut self) {
        if self.failure.is_none()
            && let Err(error) = self.store.sync()
        {
            tracing::error!(%error, "the metadata store could not be flushed; this controller stops");
            self.failure = Some((error.kind(), error.to_string()));
        }
        let mut times = self.times.lock().unwrap_or_else(PoisonError::into_inner);
        times.last = times.running_since.take().map(|began| began..Instant::now());
        drop(times);
        for completion in self.group.drain(..) {
            completion(match &self.failure {
                None => Ok(()),
                Some((kind, message)) => Err(io::Error::new(*kind, message.clone())),
            });
        }
    }
}

//! Runs fsync for many logs together.

use std::io::{self, ErrorKind};
use std::sync::PoisonError;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use super::LogDirectory;
use crate::flush::FlushTicket;

/// Up to this many dirty logs are synced file by file, because a sync of the whole volume also waits for the writes of
/// other programs. With more logs, one volume sync is faster despite that wait (figures in `docs/performance.md`).
const MAX_SINGLE_SYNCS: usize = 8;

impl LogDirectory {
    /// Syncs the whole volume, which makes all writes to the directory durable, including those of earlier processes.
    /// Returns false if volume syncs are unsupported or have ever failed; each log must then sync its own files. One
    /// failure disables volume syncs for good, because Linux reports a failed write-back only once per volume, and the
    /// affected file may be flushed much later.
    pub fn sync_volume(&self) -> bool {
        let [first, second] = &self.volumes;
        let volume = first.try_lock().unwrap_or_else(|_| second.lock().unwrap_or_else(PoisonError::into_inner));
        if self.has_volume_failed.load(Ordering::Acquire) {
            return false;
        }
        match volume.sync() {
            Ok(()) => true,
            Err(error) if error.kind() == ErrorKind::Unsupported => false,
            Err(error) => {
                tracing::warn!(
                    directory = %self.path.display(),
                    "a write on this volume failed, possibly in another process; falling back to an fsync of each \
                     log until the broker restarts: {error}"
                );
                self.has_volume_failed.store(true, Ordering::Release);
                false
            }
        }
    }

    /// Starts flushing several logs together, so that their disk waits overlap. For up to `MAX_SINGLE_SYNCS` tickets
    /// this only starts the write-back. For more, it blocks until all are synced, and calls `on_progress` from any
    /// thread if it has to sync them one by one. Afterwards, call [`FlushTicket::sync`] on each ticket for its result.
    pub fn begin_syncs(&self, tickets: &[&FlushTicket], on_progress: &(dyn Fn() + Sync)) {
        match tickets.len() {
            // A single sync has nothing to run in parallel with.
            0 | 1 => {}
            2..=MAX_SINGLE_SYNCS => tickets.iter().for_each(|ticket| ticket.begin()),
            _ => self.sync_together(tickets, on_progress),
        }
    }

    /// Syncs the tickets of many logs in this directory. Pass each one to `Log::complete_flush` afterwards.
    ///
    /// # Errors
    /// The error of the first ticket that failed. Each ticket also stores its own result.
    pub fn sync_tickets(&self, tickets: &[&FlushTicket]) -> io::Result<()> {
        self.sync_together(tickets, &|| ());
        tickets.iter().try_for_each(|ticket| ticket.sync())
    }

    /// Syncs all tickets with one volume sync, and falls back to syncing each log's files. The fallback misses no
    /// write-back error, because the file handles were opened before the writes.
    fn sync_together(&self, tickets: &[&FlushTicket], on_progress: &(dyn Fn() + Sync)) {
        let written: Vec<&FlushTicket> = tickets.iter().copied().filter(|ticket| ticket.write_out()).collect();
        if written.is_empty() {
            return;
        }
        if self.sync_volume() {
            return written.iter().for_each(|ticket| ticket.on_volume_synced());
        }
        on_progress();
        written.iter().for_each(|ticket| ticket.begin());
        in_parallel(&written, self.sync_parallelism, |ticket| {
            if let Err(error) = ticket.sync() {
                // The ticket keeps the error for its log.
                tracing::debug!("a sync failed: {error}");
            }
            on_progress();
        });
    }
}

/// Calls `work` for each item, using up to `threads` threads including the calling thread.
pub(super) fn in_parallel<T: Sync>(items: &[T], threads: usize, work: impl Fn(&T) + Sync) {
    let next = AtomicUsize::new(0);
    let take_turns = || {
        while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
            work(item);
        }
    };
    thread::scope(|scope| {
        let helper = || thread::Builder::new().name("flusher".to_owned()).spawn_scoped(scope, take_turns);
        for _ in 1..threads.min(items.len()) {
            if helper().is_err() {
                // If no more threads can be spawned, the existing threads do all the work.
                break;
            }
        }
        take_turns();
    });
}

//! Runs fsync for many logs together.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicUsize, Ordering};

use raftsman_env::thread;

use super::LogDirectory;
use crate::flush::FlushTicket;

/// Up to this many logs are synced file by file. For more logs, one `syncfs` of the whole volume is faster, even though
/// it also waits for the writes of other programs (see the crate's README).
const MAX_SINGLE_SYNCS: usize = 8;

impl LogDirectory {
    /// Syncs the whole volume, which makes all writes to the directory durable, including those of earlier processes,
    /// unless their write-back has already failed.
    ///
    /// Returns false if volume syncs are unsupported or have ever failed; each log must then sync its own files.
    ///
    /// One failure disables volume syncs until the broker restarts. Linux reports a failed write-back only once per
    /// volume, so a later volume sync would wrongly report the affected file as durable.
    pub fn sync_volume(&self) -> bool {
        let [first, second] = &self.volumes;
        let volume = first.try_lock().unwrap_or_else(|| second.lock());
        let Some(volume) = volume.as_ref().filter(|_| !self.has_volume_failed.load(Ordering::Acquire)) else {
            return false;
        };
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

    /// Starts the syncs of several logs, so that their disk waits overlap. Afterwards, call [`FlushTicket::sync`] on
    /// each ticket for its result.
    ///
    /// For up to `MAX_SINGLE_SYNCS` tickets, this only starts the write-back. For more tickets, it blocks until all are
    /// synced. If the volume cannot be synced as a whole, it calls `on_progress`, from any thread, after each ticket.
    pub fn begin_syncs(&self, tickets: &[&FlushTicket], on_progress: &(dyn Fn() + Sync)) {
        match tickets.len() {
            // With at most one ticket there are no disk waits to overlap, so leave the work to `FlushTicket::sync`.
            0 | 1 => {}
            2..=MAX_SINGLE_SYNCS => tickets.iter().for_each(|ticket| ticket.begin()),
            _ => self.sync_together(tickets, on_progress),
        }
    }

    /// Syncs the flush tickets of many logs in this directory. Afterwards, pass each ticket to `Log::complete_flush`.
    ///
    /// # Errors
    /// The error of the first ticket that failed. Each ticket also stores its own result.
    pub fn sync_tickets(&self, tickets: &[&FlushTicket]) -> io::Result<()> {
        self.sync_together(tickets, &|| ());
        tickets.iter().try_for_each(|ticket| ticket.sync())
    }

    /// Syncs all tickets with one volume sync. If that fails or is unsupported, syncs each log's files instead. A
    /// failed volume sync hides no error from these file syncs: a file handle reports every write-back failure since it
    /// was opened, and the files were opened before they were written.
    fn sync_together(&self, tickets: &[&FlushTicket], on_progress: &(dyn Fn() + Sync)) {
        let written: Vec<&FlushTicket> = tickets.iter().copied().filter(|ticket| ticket.write_out()).collect();
        if written.is_empty() {
            return;
        }
        if self.sync_volume() {
            let rolled = Vec::from_iter(written.into_iter().filter(|ticket| ticket.on_volume_synced()));
            let is_volume_synced = rolled.len() > MAX_SINGLE_SYNCS && self.sync_volume();
            return rolled.iter().for_each(|ticket| ticket.sync_marker(is_volume_synced));
        }
        on_progress();
        written.iter().for_each(|ticket| ticket.begin());
        in_parallel(&written, self.sync_parallelism, |ticket| {
            if let Err(error) = ticket.sync() {
                // Only log the error here. The ticket stores it, and `Log::complete_flush` returns it.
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

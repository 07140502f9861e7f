//! Zero-copy reads of batches that this process has recently written or verified.
//!
//! A read *pins* pages of the page cache by splicing them into pipes, under the log's lock. The response then depends
//! on neither the file nor the disk: eviction, deletion, compaction and repair leave pinned pages as they are. Only a
//! truncation changes a page in place, so it first calls [`super::File::detach_page`].
//!
//! A page that was evicted and read again must be verified again, but the kernel does not tell where a cached page
//! came from. So a file's batches stop counting as verified when:
//! - a call on the log's own handle reads from the disk, and its readahead may have loaded those batches;
//! - any other handle of the file is opened or closed, in any process;
//! - they were verified `MAX_AGE_SECONDS` ago. This limit covers handles that were opened before the file was watched,
//!   and so went unnoticed.

mod file;
mod spans;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, OnceLock};
use std::{fs, io};

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_records::{PinnedBytes, PinnedPages};
use raftsman_types::Offset;

pub use self::file::ZeroCopyFile;
use self::spans::VerifiedSpans;
use super::platform::{FileEvent, PageCache, Platform};
use crate::tail_cache::CacheBudget;

/// The smallest zero-copy read. Copying fewer bytes is cheaper than pinning their pages in a pipe.
pub(crate) const MIN_PINNED_BYTES: usize = 96 << 10;
/// The largest pipe that an unprivileged process gets by default.
const MAX_PIPE_BYTES: u64 = 1 << 20;
/// Each pipe counts as at least this many bytes against `Tracker::budget`, so that the budget also limits the number of
/// file descriptors.
const MIN_PIPE_BYTES: usize = 128 << 10;
/// The kernel caches files in aligned groups of pages, called folios, of up to this size. Pinning one page keeps its
/// whole folio in memory.
const MAX_FOLIO_BYTES: u64 = 2 << 20;
const MAX_AGE_SECONDS: u32 = 300;
const EXPIRY_INTERVAL_SECONDS: u32 = 10;

/// The state for zero-copy reads that all log directories of a broker share. Zero-copy reads are disabled by default.
#[derive(Debug, Default)]
pub struct ZeroCopy {
    limits: OnceLock<Limits>,
    /// Created by the first large write or read. `None` if the system lacks support.
    tracker: OnceLock<Option<Arc<Tracker>>>,
}

#[derive(Debug)]
struct Limits {
    pipes: usize,
    memory_bytes: usize,
}

impl ZeroCopy {
    /// Enables zero-copy reads of the files that are opened from now on. `max_pipes` limits the number of pipes in use,
    /// each of which takes a file descriptor. `max_memory_bytes` limits the page cache that the kernel cannot reclaim.
    pub fn enable(&self, max_pipes: usize, max_memory_bytes: usize) {
        self.limits.get_or_init(|| Limits { pipes: max_pipes, memory_bytes: max_memory_bytes });
    }

    /// The page cache that responses may be pinning.
    pub fn pinned_bytes(&self) -> usize {
        self.tracker.get().and_then(Option::as_ref).map_or(0, |tracker| tracker.memory.used_bytes())
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.limits.get().is_some()
    }

    fn tracker(&self, platform: &dyn Platform) -> Option<&Arc<Tracker>> {
        let limits = self.limits.get()?;
        let max_bytes = limits.pipes.saturating_mul(MIN_PIPE_BYTES);
        let create = || {
            let cache = platform.page_cache();
            let cache = cache.inspect_err(|error| tracing::info!("zero-copy reads are unavailable: {error}")).ok()?;
            let budget = Arc::new(CacheBudget::new(max_bytes.min(cache.pipe_allowance_bytes())));
            let memory = Arc::new(CacheBudget::new(limits.memory_bytes));
            Some(Arc::new(Tracker { cache, budget, memory, started: Instant::now(), watched: Mutex::default() }))
        };
        self.tracker.get_or_init(create).as_ref()
    }
}

/// Complete batches whose page cache pages are referenced by pipes, ready to be sent to a socket.
pub(crate) struct PinnedBatches {
    pub(crate) parts: Vec<PinnedBytes>,
    pub(crate) next_offset: Offset,
}

/// Tracks the verified batches of all watched files.
#[derive(Debug)]
struct Tracker {
    cache: Box<dyn PageCache>,
    /// The capacity of the open pipes.
    budget: Arc<CacheBudget>,
    /// The folios that pipes and sockets may be pinning.
    memory: Arc<CacheBudget>,
    started: Instant,
    /// Lock order: take this lock before that of a `FileState`.
    watched: Mutex<WatchedFiles>,
}

#[derive(Debug, Default)]
struct WatchedFiles {
    by_id: BTreeMap<i32, Arc<Mutex<FileState>>>,
    next_expiry: u32,
}

#[derive(Debug, Default)]
struct FileState {
    spans: VerifiedSpans,
    other_handles: usize,
}

/// A file's registration with the tracker.
#[derive(Debug)]
struct Watch {
    tracker: Arc<Tracker>,
    id: i32,
    /// The device's readahead size, or `u64::MAX` if it is unknown.
    readahead_bytes: u64,
    state: Arc<Mutex<FileState>>,
}

impl Tracker {
    fn now(&self) -> u32 {
        self.started.elapsed().as_secs() as u32
    }

    fn watch(self: &Arc<Self>, file: &fs::File) -> io::Result<Watch> {
        self.cache.check_support(file)?;
        let readahead_bytes = self.cache.readahead_bytes(file).unwrap_or(u64::MAX);
        self.refresh();
        let mut watched = self.watched.lock();
        let id = self.cache.watch(file)?;
        // inotify returns the same watch ID for all handles of a file, so only one handle can be registered.
        let Entry::Vacant(entry) = watched.by_id.entry(id) else { return Err(io::ErrorKind::AlreadyExists.into()) };
        Ok(Watch { tracker: Arc::clone(self), id, readahead_bytes, state: Arc::clone(entry.insert(Arc::default())) })
    }

    /// Marks batches as unverified if the kernel may have reread their pages from disk without this process noticing.
    /// That applies to batches that were verified about `MAX_AGE_SECONDS` ago, and to all batches of a file that was
    /// opened or closed through another handle.
    fn refresh(&self) {
        let mut watched = self.watched.lock();
        let events = self.cache.take_events(&mut |id, event| {
            let Some(mut state) = watched.by_id.get(&id).map(|state| state.lock()) else { return };
            state.spans.clear();
            state.other_handles = match event {
                FileEvent::Opened => state.other_handles + 1,
                FileEvent::Closed => state.other_handles.saturating_sub(1),
            };
        });
        if let Err(error) = events {
            tracing::debug!("file events were lost, so all cached batches will be verified again: {error}");
            watched.by_id.values().for_each(|state| state.lock().spans.clear());
        }
        let now = self.now();
        if now >= watched.next_expiry {
            watched.next_expiry = now + EXPIRY_INTERVAL_SECONDS;
            let oldest = watched.next_expiry.saturating_sub(MAX_AGE_SECONDS);
            watched.by_id.values().for_each(|state| state.lock().spans.remove_older_than(oldest));
        }
    }

    /// Splices a byte range of the file into pipes. Returns `None` if that would exceed a budget, or if a page is
    /// not in the page cache.
    fn pin(&self, file: &fs::File, range: Range<u64>, file_bytes: u64) -> io::Result<Option<Vec<PinnedBytes>>> {
        let folios_start = range.start - range.start % MAX_FOLIO_BYTES;
        let folios_end =
            range.end.next_multiple_of(MAX_FOLIO_BYTES).min(file_bytes.next_multiple_of(self.cache.page_bytes()));
        let Some(memory) = Charge::take(&self.memory, (folios_end - folios_start) as usize) else { return Ok(None) };
        let memory = Arc::new(memory);
        let mut charged = Vec::new();
        let mut start = range.start;
        while start < range.end {
            // Charge the budget for the capacity of the pipe that will hold this part. A pipe holds whole pages, and
            // the kernel rounds its capacity up to a power of two.
            let page_start = start - start % self.cache.page_bytes();
            let end = range.end.min(page_start + MAX_PIPE_BYTES);
            let bytes = ((end - page_start) as usize).next_power_of_two().max(MIN_PIPE_BYTES);
            let Some(charge) = Charge::take(&self.budget, bytes) else { return Ok(None) };
            charged.push((start..end, charge));
            start = end;
        }
        if !self.cache.is_resident(file, range)? {
            return Ok(None);
        }
        let mut parts = Vec::new();
        for (part, charge) in charged {
            let length = (part.end - part.start) as usize;
            let pipe = self.cache.pin(file, part, charge.bytes)?;
            let pipe = Mutex::new(Some(ChargedPipe { pipe, unsent: length, _charge: charge }));
            parts.push(PinnedBytes { pages: Arc::new(ChargedPages { pipe, _memory: Arc::clone(&memory) }), length });
        }
        Ok(Some(parts))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut watched = self.tracker.watched.lock();
        watched.by_id.remove(&self.id);
        if let Err(error) = self.tracker.cache.unwatch(self.id) {
            tracing::debug!("could not stop watching a segment file: {error}");
        }
    }
}

#[derive(Debug)]
struct Charge {
    budget: Arc<CacheBudget>,
    bytes: usize,
}

impl Charge {
    fn take(budget: &Arc<CacheBudget>, bytes: usize) -> Option<Charge> {
        budget.try_charge(bytes).then(|| Charge { budget: Arc::clone(budget), bytes })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.release(self.bytes);
    }
}

#[derive(Debug)]
struct ChargedPipe {
    pipe: Box<dyn PinnedPages>,
    unsent: usize,
    _charge: Charge,
}

/// The pipe closes after its last byte. The memory stays charged until the drop, because a socket pins the pages too.
#[derive(Debug)]
struct ChargedPages {
    pipe: Mutex<Option<ChargedPipe>>,
    _memory: Arc<Charge>,
}

impl PinnedPages for ChargedPages {
    fn send(&self, socket: BorrowedFd<'_>, length: usize) -> io::Result<usize> {
        let mut slot = self.pipe.lock();
        let Some(open) = &mut *slot else { return Ok(0) };
        let sent = open.pipe.send(socket, length)?;
        open.unsent -= sent;
        if open.unsent == 0 {
            *slot = None;
        }
        Ok(sent)
    }
}

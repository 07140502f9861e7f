//! Limits the number of open segment files over all logs of a process.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use raftsman_env::sync::{Mutex, MutexGuard};

use super::{File, FileSystem, OpenMode, Volume};
use crate::error::{IoContext, StorageError};

/// Eviction prefers a file that it can close without an fsync. It looks for one among this many least recently used
/// files.
const MAX_CANDIDATES: usize = 32;
/// The number of file descriptors held in reserve. They are released when the process reaches its open file limit, so
/// that an operation in progress can finish.
const SPARES: usize = 4;

/// An LRU cache of open segment files, which limits the file descriptors that logs use. Up to `limit` files stay open
/// between uses. Logs share the cache through [`crate::fs::BoundedFs`].
///
/// A file in use is never closed, so the number of open files can temporarily exceed `limit`. A file with unsynced
/// bytes is synced before it is closed, because a failed write-back is reliably reported only to a handle that was open
/// during the write. If that sync fails, the log gets the error with its next write or flush.
///
/// Using an open file takes only that file's lock; opening and closing also take the lock on the shared map of open
/// files.
#[derive(Debug)]
pub struct OpenFiles {
    limit: usize,
    /// A logical clock for the LRU order. It is incremented whenever a file is opened.
    ticks: AtomicU64,
    /// Number of open files with unsynced bytes.
    unsynced: AtomicUsize,
    held: Mutex<OpenSlots>,
    spares: Mutex<Vec<Arc<dyn Volume>>>,
}

#[derive(Debug, Default)]
struct OpenSlots {
    /// The open files in LRU order, keyed by the tick of their last known use and a unique id.
    by_use: BTreeMap<(u64, u64), Arc<FileSlot>>,
    next_id: u64,
}

/// The cache entry for one segment file, which may be open or closed.
#[derive(Debug)]
struct FileSlot {
    /// The registry of open files to notify when this file is closed.
    files: Option<Arc<OpenFiles>>,
    /// The value of [`OpenFiles::ticks`] at the file's last use.
    last_used: AtomicU64,
    /// The value of `last_used` when the slot was last inserted into `OpenSlots::by_use`, or 0 if it never was.
    /// `(held_since, id)` is the slot's key in that map. It changes only while the map is locked.
    held_since: AtomicU64,
    id: AtomicU64,
    /// Whether there are writes that no flush has synced.
    is_unsynced: AtomicBool,
    /// Lock order: take this lock before `OpenFiles::held`.
    state: Mutex<FileState>,
}

#[derive(Debug, Default)]
struct FileState {
    file: Option<Arc<dyn File>>,
    is_writable: bool,
    /// Set if the fsync failed when the file was evicted from the cache. The log's next write or flush gets this error.
    failed: Option<String>,
}

/// A segment's file, opened on demand. [`OpenFiles`] may close it while it is idle, to free its descriptor.
#[derive(Debug, Default)]
pub(crate) struct SegmentFile {
    slot: OnceLock<Arc<FileSlot>>,
}

impl OpenFiles {
    pub fn new(limit: usize) -> OpenFiles {
        OpenFiles {
            limit,
            ticks: AtomicU64::new(0),
            unsynced: AtomicUsize::new(0),
            held: Mutex::default(),
            spares: Mutex::default(),
        }
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn open_count(&self) -> usize {
        self.held().by_use.len()
    }

    /// Returns whether more than half of the allowed open files have unsynced data, so a flush is due. Without a flush,
    /// opening a file would soon require syncing another file in order to close it.
    pub fn wants_flush(&self) -> bool {
        self.unsynced.load(Ordering::Relaxed) > self.limit / 2
    }

    /// Frees a file descriptor by closing a spare handle or an idle file. Returns false if nothing can be closed.
    pub(crate) fn free_one(&self) -> bool {
        let spare = self.spares().pop();
        spare.is_some() || self.close_one()
    }

    /// Closes the least recently used idle file. Returns false if there is none.
    pub(crate) fn close_one(&self) -> bool {
        for count in [MAX_CANDIDATES, usize::MAX] {
            let oldest = self.oldest(count);
            if oldest.iter().any(|slot| slot.close_if_idle(false)) || oldest.iter().any(|slot| slot.close_if_idle(true))
            {
                return true;
            }
        }
        false
    }

    /// Returns whether fewer than `SPARES` file descriptors are held in reserve.
    pub(crate) fn needs_spares(&self) -> bool {
        self.spares().len() < SPARES
    }

    /// Keeps `spare` open only to reserve its file descriptor. `free_one` closes it when a descriptor is needed.
    pub(crate) fn add_spare(&self, spare: Arc<dyn Volume>) {
        self.spares().push(spare);
    }

    /// Returns the least recently used files, oldest first.
    fn oldest(&self, count: usize) -> Vec<Arc<FileSlot>> {
        let mut held = self.held();
        let mut oldest: Vec<((u64, u64), Arc<FileSlot>)> = Vec::new();
        // The LRU order is updated lazily: a file that was used since its insertion is moved to its new position here.
        // `looks` limits the iterations, because other threads may keep using files.
        let mut looks = held.by_use.len().saturating_mul(2);
        while oldest.len() < count && looks > 0 {
            looks -= 1;
            let Some(((since, id), slot)) = held.by_use.pop_first() else { break };
            let used = slot.last_used.load(Ordering::Relaxed);
            if used > since {
                slot.held_since.store(used, Ordering::Relaxed);
                held.by_use.insert((used, id), slot);
            } else {
                oldest.push(((since, id), slot));
            }
        }
        for (key, slot) in &oldest {
            held.by_use.insert(*key, Arc::clone(slot));
        }
        oldest.into_iter().map(|(_, slot)| slot).collect()
    }

    /// Closes idle files until fewer than `limit` files are open, or no idle file is left.
    fn evict_idle_files(&self) {
        while self.open_count() >= self.limit && self.close_one() {}
    }

    /// Registers an opened file. The caller must hold the lock on `slot.state`.
    fn admit(&self, slot: &Arc<FileSlot>) {
        let now = self.ticks.fetch_add(1, Ordering::Relaxed) + 1;
        let mut held = self.held();
        held.next_id += 1;
        let id = held.next_id;
        slot.id.store(id, Ordering::Relaxed);
        slot.last_used.store(now, Ordering::Relaxed);
        slot.held_since.store(now, Ordering::Relaxed);
        held.by_use.insert((now, id), Arc::clone(slot));
    }

    /// Unregisters a closed file. The caller must hold the lock on `slot.state`.
    fn release(&self, slot: &FileSlot) {
        let mut held = self.held();
        held.by_use.remove(&(slot.held_since.load(Ordering::Relaxed), slot.id.load(Ordering::Relaxed)));
    }

    fn held(&self) -> MutexGuard<'_, OpenSlots> {
        self.held.lock()
    }

    fn spares(&self) -> MutexGuard<'_, Vec<Arc<dyn Volume>>> {
        self.spares.lock()
    }
}

impl FileSlot {
    fn new(files: Option<Arc<OpenFiles>>) -> FileSlot {
        FileSlot {
            files,
            last_used: AtomicU64::new(0),
            held_since: AtomicU64::new(0),
            id: AtomicU64::new(0),
            is_unsynced: AtomicBool::new(false),
            state: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, FileState> {
        self.state.lock()
    }

    /// Closes the file to free its descriptor, unless it is in use. Returns whether it was closed. A file with unsynced
    /// bytes is synced first if `sync` is set, and otherwise left open.
    fn close_if_idle(&self, sync: bool) -> bool {
        let Some(mut state) = self.state.try_lock() else { return false };
        let Some(file) = state.file.as_ref().filter(|file| Arc::strong_count(file) == 1) else { return false };
        if self.is_unsynced.load(Ordering::Relaxed) {
            if !sync {
                return false;
            }
            let synced = file.sync_data();
            state.failed = synced.err().map(|error| format!("a sync before it was closed failed: {error}"));
            self.note_unsynced(false);
        }
        self.close(&mut state);
        true
    }

    fn close(&self, state: &mut FileState) {
        if state.file.take().is_some()
            && let Some(files) = &self.files
        {
            files.release(self);
        }
    }

    fn note_unsynced(&self, is_unsynced: bool) {
        // Fast path: skip the atomic swap if the flag already has this value. This cannot race with `close_if_idle`
        // clearing the flag: a caller that sets the flag holds the file handle, so the file is not idle.
        if self.is_unsynced.load(Ordering::Relaxed) == is_unsynced {
            return;
        }
        let was_unsynced = self.is_unsynced.swap(is_unsynced, Ordering::Relaxed);
        if let Some(files) = &self.files {
            match (was_unsynced, is_unsynced) {
                (false, true) => files.unsynced.fetch_add(1, Ordering::Relaxed),
                (true, false) => files.unsynced.fetch_sub(1, Ordering::Relaxed),
                _ => 0,
            };
        }
    }
}

impl SegmentFile {
    /// Returns the file handle, opening the file in `mode` if necessary. The file stays open after the caller drops the
    /// handle, until its descriptor is needed for another file.
    pub(crate) fn get(
        &self,
        fs: &dyn FileSystem,
        path: impl Fn() -> PathBuf,
        mode: OpenMode,
    ) -> Result<Arc<dyn File>, StorageError> {
        if mode == OpenMode::Read && fs.open_files().is_none() && !self.is_open() {
            // Without an `OpenFiles` cache, nothing would close a stored handle later. So return a read-only handle
            // without storing it; it is closed when the caller drops it.
            return open(fs, &path(), mode);
        }
        let slot = self.slot.get_or_init(|| Arc::new(FileSlot::new(fs.open_files().cloned())));
        let mut state = slot.lock();
        if let Some(failed) = &state.failed
            && mode != OpenMode::Read
        {
            return Err(StorageError::new("open", &path(), io::Error::other(failed.clone())));
        }
        if let Some(file) = state.file.as_ref().filter(|_| state.is_writable || mode == OpenMode::Read) {
            if let Some(files) = &slot.files {
                slot.last_used.store(files.ticks.load(Ordering::Relaxed), Ordering::Relaxed);
            }
            return Ok(Arc::clone(file));
        }
        slot.close(&mut state);
        if let Some(files) = &slot.files {
            files.evict_idle_files();
        }
        let file = open(fs, &path(), mode)?;
        state.file = Some(Arc::clone(&file));
        state.is_writable = mode != OpenMode::Read;
        if let Some(files) = &slot.files {
            files.admit(slot);
        }
        Ok(file)
    }

    pub(crate) fn if_open(&self) -> Option<Arc<dyn File>> {
        self.slot.get()?.lock().file.clone()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.slot.get().is_some_and(|slot| slot.lock().file.is_some())
    }

    pub(crate) fn is_unsynced(&self) -> bool {
        self.slot.get().is_some_and(|slot| slot.is_unsynced.load(Ordering::Relaxed))
    }

    /// Marks the file as unsynced. Call this before writing, while holding the handle that `get` returned.
    pub(crate) fn mark_unsynced(&self) {
        if let Some(slot) = self.slot.get() {
            slot.note_unsynced(true);
        }
    }

    /// Call this when everything written to the file is synced.
    pub(crate) fn mark_synced(&self) {
        if let Some(slot) = self.slot.get() {
            slot.note_unsynced(false);
        }
    }

    /// Closes the file, even with unsynced bytes, as soon as it is no longer in use.
    pub(crate) fn close(&mut self) {
        if let Some(slot) = self.slot.take() {
            slot.note_unsynced(false);
            let mut state = slot.lock();
            slot.close(&mut state);
        }
    }
}

fn open(fs: &dyn FileSystem, path: &Path, mode: OpenMode) -> Result<Arc<dyn File>, StorageError> {
    let operation = if mode == OpenMode::Truncate { "create" } else { "open" };
    fs.open(path, mode).context(operation, path)
}

impl Drop for SegmentFile {
    fn drop(&mut self) {
        self.close();
    }
}

//! A log directory's journal, a write-ahead log: one write makes the small appends of all its logs
//! durable.
//!
//! The journal has two files. Flushes write to the active file. Meanwhile, the logs with entries in the inactive file
//! sync their segments, so that the inactive file can be reused. A flush never waits for space in the journal: if a
//! log's entry does not fit, that log fsyncs its segment instead.
//!
//! An entry holds a segment's bytes and their position in the segment. Any operation that replaces those bytes (a
//! truncation, a compaction, a new replica) first calls [`Journal::forget`].

mod deferred;
mod file;
mod format;
mod frames;
mod generation;
mod head;
mod replay;

pub(crate) use deferred::{DEFERRED_NAME, replay_deferred};
pub(crate) use generation::Generation;
pub(crate) use head::{Head, JournalFiles};
pub(crate) use replay::JournalContent;

use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftsman_env::sync::Mutex;
use raftsman_records::Chunks;
use raftsman_types::{Offset, TopicIdPartition};

use self::file::JournalFile;
use self::format::{BLOCK_BYTES, Entry, OVERLAP_MARKER_BYTES, encode_frame, frame_bytes};
use self::frames::{FrameCount, Frames};
use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::FileSystem;
use crate::meta_file::set_journal_mark;

/// The initial size of each journal file. A node that writes little never needs more.
const FIRST_FILE_BYTES: u64 = 1 << 20;
/// The minimum size of a journal file. If the file were smaller, a single flush could fill it.
const MIN_FILE_BYTES: u64 = 32 << 10;
/// The factor by which the files grow when the active file is nearly full.
const GROWTH: u64 = 8;
/// A journal file is created or grown only if the free disk space is at least this multiple of its size.
const FREE_SPACE_FACTOR: u64 = 16;

/// A write-ahead log shared by all logs of a log directory; see the module documentation. Its mutexes must be locked in
/// this order: `other`, `active`, `queue`.
#[derive(Debug)]
pub struct Journal {
    fs: Arc<dyn FileSystem>,
    directory: PathBuf,
    exists: AtomicBool,
    other: Mutex<Option<OtherFile>>,
    /// Held while a frame is added, and to keep frames from being added.
    active: Mutex<Option<JournalFile>>,
    frames: Frames,
    /// The entries waiting to be written. This lock is never held during I/O, so threads can queue entries even while
    /// the disk is stalled.
    queue: Mutex<Queue>,
}

/// The inactive journal file.
#[derive(Debug)]
struct OtherFile {
    file: JournalFile,
    /// Whether the file can be reused. It is false while any log may still need the file's entries.
    is_free: bool,
    wanted_bytes: u64,
}

/// Maps each partition with entries in a journal file to the lowest segment base offset of those entries.
/// Each flush of a log looks it up, and a tree would cost several cache misses.
type Partitions = HashMap<TopicIdPartition, Offset>;

#[derive(Debug, Default)]
struct Queue {
    entries: Vec<Entry>,
    /// The encoded size of `entries`.
    bytes: usize,
    /// The position of the next frame in the active file.
    position: u64,
    capacity: u64,
    has_rejected: bool,
    /// The partitions with entries in the active file, including entries that are not written yet.
    current: Partitions,
    previous: Partitions,
}

/// A commit that has begun. It has no frame yet if an earlier write has to be repeated first.
#[derive(Debug)]
#[must_use]
pub struct PendingCommit(Option<FrameCount>);

/// Proof that all entries queued before a commit began are durable.
#[derive(Debug)]
pub struct JournalCommit(());

impl Journal {
    /// Returns whether a directory has any file of a journal.
    pub(crate) fn exists_in(fs: &dyn FileSystem, directory: &Path) -> Result<bool, StorageError> {
        Ok(!Generation::list(fs, directory)?.is_empty() || !Head::list(fs, directory)?.is_empty())
    }

    /// Creates a journal that has no files, and rejects all entries, until the first [`Journal::turn`].
    pub(crate) fn new(fs: Arc<dyn FileSystem>, directory: PathBuf) -> Journal {
        Journal {
            fs,
            directory,
            exists: AtomicBool::new(false),
            other: Mutex::default(),
            active: Mutex::default(),
            frames: Frames::default(),
            queue: Mutex::default(),
        }
    }

    pub(crate) fn exists(&self) -> bool {
        self.exists.load(Ordering::Relaxed)
    }

    /// Queues a segment's bytes for the next commit. Returns false if the active file is full.
    pub(crate) fn add(&self, at: TopicIdPartition, base_offset: Offset, position: u64, chunks: Chunks) -> bool {
        let entry = Entry::Write { at, base_offset, position, chunks };
        let mut queue = self.queue.lock();
        let end = queue.position + frame_bytes(OVERLAP_MARKER_BYTES + queue.bytes + entry.encoded_bytes()) as u64;
        // The last sixteenth of the file is reserved for `Entry::Forget`. `Journal::forget` therefore needs no new disk
        // space, and works even when the disk is full.
        let fits = end + BLOCK_BYTES as u64 <= queue.capacity - queue.capacity / 16;
        if fits {
            queue.push(entry);
        }
        queue.has_rejected |= !fits;
        fits
    }

    /// Makes all queued entries durable.
    ///
    /// # Errors
    /// An I/O error. Unless the error is transient, all later commits fail with the same error.
    pub fn commit(&self) -> Result<JournalCommit, LogError> {
        self.finish_commit(self.begin_commit())
    }

    /// Begins a commit of the entries that are queued now. Any number of commits can be pending, and their writes
    /// overlap if different threads finish them.
    pub fn begin_commit(&self) -> PendingCommit {
        // `finish_commit` tries again, and reports the error.
        PendingCommit(self.add_frame().ok())
    }

    /// Returns once this commit and all that began before it are durable.
    ///
    /// # Errors
    /// As for [`Journal::commit`].
    pub fn finish_commit(&self, commit: PendingCommit) -> Result<JournalCommit, LogError> {
        self.make_durable(commit)?;
        Ok(JournalCommit(()))
    }

    fn make_durable(&self, commit: PendingCommit) -> Result<(), StorageError> {
        let count = match commit.0 {
            Some(count) => count,
            None => self.drain_frames().and_then(|()| self.add_frame())?,
        };
        self.frames.make_durable(&*self.fs, count)
    }

    fn drain_frames(&self) -> Result<(), StorageError> {
        self.frames.make_durable(&*self.fs, self.frames.count())
    }

    /// Encodes the queued entries, if there are any, as the next frame.
    fn add_frame(&self) -> Result<FrameCount, StorageError> {
        let mut active = self.active.lock();
        loop {
            let first_pending = self.frames.first_pending_position()?;
            let mut queue = self.queue.lock();
            let Some(file) = active.as_mut().filter(|_| !queue.entries.is_empty()) else { break };
            let position = queue.position;
            let length = frame_bytes(first_pending.map_or(0, |_| OVERLAP_MARKER_BYTES) + queue.bytes);
            // The last block must stay unused. Only `Entry::Forget` can get this far.
            let needed = position + (length + BLOCK_BYTES) as u64;
            if needed > file.capacity {
                drop(queue);
                self.grow(file, needed)?;
                continue;
            }
            let next = Vec::with_capacity(queue.entries.len() + 1);
            let mut entries = std::mem::replace(&mut queue.entries, next);
            queue.bytes = 0;
            queue.position += length as u64;
            drop(queue);
            entries.splice(..0, first_pending.map(Entry::overlap_marker));
            self.frames.add(position, length, |frame| {
                encode_frame(file.generation.salt, &entries, frame);
                file.note_frame(frame, position);
            });
            break;
        }
        Ok(self.frames.count())
    }

    fn grow(&self, active: &mut JournalFile, capacity: u64) -> Result<(), StorageError> {
        // Growing syncs the file through a handle that the frames use too.
        self.drain_frames()?;
        active.grow(capacity).inspect_err(|error| {
            if !error.is_transient() {
                self.frames.fail(error.clone());
            }
        })
    }

    /// Returns whether the journal may have entries for the partition's segments with a base offset less than `below`.
    pub(crate) fn has(&self, at: TopicIdPartition, below: Offset) -> bool {
        let queue = self.queue.lock();
        [&queue.current, &queue.previous].iter().any(|file| file.get(&at).is_some_and(|lowest| *lowest < below))
    }

    /// Durably cancels the journal's entries for the partition's segments whose base offset is less than `below`.
    /// Otherwise recovery could replay these entries over newer data. Writes nothing if there are no such entries. The
    /// caller must not add entries for the partition concurrently.
    ///
    /// # Errors
    /// As for [`Journal::commit`].
    pub fn forget(&self, at: TopicIdPartition, below: Offset) -> Result<(), StorageError> {
        if !self.has(at, below) {
            return Ok(());
        }
        self.queue.lock().push(Entry::Forget { at, below });
        self.make_durable(self.begin_commit())?;
        let queue = &mut *self.queue.lock();
        for lowest in [&mut queue.current, &mut queue.previous].into_iter().filter_map(|file| file.get_mut(&at)) {
            *lowest = below.max(*lowest);
        }
        Ok(())
    }

    /// Returns whether the active file is full or nearly full. If so, call [`Journal::turn`] soon to switch files.
    pub fn is_crowded(&self) -> bool {
        self.queue.lock().is_crowded()
    }

    /// Returns the used fraction of the active file.
    pub fn fill(&self) -> f64 {
        let queue = self.queue.lock();
        queue.position as f64 / queue.capacity.max(1) as f64
    }

    /// Returns how many logs have entries in the active file.
    pub fn active_logs(&self) -> usize {
        self.queue.lock().current.len()
    }

    /// Returns whether the journal has entries that a log may still need after a crash.
    pub fn has_entries(&self) -> bool {
        let queue = self.queue.lock();
        !queue.current.is_empty() || !queue.previous.is_empty()
    }

    /// Swaps the active and the inactive journal file, if the inactive file is free for reuse. Returns the partitions
    /// with entries in the now inactive file. The caller must sync their segments and then call [`Journal::release`].
    ///
    /// The first call creates both files, if there is enough disk space. Their total size grows up to `max_bytes`.
    ///
    /// # Errors
    /// An I/O error. After a transient error, retry the call later.
    pub fn turn(&self, max_bytes: u64) -> Result<Vec<TopicIdPartition>, LogError> {
        let max_file_bytes = (max_bytes / 2).max(MIN_FILE_BYTES).next_multiple_of(BLOCK_BYTES as u64);
        let mut other = self.other.lock();
        let Some(other) = other.as_mut() else {
            self.queue.lock().has_rejected = false;
            *other = Some(self.create(FIRST_FILE_BYTES.min(max_file_bytes))?);
            return Ok(Vec::new());
        };
        if other.is_free {
            let mut active = self.active.lock();
            self.drain_frames()?;
            if self.queue.lock().is_crowded() {
                other.wanted_bytes = other.file.capacity.saturating_mul(GROWTH).min(max_file_bytes);
            }
            let Some(full) = active.take() else { return Ok(Vec::new()) };
            self.write_to(&mut active, std::mem::replace(&mut other.file, full));
            other.is_free = false;
        }
        let mut partitions = Vec::from_iter(self.queue.lock().previous.keys().copied());
        partitions.sort_unstable();
        Ok(partitions)
    }

    fn write_to(&self, active: &mut Option<JournalFile>, file: JournalFile) {
        self.frames.switch_to(&file.path, Arc::clone(&file.file));
        let queue = &mut *self.queue.lock();
        queue.previous = std::mem::take(&mut queue.current);
        queue.entries.iter().for_each(|entry| note(&mut queue.current, entry));
        queue.position = 0;
        queue.capacity = file.capacity;
        queue.has_rejected = false;
        *active = Some(file);
    }

    fn create(&self, bytes: u64) -> Result<OtherFile, StorageError> {
        let fs = &*self.fs;
        let directory = &self.directory;
        if !self.has_space_for(2 * bytes)? {
            return Err(StorageError::new("create a journal in", directory, ErrorKind::StorageFull.into()));
        }
        // Remove the empty journal that a failed earlier call may have left.
        self.remove_files()?;
        let create = |number| -> Result<JournalFile, StorageError> {
            let mut file = JournalFile::create(fs, directory, Generation::new(number))?;
            file.grow(bytes)?;
            Ok(file)
        };
        let first = create(0)?;
        let second = create(1)?;
        Head::Open(second.generation).replace(fs, directory, &[])?;
        set_journal_mark(fs, directory, true)?;
        self.write_to(&mut self.active.lock(), first);
        self.exists.store(true, Ordering::Relaxed);
        Ok(OtherFile { file: second, is_free: true, wanted_bytes: bytes })
    }

    fn has_space_for(&self, bytes: u64) -> Result<bool, StorageError> {
        let space = self.fs.space(&self.directory).context("measure", &self.directory)?;
        Ok(bytes <= space.free / FREE_SPACE_FACTOR)
    }

    /// Discards the entries of the inactive journal file, so that it can be reused. Call this after flushing the logs
    /// that [`Journal::turn`] returned.
    ///
    /// # Errors
    /// An I/O error. After a transient error, start again with `turn`.
    pub fn release(&self) -> Result<(), LogError> {
        let mut other = self.other.lock();
        let Some(other) = other.as_mut().filter(|other| !other.is_free) else { return Ok(()) };
        let Some(active) = self.active.lock().as_ref().map(|file| file.generation) else { return Ok(()) };
        other.file.reuse(&*self.fs, &self.directory, active)?;
        self.queue.lock().previous.clear();
        other.is_free = true;
        if other.file.capacity < other.wanted_bytes && self.has_space_for(other.wanted_bytes)? {
            other.file.grow(other.wanted_bytes)?;
        }
        Ok(())
    }

    /// Removes the journal files and the `+journal` mark in `meta.properties`. The mark stops Kafka and older Raftsman
    /// releases from opening the directory. All logs must have synced their segments before this call.
    ///
    /// # Errors
    /// An I/O error.
    pub fn remove(&self) -> Result<(), LogError> {
        let mut other = self.other.lock();
        let mut active = self.active.lock();
        *other = None;
        *active = None;
        self.frames.close(None);
        *self.queue.lock() = Queue::default();
        self.exists.store(false, Ordering::Relaxed);
        Ok(self.remove_files()?)
    }

    /// Closes the files without changing them. Every later commit fails with `error`.
    pub(crate) fn abandon(&self, error: StorageError) {
        *self.other.lock() = None;
        let mut active = self.active.lock();
        *active = None;
        self.frames.close(Some(error));
        *self.queue.lock() = Queue::default();
    }

    fn remove_files(&self) -> Result<(), StorageError> {
        let fs = &*self.fs;
        let directory = &self.directory;
        let heads = Head::list(fs, directory)?;
        if heads.is_empty() && Generation::list(fs, directory)?.is_empty() {
            return set_journal_mark(fs, directory, false);
        }
        // The mark is removed after the files, because that needs disk space. Meanwhile the head explains their absence.
        Head::Closed.replace(fs, directory, &heads)?;
        file::remove_all(fs, directory)?;
        set_journal_mark(fs, directory, false)?;
        remove_if_exists(fs, &Head::Closed.path(directory))
    }
}

impl Queue {
    fn push(&mut self, entry: Entry) {
        self.bytes += entry.encoded_bytes();
        note(&mut self.current, &entry);
        self.entries.push(entry);
    }

    fn is_crowded(&self) -> bool {
        self.has_rejected || self.position > self.capacity / 4 * 3
    }
}

fn note(partitions: &mut Partitions, entry: &Entry) {
    if let Entry::Write { at, base_offset, .. } = *entry {
        let lowest = partitions.entry(at).or_insert(base_offset);
        *lowest = base_offset.min(*lowest);
    }
}

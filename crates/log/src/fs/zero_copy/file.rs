use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use raftsman_env::sync::RwLock;
use raftsman_types::Offset;

use super::{MIN_PINNED_BYTES, PinnedBatches, Watch, ZeroCopy};
use crate::fs::File;
use crate::fs::real::RealFile;

/// A file starts tracking verified batches only once this many bytes are written or verified in one call. The threshold
/// avoids the cost of an inotify watch, which tracking needs, for logs with little traffic.
const MIN_WATCHED_BYTES: usize = 8 << 10;
/// The largest page or file system block. A disk read starts at most this far before the requested position.
const MAX_BLOCK_BYTES: u64 = 64 << 10;
/// How far the kernel's readahead can reach beyond a read, in windows. A window is the device's readahead size or the
/// read's length, whichever is larger. The three windows are: one that Linux skips if it is already cached, one that it
/// loads, and one for rounding up to a whole folio (a group of pages).
const MAX_READAHEAD_WINDOWS: u64 = 3;

/// A segment file that tracks which batches in the page cache are verified, meaning that this process has written them
/// or checked their CRCs. Only verified batches can be served by zero-copy reads.
#[derive(Debug)]
pub struct ZeroCopyFile {
    inner: RealFile,
    shared: Arc<ZeroCopy>,
    /// The file's inotify watch and verified batches, created on first use. Holds `None` if the file cannot be watched.
    watch: OnceLock<Option<Watch>>,
    /// Keeps `pin` from running at the same time as a read or a write. A read might load unverified pages, and a write
    /// might hang while holding an inode lock that `pin` needs. Reads and writes take this lock in shared mode. `pin`
    /// takes it exclusively, and gives up instead of waiting.
    access: RwLock<()>,
}

impl ZeroCopyFile {
    pub(in crate::fs) fn new(inner: RealFile, shared: Arc<ZeroCopy>) -> ZeroCopyFile {
        ZeroCopyFile { inner, shared, watch: OnceLock::new(), access: RwLock::default() }
    }

    /// Records that the batches in `pieces`, which are stored at `position`, are valid and may be served by zero-copy
    /// reads.
    pub(crate) fn mark_verified(&self, mut position: u64, pieces: &[Bytes]) {
        if pieces.iter().map(Bytes::len).sum::<usize>() >= MIN_WATCHED_BYTES {
            self.watch.get_or_init(|| {
                let watch = self.shared.tracker(self.inner.platform)?.watch(&self.inner.file);
                watch.inspect_err(|error| tracing::debug!("a segment file gets no zero-copy reads: {error}")).ok()
            });
        }
        let Some(watch) = self.watch() else { return };
        let now = watch.tracker.now();
        let mut state = watch.state.lock();
        for piece in pieces {
            state.spans.add(position, piece, now);
            position += piece.len() as u64;
        }
    }

    /// Returns whether the file has enough verified batches for a zero-copy read, so that it is worth keeping open.
    pub(crate) fn has_verified_batches(&self) -> bool {
        self.watch().is_some_and(|watch| {
            watch.tracker.refresh();
            watch.state.lock().spans.has_at_least(MIN_PINNED_BYTES)
        })
    }

    /// Pins the consecutive verified batches at the start of the byte range `range`. No pinned batch extends beyond
    /// `range` or the offset `upto`. If the result is `None`, the caller falls back to a copying read, which also
    /// reports any error.
    pub(crate) fn pin(&self, range: Range<u64>, upto: Offset, file_bytes: u64) -> Option<PinnedBatches> {
        let watch = self.watch()?;
        let _access = self.access.try_write()?;
        let verified_end = || {
            let state = watch.state.lock();
            state.spans.end_within(range.clone(), upto).filter(|_| state.other_handles == 0)
        };
        watch.tracker.refresh();
        let (end, next_offset) = verified_end().filter(|(end, _)| end - range.start >= MIN_PINNED_BYTES as u64)?;
        let length = (end - range.start) as usize;
        let pinned = self.detect_disk_reads(range.start, length, || {
            watch.tracker.pin(&self.inner.file, range.start..end, file_bytes)
        });
        let parts =
            pinned.inspect_err(|error| tracing::debug!("copying batches that cannot be pinned: {error}")).ok()??;
        // Check again that the range is verified. Between the first check and the pinning, a page may have been evicted
        // and reloaded from disk, and reloaded bytes have not had their CRC checked.
        watch.tracker.refresh();
        (verified_end()?.0 >= end).then_some(PinnedBatches { parts, next_offset })
    }

    fn watch(&self) -> Option<&Watch> {
        self.watch.get()?.as_ref()
    }

    fn access_at<T>(&self, position: u64, length: usize, call: impl FnOnce() -> T) -> T {
        let _access = self.access.read();
        self.detect_disk_reads(position, length, call)
    }

    /// Runs `call`, which reads `length` bytes at `position`. If `call` reads from the disk, all batches that the read
    /// or its readahead may have loaded stop counting as verified.
    fn detect_disk_reads<T>(&self, position: u64, length: usize, call: impl FnOnce() -> T) -> T {
        let Some(watch) = self.watch() else { return call() };
        let before = watch.tracker.cache.blocks_read();
        let outcome = call();
        if before.is_none() || watch.tracker.cache.blocks_read() != before {
            let window = watch.readahead_bytes.max(length as u64).max(MAX_BLOCK_BYTES);
            let end = window.saturating_mul(MAX_READAHEAD_WINDOWS).saturating_add(position + length as u64);
            self.forget(position..end);
        }
        outcome
    }

    fn forget(&self, range: Range<u64>) {
        if let Some(watch) = self.watch() {
            watch.state.lock().spans.remove(range.start - range.start % MAX_BLOCK_BYTES..range.end);
        }
    }
}

impl File for ZeroCopyFile {
    fn zero_copy(&self) -> Option<&ZeroCopyFile> {
        Some(self)
    }

    fn detach_page(&self, position: u64) -> io::Result<()> {
        let Some(tracker) = self.shared.tracker(self.inner.platform) else { return Ok(()) };
        self.access_at(position, 0, || tracker.cache.detach_page(&self.inner.file, position))
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.access_at(offset, buffer.len(), || self.inner.read_at(buffer, offset))
    }

    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.access_at(offset, buffer.len(), || self.inner.read_at_without_waiting(buffer, offset))
    }

    fn load(&self, offset: u64, length: usize) -> io::Result<()> {
        self.access_at(offset, length, || self.inner.load(offset, length))
    }

    fn bypass_cache(&self) -> bool {
        self.inner.bypass_cache()
    }

    fn cache_writes(&self, caches: bool) {
        self.inner.cache_writes(caches);
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.forget(offset..u64::MAX);
        self.access_at(offset, 0, || self.inner.write_all_at(bytes, offset))
    }

    /// Writes `pieces`. If this file keeps its writes in the page cache, also marks the batches as verified. They need
    /// no further check: only a leader keeps its writes cached, and a leader validates batches before it appends them.
    fn write_pieces_at(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        self.access_at(offset, 0, || self.inner.write_pieces_at(pieces, offset))?;
        if self.inner.caches_writes.load(Ordering::Relaxed) {
            self.mark_verified(offset, pieces);
        }
        Ok(())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.forget(length..u64::MAX);
        self.access_at(length, 0, || self.inner.set_length(length))
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.inner.preallocate(length)
    }

    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn begin_write_back(&self) {
        self.inner.begin_write_back();
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }
}

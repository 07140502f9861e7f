//! Deferred writes: batches that are appended to the log but not yet written to the segment file. A flush writes
//! several batches together, on a thread that may block. Deferring does not weaken durability, because even a written
//! batch is durable only after a flush.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_types::Offset;

use crate::cold_read::FileReader;
use crate::error::is_out_of_space;
use crate::fs::{File, ZeroCopyFile, write_pieces_or_truncate};
use crate::tail_cache::CacheBudget;

/// The deferred writes at the end of a segment.
#[derive(Debug)]
pub(crate) struct PendingWrites {
    /// The file position of the first deferred append.
    start: u64,
    pieces: VecDeque<DeferredAppend>,
    bytes: u64,
    /// The end position of the last requested early write, which is a write ahead of the flush. See `request_write`.
    requested: u64,
    write_state: Arc<SharedWriteState>,
    budget: Option<Arc<CacheBudget>>,
}

#[derive(Debug, Clone)]
struct DeferredAppend {
    base_offset: Offset,
    bytes: Bytes,
}

/// The write progress that the log shares with its running flushes. `state` must be locked for every write to
/// the file beyond `PendingWrites::start`.
#[derive(Debug)]
struct SharedWriteState {
    state: Mutex<WriteState>,
}

#[derive(Debug)]
struct WriteState {
    /// The file is written up to this position.
    written: u64,
    /// Set when the log itself has written or discarded all deferred appends. Once it is set, flushes must not write.
    closed: bool,
    /// The error of a failed write, which keeps other threads from retrying the write. A full disk is not recorded
    /// here, so that the write can be retried.
    failure: Option<String>,
}

impl SharedWriteState {
    fn lock(&self) -> MutexGuard<'_, WriteState> {
        self.state.lock()
    }
}

/// The deferred appends that one flush has to write.
#[derive(Debug)]
pub(crate) struct DueWrites {
    start: u64,
    pieces: Vec<Bytes>,
    write_state: Arc<SharedWriteState>,
}

impl DueWrites {
    pub(crate) fn bytes(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    /// Writes the deferred appends that are not in the file yet. Does nothing if the log has already written
    /// or discarded them.
    pub(crate) fn write(&self, file: &dyn File) -> io::Result<()> {
        let mut write_state = self.write_state.lock();
        if write_state.closed {
            return Ok(());
        }
        write_from(&self.pieces, self.start, &mut write_state, file)
    }
}

fn write_from(pieces: &[Bytes], start: u64, write_state: &mut WriteState, file: &dyn File) -> io::Result<()> {
    if let Some(failure) = &write_state.failure {
        return Err(io::Error::other(failure.clone()));
    }
    let end = start + pieces.iter().map(|piece| piece.len() as u64).sum::<u64>();
    if end > write_state.written {
        let rest = cut_front(pieces, write_state.written.saturating_sub(start));
        write_pieces_or_truncate(file, &rest, write_state.written)
            .inspect_err(|error| write_state.failure = (!is_out_of_space(error)).then(|| error.to_string()))?;
        write_state.written = end;
    }
    Ok(())
}

/// Returns the pieces without their first `bytes` bytes.
fn cut_front(pieces: &[Bytes], mut bytes: u64) -> Vec<Bytes> {
    let mut rest = Vec::with_capacity(pieces.len());
    for piece in pieces {
        let skipped = bytes.min(piece.len() as u64);
        bytes -= skipped;
        if skipped < piece.len() as u64 {
            rest.push(piece.slice(skipped as usize..));
        }
    }
    rest
}

impl PendingWrites {
    /// Creates an empty queue of deferred writes for a file of length `start`.
    pub(crate) fn new(start: u64, budget: Option<Arc<CacheBudget>>) -> PendingWrites {
        let state = Mutex::new(WriteState { written: start, closed: false, failure: None });
        PendingWrites {
            start,
            pieces: VecDeque::new(),
            bytes: 0,
            requested: start,
            write_state: Arc::new(SharedWriteState { state }),
            budget,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.pieces.len()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the base offset of the oldest deferred append.
    pub(crate) fn first_offset(&self) -> Option<Offset> {
        self.pieces.front().map(|piece| piece.base_offset)
    }

    /// Adds a deferred append. Returns false if the memory budget does not allow it.
    pub(crate) fn push(&mut self, base_offset: Offset, bytes: &Bytes) -> bool {
        let granted = self.budget.as_ref().is_none_or(|budget| budget.try_charge(bytes.len()));
        if granted {
            self.bytes += bytes.len() as u64;
            self.pieces.push_back(DeferredAppend { base_offset, bytes: bytes.clone() });
        }
        granted
    }

    /// Returns whether enough deferred appends have accumulated to write them now, ahead of the next flush. That is the
    /// case if they end more than `bytes` past both `from` and the end of the last requested write (`self.requested`).
    /// If so, records their end as requested.
    pub(crate) fn request_write(&mut self, from: u64, bytes: u64) -> bool {
        let end = self.start + self.bytes;
        let is_due = end > self.requested.max(from) + bytes;
        if is_due {
            self.requested = end;
        }
        is_due
    }

    /// Returns the deferred appends that a flush starting now has to write.
    pub(crate) fn due(&self) -> DueWrites {
        DueWrites { start: self.start, pieces: self.all(), write_state: Arc::clone(&self.write_state) }
    }

    /// Records that a flush has written everything below `upto`.
    pub(crate) fn written(&mut self, upto: u64) {
        while let Some(first) = self.pieces.front()
            && self.start + first.bytes.len() as u64 <= upto
        {
            let length = first.bytes.len();
            self.start += length as u64;
            self.bytes -= length as u64;
            self.release(length);
            self.pieces.pop_front();
        }
    }

    /// Writes the deferred bytes below the file position `upto`, and truncates the file there if `cut` is set. Flushes
    /// that are already running will not write afterwards. After success the caller must drop `self`, which discards
    /// the deferred bytes from `upto` on.
    pub(crate) fn write_deferred(&self, file: &dyn File, upto: u64, cut: bool) -> io::Result<()> {
        let mut write_state = self.write_state.lock();
        let mut pieces = self.all();
        let mut space = upto.saturating_sub(self.start);
        for piece in &mut pieces {
            let kept = space.min(piece.len() as u64);
            space -= kept;
            piece.truncate(kept as usize);
        }
        write_from(&pieces, self.start, &mut write_state, file)?;
        if cut {
            file.set_length(upto)?;
        }
        write_state.closed = true;
        Ok(())
    }

    /// Waits for a write in progress, and keeps flushes from writing until the returned guard is dropped.
    pub(super) fn pause(&self) -> impl Sized {
        self.write_state.lock()
    }

    fn all(&self) -> Vec<Bytes> {
        self.pieces.iter().map(|piece| piece.bytes.clone()).collect()
    }

    fn release(&self, bytes: usize) {
        if let Some(budget) = &self.budget {
            budget.release(bytes);
        }
    }
}

impl Drop for PendingWrites {
    fn drop(&mut self) {
        self.release(self.bytes as usize);
    }
}

/// A read-only view of a file with its deferred writes.
#[derive(Debug)]
pub(crate) struct SegmentReader<'a> {
    file: FileReader,
    start: u64,
    pieces: Cow<'a, VecDeque<DeferredAppend>>,
}

impl<'a> SegmentReader<'a> {
    pub(super) fn new(file: FileReader, pending: Option<&'a PendingWrites>) -> SegmentReader<'a> {
        let (start, pieces) =
            pending.map(|pending| (pending.start, Cow::Borrowed(&pending.pieces))).unwrap_or_default();
        SegmentReader { file, start, pieces }
    }

    pub(super) fn into_owned(self) -> SegmentReader<'static> {
        SegmentReader { file: self.file, start: self.start, pieces: Cow::Owned(self.pieces.into_owned()) }
    }
}

impl File for SegmentReader<'_> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if self.pieces.is_empty() {
            return self.file.read_at(buffer, offset);
        }
        if let Some(before) = self.start.checked_sub(offset).filter(|before| *before > 0) {
            // Read the file only up to `start`, where the appends buffered in memory begin. A running flush may still
            // be writing those appends to the file, so they are read from memory.
            let length = buffer.len().min(before as usize);
            return self.file.read_at(&mut buffer[..length], offset);
        }
        let mut read = 0;
        let mut skip = (offset - self.start) as usize;
        for DeferredAppend { bytes, .. } in &*self.pieces {
            let piece = &bytes[skip.min(bytes.len())..];
            skip = skip.saturating_sub(bytes.len());
            let length = piece.len().min(buffer.len() - read);
            buffer[read..read + length].copy_from_slice(&piece[..length]);
            read += length;
            if read == buffer.len() {
                break;
            }
        }
        Ok(read)
    }

    fn zero_copy(&self) -> Option<&ZeroCopyFile> {
        self.file.zero_copy()
    }

    fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }

    fn set_length(&self, _length: u64) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }

    fn preallocate(&self, _length: u64) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }

    fn length(&self) -> io::Result<u64> {
        if self.pieces.is_empty() {
            return self.file.length();
        }
        Ok(self.start + self.pieces.iter().map(|piece| piece.bytes.len() as u64).sum::<u64>())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }
}

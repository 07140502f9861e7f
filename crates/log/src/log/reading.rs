use std::ops::Range;

use bytes::Bytes;
use raftsman_records::{BATCH_HEADER_BYTES, BatchError, BatchHeader, Chunks, PinnedBytes};
use raftsman_types::Offset;

use super::Log;
use super::stored_batches::StoredBatches;
use crate::cold_read::ColdRead;
use crate::error::{ReadError, StorageError};
use crate::fs::{File, read_full_at};
use crate::read_buffer::READ_BUFFERS;
use crate::segment::{FoundBatch, Segment};
use crate::storage::LogStorage;

/// How a read returns its batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transfer {
    /// All batches are in the process's memory.
    Copy,
    /// The first batches may be returned as references to the page cache ([`ReadData::pinned`]), which can only be sent
    /// to a socket.
    ZeroCopy,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadData {
    /// The first batches of a zero-copy read, as references to the page cache. They precede `chunks`, and each has at
    /// least one record. Empty unless the read allows zero-copy.
    pub pinned: Vec<PinnedBytes>,
    /// The batches in order; each chunk has only whole batches. The first batch may begin before
    /// the requested offset.
    pub chunks: Chunks,
    /// The offset after the last returned batch, where the next read continues. If nothing was read, this is the
    /// requested offset.
    pub next_offset: Offset,
    /// The size of the first batch, if nothing was read because that batch exceeds the limit.
    pub oversized_bytes: Option<usize>,
}

impl ReadData {
    #[inline]
    pub fn len(&self) -> usize {
        PinnedBytes::total_length(&self.pinned) + self.chunks.iter().map(Bytes::len).sum::<usize>()
    }

    pub fn is_empty(&self) -> bool {
        self.pinned.is_empty() && self.chunks.is_empty()
    }
}

struct ReadState {
    data: ReadData,
    remaining_bytes: usize,
    upto: Offset,
    at_least_one: bool,
    /// Whether there is nothing to read within the requested offset and size limits.
    is_over: bool,
    transfer: Transfer,
}

impl ReadState {
    /// Returns the total size of the leading whole batches in `bytes` that fit the read's limits, and whether the read
    /// is complete.
    fn take(&mut self, bytes: &[u8]) -> (usize, bool) {
        let mut taken = 0;
        while let Ok(header) = BatchHeader::parse(&bytes[taken..]) {
            let size = header.size_in_bytes();
            if taken + size > bytes.len() {
                break;
            }
            if header.next_offset() > self.upto {
                return (taken, true);
            }
            let is_first = self.data.is_empty() && taken == 0;
            if size > self.remaining_bytes && !(is_first && self.at_least_one) {
                self.data.oversized_bytes = is_first.then_some(size);
                return (taken, true);
            }
            self.remaining_bytes = self.remaining_bytes.saturating_sub(size);
            taken += size;
            self.data.next_offset = header.next_offset();
        }
        (taken, self.remaining_bytes == 0)
    }

    /// Adds as many batches from `position` on as possible to `data.pinned` (zero-copy), and returns the file position
    /// after them.
    fn pin(&mut self, segment: &Segment, file: &dyn File, mut position: u64) -> u64 {
        while self.transfer == Transfer::ZeroCopy
            && self.data.chunks.is_empty()
            && let Some(pinned) = segment.pin(file, position, self.remaining_bytes, self.upto)
        {
            let length = PinnedBytes::total_length(&pinned.parts);
            position += length as u64;
            segment.move_cursor(self.data.next_offset, pinned.next_offset, position);
            self.remaining_bytes -= length;
            self.data.next_offset = pinned.next_offset;
            self.data.pinned.extend(pinned.parts);
        }
        position
    }

    /// Marks the batches that this read has checked as verified, so that later reads can serve them with zero-copy.
    fn mark_verified(&self, segment: &Segment, file: &dyn File, position: u64, batches: &Bytes) {
        if self.transfer == Transfer::ZeroCopy {
            segment.mark_verified(file, position, batches);
        }
    }

    fn push(&mut self, bytes: Bytes) {
        if !bytes.is_empty() {
            self.data.chunks.push(bytes);
        }
    }
}

impl Log {
    /// Reads whole batches, starting with the one that contains `from`: at most `max_bytes`, and none that
    /// reaches beyond `upto`. With `at_least_one` the first batch is returned even if it exceeds `max_bytes`.
    /// Recent appends come from memory. Batches from disk are checked, so that corrupt data is never returned.
    ///
    /// # Errors
    /// `OutOfRange` if `from` is below the log start offset or above the log end offset, `Corrupt` if the batch at
    /// `from` is corrupt, or an I/O error. If a later batch is corrupt, the valid batches before it are returned.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        at_least_one: bool,
    ) -> Result<ReadData, ReadError> {
        self.check_online()?;
        let mut reading = self.begin_read(from, max_bytes, upto, at_least_one)?;
        if !reading.is_over && !self.read_cached(from, &mut reading) {
            self.read_segments(&self.storage, from, &mut reading)?;
        }
        Ok(reading.data)
    }

    /// A non-blocking [`Log::read`]. On a page cache miss it returns no batches, only a [`ColdRead`] for the missing
    /// range. Load that range on another thread, without the log's lock, and then retry.
    ///
    /// # Errors
    /// As for [`Log::read`].
    pub fn read_without_waiting(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        at_least_one: bool,
    ) -> Result<Result<ReadData, ColdRead>, ReadError> {
        self.read_for_transfer(from, max_bytes, upto, at_least_one, Transfer::Copy)
    }

    /// Like [`Log::read_without_waiting`], with a choice of how the batches are returned.
    ///
    /// # Errors
    /// As for [`Log::read`].
    pub fn read_for_transfer(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        at_least_one: bool,
        transfer: Transfer,
    ) -> Result<Result<ReadData, ColdRead>, ReadError> {
        self.check_online()?;
        let mut reading = ReadState { transfer, ..self.begin_read(from, max_bytes, upto, at_least_one)? };
        if reading.is_over || self.read_cached(from, &mut reading) {
            return Ok(Ok(reading.data));
        }
        self.storage.without_waiting(|storage| self.read_segments(storage, from, &mut reading).map(|()| reading.data))
    }

    fn begin_read(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        at_least_one: bool,
    ) -> Result<ReadState, ReadError> {
        let (start, end) = (self.log_start_offset, self.log_end_offset);
        if from < start || from > end {
            return Err(ReadError::OutOfRange { offset: from, start, end });
        }
        let data = ReadData { next_offset: from, ..ReadData::default() };
        let upto = upto.min(end);
        let is_over = from >= upto || (max_bytes == 0 && !at_least_one);
        Ok(ReadState { data, remaining_bytes: max_bytes, upto, at_least_one, is_over, transfer: Transfer::Copy })
    }

    /// Reads from the tail cache. Returns false if `from` is not cached or not in the active segment. Older segments
    /// are always read from their files, so that corruption is noticed early instead of after a restart.
    fn read_cached(&self, from: Offset, reading: &mut ReadState) -> bool {
        if self.segments.last().is_some_and(|active| from < active.base_offset) {
            return false;
        }
        let Some(appends) = self.tail.appends_from(from) else { return false };
        for (base_offset, _, bytes) in appends {
            let start = if base_offset < from { bytes_before(bytes, from) } else { 0 };
            let (taken, done) = reading.take(&bytes[start..]);
            reading.push(bytes.slice(start..start + taken));
            if done {
                break;
            }
        }
        true
    }

    fn read_segments(&self, storage: &LogStorage, from: Offset, reading: &mut ReadState) -> Result<(), ReadError> {
        let first = self.segments.partition_point(|segment| segment.base_offset <= from).saturating_sub(1);
        for (i, segment) in self.segments.iter().enumerate().skip(first) {
            let end = self.segments.get(i + 1).map_or(self.log_end_offset, |next| next.base_offset);
            match self.read_segment(storage, segment, end, from, reading) {
                Ok(false) if !segment.is_incomplete || reading.data.next_offset >= end => {}
                Ok(false) if reading.data.is_empty() => {
                    let source = BatchError::Truncated { needed: BATCH_HEADER_BYTES, available: 0 };
                    return Err(ReadError::Corrupt { path: segment.path(storage), position: segment.size, source });
                }
                // A corrupt batch follows valid ones. Return the valid batches; the next read reports the corruption.
                Err(ReadError::Corrupt { .. }) if !reading.data.is_empty() => break,
                outcome => return outcome.map(|_| ()),
            }
        }
        Ok(())
    }

    /// Reads from one segment, which ends at offset `end`. Returns true if the read has reached its offset or size
    /// limit, and false if it continues in the next segment.
    fn read_segment(
        &self,
        storage: &LogStorage,
        segment: &Segment,
        end: Offset,
        from: Offset,
        reading: &mut ReadState,
    ) -> Result<bool, ReadError> {
        if segment.size == 0 {
            return Ok(false);
        }
        let file = segment.borrowed_reader(storage)?;
        let Some((from, first)) = find_first_to_copy(storage, segment, &file, from..end, reading)? else {
            return Ok(false);
        };
        let FoundBatch { mut position, header, offset_is_confirmed } = first;
        // Stop if the batch ends after `upto`. If it even ends after its segment, the checks below report corruption.
        if header.next_offset() > reading.upto && header.next_offset() <= end && offset_is_confirmed {
            return Ok(true);
        }
        let mut wanted = reading.remaining_bytes;
        if reading.data.is_empty() && reading.at_least_one {
            wanted = wanted.max(header.size_in_bytes());
        } else if header.size_in_bytes() > wanted {
            reading.data.oversized_bytes = reading.data.is_empty().then_some(header.size_in_bytes());
            // Stop at this oversized batch, unless its header looks corrupt: the checks below then examine it.
            if offset_is_confirmed && header.size_in_bytes() as u64 <= segment.size - position {
                return Ok(true);
            }
        }
        let path = || segment.path(storage);
        let mut check = StoredBatches {
            file: &file,
            path: &path,
            epochs: &self.epochs,
            size: segment.size,
            end,
            expected: header.base_offset,
            offset_is_confirmed,
        };
        while position < segment.size {
            let length = (segment.size - position).min(wanted as u64) as usize;
            let block = READ_BUFFERS
                .read(length, |block| read_full_at(&file, block, position))
                .map_err(|error| StorageError::new("read", &path(), error))?;
            let (good, mut problem) = check.check(&block, position)?;
            if block.len() < length && problem.is_none() {
                // A short read means that another program has truncated the file. Report the missing part as corrupt.
                problem = Some(check.truncated(position + good as u64, block.len() - good));
            }
            let (taken, done) = reading.take(&block[..good]);
            // Copy a small result: a slice would keep the whole block alive, but memory limits count only the slice.
            let is_small_part = taken < block.len() / 2;
            reading.push(if is_small_part { Bytes::copy_from_slice(&block[..taken]) } else { block.slice(..taken) });
            reading.mark_verified(segment, &file, position, &block.slice(..taken));
            position += taken as u64;
            if taken > 0 {
                segment.move_cursor(from, reading.data.next_offset, position);
            }
            wanted = reading.remaining_bytes;
            if let Some(problem) = problem.filter(|_| taken == good && !done) {
                return Err(problem);
            }
            // A partial batch at the block's end exceeds the remaining byte limit, so it also completes the read.
            if done || taken < block.len() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Adds as many leading batches of `offsets` as possible to `reading` with zero-copy. Returns the offset and batch from
/// which the caller has to read by copying, or `None` if the segment has no further batch.
fn find_first_to_copy(
    storage: &LogStorage,
    segment: &Segment,
    file: &dyn File,
    offsets: Range<Offset>,
    reading: &mut ReadState,
) -> Result<Option<(Offset, FoundBatch)>, ReadError> {
    let Some(first) = find_first(storage, segment, file, offsets.start, offsets.end)? else { return Ok(None) };
    let position = if first.offset_is_confirmed { reading.pin(segment, file, first.position) } else { first.position };
    if position == first.position {
        return Ok(Some((offsets.start, first)));
    }
    if position == segment.size {
        return Ok(None);
    }
    let from = reading.data.next_offset;
    Ok(find_first(storage, segment, file, from, offsets.end)?.map(|next| (from, next)))
}

/// Returns the first batch at or after `from` in a segment that ends at `end`. If an offset gap precedes that batch,
/// checks that corruption did not cause the gap.
fn find_first(
    storage: &LogStorage,
    segment: &Segment,
    file: &dyn File,
    from: Offset,
    end: Offset,
) -> Result<Option<FoundBatch>, ReadError> {
    if let Some(found) = segment.find_at_cursor(file, from) {
        return Ok(Some(found));
    }
    let found = segment.find(storage, file, from)?;
    if from < end && found.as_ref().is_none_or(|found| found.header.base_offset > from) {
        segment.check_batch_below(storage, file, from)?;
    }
    if let Some(found) = found.as_ref().filter(|found| !found.offset_is_confirmed) {
        segment.check_gap(storage, file, found, from)?;
    }
    Ok(found)
}

/// Returns the size of the batches in `bytes` that end before `offset`.
fn bytes_before(bytes: &Bytes, offset: Offset) -> usize {
    let mut skipped = 0;
    while let Ok(header) = BatchHeader::parse(&bytes[skipped..]) {
        if header.last_offset() >= offset {
            break;
        }
        skipped += header.size_in_bytes();
    }
    skipped
}

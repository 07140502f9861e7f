//! The beginning of a segment that crash recovery need not read, because checksums show that it has not changed.

use std::io::ErrorKind;
use std::sync::Arc;

use bytes::{Buf, BufMut};
use raftsman_records::crc32c;
use raftsman_types::{Offset, WallTime};

use super::{LOOKUP_BLOCK_BYTES, Segment};
use crate::atomic_file::read_rebuildable;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode};
use crate::index::{IndexEntry, OffsetEntry, SparseIndex, TimeEntry, TransactionIndex};
use crate::producer::TransactionSeal;
use crate::scanner::{BatchScanner, Scanned};
use crate::storage::LogStorage;

/// The batches of a segment below `end`, with their index entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentPrefix {
    pub(crate) base_offset: Offset,
    pub(crate) end: Offset,
    pub(crate) size: u64,
    /// The position of the last indexed batch, or 0. The batches from there on are the tail.
    pub(crate) tail_position: u64,
    /// The lengths of the offset index and the time index, in bytes.
    index_lengths: [u64; 2],
    index_checksums: [u32; 2],
    /// Covers the offsets, leader epochs and CRCs of the tail. Two logs that agree on those agree on all earlier batches.
    tail_checksum: u32,
}

impl SegmentPrefix {
    /// Adds the checksums, and syncs the index files. The batches must be in the segment file. Returns `None` if a file
    /// has changed since [`Segment::prefix`]. `batches` is the log's own handle, if it has one, because opening another
    /// would end the zero-copy reads of what the segment holds.
    pub(crate) fn complete(
        self,
        storage: &LogStorage,
        batches: Option<Arc<dyn File>>,
    ) -> Result<Option<SegmentPrefix>, StorageError> {
        for path in Segment::unread(storage, self.base_offset, 0, WallTime(0)).index_paths(storage) {
            match storage.fs.open(&path, OpenMode::Read) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                file => file.context("open", &path)?.sync_data().sync_context(&path)?,
            }
        }
        let checksums = self.read_indexes(storage)?.map(|indexes| indexes.map(|bytes| crc32c(&bytes)));
        let both = checksums.zip(self.read_tail_checksum(storage, batches)?);
        Ok(both.map(|(index_checksums, tail_checksum)| SegmentPrefix { index_checksums, tail_checksum, ..self }))
    }

    /// Returns whether the segment file still has the prefix's last batches in their place.
    pub(crate) fn matches_batches(&self, storage: &LogStorage) -> Result<bool, StorageError> {
        Ok(self.read_tail_checksum(storage, None)? == Some(self.tail_checksum))
    }

    fn read_tail_checksum(
        &self,
        storage: &LogStorage,
        handle: Option<Arc<dyn File>>,
    ) -> Result<Option<u32>, StorageError> {
        let path = Segment::log_path(storage, self.base_offset);
        let read = || {
            let file = match handle {
                Some(file) if storage.fs.exists(&path).context("check", &path)? => file,
                _ => storage.fs.open(&path, OpenMode::Read).context("open", &path)?,
            };
            if file.length().context("read", &path)? < self.size {
                return Ok(None);
            }
            let mut scanner = BatchScanner::new(&*file, &path, self.tail_position, self.size, LOOKUP_BLOCK_BYTES);
            let (mut fields, mut end) = (Vec::new(), self.base_offset);
            while let Scanned::Batch(header) = scanner.header()? {
                fields.put_i64(header.base_offset);
                fields.put_i32(header.partition_leader_epoch.0);
                fields.put_u32(header.crc);
                end = header.next_offset();
                scanner.skip(&header);
            }
            Ok::<_, StorageError>((scanner.position() == self.size && end == self.end).then(|| crc32c(&fields)))
        };
        match read() {
            Err(error) if error.is_not_found() || error.is_unreadable() => Ok(None),
            checksum => checksum,
        }
    }

    /// Reads the prefix's part of the offset index and the time index. Returns `None` if a file is too short.
    fn read_indexes(&self, storage: &LogStorage) -> Result<Option<[Vec<u8>; 2]>, StorageError> {
        let [offset_index, time_index, _] =
            Segment::unread(storage, self.base_offset, 0, WallTime(0)).index_paths(storage);
        let mut indexes = [Vec::new(), Vec::new()];
        for (i, path) in [offset_index, time_index].iter().enumerate() {
            indexes[i] = read_rebuildable(&*storage.fs, path)?.unwrap_or_default();
            if (indexes[i].len() as u64) < self.index_lengths[i] {
                return Ok(None);
            }
            indexes[i].truncate(self.index_lengths[i] as usize);
        }
        Ok(Some(indexes))
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        [self.base_offset, self.end].into_iter().for_each(|offset| out.put_i64(offset));
        [self.size, self.tail_position].into_iter().chain(self.index_lengths).for_each(|bytes| out.put_u64(bytes));
        self.index_checksums.into_iter().chain([self.tail_checksum]).for_each(|checksum| out.put_u32(checksum));
    }

    pub(crate) fn decode(bytes: &mut &[u8]) -> Option<SegmentPrefix> {
        let prefix = SegmentPrefix {
            base_offset: bytes.try_get_i64().ok()?,
            end: bytes.try_get_i64().ok()?,
            size: bytes.try_get_u64().ok()?,
            tail_position: bytes.try_get_u64().ok()?,
            index_lengths: [bytes.try_get_u64().ok()?, bytes.try_get_u64().ok()?],
            index_checksums: [bytes.try_get_u32().ok()?, bytes.try_get_u32().ok()?],
            tail_checksum: bytes.try_get_u32().ok()?,
        };
        (prefix.tail_position < prefix.size).then_some(prefix)
    }
}

impl Segment {
    pub(crate) fn file_if_open(&self) -> Option<Arc<dyn File>> {
        self.file.if_open()
    }

    /// Writes the buffered index entries, and describes the whole segment, which ends at offset `end`. The result has
    /// no checksums until [`SegmentPrefix::complete`].
    pub(crate) fn prefix(&mut self, storage: &LogStorage, end: Offset) -> Result<SegmentPrefix, StorageError> {
        // Closing the log has to sync the files, in case the prefix is never completed.
        self.index_is_new = true;
        self.write_pending(storage)?;
        let lengths = [self.offset_index.len() * OffsetEntry::BYTES, self.time_index.len() * TimeEntry::BYTES];
        Ok(SegmentPrefix {
            base_offset: self.base_offset,
            end,
            size: self.size,
            tail_position: self.offset_index.last().map_or(0, |last| last.position.into()),
            index_lengths: lengths.map(|length| length as u64),
            index_checksums: [0; 2],
            tail_checksum: 0,
        })
    }

    /// Gives a segment of `size` bytes the indexes of its prefix. Returns `None` if they are missing or have changed. The
    /// caller must scan the batches from the prefix's tail on, and replay those after the prefix.
    pub(crate) fn resume(
        storage: &LogStorage,
        prefix: &SegmentPrefix,
        seal: TransactionSeal,
        size: u64,
        now: WallTime,
    ) -> Result<Option<Segment>, StorageError> {
        let is_intact = |indexes: &[Vec<u8>; 2]| indexes.iter().map(|bytes| crc32c(bytes)).eq(prefix.index_checksums);
        let Some([offsets, times]) = prefix.read_indexes(storage)?.filter(is_intact) else { return Ok(None) };
        let Some(aborted) = TransactionIndex::read_sealed(storage, prefix.base_offset, seal)? else { return Ok(None) };
        let mut segment = Segment::new(storage, prefix.base_offset, size, now);
        let path = segment.path(storage);
        let first = BatchScanner::new(&*segment.reader(storage)?, &path, 0, size, 0).header()?;
        let Scanned::Batch(first) = first else { return Ok(None) };
        segment.first_timestamp = first.max_timestamp;
        segment.offset_index = SparseIndex::of_file(&offsets);
        segment.time_index = SparseIndex::of_file(&times);
        if let Some(time) = segment.time_index.last() {
            segment.max_timestamp = time.timestamp;
            segment.offset_of_max_timestamp = prefix.base_offset + i64::from(time.relative_offset);
        }
        segment.transactions = TransactionIndex::of(aborted);
        segment.needs_transaction_index = true;
        segment.resumed_at = Some(prefix.end);
        Ok(Some(segment))
    }
}

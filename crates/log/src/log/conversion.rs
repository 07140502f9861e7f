//! Converts segments with messages from before Kafka 0.11 to format 2, when the log is opened.
//!
//! Each message, or compressed wrapper, becomes one batch with the same offsets. Replicas convert independently and
//! their segments begin at different offsets, so only a one-to-one mapping gives all replicas the same batches.
//!
//! Legacy messages have no leader epoch, but replicas need epochs to find where their logs diverge. A converted message
//! therefore gets the epoch of the preceding batch, normally 0. `leader-epoch-checkpoint` is then rebuilt from the
//! batches.
//!
//! A converted segment replaces the original by one rename. Bytes that are neither a message nor a
//! batch are copied unchanged, so that recovery decides whether they are a torn tail or corruption.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_records::{BatchError, BatchHeader, filler_batch};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::partition_files::base_offset_of;
use crate::atomic_file::{TEMPORARY_SUFFIX, remove_if_exists};
use crate::epoch_file::EPOCH_FILE_NAME;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{File, OpenMode, read_full_at};
use crate::index::{OffsetEntry, SparseIndex, TimeEntry, TransactionIndex};
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::Segment;
use crate::storage::LogStorage;

const BLOCK_BYTES: usize = 256 * 1024;
/// The maximum size of a converted segment, which is the highest position that an index entry can store. Conversion
/// more than doubles the size of small messages, so a segment may have to be split.
pub(super) const MAX_SEGMENT_BYTES: u64 = i32::MAX as u64;
/// A conversion leaves this many bytes of disk space free, for other replicas that are opened at the same time.
pub(crate) const CONVERSION_RESERVE_BYTES: u64 = 64 << 20;

pub(super) struct Converter<'a> {
    pub(super) storage: &'a LogStorage,
    pub(super) max_segment_bytes: u64,
    /// A progress callback, which receives the number of bytes converted since its last call.
    pub(super) converted: &'a dyn Fn(u64),
}

/// A segment to convert.
struct Original {
    base_offset: Offset,
    path: PathBuf,
    file: Arc<dyn File>,
    length: u64,
}

impl Converter<'_> {
    /// Converts all segments that have legacy messages. Returns the number of converted segments.
    ///
    /// # Errors
    /// `LegacyFormat` for a message that cannot be converted or a full disk, or an I/O error.
    pub(super) fn convert_all(&self) -> Result<usize, LogError> {
        let LogStorage { fs, directory, .. } = self.storage;
        let entries = fs.list(directory).context("list", directory)?;
        let bases: Vec<Offset> = entries.iter().filter_map(|entry| base_offset_of(&entry.name, ".log")).collect();
        let mut epoch = LeaderEpoch(0);
        let mut count = 0;
        for &base_offset in &bases {
            let path = Segment::log_path(self.storage, base_offset);
            let file = fs.open(&path, OpenMode::Read).context("open", &path)?;
            let original = Original { base_offset, length: file.length().context("read", &path)?, path, file };
            let mut scanner = original.scanner();
            let mut last_epoch = epoch;
            while let Scanned::Batch(header) = scanner.header()? {
                last_epoch = last_epoch.max(header.partition_leader_epoch);
                scanner.skip(&header);
            }
            if scanner.legacy_message()?.is_some() {
                last_epoch = self.convert(&original, epoch, &bases).map_err(|error| original.explain(error))?;
                count += 1;
            }
            epoch = last_epoch;
        }
        Ok(count)
    }

    /// Converts one segment and returns the leader epoch of its last batch. `epoch` is the leader epoch at the end of
    /// the previous segment, which legacy messages inherit.
    fn convert(&self, original: &Original, mut epoch: LeaderEpoch, bases: &[Offset]) -> Result<LeaderEpoch, LogError> {
        let modified = self.storage.fs.modified(&original.path).context("read the time of", &original.path)?;
        let mut output = ConvertedFiles::create(self.storage, original.base_offset, modified)?;
        let mut scanner = original.scanner();
        let mut end = original.base_offset;
        let mut reported = 0;
        loop {
            let position = scanner.position();
            let unconvertible = |error| original.unconvertible(position, &error);
            let (batch, needed) = if let Scanned::Batch(header) = scanner.header()? {
                let batch = scanner.batch(&header)?;
                scanner.skip(&header);
                // A batch in format 2 needs space for the whole rest of the file. The remaining batches share one
                // transaction index, so they must all go into the same segment.
                (batch, original.length - position)
            } else if let Some(message) = scanner.legacy_message()? {
                let batch = message.to_batch(epoch).map_err(unconvertible)?;
                scanner.advance(message.size_in_bytes);
                let needed = batch.len() as u64;
                (batch, needed)
            } else {
                break;
            };
            let header = BatchHeader::parse(&batch).map_err(unconvertible)?;
            if output.size() > 0 && output.size() + needed > self.max_segment_bytes {
                output.split_at(end)?;
            }
            output.push(&batch)?;
            end = header.next_offset();
            epoch = epoch.max(header.partition_leader_epoch);
            if position - reported >= BLOCK_BYTES as u64 {
                (self.converted)(position - std::mem::replace(&mut reported, position));
            }
        }
        if scanner.position() < original.length {
            original.copy_from(scanner.position(), &mut output)?;
        } else if let Some(next_base) = bases.iter().copied().find(|base| *base >= end)
            && next_base > end
            && next_base - original.base_offset <= i64::from(i32::MAX)
        {
            // Compaction has removed the segment's last messages, so there is an offset gap before the next segment.
            // Recovery has no producer snapshot here, and would mistake the gap for a lost segment. Close the gap with
            // an empty batch.
            output.push(&filler_batch(next_base - 1, epoch))?;
        }
        output.replace_original()?;
        (self.converted)(original.length - reported);
        Ok(epoch)
    }
}

impl Original {
    fn scanner(&self) -> BatchScanner<'_> {
        BatchScanner::new(&*self.file, &self.path, 0, self.length, BLOCK_BYTES)
    }

    fn copy_from(&self, position: u64, output: &mut ConvertedFiles<'_>) -> Result<(), StorageError> {
        let mut block = vec![0; BLOCK_BYTES];
        for at in (position..self.length).step_by(BLOCK_BYTES) {
            let read = read_full_at(&*self.file, &mut block, at).context("read", &self.path)?;
            output.push(&block[..read])?;
        }
        Ok(())
    }

    fn unconvertible(&self, position: u64, error: &BatchError) -> LogError {
        let reason = format!("at position {position}, {error}; restore this replica from another one");
        LogError::LegacyFormat { path: self.path.clone(), reason }
    }

    /// Turns a full-disk error into `LegacyFormat`, so that only this replica fails to open. The original error would
    /// fail the whole log directory.
    fn explain(&self, error: LogError) -> LogError {
        if !error.is_out_of_space() {
            return error;
        }
        let reason = "the disk is full, and old segments grow to up to three times their size; free disk space and \
                      restart the broker"
            .to_owned();
        LogError::LegacyFormat { path: self.path.clone(), reason }
    }
}

/// The temporary files that replace one segment. There is more than one only if the segment is split.
struct ConvertedFiles<'a> {
    storage: &'a LogStorage,
    /// The original segment's modification time, which retention uses for records without timestamps.
    modified: WallTime,
    /// The base offsets of the files that are complete and synced.
    finished: Vec<Offset>,
    base_offset: Offset,
    file: Arc<dyn File>,
    written: u64,
    buffer: Vec<u8>,
}

fn temporary_path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
    storage.directory.join(format!("{base_offset:020}.log{TEMPORARY_SUFFIX}"))
}

fn create_file(storage: &LogStorage, base_offset: Offset) -> Result<Arc<dyn File>, StorageError> {
    let path = temporary_path(storage, base_offset);
    storage.fs.open(&path, OpenMode::Truncate).context("create", &path)
}

impl<'a> ConvertedFiles<'a> {
    fn create(storage: &'a LogStorage, base_offset: Offset, modified: WallTime) -> Result<Self, StorageError> {
        let file = create_file(storage, base_offset)?;
        Ok(ConvertedFiles {
            storage,
            modified,
            finished: Vec::new(),
            base_offset,
            file,
            written: 0,
            buffer: Vec::new(),
        })
    }

    fn size(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    fn push(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BLOCK_BYTES { self.write_buffer() } else { Ok(()) }
    }

    fn write_buffer(&mut self) -> Result<(), StorageError> {
        let path = temporary_path(self.storage, self.base_offset);
        let space = self.storage.fs.space(&self.storage.directory).context("measure the space for", &path)?;
        if space.free < CONVERSION_RESERVE_BYTES.min(space.total / 20) + self.buffer.len() as u64 {
            return Err(StorageError::new("write", &path, ErrorKind::StorageFull.into()));
        }
        self.file.write_all_at(&self.buffer, self.written).context("write", &path)?;
        self.written = self.size();
        self.buffer.clear();
        Ok(())
    }

    fn finish_file(&mut self) -> Result<(), StorageError> {
        self.write_buffer()?;
        let path = temporary_path(self.storage, self.base_offset);
        self.storage.fs.set_modified(&path, self.modified).context("set the time of", &path)?;
        // Use `context`, because `sync_context` would make the error permanent. Nothing relies on the temporary file
        // yet, so a sync that fails on a full disk can be treated as transient.
        self.file.sync_data().context("write out", &path)?;
        self.finished.push(self.base_offset);
        Ok(())
    }

    fn split_at(&mut self, base_offset: Offset) -> Result<(), StorageError> {
        self.finish_file()?;
        self.file = create_file(self.storage, base_offset)?;
        self.base_offset = base_offset;
        self.written = 0;
        Ok(())
    }

    /// Renames the converted files into place, replacing the original segment last. If a crash comes before that last
    /// rename, the next startup converts the original segment again and overwrites the files already renamed.
    fn replace_original(mut self) -> Result<(), StorageError> {
        self.finish_file()?;
        let storage = self.storage;
        let first = self.finished[0];
        remove_if_exists(&*storage.fs, &storage.directory.join(EPOCH_FILE_NAME))?;
        remove_if_exists(&*storage.fs, &SparseIndex::<OffsetEntry>::path(storage, first))?;
        remove_if_exists(&*storage.fs, &SparseIndex::<TimeEntry>::path(storage, first))?;
        storage.sync_directory()?;
        let rename = |from: &Path, to: &Path| {
            storage.fs.rename(from, to).context("rename", from)?;
            storage.sync_directory()
        };
        let put_in_place = |base| rename(&temporary_path(storage, base), &Segment::log_path(storage, base));
        self.finished[1..].iter().copied().try_for_each(put_in_place)?;
        let aborted = TransactionIndex::path(storage, first);
        if self.base_offset != first && storage.fs.exists(&aborted).context("check", &aborted)? {
            rename(&aborted, &TransactionIndex::path(storage, self.base_offset))?;
        }
        put_in_place(first)
    }
}

impl Drop for ConvertedFiles<'_> {
    /// Removes the temporary files that were not renamed into place.
    fn drop(&mut self) {
        for base_offset in self.finished.iter().chain([&self.base_offset]) {
            if let Err(error) = remove_if_exists(&*self.storage.fs, &temporary_path(self.storage, *base_offset)) {
                tracing::warn!(%error, "could not remove an incomplete converted segment");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_records::{BatchBuilder, Compression};
    use raftsman_records::{
        DownConverter, LegacyFormat, RecordBatch, end_transaction_marker, patch_base_offset_and_epoch,
    };
    use raftsman_types::{ProducerEpoch, ProducerId, TopicId, Uuid};

    use super::*;
    use crate::atomic_file::write_atomically;
    use crate::fs::FileSystem;
    use crate::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
    use crate::{Log, LogConfig};

    /// Writes a segment with twelve legacy messages, followed by an aborted transaction at offsets 12 and 13.
    fn mixed_segment(fs: &MemoryFs) -> LogStorage {
        let storage = LogStorage::new(Arc::new(fs.clone()), Path::new("/t-0"));
        fs.create_directories(&storage.directory).unwrap();
        fs.sync_directory(Path::new("/")).unwrap();
        let mut old = DownConverter::new(LegacyFormat::V0, 0, 1 << 20);
        for offset in 0..12 {
            let batch =
                BatchBuilder::new(Compression::None).append(1, None, Some(b"old"), &[]).build(offset, LeaderEpoch(0));
            old.push(&RecordBatch::parse(batch).unwrap(), 1 << 20).unwrap();
        }
        let mut builder =
            BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), 0).transactional(true);
        let aborted = builder.append(1, None, Some(b"new"), &[]).build(12, LeaderEpoch(3));
        let mut marker = end_transaction_marker(ProducerId(7), ProducerEpoch(0), false, 0, 1).to_vec();
        patch_base_offset_and_epoch(&mut marker, 13, LeaderEpoch(3));
        write_atomically(fs, &Segment::log_path(&storage, 0), &[&old.into_bytes()[..], &aborted, &marker].concat())
            .unwrap();
        let entry = [&[0, 0][..], &[7_i64, 12, 13, 14].map(i64::to_be_bytes).concat()].concat();
        write_atomically(fs, &TransactionIndex::path(&storage, 0), &entry).unwrap();
        storage
    }

    #[test]
    fn a_segment_that_grows_too_large_is_split_whenever_the_power_fails() {
        for skip in 0.. {
            let fs = MemoryFs::new();
            let storage = mixed_segment(&fs);
            let converter = Converter { storage: &storage, max_segment_bytes: 290, converted: &|_| () };
            fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::PowerCut });
            let is_done = converter.convert_all().is_ok();
            fs.crash();
            fs.disarm();
            converter.convert_all().unwrap();
            let names = fs.list(&storage.directory).unwrap().into_iter();
            let bases: Vec<Offset> = names.filter_map(|entry| base_offset_of(&entry.name, ".log")).collect();
            assert_eq!(bases, [0, 4, 8, 12], "{skip}");
            assert!(fs.exists(&TransactionIndex::path(&storage, 12)).unwrap(), "{skip}");
            let (path, id) = (storage.directory.to_path_buf(), TopicId(Uuid([7; 16])));
            let (log, _) = Log::open(Arc::new(fs), path, id, LogConfig::default(), true, 14, WallTime(1)).unwrap();
            assert_eq!(log.read(0, 1 << 20, 14, true).unwrap().next_offset, 14, "{skip}");
            assert_eq!(log.aborted_transactions(12, 14).unwrap().len(), 1, "{skip}");
            if is_done {
                break;
            }
        }
    }
}

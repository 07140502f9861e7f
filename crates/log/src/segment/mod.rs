mod cursors;
mod deferring;
mod finding;
mod loading;
mod pending;
mod pinning;
mod prefix;
mod rebuilding;
mod scrubbing;
mod summary;
mod truncation;

use cursors::ReadCursors;
pub(crate) use deferring::Deferral;
pub(crate) use finding::{FindError, FoundBatch};
pub(crate) use pending::DueWrites;
use pending::{PendingWrites, SegmentReader};
pub(crate) use prefix::SegmentPrefix;
pub(crate) use scrubbing::ScrubbedFiles;

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use bytes::Bytes;
use raftsman_records::{BatchHeader, NO_TIMESTAMP, crc32c};
use raftsman_types::{Offset, WallTime};

use crate::atomic_file::remove_if_exists;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode, SegmentFile, write_pieces_or_truncate};
use crate::index::{IndexEntry, OffsetEntry, SparseIndex, TimeEntry, TransactionIndex};
use crate::storage::LogStorage;

/// How many offset index entries are buffered in memory before the index files are written. By default, an entry is
/// added for every 4 KiB of log.
const MAX_PENDING_ENTRIES: usize = 512;
/// Block size for reading a whole segment.
const WALK_BLOCK_BYTES: usize = 256 * 1024;
/// Block size for finding one batch: about the distance between two index entries.
pub(crate) const LOOKUP_BLOCK_BYTES: usize = 8 * 1024;

/// One segment: a file of batches with its indexes.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) base_offset: Offset,
    /// Size of all batches, including those that are not written yet.
    pub(crate) size: u64,
    /// The number of bytes that are known to be durable in the segment file.
    pub(crate) synced_size: u64,
    /// The bytes from `synced_size` up to this position are durable in the log directory's journal.
    pub(crate) journalled_size: u64,
    /// Appended batches that are not in the file yet (deferred writes). The next flush of the file has to write them.
    pending: Option<PendingWrites>,
    /// The segment's `.log` file. It is usually open only while the segment is in use or has unflushed data.
    file: SegmentFile,
    /// Whether writes should stay in the page cache.
    pub(crate) caches_writes: bool,
    cursors: ReadCursors,
    /// Zero-copy reads may have left pipes or sockets referencing the file's cached pages, up to this position.
    pinned_end: AtomicU64,
    offset_index: SparseIndex<OffsetEntry>,
    time_index: SparseIndex<TimeEntry>,
    pub(crate) transactions: TransactionIndex,
    /// Whether opening the log has to rebuild the index of aborted transactions.
    pub(crate) needs_transaction_index: bool,
    /// If recovery has skipped the batches below this offset, `transactions` has their entries, and lacks only later ones.
    pub(crate) resumed_at: Option<Offset>,
    /// The fingerprint under which `segment-summaries` has the segment. Its files then need no checks.
    pub(crate) summarized_as: Option<u32>,
    /// Whether recovery has just read all batches and found none with a producer id.
    pub(crate) is_without_producers: bool,
    /// Whether the next segment begins after a gap that Kafka's compaction has left.
    pub(crate) is_before_gap: bool,
    /// Whether opening the log found corrupt or missing batches, which a repair has to fetch.
    pub(crate) is_incomplete: bool,
    /// Whether the segment is known to be corrupt, and no later producer snapshot makes up for its batches.
    pub(crate) lacks_producer_state: bool,
    /// Whether the segment was marked as corrupt before the last restart, or a replay found it to be corrupt.
    pub(crate) is_marked_corrupt: bool,
    bytes_since_index_entry: u64,
    /// The largest timestamp, or -1 if there is none.
    pub(crate) max_timestamp: i64,
    /// Last offset of the batch with the largest timestamp.
    pub(crate) offset_of_max_timestamp: Offset,
    /// The first batch's largest timestamp, or -1 if there is none. The segment's age for `segment.ms` is measured from
    /// this timestamp.
    first_timestamp: i64,
    created: WallTime,
    /// The seed for the roll jitter (`segment.jitter.ms`). It differs between logs.
    jitter_seed: u32,
    /// Whether the indexes were rebuilt or written early, so that the index files on disk may be stale.
    index_is_new: bool,
}

impl Segment {
    fn new(storage: &LogStorage, base_offset: Offset, size: u64, created: WallTime) -> Segment {
        Segment {
            base_offset,
            size,
            synced_size: size,
            journalled_size: 0,
            pending: None,
            file: SegmentFile::default(),
            caches_writes: false,
            cursors: ReadCursors::default(),
            pinned_end: AtomicU64::new(0),
            offset_index: SparseIndex::empty(),
            time_index: SparseIndex::empty(),
            transactions: TransactionIndex::default(),
            needs_transaction_index: false,
            resumed_at: None,
            summarized_as: None,
            is_without_producers: false,
            is_before_gap: false,
            is_incomplete: false,
            lacks_producer_state: false,
            is_marked_corrupt: false,
            bytes_since_index_entry: 0,
            max_timestamp: NO_TIMESTAMP,
            offset_of_max_timestamp: base_offset,
            first_timestamp: NO_TIMESTAMP,
            created,
            jitter_seed: crc32c(storage.directory.as_os_str().as_encoded_bytes()),
            index_is_new: true,
        }
    }

    /// Creates an empty segment. The caller or the next flush has to sync the directory.
    pub(crate) fn create(
        storage: &LogStorage,
        base_offset: Offset,
        now: WallTime,
        config: &crate::LogConfig,
    ) -> Result<Segment, StorageError> {
        let segment = Segment::new(storage, base_offset, 0, now);
        let path = segment.path(storage);
        let file = segment.file.get(&*storage.fs, || path.clone(), OpenMode::Truncate)?;
        if config.preallocate
            && let Err(error) = file.preallocate(config.segment_bytes).context("reserve disk space for", &path)
        {
            if !error.is_out_of_space() {
                return Err(error);
            }
            // Preallocation is optional: without it, the file allocates space as it grows. Release any space that the
            // failed preallocation has reserved.
            tracing::debug!(%error, "creating a segment without reserved disk space");
            file.set_length(0).context("truncate", &path).map_err(StorageError::into_permanent)?;
        }
        Ok(segment)
    }

    /// Adds a batch at `position` to the indexes. As in Kafka, the batch gets an entry only if more than
    /// `index_interval_bytes` were appended since the last entry.
    pub(crate) fn note_batch(&mut self, position: u64, header: &BatchHeader, index_interval_bytes: u64) {
        if position == 0 {
            self.first_timestamp = header.max_timestamp;
        }
        // A batch that compaction emptied has no record that a timestamp lookup could return.
        if header.record_count > 0 && header.max_timestamp > self.max_timestamp {
            self.max_timestamp = header.max_timestamp;
            self.offset_of_max_timestamp = header.last_offset();
        }
        if self.bytes_since_index_entry > index_interval_bytes {
            let relative_offset = (header.last_offset() - self.base_offset) as u32;
            self.offset_index.push(OffsetEntry { relative_offset, position: position as u32 });
            self.push_time_entry();
            self.bytes_since_index_entry = 0;
        }
        self.bytes_since_index_entry += header.size_in_bytes() as u64;
    }

    fn push_time_entry(&mut self) {
        if self.max_timestamp != NO_TIMESTAMP {
            let relative_offset = (self.offset_of_max_timestamp - self.base_offset) as u32;
            self.time_index.push(TimeEntry { timestamp: self.max_timestamp, relative_offset });
        }
    }

    fn write_pending(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        self.offset_index.write_pending(storage, self.base_offset)?;
        self.time_index.write_pending(storage, self.base_offset)?;
        self.transactions.write_pending(storage, self.base_offset)
    }

    /// Appends batches whose offsets and epochs are set, in a single write that may be deferred. After an
    /// error none of the batches remain in the file, unless truncating the file failed too.
    pub(crate) fn append(
        &mut self,
        storage: &LogStorage,
        bytes: &Bytes,
        headers: &[BatchHeader],
        index_interval_bytes: u64,
        deferral: Option<&Deferral>,
    ) -> Result<(), StorageError> {
        if self.offset_index.pending() >= MAX_PENDING_ENTRIES {
            self.write_pending(storage)?;
        }
        if !self.defer(bytes, headers, deferral) {
            self.write_deferred(storage, self.size)?;
            let file = self.file_to_write(storage)?;
            write_pieces_or_truncate(&*file, std::slice::from_ref(bytes), self.size)
                .map_err(|error| StorageError::new("write", &self.path(storage), error))?;
        }
        let mut position = self.size;
        for header in headers {
            self.note_batch(position, header, index_interval_bytes);
            position += header.size_in_bytes() as u64;
        }
        self.size += bytes.len() as u64;
        Ok(())
    }

    /// Whether a batch with this size and timestamp that ends at `last_offset` needs a new segment.
    pub(crate) fn is_full_for(
        &self,
        bytes: u64,
        max_timestamp: i64,
        last_offset: Offset,
        limits: &crate::LogConfig,
        now: WallTime,
    ) -> bool {
        if self.size == 0 {
            return last_offset - self.base_offset > i64::from(i32::MAX);
        }
        let full = |entries: usize, bytes: usize| entries >= (limits.segment_index_bytes / bytes as u64) as usize;
        self.size + bytes > limits.segment_bytes.min(i32::MAX as u64)
            || self.has_span(max_timestamp, self.lifetime_ms(limits), now)
            || full(self.offset_index.len(), OffsetEntry::BYTES)
            // Leave space for the last time index entry, which is added when the segment is sealed.
            || full(self.time_index.len() + 1, TimeEntry::BYTES)
            || last_offset - self.base_offset > i64::from(i32::MAX)
    }

    /// Returns `segment.ms` minus a jitter below `segment.jitter.ms`, so that logs created together do not
    /// all roll at the same time. The jitter is derived from the log's name and the base offset.
    pub(crate) fn lifetime_ms(&self, limits: &crate::LogConfig) -> i64 {
        let range = limits.segment_jitter_ms.min(limits.segment_ms);
        if range <= 0 {
            return limits.segment_ms;
        }
        let mixed = (self.base_offset as u64 ^ u64::from(self.jitter_seed)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        limits.segment_ms - ((mixed >> 1) % range as u64) as i64
    }

    /// Whether the segment is old enough to roll: `timestamp` is more than `segment_ms` after the first batch's
    /// timestamp. If that batch has none, the age is the time since the segment was created or loaded.
    pub(crate) fn has_span(&self, timestamp: i64, segment_ms: i64, now: WallTime) -> bool {
        let age = match self.first_timestamp {
            NO_TIMESTAMP => now.0.saturating_sub(self.created.0),
            first => timestamp.saturating_sub(first),
        };
        self.size > 0 && age > segment_ms
    }

    /// Releases reserved disk space that was not used.
    pub(crate) fn release_space(&self, storage: &LogStorage) -> Result<(), StorageError> {
        let path = self.path(storage);
        let file = storage.fs.open(&path, OpenMode::ReadWrite).context("open", &path)?;
        file.set_length(self.size).context("truncate", &path)
    }

    /// Completes and writes the indexes of a segment that will receive no more appends.
    pub(crate) fn seal(&mut self, storage: &LogStorage, sync: bool) -> Result<(), StorageError> {
        self.summarized_as = None;
        self.push_time_entry();
        self.offset_index.seal(storage, self.base_offset, sync)?;
        self.time_index.seal(storage, self.base_offset, sync)?;
        self.transactions.write_pending(storage, self.base_offset)?;
        self.index_is_new = false;
        Ok(())
    }

    /// Takes the contents of the offset, time and transaction index files of a finished compacted segment. An
    /// element is `None` if that file is not needed.
    pub(crate) fn take_index_contents(&mut self) -> [Option<Vec<u8>>; 3] {
        self.push_time_entry();
        self.index_is_new = false;
        let transactions = (!self.transactions.is_empty()).then(|| self.transactions.encode_pending());
        self.transactions.mark_pending_written();
        [Some(self.offset_index.take_content()), Some(self.time_index.take_content()), transactions]
    }

    /// Size of the larger of the two indexes.
    pub(crate) fn index_bytes(&self) -> u64 {
        (self.offset_index.len() * OffsetEntry::BYTES).max(self.time_index.len() * TimeEntry::BYTES) as u64
    }

    /// The timestamp of the first batch, ms since 1970; -1 if unknown.
    pub(crate) fn first_timestamp(&self) -> i64 {
        self.first_timestamp
    }

    /// Returns whether the segment has offset gaps between or within its batches. Such gaps show that the segment was
    /// compacted, so a gap after the segment need not mean lost data.
    pub(crate) fn shows_compaction(&self, storage: &LogStorage) -> Result<bool, StorageError> {
        let mut expected = self.base_offset;
        let mut shows = false;
        self.visit_headers(storage, |header| {
            let is_whole = i64::from(header.record_count) == i64::from(header.last_offset_delta) + 1;
            shows |= header.base_offset != expected || !is_whole;
            expected = header.next_offset();
        })?;
        Ok(shows)
    }

    /// Whether the index files lack entries or may be stale.
    pub(crate) fn has_unwritten_indexes(&self) -> bool {
        self.index_is_new
            || self.offset_index.pending() > 0
            || self.time_index.pending() > 0
            || self.transactions.pending() > 0
    }

    /// Writes the indexes of a segment that may receive more appends after the log is reopened. If the offset index is
    /// empty, removes the `.index` and `.timeindex` files instead, to save files on a broker with many small logs.
    pub(crate) fn close_indexes(&mut self, storage: &LogStorage) -> Result<(), StorageError> {
        if self.offset_index.len() > 0 {
            self.offset_index.seal(storage, self.base_offset, false)?;
            self.time_index.seal(storage, self.base_offset, false)?;
        } else {
            let [offset_index, time_index, _] = self.index_paths(storage);
            for path in [offset_index, time_index] {
                remove_if_exists(&*storage.fs, &path)?;
            }
        }
        self.transactions.write_pending(storage, self.base_offset)?;
        self.index_is_new = false;
        Ok(())
    }

    /// Returns the segment file, and opens it if necessary.
    pub(crate) fn file(&self, storage: &LogStorage) -> Result<Arc<dyn File>, StorageError> {
        self.file.get(&*storage.fs, || self.path(storage), OpenMode::ReadWrite)
    }

    /// Returns the segment file for writing, and marks it as unsynced.
    pub(crate) fn file_to_write(&self, storage: &LogStorage) -> Result<Arc<dyn File>, StorageError> {
        let file = self.file(storage)?;
        // The file is marked as unsynced before the caller writes. It cannot be synced and closed in between, which
        // would clear the mark, because the returned handle keeps it open.
        self.file.mark_unsynced();
        file.cache_writes(self.caches_writes);
        Ok(file)
    }

    /// Returns a read-only view of the segment file that includes the appends not yet written to the file. Use it for
    /// one read only.
    pub(crate) fn reader(&self, storage: &LogStorage) -> Result<Arc<dyn File>, StorageError> {
        Ok(Arc::new(self.borrowed_reader(storage)?.into_owned()))
    }

    /// Like [`Segment::reader`], without allocating.
    pub(crate) fn borrowed_reader(&self, storage: &LogStorage) -> Result<SegmentReader<'_>, StorageError> {
        let file = storage.reader(self.file.get(&*storage.fs, || self.path(storage), OpenMode::Read)?);
        Ok(SegmentReader::new(file, self.pending.as_ref()))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.file.is_open()
    }

    /// Whether the file is open, and cannot be closed without a sync.
    pub(crate) fn has_unsynced_file(&self) -> bool {
        self.file.is_unsynced()
    }

    pub(crate) fn close_file(&mut self) {
        self.file.close();
    }

    pub(crate) fn is_known_corrupt(&self) -> bool {
        self.is_incomplete || self.is_marked_corrupt
    }

    pub(crate) fn is_dirty(&self) -> bool {
        self.synced_size < self.size
    }

    pub(crate) fn durable_size(&self) -> u64 {
        self.synced_size.max(self.journalled_size)
    }

    pub(crate) fn path(&self, storage: &LogStorage) -> PathBuf {
        Segment::log_path(storage, self.base_offset)
    }

    pub(crate) fn log_path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
        storage.directory.join(format!("{base_offset:020}.log"))
    }

    pub(crate) fn index_paths(&self, storage: &LogStorage) -> [PathBuf; 3] {
        [
            SparseIndex::<OffsetEntry>::path(storage, self.base_offset),
            SparseIndex::<TimeEntry>::path(storage, self.base_offset),
            TransactionIndex::path(storage, self.base_offset),
        ]
    }

    /// Returns the largest record timestamp, or the file's modification time if the records have no timestamps.
    pub(crate) fn newest(&self, storage: &LogStorage) -> Result<i64, StorageError> {
        if self.max_timestamp != NO_TIMESTAMP && !self.is_incomplete {
            return Ok(self.max_timestamp);
        }
        // A segment with corrupt or missing batches also uses the modification time, because the timestamps after the
        // corruption are unknown.
        Ok(self.modified(storage)?.max(self.max_timestamp))
    }

    /// The modification time of the segment file, in ms since 1970.
    pub(crate) fn modified(&self, storage: &LogStorage) -> Result<i64, StorageError> {
        let path = self.path(storage);
        match storage.fs.modified(&path) {
            Ok(modified) => Ok(modified.0),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(self.created.0),
            Err(error) => Err(StorageError::new("read the time of", &path, error)),
        }
    }

    /// Removes the segment's files and syncs the directory, so that a crash cannot reorder the removals of several
    /// segments.
    pub(crate) fn remove(&self, storage: &LogStorage) -> Result<(), StorageError> {
        self.remove_files(storage)?;
        storage.sync_directory()
    }

    /// Removes the segment's files. The caller has to sync the directory. If the `.log` file cannot be
    /// removed on a full disk, the segment is unchanged.
    pub(crate) fn remove_files(&self, storage: &LogStorage) -> Result<(), StorageError> {
        let path = self.path(storage);
        remove_if_exists(&*storage.fs, &path)?;
        for path in self.index_paths(storage) {
            remove_if_exists(&*storage.fs, &path).map_err(StorageError::into_permanent)?;
        }
        Ok(())
    }
}

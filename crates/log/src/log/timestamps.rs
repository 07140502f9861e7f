use std::path::PathBuf;
use std::sync::Arc;

use raftsman_records::{BatchError, BatchHeader, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset};

use super::Log;
use crate::cold_read::ColdRead;
use crate::error::{IoContext, ReadError};
use crate::fs::File;
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::{LOOKUP_BLOCK_BYTES, Segment};
use crate::storage::LogStorage;

/// A record's offset, timestamp and leader epoch.
type FoundRecord = (Offset, i64, LeaderEpoch);

/// Describes a segment for ListOffsets requests from before Kafka 0.10.1, which search by segment modification time.
#[derive(Debug)]
pub struct SegmentTime {
    /// The segment's first offset, or the log start offset if that is higher.
    pub start: Offset,
    pub is_empty: bool,
    storage: LogStorage,
    base_offset: Offset,
}

impl SegmentTime {
    /// Returns when the segment's file was last written, ms since 1970, or `None` if it was removed meanwhile. This
    /// blocks on the disk, and does not need the log's lock.
    ///
    /// # Errors
    /// An I/O error.
    pub fn modified_ms(&self) -> Result<Option<i64>, ReadError> {
        let path = Segment::log_path(&self.storage, self.base_offset);
        match self.storage.fs.modified(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            modified => Ok(Some(modified.context("read the time of", &path)?.0)),
        }
    }
}

impl Log {
    /// Returns all segments, the oldest first.
    pub fn segment_times(&self) -> Result<Vec<SegmentTime>, ReadError> {
        self.check_online()?;
        let time_of = |segment: &Segment| SegmentTime {
            start: segment.base_offset.max(self.log_start_offset),
            is_empty: segment.size == 0,
            storage: self.storage.clone(),
            base_offset: segment.base_offset,
        };
        let first = self.segments[1..].partition_point(|next| next.base_offset <= self.log_start_offset);
        Ok(self.segments[first..].iter().map(time_of).collect())
    }

    /// Returns the offset, timestamp and leader epoch of the first record whose timestamp is at least `timestamp`.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn offset_for_timestamp(&self, timestamp: i64) -> Result<Option<(Offset, i64, LeaderEpoch)>, ReadError> {
        self.check_online()?;
        let mut after = None;
        while let Some(lookup) = self.begin_lookup(&self.storage, timestamp, after)? {
            if let Some(found) = lookup.find()? {
                return Ok(Some(found));
            }
            after = Some(lookup.segment);
        }
        Ok(None)
    }

    /// Returns the largest timestamp in the log and the first record that has it.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn max_timestamp(&self) -> Result<Option<(Offset, i64)>, ReadError> {
        let mut search = LargestTimestamp::default();
        while let Some(scan) = self.next_scan(&mut search)? {
            search.add(scan.largest()?);
        }
        let Some(largest) = search.found() else { return Ok(None) };
        Ok(self.offset_for_timestamp(largest)?.map(|(offset, timestamp, _)| (offset, timestamp)))
    }

    /// Returns the next segment that may have a larger timestamp than `search` has found. The caller scans the segment
    /// without the log's lock.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn next_scan(&self, search: &mut LargestTimestamp) -> Result<Option<SegmentScan>, ReadError> {
        self.check_online()?;
        let rank = |segment: &&Segment| (segment.max_timestamp, segment.base_offset);
        loop {
            let larger = self.segments.iter().filter(|it| it.size > 0 && Some(it.max_timestamp) > search.largest);
            let unscanned = larger.filter(|it| search.previous.is_none_or(|previous| rank(it) < previous));
            let Some(segment) = unscanned.max_by_key(rank) else { return Ok(None) };
            search.previous = Some(rank(&segment));
            let Some(whole) = self.lookup_in(&self.storage, segment, i64::MIN)? else { continue };
            let of_bound = self.lookup_in(&self.storage, segment, segment.max_timestamp)?;
            return Ok(Some(SegmentScan { of_bound, whole }));
        }
    }

    /// Returns an upper bound on the log's timestamps, in milliseconds since 1970. It is only a bound, because the
    /// record with this timestamp may have been deleted. Returns `None` if no record has a timestamp.
    pub fn largest_timestamp(&self) -> Option<i64> {
        let largest = self.segments.iter().filter(|segment| segment.size > 0).map(|s| s.max_timestamp).max();
        largest.filter(|timestamp| *timestamp >= 0)
    }

    /// Like [`Log::offset_for_timestamp`], but returns a [`TimestampLookup`] that the caller can run without the log's
    /// lock. The lookup searches only the first segment whose largest timestamp is at least `timestamp`. Returns `None`
    /// if there is no such segment, or a [`ColdRead`] if preparing the lookup would block on the disk.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn timestamp_lookup_without_waiting(
        &self,
        timestamp: i64,
    ) -> Result<Result<Option<TimestampLookup>, ColdRead>, ReadError> {
        self.check_online()?;
        self.storage.without_waiting(|storage| self.begin_lookup(storage, timestamp, None))
    }

    /// Returns whether the result of a lookup, or its error, is still valid: the log was not truncated, reset, repaired
    /// or moved since the lookup was created.
    pub fn is_still_valid(&self, lookup: &TimestampLookup) -> bool {
        self.generation == lookup.generation
    }

    fn begin_lookup(
        &self,
        storage: &LogStorage,
        timestamp: i64,
        after: Option<Offset>,
    ) -> Result<Option<TimestampLookup>, ReadError> {
        let later = self.segments.iter().filter(|segment| after.is_none_or(|after| segment.base_offset > after));
        for segment in later.filter(|segment| segment.size > 0 && segment.max_timestamp >= timestamp) {
            if let Some(lookup) = self.lookup_in(storage, segment, timestamp)? {
                return Ok(Some(lookup));
            }
        }
        Ok(None)
    }

    /// Prepares a lookup of `timestamp` in one segment. Returns `None` if the segment has no batch after the log start
    /// offset.
    fn lookup_in(
        &self,
        storage: &LogStorage,
        segment: &Segment,
        timestamp: i64,
    ) -> Result<Option<TimestampLookup>, ReadError> {
        let file = segment.reader(storage)?;
        // Start at an index entry strictly before `timestamp`, because records with the same timestamp
        // may precede the index entry's batch.
        let from = segment.floor_offset_for_timestamp(storage, &*file, timestamp.saturating_sub(1))?;
        let Some(found) = segment.find(storage, &*file, from.max(self.log_start_offset))? else { return Ok(None) };
        Ok(Some(TimestampLookup {
            file: segment.reader(&self.storage)?,
            path: segment.path(&self.storage),
            segment: segment.base_offset,
            position: found.position,
            size: segment.size,
            log_start_offset: self.log_start_offset,
            generation: self.generation,
            timestamp,
        }))
    }
}

/// The state of a search for the largest timestamp among the records that are not deleted. Segments are scanned in
/// descending order of their `max_timestamp`, which is only an upper bound.
#[derive(Debug, Default)]
pub struct LargestTimestamp {
    largest: Option<i64>,
    /// The `max_timestamp` and base offset of the segment that was scanned last.
    previous: Option<(i64, Offset)>,
}

impl LargestTimestamp {
    /// Merges the result of [`SegmentScan::largest`] into the search.
    pub fn add(&mut self, of_segment: Option<i64>) {
        self.largest = self.largest.max(of_segment);
    }

    /// Returns the largest timestamp found so far, or `None` if no scanned record has a timestamp.
    pub fn found(&self) -> Option<i64> {
        self.largest.filter(|timestamp| *timestamp >= 0)
    }
}

/// Finds the largest timestamp in one segment.
#[derive(Debug)]
pub struct SegmentScan {
    /// The fast path: looks up the record with the segment's `max_timestamp`. The whole segment is scanned only if that
    /// record is not found, for example after DeleteRecords.
    of_bound: Option<TimestampLookup>,
    whole: TimestampLookup,
}

impl SegmentScan {
    /// Returns the largest timestamp among the segment's records that are not deleted. Waits for the disk, like
    /// [`TimestampLookup::find`].
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn largest(&self) -> Result<Option<i64>, ReadError> {
        if let Some((_, timestamp, _)) = self.of_bound.as_ref().map_or(Ok(None), TimestampLookup::find)? {
            return Ok(Some(timestamp));
        }
        let mut largest = None;
        self.whole.scan(&mut |batch| {
            let header = batch.header();
            if header.base_offset >= self.whole.log_start_offset && header.record_count > 0 {
                largest = largest.max(Some(header.max_timestamp));
                return Ok(None);
            }
            for record in batch.records() {
                let record = record?;
                largest = largest.max((record.offset >= self.whole.log_start_offset).then_some(record.timestamp));
            }
            Ok(None)
        })?;
        Ok(largest)
    }

    /// Returns the lookup to pass to [`Log::is_still_valid`].
    pub fn lookup(&self) -> &TimestampLookup {
        &self.whole
    }
}

/// A search of one segment for the first record at or after a timestamp. It covers the batches that existed when the
/// lookup was created.
#[derive(Debug)]
pub struct TimestampLookup {
    file: Arc<dyn File>,
    path: PathBuf,
    segment: Offset,
    position: u64,
    size: u64,
    log_start_offset: Offset,
    generation: u64,
    timestamp: i64,
}

impl TimestampLookup {
    /// Returns the offset, timestamp and leader epoch of the first record at or after the requested timestamp. Returns
    /// `None` if all such records in this segment were deleted; a later segment may still have one.
    ///
    /// This call blocks on the disk and decompresses batches. The log may change meanwhile, so check the result with
    /// [`Log::is_still_valid`].
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn find(&self) -> Result<Option<FoundRecord>, ReadError> {
        self.scan(&mut |batch| {
            if batch.header().max_timestamp >= self.timestamp {
                for record in batch.records() {
                    let record = record?;
                    if record.timestamp >= self.timestamp && record.offset >= self.log_start_offset {
                        return Ok(Some((record.offset, record.timestamp, batch.header().partition_leader_epoch)));
                    }
                }
            }
            Ok(None)
        })
    }

    /// Passes each batch to `visit`, and stops as soon as `visit` returns a record.
    fn scan(
        &self,
        visit: &mut dyn FnMut(&RecordBatch) -> Result<Option<FoundRecord>, BatchError>,
    ) -> Result<Option<FoundRecord>, ReadError> {
        let path = &self.path;
        let mut scanner = BatchScanner::new(&*self.file, path, self.position, self.size, LOOKUP_BLOCK_BYTES);
        loop {
            let header: BatchHeader = match scanner.header()? {
                Scanned::Batch(header) => header,
                Scanned::End => return Ok(None),
                Scanned::Bad(source) => {
                    return Err(ReadError::Corrupt { path: path.clone(), position: scanner.position(), source });
                }
            };
            let position = scanner.position();
            let corrupt = |source| ReadError::Corrupt { path: path.clone(), position, source };
            // Check the CRC even if `visit` will skip the batch because of its timestamp. That timestamp may be
            // corrupt, and the batch may hold the wanted record.
            let batch = RecordBatch::parse(scanner.batch(&header)?).map_err(corrupt)?;
            batch.check_crc().map_err(corrupt)?;
            if let Some(found) = visit(&batch).map_err(corrupt)? {
                return Ok(Some(found));
            }
            scanner.skip(&header);
        }
    }
}

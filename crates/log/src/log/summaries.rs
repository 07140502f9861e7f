//! Lets a log open without reading its sealed segments.
//!
//! `segment-summaries` has what loading each segment would find out. A summary applies only while the segment's files
//! keep their lengths and modification times, and its offsets their leader epochs. Startup therefore still checks every
//! segment that a program has changed since its first summary, and still finds missing ones. What a disk corrupts silently is left to reads and
//! the scrubber.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::{Buf, BufMut};
use raftsman_records::crc32c;
use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::{CORRUPT_SUFFIX, SNAPSHOT_SUFFIX};
use crate::epoch_cache::EpochCache;
use crate::error::{LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::segment::Segment;
use crate::state_file::StateFile;
use crate::storage::LogStorage;

const VERSION: u8 = 1;
/// A running log rewrites the file once this fraction of its segments is missing from it, so that the cost of each roll
/// does not grow with the log.
const REWRITE_DIVISOR: usize = 32;

/// The summaries of a log that is being opened.
#[derive(Debug)]
pub(super) struct Summaries<'a> {
    entries: &'a [DirectoryEntry],
    /// The fingerprint and summary of each segment, by base offset.
    segments: BTreeMap<Offset, (u32, Vec<u8>)>,
}

impl<'a> Summaries<'a> {
    /// A missing or corrupt file has no summaries. `entries` is the listing of the log's directory.
    pub(super) fn read(storage: &LogStorage, entries: &'a [DirectoryEntry]) -> Result<Summaries<'a>, StorageError> {
        let decode = |content: &[u8]| {
            let mut rest = content.strip_prefix(&[VERSION])?;
            let mut segments = BTreeMap::new();
            while !rest.is_empty() {
                let (base_offset, fingerprint) = (rest.try_get_i64().ok()?, rest.try_get_u32().ok()?);
                let length = rest.try_get_u32().ok()? as usize;
                segments.insert(base_offset, (fingerprint, rest.split_off(..length)?.to_vec()));
            }
            Some(segments)
        };
        let stored = StateFile::SEGMENT_SUMMARIES.read(&*storage.fs, &storage.directory, decode)?;
        Ok(Summaries { entries, segments: stored.intact().unwrap_or_default() })
    }

    /// Returns the segment with these offsets, if it has a summary and has not changed since.
    pub(super) fn segment(
        &self,
        storage: &LogStorage,
        offsets: Range<Offset>,
        epochs: &EpochCache,
        now: WallTime,
    ) -> Option<Segment> {
        let (stored, summary) = self.segments.get(&offsets.start)?;
        let files = files_of(self.entries, &offsets);
        let size = files[0].filter(|_| fingerprint(&files, &offsets, epochs) == *stored)?.length;
        let mut segment = Segment::of_summary(storage, offsets.start, size, summary, now)?;
        segment.summarized_as = Some(*stored);
        Some(segment)
    }
}

/// The files that opening reads to check a segment. The first four are in the order of [`Segment::file_lengths`].
type SegmentFiles<'a> = [Option<&'a DirectoryEntry>; 6];

fn files_of<'a>(entries: &'a [DirectoryEntry], offsets: &Range<Offset>) -> SegmentFiles<'a> {
    [".log", ".index", ".timeindex", ".txnindex", CORRUPT_SUFFIX, SNAPSHOT_SUFFIX].map(|suffix| {
        let name = format!("{:020}{suffix}", if suffix == SNAPSHOT_SUFFIX { offsets.end } else { offsets.start });
        entries.binary_search_by(|entry| entry.name.cmp(&name)).ok().map(|i| &entries[i])
    })
}

fn fingerprint(files: &SegmentFiles<'_>, offsets: &Range<Offset>, epochs: &EpochCache) -> u32 {
    let mut fields = Vec::new();
    fields.put_i64(offsets.end);
    for file in files {
        fields.put_u64(file.map_or(u64::MAX, |file| file.length));
        fields.put_i64(file.map_or(0, |file| file.modified.0));
    }
    let entries = epochs.entries();
    let first = entries.partition_point(|entry| entry.start_offset <= offsets.start).saturating_sub(1);
    for entry in entries[first..].iter().take_while(|entry| entry.start_offset < offsets.end) {
        fields.put_i32(entry.epoch.0);
        fields.put_i64(entry.start_offset.max(offsets.start));
    }
    crc32c(&fields)
}

impl Log {
    /// Returns the sealed segments whose files are final and durable. After a corrupt segment, the indexes of aborted
    /// transactions may still change.
    fn summarizable_segments(&self) -> impl Iterator<Item = usize> {
        let is_synced = |i: &usize| self.end_of_segment(*i) < self.synced_offset || self.is_flushed();
        (0..self.segments.len() - 1)
            .take_while(move |i| is_synced(i) && !self.segments[*i].is_known_corrupt())
            .filter(|i| self.segments[*i].can_be_summarized())
    }

    fn count_missing_summaries(&self) -> usize {
        self.summarizable_segments().filter(|i| !self.segments[*i].is_summarized()).count()
    }

    /// Returns whether [`Log::write_summaries`] would make the next startup faster.
    pub fn wants_summaries(&self, is_closing: bool) -> bool {
        let tolerated = if is_closing { 0 } else { self.failed_summaries + self.segments.len() / REWRITE_DIVISOR };
        self.count_missing_summaries() > tolerated
    }

    /// Writes `segment-summaries`, without a sync. `entries` is a listing of the log's directory, which may be taken
    /// without the log's lock: a segment that has changed since then gets a summary that never applies.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn write_summaries(&mut self, entries: &[DirectoryEntry]) -> Result<(), LogError> {
        self.check_online()?;
        let mut content = vec![VERSION];
        let mut summarized = Vec::new();
        for i in self.summarizable_segments() {
            let (segment, offsets) = (&self.segments[i], self.segments[i].base_offset..self.end_of_segment(i));
            let files = files_of(entries, &offsets);
            // Another program may have removed or truncated a file, which the next startup has to notice.
            if files[..4].iter().map(|file| file.map_or(0, |file| file.length)).eq(segment.file_lengths()) {
                // A new fingerprint would hide what has changed since the first one.
                let fingerprint = segment.summarized_as.unwrap_or_else(|| fingerprint(&files, &offsets, &self.epochs));
                let summary = segment.summary();
                content.put_i64(offsets.start);
                content.put_u32(fingerprint);
                content.put_u32(summary.len() as u32);
                content.extend(summary);
                summarized.push((i, fingerprint));
            }
        }
        let written = StateFile::SEGMENT_SUMMARIES.write(&*self.storage.fs, &self.storage.directory, &content);
        self.take_offline_unless_transient(written)?;
        summarized.into_iter().for_each(|(i, fingerprint)| self.segments[i].summarized_as = Some(fingerprint));
        self.failed_summaries = self.count_missing_summaries();
        Ok(())
    }
}

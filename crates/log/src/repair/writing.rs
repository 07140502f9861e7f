//! Writes a repaired segment beside the corrupt one, and verifies it.

use std::io::{self, ErrorKind};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftsman_records::filler_batch;
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::segment_repair::{Content, Part};
use super::{SegmentBytes, SegmentRepair};
use crate::atomic_file::{TEMPORARY_SUFFIX, parent, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, MaskedFs, OpenMode, read_full_at};
use crate::segment::Segment;
use crate::storage::LogStorage;

const COPY_BYTES: u64 = 1 << 20;
/// The most offsets that a segment's indexes can address.
const MAX_SEGMENT_OFFSETS: Offset = 1 << 31;

/// The replacement of a corrupt segment, synced and verified, in temporary files. It consists of several segments if
/// several adjacent ones were lost.
#[derive(Debug)]
pub struct RepairedSegment {
    storage: LogStorage,
    paths: Vec<PathBuf>,
    /// The segments, whose indexes are still in memory.
    pub(crate) segments: Vec<Segment>,
}

impl Drop for RepairedSegment {
    fn drop(&mut self) {
        if let Err(error) = self.paths.iter().try_for_each(|path| remove_if_exists(&*self.storage.fs, path)) {
            tracing::warn!(%error, "could not remove an unused repaired segment");
        }
    }
}

pub(crate) fn temporary_path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
    storage.directory.join(format!("{base_offset:020}.log{TEMPORARY_SUFFIX}"))
}

/// Copies the byte range `bytes` of the file at `from` into `target`, starting at `position`. `to` is the path of
/// `target`, for error messages.
pub(crate) fn copy_range(
    fs: &dyn FileSystem,
    from: &Path,
    bytes: Range<u64>,
    to: &Path,
    target: &dyn File,
    position: u64,
) -> Result<(), StorageError> {
    let source = fs.open(from, OpenMode::Read).context("open", from)?;
    source.bypass_cache();
    let mut block = Vec::new();
    for start in bytes.clone().step_by(COPY_BYTES as usize) {
        block.resize(COPY_BYTES.min(bytes.end - start) as usize, 0);
        let read = read_full_at(&*source, &mut block, start).context("read", from)?;
        target.write_all_at(&block[..read], position + start - bytes.start).context("write", to)?;
    }
    Ok(())
}

impl SegmentRepair {
    /// Writes the intact and the fetched batches into new files, syncs them and reads them back.
    ///
    /// # Errors
    /// Fails on an I/O error. Also fails, with an error for which [`StorageError::is_corruption`] is true, if
    /// batches are still missing or the new file is invalid. The log is unchanged.
    pub fn write(&self, now: WallTime) -> Result<RepairedSegment, StorageError> {
        let storage = &self.target.storage;
        let mut repaired = RepairedSegment { storage: storage.clone(), paths: Vec::new(), segments: Vec::new() };
        let mut start = self.target.offsets.start;
        let mut rest = &self.parts[..];
        while start < self.target.offsets.end {
            let (count, end) = self.next_segment(start, rest);
            repaired.paths.push(temporary_path(storage, start));
            repaired.segments.push(self.write_segment(start..end, &rest[..count], now)?);
            rest = &rest[count..];
            start = end;
        }
        Ok(repaired)
    }

    /// Returns how many of `parts` go into the segment that begins at `start`, and where that segment ends.
    fn next_segment(&self, start: Offset, parts: &[Part]) -> (usize, Offset) {
        let max_end = start.saturating_add(MAX_SEGMENT_OFFSETS);
        // The intact batches stay in the first segment, so that no new segment overlaps with the old file.
        let min_count = parts.iter().rposition(|part| matches!(part.content, Content::Intact(_))).unwrap_or(0) + 1;
        let mut size = 0;
        for (i, part) in parts.iter().enumerate() {
            size += part.size();
            if i >= min_count && (size > self.target.max_segment_bytes || part.offsets.end > max_end) {
                return (i, parts[i - 1].offsets.end);
            }
            if i == 0 && part.offsets.end > max_end && part.offsets.start > start {
                return (0, part.offsets.start.min(max_end));
            }
        }
        let end = self.target.offsets.end;
        (parts.len(), if self.target.is_before_gap { end } else { end.min(max_end) })
    }

    fn write_segment(&self, offsets: Range<Offset>, parts: &[Part], now: WallTime) -> Result<Segment, StorageError> {
        let storage = &self.target.storage;
        let Range { start, end } = offsets;
        let path = temporary_path(storage, start);
        let invalid = |reason| StorageError::new("verify", &path, io::Error::new(ErrorKind::InvalidData, reason));
        let file = storage.fs.open(&path, OpenMode::Truncate).context("create", &path)?;
        let mut size = 0;
        for part in parts {
            let (from, bytes) = match &part.content {
                Content::Intact(bytes) => (self.path(""), bytes),
                Content::Fetched(bytes) => (self.spool_path(), bytes),
                Content::Missing => return Err(invalid("batches are missing")),
            };
            copy_range(&*storage.fs, &from, bytes.clone(), &path, &*file, size)?;
            size += bytes.end - bytes.start;
        }
        if !self.target.is_before_gap && parts.last().map_or(start, |last| last.offsets.end) < end {
            // The repaired batches end before the next segment begins. Append an empty batch at this segment's last
            // offset, because the gap would otherwise look like a lost segment.
            let last = self.with_offset_and_epoch(&filler_batch(0, LeaderEpoch::NONE), end - 1, end - 1);
            file.write_all_at(&last, size).context("write", &path)?;
            size += last.len() as u64;
        }
        // Use `context` instead of `sync_context`, so that a full disk is a transient error. A retry after this failed
        // sync is safe, because nothing relies on the temporary file yet.
        file.sync_data().context("write out", &path)?;

        let mut segment = Segment::unread(storage, start, size, now);
        let mut verified = 0;
        if let Some(written) = SegmentBytes::open(&*storage.fs, &path, start..end, Some(&self.target.epochs))? {
            written.file.bypass_cache();
            written.visit_valid(|position, header, bytes| {
                segment.note_batch(position, header, self.target.index_interval_bytes);
                verified += bytes.len() as u64;
                ControlFlow::Continue(())
            })?;
        }
        if verified != size {
            return Err(invalid("it has invalid batches"));
        }
        Ok(segment)
    }

    /// Durably copies the corrupt byte ranges of the original segment file into a new directory, one file per range.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn copy_corrupt_bytes(&self, directory: &Path) -> Result<(), StorageError> {
        let fs = &MaskedFs::new(self.target.storage.fs.clone(), false);
        fs.create_directories(directory).context("create", directory)?;
        for bytes in &self.corrupt {
            let path = directory.join(format!("{:020}.log.{}", self.base_offset(), bytes.start));
            let file = fs.open(&path, OpenMode::Truncate).context("create", &path)?;
            copy_range(fs, &self.path(""), bytes.clone(), &path, &*file, 0)?;
            file.sync_data().context("write out", &path)?;
        }
        [directory, parent(directory)].into_iter().try_for_each(|path| fs.sync_directory(path).sync_context(path))
    }
}

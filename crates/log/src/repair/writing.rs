//! Writes a repaired segment beside the corrupt one, and verifies it.

use std::io::{self, ErrorKind};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftsman_records::filler_batch;
use raftsman_types::{LeaderEpoch, WallTime};

use super::segment_repair::Content;
use super::{SegmentBytes, SegmentRepair};
use crate::atomic_file::{TEMPORARY_SUFFIX, parent, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode, read_full_at};
use crate::segment::Segment;
use crate::storage::LogStorage;

const COPY_BYTES: u64 = 1 << 20;

/// A complete segment that is synced and verified, in a temporary file.
#[derive(Debug)]
pub struct RepairedSegment {
    storage: LogStorage,
    pub(crate) path: PathBuf,
    /// The segment, whose indexes are still in memory. `None` once `Log::swap_repaired` has taken it.
    pub(crate) segment: Option<Segment>,
}

impl Drop for RepairedSegment {
    fn drop(&mut self) {
        if let Err(error) = remove_if_exists(&*self.storage.fs, &self.path) {
            tracing::warn!(%error, "could not remove an unused repaired segment");
        }
    }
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
    /// Writes the intact and the fetched batches into a new file, syncs it and reads it back.
    ///
    /// # Errors
    /// Fails on an I/O error. Also fails, with an error for which [`StorageError::is_corruption`] is true, if
    /// batches are still missing or the new file is invalid. The log is unchanged.
    pub fn write(&self, now: WallTime) -> Result<RepairedSegment, StorageError> {
        let storage = &self.target.storage;
        let path = self.path(TEMPORARY_SUFFIX);
        let mut repaired = RepairedSegment { storage: storage.clone(), path: path.clone(), segment: None };
        let invalid = |reason| StorageError::new("verify", &path, io::Error::new(ErrorKind::InvalidData, reason));
        let file = storage.fs.open(&path, OpenMode::Truncate).context("create", &path)?;
        let mut size = 0;
        for part in &self.parts {
            let (from, bytes) = match &part.content {
                Content::Intact(bytes) => (self.path(""), bytes),
                Content::Fetched(bytes) => (self.spool_path(), bytes),
                Content::Missing => return Err(invalid("batches are missing")),
            };
            copy_range(&*storage.fs, &from, bytes.clone(), &path, &*file, size)?;
            size += bytes.end - bytes.start;
        }
        let Range { start, end } = self.target.offsets;
        if !self.target.is_before_gap && self.parts.last().map_or(start, |last| last.offsets.end) < end {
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
        repaired.segment = Some(segment);
        Ok(repaired)
    }

    /// Durably copies the corrupt byte ranges of the original segment file into a new directory, one file per range.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn copy_corrupt_bytes(&self, directory: &Path) -> Result<(), StorageError> {
        let fs = &*self.target.storage.fs;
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

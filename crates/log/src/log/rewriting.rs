//! Writes again what recovery has read above the recovery point.
//!
//! After a failed sync, Linux keeps the unwritten pages in the page cache, marks them as clean, and reports the error only
//! once. The next process reads those pages, and its sync succeeds without writing them. Only a write makes them dirty
//! again. Dropping the pages instead can leave lasting read errors on ext4.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_records::RecordBatch;
use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::snapshot_path;
use crate::atomic_file::read_small;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode, read_full_at};
use crate::scanner::{BatchScanner, Scanned};
use crate::segment::Segment;
use crate::storage::LogStorage;
use crate::verdict::Evidence;

const BLOCK_BYTES: usize = 1 << 20;
/// Rewriting needs space on a copy-on-write file system, and must leave this much.
const MIN_FREE_BYTES: u64 = 512 << 20;

/// Rewrites the producer snapshots and indexes of the rolls that may not have been synced, and returns their paths for
/// the next flush. Call this before the files are verified, because the kernel can drop a clean page at any time.
pub(super) fn rewrite_rolled_files(storage: &LogStorage, evidence: &Evidence) -> Result<Vec<PathBuf>, StorageError> {
    if evidence.is_clean {
        return Ok(Vec::new());
    }
    let synced_end = evidence.synced_end();
    let rolls = evidence.segments.range(synced_end.max(1)..);
    let mut paths = Vec::from_iter(rolls.map(|(base_offset, _)| snapshot_path(storage, *base_offset)));
    // Recovery rebuilds the indexes of the later segments.
    if evidence.segments.contains_key(&synced_end)
        && let Some((base_offset, length)) = evidence.segments.range(..synced_end).next_back()
    {
        paths.extend(Segment::unread(storage, *base_offset, *length, WallTime(0)).index_paths(storage));
    }
    let mut rewritten = Vec::new();
    for path in paths {
        let bytes = match read_small(&*storage.fs, &path) {
            // Recovery rebuilds an unreadable file.
            Err(error) if error.is_unreadable() => None,
            read => read?,
        };
        if let Some(bytes) = bytes {
            let file = storage.fs.open(&path, OpenMode::ReadWrite).context("open", &path)?;
            file.write_all_at(&bytes, 0).context("write", &path)?;
            rewritten.push(path);
        }
    }
    Ok(rewritten)
}

impl Log {
    /// Rewrites the batches from offset `from` on. The active segment stays open until the next flush, because only an
    /// open file is sure to report a failed write-back. The other segments are synced and closed.
    pub(super) fn rewrite_batches(&mut self, from: Offset) -> Result<(), StorageError> {
        for i in 0..self.segments.len() {
            let next_base = self.segments.get(i + 1).map(|next| next.base_offset);
            let segment = &mut self.segments[i];
            // A repair replaces the file of an incomplete segment.
            if next_base.unwrap_or(self.log_end_offset) <= from || !segment.is_dirty() || segment.is_incomplete {
                continue;
            }
            rewrite_segment(&self.storage, segment, from)?;
            if next_base.is_some() {
                segment.file(&self.storage)?.sync_data().sync_context(&segment.path(&self.storage))?;
                segment.mark_synced(segment.size);
                segment.close_file();
            }
        }
        Ok(())
    }
}

/// Verifies each batch again, because the kernel may have dropped its pages since recovery has read it.
fn rewrite_segment(storage: &LogStorage, segment: &Segment, from: Offset) -> Result<(), StorageError> {
    let path = segment.path(storage);
    let changed = || {
        let reason = "its content has changed during recovery, because an earlier write did not reach the disk";
        StorageError::new("recover", &path, io::Error::other(reason))
    };
    let modified = WallTime(segment.modified(storage)?);
    let file = segment.file_to_write(storage)?;
    let start = segment.checked_floor_position(storage, from)?;
    let mut scanner = BatchScanner::new(&*file, &path, start, segment.size, BLOCK_BYTES);
    let disk = direct_reader_if_space_is_short(storage, &path, segment.size - start)?;
    let mut block = Vec::new();
    while scanner.position() < segment.size {
        let Scanned::Batch(header) = scanner.header()? else { return Err(changed()) };
        if header.next_offset() > from || !block.is_empty() {
            let batch = RecordBatch::parse(scanner.batch(&header)?).map_err(|_| changed())?;
            batch.check_crc().map_err(|_| changed())?;
            block.extend_from_slice(batch.bytes());
        }
        scanner.skip(&header);
        if block.len() >= BLOCK_BYTES || scanner.position() == segment.size {
            let position = scanner.position() - block.len() as u64;
            if !disk.as_ref().is_some_and(|disk| has_bytes(&**disk, &block, position)) {
                file.write_all_at(&block, position).context("write", &path)?;
            }
            block.clear();
        }
    }
    // Retention uses the modification time of a segment whose records have no timestamps.
    if segment.max_timestamp < 0 {
        storage.fs.set_modified(&path, modified).context("set the time of", &path)?;
    }
    Ok(())
}

/// With little space, only the blocks that the disk lacks are written. That is not the rule, because some file systems
/// serve direct reads from the page cache, as ext4 does with `data=journal`.
fn direct_reader_if_space_is_short(
    storage: &LogStorage,
    path: &Path,
    bytes: u64,
) -> Result<Option<Arc<dyn File>>, StorageError> {
    if storage.fs.space(&storage.directory).context("measure", &storage.directory)?.free >= bytes + MIN_FREE_BYTES {
        return Ok(None);
    }
    let file = storage.fs.open(path, OpenMode::Read).context("open", path)?;
    Ok(file.bypass_cache().then_some(file))
}

/// A block that cannot be read counts as missing.
fn has_bytes(file: &dyn File, expected: &[u8], position: u64) -> bool {
    let mut stored = vec![0; expected.len()];
    read_full_at(file, &mut stored, position).is_ok_and(|length| stored[..length] == *expected)
}

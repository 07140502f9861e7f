//! Reads the valid batches directly from the segment files of a replica that may be too corrupt to open as a log.

use std::io::ErrorKind;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftsman_types::{LeaderEpoch, Offset};

use super::{CopiedRange, SegmentBytes, copy_range};
use crate::atomic_file::{parent, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::{FileSystem, OpenMode};
use crate::log::base_offset_of;
use crate::scanner::Scanned;
use crate::segment::Segment;
use crate::storage::LogStorage;

/// Reads the first run of consecutive valid batches that end within `wanted`, up to about `max_bytes`.
/// Leader epochs are not checked.
///
/// # Errors
/// Fails on an I/O error.
pub fn salvage(
    fs: &dyn FileSystem,
    directory: &Path,
    wanted: Range<Offset>,
    max_bytes: usize,
) -> Result<Option<CopiedRange>, StorageError> {
    for (path, offsets) in segment_files(fs, directory)? {
        if offsets.end <= wanted.start || offsets.start >= wanted.end {
            continue;
        }
        let Some(segment) = SegmentBytes::open(fs, &path, offsets, None)? else { continue };
        let mut batches = Vec::new();
        let mut covered = None::<Range<Offset>>;
        // Where the previous valid batch ended: the file position and the offset that follow it.
        let mut previous = None::<(u64, Offset)>;
        segment.visit_valid(|position, header, bytes| {
            let adjacent_end = previous.filter(|(end, _)| *end == position).map(|(_, offset)| offset);
            let is_complete = covered.is_some() && (adjacent_end.is_none() || batches.len() >= max_bytes);
            if is_complete || header.next_offset() > wanted.end {
                return ControlFlow::Break(());
            }
            if header.next_offset() > wanted.start {
                let start = adjacent_end.map_or(header.base_offset, |end| end.max(wanted.start));
                covered.get_or_insert(start.min(header.base_offset)..0).end = header.next_offset();
                batches.extend_from_slice(bytes);
            }
            previous = Some((position + bytes.len() as u64, header.next_offset()));
            ControlFlow::Continue(())
        })?;
        if let Some(offsets) = covered {
            return Ok(Some(CopiedRange { offsets, batches: batches.into() }));
        }
    }
    Ok(None)
}

/// Returns the last offset and the leader epoch of the last valid batch.
///
/// # Errors
/// Fails on an I/O error.
pub fn last_salvageable_batch(
    fs: &dyn FileSystem,
    directory: &Path,
) -> Result<Option<(Offset, LeaderEpoch)>, StorageError> {
    let mut last = None;
    for (path, offsets) in segment_files(fs, directory)?.into_iter().rev() {
        if let Some(segment) = SegmentBytes::open(fs, &path, offsets, None)? {
            let mut end = 0;
            segment.visit_valid(|position, header, bytes| {
                last = Some((header.last_offset(), header.partition_leader_epoch));
                end = position + bytes.len() as u64;
                ControlFlow::Continue(())
            })?;
            segment.check_readable_from(end)?;
        }
        if last.is_some() {
            break;
        }
    }
    Ok(last)
}

/// Saves data that log recovery is about to truncate, because it may include records that were acknowledged after the
/// last checkpoint. Copies the segment, or its bytes from position `cut_at` on, into the quarantine `directory`. Does
/// nothing if those bytes contain no complete batch.
pub(crate) fn keep_truncated(
    storage: &LogStorage,
    directory: Option<&Path>,
    base_offset: Offset,
    cut_at: Option<u64>,
) -> Result<(), StorageError> {
    let Some(directory) = directory else { return Ok(()) };
    let fs = &*storage.fs;
    let from = Segment::log_path(storage, base_offset);
    // Pass `Offset::MAX - 1` as the end offset. `Offset::MAX` would mean "unknown", and the scan would then reject the
    // file's last batch if it follows an offset gap.
    let Some(segment) = SegmentBytes::open(fs, &from, base_offset..Offset::MAX - 1, None)? else { return Ok(()) };
    let position = cut_at.unwrap_or(0);
    let mut has_batch = matches!(segment.header_at(position)?, Scanned::Batch(_));
    segment.visit_valid_from(position, |_, _, _| {
        has_batch = true;
        ControlFlow::Break(())
    })?;
    if !has_batch {
        return Ok(());
    }
    let to = directory.join(from.file_name().unwrap_or_default());
    let keep = || {
        fs.create_directories(directory).context("create", directory)?;
        remove_if_exists(fs, &to)?;
        if cut_at.is_some() || fs.hard_link(&from, &to).is_err() {
            let file = fs.open(&to, OpenMode::Truncate).context("create", &to)?;
            copy_range(fs, &from, position..segment.length, &to, &*file, 0)?;
            file.sync_data().context("write out", &to)?;
        }
        [directory, parent(directory)].into_iter().try_for_each(|path| fs.sync_directory(path).sync_context(path))
    };
    match keep() {
        Ok(()) => tracing::info!(segment = %from.display(), "keeping a copy of the batches that recovery removes"),
        // The copy failed for a temporary reason, such as a full disk. Continue without it, because the log could
        // otherwise never be opened on a full disk.
        Err(error) if error.is_transient() => {
            tracing::warn!(%error, "cannot keep a copy of the batches that recovery removes")
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Lists the `.log` files in ascending order of base offset. Each has the offset range from its own base offset to that
/// of the next file, or to `Offset::MAX` for the last file.
pub(super) fn segment_files(
    fs: &dyn FileSystem,
    directory: &Path,
) -> Result<Vec<(PathBuf, Range<Offset>)>, StorageError> {
    let entries = match fs.list(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        listed => listed.context("list", directory)?,
    };
    let files: Vec<_> =
        entries.iter().filter_map(|entry| Some((&entry.name, base_offset_of(&entry.name, ".log")?))).collect();
    let ends = files.iter().skip(1).map(|(_, base)| *base).chain([Offset::MAX]);
    Ok(files.iter().zip(ends).map(|((name, base), end)| (directory.join(name), *base..end)).collect())
}

//! Reads the valid batches of a replica's directory without opening its log, which may be
//! impossible.

use std::io::ErrorKind;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftsman_types::{LeaderEpoch, Offset};

use super::{CopiedRange, SegmentBytes};
use crate::error::{IoContext, StorageError};
use crate::fs::FileSystem;
use crate::log::base_offset_of;

/// The first consecutive valid batches that have some of these offsets and none after them, up to
/// about `max_bytes`. Their leader epochs are not checked.
///
/// # Errors
/// Storage.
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
        let (mut batches, mut covered) = (Vec::new(), None::<Range<Offset>>);
        // The position and the offset after the previous valid batch.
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

/// The last offset and the leader epoch of the last valid batch.
///
/// # Errors
/// Storage.
pub fn last_salvageable_batch(
    fs: &dyn FileSystem,
    directory: &Path,
) -> Result<Option<(Offset, LeaderEpoch)>, StorageError> {
    let mut last = None;
    for (path, offsets) in segment_files(fs, directory)?.into_iter().rev() {
        if let Some(segment) = SegmentBytes::open(fs, &path, offsets, None)? {
            segment.visit_valid(|_, header, _| {
                last = Some((header.last_offset(), header.partition_leader_epoch));
                ControlFlow::Continue(())
            })?;
        }
        if last.is_some() {
            break;
        }
    }
    Ok(last)
}

/// The segments in ascending order, each with the offsets that it may have.
fn segment_files(fs: &dyn FileSystem, directory: &Path) -> Result<Vec<(PathBuf, Range<Offset>)>, StorageError> {
    let entries = match fs.list(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        listed => listed.context("list", directory)?,
    };
    let files: Vec<_> =
        entries.iter().filter_map(|entry| Some((&entry.name, base_offset_of(&entry.name, ".log")?))).collect();
    let ends = files.iter().skip(1).map(|(_, base)| *base).chain([Offset::MAX]);
    Ok(files.iter().zip(ends).map(|((name, base), end)| (directory.join(name), *base..end)).collect())
}

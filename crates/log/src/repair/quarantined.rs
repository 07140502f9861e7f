//! Removes the batches that another replica also has from a quarantine directory.

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftsman_types::{LeaderEpoch, Offset};

use super::salvage::segment_files;
use super::{SegmentBytes, copy_range};
use crate::atomic_file::{TEMPORARY_SUFFIX, parent, remove_if_exists};
use crate::error::{IoContext, StorageError};
use crate::fs::{FileSystem, OpenMode};

/// A summary of the valid batches in a quarantined segment.
#[derive(Debug)]
pub struct QuarantinedSegment {
    path: PathBuf,
    /// From the file's base offset to that of the next file, or to `Offset::MAX`.
    pub bounds: Range<Offset>,
    epochs: Vec<(LeaderEpoch, Range<Offset>)>,
}

impl QuarantinedSegment {
    /// Reads the first segment whose base offset is at least `from`.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn read(fs: &dyn FileSystem, directory: &Path, from: Offset) -> Result<Option<Self>, StorageError> {
        let found = segment_files(fs, directory)?.into_iter().find(|(_, bounds)| bounds.start >= from);
        let Some((path, bounds)) = found else { return Ok(None) };
        let mut epochs = Vec::<(LeaderEpoch, Range<Offset>)>::new();
        if let Some(file) = SegmentBytes::open(fs, &path, bounds.clone(), None)? {
            file.visit_valid(|_, header, _| {
                match epochs.last_mut().filter(|(epoch, _)| *epoch == header.partition_leader_epoch) {
                    Some((_, offsets)) => offsets.end = header.next_offset(),
                    None => epochs.push((header.partition_leader_epoch, header.base_offset..header.next_offset())),
                }
                ControlFlow::Continue(())
            })?;
        }
        Ok(Some(QuarantinedSegment { path, bounds, epochs }))
    }

    /// Returns the offset after the last valid batch.
    pub fn end_offset(&self) -> Offset {
        self.epochs.last().map_or(self.bounds.start, |(_, offsets)| offsets.end)
    }

    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.iter().find(|(_, offsets)| offsets.contains(&offset)).map(|(epoch, _)| *epoch)
    }

    /// Removes the records below `end` from this segment, and the segments that lie below `end`. Keeps all later
    /// bytes, valid or not.
    ///
    /// # Errors
    /// Fails on an I/O error. No later byte is lost.
    pub fn remove_below(&self, fs: &dyn FileSystem, end: Offset) -> Result<(), StorageError> {
        let directory = parent(&self.path);
        let files = segment_files(fs, directory)?;
        files.iter().filter(|(_, bounds)| bounds.end <= end).try_for_each(|(path, _)| remove_if_exists(fs, path))?;
        let Some(file) = SegmentBytes::open(fs, &self.path, self.bounds.clone(), None)? else { return Ok(()) };
        let mut cut = None;
        file.visit_valid(|position, header, bytes| {
            if header.next_offset() > end {
                return ControlFlow::Break(());
            }
            cut = Some((position + bytes.len() as u64, header.next_offset()));
            ControlFlow::Continue(())
        })?;
        let Some((position, base_offset)) = cut else { return Ok(()) };
        if position < file.length {
            let temporary = directory.join(format!("tail{TEMPORARY_SUFFIX}"));
            let tail = fs.open(&temporary, OpenMode::Truncate).context("create", &temporary)?;
            copy_range(fs, &self.path, position..file.length, &temporary, &*tail, 0)
                .and_then(|()| tail.sync_data().context("write out", &temporary))
                .or_else(|error| remove_if_exists(fs, &temporary).and(Err(error)))?;
            fs.rename(&temporary, &directory.join(format!("{base_offset:020}.log"))).context("rename", &temporary)?;
            fs.sync_directory(directory).sync_context(directory)?;
        }
        remove_if_exists(fs, &self.path)
    }
}

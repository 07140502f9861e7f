//! The [`Log`] methods for repairing a corrupt segment from other replicas: starting a repair, swapping in the repaired
//! segment, and serving batches to another replica's repair.

use std::ops::Range;
use std::path::Path;

use raftsman_records::BatchHeader;
use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::{CORRUPT_SUFFIX, base_offset_of, list_snapshots, read_snapshot, remove_snapshot};
use crate::atomic_file::{parent, remove_if_exists};
use crate::error::{IoContext, LogError, ReadError, StorageError};
use crate::fs::{DirectoryEntry, OpenMode};
use crate::repair::{
    CopiedRange, KnownTransactions, RepairTarget, RepairedSegment, SegmentRepair, copy_range, temporary_path,
};
use crate::segment::{FindError, Segment};

impl Log {
    /// Returns the base offsets of the segments that were found to be corrupt when the log was opened.
    pub fn incomplete_segments(&self) -> impl Iterator<Item = Offset> {
        self.segments.iter().filter(|segment| segment.is_incomplete).map(|segment| segment.base_offset)
    }

    /// Like [`Log::incomplete_segments`], but also returns the segments whose repair began before a restart, and those
    /// in which a replay found a wrong checksum.
    pub fn corrupt_segments(&self) -> impl Iterator<Item = Offset> {
        let corrupt = self.segments.iter().filter(|segment| segment.is_known_corrupt());
        corrupt.map(|segment| segment.base_offset)
    }

    /// Flags each segment that has a `.corrupt` marker file, and removes the marker files of segments that no longer
    /// exist.
    pub(super) fn restore_corruption_marks(&mut self, entries: &[DirectoryEntry]) -> Result<(), StorageError> {
        for entry in entries {
            let Some(base_offset) = base_offset_of(&entry.name, CORRUPT_SUFFIX) else { continue };
            let found = self.segments.iter_mut().find(|segment| segment.base_offset == base_offset);
            match found.filter(|_| base_offset < self.log_end_offset) {
                Some(segment) => segment.is_marked_corrupt = true,
                None => remove_if_exists(&*self.storage.fs, &self.storage.directory.join(&entry.name))?,
            }
        }
        Ok(())
    }

    /// Returns the base offset of the segment that contains `offset`, if any.
    pub fn segment_of(&self, offset: Offset) -> Option<Offset> {
        let index = self.segments.partition_point(|segment| segment.base_offset <= offset).checked_sub(1)?;
        (offset < self.log_end_offset).then(|| self.segments[index].base_offset)
    }

    /// Starts the repair of the segment with this base offset. Rolls the segment if it is the active one, and then
    /// flushes the log. Returns `None` if there is no such segment with records.
    ///
    /// # Errors
    /// An I/O error. The log goes offline, unless the error is transient.
    pub fn begin_repair(&mut self, base_offset: Offset, now: WallTime) -> Result<Option<SegmentRepair>, LogError> {
        self.check_online()?;
        let found = self.segments.binary_search_by_key(&base_offset, |segment| segment.base_offset);
        let Some(index) = found.ok().filter(|_| base_offset < self.log_end_offset) else { return Ok(None) };
        let path = self.segments[index].path(&self.storage);
        // Recreate the segment file if it is missing. Rolling and flushing the log, below, need the file.
        self.storage.fs.open(&path, OpenMode::Create).context("create", &path)?;
        if index + 1 == self.segments.len() {
            let rolled = self.roll(self.log_end_offset, now);
            self.take_offline_unless_transient(rolled)?;
        }
        self.flush(now)?;
        let segment = &self.segments[index];
        let end = self.segments[index + 1].base_offset;
        let transactions = self.known_transactions(base_offset..end)?;
        Ok(Some(SegmentRepair::new(RepairTarget {
            storage: self.storage.clone(),
            offsets: base_offset..end,
            size: segment.size,
            generation: self.generation,
            log_start_offset: self.log_start_offset,
            is_compacted: self.may_be_compacted(),
            is_incomplete: segment.is_incomplete,
            is_before_gap: segment.is_before_gap || (!segment.is_incomplete && end - base_offset > i64::from(i32::MAX)),
            max_segment_bytes: self.config.segment_bytes.max(segment.size).min(i32::MAX as u64),
            index_interval_bytes: self.config.index_interval_bytes,
            epochs: self.epochs.clone(),
            transactions,
        })))
    }

    fn known_transactions(&self, segment: Range<Offset>) -> Result<KnownTransactions, StorageError> {
        let at_start =
            read_snapshot(&self.storage, segment.start)?.map(|it| it.in_transactions().active()).unwrap_or_default();
        match self.find_aborted_transactions(&self.storage, segment.start, segment.end) {
            Ok(mut aborted) => {
                aborted.extend(self.presumed_aborts(segment));
                Ok(KnownTransactions { at_start, at_end: self.producers.active(), aborted, is_incomplete: false })
            }
            Err(error) if !error.is_corruption() => Err(error),
            Err(_) => Ok(KnownTransactions { is_incomplete: true, ..KnownTransactions::default() }),
        }
    }

    /// Updates `repair` with the current log start offset, so that it skips deleted records. Returns false if the
    /// segment has changed, in which case the repair must restart.
    pub fn update_repair(&self, repair: &mut SegmentRepair) -> bool {
        repair.target.log_start_offset = self.log_start_offset;
        repair.drop_settled();
        self.index_of(repair).is_some()
    }

    fn index_of(&self, repair: &SegmentRepair) -> Option<usize> {
        let RepairTarget { storage, offsets, size, generation, .. } = &repair.target;
        let index = self.segments.binary_search_by_key(&offsets.start, |segment| segment.base_offset).ok()?;
        let is_unchanged = *generation == self.generation
            && storage.directory == self.storage.directory
            && self.segments[index].size == *size
            && self.segments.get(index + 1)?.base_offset == offsets.end;
        is_unchanged.then_some(index)
    }

    /// Replaces a corrupt segment, durably. Returns false if the segment has
    /// changed since the repair began.
    ///
    /// # Errors
    /// An I/O error. After a transient error, the log keeps the old segment. Any other error takes the log offline.
    pub fn swap_repaired(&mut self, repair: &SegmentRepair, mut repaired: RepairedSegment) -> Result<bool, LogError> {
        self.check_online()?;
        let Some(index) = self.index_of(repair) else { return Ok(false) };
        self.storage.reserve_files()?;
        self.forget_journalled(repair.target.offsets.end)?;
        if !repair.restores_original() {
            // The fetched batches may have records that compaction had removed from this replica, and lack others.
            let change = self.forget_progress(repair.base_offset());
            let forgotten = self.side_files.apply(&self.storage, change);
            self.take_offline_unless_transient(forgotten)?;
            self.harmless_gaps.exclude_below(repair.target.offsets.end);
        }
        let was_missed = repair.target.is_incomplete || self.segments[index].lacks_producer_state;
        let rebuilds = was_missed || !repair.restores_original() || repaired.segments.len() > 1;
        let swapped = self.replace_segment(index, std::mem::take(&mut repaired.segments), rebuilds);
        self.take_offline_on_error(swapped)?;
        repair.mark(false);
        Ok(true)
    }

    fn replace_segment(
        &mut self,
        index: usize,
        mut segments: Vec<Segment>,
        rebuilds_transactions: bool,
    ) -> Result<(), StorageError> {
        let storage = self.storage.clone();
        // Invalidate running flushes and compactions, because they refer to the old file.
        self.generation += 1;
        let end = self.segments[index + 1].base_offset;
        if rebuilds_transactions && self.segments[index].is_known_corrupt() && !self.active().is_known_corrupt() {
            // Release 0.5.0 may have left a snapshot within the active segment, which lacks the repaired batches.
            let active_base = self.active().base_offset;
            let mut later = list_snapshots(&storage)?.into_iter().filter(|offset| *offset > active_base);
            later.try_for_each(|offset| remove_snapshot(&storage, offset))?;
        }
        self.side_files.remove_recovery_snapshot(&storage)?;
        self.count_bytes_after(None);
        let old = &mut self.segments[index];
        // Remove what is derived from the batches first, so that after a crash it is rebuilt for whichever segment files
        // are in place.
        let [offset_index, time_index, _] = old.index_paths(&storage);
        [offset_index, time_index].iter().try_for_each(|path| remove_if_exists(&*storage.fs, path))?;
        if rebuilds_transactions && !old.is_before_gap {
            let mut ends = segments.iter().skip(1).map(|segment| segment.base_offset).chain([end]);
            ends.try_for_each(|offset| remove_snapshot(&storage, offset))?;
        }
        storage.sync_directory()?;
        // Rename the newest segment first. A crash then leaves the corrupt segment with fewer missing offsets.
        for segment in segments.iter_mut().rev() {
            let written = temporary_path(&storage, segment.base_offset);
            storage.fs.rename(&written, &segment.path(&storage)).context("rename", &written)?;
            storage.sync_directory()?;
            segment.is_before_gap = std::mem::take(&mut old.is_before_gap);
            match rebuilds_transactions {
                true => segment.invalidate_transaction_index(&storage)?,
                false => segment.transactions = std::mem::take(&mut old.transactions),
            }
            segment.seal(&storage, true)?;
        }
        self.segments.splice(index..=index, segments);
        self.side_files.on_names_changed();
        if rebuilds_transactions {
            self.restore_producers(list_snapshots(&storage)?)?;
        }
        Ok(())
    }

    /// Reads the first batches in `wanted`, up to about `max_bytes`, for the repair of another replica.
    ///
    /// # Errors
    /// As for [`Log::read`].
    pub fn read_range(&self, wanted: Range<Offset>, max_bytes: usize) -> Result<Option<CopiedRange>, ReadError> {
        let from = wanted.start.max(self.log_start_offset);
        let upto = wanted.end.min(self.log_end_offset);
        if from >= upto {
            return Ok(None);
        }
        let first_base = |batches: &[u8]| BatchHeader::parse(batches).ok().map(|header| header.base_offset);
        let read = self.read(from, max_bytes, upto, true)?;
        let batches = bytes::Bytes::from(read.chunks.concat());
        let offsets = match first_base(&batches) {
            Some(base_offset) => base_offset.min(from)..read.next_offset,
            // No batch was read, so report that the range has no records. That is known only up to the next batch's
            // base offset, so end the reported range there.
            None => {
                let next = self.read(from, 1, self.log_end_offset, true)?;
                from..next.chunks.first().and_then(|chunk| first_base(chunk)).unwrap_or(from).min(upto)
            }
        };
        Ok((!offsets.is_empty()).then_some(CopiedRange { offsets, batches }))
    }

    /// The file position of a segment's batches from `offset` on, and a base offset for them. In a corrupt segment,
    /// the position may be too early.
    fn start_of_tail(&self, segment: &Segment, offset: Offset) -> Result<(u64, Offset), StorageError> {
        if offset <= segment.base_offset {
            return Ok((0, segment.base_offset));
        }
        match segment.find(&self.storage, &*segment.reader(&self.storage)?, offset) {
            Ok(Some(found)) => Ok((found.position, found.header.base_offset.clamp(segment.base_offset, offset))),
            Err(FindError::Storage(error)) if !error.is_unreadable() => Err(error),
            _ => Ok((segment.floor_position(&self.storage, offset)?, segment.base_offset)),
        }
    }

    /// Durably copies the batches from `offset` on into a new directory, as a backup before a truncation. Whole
    /// segments are hard-linked if the file system supports it.
    ///
    /// # Errors
    /// An I/O error.
    pub fn copy_tail(&mut self, offset: Offset, directory: &Path, now: WallTime) -> Result<(), LogError> {
        self.flush(now)?;
        let fs = &*self.storage.fs;
        fs.create_directories(directory).context("create", directory)?;
        let first = self.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
        for segment in &self.segments[first..] {
            let from = segment.path(&self.storage);
            let (start, base_offset) = self.start_of_tail(segment, offset)?;
            let to = directory.join(format!("{base_offset:020}.log"));
            // Copy the segment that contains `offset` instead of hard-linking it. The log is about to be truncated at
            // `offset`, which shortens that file in place, so a hard link would lose the records too.
            if segment.base_offset <= offset || fs.hard_link(&from, &to).is_err() {
                let file = fs.open(&to, OpenMode::Truncate).context("create", &to)?;
                copy_range(fs, &from, start..segment.size, &to, &*file, 0)?;
                file.sync_data().context("write out", &to)?;
            }
        }
        for path in [directory, parent(directory)] {
            fs.sync_directory(path).sync_context(path)?;
        }
        Ok(())
    }
}

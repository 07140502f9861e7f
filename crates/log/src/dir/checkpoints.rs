//! The checkpoint files that the logs of a directory share.

use std::collections::BTreeMap;

use raftsman_env::sync::MutexGuard;
use raftsman_types::{Offset, TopicPartition};

use super::offset_file::{OffsetFile, Offsets};
use super::{DirectoryError, LogDirectory};

const NAMES: [&str; 4] = [
    "recovery-point-offset-checkpoint",
    "log-start-offset-checkpoint",
    "cleaner-offset-checkpoint",
    "replication-offset-checkpoint",
];
// Indexes into `NAMES`.
const RECOVERY_POINTS: usize = 0;
const LOG_START_OFFSETS: usize = 1;
const COMPACTED_OFFSETS: usize = 2;
const HIGH_WATERMARKS: usize = 3;

/// A partition's entries in the four checkpoint files. `None` means that a file has no entry for it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CheckpointEntry {
    pub recovery_point: Option<Offset>,
    pub log_start_offset: Option<Offset>,
    pub compacted_upto: Option<Offset>,
    pub high_watermark: Option<Offset>,
}

impl CheckpointEntry {
    fn in_file(&self, index: usize) -> Option<Offset> {
        [self.recovery_point, self.log_start_offset, self.compacted_upto, self.high_watermark][index]
    }
}

/// Access to the checkpoint files. A missing or corrupt file reads as an empty map, because it can be rebuilt from the
/// logs. All changes are durable on return. The `write_*` methods replace all entries. The `update_*` methods change
/// only the given partitions, so their cost does not depend on the number of other partitions.
impl LogDirectory {
    /// Replaces the content of all checkpoint files. Returns whether the high watermark checkpoint needed a write.
    pub fn write_checkpoints(&self, entries: &[(TopicPartition, CheckpointEntry)]) -> Result<bool, DirectoryError> {
        let mut is_written = [false; NAMES.len()];
        for (index, file) in self.offset_files()?.iter_mut().enumerate() {
            let offsets = entries.iter().filter_map(|(name, entry)| Some((name.clone(), entry.in_file(index)?)));
            is_written[index] = file.replace(&*self.fs, &offsets.collect())?;
        }
        Ok(is_written[HIGH_WATERMARKS])
    }

    /// Sets these partitions' entries in all checkpoint files. Returns whether the high watermark checkpoint needed a
    /// write.
    pub fn update_checkpoints(&self, entries: &[(TopicPartition, CheckpointEntry)]) -> Result<bool, DirectoryError> {
        let mut is_written = [false; NAMES.len()];
        for (index, file) in self.offset_files()?.iter_mut().enumerate() {
            entries.iter().for_each(|(name, entry)| file.set(name, entry.in_file(index)));
            is_written[index] = file.write(&*self.fs)?;
        }
        Ok(is_written[HIGH_WATERMARKS])
    }

    pub fn update_log_start_offsets(&self, starts: &[(TopicPartition, Offset)]) -> Result<(), DirectoryError> {
        let file = &mut self.offset_files()?[LOG_START_OFFSETS];
        starts.iter().for_each(|(name, start)| file.set(name, Some(*start)));
        file.write(&*self.fs)?;
        Ok(())
    }

    /// Merges the updates in `log-start-offset-checkpoint.changes` into `log-start-offset-checkpoint`.
    pub fn merge_log_start_changes(&self) -> Result<(), DirectoryError> {
        let file = &mut self.offset_files()?[LOG_START_OFFSETS];
        if file.has_changes() {
            file.consolidate(&*self.fs)?;
        }
        Ok(())
    }

    /// Merges each `*.changes` file into its checkpoint file, and rewrites checkpoint files that are missing or
    /// corrupt. Does nothing before this process's first checkpoint.
    pub fn consolidate_checkpoints(&self) -> Result<(), DirectoryError> {
        let mut files = self.checkpoints.lock();
        Ok(files.iter_mut().try_for_each(|file| file.consolidate(&*self.fs))?)
    }

    /// Returns the recovery point of each log: everything below it was flushed.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_recovery_points(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(RECOVERY_POINTS)
    }

    /// Writes the `Log::recovery_point` of every log. Afterwards, call `Log::on_recovery_point_checkpointed` on each
    /// log.
    pub fn write_recovery_points(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(RECOVERY_POINTS, offsets)
    }

    /// Returns the high watermark of each partition, as last checkpointed.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_high_watermarks(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(HIGH_WATERMARKS)
    }

    pub fn write_high_watermarks(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(HIGH_WATERMARKS, offsets)
    }

    /// Returns the checkpointed log start offsets. A log that starts at its first segment's base offset needs no entry.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_log_start_offsets(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(LOG_START_OFFSETS)
    }

    pub fn write_log_start_offsets(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(LOG_START_OFFSETS, offsets)
    }

    /// Returns the offset up to which each log is compacted.
    pub fn read_compacted_offsets(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(COMPACTED_OFFSETS)
    }

    /// Writes the offset up to which each log is compacted. Call this before `Log::on_recovery_point_checkpointed`,
    /// which makes a truncated log trust its checkpoint entries again. The log's old entry may be too high, and would
    /// then make newly appended records look compacted.
    pub fn write_compacted_offsets(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(COMPACTED_OFFSETS, offsets)
    }

    /// Removes partitions from all four checkpoint files. After an error, the next checkpoint completes the removal.
    pub(super) fn forget_offsets(&self, partitions: &[TopicPartition]) -> Result<(), DirectoryError> {
        let mut files = self.offset_files()?;
        let mut changed = Vec::new();
        for file in files.iter_mut() {
            let mut has_removed = false;
            partitions.iter().for_each(|name| has_removed |= file.remove(name));
            changed.extend(has_removed.then_some(file));
        }
        Ok(changed.into_iter().try_for_each(|file| file.write(&*self.fs).map(drop))?)
    }

    pub(super) fn forget_recovery_points(&self, partitions: &[TopicPartition]) -> Result<(), DirectoryError> {
        let file = &mut self.offset_files()?[RECOVERY_POINTS];
        partitions.iter().for_each(|name| _ = file.remove(name));
        file.write(&*self.fs)?;
        Ok(())
    }

    /// Locks the checkpoint files for a change. The first call reads them from disk.
    fn offset_files(&self) -> Result<MutexGuard<'_, Vec<OffsetFile>>, DirectoryError> {
        let mut files = self.checkpoints.lock();
        for name in &NAMES[files.len()..] {
            files.push(OffsetFile::read(&*self.fs, self.path.join(name))?);
        }
        Ok(files)
    }

    fn read_offsets(&self, index: usize) -> Result<Offsets, DirectoryError> {
        Ok(OffsetFile::read(&*self.fs, self.path.join(NAMES[index]))?.offsets)
    }

    fn write_offsets(&self, index: usize, offsets: &Offsets) -> Result<(), DirectoryError> {
        self.offset_files()?[index].replace(&*self.fs, offsets)?;
        Ok(())
    }
}

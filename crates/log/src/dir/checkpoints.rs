use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::PoisonError;

use raftsman_types::{Offset, TopicPartition};

use super::{DirectoryError, LogDirectory};
use crate::atomic_file::{read_small, write_atomically};
use crate::checkpoint::{checkpoint_lines, format_checkpoint, parse_checkpoint};
use crate::error::LogError;

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const LOG_START_OFFSETS: &str = "log-start-offset-checkpoint";
const COMPACTED_OFFSETS: &str = "cleaner-offset-checkpoint";

struct Line<'a>(&'a TopicPartition, Offset);

impl fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.0.topic, self.0.partition, self.1)
    }
}

/// The checkpoint files of a log directory. Reading a missing file returns an empty map; writing
/// replaces the whole file durably.
impl LogDirectory {
    /// The recovery point of each log: everything below it was flushed.
    ///
    /// # Errors
    /// Storage, or a file that is not a checkpoint.
    pub fn read_recovery_points(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(RECOVERY_POINTS)
    }

    /// Writes the `Log::recovery_point` of every log. Call `Log::recovery_point_checkpointed` on
    /// each one afterwards.
    pub fn write_recovery_points(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(RECOVERY_POINTS, offsets)
    }

    /// The high watermark of each partition, as last checkpointed.
    ///
    /// # Errors
    /// Storage, or a file that is not a checkpoint.
    pub fn read_high_watermarks(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(HIGH_WATERMARKS)
    }

    pub fn write_high_watermarks(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(HIGH_WATERMARKS, offsets)
    }

    /// The start offset of each log that does not start at its first segment's base offset.
    ///
    /// # Errors
    /// Storage, or a file that is not a checkpoint.
    pub fn read_log_start_offsets(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(LOG_START_OFFSETS)
    }

    pub fn write_log_start_offsets(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(LOG_START_OFFSETS, offsets)
    }

    /// The offset up to which each log is compacted. An unreadable file counts as missing, because
    /// only the next compaction depends on it: it starts at the beginning of each log.
    pub fn read_compacted_offsets(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        match self.read_offsets(COMPACTED_OFFSETS) {
            Err(DirectoryError::Log(error @ LogError::MalformedFile { .. })) => {
                tracing::warn!(%error, "compaction will start at the beginning of each log");
                Ok(BTreeMap::new())
            }
            read => read,
        }
    }

    /// Writes the `Log::compacted_upto` of every log. Call it before
    /// `Log::recovery_point_checkpointed`: records written after a truncation must not count as
    /// compacted.
    pub fn write_compacted_offsets(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(COMPACTED_OFFSETS, offsets)
    }

    /// Removes partitions from all four files. The other lines are copied without being parsed.
    pub(super) fn forget_offsets(&self, partitions: &[TopicPartition]) -> Result<(), DirectoryError> {
        let _guard = self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner);
        let names: BTreeSet<String> = partitions.iter().map(|at| format!("{} {}", at.topic, at.partition)).collect();
        for name in [RECOVERY_POINTS, HIGH_WATERMARKS, LOG_START_OFFSETS, COMPACTED_OFFSETS] {
            let path = self.path.join(name);
            let Some(bytes) = self.read_checkpoint(&path)? else { continue };
            let mut lines = checkpoint_lines(&path, &bytes)?;
            let count = lines.len();
            lines.retain(|line| line.rsplit_once(' ').is_none_or(|(name, _)| !names.contains(name)));
            if lines.len() < count {
                write_atomically(&*self.fs, &path, format_checkpoint(lines.into_iter()).as_bytes())?;
            }
        }
        Ok(())
    }

    /// An empty file counts as missing: Kafka creates the files long before it first writes them.
    fn read_checkpoint(&self, path: &Path) -> Result<Option<Vec<u8>>, DirectoryError> {
        Ok(read_small(&*self.fs, path)?.filter(|bytes| !bytes.is_empty()))
    }

    fn read_offsets(&self, name: &str) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        let path = self.path.join(name);
        let Some(bytes) = self.read_checkpoint(&path)? else { return Ok(BTreeMap::new()) };
        let entries = parse_checkpoint(&path, &bytes, |words| match words {
            [topic, partition, offset] => {
                let partition = TopicPartition { topic: (*topic).into(), partition: partition.parse().ok()? };
                Some((partition, offset.parse().ok()?))
            }
            _ => None,
        })?;
        Ok(entries.into_iter().collect())
    }

    fn write_offsets(&self, name: &str, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        let _guard = self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = offsets.iter().map(|(partition, offset)| Line(partition, *offset));
        write_atomically(&*self.fs, &self.path.join(name), format_checkpoint(lines).as_bytes())?;
        Ok(())
    }
}

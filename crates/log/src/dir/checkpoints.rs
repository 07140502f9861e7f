//! The checkpoint files that the logs of a directory share.
//!
//! Kafka's format has no checksum, and a wrong log start offset would delete records. The last entry
//! is therefore a checksum of the others. It has the form of a partition that cannot exist, so Kafka
//! and earlier releases ignore it, and drop it with their first checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::PoisonError;

use raftsman_records::crc32c;
use raftsman_types::{Offset, TopicPartition};

use super::{DirectoryError, LogDirectory};
use crate::atomic_file::{read_small, write_atomically};
use crate::checkpoint::{checkpoint_lines, format_checkpoint};
use crate::error::LogError;

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const LOG_START_OFFSETS: &str = "log-start-offset-checkpoint";
const COMPACTED_OFFSETS: &str = "cleaner-offset-checkpoint";
const ALL: [&str; 4] = [RECOVERY_POINTS, HIGH_WATERMARKS, LOG_START_OFFSETS, COMPACTED_OFFSETS];
/// The fake topic and partition that identify the checksum line. The checksum follows as a negative offset, because
/// release 0.2.0 would preserve an entry with a positive recovery point.
const CHECKSUM_PREFIX: &str = "__checksum -1 ";

fn checksum_line(lines: &[impl AsRef<str>]) -> String {
    let text: Vec<&str> = lines.iter().map(AsRef::as_ref).collect();
    format!("{CHECKSUM_PREFIX}{}", -1 - i64::from(crc32c(text.join("\n").as_bytes())))
}

fn format_offsets(mut lines: Vec<String>) -> String {
    if !lines.is_empty() {
        lines.push(checksum_line(&lines));
    }
    format_checkpoint(lines.into_iter())
}

/// Returns the lines of a file, checked against the checksum if there is one.
fn checked_lines<'a>(path: &Path, bytes: &'a [u8]) -> Result<Vec<&'a str>, LogError> {
    let mut lines = checkpoint_lines(path, bytes)?;
    let malformed = |reason: &str| LogError::MalformedFile { path: path.to_owned(), reason: reason.to_owned() };
    match lines.pop_if(|line| line.starts_with(CHECKSUM_PREFIX)) {
        Some(stored) if stored != checksum_line(&lines) => Err(malformed("its checksum is wrong")),
        _ if !bytes.ends_with(b"\n") => Err(malformed("its last line is incomplete")),
        _ => Ok(lines),
    }
}

fn parse_offsets(path: &Path, bytes: &[u8]) -> Result<BTreeMap<TopicPartition, Offset>, LogError> {
    let entry = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [topic, partition, offset] => {
            let partition = partition.parse().ok().filter(|partition| *partition >= 0)?;
            Some((TopicPartition { topic: topic.into(), partition }, offset.parse().ok()?))
        }
        _ => None,
    };
    let invalid =
        |line| LogError::MalformedFile { path: path.to_owned(), reason: format!("line {line:?} is not a valid entry") };
    checked_lines(path, bytes)?.into_iter().map(|line| entry(line).ok_or_else(|| invalid(line))).collect()
}

/// Access to the checkpoint files. A missing or corrupt file reads as an empty map, because it can be rebuilt from the
/// logs. A write replaces the whole file durably.
impl LogDirectory {
    /// Returns whether all checkpoint files exist and are intact.
    ///
    /// # Errors
    /// An I/O error.
    pub fn has_intact_checkpoints(&self) -> Result<bool, DirectoryError> {
        for path in ALL.map(|name| self.path.join(name)) {
            if self.read_checkpoint(&path)?.is_none_or(|bytes| parse_offsets(&path, &bytes).is_err()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the recovery point of each log: everything below it was flushed.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_recovery_points(&self) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        self.read_offsets(RECOVERY_POINTS)
    }

    /// Writes the `Log::recovery_point` of every log. Call `Log::on_recovery_point_checkpointed` on
    /// each one afterwards.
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

    /// Returns the start offset of each log that does not start at its first segment's base offset.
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

    /// Writes the `Log::compacted_upto` of every log. Call it before
    /// `Log::on_recovery_point_checkpointed`: records written after a truncation must not count as
    /// compacted.
    pub fn write_compacted_offsets(&self, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        self.write_offsets(COMPACTED_OFFSETS, offsets)
    }

    /// Removes partitions from all four checkpoint files. The other lines are copied without being parsed.
    pub(super) fn forget_offsets(&self, partitions: &[TopicPartition]) -> Result<(), DirectoryError> {
        let _guard = self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner);
        let names: BTreeSet<String> = partitions.iter().map(|at| format!("{} {}", at.topic, at.partition)).collect();
        for name in ALL {
            let path = self.path.join(name);
            let Some(bytes) = self.read_checkpoint(&path)? else { continue };
            // A corrupt file can be skipped, because its entries are never used.
            let Ok(mut lines) = checked_lines(&path, &bytes) else { continue };
            let count = lines.len();
            lines.retain(|line| line.rsplit_once(' ').is_none_or(|(name, _)| !names.contains(name)));
            if lines.len() < count {
                write_atomically(
                    &*self.fs,
                    &path,
                    format_offsets(lines.into_iter().map(str::to_owned).collect()).as_bytes(),
                )?;
            }
        }
        Ok(())
    }

    /// Reads a checkpoint file. Returns `None` if it is missing or empty, because Kafka creates these files long before
    /// it first writes them.
    fn read_checkpoint(&self, path: &Path) -> Result<Option<Vec<u8>>, DirectoryError> {
        Ok(read_small(&*self.fs, path)?.filter(|bytes| !bytes.is_empty()))
    }

    fn read_offsets(&self, name: &str) -> Result<BTreeMap<TopicPartition, Offset>, DirectoryError> {
        let path = self.path.join(name);
        let Some(bytes) = self.read_checkpoint(&path)? else { return Ok(BTreeMap::new()) };
        Ok(parse_offsets(&path, &bytes).unwrap_or_else(|error| {
            tracing::warn!("{error}; the file is rebuilt from the logs");
            BTreeMap::new()
        }))
    }

    fn write_offsets(&self, name: &str, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), DirectoryError> {
        let _guard = self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = offsets.iter().map(|(at, offset)| format!("{} {} {offset}", at.topic, at.partition)).collect();
        write_atomically(&*self.fs, &self.path.join(name), format_offsets(lines).as_bytes())?;
        Ok(())
    }
}

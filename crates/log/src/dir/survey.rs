//! Read-only inspection of a log directory. It takes no lock, so it works while Kafka is running. A file that is
//! deleted during the inspection is treated as missing. Every error includes the file's path.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use raftsman_records::{DEFAULT_MAX_DECOMPRESSED_BYTES, RecordBatch};
use raftsman_types::{LeaderEpoch, TopicId, TopicPartition};

use super::LOCK_NAME;
use super::partitions::partition_of;
use crate::atomic_file::read_small;
use crate::epoch_file::EPOCH_FILE_NAME;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{FileSystem, OpenMode, RealFs, is_locked};
use crate::log::{CONVERSION_RESERVE_BYTES, base_offset_of, read_topic_id};
use crate::raw::leader_epochs;
use crate::scanner::{BatchScanner, Scanned};

const BLOCK_BYTES: usize = 256 * 1024;

/// A replica as described by its directory name, `partition.metadata` and `leader-epoch-checkpoint`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedReplica {
    pub path: PathBuf,
    pub topic: String,
    pub partition: i32,
    /// The topic id, or `None` if `partition.metadata` is missing or malformed.
    pub topic_id: Option<TopicId>,
    /// The latest leader epoch, or `None` if `leader-epoch-checkpoint` is missing, empty or malformed.
    pub last_epoch: Option<LeaderEpoch>,
}

/// Returns whether Kafka or Raftsman holds the lock of a log directory.
pub fn is_in_use(directory: &Path) -> io::Result<bool> {
    let path = directory.join(LOCK_NAME);
    Ok(is_locked(&path).context("check the lock on", &path)?)
}

/// Returns the replicas in a log directory, ordered by name, without deleted, stray and future ones.
pub fn survey(directory: &Path) -> io::Result<Vec<SurveyedReplica>> {
    let fs = RealFs::new();
    let mut replicas = Vec::new();
    for entry in fs.list(directory).context("list", directory)? {
        let Some(TopicPartition { topic, partition }) = partition_of(&entry) else { continue };
        let path = directory.join(&entry.name);
        let topic_id = match read_topic_id(&fs, &path) {
            Err(LogError::Storage(error)) => return Err(error.into()),
            read => read.ok().flatten(),
        };
        let epochs_path = path.join(EPOCH_FILE_NAME);
        let epochs = read_small(&fs, &epochs_path)?.and_then(|bytes| leader_epochs(&epochs_path, &bytes).ok());
        let last_epoch = epochs.and_then(|epochs| epochs.last().map(|(epoch, _)| *epoch));
        replicas.push(SurveyedReplica { path, topic: topic.to_string(), partition, topic_id, last_epoch });
    }
    Ok(replicas)
}

/// The result of a dry run of converting legacy messages (from before Kafka 0.11) in replicas to the current format.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConversionForecast {
    /// The size of the segments that begin with a legacy message.
    pub bytes: u64,
    /// An error message for each segment that cannot be converted.
    pub problems: Vec<String>,
    growth: u64,
    largest_segment: u64,
}

impl ConversionForecast {
    /// Adds a replica to the forecast by converting its legacy messages in memory. A segment that does not begin with a
    /// legacy message is skipped.
    pub fn add(&mut self, replica: &Path) -> io::Result<()> {
        // An invalid segment tail is reported only if another segment follows. In the last segment, it may be just a
        // torn write.
        let mut bad_end = None;
        visit_segments(replica, 0, |scanner, path, length| {
            self.problems.extend(bad_end.take());
            if scanner.legacy_message()?.is_none() {
                return Ok(());
            }
            scanner.read_in_blocks_of(BLOCK_BYTES);
            while let Some(message) = scanner.legacy_message()? {
                match message.to_batch(LeaderEpoch(0)) {
                    Ok(batch) => self.growth += batch.len().saturating_sub(message.size_in_bytes) as u64,
                    Err(error) => {
                        self.problems.push(format!("{}, position {}: {error}", path.display(), scanner.position()));
                        return Ok(());
                    }
                }
                scanner.advance(message.size_in_bytes);
            }
            if let Scanned::Bad(error) = scanner.header()? {
                bad_end = Some(format!("{} is corrupt at position {}: {error}", path.display(), scanner.position()));
            }
            self.bytes += length;
            self.largest_segment = self.largest_segment.max(length);
            Ok(())
        })
    }

    /// Returns the free disk space needed to convert legacy messages to the current format. This includes the size of
    /// the largest segment, because a segment and its converted copy exist together during the conversion.
    pub fn needed_bytes(&self) -> u64 {
        if self.bytes == 0 { 0 } else { self.growth + self.largest_segment + CONVERSION_RESERVE_BYTES }
    }
}

/// Calls `visit` with the key and value of each record of a replica. Records of aborted transactions are included, and
/// control records are not. The rest of a segment is skipped after an incomplete or corrupt batch.
///
/// # Errors
/// `InvalidData` for a batch with a valid CRC whose records cannot be read, or an I/O error.
pub fn visit_records(replica: &Path, mut visit: impl FnMut(Option<&[u8]>, Option<&[u8]>)) -> io::Result<()> {
    visit_segments(replica, BLOCK_BYTES, |scanner, path, _| {
        let invalid =
            |error| StorageError::new("read the records of", path, io::Error::new(ErrorKind::InvalidData, error));
        loop {
            if let Scanned::Batch(header) = scanner.header()? {
                let batch = RecordBatch::parse(scanner.batch(&header)?).ok().filter(RecordBatch::crc_is_valid);
                let Some(batch) = batch else { return Ok(()) };
                for record in batch.records().take_while(|_| !batch.is_control()) {
                    let record = record.map_err(invalid)?;
                    visit(record.key.as_deref(), record.value.as_deref());
                }
                scanner.skip(&header);
            } else if let Some(message) = scanner.legacy_message()? {
                for record in message.records(DEFAULT_MAX_DECOMPRESSED_BYTES).map_err(invalid)? {
                    visit(record.key.as_deref(), record.value.as_deref());
                }
                scanner.advance(message.size_in_bytes);
            } else {
                return Ok(());
            }
        }
    })
}

/// Calls `visit` with a scanner, the path and the length of each segment, oldest first.
fn visit_segments(
    replica: &Path,
    block_bytes: usize,
    mut visit: impl FnMut(&mut BatchScanner<'_>, &Path, u64) -> Result<(), StorageError>,
) -> io::Result<()> {
    let fs = RealFs::new();
    let entries = match fs.list(replica) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        listed => listed.context("list", replica)?,
    };
    for entry in entries.iter().filter(|entry| base_offset_of(&entry.name, ".log").is_some()) {
        let path = replica.join(&entry.name);
        let file = match fs.open(&path, OpenMode::Read) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            opened => opened.context("open", &path)?,
        };
        let length = file.length().context("read", &path)?;
        visit(&mut BatchScanner::new(&*file, &path, 0, length, block_bytes), &path, length)?;
    }
    Ok(())
}

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_records::BatchError;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TopicId};
use rustix::io::Errno;

/// An I/O error with the operation and the path that failed. Cheap to clone: an offline log returns
/// the same error to every later call.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot {operation} {}: {source}{}", path.display(), setup_advice(source))]
pub struct StorageError {
    /// The operation that failed, as an infinitive: "open", "sync".
    pub operation: &'static str,
    pub path: Box<Path>,
    pub source: Arc<io::Error>,
    /// Whether a sync failed, which leaves the content of the disk unknown.
    is_sync: bool,
}

impl StorageError {
    pub fn new(operation: &'static str, path: &Path, source: io::Error) -> StorageError {
        StorageError { operation, path: path.into(), source: Arc::new(source), is_sync: false }
    }

    pub(crate) fn of_sync(path: &Path, source: io::Error) -> StorageError {
        StorageError { is_sync: true, ..StorageError::new("sync", path, source) }
    }

    /// Returns whether a write failed because the disk is full. Such a write can be retried once there is space.
    /// Returns false for a failed *sync*, even on a full disk, because any failed sync leaves the content of the disk
    /// unknown.
    pub fn is_out_of_space(&self) -> bool {
        is_out_of_space(&self.source) && !self.is_sync
    }

    /// Returns whether a file could not be opened because the process or the system has too many open files. This is
    /// not a disk failure and changes nothing, so the operation can be retried.
    pub fn is_out_of_files(&self) -> bool {
        is_out_of_files(&self.source)
    }

    /// Returns whether the disk cannot read a part of the file, as with a bad sector. The error may pass.
    pub fn is_unreadable(&self) -> bool {
        is_unreadable(&self.source)
    }

    /// Returns the base offset of the segment whose batches the disk cannot read, if that is the cause.
    pub fn unreadable_segment(&self) -> Option<Offset> {
        segment_base_offset(&self.path).filter(|_| self.is_unreadable())
    }

    /// Returns whether a file's content is invalid or unreadable. Other files on the disk are not affected.
    pub fn is_corruption(&self) -> bool {
        self.source.kind() == io::ErrorKind::InvalidData
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.source.kind() == io::ErrorKind::NotFound
    }

    /// Returns whether the cause is temporary (no disk space or no file descriptors) and the log is unchanged.
    pub fn is_transient(&self) -> bool {
        self.is_out_of_space() || self.is_out_of_files()
    }

    /// Turns a transient error into a permanent one. Use this when the error interrupted a change that can be neither
    /// undone nor retried.
    pub(crate) fn into_permanent(self) -> StorageError {
        let remedy = match () {
            () if self.is_out_of_space() => "free disk space and restart the broker",
            () if self.is_out_of_files() => "raise the limit of open files and restart the broker",
            () if self.is_unreadable() => "restart the broker",
            () => return self,
        };
        let source = io::Error::other(format!("{}; part of a change was made: {remedy}", self.source));
        StorageError { source: Arc::new(source), ..self }
    }
}

impl From<StorageError> for io::Error {
    fn from(error: StorageError) -> io::Error {
        io::Error::new(error.source.kind(), error)
    }
}

/// Returns advice to append to the message of an error caused by file permissions or the open file limit.
fn setup_advice(error: &io::Error) -> &'static str {
    match Errno::from_io_error(error) {
        Some(Errno::ACCESS) => "; the node's user must own the log directory and all files in it (chown -R)",
        Some(Errno::MFILE) => "; raise the open file limit (ulimit -n)",
        _ => "",
    }
}

/// The cause of a read that failed with a media error.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct Unreadable(io::Error);

/// Returns whether a read's error is one that disks and file systems report for a bad sector or a wrong checksum.
pub(crate) fn is_media_error(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::BADMSG | Errno::NODATA | Errno::ILSEQ))
}

/// Classifies a read's media error as corruption. The same error from a write means that the disk has failed.
pub(crate) fn unreadable(error: io::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Unreadable(error))
}

pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<Unreadable>())
}

pub(crate) fn is_out_of_files(error: &io::Error) -> bool {
    let missing = [Errno::MFILE, Errno::NFILE].map(Errno::raw_os_error);
    error.raw_os_error().is_some_and(|code| missing.contains(&code))
}

pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Parses the base offset from the path of a segment's `.log` file. Returns `None` for any other path.
pub fn segment_base_offset(path: &Path) -> Option<Offset> {
    let digits = path.file_name()?.to_str()?.strip_suffix(".log")?;
    digits.parse().ok()
}

pub(crate) trait IoContext<T> {
    fn context(self, operation: &'static str, path: &Path) -> Result<T, StorageError>;

    /// Like `context`, but marks the error as a failed sync. A failed sync must not be retried, even if the cause was a
    /// full disk.
    fn sync_context(self, path: &Path) -> Result<T, StorageError>;
}

impl<T> IoContext<T> for io::Result<T> {
    fn context(self, operation: &'static str, path: &Path) -> Result<T, StorageError> {
        self.map_err(|source| StorageError::new(operation, path, source))
    }

    fn sync_context(self, path: &Path) -> Result<T, StorageError> {
        self.map_err(|source| StorageError::of_sync(path, source))
    }
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum LogError {
    /// A file operation failed. Unless the error is transient, an open log goes offline until it is reopened.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The directory belongs to a deleted topic of the same name.
    #[error(
        "{} holds topic id {found} but {expected} was expected: the topic was deleted and created again; \
         move the directory away",
        path.display()
    )]
    TopicIdMismatch { path: PathBuf, expected: TopicId, found: TopicId },
    #[error(
        "{} collides with {existing}, because the file system is case-insensitive: delete one of the two topics or \
         move the log directory to a case-sensitive volume, then restart the broker",
        path.display()
    )]
    CaseConflict { path: PathBuf, existing: String },
    /// Flushed data is corrupt or missing. Nothing was truncated. The broker repairs the log from another replica.
    #[error(
        "{} is corrupt at position {position} (offset {offset}), below its recovery point {recovery_point}: \
         {reason}; the file was left as it is; do not remove it, because the broker restores the records from another \
         replica",
        path.display()
    )]
    CorruptBelowRecoveryPoint {
        path: PathBuf,
        position: u64,
        /// The first offset that cannot be read.
        offset: Offset,
        recovery_point: Offset,
        reason: String,
    },
    /// A segment has messages from before Kafka 0.11 that were not converted. The file is unchanged.
    #[error("{} has messages from before Kafka 0.11 that cannot be converted: {reason}", path.display())]
    LegacyFormat { path: PathBuf, reason: String },
    /// A checkpoint or metadata file cannot be parsed.
    #[error("{} is not readable: {reason}{}", path.display(), remedy(path))]
    MalformedFile { path: PathBuf, reason: String },
    #[error("offset {offset} is outside the log, which covers {start} to {end}")]
    OffsetOutOfRange { offset: Offset, start: Offset, end: Offset },
    #[error("leader epoch {got} at offset {offset} is below epoch {latest}, which the log already has")]
    StaleLeaderEpoch {
        latest: LeaderEpoch,
        got: LeaderEpoch,
        /// The start offset of the rejected epoch.
        offset: Offset,
    },
}

/// Returns advice to append to the error message for a malformed file. There is advice only for `partition.metadata`.
fn remedy(path: &Path) -> &'static str {
    match path.file_name().and_then(|name| name.to_str()) {
        Some("partition.metadata") => {
            "; restore it from another replica, unless the topic was deleted and created again"
        }
        _ => "",
    }
}

impl LogError {
    /// Returns whether the disk is full. The log is unchanged and stays online.
    pub fn is_out_of_space(&self) -> bool {
        matches!(self, LogError::Storage(error) if error.is_out_of_space())
    }

    /// Returns whether too many files are open. The log is unchanged and stays online.
    pub fn is_out_of_files(&self) -> bool {
        matches!(self, LogError::Storage(error) if error.is_out_of_files())
    }

    /// See [`StorageError::is_unreadable`].
    pub fn is_unreadable(&self) -> bool {
        matches!(self, LogError::Storage(error) if error.is_unreadable())
    }

    /// See [`StorageError::is_transient`].
    pub fn is_transient(&self) -> bool {
        matches!(self, LogError::Storage(error) if error.is_transient())
    }

    pub fn error_code(&self) -> ErrorCode {
        match self {
            LogError::TopicIdMismatch { .. } | LogError::CaseConflict { .. } => ErrorCode::InconsistentTopicId,
            LogError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            LogError::StaleLeaderEpoch { .. } => ErrorCode::FencedLeaderEpoch,
            LogError::Storage(_)
            | LogError::CorruptBelowRecoveryPoint { .. }
            | LogError::LegacyFormat { .. }
            | LogError::MalformedFile { .. } => ErrorCode::KafkaStorageError,
        }
    }
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    /// The bytes are not complete, valid batches.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// A batch exceeds `max.message.bytes`.
    #[error("record batch of {bytes} bytes is over the topic's limit of {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// The batches together exceed the size of a segment.
    #[error("{bytes} bytes of record batches do not fit a segment of {limit}")]
    LargerThanSegment {
        bytes: usize,
        /// `segment.bytes`, but at most 2 GiB.
        limit: u64,
    },
    /// An idempotent producer skipped sequence numbers, or retried a batch that is too old to be recognized as a
    /// duplicate.
    #[error("producer {producer_id} sent sequence {got} where {expected} was expected")]
    OutOfOrderSequence {
        producer_id: ProducerId,
        /// The sequence number that follows the producer's last sequence number in the log.
        expected: i32,
        /// The batch's first sequence.
        got: i32,
    },
    /// A transactional batch has the sequence numbers of a stored batch, but cannot be acknowledged as its retry.
    #[error("producer {producer_id} reused sequence {sequence} of an earlier transaction; abort this transaction")]
    ReusedSequence { producer_id: ProducerId, sequence: i32 },
    /// A newer instance of the same producer has fenced this one.
    #[error("producer {producer_id} sent epoch {got} but epoch {current} has been seen")]
    InvalidProducerEpoch { producer_id: ProducerId, current: i16, got: i16 },
    /// A producer with an open transaction sent a batch that is not part of it.
    #[error("producer {producer_id} sent a batch without a transaction while its transaction is open")]
    OutsideOfTransaction { producer_id: ProducerId },
    /// Another coordinator has taken over the producer's transactions.
    #[error("a transaction marker for producer {producer_id} has coordinator epoch {got} but {current} has been seen")]
    CoordinatorFenced { producer_id: ProducerId, current: i32, got: i32 },
    /// The append has a lower leader epoch than the latest one in the log.
    #[error("leader epoch {got} is below epoch {latest}, which the log already has")]
    StaleLeaderEpoch { latest: LeaderEpoch, got: LeaderEpoch },
    /// A follower received a batch that starts below the expected next offset.
    #[error("batch starts at offset {got} but the log ends at {expected}")]
    UnexpectedOffset { expected: Offset, got: Offset },
    /// A file operation failed, or the log is already offline. A transient error leaves the log online.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl AppendError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            AppendError::Batch(error) => error.error_code(),
            AppendError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
            AppendError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
            // Clients recover from this error by aborting and raising their epoch (KIP-360).
            AppendError::ReusedSequence { .. } => ErrorCode::UnknownProducerId,
            AppendError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            AppendError::OutsideOfTransaction { .. } => ErrorCode::InvalidTxnState,
            AppendError::CoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
            AppendError::StaleLeaderEpoch { .. } => ErrorCode::FencedLeaderEpoch,
            AppendError::UnexpectedOffset { .. } => ErrorCode::OffsetOutOfRange,
            AppendError::Storage(_) => ErrorCode::KafkaStorageError,
        }
    }
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum ReadError {
    /// The offset is before the log's start or after its end.
    #[error("offset {offset} is outside the log, which covers {start} to {end}")]
    OutOfRange { offset: Offset, start: Offset, end: Offset },
    /// A stored batch is corrupt.
    #[error("{} holds no valid batch at position {position}: {source}", path.display())]
    Corrupt { path: PathBuf, position: u64, source: BatchError },
    /// The read failed, or the log is offline.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl ReadError {
    /// Returns the base offset of the segment whose file is corrupt, unreadable or missing, if that is the cause.
    pub fn corrupt_segment(&self) -> Option<Offset> {
        match self {
            ReadError::Corrupt { path, .. } => segment_base_offset(path),
            ReadError::Storage(error) if error.source.kind() == io::ErrorKind::NotFound => {
                segment_base_offset(&error.path)
            }
            ReadError::Storage(error) => error.unreadable_segment(),
            ReadError::OutOfRange { .. } => None,
        }
    }

    /// Returns whether too many files are open. The read can be retried.
    pub fn is_out_of_files(&self) -> bool {
        matches!(self, ReadError::Storage(error) if error.is_out_of_files())
    }

    pub fn error_code(&self) -> ErrorCode {
        match self {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            ReadError::Corrupt { .. } => ErrorCode::CorruptMessage,
            ReadError::Storage(_) => ErrorCode::KafkaStorageError,
        }
    }
}

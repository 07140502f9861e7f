use std::io::ErrorKind;
use std::path::PathBuf;

use raftsman_records::BatchError;
use raftsman_types::Offset;

use crate::error::StorageError;

/// The caller asked a compaction to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the compaction was stopped")]
pub struct Stopped;

/// Why a compaction ended early. The log is unchanged; temporary files are removed when the
/// [`Compaction`](super::Compaction) is dropped or the log is opened.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The log was truncated, or its oldest segments were removed, while the compaction ran.
    #[error("the log was changed during the compaction")]
    Superseded,
    /// A stored batch is corrupt. The batch is not rewritten, because a new CRC would hide the corruption.
    #[error("{} is corrupt at offset {offset}: {source}", path.display())]
    Corrupt { path: PathBuf, offset: Offset, source: BatchError },
    /// A file operation failed. Acknowledged records are not affected, but the disk should be
    /// checked.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl CompactionError {
    /// Converts the error of a segment read. `NotFound` becomes `Superseded`, because the log has removed the segment.
    pub(crate) fn reading(error: StorageError) -> CompactionError {
        match error.source.kind() {
            ErrorKind::NotFound => CompactionError::Superseded,
            _ => CompactionError::Storage(error),
        }
    }
}

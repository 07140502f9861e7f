//! Names and reads the small files in a partition's directory: `partition.metadata`, producer snapshots, and
//! `recovery-point-cap`, which Kafka does not have. `side_files` writes them.
//!
//! The recovery point is stored in a checkpoint file of the log directory, which is written only periodically. After a
//! truncation below the recovery point, the checkpoint would be too high, and a torn tail would look like corruption of
//! flushed data. A truncation therefore first writes `recovery-point-cap`, which caps the recovery point until the next
//! checkpoint. The file's second entry caps the checkpointed log start offset.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftsman_types::{Offset, TopicId};

use super::Log;
use crate::atomic_file::{TEMPORARY_SUFFIX, read_rebuildable, read_small, remove_if_exists};
use crate::checkpoint::parse_checkpoint;
use crate::epoch_file::EPOCH_FILE_NAME;
use crate::error::{IoContext, LogError, StorageError};
use crate::flush_marker::FLUSHED_PREFIX;
use crate::fs::{DirectoryEntry, FileSystem};
use crate::producer::{ProducerSnapshot, decode_snapshot};
use crate::state_file::StateFile;
use crate::storage::LogStorage;

/// The file that overrides a log's stale checkpoint entries after it is created or truncated; see [`Caps`].
pub(super) const CAP_NAME: &str = "recovery-point-cap";
/// See `compaction_progress`.
pub(super) const PROGRESS_NAME: &str = "compaction-progress";
/// See `start_marker`.
pub(super) const START_PREFIX: &str = "raftsman-start-";
pub(super) const TOPIC_ID_NAME: &str = "partition.metadata";
pub(super) const SNAPSHOT_SUFFIX: &str = ".snapshot";
/// The suffix of an empty marker file that records, across restarts, that a segment is corrupt.
pub(crate) const CORRUPT_SUFFIX: &str = ".corrupt";

/// Returns the topic id in a partition's directory, if there is one.
pub(crate) fn read_topic_id(fs: &dyn FileSystem, directory: &Path) -> Result<Option<TopicId>, LogError> {
    let path = directory.join(TOPIC_ID_NAME);
    let bytes = match read_small(fs, &path) {
        Err(error) if error.is_unreadable() => {
            tracing::warn!("{error}; the file is treated as missing");
            return Ok(None);
        }
        read => read?.unwrap_or_default(),
    };
    if bytes.iter().all(|byte| *byte == 0) {
        // Treat an empty or zero-filled file as missing. A power failure before the log's first flush leaves such a
        // file.
        return Ok(None);
    }
    let text = String::from_utf8_lossy(&bytes);
    let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let malformed = |reason: &str| LogError::MalformedFile { path: path.clone(), reason: reason.to_owned() };
    if field("version:") != Some("0") {
        return Err(malformed("its version is not 0"));
    }
    let id = field("topic_id:").ok_or_else(|| malformed("it has no topic_id"))?;
    id.parse().map(|id| Some(TopicId(id))).map_err(|_| malformed("its topic_id is not an id"))
}

pub(super) fn format_topic_id(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic_id}\n")
}

/// Upper bounds on this log's checkpointed offsets. After the log is created or truncated, the checkpoint files are
/// stale and their offsets may be too high. The bounds are stored in `recovery-point-cap` and apply until the next
/// checkpoint.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Caps {
    /// The highest checkpointed recovery point that is still valid.
    pub recovery_point: Offset,
    /// The highest checkpointed log start offset that may be trusted. Records from this offset on may have been
    /// truncated and replaced since the checkpoint, so a higher log start offset could hide new records.
    pub log_start: Offset,
}

/// Reads `recovery-point-cap`, if it exists. A malformed file caps both offsets at 0, which only makes recovery check
/// more batches.
pub(super) fn read_caps(storage: &LogStorage) -> Result<Option<Caps>, StorageError> {
    let path = storage.directory.join(CAP_NAME);
    let Some(bytes) = read_rebuildable(&*storage.fs, &path)? else { return Ok(None) };
    let offsets = parse_checkpoint(&path, &bytes, |words| match words {
        [offset] => offset.parse::<Offset>().ok(),
        _ => None,
    });
    match offsets.as_deref() {
        Ok([recovery_point, log_start]) => Ok(Some(Caps { recovery_point: *recovery_point, log_start: *log_start })),
        // Older Raftsman versions wrote only the recovery point cap.
        Ok([recovery_point]) => Ok(Some(Caps { recovery_point: *recovery_point, log_start: 0 })),
        _ => Ok(Some(Caps::default())),
    }
}

pub(crate) fn base_offset_of(name: &str, suffix: &str) -> Option<Offset> {
    let digits = name.strip_suffix(suffix)?;
    let all_digits = digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit());
    if all_digits { digits.parse().ok() } else { None }
}

/// Returns the length of each segment file, by base offset.
pub(super) fn segment_lengths(storage: &LogStorage) -> Result<BTreeMap<Offset, u64>, StorageError> {
    Ok(segments_among(&storage.list()?))
}

/// Like [`segment_lengths`], from a listing of the directory.
pub(crate) fn segments_among(entries: &[DirectoryEntry]) -> BTreeMap<Offset, u64> {
    let files = entries.iter().filter(|entry| !entry.is_directory);
    files.filter_map(|entry| Some((base_offset_of(&entry.name, ".log")?, entry.length))).collect()
}

/// Returns whether a file in a replica's directory has a name that Raftsman or Kafka uses. Cleanup checks this before
/// it removes a file, because a symlinked replica directory may also contain unrelated files.
pub(crate) fn is_replica_file(entry: &DirectoryEntry) -> bool {
    let mut name = entry.name.as_str();
    let states = [TEMPORARY_SUFFIX, ".deleted", ".cleaned", ".swap"];
    while let Some(stem) = states.iter().find_map(|state| name.strip_suffix(state)) {
        name = stem;
    }
    let suffixes = [".log", ".index", ".timeindex", ".txnindex", SNAPSHOT_SUFFIX, CORRUPT_SUFFIX];
    !entry.is_directory
        && ([TOPIC_ID_NAME, EPOCH_FILE_NAME, PROGRESS_NAME, CAP_NAME].contains(&name)
            || is_ignored_by_kafka(name)
            || suffixes.iter().any(|suffix| base_offset_of(name, suffix).is_some()))
}

/// Returns whether a file describes the segments, and would become outdated if Kafka changed them.
pub(crate) fn is_ignored_by_kafka(name: &str) -> bool {
    [START_PREFIX, FLUSHED_PREFIX].iter().any(|prefix| name.starts_with(prefix))
        || [StateFile::RECOVERY_SNAPSHOT.name(), StateFile::SEGMENT_SUMMARIES.name()].contains(&name)
}

pub(crate) fn corruption_mark_path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
    storage.directory.join(format!("{base_offset:020}{CORRUPT_SUFFIX}"))
}

pub(super) fn snapshot_path(storage: &LogStorage, offset: Offset) -> PathBuf {
    storage.directory.join(format!("{offset:020}{SNAPSHOT_SUFFIX}"))
}

/// Returns the snapshot as of `offset`. Returns `None` if it is missing or unreadable.
pub(super) fn read_snapshot(storage: &LogStorage, offset: Offset) -> Result<Option<ProducerSnapshot>, StorageError> {
    let bytes = read_rebuildable(&*storage.fs, &snapshot_path(storage, offset))?;
    Ok(bytes.and_then(|bytes| decode_snapshot(bytes, offset).ok()))
}

/// Returns whether there is a snapshot file for `offset`, readable or not.
pub(super) fn has_snapshot(storage: &LogStorage, offset: Offset) -> Result<bool, StorageError> {
    let path = snapshot_path(storage, offset);
    storage.fs.exists(&path).context("check", &path)
}

/// Returns the offsets of the existing snapshots, in ascending order.
pub(super) fn list_snapshots(storage: &LogStorage) -> Result<Vec<Offset>, StorageError> {
    Ok(snapshots_among(&storage.list()?))
}

/// Like [`list_snapshots`], from a listing of the directory.
pub(super) fn snapshots_among(entries: &[DirectoryEntry]) -> Vec<Offset> {
    let offsets = entries.iter().filter_map(|entry| entry.name.strip_suffix(SNAPSHOT_SUFFIX)?.parse().ok());
    let mut offsets: Vec<Offset> = offsets.collect();
    offsets.sort_unstable();
    offsets
}

pub(super) fn remove_snapshot(storage: &LogStorage, offset: Offset) -> Result<(), StorageError> {
    remove_if_exists(&*storage.fs, &snapshot_path(storage, offset))
}

/// Returns the newest readable snapshot at or below `limit`. Removes unreadable ones. One at the base offset of the
/// first segment stays (see `first_snapshot`), and ends the search, because no replay could continue an older one.
pub(super) fn load_snapshot(
    storage: &LogStorage,
    snapshots: &[Offset],
    first_base: Offset,
    limit: Offset,
) -> Result<Option<ProducerSnapshot>, StorageError> {
    for offset in snapshots.iter().rev().copied().filter(|offset| *offset <= limit) {
        let path = snapshot_path(storage, offset);
        match read_rebuildable(&*storage.fs, &path)?.map(|bytes| decode_snapshot(bytes, offset)) {
            Some(Ok(snapshot)) => return Ok(Some(snapshot)),
            _ if offset == first_base && offset > 0 => break,
            None => {}
            Some(Err(reason)) => {
                tracing::info!(snapshot = %path.display(), reason, "rebuilding an incomplete or invalid producer snapshot");
                remove_snapshot(storage, offset)?;
            }
        }
    }
    Ok(None)
}

impl Log {
    /// Call this after writing `recovery_point`, as returned by [`Log::recovery_point`], to
    /// `recovery-point-offset-checkpoint`. Removes the `recovery-point-cap` file and the flush marker, if they are no
    /// longer needed. Does nothing if `recovery_point` is above the current recovery point, because the checkpoint then
    /// predates a truncation.
    ///
    /// # Errors
    /// An I/O error. After a transient error, the files stay until the next call. Any other error takes the log
    /// offline.
    pub fn on_recovery_point_checkpointed(&mut self, recovery_point: Offset) -> Result<(), LogError> {
        self.check_online()?;
        if recovery_point > self.synced_offset {
            return Ok(());
        }
        let removed = self.side_files.on_checkpointed(&self.storage, recovery_point);
        self.take_offline_unless_transient(removed)?;
        self.checkpointed_recovery_point = self.checkpointed_recovery_point.max(recovery_point);
        Ok(())
    }
}

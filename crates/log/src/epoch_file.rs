use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_types::LeaderEpoch;

use crate::atomic_file::{read_rebuildable, write_renamed};
use crate::checkpoint::{format_checkpoint, parse_checkpoint};
use crate::epoch_cache::{EpochCache, EpochEntry};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{FileSystem, OpenMode, read_full_at};

pub(crate) const EPOCH_FILE_NAME: &str = "leader-epoch-checkpoint";

/// A log's `leader-epoch-checkpoint` file. Flushes write the file without the log's lock, so their writes can run out
/// of order. Each write therefore carries an in-memory version number, and a write with an outdated version is skipped.
#[derive(Debug, Default)]
pub(crate) struct EpochFile {
    path: PathBuf,
    versions: Mutex<FileVersions>,
}

#[derive(Debug, Default)]
struct FileVersions {
    written: u64,
    /// Whether the path may belong to another log by now.
    is_closed: bool,
}

impl EpochFile {
    pub(crate) fn new(directory: &Path) -> EpochFile {
        EpochFile { path: directory.join(EPOCH_FILE_NAME), versions: Mutex::default() }
    }

    /// Reads the file. Returns `None` if it is missing, invalid or empty (Kafka creates it empty). The caller then
    /// rebuilds the epochs from the batches.
    pub(crate) fn read(&self, fs: &dyn FileSystem) -> Result<Option<EpochCache>, StorageError> {
        let Some(bytes) = read_rebuildable(fs, &self.path)?.filter(|bytes| !bytes.is_empty()) else { return Ok(None) };
        let malformed = |reason: &str| LogError::MalformedFile { path: self.path.clone(), reason: reason.to_owned() };
        // Require the final newline. The file is not always synced, so a power failure may cut digits off the last
        // number, and the shortened number would still parse.
        let whole = bytes.ends_with(b"\n").then_some(&bytes).ok_or_else(|| malformed("its last line is incomplete"));
        let parsed = whole
            .and_then(|bytes| {
                parse_checkpoint(&self.path, bytes, |words| match words {
                    [epoch, start] => {
                        Some(EpochEntry { epoch: LeaderEpoch(epoch.parse().ok()?), start_offset: start.parse().ok()? })
                    }
                    _ => None,
                })
            })
            .and_then(|entries| {
                EpochCache::from_entries(entries).ok_or_else(|| malformed("its epochs or offsets do not increase"))
            });
        match parsed {
            Ok(cache) => Ok(Some(cache)),
            Err(error) => {
                tracing::debug!(%error, "ignoring the stored leader epochs");
                Ok(None)
            }
        }
    }

    /// Writes `entries`, unless this or a later version has been written already. To make the write durable, either
    /// call [`EpochFile::sync_content`] and sync the directory, or sync the whole volume.
    pub(crate) fn write_unsynced(
        &self,
        fs: &dyn FileSystem,
        version: u64,
        entries: &[EpochEntry],
    ) -> Result<(), StorageError> {
        let mut versions = self.versions();
        if version > versions.written && !versions.is_closed {
            // A power failure before the sync may leave an empty or torn file. Recovery then rebuilds the epochs from
            // the batches. Only epochs that have no batches are lost, which is harmless (see
            // `Log::assign_epoch_start`).
            let text = format_checkpoint(entries.iter());
            if !self.extend_in_place(fs, &text)? {
                write_renamed(fs, &self.path, text.as_bytes(), false)?;
            }
            versions.written = version;
        }
        Ok(())
    }

    /// Overwrites the file in place if `text` only adds entries at the end, and returns whether it did. This costs a
    /// tenth as much as replacing the file, and happens often: every replica adds an entry after a leader change. It is
    /// safe because the existing entries do not move. A torn write leaves a wrong entry count or an incomplete line,
    /// which the reader detects.
    fn extend_in_place(&self, fs: &dyn FileSystem, text: &str) -> Result<bool, StorageError> {
        let file = match fs.open(&self.path, OpenMode::ReadWrite) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            opened => opened.context("open", &self.path)?,
        };
        let mut stored = vec![0; text.len() + 1];
        let length = match read_full_at(&*file, &mut stored, 0).context("read", &self.path) {
            Err(error) if error.is_unreadable() => return Ok(false),
            read => read?,
        };
        let header = text.split_inclusive('\n').take(2).map(str::len).sum::<usize>();
        // Check that `text` begins with the stored entries. Skip the header, because its entry count differs, but
        // include its final newline.
        let entries = stored[..length].get(header - 1..);
        if !entries.is_some_and(|entries| text.as_bytes()[header - 1..].starts_with(entries)) {
            return Ok(false);
        }
        file.write_all_at(text.as_bytes(), 0).context("write", &self.path)?;
        Ok(true)
    }

    /// Returns whether this version, or a later one, has been written.
    pub(crate) fn has(&self, version: u64) -> bool {
        self.versions().written >= version
    }

    /// Makes all later writes and syncs do nothing.
    pub(crate) fn close(&self) {
        self.versions().is_closed = true;
    }

    pub(crate) fn sync_content(&self, fs: &dyn FileSystem) -> Result<(), StorageError> {
        if self.versions().is_closed {
            return Ok(());
        }
        let file = fs.open(&self.path, OpenMode::Read).context("open", &self.path)?;
        file.sync_data().sync_context(&self.path)
    }

    fn versions(&self) -> MutexGuard<'_, FileVersions> {
        self.versions.lock()
    }
}
